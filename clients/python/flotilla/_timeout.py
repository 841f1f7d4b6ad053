"""asyncio.timeout, also for a task that has been cancelled before and is cleaning up."""

import asyncio
from types import TracebackType


class Timeout:
    """Before Python 3.11.3, an expired asyncio.timeout raises CancelledError in such a task."""

    def __init__(self, delay_s: float | None) -> None:
        task = asyncio.current_task()
        assert task
        self._task, self._cancellations = task, task.cancelling()
        self._scope = asyncio.timeout(delay_s)

    def expire(self) -> None:
        self._scope.reschedule(0)

    async def __aenter__(self) -> "Timeout":
        await self._scope.__aenter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        traceback: TracebackType | None) -> None:
        await self._scope.__aexit__(kind, error, traceback)
        if (kind is asyncio.CancelledError and self._scope.expired()
                and self._task.cancelling() <= self._cancellations):
            raise TimeoutError from error
