"""One attempt of a transaction, which is one run of its function.

Its `begin` travels with its first read, and its writes with the next read or the commit."""

import asyncio
import dataclasses
import re

from . import _writes as writes
from ._carriers import Carrier, OnPipe, open_carrier, pass_over_home
from ._errors import (Conflict, Denied, Ended, Error, Invalid, NotDone, Refused, Standby,
                      Unavailable, unknown)
from ._link import Failure
from ._pipe import PARTS_MAX, check_reply
from ._session import Attempts, Session
from ._turns import Turn
from ._values import request_id_at, to_int64
from ._write_buffer import Write, WriteBuffer
from .v1 import kv_pb2 as kv

TIMEOUT_S_MAX = 300
KEY_BYTES_MAX = 4096
NOT_DONE: dict[int, type[NotDone]] = {
    kv.Outcome.UNAVAILABLE: Unavailable, kv.Outcome.ABORTED: Unavailable,
    kv.Outcome.TOO_LARGE: Invalid, kv.Outcome.INVALID: Invalid, kv.Outcome.DENIED: Denied}
# A server's advice to plain stubs, which begin and repeat transactions themselves.
STUB_ADVICE = re.compile("; (run the transaction again under the same request id|begin can set).*")
DEADLINE_ADVICE = "; timeout= sets the time for all runs, and one run can last up to 5 minutes"


@dataclasses.dataclass(slots=True, eq=False)
class ScanPosition:
    """How far the program has come in a scan. It gets no page before it has used up the last."""

    reverse: bool
    guarded: tuple[bytes, bytes] | None = None  # of the last page, unless the scan's end was seen
    taken: bytes | None = None  # the last key that the program got

    def unread(self) -> kv.Interval | None:
        if not self.guarded:
            return None
        start, end = self.guarded
        if self.taken is not None and self.reverse:
            end = min(end or self.taken, self.taken)
        elif self.taken is not None:
            start = max(start, self.taken + b"\0")
        return kv.Interval(start=start, end=end) if not end or start < end else None


class Attempt:
    """Its first error ends it, and every later step raises the same. So a function that catches
    one cannot commit half of its work."""

    def __init__(self, session: Session, begin: kv.Begin, attempts: Attempts, turn: Turn) -> None:
        """All attempts of a call share `begin`. The first step of all gives it a request id, unless
        it has one or an idempotency key. Each conflict updates its contended keys."""
        self.error: Error | None = None
        self.is_late = False  # its error is that of its deadline
        self.buffer = WriteBuffer()
        self.scans: set[ScanPosition] = set()
        self.unchecked = 0  # guards that the function has required
        self.read_key = b""  # one that it has read
        self._session, self._begin, self._attempts = session, begin, attempts
        self._reads = 0  # that are under way
        self._committing = False
        self._locks = False  # it has asked for one
        self._snapshot = 0  # the version that it reads, if its server tells
        self._carrier: Carrier | None = None
        self._turn, self._stepping = turn, asyncio.Lock()

    def write(self, write: Write, lease: int | None = None) -> None:
        self._check_open()
        if lease is not None and not to_int64(lease):
            raise Invalid("no lease has the id 0; leave `lease` out to write without one")
        self.buffer.add(write, lease or 0)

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

    async def read(self, step: kv.TransactRequest, key: bytes) -> kv.TransactResponse:
        self._check_open()
        self._reads += 1
        self._locks |= step.for_update or step.lock
        answer = await self._step(step, key)
        self._reads -= 1
        self.read_key, self._snapshot = key[:KEY_BYTES_MAX] or b"\0", answer.snapshot
        return answer

    async def commit(self, result: bytes = b"", may_skip: bool = False) -> kv.Outcome:
        """`may_skip`: no other attempt can have committed. One that has only read its snapshot has
        then taken effect there, and needs no answer. Close it in any case."""
        self._check_open()
        if self._reads:
            raise Invalid("the function returned during a read; await every read")
        if self.unchecked:
            raise Invalid("the function returned before a guard was checked; await every require")
        self._committing = True
        if may_skip and self._snapshot and not self._locks and not self.buffer.writes:
            return kv.Outcome(state=kv.Outcome.COMMITTED, version=self._snapshot)
        unread = [interval for scan in self.scans if (interval := scan.unread())]
        step = kv.TransactRequest(commit=kv.Commit(result=result, unread=unread[:PARTS_MAX]))
        return (await self._step(step, b"" if self._carrier else self.buffer.first_key())).outcome

    def close(self) -> None:
        """Rolls back what is not committed."""
        self.error = self.error or Invalid("the transaction has ended; use it only in its function")
        if self._carrier:
            self._carrier.close()

    def _check_open(self) -> None:
        if self.error:
            raise self.error
        if self._committing:
            raise Invalid("the transaction's function has returned already")

    async def _step(self, step: kv.TransactRequest, key: bytes) -> kv.TransactResponse:
        """Only the `key` of the first step counts."""
        async with self._stepping:
            try:
                if self.error:
                    raise self.error
                await self._turn.enter(self._attempts)
                with self._turn.busy():
                    if self._carrier:
                        return await self._exchange(self._carrier, [], step)
                    self._carrier = await self._connect(key)
                    return await self._exchange(self._carrier, [self._begin_at(key, step)], step)
            except BaseException as error:
                self.error = error if isinstance(error, Error) else Invalid("a read was cancelled")
                self.close()
                raise

    async def _connect(self, key: bytes) -> Carrier:
        address = self._session.address()
        try:
            return await open_carrier(self._session, key, self._attempts)
        except Failure as error:
            failure = self._judge(error, address)
            if not failure.is_final and not self.error:
                pass_over_home(self._session, address, failure)
            raise failure.not_done() from None

    def _begin_at(self, key: bytes, step: kv.TransactRequest) -> kv.TransactRequest:
        """A server that makes the id knows that no attempt came before, and so reads faster."""
        begin = self._begin
        leaves_id = isinstance(self._carrier, OnPipe) and not step.HasField("commit")
        if not begin.request_id and not begin.idempotency_key and not leaves_id:
            begin.request_id = request_id_at(key)
        begin.timeout_us = int(min(self._attempts.left_s(), TIMEOUT_S_MAX) * 1e6)
        begin.step_timeout_us = begin.timeout_us
        return kv.TransactRequest(begin=begin)

    async def _exchange(self, carrier: Carrier, first: list[kv.TransactRequest],
                        last: kv.TransactRequest) -> kv.TransactResponse:
        if self.error:
            raise self.error
        commits = last.HasField("commit")
        try:
            answer = await carrier.exchange([*first, *self.buffer.take_steps(), last])
            state = answer.outcome.state
            if first and not self._begin.request_id:
                self._begin.request_id = answer.request_id
            if state == (kv.Outcome.COMMITTED if commits else kv.Outcome.OPEN):
                check_reply(answer.read)
                self.buffer.note_savepoint(answer.savepoint)
                return answer
        except Failure as error:
            failure = self._judge(error, carrier.address)
            if not failure.is_final and not self.error:
                carrier.pass_over(failure)
            if commits and error.in_doubt and not self._begin.read_only:
                raise self._unknown(failure) from None
            raise failure.not_done() from None
        if state in (kv.Outcome.UNAVAILABLE, kv.Outcome.UNKNOWN):
            self._attempts.lengthen()
            carrier.pass_over(None)
        raise self._error_of(answer.outcome)

    def _judge(self, error: Failure, address: str) -> Failure:
        failure = self._session.judge(error, address, self._attempts)
        self._attempts.note(failure)
        return failure

    def _error_of(self, outcome: kv.Outcome) -> Error:
        if outcome.lease_ended:
            return Refused("the lease has ended, or never existed", "ended")
        if outcome.state == kv.Outcome.REFUSED:
            return writes.refused(outcome, outcome.key)
        if outcome.ended:
            return Ended(outcome.text, outcome.ended == kv.REASON_IDLE)
        if outcome.standby:
            return Standby(outcome.text)
        text = STUB_ADVICE.sub("", outcome.text)
        if outcome.state == kv.Outcome.DEADLINE:
            self.is_late = True
            return Unavailable(text + DEADLINE_ADVICE)
        if outcome.state == kv.Outcome.CONFLICT:
            self._begin.contended_keys[:] = outcome.contended_keys
            conflict = Conflict(text)
            conflict.key = outcome.key or None
            return conflict
        if outcome.state in NOT_DONE:
            return NOT_DONE[outcome.state](text)
        return self._unknown(outcome.text)

    def _unknown(self, why: object) -> Error:
        begin = self._begin
        return unknown(why, begin.request_id, begin.idempotency_key, begin.request_id, begin.scope)
