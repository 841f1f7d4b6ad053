"""What a transaction's function can do."""

from collections.abc import Coroutine, Iterable
from datetime import datetime
from typing import Any

from . import _writes as writes
from ._attempt import Attempt, ScanPosition
from ._errors import Invalid, Refused, quoted
from ._reads import AsyncScan, get_all
from ._values import Data, Row, to_flag, to_span
from .v1 import kv_pb2 as kv


class TransactionScan(AsyncScan):
    """It tells its attempt how far the program has come, and skips the rows that the transaction
    has deleted since their page was read."""

    def __init__(self, attempt: Attempt, step: kv.TransactRequest, after: Data | None,
                 limit: int | None) -> None:
        position = ScanPosition(step.scan.reverse)

        async def ask(page: kv.ScanRequest) -> kv.PipeReply:  # it is a part of the step
            answer = await attempt.read(step, page.start)
            position.guarded = None
            if answer.HasField("guarded"):
                position.guarded = answer.guarded.start, answer.guarded.end
                attempt.scans.add(position)
            return answer.read

        super().__init__(step.scan, after, limit, ask)
        self._buffer, self._position = attempt.buffer, position

    def _take(self) -> Row | None:
        while (row := super()._take()) and self._buffer.deletes(row.key):
            if self._left is not None:
                self._left += 1
        if row:
            self._position.taken = row.key
        return row

    async def _fill(self) -> bool:
        has_rows = await super()._fill()
        if not has_rows and self._left != 0:  # the program learns that no other row exists
            self._position.guarded = None
        return has_rows


class Savepoint:
    """An exception that leaves its block drops the writes that were made inside, and is passed on.
    What was read inside still counts at the commit."""

    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt
        self._kept: list[int] = []

    def __enter__(self) -> None:
        self._kept.append(len(self._attempt.buffer.writes))

    def __exit__(self, kind: object, *_: object) -> None:
        kept = self._kept.pop()
        if kind:
            self._attempt.buffer.drop_after(kept)

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, kind: object, *_: object) -> None:
        self.__exit__(kind)


class BufferedWrites:
    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt

    def savepoint(self) -> Savepoint:
        """For `with`: an exception drops the block's writes, and is passed on. It nests."""
        return Savepoint(self._attempt)

    def put(self, key: Data, value: Data, *, lease: int | None = None, ttl: float | None = None,
            expires_at: datetime | None = None, keep_ttl: bool = False) -> None:
        """As flotilla.put. The key may instead end with `lease`. The commit is refused if that
        lease has ended."""
        operation = writes.put(key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        self._attempt.write(operation, lease)

    def insert(self, key: Data, value: Data, *, lease: int | None = None, ttl: float | None = None,
               expires_at: datetime | None = None, keep_ttl: bool = False) -> None:
        """As `put`, but the commit is refused if the key already has a value."""
        operation = writes.insert(key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        self._attempt.write(operation, lease)

    def delete(self, key: Data) -> None:
        """Removes the key, if it exists."""
        self._attempt.write(writes.delete(key))

    def clear(self, prefix: Data | None = None, *, start: Data | None = None,
              end: Data | None = None, everything: bool = False, to_last_key: bool = False) -> None:
        """As flotilla.clear. Later reads see it, and later writes in the span stay."""
        self._attempt.write(writes.clear(prefix, start=start, end=end, everything=everything,
                                         to_last_key=to_last_key))

    def add(self, key: Data, delta: int, minimum: int | None = None, maximum: int | None = None,
            escrow: bool = False, *, journal: bool = False, note: Data | None = None,
            wide: bool = False, must_exist: bool = False, ttl: float | None = None,
            expires_at: datetime | None = None, keep_ttl: bool = False) -> None:
        """As flotilla.add. The commit is refused if the sum is out of bounds."""
        self._attempt.write(writes.add(key, delta, minimum, maximum, escrow, journal=journal,
                                       note=note, wide=wide, must_exist=must_exist, ttl=ttl,
                                       expires_at=expires_at, keep_ttl=keep_ttl))

    def max(self, key: Data, number: int, *, ttl: float | None = None,
            expires_at: datetime | None = None, keep_ttl: bool = False) -> None:
        """Keeps the greater of the key's number and this one, which a missing key takes."""
        operation = writes.max(key, number, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        self._attempt.write(operation)

    def min(self, key: Data, number: int, *, ttl: float | None = None,
            expires_at: datetime | None = None, keep_ttl: bool = False) -> None:
        """Keeps the smaller of the key's number and this one, which a missing key takes."""
        operation = writes.min(key, number, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        self._attempt.write(operation)

    def confirm(self, hold: int | str, keep_amount: int | None = None) -> None:
        """Confirms the hold at the commit, or only `keep_amount` of it. The commit is refused if
        the hold is not open. Reads do not show its steps."""
        self._attempt.write(writes.confirm(hold, keep_amount))

    def release(self, hold: int | str) -> None:
        """As `confirm`, but undoes the adds of the hold."""
        self._attempt.write(writes.release(hold))


class AsyncTransaction(BufferedWrites):
    """Reads see one snapshot, and the transaction's own writes. Writes wait for the commit."""

    async def get(self, key: Data, *, for_update: bool = False,
                  snapshot: bool = False) -> Row | None:
        """With `for_update`, it waits for the key's lock and holds that to the end. With
        `snapshot`, it causes no conflict, whatever is written to the key."""
        return (await self.get_many([key], for_update=for_update, snapshot=snapshot))[0]

    async def get_many(self, keys: Iterable[Data], *, for_update: bool = False,
                       snapshot: bool = False) -> list[Row | None]:
        """The row of each key, or None."""
        for_update, snapshot = to_flag(for_update), to_flag(snapshot)
        if for_update and snapshot:
            raise Invalid("give either for_update or snapshot")

        async def ask(rest: list[bytes], _: int) -> kv.PipeReply:
            step = kv.TransactRequest(batch_get=kv.BatchGetRequest(keys=rest),
                                      for_update=for_update, snapshot=snapshot)
            return (await self._attempt.read(step, rest[0])).read

        return await get_all(keys, ask)

    def require(self, guard: writes.Step) -> Coroutine[Any, Any, None]:
        """Raises Refused unless the guard holds, such as that of a lock. It reads the guard's key,
        so the transaction commits only if the guard still holds then. Await it."""
        if not isinstance(guard, kv.Guard) or guard.WhichOneof("condition") in (None, "anchor"):
            raise TypeError("expected a guard, such as lock.guard or flotilla.if_exists()")
        self._attempt.unchecked += 1
        return self._require(guard)

    async def _require(self, guard: kv.Guard) -> None:
        try:
            holds = await self._holds(guard)
        finally:
            self._attempt.unchecked -= 1
        if not holds:
            raise Refused(f"{quoted(guard.key)}: the guard does not hold", "guard", guard.key)

    async def _holds(self, guard: kv.Guard) -> bool:
        if guard.unchanged.end:
            async for _ in self.scan(start=guard.key, end=guard.unchanged.end):
                pass
            return await self._attempt.holds_now(guard)
        row = await self.get(guard.key)
        match guard.WhichOneof("condition"):
            case "exists":
                return bool(row) == guard.exists
            case "equals":
                return row is not None and row.value == guard.equals
            case "version":
                return (row.version if row else 0) == guard.version
        if row:
            return row.version <= guard.unchanged.version
        # A read does not show when a key was deleted.
        return await self._attempt.holds_now(guard)

    def scan(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, after: Data | None = None, limit: int | None = None,
             reverse: bool = False, keys_only: bool = False, snapshot: bool = False,
             lock: bool = False) -> AsyncScan:
        """The rows with a prefix, or from `start` up to but not including `end`. It goes on `after`
        a key, in its direction. If you stop early, it conflicts only up to the last row taken.
        It shows nothing that the transaction puts after the first row, and skips what that deletes.

        With `snapshot`, it causes no conflict. With `lock`, it keeps writers and other locked scans
        out of its whole interval until the transaction ends, and shows the newest values. That
        needs the permission to write the interval."""
        first, last = to_span(prefix, start, end)
        step = kv.TransactRequest(
            scan=kv.ScanRequest(start=first, end=last, reverse=to_flag(reverse),
                                keys_only=to_flag(keys_only)),
            snapshot=to_flag(snapshot), lock=to_flag(lock))
        if step.snapshot and step.lock:
            raise Invalid("give either lock or snapshot")
        return TransactionScan(self._attempt, step, after, limit)
