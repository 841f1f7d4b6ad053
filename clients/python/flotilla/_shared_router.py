"""Chooses the node that gets a program's writes across ranges.

Such writes form groups at their router, and one router makes fewer and larger groups than several.
While few are open, each goes to the leader of its anchor. When a crowd is open, the next write's
leader becomes the shared router for a second. So programs choose different nodes, as their keys do,
and a program with a hot anchor chooses that key's leader."""

import time
from collections.abc import Awaitable, Callable

from ._leader_ring import LeaderRing
from ._link import Failure
from .v1 import kv_pb2 as kv

LONE_WRITES = 8  # with so many open writes or fewer, a router would form no group
WRITES_MAX = 256  # so many keep one router busy; further ones are divided (_leader_ring.py)
PERIOD_S = 1.0
PATIENCE_S = 0.2  # a node that answers none of them for so long is left early


class SharedRouter:
    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self.open = 0  # writes across ranges, at any node; the session counts them
        self._clock = clock
        self._node = 0
        self._period_end = 0.0
        self._until = 0.0  # the choice ends then, unless the node answers
        self._ring = LeaderRing()

    def choose(self, leader: int, partner_of: Callable[[int], int] = lambda leader: 0) -> int:
        """The node for a write that `open` counts already. `leader` leads its anchor, and
        `partner_of` finds another node that leads one of its keys; 0: not known."""
        now = self._clock()
        if self.open > WRITES_MAX:
            return self._ring.choose(leader, partner_of(leader), now)
        if now < self._until:
            return self._node
        if self.open > LONE_WRITES and leader:
            self._node, self._period_end, self._until = leader, now + PERIOD_S, now + PATIENCE_S
        return leader

    async def observe(self, node: int, attempt: Awaitable[kv.PipeReply]) -> kv.PipeReply:
        """Awaits a write's attempt at a node, and leaves a node that is full or fails it."""
        try:
            reply = await attempt
        except Failure as failure:
            if not failure.is_final:
                self.leave(node)
            raise
        now = self._clock()
        if node == self._node and now < self._until:
            self._until = min(now + PATIENCE_S, self._period_end)
        return reply

    def leave(self, node: int) -> None:
        """The next write that would go to that node chooses anew."""
        self._ring.avoid(node, self._clock())
        if node == self._node:
            self._until = 0.0
