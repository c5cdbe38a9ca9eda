"""The version of this release, and `--version` of each console script."""

import argparse
from typing import Any

# pyproject.toml reads it from here. importlib.metadata would cost each agent 1 MB of memory.
VERSION = "0.6.0"


def installed() -> str:
    return VERSION


class _Print(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, *_: Any) -> None:
        print(parser.prog, VERSION)
        parser.exit()


def add_to(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--version", action=_Print, nargs=0, help="print the version")
