"""Two attempts of one call that end in any order. The test plays the servers."""

import asyncio
import contextlib
import unittest
from typing import Any, cast
from unittest import mock

from flotilla import Unknown
from flotilla._link import Code, Failure
from flotilla._session import Attempts, Local, Session
from flotilla._timeout import Timeout


class Overlaps(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        server = mock.AsyncMock(address="server", pass_over=mock.Mock())
        self.session = Session(lambda: Local(lambda _: ([server], mock.AsyncMock()), []), 600)
        self.addAsyncCleanup(self.session.close)
        self.attempts = Attempts(600, writes=True)
        self.enterContext(mock.patch.object(self.attempts, "overdue_s", side_effect=[0, None]))

    async def call(self, first: str | Failure | None, second: str) -> str:
        """The second attempt ends, and the first right behind it. None: the first never ends."""
        ends: list[asyncio.Future[str]] = []

        async def attempt(*_: Any) -> str:
            ends.append(end := asyncio.get_running_loop().create_future())
            if len(ends) == 1:
                return await end
            if isinstance(first, Failure):
                ends[0].set_exception(first)
            elif first:
                ends[0].set_result(first)
            return second

        answer: str = await self.session.at_home(self.attempts, attempt)
        return answer

    @staticmethod
    async def survive_cancellation() -> None:
        """As a task does that cleans up after it was cancelled."""
        cast(asyncio.Task[None], asyncio.current_task()).cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.sleep(0)

    async def test_a_write_that_another_attempt_has_done_is_not_called_undone(self) -> None:
        with self.assertRaises(Unknown):
            await self.call(Failure(Code.PERMISSION_DENIED, "denied"), "done")

    async def test_an_answer_is_in_doubt_if_another_attempt_has_one_too(self) -> None:
        await self.call("the hold has ended", "released")
        self.assertTrue(self.attempts.in_doubt)

    async def test_the_second_attempt_answers_a_task_that_was_cancelled_before(self) -> None:
        await self.survive_cancellation()
        self.assertEqual(await self.call(None, "done"), "done")

    async def test_a_timeout_is_no_cancellation_and_hides_none(self) -> None:
        await self.survive_cancellation()
        with self.assertRaises(TimeoutError):
            async with Timeout(0):
                await asyncio.Event().wait()
        with self.assertRaises(asyncio.CancelledError):
            async with Timeout(0):
                task = cast(asyncio.Task[None], asyncio.current_task())
                asyncio.get_running_loop().call_soon(task.cancel)
                await asyncio.Event().wait()


if __name__ == "__main__":
    unittest.main(verbosity=2)
