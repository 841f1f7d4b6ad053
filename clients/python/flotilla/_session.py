"""Retries and fail-over. Calls go to one server until it fails them, and then to the next. A piped
call first tries its leader, if a pipe to that is open. An attempt has all the time that is left.
If it is overdue after its share of that, the next one begins beside it."""

import asyncio
import os
import random
import time
import weakref
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from ._errors import Error, Unavailable, unknown
from ._hedge import Hedge, Pace
from ._leaders import Leaders
from ._line import Line
from ._link import KEY_VALUE, Code, Failure, Link
from ._route import Route
from ._server import Server
from ._spans import anchor_of, key_of
from ._standby import Switches
from ._threads import call_in, cancel
from ._values import T, to_seconds
from .v1 import kv_pb2 as kv

ATTEMPT_S = 4.0  # it doubles whenever an attempt runs out of time
ATTEMPT_S_MAX = 600.0
ATTEMPT_S_MIN = 0.05  # a shorter retry would only replace the real error with a time-out
FIRST_ROUND_S = 1.5  # the first calls wait so long to hear whether the standby has taken over


class Attempts:
    """The time of one call, and whether one of its attempts may have written."""

    def __init__(self, timeout_s: float, writes: bool = False,
                 write: kv.WriteRequest | None = None, pace: Pace | None = None) -> None:
        self.deadline = time.monotonic() + timeout_s
        self.writes, self._write = writes, write
        self.is_piped = False  # so the outcome of its write is kept at the write's own anchor
        self.wait_s = 0.0  # how long the server is asked to wait before it answers the next attempt
        self.unimplemented_at: tuple[str, ...] = ()  # addresses
        self._share_s = min(ATTEMPT_S, timeout_s / 2)  # a silent server must not take all of it
        self._pace = pace or Pace()
        self._failures = 0
        self._unanswered = 0  # attempts that are under way, or were cancelled
        self._answered = 0  # several can be at once, and the caller learns of only one
        self._has_failed_in_doubt = False

    @property
    def in_doubt(self) -> bool:
        """Whether an attempt may have written, other than the one that has answered the call."""
        return self.writes and (self._has_failed_in_doubt or self._unanswered > 0
                                or self._answered > 1)

    def left_s(self) -> float:
        return max(self.deadline - time.monotonic(), 0.001)

    def share_s(self) -> float:
        return min(max(self._share_s, 2 * self._pace.usual_s), self.left_s())

    def limit_s(self) -> float:
        """The time of an attempt."""
        return min(self.left_s(), ATTEMPT_S_MAX)

    def connect_s(self) -> float:
        """An attempt that will wait at its server must not spend that time on connecting."""
        return self.share_s() if self.wait_s else self.limit_s()

    def overdue_s(self) -> float | None:
        """When the next attempt begins beside one that begins now, if ever."""
        due_s = self.wait_s + self.share_s()
        return due_s if due_s + ATTEMPT_S_MIN <= self.limit_s() else None

    async def answer_of(self, attempt: Awaitable[T]) -> T:
        began, waits = time.monotonic(), self.wait_s > 0
        self._unanswered += 1
        try:
            answer = await attempt
        except Failure:
            self._unanswered -= 1
            raise
        self._unanswered -= 1
        self._answered += 1
        if not waits:
            self._pace.note(time.monotonic() - began)
        return answer

    def note(self, failure: Failure) -> None:
        self._has_failed_in_doubt |= failure.in_doubt
        if failure.code in (Code.DEADLINE_EXCEEDED, Code.UNKNOWN):
            self.lengthen()

    def lengthen(self) -> None:
        self._share_s = min(2 * self._share_s, ATTEMPT_S_MAX)

    async def pause(self, at_least_s: float = 0) -> bool:
        """False: no time is left for another attempt."""
        self._failures += 1
        pause_s = at_least_s + random.uniform(0, 0.002 * 2 ** min(self._failures, 8))
        if pause_s + ATTEMPT_S_MIN > self.left_s():
            return False
        await asyncio.sleep(pause_s)
        return True

    def error(self, last: Failure) -> Error:
        if not self.in_doubt and not (self.writes and self._answered > 0):
            return last.not_done()
        write = self._write or kv.WriteRequest()
        return unknown(last, write.request_id, write.idempotency_key,
                       anchor_of(write) if self.is_piped else None, write.scope)


class Local:
    """What a client has in one event loop. It ends with the client, or when asyncio.run does."""

    def __init__(self, servers_of: Callable[[int], tuple[list[Server], Leaders]],
                 askers: list[list[Server]]) -> None:
        """`servers_of` gets a cluster's index. With a standby, `askers` has servers of both."""
        self._servers_of, self._askers = servers_of, askers
        self.asked: asyncio.Future[None] | None = None  # calls wait until it is cancelled
        self.switches: Switches | None = None
        self.line = Line()
        self.transactions: dict[int, Line] = {}  # by how deeply they are nested
        self.tasks: set[asyncio.Task[Any]] = set()
        self.keeper: asyncio.Task[None] | None = None
        self._use(0)

    def _use(self, cluster: int) -> None:
        self.servers, self.leaders = self._servers_of(cluster)
        for server in self.servers:
            server.on_leaving = self.move_on

    def follow_switches(self, loop: asyncio.AbstractEventLoop) -> None:
        if self._askers:
            self.asked = loop.create_future()
            loop.call_later(FIRST_ROUND_S, self.asked.cancel)
            self.switches = Switches(self._askers, self._move, self.asked)
            self.tasks.add(loop.create_task(self.switches.follow()))

    async def _move(self, cluster: int) -> None:
        leaders, servers = self.leaders, self.servers
        self._use(cluster)
        await asyncio.gather(leaders.close(), *(server.close() for server in servers))

    def move_on(self, address: str) -> None:
        if self.servers[0].address == address:
            self.servers.append(self.servers.pop(0))

    async def keep(self) -> None:
        try:
            await asyncio.get_running_loop().create_future()
        except asyncio.CancelledError:
            await self.close()
            raise

    async def close(self) -> None:
        for task in self.tasks:
            task.cancel()
        if self.tasks:
            await asyncio.wait(self.tasks)
        await self.leaders.close()
        for server in list(self.servers):
            await server.close()


class Session:
    def __init__(self, make_local: Callable[[], Local], timeout_s: float) -> None:
        self._make_local, self._timeout_s = make_local, to_seconds(timeout_s)
        self._locals: dict[asyncio.AbstractEventLoop, Local] = {}
        SESSIONS.add(self)
        weakref.finalize(self, end_all, self._locals).atexit = False
        self.pace = Pace()
        self.closed = False

    def here(self) -> Local:
        loop = asyncio.get_running_loop()
        if local := self._locals.get(loop):
            return local
        for keeper in KEEPERS.copy():
            if keeper.get_loop().is_closed():
                KEEPERS.discard(keeper)
        locals_ = self._locals  # the keeper must not keep the session alive
        for other in list(locals_):
            if other.is_closed():
                locals_.pop(other, None)
        locals_[loop] = local = self._make_local()
        if not self.closed:
            local.keeper = loop.create_task(local.keep())
            local.follow_switches(loop)
            KEEPERS.add(local.keeper)
            local.keeper.add_done_callback(KEEPERS.discard)
            local.keeper.add_done_callback(lambda _: locals_.pop(loop, None))
        return local

    def disown(self) -> None:
        """In a forked child. Collecting what the parent has would run the clean-up of its tasks."""
        INHERITED.append(self._locals.copy())
        self._locals.clear()

    def timeout_s(self, given: float | None) -> float:
        return self._timeout_s if given is None else to_seconds(given)

    def reading(self, timeout: float | None) -> Attempts:
        return Attempts(self.timeout_s(timeout), pace=self.pace)

    def writing(self, timeout: float | None, write: kv.WriteRequest | None = None) -> Attempts:
        return Attempts(self.timeout_s(timeout), True, write, self.pace)

    def address(self) -> str:
        return self.here().servers[0].address

    async def home(self, attempts: Attempts) -> Server:
        local = self.here()
        if local.asked and not local.asked.done():
            await asyncio.wait([local.asked], timeout=attempts.share_s())
        return local.servers[0]

    async def link(self, attempts: Attempts) -> Link:
        return await self.link_to(await self.home(attempts), attempts.share_s())

    def link_to(self, server: Server, timeout_s: float) -> Awaitable[Link]:
        if self.closed:
            raise Failure(Code.INVALID_ARGUMENT, "the client is closed")
        if switches := self.here().switches:
            switches.check()
        return server.link(timeout_s)

    def pass_over(self, address: str) -> None:
        local = self.here()
        if local.servers[0].address == address:
            local.servers[0].pass_over()
            local.move_on(address)

    def blame(self, failure: Failure, address: str) -> None:
        """A server that is merely full keeps its connection."""
        if failure.code is Code.RESOURCE_EXHAUSTED:
            self.here().move_on(address)
        else:
            self.pass_over(address)

    def judge(self, failure: Failure, address: str, attempts: Attempts) -> Failure:
        """A method that one server lacks is a final failure only when all servers lack it."""
        if failure.code is not Code.UNIMPLEMENTED:
            return failure
        if address not in attempts.unimplemented_at:
            attempts.unimplemented_at += (address,)
        if all(server.address in attempts.unimplemented_at for server in self.here().servers):
            return failure
        return Failure(Code.UNAVAILABLE, str(failure))

    async def retry(self, attempts: Attempts, attempt: Callable[[Server, Link], Awaitable[T]],
                    urgent: bool = False) -> T:
        """A call keeps its place through all its attempts. An urgent one does not wait for it."""
        line = self.here().line
        if not line.try_enter(urgent):
            await self._wait_in_line(line, attempts)
        try:
            return await self.at_home(attempts, attempt)
        finally:
            line.leave()

    async def at_home(self, attempts: Attempts,
                      attempt: Callable[[Server, Link], Awaitable[T]]) -> T:
        """It takes no place, so it is also for calls that wait at the server."""
        try:
            return await self._ask_home(attempts, attempt)
        except Failure as failure:
            raise attempts.error(failure) from None

    async def _ask_home(self, attempts: Attempts,
                        attempt: Callable[[Server, Link], Awaitable[T]]) -> T:
        """Raises the last attempt's Failure."""
        def go_elsewhere() -> Coroutine[Any, Any, T]:
            attempts.lengthen()
            self.pass_over(server.address)
            return self._ask_home(attempts, attempt)

        while True:
            server, hedge = await self.home(attempts), Hedge(go_elsewhere)
            try:
                return await hedge.run(self._try_at(server, attempts, attempt),
                                       attempts.overdue_s())
            except Failure as failure:
                if failure.is_final or hedge.has_begun():
                    raise
                if not failure.pause_s:
                    self.blame(failure, server.address)
                if not await attempts.pause(failure.pause_s):
                    raise

    async def _try_at(self, server: Server, attempts: Attempts,
                      attempt: Callable[[Server, Link], Awaitable[T]]) -> T:
        try:
            link = await self.link_to(server, attempts.connect_s())
            return await attempts.answer_of(attempt(server, link))
        except Failure as error:
            failure = self.judge(error, server.address, attempts)
            attempts.note(failure)
            raise failure from None

    async def _ask_leader(
            self, local: Local, call: kv.PipeCall, attempts: Attempts,
            ask_home: Callable[[], Coroutine[Any, Any, kv.PipeReply]]) -> kv.PipeReply:
        """After a failure the call goes home, at once. A busy leader is asked again, since the home
        would only forward the call to it."""
        key = key_of(call) if local.leaders.knows_any() else None
        while route := local.leaders.route_for(key, local.servers[0].address):
            hedge = Hedge(ask_home)
            try:
                attempt = self._try_route(local, route, call, attempts, hedge.begin)
                return await hedge.run(attempt, attempts.overdue_s())
            except Failure as failure:
                if failure.is_final or hedge.has_begun() or attempts.left_s() < ATTEMPT_S_MIN:
                    raise
                if not failure.pause_s:
                    break
                if not await attempts.pause(failure.pause_s):
                    raise
        return await ask_home()

    @staticmethod
    async def _try_route(local: Local, route: Route, call: kv.PipeCall, attempts: Attempts,
                         on_silent: Callable[[], None]) -> kv.PipeReply:
        try:
            reply = await attempts.answer_of(
                route.call(call, attempts.limit_s(), attempts.share_s(), on_silent))
        except Failure as failure:
            attempts.note(failure)
            if failure.is_final and not route.takes_calls():  # that is about the route
                raise Failure(Code.UNAVAILABLE, str(failure)) from None
            raise
        if reply.HasField("hint"):
            local.leaders.learn(reply.hint)
        return reply

    @staticmethod
    async def _wait_in_line(line: Line, attempts: Attempts) -> None:
        if await line.wait(attempts.left_s()):
            if attempts.left_s() >= ATTEMPT_S_MIN:
                return
            line.leave()
        raise Unavailable("the call was not sent: its time ran out behind other calls")

    async def piped(self, call: kv.PipeCall, attempts: Attempts) -> kv.PipeReply:
        local = self.here()
        attempts.is_piped = True

        async def ask(server: Server, link: Link) -> kv.PipeReply:
            pipe = server.pipe(link)
            reply = await pipe.call(call, attempts.limit_s())
            local.leaders.heard_at_home(pipe, reply)
            return reply

        if not local.line.try_enter(False):
            await self._wait_in_line(local.line, attempts)
        try:
            return await self._ask_leader(local, call, attempts,
                                          lambda: self._ask_home(attempts, ask))
        except Failure as failure:
            raise attempts.error(failure) from None
        finally:
            local.line.leave()

    def unary(self, method: str, request: bytes, attempts: Attempts, urgent: bool,
              headers: tuple[tuple[str, str], ...] = ()) -> Awaitable[bytes]:
        def attempt(_: Server, link: Link) -> Awaitable[bytes]:
            return link.call(KEY_VALUE + method, request, attempts.limit_s(), headers)

        return self.retry(attempts, attempt, urgent)

    def spawn(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """The task ends with the session at the latest."""
        task, tasks = asyncio.create_task(work), self.here().tasks
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        return task

    async def close(self) -> None:
        self.closed = True
        for each in list(self._locals.values()):
            cancel(each.keeper)
        local = self.here()
        if local.keeper:
            await asyncio.wait([local.keeper])
        await local.close()  # the keeper may not have begun


SESSIONS: weakref.WeakSet[Session] = weakref.WeakSet()
KEEPERS: set[asyncio.Task[None]] = set()  # a loop refers to its tasks only weakly
INHERITED: list[object] = []


def end_all(locals_: dict[asyncio.AbstractEventLoop, Local]) -> None:
    """Of a client that was dropped without being closed."""
    for loop, local in list(locals_.items()):
        if local.keeper:
            call_in(loop, local.keeper.cancel)


def disown_all() -> None:
    for session in list(SESSIONS):
        session.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=disown_all)
