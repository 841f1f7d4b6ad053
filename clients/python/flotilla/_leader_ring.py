"""Divides a program's heavy load of writes across ranges among the nodes.

A group exchanges messages with every node that leads a key of its members. So the leaders of recent
writes stand in a ring, in the order of their ids. A write's two leaders are `d` places apart, the
short way round, and it goes `d % k` places on from the first. A node then gets only writes of the
`k` nodes up to itself and of every `k`-th node beyond it: 5 of 12, or 15 of 100."""

import bisect
import math
import time
from collections.abc import Callable

NODES_MIN = 4  # among fewer, each write goes to the leader of its anchor
NODES_MAX = 128
IDLE_S = 1.0  # a node that has led no write for so long gets none: it may be slow, drained or gone
VOTES_TO_WIN = 8


class LeaderRing:
    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._nodes: list[int] = []
        self._led_at: dict[int, float] = {}
        self._candidate = 0
        self._votes = 0

    def choose(self, leader: int, partner: int) -> int:
        """`leader` leads the write's anchor, and `partner` another of its keys; 0: not known."""
        if not leader or self._wins_vote(leader) or not partner:
            return leader
        now = self._clock()
        if self._led_at and now >= min(self._led_at.values()) + IDLE_S:
            self._led_at = {node: at for node, at in self._led_at.items() if now < at + IDLE_S}
            self._nodes = sorted(self._led_at)
        if not (self._note(leader, now) and self._note(partner, now)):
            return leader
        count = len(self._nodes)
        if count < NODES_MIN:
            return leader
        first, other = self._nodes.index(leader), self._nodes.index(partner)
        distance = (other - first) % count
        if 2 * distance > count:
            first, distance = other, count - distance
        return self._nodes[(first + distance % math.ceil(math.sqrt(count / 2))) % count]

    def _wins_vote(self, leader: int) -> bool:
        """Whether it has led most of the recent anchors. It then keeps its writes, because several
        routers would take turns at its hot key."""
        if self._votes == 0:
            self._candidate = leader
        step = 1 if leader == self._candidate else -1
        self._votes = min(self._votes + step, 2 * VOTES_TO_WIN)
        return leader == self._candidate and self._votes >= VOTES_TO_WIN

    def _note(self, node: int, now: float) -> bool:
        """False: the ring has no room for it."""
        if node not in self._led_at:
            if len(self._nodes) == NODES_MAX:
                return False
            bisect.insort(self._nodes, node)
        self._led_at[node] = now
        return True
