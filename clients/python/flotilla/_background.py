"""The thread whose event loop serves all blocking clients of a process. A forked child gets its
own. It is a real thread under gevent too, so busy greenlets hold up no renewal."""

import asyncio
import atexit
import collections
import functools
import os
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from ._threads import GreenLatch, call_in, has_greenlets, start_thread, unpatched
from ._values import T

Undo = Callable[[Any], Coroutine[Any, Any, None]]


def closed_lock() -> "threading.Lock":
    lock: threading.Lock = unpatched("_thread", "allocate_lock")()
    lock.acquire()
    return lock


class Job:
    __slots__ = "work", "task", "ended"

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self.work = work
        self.task: asyncio.Task[Any] | None = None
        self.ended: GreenLatch | threading.Lock
        if has_greenlets():
            self.ended = GreenLatch()
        else:
            self.ended = threading.Lock()
            self.ended.acquire()

    def start(self) -> None:
        self.task = asyncio.create_task(self.work)
        self.task.add_done_callback(lambda _: self.ended.release())


class Background:
    """As asyncio.run_coroutine_threadsafe, but calls that come together wake the loop once."""

    loop: asyncio.AbstractEventLoop

    def __init__(self) -> None:
        self._jobs: collections.deque[Job] = collections.deque()  # one for each waiting thread
        self._orphans: set[asyncio.Task[None]] = set()  # no thread waits for them
        self._woken = False
        self._error: Exception | None = None
        self._gate: threading.Lock | None = None  # at which the thread is parked
        self._started = closed_lock()
        start_thread(self._serve)
        self._started.acquire()
        if self._error:
            raise self._error

    def run(self, work: Coroutine[Any, Any, T], undo: Undo | None = None) -> T:
        """An interrupt cancels the work. If that comes too late, `undo` gets the result."""
        job = Job(work)
        try:
            self._jobs.append(job)
            if not self._woken:
                self._woken = True
                self.loop.call_soon_threadsafe(self._start_jobs)
            job.ended.acquire()
        except BaseException:  # such as KeyboardInterrupt
            call_in(self.loop, lambda: self._cancel(job, undo))
            raise
        assert job.task
        result: T = job.task.result()
        return result

    def start(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """From any thread, without waiting."""
        def begin() -> None:
            task = asyncio.create_task(work())
            self._orphans.add(task)
            task.add_done_callback(self._orphans.discard)
        call_in(self.loop, begin)

    def park(self) -> None:
        """Stops the thread in a place where it does not wake up by itself."""
        def wait() -> None:
            arrived.release()
            gate.acquire()

        arrived, gate = closed_lock(), closed_lock()
        self._gate = gate
        call_in(self.loop, wait)
        arrived.acquire(timeout=1)

    def resume(self) -> None:
        gate, self._gate = self._gate, None
        if gate:
            gate.release()

    def _serve(self) -> None:
        try:
            self.loop = asyncio.new_event_loop()  # gevent binds its sockets to their thread
        except Exception as error:
            self._error = error
            self._started.release()
            return
        self.loop.call_soon(self._started.release)
        self.loop.run_forever()

    def _start_jobs(self) -> None:
        self._woken = False
        while self._jobs:
            self._jobs.popleft().start()

    def _cancel(self, job: Job, undo: Undo | None) -> None:
        def ended(task: asyncio.Task[Any]) -> None:
            if not task.cancelled() and not task.exception() and undo:
                self.start(functools.partial(undo, task.result()))

        self._start_jobs()
        if job.task:
            job.task.cancel()
            job.task.add_done_callback(ended)
        else:
            job.work.close()


_starting = threading.RLock()
_background: Background | None = None
_is_exiting = False
_inherited: list[Background | None] = []  # collecting one would run the clean-up of its tasks


def background() -> Background:
    global _background
    if not _background:
        with _starting:
            _background = _background or Background()
    return _background


def run(work: Coroutine[Any, Any, T], undo: Undo | None = None) -> T:
    if not _is_exiting:
        return background().run(work, undo)
    background().resume()  # for a later handler of atexit
    try:
        return background().run(work, undo)
    finally:
        background().park()


@atexit.register
def park_under_gevent() -> None:
    """An exiting interpreter ends each thread that wakes up, and greenlet crashes at that."""
    global _is_exiting
    _is_exiting = has_greenlets()
    if _is_exiting and _background:
        _background.park()


def start_anew() -> None:
    global _background, _starting
    _inherited.append(_background)
    _background, _starting = None, threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=start_anew)
