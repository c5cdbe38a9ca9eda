"""The author of a HotUpgrade needs the permissions for what the operator does because of it."""

import json
from typing import Any

import pytest

from hotupgrade_api.resource import ANNOTATION_REQUEST, TEMPLATE_KIND, TEMPLATE_PLURAL
from tests.bad_input.wrong_input import GATEWAY, ISTIO, changed
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace

WRITER = "writer"  # may only write HotUpgrades
OWNER = "owner"  # has all other permissions, too
ROUTER = "router"  # may also change routes, but not their Services
HOT_ONLY = {"spec.strategy.type": "HotOnly"}
PRIVATE = {
    "source": {"http": {"url": "https://a.example.com/web"}},
    "sha256": "a" * 64,
    "secretRef": {"name": "login"},
}
CHATS = [f"chat-{number}" for number in range(5)]
RECEIVERS = [{"type": "Slack", "secretRef": {"name": name}} for name in CHATS]
NEEDS_PERMISSION: dict[str, tuple[dict[str, Any], str]] = {
    "HotIfPossible": (
        {},
        "rolling update of Deployment web, which you may not patch: must be HotOnly",
    ),
    "a rolling update": ({"spec.strategy.type": "RollingUpdate"}, "which you may not patch"),
    "a Secret": ({**HOT_ONLY, "spec.artifact": PRIVATE}, "a Secret that you may not get"),
    "Istio's routes": ({**HOT_ONLY, "spec.trafficRouting": ISTIO}, "a VirtualService that you may"),
    "Gateway API's routes": ({**HOT_ONLY, "spec.trafficRouting": GATEWAY}, "an HTTPRoute that you"),
    "policies": ({**HOT_ONLY, "spec.networkPolicy.mode": "Manage"}, "must be Verify or Ignore"),
    "more memory": ({**HOT_ONLY, "spec.handoff.resources": "Resize"}, "must be Check or Ignore"),
    "logs": ({**HOT_ONLY, "spec.failureLogLines": 5}, "which you may not get: must be 0"),
    "receivers": ({**HOT_ONLY, "spec.notifications": RECEIVERS}, "a Secret that you may not get"),
    "autoscaling": ({**HOT_ONLY, "spec.autoscaling.mode": "Hold"}, "must be Ignore"),
}
VALID = manifests.hot_upgrade("web", GO, Options(), None)


def rule(group: str, resources: list[str], verbs: list[str], *names: str) -> Object:
    whole = {"apiGroups": [group], "resources": resources, "verbs": verbs}
    return {**whole, "resourceNames": list(names)} if names else whole


HOT_UPGRADES = rule(
    "hotupgrade.io", ["hotupgrades", TEMPLATE_PLURAL], ["get", "create", "update", "patch"]
)
RULES = {
    WRITER: [HOT_UPGRADES],
    ROUTER: [HOT_UPGRADES, rule("gateway.networking.k8s.io", ["httproutes"], ["patch"])],
    OWNER: [
        HOT_UPGRADES,
        rule("apps", ["deployments"], ["patch"], "web"),
        rule("networking.istio.io", ["virtualservices", "destinationrules"], ["patch"]),
        rule("gateway.networking.k8s.io", ["httproutes"], ["patch"]),
        rule("", ["services"], ["patch"], "a", "b"),
        rule("", ["pods/log"], ["get"]),
        rule("", ["secrets"], ["get"], "login", *CHATS),
        rule("networking.k8s.io", ["networkpolicies"], ["create", "delete"]),
        rule("autoscaling", ["horizontalpodautoscalers"], ["patch"]),
    ],
}


def granted(user: str, rules: list[Object]) -> list[Object]:
    api = "rbac.authorization.k8s.io"
    whole = {"apiVersion": f"{api}/v1", "metadata": {"name": user}}
    role = {"apiGroup": api, "kind": "Role", "name": user}
    subject = {"apiGroup": api, "kind": "User", "name": user}
    binding = {"kind": "RoleBinding", "roleRef": role, "subjects": [subject]}
    return [{**whole, "kind": "Role", "rules": rules}, {**whole, **binding}]


@pytest.fixture(scope="module")
def authors(operator: Namespace) -> Namespace:
    """A namespace with the three users."""
    name = "authors"
    operator.cluster.create_namespace(name, {})
    namespace = Namespace(operator.cluster, name)
    for user, rules in RULES.items():
        namespace.apply(*granted(user, rules))
    namespace.until("the last role applies", lambda: not namespace.refusal(VALID, f"--as={OWNER}"))
    return namespace


@pytest.mark.parametrize("what", NEEDS_PERMISSION)
def test_spec_is_refused_if_its_author_lacks_the_permission(what: str, authors: Namespace) -> None:
    changes, why = NEEDS_PERMISSION[what]
    answer = authors.refusal(changed(VALID, changes), f"--as={WRITER}")
    assert "hotupgrade-authors" in answer
    assert why in answer


@pytest.mark.parametrize("what", NEEDS_PERMISSION)
def test_spec_is_admitted_if_its_author_has_the_permission(what: str, authors: Namespace) -> None:
    assert authors.refusal(changed(VALID, NEEDS_PERMISSION[what][0]), f"--as={OWNER}") == ""


def test_permission_for_a_route_does_not_include_its_services(authors: Namespace) -> None:
    routed = changed(VALID, {**HOT_ONLY, "spec.trafficRouting": GATEWAY})
    assert "a Service that you may not patch" in authors.refusal(routed, f"--as={ROUTER}")


def test_spec_that_needs_no_permission_is_admitted(authors: Namespace) -> None:
    assert authors.refusal(changed(VALID, HOT_ONLY), f"--as={WRITER}") == ""


def test_permission_for_one_workload_does_not_include_another(authors: Namespace) -> None:
    other = changed(VALID, {"spec.workloadRef.name": "other"})
    assert "rolling update of Deployment other, which you may not" in authors.refusal(
        other, f"--as={OWNER}"
    )


def test_user_without_permission_cannot_change_the_spec_but_may_make_requests(
    authors: Namespace,
) -> None:
    authors.apply(VALID)
    answer = authors.refusal(changed(VALID, {"spec.paused": True}), f"--as={WRITER}")
    assert "which you may not patch" in answer
    request = f"{ANNOTATION_REQUEST}=promote/1"
    authors.kubectl("annotate", "hotupgrade", "web", request, f"--as={WRITER}")


def test_who_says_where_a_secret_of_an_analysis_goes_must_be_allowed_to_get_it(
    authors: Namespace,
) -> None:
    def analysis(address: str, *secrets: str) -> Object:
        servers = [{"address": address, "secretRef": {"name": name}} for name in secrets]
        metrics = [
            {"name": f"m{n}", "provider": {"prometheus": each}, "query": "up", "success": "true"}
            for n, each in enumerate(servers)
        ]
        return {"metrics": metrics}

    def own(spec: Object, **more: Any) -> Object:
        changes = {**HOT_ONLY, "metadata.name": "judged", "spec.analysis": spec}
        return changed(VALID, changes | more)

    def shared(spec: Object) -> Object:
        return {**VALID, "kind": TEMPLATE_KIND, "metadata": {"name": "judged"}, "spec": spec}

    def refusal(user: str, manifest: Object) -> str:
        done = authors.dry_run(json.dumps(manifest), "apply", f"--as={user}")
        return done.stderr if done.returncode else ""

    why, first = "a secretRef that you may not get", analysis("http://a", "login", "login", "login")
    for manifest in (own, shared):
        assert why in refusal(WRITER, manifest(first))
        assert why in refusal(OWNER, manifest(analysis("http://a", "login", "other")))
        assert refusal(OWNER, manifest(first)) == ""
        authors.apply(manifest(first))
        assert why in refusal(WRITER, manifest(analysis("http://b", "login")))
    assert refusal(WRITER, own(first, **{"spec.paused": True})) == ""
    authors.kubectl("delete", f"hotupgrades,{TEMPLATE_PLURAL}", "judged")
