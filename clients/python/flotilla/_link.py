"""gRPC on a connection to one server. Whatever goes wrong leaves this file as a Failure."""

import asyncio
import enum
import functools
import math
import ssl
import struct
import time
import urllib.parse
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from ._errors import Denied, Ended, Invalid, NotDone, Standby, Unavailable
from ._http2 import Connection, Headers
from ._revocations import Revocations
from ._timeout import Timeout

Code = enum.Enum("Code", [
    "OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND",
    "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED",
    "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED"])
CODES = dict(enumerate(Code))
CODES_BY_STATUS = {str(number): code for number, code in CODES.items()}
KEY_VALUE = "/flotilla.v1.KeyValue/"
FINAL: dict[Code, type[NotDone]] = {
    Code.INVALID_ARGUMENT: Invalid, Code.UNIMPLEMENTED: Invalid, Code.PERMISSION_DENIED: Denied}
MESSAGE_BYTES_MAX = 15 << 20  # a larger one would break the stream that other calls share
PREFIX = struct.Struct(">BI")  # of a message: whether it is compressed, and its length
TIMEOUT_MS_MAX = 99_999_999
CONNECT_S = 3.0
CONNECTIONS_MAX = 16  # of a link


class Failure(Exception):
    """One attempt has failed. With `in_doubt`, it may have written all the same."""

    def __init__(self, code: Code, text: str, in_doubt: bool = False, pause_s: float = 0,
                 reason: str = "") -> None:
        super().__init__(text)
        self.code, self.pause_s, self._reason = code, pause_s, reason
        self.is_final = code in FINAL or reason == "STANDBY"
        self.in_doubt = in_doubt and not self.is_final

    def not_done(self) -> NotDone:
        if self._reason in ("ENDED", "IDLE"):
            return Ended(str(self), self._reason == "IDLE")
        if self._reason == "STANDBY":
            return Standby(str(self))
        return FINAL.get(self.code, Unavailable)(str(self))


def check_size(message: bytes) -> bytes:
    if len(message) > MESSAGE_BYTES_MAX:
        raise Failure(Code.INVALID_ARGUMENT, "the request has more than 10 MiB; split it")
    return message


class Tls(NamedTuple):
    context: ssl.SSLContext
    revocations: Revocations


async def dial(ip: str, host: str, port: int, tls: Tls | None, connection: Connection) -> None:
    connection.revocations = tls.revocations if tls else None
    transport, _ = await connection.loop.create_connection(
        lambda: connection, ip, port, ssl=tls.context if tls else None,
        server_hostname=host if tls else None)
    if tls and connection.broken:
        raise ConnectionError(connection.broken)
    secured = transport.get_extra_info("ssl_object")
    if secured and secured.selected_alpn_protocol() != "h2":
        raise ConnectionError("the server does not offer HTTP/2 in its TLS handshake (ALPN)")


class Link:
    """It opens spare connections while all streams of the first one are taken. Once it is retired,
    it takes no new calls, and closes when the last one has ended."""

    def __init__(self, address: str, token: str, on_leaving: Callable[[], None],
                 client_name: str = "") -> None:
        self.address, self.token, self._client_name = address, token, client_name
        self.rejected = False
        self.opened_at = time.monotonic()
        self.on_retired: Callable[[], None] | None = None
        self.connection = Connection(self.leave)
        self._on_leaving: Callable[[], None] | None = on_leaving
        self._head: Headers = ()
        self._dial: Callable[[Connection], Awaitable[None]] | None = None
        self._spares: dict[Connection, asyncio.Task[None]] = {}  # with the task that dials each

    async def open(self, ip: str, host: str, port: int, tls: Tls | None) -> None:
        """Raises OSError."""
        authority = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        self._head = (
            (":method", "POST"), (":scheme", "https" if tls else "http"),
            (":authority", authority), ("te", "trailers"), ("content-type", "application/grpc"),
            ("user-agent", "flotilla-python"), ("flotilla-client-name", self._client_name))
        self._dial = functools.partial(dial, ip, host, port, tls)
        await dial(ip, host, port, tls, self.connection)

    def connection_with_room(self) -> Connection:
        """If there can be none, the call waits at the connection that has the fewest."""
        streams_max = self.connection.streams_max()
        if self.connection.streams() < streams_max or not self._dial:
            return self.connection
        self._spares = {spare: task for spare, task in self._spares.items() if not spare.broken}
        best = min((self.connection, *(spare for spare in self._spares if not spare.draining)),
                   key=Connection.streams)
        if best.streams() >= streams_max and 1 + len(self._spares) < CONNECTIONS_MAX:
            best = Connection(self.leave)
            self._spares[best] = asyncio.create_task(self._open_spare(best))
        return best

    async def _open_spare(self, spare: Connection) -> None:
        assert self._dial
        try:
            async with Timeout(CONNECT_S):
                await self._dial(spare)
        except OSError as error:
            spare.close(f"all streams are taken, and another connection has failed: {error!r}")

    def is_closed(self) -> bool:
        return all(each.broken for each in (self.connection, *self._spares))

    def is_open(self) -> bool:
        return not self.connection.broken and not self.connection.draining

    def is_usable(self) -> bool:
        return not self.rejected and self.is_open()

    def head(self, method: str, headers: Headers) -> Headers:
        if self.token:
            headers += (("authorization", f"Bearer {self.token}"),)
        return ((":path", method), *self._head, *headers)

    def failure(self, code: Code, text: str) -> Failure:
        return Failure(code, f"{self.address}: {text}", in_doubt=True)

    async def call(self, method: str, request: bytes, timeout_s: float,
                   headers: tuple[tuple[str, str], ...] = ()) -> bytes:
        timeout_ms = min(math.ceil(timeout_s * 1000), TIMEOUT_MS_MAX)
        stream = Stream(self, method, check_size(request),
                        (("grpc-timeout", f"{timeout_ms}m"), *headers))
        try:
            return await stream.only_answer(timeout_s)
        finally:
            stream.close()

    def leave(self) -> None:
        """The server has asked for later calls to go elsewhere."""
        if self._on_leaving:
            self._on_leaving()
        self.retire()

    def retire(self) -> None:
        self._on_leaving = None
        for connection in self.connection, *self._spares:
            connection.drain()
        if self.on_retired:
            self.on_retired()

    def close(self) -> None:
        self.connection.close()
        for spare, task in self._spares.items():
            task.cancel()
            spare.close()


class Stream:
    """One call. With `request`, that is the only message to the server. A wait that is cancelled
    loses nothing."""

    def __init__(self, link: Link, method: str, request: bytes | None = None,
                 headers: Headers = ()) -> None:
        if not link.is_open():
            why = link.connection.broken or "the connection was closed"
            raise Failure(Code.UNAVAILABLE, f"{link.address}: {why}")
        self.link, self._connection = link, link.connection_with_room()
        self._exchange = self._connection.begin(link.head(method, headers))
        if request is None:
            self._connection.send(self._exchange, b"", False)
        else:
            self._connection.send(self._exchange, PREFIX.pack(0, len(request)) + request, True)

    async def headers(self) -> dict[str, str]:
        """The server's. A stream that has ended without any has none."""
        while self._exchange.headers is None and not self._exchange.ended:
            await self._exchange.changed()
        return self._exchange.headers or {}

    def send(self, message: bytes) -> None:
        """If the stream has ended, `receive` tells why."""
        self._connection.send(self._exchange, PREFIX.pack(0, len(message)) + message, False)

    def has_ended(self) -> bool:
        return self._exchange.ended

    async def until_sent(self) -> None:
        while self._exchange.unsent and not self._exchange.ended:
            await self._exchange.changed()

    async def receive(self, timeout_s: float | None = None) -> bytes:
        try:
            async with Timeout(timeout_s):
                return await self._next()
        except TimeoutError:
            raise self.link.failure(Code.DEADLINE_EXCEEDED, "no answer came in time") from None

    async def only_answer(self, timeout_s: float) -> bytes:
        try:
            async with Timeout(timeout_s):
                message = await self._next()
                while not self._exchange.ended:
                    await self._exchange.changed()
        except TimeoutError:
            raise self.link.failure(Code.DEADLINE_EXCEEDED, "no answer came in time") from None
        if (self._exchange.trailers or {}).get("grpc-status") != "0":
            raise self._failure()
        return message

    def close(self) -> None:
        self._connection.cancel(self._exchange)

    async def _next(self) -> bytes:
        exchange, received = self._exchange, self._exchange.received
        while True:
            if len(received) >= PREFIX.size and (exchange.headers or {}).get(":status") == "200":
                is_compressed, size = PREFIX.unpack_from(received)
                if is_compressed or size > MESSAGE_BYTES_MAX:
                    raise self.link.failure(Code.INTERNAL, "the answer is not a message of gRPC")
                if len(received) >= (end := PREFIX.size + size):
                    message = bytes(received[PREFIX.size:end])
                    del received[:end]
                    return message
            elif len(received) >= PREFIX.size:
                received.clear()  # a proxy's page
            if exchange.ended:
                raise self._failure()
            self._connection.grant(exchange)
            await exchange.changed()

    def _failure(self) -> Failure:
        link, trailers = self.link, self._exchange.trailers
        status = (self._exchange.headers or {}).get(":status", "200")
        if trailers is None and status == "200":
            return link.failure(Code.UNAVAILABLE, self._exchange.broken)
        code = CODES_BY_STATUS.get((trailers or {}).get("grpc-status", ""))
        if not trailers or not code:  # a proxy's word says nothing about the call
            return link.failure(Code.UNAVAILABLE,
                                f"a proxy answered with HTTP status {status}; see docs/proxies.md")
        if code is Code.OK:
            return link.failure(Code.UNAVAILABLE, "the server has ended the stream")
        text = urllib.parse.unquote(trailers.get("grpc-message", "")) or code.name
        link.rejected |= code is Code.UNAUTHENTICATED
        reason = trailers.get("flotilla-reason", "")
        pause_us = trailers.get("flotilla-retry-after-us", "")
        return Failure(code, f"{link.address}: {text}", reason != "NOT_WRITTEN",
                       float(pause_us) / 1e6 if pause_us.isdecimal() else 0, reason)
