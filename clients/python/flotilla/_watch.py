"""A watch that outlives its streams."""

import asyncio
import collections
import math
import time

from ._errors import Compacted, Error, HistoryBroken, Invalid
from ._http2 import Headers
from ._link import KEY_VALUE, Code, Failure, Link, Stream
from ._server import Server
from ._session import Attempts, Session
from ._threads import cancel
from ._values import Event, deadline_of, to_wait
from .v1 import kv_pb2 as kv

# Pings are answered by a proxy, or by a server that is cut off, so a silent stream is given up. An
# idle one hears of its progress every 10 s at least. A long catch-up is silent too, so the time
# doubles until there is progress.
SILENCE_S = 18


class AsyncWatch:
    """Each change of each key, once and in order. It reconnects for as long as it takes.

    Use it in `async with`: a watch from now has begun when the block is entered. Every event up to
    the version `progress` has been delivered, so a later watch can go on `after` it."""

    _headers: Headers = ()

    def __init__(self, session: Session, request: kv.WatchRequest) -> None:
        self._session, self._request = session, request
        self._stream: Stream | None = None
        self._filling: asyncio.Task[Error | None] | None = None  # it outlives a caller's wait
        self._closed = False
        self._silence_s = SILENCE_S
        self._events: collections.deque[Event] = collections.deque()
        self._progress_before = request.after  # those events
        self._newest: dict[bytes, int] = {}  # above the progress, which a new stream repeats

    @property
    def progress(self) -> int:
        after = self._request.after  # first, since the blocking form asks from another thread
        return self._progress_before if self._events else after

    async def __aenter__(self) -> "AsyncWatch":
        if self._request.after == 0 and not self._closed:
            await self._begin()
        return self

    async def _begin(self) -> None:
        """Several attempts may run at once. The first that learns the present version stays."""
        attempts, request = self._session.reading(None), self._request.SerializeToString()
        streams: list[Stream] = []

        async def attempt(_: Server, link: Link) -> tuple[Stream, list[kv.WatchResponse]]:
            stream = Stream(link, KEY_VALUE + "Watch", request, self._headers)
            streams.append(stream)
            answers: list[kv.WatchResponse] = []
            while True:
                answer = kv.WatchResponse.FromString(await stream.receive(attempts.limit_s()))
                answers.append(answer)
                if answer.progress or answer.compacted or answer.history_broken:
                    return stream, answers

        try:
            winner, answers = await self._session.retry(attempts, attempt)
            if self._request.after == 0 and not self._closed:  # another task may have begun it
                for answer in answers:
                    self._take(answer)
                self._stream = winner
        finally:
            for stream in streams:
                if stream is not self._stream:
                    stream.close()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends the iteration, also one that is waiting."""
        self._closed = True
        self._drop_stream()
        cancel(self._filling)

    def __aiter__(self) -> "AsyncWatch":
        return self

    async def __anext__(self) -> Event:
        if not await self._fill():
            raise StopAsyncIteration
        return self._events.popleft()

    async def poll(self, timeout: float | None) -> Event | None:
        """The next event, or None if none comes within `timeout` seconds. Raises Invalid once the
        watch is closed."""
        return self._events.popleft() if await self._poll(timeout) else None

    async def _poll(self, timeout: float | None) -> bool:
        has_events = await self._fill(to_wait(timeout))
        if self._closed:
            raise Invalid("the watch is closed")
        return has_events

    async def _fill(self, wait_s: float = math.inf) -> bool:
        deadline = time.monotonic() + wait_s
        while not self._events and not self._closed:
            task = self._filling
            if not task or task.get_loop() is not asyncio.get_running_loop():
                self._filling = task = self._session.spawn(self._fill_or_fail())
            await asyncio.wait(
                [task], timeout=None if wait_s == math.inf else deadline - time.monotonic())
            if not task.done():
                break
            if self._filling is task:
                self._filling = None
            if not task.cancelled() and (error := task.result()) and not self._closed:
                raise error
        return bool(self._events) and not self._closed

    async def _fill_or_fail(self) -> Error | None:
        try:
            await self._await_events()
        except Error as error:
            return error
        return None

    async def _await_events(self) -> None:
        await self.__aenter__()
        attempts = Attempts(math.inf)
        while not self._events and not self._closed:
            link = None
            address = self._stream.link.address if self._stream else self._session.address()
            try:
                link = self._stream.link if self._stream else await self._session.link(attempts)
                await self._read(link, self._silence_s)
            except Failure as error:
                if self._closed:
                    break
                failure = self._session.judge(error, address, attempts)
                if failure.is_final:
                    raise failure.not_done() from None
                if failure.code is Code.DEADLINE_EXCEEDED and link:
                    self._silence_s *= 2
                self._session.blame(failure, address)
                await attempts.pause(failure.pause_s)

    async def _read(self, link: Link, timeout_s: float) -> None:
        if self._closed:
            return
        self._stream = self._stream or Stream(link, KEY_VALUE + "Watch",
                                              self._request.SerializeToString(), self._headers)
        try:
            self._take(kv.WatchResponse.FromString(await self._stream.receive(timeout_s)))
        except BaseException:
            self._drop_stream()
            raise

    def _drop_stream(self) -> None:
        if self._stream:
            self._stream.close()
        self._stream = None

    def _take(self, answer: kv.WatchResponse) -> None:
        if answer.history_broken:
            raise HistoryBroken("a restore or an unsafe recovery may have undone reported events; "
                                "scan the keys, and watch after the scan's version")
        if answer.compacted:
            raise Compacted(f"the history up to version {answer.compacted} is gone; scan the keys, "
                            "and watch after the scan's version")
        self._progress_before = self._request.after
        for event in answer.events:
            if event.version > self._newest.get(event.key, 0):
                self._newest[event.key] = event.version
                self._events.append(Event(
                    event.key, event.value, event.version, event.deleted, event.previous_version,
                    event.previous_value, expires_at=deadline_of(event.expires_at_ms),
                    expired=event.expired))
        if answer.progress > self._request.after:
            self._request.after, self._silence_s = answer.progress, SILENCE_S
            self._newest = {key: version for key, version in self._newest.items()
                            if version > answer.progress}


class HolderWatch(AsyncWatch):
    """Of a lock's holder, on its key. Operators see it as a held lock."""

    _headers = (("flotilla-holds-lock", "1"),)
