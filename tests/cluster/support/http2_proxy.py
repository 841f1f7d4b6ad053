"""A proxy that speaks HTTP/2 to both sides, and can answer a call itself, with an HTTP status.

It ignores the limits of flow control when it sends, so it is for small messages only."""

import asyncio
import collections
import contextlib
import threading

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.exceptions import H2Error

import cluster


class Side:
    def __init__(self, reader, writer, faces_server):
        self.reader, self.writer = reader, writer
        self.h2 = H2Connection(H2Configuration(faces_server, header_encoding="utf-8"))
        self.h2.initiate_connection()

    def flush(self):
        if (output := self.h2.data_to_send()) and not self.writer.is_closing():
            self.writer.write(output)


class Pair:
    """A client's connection and its own one to the server. A stream has one number on both."""

    def __init__(self, proxy, client, server):
        self.proxy, self.client, self.server = proxy, client, server
        self.hidden = {}  # the status that replaces a stream's answer

    async def pump(self, source, target):
        with contextlib.suppress(OSError, H2Error):
            source.flush()
            while data := await source.reader.read(1 << 16):
                for event in source.h2.receive_data(data):
                    with contextlib.suppress(H2Error, KeyError):  # the other side has no stream
                        self.take(event, source, target)
                source.flush()
                target.flush()
        source.writer.close()
        target.writer.close()

    def take(self, event, source, target):
        number = getattr(event, "stream_id", 0)
        if isinstance(event, events.DataReceived):
            source.h2.acknowledge_received_data(event.flow_controlled_length, number)
        if isinstance(event, events.RequestReceived):
            self.begin(number, event.headers)
        elif source is self.server and number in self.hidden:
            if isinstance(event, events.StreamEnded):
                self.answer(number, self.hidden[number])
        elif isinstance(event, (events.ResponseReceived, events.TrailersReceived)):
            target.h2.send_headers(number, event.headers, bool(event.stream_ended))
        elif isinstance(event, events.DataReceived):
            target.h2.send_data(number, event.data, bool(event.stream_ended))
        elif isinstance(event, events.StreamReset):
            target.h2.reset_stream(number, event.error_code)

    def begin(self, number, headers):
        method = dict(headers)[":path"].rpartition("/")[2]
        self.proxy.calls[method] += 1
        status = self.proxy.status_for(method, self.proxy.calls[method])
        if status and method not in self.proxy.done_anyway:
            self.answer(number, status)
            return
        if status:
            self.hidden[number] = status
        self.server.h2.send_headers(number, headers)

    def answer(self, number, status):
        """An even status has a page, and an odd one has none."""
        h2, has_page = self.client.h2, status % 2 == 0
        h2.send_headers(number, [(":status", str(status)), ("content-type", "text/plain")],
                        not has_page)
        if has_page:
            h2.send_data(number, b"this is the proxy's page\n", True)
        h2.reset_stream(number)  # unless the client has sent all


class Http2Proxy:
    """`status_for` gets a method and the number of its call, from 1, and returns a status or None.
    Calls of the methods `done_anyway` reach the server even then."""

    def __init__(self, server_address, status_for=lambda method, count: None, done_anyway=()):
        self.status_for, self.done_anyway = status_for, done_anyway
        self.calls = collections.Counter()
        self._server = server_address.split(":")
        self._loop = asyncio.new_event_loop()
        port = cluster.free_port()
        self.address = f"127.0.0.1:{port}"
        self._listener = self._loop.run_until_complete(
            asyncio.start_server(self._serve, "127.0.0.1", port))
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._loop.call_soon_threadsafe(self._listener.close)

    async def _serve(self, reader, writer):
        client = Side(reader, writer, False)
        server = Side(*await asyncio.open_connection(*self._server), True)
        pair = Pair(self, client, server)
        await asyncio.gather(pair.pump(client, server), pair.pump(server, client))
