"""One attempt of a transaction, which is one stream."""

import asyncio
import itertools
import math
import time
from collections.abc import Coroutine, Iterable
from typing import Any

from . import _writes as writes
from ._errors import (Conflict, Denied, Ended, Error, Invalid, NotDone, Refused, Standby,
                      Unavailable, quoted, unknown)
from ._link import KEY_VALUE, Failure, Stream, check_size
from ._pipe import GRACE_S, check_reply
from ._reads import AsyncScan, get_all
from ._session import Attempts, Session
from ._turns import Turn
from ._values import Data, Row, to_flag, to_int64, to_span
from .v1 import kv_pb2 as kv

HEADERS = (("flotilla-heartbeats", "2"),)
OVERDUE_S = 3  # so long after a step is overdue, a silent server counts as frozen
UPLOAD_BYTES_PER_S = 250_000  # of a slow link; a server is silent until it has the whole step
TIMEOUT_S_MAX = 300
KEY_BYTES_MAX = 4096
NOT_DONE: dict[int, type[NotDone]] = {
    kv.Outcome.CONFLICT: Conflict, kv.Outcome.UNAVAILABLE: Unavailable,
    kv.Outcome.ABORTED: Unavailable, kv.Outcome.DEADLINE: Unavailable,
    kv.Outcome.TOO_LARGE: Invalid, kv.Outcome.INVALID: Invalid, kv.Outcome.DENIED: Denied}


class Attempt:
    """Its first error ends it, and every later step raises the same. So a function that catches
    one cannot commit half of its work."""

    def __init__(self, session: Session, begin: kv.Begin, attempts: Attempts, turn: Turn) -> None:
        self.error: Error | None = None
        self.operations: list[kv.Operation | kv.HoldEnd] = []
        self.leases: list[int] = []  # of each operation, or 0
        self.unchecked = 0  # guards that the function has required
        self.read_key = b""  # one that it has read
        self._session, self._begin, self._attempts = session, begin, attempts
        self._savepoints: list[tuple[int, int]] = []  # the server's, each behind so many operations
        self._kept = 0  # so many of the operations that were sent have not been dropped since
        self._reads = 0  # that are under way
        self._committing = False
        self._locks = False  # so a step may wait until the deadline
        self._gets_heartbeats = False  # during such a wait; servers before 0.4.0 send none
        self._stream: Stream | None = None
        self._turn, self._stepping = turn, asyncio.Lock()

    def write(self, operation: kv.Operation | kv.HoldEnd, lease: int | None = None) -> None:
        self._check_open()
        if lease is not None and not to_int64(lease):
            raise Invalid("no lease has the id 0; leave `lease` out to write without one")
        self.operations.append(operation)
        self.leases.append(lease or 0)

    def drop_writes(self, kept: int) -> None:
        del self.operations[kept:], self.leases[kept:]
        self._kept = min(self._kept, kept)

    async def holds_now(self, guard: kv.Guard) -> bool:
        """Asks outside the transaction."""
        write = kv.WriteRequest(guards=[guard])
        try:
            with self._turn.busy():
                reply = await self._session.piped(kv.PipeCall(write=write), self._attempts)
        except Error as error:
            self.error = error
            raise
        if reply.write.refusal not in (kv.REFUSAL_NONE, kv.REFUSAL_GUARD):
            raise writes.refused(reply.write, guard.key)
        return reply.write.refusal == kv.REFUSAL_NONE

    async def read(self, step: kv.TransactRequest, key: bytes) -> kv.PipeReply:
        self._check_open()
        self._reads += 1
        answer = await self._step(step)
        self._reads -= 1
        self.read_key = key[:KEY_BYTES_MAX] or b"\0"
        return answer.read

    async def commit(self, result: bytes = b"") -> kv.Outcome:
        self._check_open()
        if self._reads:
            raise Invalid("the function returned during a read; await every read")
        if self.unchecked:
            raise Invalid("the function returned before a guard was checked; await every require")
        self._committing = True
        return (await self._step(kv.TransactRequest(commit=kv.Commit(result=result)))).outcome

    def close(self) -> None:
        """Rolls back what is not committed."""
        self.error = self.error or Invalid("the transaction has ended; use it only in its function")
        if self._stream:
            self._stream.close()

    def _check_open(self) -> None:
        if self.error:
            raise self.error
        if self._committing:
            raise Invalid("the transaction's function has returned already")

    async def _step(self, step: kv.TransactRequest) -> kv.TransactResponse:
        async with self._stepping:
            try:
                if self.error:
                    raise self.error
                await self._turn.enter(self._attempts)
                with self._turn.busy():
                    if not self._stream:
                        await self._send_begin()
                    await self._send_writes()
                    return await self._exchange(step)
            except BaseException as error:
                self.error = error if isinstance(error, Error) else Invalid("a read was cancelled")
                self.close()
                raise

    async def _send_begin(self) -> None:
        self._begin.timeout_us = int(min(self._attempts.left_s(), TIMEOUT_S_MAX) * 1e6)
        self._begin.step_timeout_us = self._begin.timeout_us
        begun = await self._exchange(kv.TransactRequest(begin=self._begin))
        self._savepoints.append((0, begun.savepoint))

    async def _send_writes(self) -> None:
        """Other tasks of the function may write or drop writes meanwhile."""
        while not self._savepoints[-1][0] == self._kept == len(self.operations):
            if self._savepoints[-1][0] > self._kept:
                self._savepoints = [each for each in self._savepoints if each[0] <= self._kept]
                self._kept, savepoint = self._savepoints[-1]
                await self._exchange(kv.TransactRequest(roll_back_to=savepoint))
                continue
            first, lease = self._kept, self.leases[self._kept]
            _, alike = next(itertools.groupby(self.leases[first:]))
            self._kept = sent = first + len(list(alike))
            batch = self.operations[first:sent]
            write = kv.WriteRequest(
                operations=[each for each in batch if isinstance(each, kv.Operation)],
                hold_ends=[each for each in batch if isinstance(each, kv.HoldEnd)])
            try:
                answer = await self._exchange(kv.TransactRequest(write=write, lease=lease))
            except Invalid as error:
                if not lease or isinstance(error, Ended):
                    raise
                raise Invalid(f"{error}. A lease inside a transaction needs servers after release "
                              "0.2.0; with older ones, use write(lease=...)") from None
            self._savepoints.append((sent, answer.savepoint))

    async def _exchange(self, step: kv.TransactRequest) -> kv.TransactResponse:
        if self.error:
            raise self.error
        address = self._stream.link.address if self._stream else self._session.address()
        self._locks |= step.for_update
        try:
            if not self._stream:
                link = await self._session.link(self._attempts)
                if self.error:
                    raise self.error
                self._stream = Stream(link, KEY_VALUE + "Transact", headers=HEADERS)
            self._stream.send(check_size(step.SerializeToString()))
            answer = await self._receive(self._stream, step)
            if answer.outcome.state in (kv.Outcome.OPEN, kv.Outcome.COMMITTED):
                check_reply(answer.read)
                return answer
        except Failure as error:
            failure = self._session.judge(error, address, self._attempts)
            self._attempts.note(failure)
            if not failure.is_final and not self.error:
                self._session.blame(failure, address)
            if step.HasField("commit") and not self._begin.read_only:
                raise self._unknown(failure) from None
            raise failure.not_done() from None
        if answer.outcome.state in (kv.Outcome.UNAVAILABLE, kv.Outcome.UNKNOWN):
            self._attempts.lengthen()
            self._session.pass_over(address)
        raise self._error_of(answer.outcome)

    async def _receive(self, stream: Stream, step: kv.TransactRequest) -> kv.TransactResponse:
        deadline = time.monotonic() + self._attempts.left_s() + GRACE_S
        silence_s = self._attempts.share_s() + (GRACE_S if step.HasField("begin") else OVERDUE_S)
        silence_s += step.ByteSize() / UPLOAD_BYTES_PER_S
        if self._locks and not self._gets_heartbeats:
            silence_s = math.inf
        while True:
            message = await stream.receive(min(silence_s, deadline - time.monotonic()))
            answer: kv.TransactResponse = kv.TransactResponse.FromString(message)
            if not answer.heartbeat:
                self._gets_heartbeats = answer.sends_heartbeats
                return answer

    def _error_of(self, outcome: kv.Outcome) -> Error:
        if outcome.lease_ended:
            return Refused("the lease has ended, or never existed", "ended")
        if outcome.state == kv.Outcome.REFUSED:
            return writes.refused(outcome, outcome.key)
        if outcome.ended:
            return Ended(outcome.text, outcome.ended == kv.REASON_IDLE)
        if outcome.standby:
            return Standby(outcome.text)
        if outcome.state in NOT_DONE:
            return NOT_DONE[outcome.state](outcome.text)
        return self._unknown(outcome.text)

    def _unknown(self, why: object) -> Error:
        return unknown(why, self._begin.request_id, self._begin.idempotency_key,
                       self._begin.request_id)


class Savepoint:
    """An exception that leaves its block drops the writes that were made inside, and is passed on.
    What was read inside still counts at the commit."""

    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt
        self._kept: list[int] = []

    def __enter__(self) -> None:
        self._kept.append(len(self._attempt.operations))

    def __exit__(self, kind: object, *_: object) -> None:
        kept = self._kept.pop()
        if kind:
            self._attempt.drop_writes(kept)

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

    def put(self, key: Data, value: Data, *, lease: int | None = None) -> None:
        """Sets the key, which ends with `lease`. The commit is refused if that has ended."""
        self._attempt.write(writes.put(key, value), lease)

    def insert(self, key: Data, value: Data, *, lease: int | None = None) -> None:
        """As `put`, but the commit is refused if the key already has a value."""
        self._attempt.write(writes.insert(key, value), lease)

    def delete(self, key: Data) -> None:
        """Removes the key, if it exists."""
        self._attempt.write(writes.delete(key))

    def add(self, key: Data, delta: int, minimum: int | None = None, maximum: int | None = None,
            escrow: bool = False, *, journal: bool = False, note: Data | None = None,
            wide: bool = False, must_exist: bool = False) -> None:
        """As flotilla.add. The commit is refused if the sum is out of bounds."""
        self._attempt.write(writes.add(key, delta, minimum, maximum, escrow, journal=journal,
                                       note=note, wide=wide, must_exist=must_exist))

    def max(self, key: Data, number: int) -> None:
        """Keeps the greater of the key's number and this one, which a missing key takes."""
        self._attempt.write(writes.max(key, number))

    def min(self, key: Data, number: int) -> None:
        """Keeps the smaller of the key's number and this one, which a missing key takes."""
        self._attempt.write(writes.min(key, number))

    def confirm(self, hold: int | str, keep_amount: int | None = None) -> None:
        """Confirms the hold at the commit, or only `keep_amount` of it. The commit is refused if
        the hold is not open. Reads do not show its steps."""
        self._attempt.write(writes.confirm(hold, keep_amount))

    def release(self, hold: int | str) -> None:
        """As `confirm`, but undoes the adds of the hold."""
        self._attempt.write(writes.release(hold))


class AsyncTransaction(BufferedWrites):
    """Reads see one snapshot, and the transaction's own writes. Writes wait for the commit."""

    async def get(self, key: Data, *, for_update: bool = False) -> Row | None:
        """With `for_update`, it waits for the key's lock and holds that to the end."""
        return (await self.get_many([key], for_update=for_update))[0]

    async def get_many(self, keys: Iterable[Data], *, for_update: bool = False) -> list[Row | None]:
        """The row of each key, or None."""
        return await get_all(keys, lambda rest, _: self._attempt.read(kv.TransactRequest(
            batch_get=kv.BatchGetRequest(keys=rest), for_update=to_flag(for_update)), rest[0]))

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
             reverse: bool = False) -> AsyncScan:
        """The rows with a prefix, or from `start` up to but not including `end`. It goes on `after`
        a key, in its direction."""
        first, last = to_span(prefix, start, end)
        request = kv.ScanRequest(start=first, end=last, reverse=to_flag(reverse))
        return AsyncScan(request, after, limit,
                         lambda page: self._attempt.read(kv.TransactRequest(scan=page), first))
