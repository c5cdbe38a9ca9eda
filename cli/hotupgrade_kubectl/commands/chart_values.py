"""Asks whether the chart's value `namespaces` excludes a namespace.

A user may not be allowed to read the chart's objects. But its admission policy refuses a HotUpgrade
in such a namespace, also in a dry run.
"""

from hotupgrade_api.resource import WorkloadRef
from hotupgrade_kubectl.client.api_request import NotFound, Refused, create
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.lint import enabling
from hotupgrade_operator.kube.resource import HOT_UPGRADES

NOT_SERVED = "the operator does not serve the namespace"  # as in admission-namespaces.yaml


async def require_served(cluster: Cluster, ref: WorkloadRef) -> None:
    """Stores nothing. Raises CannotEnable and CannotReach. Other refusals are left to the real
    request, so that `--dry-run` works for a user who may only read."""
    namespace, spec = cluster.namespace, enabling.new_spec(ref.kind, ref.name)
    whole = enabling.new_hot_upgrade("dry-run", namespace, spec, {})
    what = f"try a HotUpgrade in namespace {namespace}"
    try:
        await create(cluster.api, what, HOT_UPGRADES.path(namespace), whole, dry_run=True)
    except (NotFound, Refused) as error:
        _, found, rest = str(error).partition(NOT_SERVED)
        if found:
            raise enabling.CannotEnable(found + rest) from error
