"""One attempt of a transaction, which is one stream."""

import asyncio
from collections.abc import Iterable

from . import _writes as writes
from ._errors import Conflict, Denied, Error, Invalid, NotDone, Unavailable, unknown
from ._link import Failure, Stream, check_size
from ._pipe import GRACE_S, check_reply
from ._reads import AsyncScan, get_all
from ._session import Attempts, Session
from ._values import Data, Row, to_span
from .v1 import kv_pb2 as kv

TIMEOUT_S_MAX = 300
KEY_BYTES_MAX = 4096
NOT_DONE: dict[int, type[NotDone]] = {
    kv.Outcome.CONFLICT: Conflict, kv.Outcome.UNAVAILABLE: Unavailable,
    kv.Outcome.ABORTED: Unavailable, kv.Outcome.DEADLINE: Unavailable,
    kv.Outcome.TOO_LARGE: Invalid, kv.Outcome.INVALID: Invalid, kv.Outcome.DENIED: Denied}


class Attempt:
    """Its first error ends it, and every later step raises the same. So a function that catches
    one cannot commit half of its work."""

    def __init__(self, session: Session, begin: kv.Begin, attempts: Attempts) -> None:
        self.error: Error | None = None
        self.operations: list[kv.Operation] = []
        self.read_key = b""  # one that it has read
        self._session, self._begin, self._attempts = session, begin, attempts
        self._sent = 0  # of the operations
        self._reads = 0  # that are under way
        self._committing = False
        self._stream: Stream | None = None
        self._turn = asyncio.Lock()

    def write(self, operation: kv.Operation) -> None:
        self._check_open()
        self.operations.append(operation)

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
        async with self._turn:
            try:
                if not self._stream:
                    self._begin.timeout_us = int(min(self._attempts.left_s(), TIMEOUT_S_MAX) * 1e6)
                    self._begin.step_timeout_us = int(self._attempts.share_s() * 1e6)
                    await self._exchange(kv.TransactRequest(begin=self._begin))
                if unsent := self.operations[self._sent:]:
                    self._sent += len(unsent)
                    write = kv.WriteRequest(operations=unsent)
                    await self._exchange(kv.TransactRequest(write=write))
                return await self._exchange(step)
            except BaseException as error:
                self.error = error if isinstance(error, Error) else Invalid("a read was cancelled")
                self.close()
                raise

    async def _exchange(self, step: kv.TransactRequest) -> kv.TransactResponse:
        if self.error:
            raise self.error
        address = self._stream.link.address if self._stream else self._session.address()
        timeout_s = self._attempts.left_s() + GRACE_S
        try:
            if not self._stream:
                self._stream = Stream(await self._session.link(self._attempts), "Transact")
                timeout_s = self._attempts.share_s() + GRACE_S
            await self._stream.send(check_size(step.SerializeToString()), timeout_s)
            message = await self._stream.receive(timeout_s)
            answer: kv.TransactResponse = kv.TransactResponse.FromString(message)
            if answer.outcome.state in (kv.Outcome.OPEN, kv.Outcome.COMMITTED):
                check_reply(answer.read)
                return answer
        except Failure as error:
            failure = self._session.judge(error, address, self._attempts)
            self._attempts.note(failure)
            if not failure.is_final and not self.error:
                self._session.pass_over(address)
            if step.HasField("commit") and not self._begin.read_only:
                raise self._unknown(failure) from None
            raise failure.not_done() from None
        if answer.outcome.state in (kv.Outcome.UNAVAILABLE, kv.Outcome.UNKNOWN):
            self._attempts.lengthen()
            self._session.pass_over(address)
        raise self._error_of(answer.outcome)

    def _error_of(self, outcome: kv.Outcome) -> Error:
        if outcome.state == kv.Outcome.REFUSED:
            return writes.refused(outcome, outcome.key)
        if outcome.state in NOT_DONE:
            return NOT_DONE[outcome.state](outcome.text)
        return self._unknown(outcome.text)

    def _unknown(self, why: object) -> Error:
        return unknown(why, self._begin.request_id, self._begin.idempotency_key)


class BufferedWrites:
    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt

    def put(self, key: Data, value: Data) -> None:
        """Sets the key."""
        self._attempt.write(writes.put(key, value))

    def insert(self, key: Data, value: Data) -> None:
        """Sets the key. The commit is refused if it already has a value."""
        self._attempt.write(writes.insert(key, value))

    def delete(self, key: Data) -> None:
        """Removes the key, if it exists."""
        self._attempt.write(writes.delete(key))

    def add(self, key: Data, delta: int, *, minimum: int | None = None,
            maximum: int | None = None) -> None:
        """Adds to a number. The commit is refused if the sum is out of bounds."""
        self._attempt.write(writes.add(key, delta, minimum=minimum, maximum=maximum))


class AsyncTransaction(BufferedWrites):
    """Reads see one snapshot, and the transaction's own writes. Writes wait for the commit."""

    async def get(self, key: Data, *, for_update: bool = False) -> Row | None:
        """With `for_update`, it waits for the key's lock and holds that to the end."""
        return (await self.get_many([key], for_update=for_update))[0]

    async def get_many(self, keys: Iterable[Data], *, for_update: bool = False) -> list[Row | None]:
        """The row of each key, or None."""
        return await get_all(keys, lambda rest, _: self._attempt.read(kv.TransactRequest(
            batch_get=kv.BatchGetRequest(keys=rest), for_update=for_update), rest[0]))

    def scan(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, limit: int | None = None, reverse: bool = False) -> AsyncScan:
        """The rows with a prefix, or from `start` up to but not including `end`."""
        first, last = to_span(prefix, start, end)
        return AsyncScan(kv.ScanRequest(start=first, end=last, reverse=reverse), limit,
                         lambda page: self._attempt.read(kv.TransactRequest(scan=page), first))
