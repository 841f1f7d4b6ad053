"""Bounds the transactions that keep the cluster busy, so that a burst does not crowd itself out.

1. A transaction waits for a place before its first step. It has one while it reads, commits, or
   pauses between runs. A slow server frees no place, so it never gets more work.
2. A function that waits for anything else gives up its place. Its next step takes one at once, even
   beyond the bound, since those that have places may be waiting for its locks.
3. For the same reason, one that a function starts waits in another line than that function's."""

import asyncio
import contextlib
import contextvars
from collections.abc import Iterator

from ._errors import Unavailable
from ._line import Line
from ._session import Attempts, Session

TRANSACTIONS_MAX = 64
IDLE_S = 0.01
RESERVE_S = 2.0  # with less time left, or a quarter of its own, it would only hold up the others

current: contextvars.ContextVar["Turn | None"] = contextvars.ContextVar("turn", default=None)


class Turn:
    """Of one call of `transact`. Only the thread of its loop may use it, once it is made."""

    def __init__(self, session: Session, timeout: float | None) -> None:
        self.ended: bool = False
        outer = current.get()
        self.depth: int = outer.depth + 1 if outer and not outer.ended else 0
        self._session = session
        self._reserve_s = min(RESERVE_S, session.timeout_s(timeout) / 4)
        self._line: Line | None = None  # once it has entered
        self._has_place = False
        self._steps = 0  # that are under way; one may be left from an earlier run
        self._idle: asyncio.TimerHandle | None = None

    async def enter(self, attempts: Attempts) -> None:
        """Before each step. Only the first one waits."""
        if self._line:
            return
        line = self._session.here().transactions.setdefault(self.depth, Line(TRANSACTIONS_MAX))
        if not line.try_enter(False) and not await line.wait(attempts.left_s() - self._reserve_s):
            attempts.deadline = 0  # another run would only wait again
            raise Unavailable("the transaction did not begin: its time ran out behind others")
        self._leave()
        self._line, self._has_place = line, True

    @contextlib.contextmanager
    def busy(self) -> Iterator[None]:
        if self._idle:
            self._idle.cancel()
        if self._line and not self._has_place:
            self._has_place = self._line.try_enter(True)
        self._steps += 1
        loop = asyncio.get_running_loop()
        try:
            yield
        finally:
            self._steps -= 1
            if not self._steps and not loop.is_closed():
                self._idle = loop.call_later(IDLE_S, self._leave)

    async def pause(self, attempts: Attempts) -> bool:
        with self.busy():
            return await attempts.pause()

    def end(self) -> None:
        self.ended = True
        self._leave()

    def _leave(self) -> None:
        if self._idle:
            self._idle.cancel()
        if self._line and self._has_place:
            self._has_place = False
            self._line.leave()
