"""What a client remembers of its hints: spans of keys that do not overlap, each with a node."""

import bisect
import random
from collections.abc import Sequence

from .v1 import kv_pb2 as kv

# Beyond either bound, a new span takes the place of others.
SPANS_MAX = 16384
BYTES_MAX = 4 << 20
KEY_BYTES_MAX = 4096
NEARBY_MODES = (kv.READ_MODE_STALE, kv.READ_MODE_FOLLOWER)


def key_of(call: kv.PipeCall) -> bytes | None:
    """The key whose leader should get the call. None: any server is as good."""
    kind = call.WhichOneof("request")
    if kind == "write":
        return anchor_of(call.write)
    if kind == "get":
        return None if call.get.mode in NEARBY_MODES else call.get.key
    if kind == "batch_get":
        return next(iter(call.batch_get.keys), None)
    return None if call.scan.reverse else call.scan.start


def anchor_of(write: kv.WriteRequest) -> bytes | None:
    """A step of a transaction has none: it stays with the server of the other steps. That of a
    write that ends holds depends on their steps, so only the server knows it."""
    guards: Sequence[kv.Guard] = write.guards
    operations: Sequence[kv.Operation] = write.operations
    if write.hold_ends or (guards and guards[0].HasField("anchor")):
        return None
    for operation in operations:
        if operation.HasField("insert"):
            return operation.key
    return operations[0].key if operations else guards[0].key if guards else None


class Spans:
    """An empty end is behind the last key."""

    def __init__(self) -> None:
        self._starts: list[bytes] = []
        self._rests: list[tuple[bytes, int]] = []  # the end and the node of each
        self._bytes = 0

    def __len__(self) -> int:
        return len(self._starts)

    def find(self, key: bytes) -> int:
        """A node, or 0."""
        at = bisect.bisect_right(self._starts, key) - 1
        if at < 0:
            return 0
        end, node = self._rests[at]
        return node if not end or key < end else 0

    def put(self, start: bytes, end: bytes, node: int) -> None:
        """Drops the spans that overlap it. One that makes no sense is ignored."""
        if not node or (end and end <= start) or max(len(start), len(end)) > KEY_BYTES_MAX:
            return
        while len(self) >= SPANS_MAX or self._bytes + len(start) + len(end) > BYTES_MAX:
            at = random.randrange(len(self))
            self._drop(at, at + 1)
        first = bisect.bisect_right(self._starts, start) - bool(self.find(start))
        self._drop(first, bisect.bisect_left(self._starts, end) if end else len(self))
        self._starts.insert(first, start)
        self._rests.insert(first, (end, node))
        self._bytes += len(start) + len(end)

    def forget(self, node: int) -> None:
        for at in reversed(range(len(self))):
            if self._rests[at][1] == node:
                self._drop(at, at + 1)

    def _drop(self, first: int, behind: int) -> None:
        for at in range(first, behind):
            self._bytes -= len(self._starts[at]) + len(self._rests[at][0])
        del self._starts[first:behind], self._rests[first:behind]
