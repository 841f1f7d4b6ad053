"""The writes of one attempt, and the steps that bring its server up to date with them."""

import itertools
from typing import Self

from .v1 import kv_pb2 as kv

Write = kv.Operation | kv.HoldEnd


def has_action(write: Write, action: str) -> bool:
    return isinstance(write, kv.Operation) and write.WhichOneof("action") == action


def covers(clear: kv.Operation, key: bytes) -> bool:
    return clear.key <= key and (not clear.clear.end or key < clear.clear.end)


class WriteBuffer:
    """The function may add or drop writes while steps are under way."""

    def __init__(self) -> None:
        self.writes: list[Write] = []
        self._leases: list[int] = []  # of each write, or 0
        self._savepoints = [(0, 0)]  # the server's, each behind so many writes
        self._sent = 0  # so many the server has after the last steps
        self._kept = 0  # so many of those have not been dropped since
        # Only scans need these positions in `writes`, so they lag.
        self._by_key: dict[bytes, list[int]] = {}
        self._clears: list[tuple[int, kv.Operation]] = []
        self._indexed = 0  # so many writes are in them

    def add(self, write: Write, lease: int) -> None:
        self.writes.append(write)
        self._leases.append(lease)

    def drop_after(self, kept: int) -> None:
        for write in self.writes[kept:self._indexed]:
            if has_action(write, "clear"):
                self._clears.pop()
            elif isinstance(write, kv.Operation):
                self._by_key[write.key].pop()
        del self.writes[kept:], self._leases[kept:]
        self._kept, self._indexed = min(self._kept, kept), min(self._indexed, kept)

    def take_over(self, other: Self) -> None:
        """Its writes, for another attempt."""
        self.writes, self._leases = other.writes, other._leases

    def first_key(self) -> bytes:
        return next((each.key for each in self.writes if isinstance(each, kv.Operation)), b"")

    def deletes(self, key: bytes) -> bool:
        """Whether the last operation on the key is a delete or a clear."""
        self._index()
        positions = self._by_key.get(key)
        last = positions[-1] if positions else -1
        if last >= 0 and has_action(self.writes[last], "remove"):
            return True
        return any(position > last and covers(clear, key) for position, clear in self._clears)

    def _index(self) -> None:
        for position, write in enumerate(self.writes[self._indexed:], self._indexed):
            if not isinstance(write, kv.Operation):
                continue
            if write.HasField("clear"):
                self._clears.append((position, write))
            else:
                self._by_key.setdefault(write.key, []).append(position)
        self._indexed = len(self.writes)

    def take_steps(self) -> list[kv.TransactRequest]:
        """Give the savepoint behind them to `note_savepoint` before you take more."""
        steps = []
        if self._sent > self._kept:
            self._savepoints = [each for each in self._savepoints if each[0] <= self._kept]
            self._kept, savepoint = self._savepoints[-1]
            steps.append(kv.TransactRequest(roll_back_to=savepoint))
        for lease, alike in itertools.groupby(self._leases[self._kept:]):
            first, self._kept = self._kept, self._kept + len(list(alike))
            batch = self.writes[first:self._kept]
            steps.append(kv.TransactRequest(lease=lease, write=kv.WriteRequest(
                operations=[each for each in batch if isinstance(each, kv.Operation)],
                hold_ends=[each for each in batch if isinstance(each, kv.HoldEnd)])))
        self._sent = self._kept
        return steps

    def note_savepoint(self, savepoint: int) -> None:
        if self._sent > self._savepoints[-1][0]:
            self._savepoints.append((self._sent, savepoint))
