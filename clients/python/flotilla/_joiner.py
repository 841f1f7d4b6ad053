"""Sends concurrent unary calls through the pipe, if its server lists their method.

The pipe is asked for when two calls meet, so a lone caller neither opens one nor waits for one.
A transaction always asks for it."""

import math
import time
from collections.abc import Callable

from ._link import Link
from ._pipe import Pipe

REQUEST_BYTES_MAX = 16 << 10  # a larger one gains little, and would delay those behind it
HEADERS_S = 0.25  # calls wait for a new pipe until it is this old; a proxy may hold its headers
REOPEN_S = 1.0  # a server that refuses or ends pipes is not asked more often


class Joiner:
    """Of one server."""

    def __init__(self, pipe_of: Callable[[Link], Pipe]) -> None:
        self._pipe_of = pipe_of
        self._pipe: Pipe | None = None
        self._asked_at = -math.inf
        self._calls = 0  # under way

    async def call(self, link: Link, method: str, request: bytes, timeout_s: float) -> bytes:
        """As Link.call."""
        if len(request) > REQUEST_BYTES_MAX:
            return await link.call(method, request, timeout_s)
        self._calls += 1
        try:
            pipe = self.pipe_for(link, may_open=self._calls > 1)
            if pipe and not pipe.methods and self._calls > 1:
                timeout_s = await self._await_headers(pipe, timeout_s)
            if not pipe or pipe.broken or method not in pipe.methods:
                return await link.call(method, request, timeout_s)
            return await pipe.call_unary(method, request, timeout_s)
        finally:
            self._calls -= 1

    def pipe_for(self, link: Link, may_open: bool = True) -> Pipe | None:
        """It may be broken, or still lack its headers."""
        if not link.is_open():
            return None
        if self._pipe and self._pipe.link is link:
            if not self._pipe.broken or time.monotonic() < self._asked_at + REOPEN_S:
                return self._pipe
        if not may_open:
            return None
        self._pipe, self._asked_at = self._pipe_of(link), time.monotonic()
        return self._pipe

    async def _await_headers(self, pipe: Pipe, timeout_s: float) -> float:
        """Returns the time that is left."""
        began = time.monotonic()
        wait_s = min(self._asked_at + HEADERS_S - began, timeout_s / 4)
        if wait_s > 0:
            await pipe.is_taken(wait_s)
        return max(timeout_s - (time.monotonic() - began), 0.001)
