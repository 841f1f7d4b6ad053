"""A pipe to a node that leads ranges, beside that to the session's own server."""

import asyncio
import time
from collections.abc import Callable

from ._link import Code, Failure
from ._pipe import Pipe
from ._server import Server
from .v1 import kv_pb2 as kv

SILENCE_S = 0.5  # a router has the same patience with a node
SILENCE_MIN_S = 0.05  # one impatient call must not condemn a healthy node
LATE_S = 0.1
LARGE_BYTES, BYTE_S = 65536, 1e-6  # silence begins when slow links could have carried a large call
REST_S_MIN, REST_S_MAX = 1.0, 32.0


class Way:
    """It is silent when it has served nothing for SILENCE_S, although a call was sent. Its calls
    then fail, and it takes no more until it has rested and its server has said something."""

    def __init__(self, server: Server, given: bool, on_silent: Callable[[int], None]) -> None:
        self.server, self.given = server, given
        self.advertised_for = 0  # the node whose hints have this address
        self.node: int | None = None  # as its server said; None: not known, or it has failed since
        self.task: asyncio.Task[None] | None = None  # while it is dialled or open
        self.pipe: Pipe | None = None
        self._on_silent = on_silent
        self._rest_s = self._rest_until = 0.0
        self._calls = 0
        self._silent_at = 0.0  # unless it serves a call before; 0: none waits for that
        self._carried_at: list[float] = []  # of open large calls; it is not silent before the first
        self._silent_after = -1  # so many messages of the pipe
        self._timer: asyncio.TimerHandle | None = None

    def may_lead_to(self, node: int) -> bool:
        return self.advertised_for == node or (self.given and self.node in (None, node))

    def is_resting(self) -> bool:
        return time.monotonic() < self._rest_until

    def rest(self) -> None:
        now = time.monotonic()
        calm = not self._rest_s or now > self._rest_until + REST_S_MAX
        self._rest_s = REST_S_MIN if calm else min(2 * self._rest_s, REST_S_MAX)
        self._rest_until = now + self._rest_s

    def takes_calls(self) -> bool:
        pipe = self.pipe
        return (pipe is not None and not pipe.broken and pipe.messages > self._silent_after
                and pipe.link.is_open() and not self.is_resting())

    def use(self, pipe: Pipe | None) -> None:
        self.pipe, self._silent_at, self._silent_after = pipe, 0, -1
        if pipe:
            pipe.on_serving = self._wait_on
        if self._timer:
            self._timer.cancel()
            self._timer = None

    async def call(self, call: kv.PipeCall, timeout_s: float) -> kv.PipeReply:
        assert self.pipe
        self._calls += 1
        carried_at = 0.0
        if (size := call.ByteSize()) >= LARGE_BYTES:
            carried_at = time.monotonic() + min(SILENCE_S + size * BYTE_S, timeout_s)
            self._carried_at.append(carried_at)
        if not self._silent_at:
            self._silent_at = time.monotonic() + min(SILENCE_S, max(timeout_s, SILENCE_MIN_S))
            self._watch()
        try:
            reply = await self.pipe.call(call, timeout_s)
        except Failure as failure:
            if failure.is_final or failure.code is Code.RESOURCE_EXHAUSTED:
                self._served()
            raise
        else:
            self._served()
            return reply
        finally:
            self._calls -= 1
            if carried_at:
                self._carried_at.remove(carried_at)

    def _served(self) -> None:
        self._silent_at = time.monotonic() + SILENCE_S if self._calls > 1 and self._timer else 0

    def _wait_on(self) -> None:
        if self._silent_at:
            self._silent_at = time.monotonic() + SILENCE_S

    def _watch(self) -> None:
        """The timer is not moved with every reply. When it fires, it looks again."""
        if not self._timer:
            self._timer = asyncio.get_running_loop().call_later(
                self._silent_at - time.monotonic(), self._look)

    def _look(self) -> None:
        self._timer = None
        if not self._silent_at or not self.pipe:
            return
        now = time.monotonic()
        if now > self._silent_at + LATE_S:  # this program stood still, and replies may be waiting
            self._silent_at = now + LATE_S
        if self._carried_at:  # in steps, since that call may be answered meanwhile
            self._silent_at = max(self._silent_at, min(self._carried_at[0], now + SILENCE_S))
        if now < self._silent_at:
            self._watch()
            return
        self._silent_at = 0
        self._silent_after = self.pipe.messages if self._calls else -1
        self.rest()
        self._on_silent(self.pipe.node)
        self.pipe.fail_all(self.pipe.link.failure(Code.UNAVAILABLE, "the node does not answer"))
