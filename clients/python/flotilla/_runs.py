"""Decides what follows each run of a transaction's function.

1. All runs have one request id, so at most one commits.
2. The function does not run again while a commit is in doubt. It could read what that one wrote.
3. Under the caller's request id, an earlier call may have committed. So an error of the function
   is passed on only when the id's record says that none has."""

import inspect
from typing import Generic

from ._errors import Conflict, Denied, Error, Invalid, NotDone, Unavailable, Unknown, unknown
from ._session import Session
from ._transaction import Attempt
from ._values import Committed, Data, T, to_request_id
from ._writes import if_absent, if_exists, write_request
from .v1 import kv_pb2 as kv


def finished(value: T) -> T:
    if inspect.isawaitable(value) or inspect.isgenerator(value):
        raise TypeError("the function must do its work before it returns: await a coroutine, which "
                        "needs AsyncClient, and make a list of a generator")
    return value


class Runs(Generic[T]):
    """`returned` and `raised` end an attempt. Their None asks for another run."""

    def __init__(self, session: Session, request_id: Data | None, timeout: float | None,
                 read_only: bool) -> None:
        self._session, self._timeout = session, timeout
        self._begin = kv.Begin(request_id=to_request_id(request_id), read_only=read_only)
        self._may_repeat = request_id is not None and not read_only
        self._attempts = session.reading(timeout)

    def begin(self) -> Attempt:
        return Attempt(self._session, self._begin, self._attempts)

    async def returned(self, attempt: Attempt, value: T) -> Committed[T] | None:
        try:
            return await self._commit(attempt, value)
        except Unknown:
            if not attempt.read_key:
                return await self._commit_again(attempt, value)
            if version := await self._earlier_commit(attempt):
                return self._committed(value, version, replayed=True)
            await self._pause_or_raise(Unavailable("the commit did not arrive in time"))
        except (Conflict, Unavailable) as error:
            await self._pause_or_raise(error)
        return None

    async def raised(self, attempt: Attempt, error: Exception) -> Committed[T] | None:
        failed = attempt.error
        attempt.close()
        if isinstance(failed, (Conflict, Unavailable)):
            await self._pause_or_raise(failed)
            return None
        if self._may_repeat and (version := await self._earlier_commit(attempt)):
            return Committed(None, version, replayed=True)
        raise error

    def _committed(self, value: T, version: int, replayed: bool) -> Committed[T]:
        replayed = replayed and self._may_repeat
        return Committed(None if replayed else value, version, replayed)

    async def _commit(self, attempt: Attempt, value: T) -> Committed[T]:
        try:
            outcome = await attempt.commit()
        finally:
            attempt.close()
        return self._committed(value, outcome.version, outcome.replayed)

    async def _commit_again(self, lost: Attempt, value: T) -> Committed[T]:
        """An attempt that has read nothing is settled as a write is: by sending it again."""
        attempts = self._session.reading(self._timeout)
        while True:
            attempt = Attempt(self._session, self._begin, attempts)
            attempt.operations = lost.operations
            try:
                return await self._commit(attempt, value)
            except Unknown:
                if not await attempts.pause():
                    raise
            except NotDone as error:
                if not isinstance(error, (Conflict, Unavailable)) or not await attempts.pause():
                    raise unknown(error, self._begin.request_id) from None

    async def _earlier_commit(self, attempt: Attempt) -> int:
        """Its version, or 0. The question is an attempt whose guards contradict each other. Its
        conflict keeps out all attempts that have read before it, and leaves the id free."""
        request_id = self._begin.request_id
        key = attempt.read_key or (attempt.operations[0].key if attempt.operations else request_id)
        guards = kv.Guard(key=request_id, anchor=2**64 - 1), if_exists(key), if_absent(key)
        try:
            reply = await self._session.piped(kv.PipeCall(write=write_request(guards, request_id)),
                                              self._session.reading(self._timeout))
        except NotDone as error:
            if isinstance(error, (Denied, Invalid)) and not attempt.read_key:
                return 0  # it cannot ask, and no earlier write can have misled the function
            raise unknown(error, request_id) from None
        return reply.write.version if reply.write.refusal == kv.REFUSAL_NONE else 0

    async def _pause_or_raise(self, error: Error) -> None:
        if not await self._attempts.pause():
            raise error from None
