"""A snapshot whose hold outlives its streams."""

import asyncio
import math

from ._errors import Error, Invalid
from ._link import KEY_VALUE, Failure, Link, Stream
from ._server import Server
from ._session import Attempts, Session
from ._threads import cancel
from .v1 import kv_pb2 as kv

SILENCE_S = 18  # a server confirms the hold every 5 s


class AsyncSnapshot:
    """Keeps a version readable inside `async with`. Any client may read `at` its `version`.

    If its server fails, it goes on at another. `error` is None until the hold has ended for good,
    and then tells why."""

    def __init__(self, session: Session, at: int, timeout: float | None) -> None:
        self._session, self._timeout = session, timeout
        self._request = kv.HoldSnapshotRequest(version=at)
        self._stream: Stream | None = None
        self._keeper: asyncio.Task[None] | None = None
        self.error: Error | None = None

    @property
    def version(self) -> int:
        if not self._keeper:
            raise Invalid("the snapshot has no version yet: use it in `async with`")
        return self._request.version

    async def __aenter__(self) -> "AsyncSnapshot":
        if self._keeper:
            raise Invalid("a snapshot can be entered only once")
        stream = await self._hold(self._session.reading(self._timeout))
        self._keeper = self._session.spawn(self._keep(stream))
        self._keeper.add_done_callback(self._close_stream)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Gives up the hold."""
        cancel(self._keeper)
        if self._keeper and self._keeper.get_loop() is asyncio.get_running_loop():
            await asyncio.wait([self._keeper])

    def _close_stream(self, _: object) -> None:
        if self._stream:
            self._stream.close()

    async def _hold(self, attempts: Attempts) -> Stream:
        """Several attempts may run at once. The first that is answered stays."""
        request = self._request.SerializeToString()
        streams: list[Stream] = []

        async def attempt(_: Server, link: Link) -> tuple[Stream, bytes]:
            stream = Stream(link, KEY_VALUE + "HoldSnapshot", request)
            streams.append(stream)
            return stream, await stream.receive(attempts.limit_s())

        try:
            winner, message = await self._session.at_home(attempts, attempt)
            self._stream = winner
        finally:
            for stream in streams:
                if stream is not self._stream:
                    stream.close()
        answer = kv.HoldSnapshotResponse.FromString(message)
        self._request.version, self._request.holder = answer.version, answer.holder
        return winner

    async def _keep(self, stream: Stream) -> None:
        try:
            while True:
                await self._follow(stream)
                stream = await self._hold(Attempts(math.inf))
        except Error as error:
            self.error = error

    async def _follow(self, stream: Stream) -> None:
        """Returns when the stream has failed, and another may do better."""
        try:
            while True:
                await stream.receive(SILENCE_S)
        except Failure as failure:
            stream.close()
            if failure.is_final:
                raise failure.not_done() from None
            self._session.blame(failure, stream.link.address)
