"""The thread whose event loop serves all blocking clients of a process."""

import asyncio
import collections
import os
import threading
from collections.abc import Coroutine
from typing import Any

from ._values import T


class Job:
    __slots__ = "work", "task", "ended"
    task: asyncio.Task[Any]

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self.work = work
        self.ended = threading.Lock()
        self.ended.acquire()

    def start(self) -> None:
        self.task = asyncio.create_task(self.work)
        self.task.add_done_callback(lambda _: self.ended.release())


class Background:
    """As asyncio.run_coroutine_threadsafe, but calls that come together wake the loop once."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.loop = asyncio.new_event_loop()
        self._jobs: collections.deque[Job] = collections.deque()  # one for each waiting thread
        self._woken = False
        threading.Thread(target=self.loop.run_forever, name="flotilla", daemon=True).start()

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        job = Job(work)
        try:
            self._jobs.append(job)
            if not self._woken:
                self._woken = True
                self.loop.call_soon_threadsafe(self._start_jobs)
            job.ended.acquire()
        except BaseException:  # such as KeyboardInterrupt
            self.loop.call_soon_threadsafe(self._cancel, job)
            raise
        result: T = job.task.result()
        return result

    def _start_jobs(self) -> None:
        self._woken = False
        while self._jobs:
            self._jobs.popleft().start()

    def _cancel(self, job: Job) -> None:
        self._start_jobs()
        job.task.cancel()


_starting = threading.Lock()
_background: Background | None = None


def background() -> Background:
    global _background
    if not _background:
        with _starting:
            _background = _background or Background()
    if _background.pid != os.getpid():
        raise RuntimeError("gRPC does not survive a fork: make the first call after forking, or "
                           "start processes with the method 'spawn'")
    return _background


def run(work: Coroutine[Any, Any, T]) -> T:
    return background().run(work)
