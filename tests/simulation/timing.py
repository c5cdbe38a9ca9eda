"""How long each thing takes in one story. The story's seed decides all of it."""

import asyncio
import random
from enum import Enum


class Delay(Enum):
    """The least and the most seconds on a quiet cluster."""

    REQUEST = (0.002, 0.02)  # to the API server, or from it to a webhook
    WATCH = (0.001, 0.03)
    CONTROLLER = (0.005, 0.05)  # from a change until a controller has read it
    SANDBOX = (0.3, 1.0)
    CONTAINER = (0.1, 0.4)  # its start
    PULL = (0.1, 0.8)  # also a download from the release server
    RELIST = (0.0, 1.0)  # until the kubelet notices that a container has started or ended
    TOOL = (0.02, 0.2)  # a command of the launcher that copies or checks files
    AGENT_START = (0.6, 2.0)
    AGENT = (0.001, 0.01)  # a request to it, or its answer
    LISTEN = (0.01, 0.05)  # from the start of the ledger
    RESTART = (2.0, 6.0)  # of the kubelet or the operator
    LEASE = (1.0, 15.0)  # until another replica leads


class Timing:
    """Some delays are longer throughout a story. So one part overtakes another in some stories, and
    is overtaken in others."""

    poll_seconds = 0.1  # of a command of the launcher that waits for a file

    def __init__(self, seed):
        self.dice = random.Random(seed)
        factors = {each: self.dice.choice((1, 1, 1, 1, 3, 8)) for each in Delay}
        # Together they would use up the story's patience.
        self._factors = {k: min(v, max(1, 3 / k.value[1])) for k, v in factors.items()}

    def seconds(self, delay):
        return self.dice.uniform(*delay.value) * self._factors[delay]

    def wait(self, delay):
        return asyncio.sleep(self.seconds(delay))
