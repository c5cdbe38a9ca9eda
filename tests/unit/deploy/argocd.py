"""Runs the scripts that we ship for Argo CD."""

from pathlib import Path

import yaml
from lupa.lua51 import LuaRuntime  # Argo CD's interpreter speaks Lua 5.1

ROOT = Path(__file__).resolve().parents[3]
# All that a script has there besides the language itself.
LIBRARIES = ("ipairs", "pairs", "next", "type", "tostring", "tonumber", "table")


def shipped(kind: str) -> str:
    """kind: health or actions."""
    data = yaml.safe_load((ROOT / f"deploy/argocd/{kind}.yaml").read_text())["data"]
    return data[f"resource.customizations.{kind}.hotupgrade.io_HotUpgrade"]


def run(script: str, resource: object):
    """As Argo CD does: the resource is the global `obj`."""
    lua = LuaRuntime(register_eval=False, unpack_returned_tuples=True)
    call = lua.eval("function(script, room) return setfenv(loadstring(script), room)() end")
    room = {name: lua.globals()[name] for name in LIBRARIES}
    room["obj"] = lua.table_from(resource, recursive=True)
    return call(script, lua.table_from(room))
