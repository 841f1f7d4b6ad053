"""An attempt that is overdue goes on, and the rest of the call runs beside it."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Generic

from ._link import Failure
from ._timeout import Timeout
from ._values import T


class Pace:
    """How long a client's answers take. While all are slow, none is overdue, so slowness adds no
    work. One slow answer among quick ones changes nothing."""

    def __init__(self) -> None:
        self.usual_s, self._last_s = 0.0, math.inf

    def note(self, took_s: float) -> None:
        self.usual_s, self._last_s = min(took_s, self._last_s), took_s


class Hedge(Generic[T]):
    """The first answer or final failure counts, and cancels the other side. The attempt runs in
    its caller's task, so only a call that is overdue pays for a second one."""

    def __init__(self, rest: Callable[[], Coroutine[Any, Any, T]]) -> None:
        self._rest = rest
        self._task: asyncio.Task[T] | None = None
        self._scope: Timeout | None = None  # around the attempt, while that runs

    def has_begun(self) -> bool:
        return self._task is not None

    def begin(self) -> None:
        if self._scope and not self._task:
            self._task = asyncio.create_task(self._rest())
            self._task.add_done_callback(self._on_done)

    async def run(self, attempt: Awaitable[T], overdue_s: float | None) -> T:
        """`overdue_s`: when the rest begins at the latest."""
        loop = asyncio.get_running_loop()
        timer = None if overdue_s is None else loop.call_later(overdue_s, self.begin)
        try:
            try:
                async with Timeout(None) as self._scope:
                    return await attempt
            except TimeoutError:
                if not self._task:
                    raise
            except Failure as failure:
                if not self._task or failure.is_final:
                    raise
            finally:
                self._scope = None
            return await self._task
        finally:
            if timer:
                timer.cancel()
            if self._task:
                self._task.cancel()

    def _on_done(self, task: asyncio.Task[T]) -> None:
        if task.cancelled():
            return
        error = task.exception()
        has_given_up = isinstance(error, Failure) and not error.is_final
        if self._scope and not has_given_up:
            self._scope.expire()
