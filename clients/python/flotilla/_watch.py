"""A watch that outlives its streams."""

import collections
import math

from ._errors import Compacted
from ._link import Code, Failure, Link, Stream
from ._session import Attempts, Session
from ._values import Event
from .v1 import kv_pb2 as kv

# A server that answers pings may be cut off from its cluster, so a silent stream is given up. But a
# long catch-up is silent too, so the time doubles until there is progress.
SILENCE_S = 30


class AsyncWatch:
    """Each change of each key, once and in order. It reconnects for as long as it takes.

    Use it in `async with`: a watch from now has begun when the block is entered. Every event up to
    the version `progress` has been delivered, so a later watch can go on `after` it."""

    def __init__(self, session: Session, request: kv.WatchRequest) -> None:
        self._session, self._request = session, request
        self._stream: Stream | None = None
        self._closed = False
        self._silence_s = SILENCE_S
        self._events: collections.deque[Event] = collections.deque()
        self._progress_before = request.after  # those events
        self._newest: dict[bytes, int] = {}  # above the progress, which a new stream repeats

    @property
    def progress(self) -> int:
        return self._progress_before if self._events else self._request.after

    async def __aenter__(self) -> "AsyncWatch":
        attempts = self._session.reading(None)
        while self._request.after == 0 and not self._closed:
            await self._session.retry(attempts,
                                      lambda _, link: self._read(link, attempts.share_s()))
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends the iteration, also one that is waiting."""
        self._closed = True
        self._drop_stream()

    def __aiter__(self) -> "AsyncWatch":
        return self

    async def __anext__(self) -> Event:
        if not await self._fill():
            raise StopAsyncIteration
        return self._events.popleft()

    async def _fill(self) -> bool:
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
                self._session.pass_over(address)
                await attempts.pause(failure.pause_s)
        return not self._closed

    async def _read(self, link: Link, timeout_s: float) -> None:
        if self._closed:
            return
        self._stream = self._stream or Stream(link, "Watch", self._request.SerializeToString())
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
        if answer.compacted:
            raise Compacted(f"the history up to version {answer.compacted} is gone; scan the keys, "
                            "and watch after the scan's version")
        self._progress_before = self._request.after
        for event in answer.events:
            if event.version > self._newest.get(event.key, 0):
                self._newest[event.key] = event.version
                self._events.append(Event(event.key, event.value, event.version, event.deleted,
                                          event.previous_version, event.previous_value))
        if answer.progress > self._request.after:
            self._request.after, self._silence_s = answer.progress, SILENCE_S
            self._newest = {key: version for key, version in self._newest.items()
                            if version > answer.progress}
