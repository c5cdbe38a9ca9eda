"""Runs in a pod beside the chart. The first line of its input is the target, as JSON.

wait SECONDS     prints DOWN if the first request fails, and UP at the first good answer
load PER_SECOND  prints UP when the pool is idle and new connections flow. After the next line of
                 input, it prints each connection as JSON, with times in seconds since 1970
"""

import json
import sys
import time
from contextlib import ExitStack
from http.client import HTTPException

from bench.chart.protocols import Target, request
from bench.new_connections import connections

UP, DOWN = "up", "down"
POOL, POLL_SECONDS = 4, 0.05


def wait(target: Target, seconds: int) -> None:
    deadline, failure = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            request(target).close()
        except (OSError, HTTPException) as error:
            if not failure:
                print(DOWN, flush=True)
            failure = repr(error)
            time.sleep(POLL_SECONDS)
        else:
            print(UP, flush=True)
            return
    sys.exit(f"no good answer within {seconds} s: {failure}")


def load(target: Target, per_second: int) -> None:
    with ExitStack() as pool:
        for _ in range(POOL):
            pool.enter_context(request(target))
        with connections(lambda: request(target).close(), per_second) as results:
            print(UP, flush=True)
            sys.stdin.readline()
    offset = time.time() - time.monotonic()  # to compare them with logs
    for each in results:
        print(json.dumps([each.began + offset, each.ended + offset, each.failure]))


if __name__ == "__main__":
    verb = {"wait": wait, "load": load}[sys.argv[1]]
    verb(Target(**json.loads(sys.stdin.readline())), int(sys.argv[2]))
