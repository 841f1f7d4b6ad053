"""Bounds the calls that are under way, so that their retries cannot crowd each other out."""

import asyncio
import collections

CALLS_MAX = 2048


class Line:
    """Calls wait in order, and only while all places are taken. One that has entered must leave."""

    def __init__(self, places: int = CALLS_MAX) -> None:
        self._places, self._entered = places, 0
        self._waiting = collections.OrderedDict[asyncio.Future[bool], None]()

    def try_enter(self, urgent: bool) -> bool:
        if self._entered >= self._places and not urgent:
            return False
        self._entered += 1
        return True

    async def wait(self, timeout_s: float) -> bool:
        """Whether the call has entered."""
        loop = asyncio.get_running_loop()
        turn: asyncio.Future[bool] = loop.create_future()
        self._waiting[turn] = None
        timer = loop.call_later(timeout_s, lambda: None if turn.done() else turn.set_result(False))
        try:
            return await turn
        except asyncio.CancelledError:
            if not turn.cancelled() and turn.result():
                self.leave()
            raise
        finally:
            timer.cancel()
            self._waiting.pop(turn, None)

    def leave(self) -> None:
        self._entered -= 1
        while self._waiting and self._entered < self._places:
            turn, _ = self._waiting.popitem(last=False)
            if not turn.done():
                self._entered += 1
                turn.set_result(True)
