"""Bounds the transactions that are under way, so that a burst does not crowd itself out.

1. A transaction takes its place before its first step, and keeps it through all its runs.
2. One that a function starts waits in another line than that function's, so they cannot deadlock.
3. A function that leaves the server idle gives up its place and goes on. It may be waiting for a
   transaction in the line. A slow server frees no place, so it never gets more work."""

import asyncio
import contextvars

from ._errors import Unavailable
from ._line import Line
from ._session import Attempts, Session

TRANSACTIONS_MAX = 64
IDLE_S = 0.5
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
        self._has_entered = self._is_busy = self._was_busy = False
        self._place: tuple[Line, asyncio.TimerHandle] | None = None

    async def begin_step(self, attempts: Attempts) -> None:
        if not self._has_entered:
            line = self._session.here().transactions.setdefault(self.depth, Line(TRANSACTIONS_MAX))
            if not line.try_enter(False) and not await line.wait(
                    attempts.left_s() - self._reserve_s):
                attempts.deadline = 0  # another run would only wait again
                raise Unavailable("the transaction did not begin: its time ran out behind others")
            self._has_entered = True
            self._keep(line)
        self._is_busy = True

    def end_step(self) -> None:
        self._is_busy, self._was_busy = False, True

    def end(self) -> None:
        self.ended = True
        self._leave()

    def _keep(self, line: Line) -> None:
        self._was_busy = False
        self._place = line, asyncio.get_running_loop().call_later(IDLE_S, self._look, line)

    def _look(self, line: Line) -> None:
        if self._is_busy or self._was_busy:
            self._keep(line)
        else:
            self._leave()

    def _leave(self) -> None:
        if self._place:
            (line, timer), self._place = self._place, None
            timer.cancel()
            line.leave()
