"""The error that ends a command."""


class CommandFailed(Exception):
    """`dispatch` prints the message, and each of its notes as a further line."""

    exit_code = 1
