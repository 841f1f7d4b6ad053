"""A direct route to a node, so that calls reach a range's leader without being forwarded.

If the node stops answering, its calls go to the session's own server too. The route takes no more
until it has backed off and the node has sent a message. _leaders.py dials it."""

import asyncio
import math
import time
from collections.abc import Callable

from ._link import Code, Failure
from ._pipe import Pipe
from ._server import Server
from .v1 import kv_pb2 as kv

SILENCE_S = 0.5  # a router has the same patience with a node
SILENCE_MIN_S = 0.05  # one impatient call must not condemn a healthy node
LATE_S = 0.1  # a timer that fires later than this shows that the program has stood still
LARGE_BYTES, BYTE_S = 65536, 1e-6  # a large call gets the time that a slow link needs to carry it
BACKOFF_S_MIN, BACKOFF_S_MAX = 1.0, 32.0


class Watchdog:
    """Calls `on_silent` when the node has served nothing for SILENCE_S since a call was sent."""

    def __init__(self, on_silent: Callable[[], None]) -> None:
        self.calls = 0  # that are open
        self._on_silent = on_silent
        self._deadline = 0.0  # 0: disarmed
        self._uploads: list[float] = []  # by when each open large call has arrived; oldest first
        self._timer: asyncio.TimerHandle | None = None  # is not moved with the deadline

    async def call(self, pipe: Pipe, call: kv.PipeCall, timeout_s: float,
                   share_s: float) -> kv.PipeReply:
        self.calls += 1
        upload, served = 0.0, False
        if (size := call.ByteSize()) >= LARGE_BYTES:
            upload = time.monotonic() + min(SILENCE_S + size * BYTE_S, share_s)
            self._uploads.append(upload)
        if not self._deadline:
            self._deadline = time.monotonic() + min(SILENCE_S, max(share_s, SILENCE_MIN_S))
            self._start_timer()
        try:
            reply = await pipe.call(call, timeout_s)
            served = True
            return reply
        except Failure as failure:  # a refusal also shows that the node is alive
            served = failure.is_final or failure.code is Code.RESOURCE_EXHAUSTED
            raise
        finally:
            self.calls -= 1
            if served:
                self._deadline = time.monotonic() + SILENCE_S if self.calls and self._timer else 0
            if upload:
                self._uploads.remove(upload)

    def extend(self) -> None:
        if self._deadline:
            self._deadline = time.monotonic() + SILENCE_S

    def disarm(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._deadline, self._timer = 0, None

    def _start_timer(self) -> None:
        if not self._timer:
            self._timer = asyncio.get_running_loop().call_later(
                self._deadline - time.monotonic(), self._check)

    def _check(self) -> None:
        self._timer = None
        if not self._deadline:
            return
        now = time.monotonic()
        if now > self._deadline + LATE_S:  # replies may be waiting to be read
            self._deadline = now + LATE_S
        if self._uploads:  # in steps, since that call may be answered meanwhile
            self._deadline = max(self._deadline, min(self._uploads[0], now + SILENCE_S))
        if now < self._deadline:
            self._start_timer()
        else:
            self._deadline = 0
            self._on_silent()


class Route:
    def __init__(self, server: Server, given: bool, on_silent: Callable[[int], None]) -> None:
        self.server, self.given = server, given  # given: by the program, and not by a hint
        self.advertised_for = 0  # the node whose hints have this address
        self.node: int | None = None  # as its server said; None: not known, or it has failed since
        self.task: asyncio.Task[None] | None = None  # while it is dialled or open
        self.pipe: Pipe | None = None
        self._on_silent = on_silent
        self._watchdog = Watchdog(self._give_up)
        self._callers: dict[object, Callable[[], None]] = {}  # the on_silent of each open call
        self._backoff_s = self._backoff_until = 0.0
        self._silent_after = -1  # so many messages had come when the node left calls unanswered

    def may_lead_to(self, node: int) -> bool:
        return self.advertised_for == node or (self.given and self.node in (None, node))

    def is_backing_off(self) -> bool:
        return time.monotonic() < self._backoff_until

    def back_off(self) -> None:
        now = time.monotonic()
        afresh = not self._backoff_s or now > self._backoff_until + BACKOFF_S_MAX
        self._backoff_s = BACKOFF_S_MIN if afresh else min(2 * self._backoff_s, BACKOFF_S_MAX)
        self._backoff_until = now + self._backoff_s

    def use(self, pipe: Pipe | None) -> None:
        self.pipe, self._silent_after = pipe, -1
        self._watchdog.disarm()
        if pipe:
            pipe.on_serving = self._watchdog.extend

    def takes_calls(self) -> bool:
        pipe = self.pipe
        return (pipe is not None and not pipe.broken and pipe.messages > self._silent_after
                and pipe.link.is_open() and not self.is_backing_off())

    async def call(self, call: kv.PipeCall, timeout_s: float, share_s: float = math.inf,
                   on_silent: Callable[[], None] = lambda: None) -> kv.PipeReply:
        """The node may be silent for `share_s` at most. The call goes on after `on_silent`."""
        assert self.pipe
        caller = object()
        self._callers[caller] = on_silent
        try:
            return await self._watchdog.call(self.pipe, call, timeout_s, min(share_s, timeout_s))
        finally:
            del self._callers[caller]

    def pass_over(self, pipe: Pipe, is_silent: bool) -> None:
        """A transaction has failed on the pipe. Those that fail with it add no back-off."""
        if pipe is self.pipe and self.takes_calls():
            self._silent_after = pipe.messages if is_silent else -1
            self.back_off()
            self._on_silent(pipe.node)

    def _give_up(self) -> None:
        assert self.pipe
        self._silent_after = self.pipe.messages if self._watchdog.calls else -1
        self.back_off()
        self._on_silent(self.pipe.node)
        for on_silent in self._callers.values():
            on_silent()
