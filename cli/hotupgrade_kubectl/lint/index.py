"""Pure: finds objects of the checked files by kind and name."""

from collections.abc import Iterable, Sequence

from hotupgrade_kubectl.lint.document import Document
from hotupgrade_operator.for_plugin.objects import NodeObject


class Index:
    def __init__(self, found: Iterable[Document] = (), nodes: Sequence[NodeObject] = ()) -> None:
        self.nodes = nodes  # empty unless the objects come from a cluster
        self._named: dict[tuple[str, str, str, str], Document] = {}
        self._names: dict[tuple[str, str], list[str]] = {}
        for each in found:
            group, kind = each.api_version.rpartition("/")[0], each.kind.lower()
            self._named.setdefault((group, kind, each.namespace, each.name), each)
            self._names.setdefault((group, kind), []).append(each.name)

    def find(self, group: str, kind: str, namespace: str, name: str) -> Document | None:
        """In any version. group: empty for the core API. kind: case-insensitive."""
        return self._named.get((group, kind.lower(), namespace, name))

    def names(self, group: str, kind: str) -> list[str]:
        """In every namespace."""
        return self._names.get((group, kind.lower()), [])
