"""The limit of open files. A container may begin with 1,024, and each kept connection is one."""

import resource

RESERVED = 4096  # for the HTTP ports, the API server, and calls on connections that are not kept


def raise_limit() -> None:
    """To the hard limit, which needs no privilege."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def spare() -> int:
    """How many connections may stay open."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return max(limit - RESERVED, limit // 4)
