"""Leases that renew themselves, and locks on top of them."""

import asyncio
import contextlib
import hashlib
import logging
import os
import time
import warnings
from collections.abc import Callable

from ._errors import Compacted, Conflict, Error, Invalid, Refused, Unavailable, quoted
from ._session import Attempts, Session
from ._threads import cancel
from ._values import Written, to_seconds, to_wait
from ._waiter import stand_in_line
from ._watch import HolderWatch
from ._writes import if_version, to_ttl_ms, written
from .v1 import kv_pb2 as kv

log = logging.getLogger("flotilla")


async def call(session: Session, method: str, request: kv.LeaseRequest,
               attempts: Attempts) -> kv.LeaseResponse:
    urgent = method == "RenewLease"  # a crowd of calls must not cost the client its locks
    answer: kv.LeaseResponse = kv.LeaseResponse.FromString(
        await session.unary(method, request.SerializeToString(), attempts, urgent))
    return answer


async def ask(session: Session, method: str, request: kv.LeaseRequest,
              attempts: Attempts) -> kv.LeaseResponse:
    answer = await call(session, method, request, attempts)
    if answer.result == kv.LeaseResponse.NOT_FOUND:
        raise Refused("the lease has ended, or never existed", "ended")
    return answer


async def write(session: Session, lease: int, request: kv.WriteRequest,
                timeout: float | None) -> Written:
    if request.idempotency_key:
        raise Invalid("a write with a lease takes no idempotency_key; give a request_id")
    answer = await ask(session, "WriteWithLease", kv.LeaseRequest(id=lease, write=request),
                       session.writing(timeout, request))
    return written(request, answer.write)


def set_fallback_lease(request: kv.WriteRequest) -> None:
    """Of a lone put with a ttl. The request's record includes it, so a repeat must have the same,
    also one of a put that an earlier release has sent."""
    if len(request.operations) != 1 or request.guards or request.hold_ends:
        return
    operation = request.operations[0]
    if operation.keep_ttl:  # no lease can stand in for it
        return
    if operation.ttl_ms and operation.HasField("put") and not request.idempotency_key:
        named = repr((request.request_id, operation.key, operation.ttl_ms)).encode()
        request.fallback_lease = int.from_bytes(hashlib.sha256(named).digest()[:8]) >> 1 | 1


def never() -> bool:
    return False


class AsyncLease:
    """Keys that are written with `lease=lease.id` are deleted when it ends. As a context manager,
    it is revoked at the end of the block."""

    def __init__(self, session: Session, ttl: float) -> None:
        self.id, self.ttl = 0, ttl
        self._session = session
        self._until = 0.0
        self._ended = False
        self._renewer: asyncio.Task[None] | None = None
        self._pid = os.getpid()
        self._is_abandoned: Callable[[], bool] = never  # its block was left without a revocation

    @property
    def alive(self) -> bool:
        """False once it has ended, or while its renewal is overdue."""
        return not self._ended and time.monotonic() < self._until

    async def renew(self, *, timeout: float | None = None) -> None:
        """Restarts its time to live. Raises Refused if it has ended."""
        until = time.monotonic() + self.ttl
        await self._ask("RenewLease", self._session.reading(timeout))
        self._until = max(self._until, until)

    async def time_to_live(self, *, timeout: float | None = None) -> float:
        """The seconds that are left. Raises Refused if it has ended."""
        return (await self._ask("GetLease", self._session.reading(timeout))).lease.left_ms / 1000

    async def revoke(self, *, timeout: float | None = None) -> None:
        """Ends it and deletes its keys, unless that has already happened."""
        self._ended = True
        cancel(self._renewer)
        with contextlib.suppress(Refused):
            await self._ask("RevokeLease", self._session.writing(timeout))

    async def __aenter__(self) -> "AsyncLease":
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._pid != os.getpid():
            return  # a forked child leaves the block, but its parent is still inside
        # An error from here would pass for the outcome of the block's last write.
        try:
            await self.revoke(timeout=min(self.ttl, self._session.timeout_s(None)))
        except Error as error:
            log.warning("lease %d is left to expire, since revoking it failed with %s", self.id,
                        type(error).__name__)

    async def _grant(self, keep_alive: bool) -> "AsyncLease":
        """One that is granted twice does no harm: the other expires."""
        request = kv.LeaseRequest(ttl_ms=to_ttl_ms(self.ttl))
        self._until = time.monotonic() + self.ttl
        answer = await ask(self._session, "GrantLease", request, self._session.reading(None))
        self.id = answer.lease.id
        if self._until - time.monotonic() < self.ttl / 2:  # the grant had to fail over
            await self.renew()
        if keep_alive:
            self._renewer = self._session.spawn(self._keep_alive())
        return self

    async def _ask(self, method: str, attempts: Attempts) -> kv.LeaseResponse:
        try:
            return await ask(self._session, method, kv.LeaseRequest(id=self.id), attempts)
        except Refused:
            self._ended = True
            raise

    async def _keep_alive(self) -> None:
        while True:
            await asyncio.sleep(max(0, self._until - time.monotonic() - self.ttl * 2 / 3))
            if self._is_abandoned():
                self._renewer = None
                return await self.__aexit__()
            try:
                await self.renew(timeout=self.ttl * 2 / 3)
            except Unavailable as error:
                log.warning("lease %d is overdue: %s", self.id, error)
                await asyncio.sleep(0.1)
            except Error as error:
                log.warning("lease %d is lost: %s", self.id, error)
                return


class AsyncLock:
    """It is held inside `async with`. A holder that pauses can lose it unawares, so add `guard` to
    its writes, or give `token` to another system: each holder has a greater one."""

    def __init__(self, session: Session, key: bytes, value: bytes, ttl: float,
                 wait: float | None) -> None:
        self._used = True  # until the arguments have passed
        self._session, self._key, self._value = session, key, value
        self._ttl, self._wait = to_seconds(ttl), to_wait(wait)
        self.token = 0
        self._entered = self._used = False
        self._lease: AsyncLease | None = None
        self._watcher: asyncio.Task[None] | None = None  # it runs until the key changes

    def __del__(self) -> None:
        if not self._used:
            warnings.warn(f"the lock {quoted(self._key)} was never taken; use lock() in a `with` "
                          "statement", RuntimeWarning, stacklevel=2)

    @property
    def held(self) -> bool:
        """Whether its lease is alive, and its watch has seen no change of the key."""
        lease, watcher = self._lease, self._watcher  # the blocking form asks from another thread
        return bool(lease and lease.alive and watcher and not watcher.done())

    @property
    def guard(self) -> kv.Guard:
        """Refuses a write once the lock is lost."""
        if not self.token:
            raise RuntimeError("the lock was never taken; use it in a `with` statement")
        return if_version(self._key, self.token)

    async def __aenter__(self) -> "AsyncLock":
        return await self._enter(never)

    async def _enter(self, is_abandoned: Callable[[], bool]) -> "AsyncLock":
        if self._lease and self._lease._is_abandoned():
            await self.__aexit__()
        if self._entered:
            raise RuntimeError("this object is in use; call lock() for each `with` statement")
        self._entered = self._used = True
        deadline = time.monotonic() + self._wait
        try:
            while True:
                with contextlib.suppress(Refused):  # an outage has ended the lease
                    lease = await AsyncLease(self._session, self._ttl)._grant(keep_alive=True)
                    self._lease, self.token, lease._is_abandoned = lease, 0, is_abandoned
                    self.token = await self._acquire(lease, deadline)
                    self._watcher = self._session.spawn(self._await_loss())
                    return self
        except BaseException:
            await self.__aexit__()
            raise

    async def __aexit__(self, *_: object) -> None:
        lease, self._lease, self._entered = self._lease, None, False
        cancel(self._watcher)
        self._watcher = None
        if lease:
            await lease.__aexit__()

    async def _acquire(self, lease: AsyncLease, deadline: float) -> int:
        request = kv.LockRequest(lease=lease.id, key=self._key, value=self._value)
        token = await stand_in_line(self._session, request, deadline)
        if not token:
            raise Conflict(f"{quoted(self._key)} is still locked after {self._wait} s")
        if not lease.alive:  # the answer may have been a late replay
            await lease.renew()
        return token

    async def _holder(self) -> kv.GetResponse:
        call = kv.PipeCall(get=kv.GetRequest(key=self._key, mode=kv.READ_MODE_SNAPSHOT))
        return (await self._session.piped(call, self._session.reading(None))).get

    async def _await_loss(self) -> None:
        """Without its watch, a holder cannot tell whether it still has the key."""
        holder = kv.GetResponse(version=self.token, as_of=self.token)
        try:
            while holder.version == self.token:
                with contextlib.suppress(Compacted):  # as after a switch to a standby
                    async with self._watch(holder.as_of) as events:
                        await anext(events)
                        return
                holder = await self._holder()
        except Error as error:
            log.warning("the lock %s counts as lost: %s", quoted(self._key), error)

    def _watch(self, after: int) -> HolderWatch:
        interval = kv.Interval(start=self._key, end=self._key + b"\0")
        return HolderWatch(self._session, kv.WatchRequest(intervals=[interval], after=after))
