"""Divides a program's heavy load of writes across ranges among the nodes.

A group exchanges messages with every node that leads a key of its members. So the leaders of recent
anchors stand in a ring, in the order of their ids. A write's two leaders are `d` places apart, the
short way round, and it goes `d % k` places on from the first, where `k` is the square root of half
the nodes. A node then gets only the writes of a few leaders: 5 of 12, or 15 of 100."""

import dataclasses
import math

NODES_MIN = 4  # among fewer, each write goes to the leader of its anchor
NODES_MAX = 128
# A node that has led no anchor for so long leaves the ring: it may be slow, drained or gone. One
# that has failed a write is avoided as long.
PERIOD_S = 1.0
MEAN_WRITES_MAX = 64  # the nodes' counts are halved when their mean reaches this


@dataclasses.dataclass
class Node:
    led_at: float = 0.0
    avoided_until: float = 0.0
    writes: int = 0  # recent ones of which it has led a key


class LeaderRing:
    def __init__(self) -> None:
        self._nodes: dict[int, Node] = {}

    def choose(self, leader: int, partner: int, now: float) -> int:
        """`leader` leads the write's anchor, and `partner` another key; 0: not known."""
        self._age(now)
        if not leader or (leader not in self._nodes and len(self._nodes) == NODES_MAX):
            return leader
        one = self._nodes.setdefault(leader, Node())
        one.led_at = now
        one.writes += 1
        # Only the hint for an anchor is corrected by a reply, so a partner keeps nobody here.
        other = self._nodes.get(partner)
        if not other:
            return leader
        other.writes += 1
        count = len(self._nodes)
        # The ring would give a hot key's writes to a few routers, which would take turns at it.
        is_hot = 2 * max(one.writes, other.writes) * count > 3 * self._all_writes()
        if count < NODES_MIN or is_hot:
            return leader
        chosen = self._meeting_node(leader, partner)
        return leader if now < self._nodes[chosen].avoided_until else chosen

    def avoid(self, node: int, now: float) -> None:
        """For a while, that node's share goes to the leaders of the anchors."""
        if node in self._nodes:
            self._nodes[node].avoided_until = now + PERIOD_S

    def _all_writes(self) -> int:
        return sum(node.writes for node in self._nodes.values())

    def _age(self, now: float) -> None:
        if self._all_writes() >= MEAN_WRITES_MAX * len(self._nodes):
            for node in self._nodes.values():
                node.writes //= 2
        self._nodes = {key: node for key, node in self._nodes.items()
                       if now < node.led_at + PERIOD_S}

    def _meeting_node(self, leader: int, partner: int) -> int:
        ring, count = sorted(self._nodes), len(self._nodes)
        first, other = ring.index(leader), ring.index(partner)
        distance = (other - first) % count
        if 2 * distance > count:
            first, distance = other, count - distance
        return ring[(first + distance % math.ceil(math.sqrt(count / 2))) % count]
