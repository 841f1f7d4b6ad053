"""The client's side of HTTP/2 (RFC 9113), as far as gRPC needs it.

grpcio is not used, because its asyncio side has one poller for the whole process. That poller does
not survive a fork, and blocks all greenlets. A connection here is just a socket of one loop."""

import asyncio
import os
import struct
import weakref
from collections.abc import Callable
from typing import cast

from . import _hpack as hpack

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, _, RESET, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION = range(10)
END_STREAM, ACK, END_HEADERS, PADDED, PRIORITY = 1, 1, 4, 8, 32  # flags
ENABLE_PUSH, STREAMS_MAX, FIRST_WINDOW, FRAME_MAX = 2, 3, 4, 5  # settings
CANCEL = 8
FRAME = struct.Struct(">IBI")  # the length with the type, the flags, and the stream
WORD = struct.Struct(">I")
SETTING = struct.Struct(">HI")
NUMBER_MAX = 2**31 - 1
DEFAULT_WINDOW_BYTES = 65535
SENT_FRAME_BYTES = 16384  # which every server takes
FRAME_BYTES_MAX = 1 << 20
WINDOW_BYTES = 4 << 20  # of a stream; a server sends no more than this ahead of the reader
GRANT_BYTES = WINDOW_BYTES // 4
# Silence is counted in ticks, so a program that has stood still does not blame its server.
TICK_S, PING_TICKS, DEAD_TICKS = 1.0, 2, 5


class Exchange:
    """One stream. It has ended when it has `trailers`, or a reason why it is `broken`."""

    def __init__(self, connection: "Connection", head: bytes) -> None:
        self.connection, self.head = connection, head
        self.number = 0  # until it has begun
        self.headers: dict[str, str] | None = None
        self.trailers: dict[str, str] | None = None
        self.broken = ""
        self.ended = False
        self.received, self.unsent = bytearray(), bytearray()
        self.is_last = self.sent_last = False  # no more follows `unsent`; the server knows that
        self.window = 0  # the bytes that may be sent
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
        self._on_goaway = on_goaway
        self._transport: asyncio.Transport | None = None
        self._input, self._output = bytearray(), bytearray()
        self._decoder = hpack.Decoder()
        self._block = bytearray()  # of headers that await their continuation,
        self._block_of: tuple[int, int] | None = None  # and their stream and flags
        self._open: dict[int, Exchange] = {}
        self._queued: dict[Exchange, None] = {}  # behind the server's limit of streams
        self._sending: dict[Exchange, None] = {}
        self._next_number, self._streams_max = 1, NUMBER_MAX
        self._window = self._first_window = DEFAULT_WINDOW_BYTES
        self._owed = self._silent_ticks = 0
        self._paused = self.has_settings = False
        self._timer: asyncio.TimerHandle | None = None

    # ---- for the owner ----

    def begin(self, head: bytes) -> Exchange:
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
            self._frame(WINDOW, 0, exchange.number, WORD.pack(exchange.owed))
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
        CONNECTIONS.add(self)
        self._output += PREFACE
        self._frame(SETTINGS, 0, 0, SETTING.pack(ENABLE_PUSH, 0)
                    + SETTING.pack(FIRST_WINDOW, WINDOW_BYTES)
                    + SETTING.pack(FRAME_MAX, FRAME_BYTES_MAX))
        self._frame(WINDOW, 0, 0, WORD.pack(NUMBER_MAX - DEFAULT_WINDOW_BYTES))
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
        self._input += data
        at = 0
        try:
            while len(self._input) - at >= FRAME.size and not self.broken:
                word, flags, number = FRAME.unpack_from(self._input, at)
                size, kind = word >> 8, word & 255
                if size > FRAME_BYTES_MAX or not (self.has_settings or kind == SETTINGS):
                    raise ValueError("it has sent something other than a frame")
                if (end := at + FRAME.size + size) > len(self._input):
                    break
                self._take(kind, flags, number & NUMBER_MAX, self._input[end - size:end])
                at = end
        except (ValueError, struct.error) as error:
            self.close(f"the server does not speak HTTP/2: {error}")
        del self._input[:at]
        self._flush()

    # ---- receiving ----

    def _take(self, kind: int, flags: int, number: int, body: bytearray) -> None:
        exchange = self._open.get(number)
        if (kind == CONTINUATION) != (self._block_of is not None) or kind == PUSH:
            raise ValueError("a frame is out of place")
        if kind == DATA:
            self._take_data(exchange, flags, body)
        elif kind in (HEADERS, CONTINUATION):
            self._take_headers(number, flags, body)
        elif kind == WINDOW:
            (more,) = WORD.unpack(body)
            if exchange:
                exchange.window += more & NUMBER_MAX
            elif not number:
                self._window += more & NUMBER_MAX
        elif kind == RESET and exchange:
            self._end(exchange, f"the server has reset the call with code {WORD.unpack(body)[0]}")
        elif kind == PING and not flags & ACK:
            self._frame(PING, ACK, 0, body)
        elif kind == SETTINGS and not flags & ACK:
            self._take_settings(body)
        elif kind == GOAWAY:
            last = WORD.unpack_from(body)[0] & NUMBER_MAX
            self.draining = True
            for each in [*self._open.values(), *self._queued]:
                if not 0 < each.number <= last:
                    self._end(each, "the server takes no more calls on this connection")
            self._on_goaway()

    def _take_data(self, exchange: Exchange | None, flags: int, body: bytearray) -> None:
        self._owed += len(body)
        if self._owed >= WINDOW_BYTES:
            self._frame(WINDOW, 0, 0, WORD.pack(self._owed))
            self._owed = 0
        if not exchange:
            return
        exchange.owed += len(body)
        if exchange.owed > WINDOW_BYTES:
            raise ValueError("it has sent more than the window allows")
        exchange.received += unpadded(flags, body)
        exchange.wake()
        if flags & END_STREAM:
            exchange.trailers = {}
            self._end(exchange, reset=not exchange.sent_last)

    def _take_headers(self, number: int, flags: int, body: bytearray) -> None:
        if self._block_of is None:
            self._block_of = number, flags
            body = unpadded(flags, body)[5 if flags & PRIORITY else 0:]
        self._block += body
        if number != self._block_of[0] or len(self._block) > hpack.LIST_BYTES_MAX:
            raise ValueError("its headers are out of place or too large")
        if not flags & END_HEADERS:
            return
        headers, is_last = self._decoder.decode(bytes(self._block)), self._block_of[1] & END_STREAM
        self._block, self._block_of = bytearray(), None
        if exchange := self._open.get(number):
            exchange.headers = exchange.headers or headers
            exchange.wake()
            if is_last:
                exchange.trailers = headers
                self._end(exchange, reset=not exchange.sent_last)

    def _take_settings(self, body: bytearray) -> None:
        self.has_settings = True
        for name, value in SETTING.iter_unpack(body):
            if name == STREAMS_MAX:
                self._streams_max = value
            elif name == FIRST_WINDOW:
                for exchange in self._open.values():
                    exchange.window += value - self._first_window
                self._first_window = value
        self._frame(SETTINGS, ACK, 0, b"")

    def _end(self, exchange: Exchange, broken: str = "", reset: bool = False) -> None:
        exchange.ended, exchange.broken = True, broken
        exchange.unsent.clear()
        self._queued.pop(exchange, None)
        self._sending.pop(exchange, None)
        if self._open.pop(exchange.number, None) and reset:
            self._frame(RESET, 0, exchange.number, WORD.pack(CANCEL))
        exchange.wake()

    def _tick(self) -> None:
        self._timer = self.loop.call_later(TICK_S, self._tick)
        self._silent_ticks = self._silent_ticks + 1 if self._open or self._queued else 0
        if self._silent_ticks >= DEAD_TICKS:
            self.close("the server does not answer pings")
        elif self._silent_ticks == PING_TICKS:
            self._frame(PING, 0, 0, bytes(8))
            self._flush()

    # ---- sending ----

    def _frame(self, kind: int, flags: int, number: int, body: bytes | bytearray) -> None:
        self._output += FRAME.pack(len(body) << 8 | kind, flags, number)
        self._output += body

    def _flush(self) -> None:
        if self.broken or not self._transport:
            return
        while self._queued and len(self._open) < self._streams_max:
            self._start(next(iter(self._queued)))
        if self._sending and not self._paused:
            for exchange in list(self._sending):
                if exchange.number:
                    self._send_data(exchange)
        if self._output and not self._transport.is_closing():
            output, self._output = bytes(self._output), bytearray()
            self._transport.write(output)
        if self.draining and not self._open and not self._queued:
            self.close()

    def _start(self, exchange: Exchange) -> None:
        del self._queued[exchange]
        exchange.number, exchange.window = self._next_number, self._first_window
        self._open[exchange.number] = exchange
        self._next_number += 2
        self.draining |= self._next_number > NUMBER_MAX // 2  # long before the numbers run out
        for at in range(0, len(exchange.head), SENT_FRAME_BYTES):
            end = at + SENT_FRAME_BYTES
            flags = END_HEADERS if end >= len(exchange.head) else 0
            self._frame(CONTINUATION if at else HEADERS, flags, exchange.number,
                        exchange.head[at:end])

    def _send_data(self, exchange: Exchange) -> None:
        unsent = exchange.unsent
        while (size := min(len(unsent), exchange.window, self._window, SENT_FRAME_BYTES)) > 0:
            exchange.sent_last = exchange.is_last and size == len(unsent)
            self._frame(DATA, END_STREAM if exchange.sent_last else 0, exchange.number,
                        unsent[:size])
            del unsent[:size]
            exchange.window -= size
            self._window -= size
        if not unsent:
            del self._sending[exchange]
            exchange.wake()


def unpadded(flags: int, body: bytearray) -> bytearray:
    if not flags & PADDED:
        return body
    if not body or body[0] >= len(body):
        raise ValueError("a frame has more padding than bytes")
    return body[1:len(body) - body[0]]


CONNECTIONS: weakref.WeakSet[Connection] = weakref.WeakSet()


def disown_all() -> None:
    for connection in list(CONNECTIONS):
        connection.disown()
    CONNECTIONS.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=disown_all)
