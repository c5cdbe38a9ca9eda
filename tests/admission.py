"""Evaluates the CEL of the chart's admission policies in the same way as the API server.

Not for policies that use the `authorizer`.

https://kubernetes.io/docs/reference/access-authn-authz/validating-admission-policy/
"""

import json
import re
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from cel_expr_python import cel

from tools.chart import Object

EXTENSIONS = cel.NewEnvConfigFromYaml(
    "extensions: [{name: optional}, {name: strings}, {name: two-var-comprehensions}]"
)


@dataclass(frozen=True)
class Request:
    """by: the user. old: None for a create. object: empty for a deletion."""

    by: str
    namespace: str
    object: Object
    old: Object | None = None
    params: Object | None = None
    dry_run: bool = False

    @property
    def operation(self) -> str:
        if not self.old:
            return "CREATE"
        return "UPDATE" if self.object else "DELETE"


@dataclass(frozen=True)
class Policy:
    """A rendered ValidatingAdmissionPolicy."""

    manifest: Object

    def refusals(self, request: Request) -> list[str]:
        """The messages of the failed validations. The request's resource must match the policy."""
        spec = self.manifest["spec"]
        rules = spec["matchConstraints"]["resourceRules"]
        if all(request.operation not in rule["operations"] for rule in rules):
            return []
        if not all(self._true(c["expression"], request) for c in spec["matchConditions"]):
            return []
        return [
            v["message"] for v in spec["validations"] if not self._true(v["expression"], request)
        ]

    def shown(self, request: Request) -> list[str]:
        """Like `refusals`, but with the result of each `messageExpression`."""
        validations = self.manifest["spec"]["validations"]
        computed = {
            v["message"]: v["messageExpression"] for v in validations if "messageExpression" in v
        }
        return [
            self._value(computed[each], request, cel.Type.STRING) if each in computed else each
            for each in self.refusals(request)
        ]

    def _true(self, expression: str, request: Request) -> bool:
        return bool(self._value(expression, request, cel.Type.BOOL))

    def _value(self, expression: str, request: Request, kind: Any) -> Any:
        values: dict[str, Any] = {
            "object": request.object,
            "oldObject": request.old,
            "params": request.params,
            "request": {
                "operation": request.operation,
                "dryRun": request.dry_run,
                "namespace": request.namespace,
                "userInfo": {"username": request.by},
            },
        }
        answer = self._environment.compile(self._whole(expression)).eval(data=values)
        assert answer.type() == kind, f"{expression}: {answer.value()}"
        return answer.value()

    def _whole(self, expression: str) -> str:
        """With the policy's variables in it. A variable may use those before it."""
        for variable in reversed(self.manifest["spec"].get("variables", [])):
            name, value = variable["name"], f"({variable['expression']})"
            expression = re.sub(rf"\bvariables\.{name}\b", lambda _: value, expression)  # noqa: B023
        return expression

    @cached_property
    def _environment(self) -> Any:
        names = ("object", "oldObject", "request", "params")
        return cel.NewEnv(config=EXTENSIONS, variables=dict.fromkeys(names, cel.Type.DYN))


def as_sent(whole: Object) -> Object:
    """A copy with the managedFields that the API server writes before it calls any webhook."""
    copied = json.loads(json.dumps(whole))
    copied["metadata"]["managedFields"] = [{"manager": "any", "fieldsV1": _fields(copied)}]
    return copied


def _fields(value: Any) -> Object:
    if isinstance(value, dict):
        return {f"f:{key}": _fields(each) for key, each in value.items()}
    for key in ("mountPath", "name") if isinstance(value, list) else ():
        if all(isinstance(each, dict) and key in each for each in value):
            return {f'k:{{"{key}":{json.dumps(each[key])}}}': _fields(each) for each in value}
    return {}
