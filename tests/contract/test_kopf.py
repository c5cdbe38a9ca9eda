"""The operator uses only the public interface of kopf, and changes nothing in it."""

import ast
from pathlib import Path

import kopf

OPERATOR = Path(__file__).resolve().parents[2] / "operator"


def nodes():
    for path in OPERATOR.rglob("*.py"):
        yield from ast.walk(ast.parse(path.read_text()))


def test_only_public_names_of_kopf_are_used_and_none_is_assigned():
    used = set()
    for node in nodes():
        if isinstance(node, ast.ImportFrom):
            assert not (node.module or "").startswith("kopf"), ast.unparse(node)
        elif isinstance(node, ast.Import):
            assert not [name for name in node.names if name.name.startswith("kopf.")]
        elif isinstance(node, ast.Attribute) and ast.unparse(node).startswith("kopf."):
            assert isinstance(node.ctx, ast.Load), ast.unparse(node)
            assert not node.attr.startswith("_"), ast.unparse(node)
            used.add(ast.unparse(node).split(".")[1])
    assert {"operator", "on", "AiohttpSession"} <= used <= set(kopf.__all__)
