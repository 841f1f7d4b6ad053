"""Decides what follows each run of a transaction's function. Under a request id:

1. All runs have one request id, so at most one commits. The library's own is made for the first
   step of all, and begins with the key of that step.
2. The function does not run again while a commit is in doubt. It could read what that one wrote.
3. Under the caller's request id, an earlier call may have committed. So an error of the function
   is passed on only when the id's record says that none has."""

import inspect
from typing import Generic, Protocol

from ._attempt import Attempt
from ._errands import look_up
from ._errors import (Conflict, Denied, Error, Invalid, NotDone, Refused, Unavailable, Unknown,
                      quoted, unknown)
from ._session import Session
from ._turns import Turn
from ._values import (Committed, Data, Moment, T, to_bytes, to_fingerprint, to_flag,
                      to_idempotency_key, to_moment, to_request_id, to_scope)
from ._writes import if_absent, if_exists, refused, write_request
from .v1 import kv_pb2 as kv


def check_function(function: object) -> None:
    if not callable(function):
        raise TypeError("expected a function that takes the transaction, not "
                        f"{type(function).__name__}; pass it without calling it")


def finished(value: T) -> T:
    if inspect.isawaitable(value) or inspect.isgenerator(value):
        raise TypeError("the function must do its work before it returns: await a coroutine, which "
                        "needs AsyncClient, and make a list of a generator")
    return value


def question(attempt: Attempt, request_id: bytes, any_key: bytes) -> kv.WriteRequest:
    """Asks for an earlier outcome: an attempt whose guards contradict each other."""
    key = attempt.read_key or attempt.buffer.first_key() or any_key
    guards = kv.Guard(key=request_id, anchor=2**64 - 1), if_exists(key), if_absent(key)
    return write_request(guards, request_id)


def close_failed(attempt: Attempt) -> Conflict | Unavailable | None:
    """Closes an attempt whose function has raised. Returns the attempt's own error, if another
    run may get past it."""
    failed = attempt.error
    attempt.close()
    return failed if isinstance(failed, (Conflict, Unavailable)) else None


class Conflicts:
    """Of one call. If they have used up its time, its error is the last of them, although its last
    run was cut short. Only repeated failures of another kind show that the cluster is at fault."""

    def __init__(self) -> None:
        self._count = 0
        self._text = ""  # of the last one
        self._key: bytes | None = None  # of the last one that named a key
        self._other_failures = 0  # since a run had a conflict, or met its deadline

    def note(self, attempt: Attempt, error: Error) -> None:
        if isinstance(error, Conflict):
            self._count += 1
            self._text, self._key = str(error), error.key or self._key
        is_other = not isinstance(error, Conflict) and not attempt.is_late
        self._other_failures = self._other_failures + 1 if is_other else 0

    def explained(self, last: Error) -> Error:
        if not self._count or not isinstance(last, (Conflict, Unavailable)):
            return last
        met = "1 conflict" if self._count == 1 else f"{self._count} conflicts"
        where = f", last at the key {quoted(self._key)}" if self._key else ""
        advice = (f". The transaction met {met}{where}. Keep writers out with scan(..., "
                  "lock=True), or with for_update=True for single keys; or read with "
                  "snapshot=True what may change before the commit")
        if self._other_failures > 1:
            return Unavailable(f"{last}{advice}")
        ending = "" if isinstance(last, Conflict) else f". The last run failed: {last}"
        conflict = Conflict(self._text + advice + ending)
        conflict.key = self._key
        return conflict


class Runs(Protocol[T]):
    """`returned` and `raised` end an attempt. Their None asks for another run."""

    turn: Turn

    def begin(self) -> Attempt: ...

    async def returned(self, attempt: Attempt, value: T) -> Committed[T] | None: ...

    async def raised(self, attempt: Attempt, error: Exception) -> Committed[T] | None: ...


def runs_of(session: Session, request_id: Data | None, idempotency_key: Data | None,
            fingerprint: Data | None, same_steps: bool, scope: Data | None, timeout: float | None,
            read_only: bool, at: Moment) -> Runs[T]:
    version, fingerprint = to_moment(at), to_fingerprint(fingerprint, same_steps, idempotency_key)
    read_only, scope = to_flag(read_only) or version > 0, to_scope(scope, idempotency_key)
    if idempotency_key is None:
        given = b"" if request_id is None else to_request_id(request_id)
        begin = kv.Begin(request_id=given, read_only=read_only, at=version)
        return RunsUnderId(session, begin, timeout, request_id is not None and not read_only)
    if read_only:
        raise Invalid("a read-only transaction takes no idempotency_key")
    begin = kv.Begin(idempotency_key=to_idempotency_key(idempotency_key, request_id),
                     fingerprint=fingerprint, same_steps=to_flag(same_steps), scope=scope)
    return RunsUnderKey(session, begin, timeout)


class RunsUnderId(Generic[T]):
    def __init__(self, session: Session, begin: kv.Begin, timeout: float | None,
                 may_repeat: bool) -> None:
        self._session, self._timeout = session, timeout
        self._begin, self._may_repeat = begin, may_repeat
        self._attempts = session.reading(timeout)
        self.turn = Turn(session, timeout)
        self._conflicts = Conflicts()
        self._was_in_doubt = False

    def begin(self) -> Attempt:
        return Attempt(self._session, self._begin, self._attempts, self.turn)

    async def returned(self, attempt: Attempt, value: T) -> Committed[T] | None:
        try:
            return await self._commit(attempt, value)
        except Unknown:
            self._was_in_doubt = True
            if not attempt.read_key:
                with self.turn.busy():
                    return await self._commit_again(attempt, value)
            if version := await self._earlier_commit(attempt):
                return self._committed(value, version, replayed=True)
            await self._pause_or_raise(attempt, Unavailable("the commit did not arrive in time"))
        except (Conflict, Unavailable) as error:
            await self._pause_or_raise(attempt, error)
        except Refused as error:
            if error.reason != "ended":
                raise
            return await self.raised(attempt, error)  # that is not on the id's record
        return None

    async def raised(self, attempt: Attempt, error: Exception) -> Committed[T] | None:
        if failed := close_failed(attempt):
            await self._pause_or_raise(attempt, failed)
            return None
        if self._may_repeat and (version := await self._earlier_commit(attempt)):
            return Committed(None, version, replayed=True)
        raise error

    def _committed(self, value: T, version: int, replayed: bool) -> Committed[T]:
        replayed = replayed and self._may_repeat
        return Committed(None if replayed else value, version, replayed)

    async def _commit(self, attempt: Attempt, value: T) -> Committed[T]:
        try:
            outcome = await attempt.commit(may_skip=not (self._may_repeat or self._was_in_doubt))
        finally:
            attempt.close()
        return self._committed(value, outcome.version, outcome.replayed)

    async def _commit_again(self, lost: Attempt, value: T) -> Committed[T]:
        """An attempt that has read nothing is settled as a write is: by sending it again."""
        attempts = self._session.reading(self._timeout)
        while True:
            attempt = Attempt(self._session, self._begin, attempts, self.turn)
            attempt.buffer.take_over(lost.buffer)
            try:
                return await self._commit(attempt, value)
            except Unknown:
                if not await attempts.pause():
                    raise
            except Refused as error:  # the lost commit may have come before the lease's end
                if error.reason == "ended" and (version := await self._earlier_commit(attempt)):
                    return self._committed(value, version, replayed=True)
                raise
            except NotDone as error:
                if not isinstance(error, (Conflict, Unavailable)) or not await attempts.pause():
                    raise self._unknown(error) from None

    async def _earlier_commit(self, attempt: Attempt) -> int:
        """Its version, or 0. The question's conflict keeps out all attempts that have read
        before it, and leaves the id free."""
        request_id = self._begin.request_id
        call = kv.PipeCall(write=question(attempt, request_id, request_id))
        try:
            with self.turn.busy():
                reply = await self._session.piped(call, self._session.reading(self._timeout))
        except NotDone as error:
            if isinstance(error, (Denied, Invalid)) and not attempt.read_key:
                return 0  # it cannot ask, and no earlier write can have misled the function
            raise self._unknown(error) from None
        return reply.write.version if reply.write.refusal == kv.REFUSAL_NONE else 0

    async def _pause_or_raise(self, attempt: Attempt, error: Error) -> None:
        self._conflicts.note(attempt, error)
        if not await self.turn.pause(self._attempts):
            raise self._conflicts.explained(error) from None

    def _unknown(self, why: Exception) -> Unknown:
        return unknown(why, self._begin.request_id, anchor=self._begin.request_id)


class RunsUnderKey(Generic[T]):
    """The key's record overrules whatever a later run reads or writes, so a lost commit is settled
    by running the function again. Until a run gets an outcome, that commit may still be done.

    Under `same_steps`, a run that has read the writes of that commit may differ from it. Then a
    mismatch does not show that this call is not done."""

    def __init__(self, session: Session, begin: kv.Begin, timeout: float | None) -> None:
        self._session, self._key, self._timeout = session, begin.idempotency_key, timeout
        self._begin = begin
        self._attempts = session.reading(timeout)
        self.turn = Turn(session, timeout)
        self._conflicts = Conflicts()
        self._in_doubt = False

    def begin(self) -> Attempt:
        return Attempt(self._session, self._begin, self._attempts, self.turn)

    async def returned(self, attempt: Attempt, value: T) -> Committed[T] | None:
        result: object = b"" if value is None else value
        if not isinstance(result, (str, bytes)):
            return await self.raised(attempt, TypeError(
                "under an idempotency key the function returns str, bytes or None, not "
                + type(value).__name__))
        if result and self._begin.scope:
            return await self.raised(attempt, Invalid(
                "a scope stores no result, so the function must return None; or leave `scope` out"))
        try:
            outcome = await attempt.commit(to_bytes(result))
        except Refused as error:
            if error.reason == "mismatch":
                raise self._mismatch(error) from None
            if error.reason != "ended":
                raise
            return await self.raised(attempt, error)  # that is not on the key's record
        except (Unknown, NotDone) as error:
            attempt.close()
            await self._pause_or_raise(attempt, error)
            return None
        return Committed(None if outcome.replayed else value, outcome.version, outcome.replayed,
                         result=outcome.result, steps_differed=outcome.steps_differed)

    async def raised(self, attempt: Attempt, error: Exception) -> Committed[T] | None:
        if failed := close_failed(attempt):
            await self._pause_or_raise(attempt, failed)
            return None
        first = await self._first_outcome(attempt)
        if not first:
            raise self._unknown(error) if self._in_doubt else error
        if first.refusal == kv.REFUSAL_MISMATCH:
            raise self._mismatch(refused(first, None)) from error
        first.steps_differed = True  # that run did not raise
        if first.refusal != kv.REFUSAL_NONE:
            raise refused(first, None) from error
        return Committed(None, first.version, True, result=first.result, steps_differed=True)

    async def _first_outcome(self, attempt: Attempt) -> kv.WriteResponse | None:
        try:
            with self.turn.busy():
                return await (self._look_up() if self._begin.same_steps else self._ask(attempt))
        except NotDone as error:
            if isinstance(error, (Denied, Invalid)) and not attempt.read_key:
                return None  # it cannot ask, and no earlier write can have misled the function
            raise self._unknown(error) from None

    async def _ask(self, attempt: Attempt) -> kv.WriteResponse | None:
        write = question(attempt, to_request_id(None), self._begin.scope or self._key)
        write.idempotency_key, write.fingerprint = self._key, self._begin.fingerprint
        write.scope = self._begin.scope
        reply = await self._session.piped(kv.PipeCall(write=write),
                                          self._session.reading(self._timeout))
        is_conflict = reply.write.refusal == kv.REFUSAL_GUARD and not reply.write.replayed
        return None if is_conflict else reply.write

    async def _look_up(self) -> kv.WriteResponse | None:
        """A run that gave up has no steps that could be the same."""
        first = await look_up(self._session, self._key, self._timeout, self._begin.scope or None)
        if not first:
            return None
        return kv.WriteResponse(refusal=kv.REFUSAL_MISMATCH, text=(
            f"an earlier run under the idempotency key was {'done' if first.done else 'refused'}, "
            "and this one gave up, so their steps cannot be compared"))

    def _mismatch(self, refusal: Refused) -> Error:
        if not (self._in_doubt and self._begin.same_steps):
            return refusal
        error = Unknown("the outcome is unknown: the run that has used the idempotency key may be "
                        "this call's own, whose answer was lost; ask look_up", None, self._key)
        error.scope = self._begin.scope or None
        return error

    async def _pause_or_raise(self, attempt: Attempt, error: Unknown | NotDone) -> None:
        if isinstance(error, Unknown) and not self._in_doubt:
            self._in_doubt, self._attempts = True, self._session.reading(self._timeout)
        self._conflicts.note(attempt, error)
        may_pass = isinstance(error, (Unknown, Conflict, Unavailable))
        if may_pass and await self.turn.pause(self._attempts):
            return
        is_told = isinstance(error, Unknown) or not self._in_doubt
        raise (self._conflicts.explained(error) if is_told else self._unknown(error)) from None

    def _unknown(self, why: Exception) -> Unknown:
        return unknown(why, None, self._key, scope=self._begin.scope)
