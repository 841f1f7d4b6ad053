"""One HTTP/2 connection: the package h2 on a socket of asyncio.

grpcio is not used, because its asyncio side has one poller for the whole process. That poller does
not survive a fork, and blocks all greenlets. A connection here is just a socket of one loop."""

import asyncio
import contextlib
import logging
import os
import weakref
from collections.abc import Callable
from typing import Any, cast

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error, StreamClosedError
from h2.settings import SettingCodes, Settings

from ._revocations import CertificateId, Revocations, chain_of

Headers = tuple[tuple[str, str], ...]

NUMBER_MAX = 2**31 - 1
FEED_BYTES = 32 << 10  # h2 4.1 copies the rest of its input after each frame
WINDOW_BYTES = 4 << 20  # of a stream; a server sends no more than this ahead of the reader
GRANT_BYTES = WINDOW_BYTES // 4
# Silence is counted in ticks, so a program that has stood still does not blame its server.
TICK_S, PING_TICKS, DEAD_TICKS = 1.0, 2, 5
REVOKED = "the server's certificate is revoked"
CUT = "the stream was reset, as a proxy does at its limits; see docs/proxies.md"

# Its debug lines show every header, so a program's own debug log would hold the login's token.
if logging.getLogger("hpack").level == logging.NOTSET:
    logging.getLogger("hpack").setLevel(logging.INFO)


class Machine(H2Connection):
    def __init__(self) -> None:
        # A server's text may end in a space, for which h2 would end all calls.
        super().__init__(H2Configuration(validate_inbound_headers=False,
                                         validate_outbound_headers=False))
        self.local_settings = Settings(initial_values={
            SettingCodes.ENABLE_PUSH: 0, SettingCodes.INITIAL_WINDOW_SIZE: WINDOW_BYTES,
            SettingCodes.MAX_HEADER_LIST_SIZE: self.DEFAULT_MAX_HEADER_LIST_SIZE})

    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[Any]]:
        """h2's own drops what is unsent and refuses every later frame, and no option changes that.
        But the server still awaits the answer to a ping, and finishes the calls that it took."""
        event = events.ConnectionTerminated()
        event.last_stream_id = frame.last_stream_id & NUMBER_MAX
        return [], [event]


class Exchange:
    """One stream. It has ended when it has `trailers`, or a reason why it is `broken`."""

    def __init__(self, connection: "Connection", head: Headers) -> None:
        self.connection, self.head = connection, head
        self.number = 0  # until it has begun
        self.headers: dict[str, str] | None = None
        self.trailers: dict[str, str] | None = None
        self.broken = ""
        self.ended = False
        self.received, self.unsent = bytearray(), bytearray()
        self.is_last = self.sent_last = False  # no more follows `unsent`; the server knows that
        self.owed = 0  # the bytes that were received, and not yet granted again
        self._waiters: list[asyncio.Future[None]] = []

    async def changed(self) -> None:
        waiter = self.connection.loop.create_future()
        self._waiters.append(waiter)
        try:
            await waiter
        finally:
            self._waiters.remove(waiter)

    def wake(self) -> None:
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)


class Connection(asyncio.Protocol):
    def __init__(self, on_goaway: Callable[[], None]) -> None:
        self.loop = asyncio.get_running_loop()
        self.broken = ""
        self.draining = False  # it closes with its last exchange
        self.revocations: Revocations | None = None  # with TLS; set before it is dialled
        self._chain: frozenset[CertificateId] = frozenset()  # the server's
        self._on_goaway = on_goaway
        self._transport: asyncio.Transport | None = None
        self._h2 = Machine()
        self._open: dict[int, Exchange] = {}
        self._queued: dict[Exchange, None] = {}  # behind the server's limit of streams
        self._sending: dict[Exchange, None] = {}
        self._owed = self._silent_ticks = 0
        self._paused = self.has_settings = False
        self._timer: asyncio.TimerHandle | None = None

    # ---- for the owner ----

    def streams(self) -> int:
        return len(self._open) + len(self._queued)

    def streams_max(self) -> int:
        return int(self._h2.remote_settings.max_concurrent_streams)

    def begin(self, head: Headers) -> Exchange:
        """The first `send` starts it."""
        assert not self.broken and not self.draining
        exchange = Exchange(self, head)
        self._queued[exchange] = None
        return exchange

    def send(self, exchange: Exchange, data: bytes, is_last: bool) -> None:
        if not exchange.ended:
            exchange.unsent += data
            exchange.is_last = is_last
            self._sending[exchange] = None
            self._flush()

    def grant(self, exchange: Exchange) -> None:
        """Its reader wants more."""
        if exchange.owed >= GRANT_BYTES and not exchange.ended:
            self._h2.increment_flow_control_window(exchange.owed, exchange.number)
            exchange.owed = 0
            self._flush()

    def cancel(self, exchange: Exchange) -> None:
        if not exchange.ended:
            self._end(exchange, "the call was cancelled", reset=True)
            self._flush()

    def drain(self) -> None:
        self.draining = True
        self._flush()

    def close(self, why: str = "the connection was closed") -> None:
        if self.broken:
            return
        self.broken = why
        for exchange in [*self._open.values(), *self._queued]:
            self._end(exchange, why)
        if self._timer:
            self._timer.cancel()
        if self._transport:
            self._transport.abort()

    def disown(self) -> None:
        """In a forked child: gives up the socket, without a word to the server or the loop."""
        self.broken = self.broken or "the connection belongs to the parent process"
        for exchange in [*self._open.values(), *self._queued]:
            exchange.ended, exchange.broken = True, self.broken
        socket = self._transport.get_extra_info("socket") if self._transport else None
        if socket and socket.fileno() >= 0:
            with open(os.devnull, "rb") as nothing:  # the number stays taken, for its late close
                os.dup2(nothing.fileno(), socket.fileno(), inheritable=False)

    # ---- for asyncio ----

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        if self.broken:
            self._transport.abort()
            return
        if self.revocations:  # now, because exchanges may be waiting to be sent
            try:
                self._chain = chain_of(transport.get_extra_info("ssl_object"))
            except ValueError as error:
                self.close(f"the server's certificate is unreadable: {error}")
            self._close_if_revoked()
        if self.broken:
            return
        CONNECTIONS.add(self)
        self._h2.initiate_connection()
        self._h2.increment_flow_control_window(NUMBER_MAX - self._h2.inbound_flow_control_window)
        self._timer = self.loop.call_later(TICK_S, self._tick)
        self._flush()

    def connection_lost(self, error: Exception | None) -> None:
        CONNECTIONS.discard(self)
        self.close(f"the server has closed the connection{f': {error}' if error else ''}")

    def pause_writing(self) -> None:
        self._paused = True

    def resume_writing(self) -> None:
        self._paused = False
        self.loop.call_soon(self._flush)

    def data_received(self, data: bytes) -> None:
        self._silent_ticks = 0
        is_sent_away = False
        try:
            for at in range(0, len(data), FEED_BYTES):
                for event in self._h2.receive_data(data[at:at + FEED_BYTES]):
                    is_sent_away |= isinstance(event, events.ConnectionTerminated)
                    self._take(event)
        except H2Error as error:
            self.close(f"the server does not speak HTTP/2: {error!r}")
        if is_sent_away:  # only now, since h2 is ahead of the exchanges until its last event
            self._on_goaway()
        self._flush()

    # ---- receiving ----

    def _take(self, event: events.Event) -> None:
        exchange = self._open.get(getattr(event, "stream_id", 0))
        if isinstance(event, events.DataReceived):
            self._take_data(exchange, event.data, event.flow_controlled_length)
        elif isinstance(event, events.RemoteSettingsChanged):
            self.has_settings = True
        elif isinstance(event, events.ConnectionTerminated):
            self.draining = True
            for each in [*self._open.values(), *self._queued]:
                if not 0 < each.number <= (event.last_stream_id or 0):
                    self._end(each, "the server takes no more calls on this connection")
        elif not exchange:
            return
        elif isinstance(event, (events.ResponseReceived, events.TrailersReceived)):
            headers = {name.decode(errors="replace"): value.decode(errors="replace")
                       for name, value in event.headers}
            exchange.headers = exchange.headers or headers
            if event.stream_ended:
                exchange.trailers = headers
            exchange.wake()
        elif isinstance(event, events.StreamEnded):
            exchange.trailers = exchange.trailers or {}
            self._end(exchange, reset=not exchange.sent_last)
        elif isinstance(event, events.StreamReset):
            self._end(exchange, CUT if event.error_code == ErrorCodes.INTERNAL_ERROR else
                      f"the server has reset the call with code {event.error_code}")

    def _take_data(self, exchange: Exchange | None, data: bytes, charged: int) -> None:
        self._owed += charged
        if self._owed >= WINDOW_BYTES:
            self._h2.increment_flow_control_window(self._owed)
            self._owed = 0
        if exchange:
            exchange.owed += charged
            exchange.received += data
            exchange.wake()

    def _end(self, exchange: Exchange, broken: str = "", reset: bool = False) -> None:
        exchange.ended, exchange.broken = True, broken
        exchange.unsent.clear()
        self._queued.pop(exchange, None)
        self._sending.pop(exchange, None)
        if self._open.pop(exchange.number, None) and reset:
            with contextlib.suppress(StreamClosedError):  # the server's own reset is next in line
                self._h2.reset_stream(exchange.number, ErrorCodes.CANCEL)
        exchange.wake()

    def _close_if_revoked(self) -> None:
        if self.revocations and self.revocations.has(self._chain):
            self.close(REVOKED)

    def _tick(self) -> None:
        self._timer = self.loop.call_later(TICK_S, self._tick)
        self._close_if_revoked()
        self._silent_ticks = self._silent_ticks + 1 if self._open or self._queued else 0
        if self._silent_ticks >= DEAD_TICKS:
            self.close("the server does not answer pings")
        elif self._silent_ticks == PING_TICKS:
            self._h2.ping(bytes(8))
            self._flush()

    # ---- sending ----

    def _flush(self) -> None:
        if self.broken or not self._transport:
            return
        while self._queued and len(self._open) < self.streams_max():
            self._start(next(iter(self._queued)))
        if self._sending and not self._paused:
            for exchange in list(self._sending):
                if exchange.number:
                    self._send_data(exchange)
        if (output := self._h2.data_to_send()) and not self._transport.is_closing():
            self._transport.write(output)
        if self.draining and not self._open and not self._queued:
            self.close()

    def _start(self, exchange: Exchange) -> None:
        del self._queued[exchange]
        exchange.number = self._h2.get_next_available_stream_id()
        self._open[exchange.number] = exchange
        self.draining |= exchange.number > NUMBER_MAX // 2  # long before the numbers run out
        self._h2.send_headers(exchange.number, exchange.head)

    def _send_data(self, exchange: Exchange) -> None:
        unsent = exchange.unsent
        while (size := min(len(unsent), self._h2.local_flow_control_window(exchange.number),
                           self._h2.max_outbound_frame_size)) > 0:
            exchange.sent_last = exchange.is_last and size == len(unsent)
            self._h2.send_data(exchange.number, bytes(unsent[:size]), exchange.sent_last)
            del unsent[:size]
        if not unsent:
            del self._sending[exchange]
            exchange.wake()


CONNECTIONS: weakref.WeakSet[Connection] = weakref.WeakSet()


def disown_all() -> None:
    for connection in list(CONNECTIONS):
        connection.disown()
    CONNECTIONS.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=disown_all)
