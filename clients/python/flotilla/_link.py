"""One connection to one server. Whatever goes wrong in gRPC leaves this file as a Failure."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import TypeAlias

import grpc

from ._errors import Denied, Invalid, NotDone, Unavailable

Code: TypeAlias = grpc.StatusCode
CODES = {code.value[0]: code for code in Code}
KEY_VALUE = "/flotilla.v1.KeyValue/"
FINAL: dict[Code, type[NotDone]] = {
    Code.INVALID_ARGUMENT: Invalid, Code.UNIMPLEMENTED: Invalid, Code.PERMISSION_DENIED: Denied}
MESSAGE_BYTES_MAX = 15 << 20  # a larger one would break the stream that other calls share
OPTIONS = [
    ("grpc.keepalive_time_ms", 2000),
    ("grpc.keepalive_timeout_ms", 3000),
    ("grpc.http2.ping_timeout_ms", 3000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.use_local_subchannel_pool", 1),  # a new link must not inherit an old one's back-off
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
]


class Failure(Exception):
    """One attempt has failed. With `in_doubt`, it may have written all the same."""

    def __init__(self, code: Code, text: str, in_doubt: bool = False, pause_s: float = 0) -> None:
        super().__init__(text)
        self.code, self.pause_s = code, pause_s
        self.is_final = code in FINAL
        self.in_doubt = in_doubt and not self.is_final

    def not_done(self) -> NotDone:
        return FINAL.get(self.code, Unavailable)(str(self))


def check_size(message: bytes) -> bytes:
    if len(message) > MESSAGE_BYTES_MAX:
        raise Failure(Code.INVALID_ARGUMENT, "the request has more than 10 MiB; split it")
    return message


def reason_of_released_text(text: str) -> str:
    """Releases up to 0.2.0 send no reason. Nothing else may read a server's text."""
    unchanged = "this attempt changed nothing" in text or "nothing was changed" in text
    return "NOT_WRITTEN" if unchanged else "OTHER"


class Link:
    def __init__(self, address: str, tls: grpc.ChannelCredentials | None, token: str) -> None:
        self.address, self.token = address, token
        self.rejected = self.closed = False
        self.takes_keys = False  # its server has answered a write with an idempotency key
        self._calls: set[grpc.aio.Call] = set()  # closing the channel would leave them open
        self.channel = (grpc.aio.secure_channel(address, tls, OPTIONS) if tls
                        else grpc.aio.insecure_channel(address, OPTIONS))

    def is_usable(self) -> bool:
        return (not self.rejected and not self.closed
                and self.channel.get_state() is grpc.ChannelConnectivity.READY)

    def metadata(self) -> tuple[tuple[str, str], ...]:
        return (("authorization", f"Bearer {self.token}"),) if self.token else ()

    def failure(self, code: Code, text: str) -> Failure:
        return Failure(code, f"{self.address}: {text}", in_doubt=True)

    def failure_of(self, error: grpc.aio.AioRpcError) -> Failure:
        code, text = error.code(), error.details() or error.code().name
        self.rejected |= code is Code.UNAUTHENTICATED
        trailers = dict(iter(error.trailing_metadata() or ()))
        reason = trailers.get("flotilla-reason") or reason_of_released_text(text)
        pause_us = trailers.get("flotilla-retry-after-us", "")
        return Failure(code, f"{self.address}: {text}", reason != "NOT_WRITTEN",
                       float(pause_us) / 1e6 if pause_us.isdecimal() else 0)

    def check_open(self) -> None:
        if self.closed:
            raise Failure(Code.UNAVAILABLE, f"{self.address}: the connection was closed")

    def track(self, call: grpc.aio.Call) -> grpc.aio.Call:
        self._calls.add(call)
        call.add_done_callback(self._calls.discard)
        return call

    @contextlib.asynccontextmanager
    async def within(self, timeout_s: float | None) -> AsyncIterator[None]:
        task = asyncio.current_task()
        assert task
        cancels = task.cancelling()
        try:
            async with asyncio.timeout(timeout_s):
                try:
                    yield
                except asyncio.CancelledError:
                    raise self.failure(Code.UNAVAILABLE, "the connection was closed") from None
                finally:
                    # gRPC raises CancelledError for a closed call, and can swallow a real one.
                    if task.cancelling() > cancels:
                        raise asyncio.CancelledError from None
        except TimeoutError:
            raise self.failure(Code.DEADLINE_EXCEEDED, "no answer came in time") from None
        except grpc.aio.AioRpcError as error:
            raise self.failure_of(error) from None

    async def call(self, method: str, request: bytes, timeout_s: float) -> bytes:
        self.check_open()
        async with self.within(None):
            answer: bytes = await self.track(self.channel.unary_unary(method)(
                check_size(request), timeout=timeout_s, metadata=self.metadata()))
        return answer

    async def close(self) -> None:
        self.closed = True
        for call in list(self._calls):
            call.cancel()
        await self.channel.close()


class Stream:
    """Of a method of KeyValue. With `request`, that is the only message to the server."""

    def __init__(self, link: Link, method: str, request: bytes | None = None,
                 headers: tuple[tuple[str, str], ...] = ()) -> None:
        link.check_open()
        self.link = link
        if request is None:
            self.call = link.channel.stream_stream(KEY_VALUE + method)(
                metadata=link.metadata() + headers)
        else:
            self.call = link.channel.unary_stream(KEY_VALUE + method)(
                request, metadata=link.metadata())
        link.track(self.call)

    async def headers(self) -> dict[str, str]:
        """The server's. A stream that has ended without any has none."""
        async with self.link.within(None):
            return dict(iter(await self.call.initial_metadata() or ()))

    async def send(self, message: bytes, timeout_s: float | None = None) -> None:
        """If the stream has ended, `receive` tells why."""
        async with self.link.within(timeout_s):
            with contextlib.suppress(asyncio.InvalidStateError, grpc.aio.InternalError):
                await self.call.write(message)

    async def receive(self, timeout_s: float | None = None) -> bytes:
        async with self.link.within(timeout_s):
            message: bytes = await self.call.read()
        if message is grpc.aio.EOF:
            raise self.link.failure(Code.UNAVAILABLE, "the server has ended the stream")
        return message

    def close(self) -> None:
        self.call.cancel()
