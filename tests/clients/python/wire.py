"""The Python client's use of HTTP/2, without a server. python_client_test.py runs it."""

import asyncio
import logging
import random
import unittest
import unittest.mock

import hpack
from flotilla import _http2 as http2
from flotilla._link import CONNECTIONS_MAX, Code, Failure, Link, Stream
from hyperframe.frame import (DataFrame, Frame, GoAwayFrame, HeadersFrame, PingFrame,
                              RstStreamFrame, SettingsFrame, WindowUpdateFrame)


def headers(number, fields, *flags):
    block = hpack.Encoder().encode([(*field, True) for field in fields.items()])
    return HeadersFrame(number, block, flags=["END_HEADERS", *flags]).serialize()


def answer(number, message):
    return (headers(number, {":status": "200"})
            + DataFrame(number, len(message).to_bytes(5) + message).serialize()
            + headers(number, {"grpc-status": "0"}, "END_STREAM"))


class Frames(unittest.IsolatedAsyncioTestCase):
    def connect(self, settings=None):
        asyncio.get_running_loop().set_debug(False)
        self.written, self.left = bytearray(), []
        self.link = Link("server:1", "", lambda: self.left.append(True))
        self.link.connection.connection_made(unittest.mock.NonCallableMock(
            ["write", "is_closing", "abort"], write=self.written.extend, is_closing=bool))
        self.feed = self.link.connection.data_received
        self.feed(SettingsFrame(0, settings).serialize())
        self.written.clear()

    def sent(self, kind):
        """Each such frame since the last look."""
        found = []
        while self.written:
            frame, size = Frame.parse_frame_header(memoryview(bytes(self.written[:9])))
            frame.parse_body(memoryview(bytes(self.written[9:9 + size])))
            found.append(frame)
            del self.written[:9 + size]
        return [frame for frame in found if isinstance(frame, kind)]

    def sent_sizes(self):
        return [(frame.stream_id, len(frame.data)) for frame in self.sent(DataFrame)]

    async def test_a_refusal_in_the_middle_of_a_request_ends_only_that_call(self):
        self.connect()
        refused, other = Stream(self.link, "/m", bytes(1 << 20)), Stream(self.link, "/m", b"")
        self.feed(headers(1, {":status": "200", "grpc-status": "8", "grpc-message": "full ",
                              "flotilla-reason": "NOT_WRITTEN"}, "END_STREAM")
                  + RstStreamFrame(1).serialize() + WindowUpdateFrame(0, 100).serialize())
        with self.assertRaises(Failure) as caught:
            await refused.only_answer(1)
        self.assertFalse(caught.exception.in_doubt)
        self.feed(answer(3, b"done"))
        self.assertEqual(await other.only_answer(1), b"done")

    async def test_the_late_answer_of_a_cancelled_call_harms_no_other(self):
        self.connect()
        Stream(self.link, "/m", b"").close()
        other = Stream(self.link, "/m", b"")
        self.feed(answer(1, b"late") + answer(3, b"done"))
        self.assertEqual(await other.only_answer(1), b"done")

    async def test_a_debug_log_shows_no_token(self):
        self.connect()
        self.link.token = "secret"
        with self.assertNoLogs(level=logging.DEBUG):
            Stream(self.link, "/m", b"")

    async def test_tls_must_have_agreed_on_http2(self):
        self.connect()
        transport = unittest.mock.Mock()
        transport.get_extra_info().selected_alpn_protocol.return_value = None
        with unittest.mock.patch.object(asyncio.get_running_loop(), "create_connection",
                                        return_value=(transport, None)):
            with self.assertRaisesRegex(OSError, "ALPN"):
                await self.link.open("127.0.0.1", "server", 1, unittest.mock.Mock())

    async def test_a_damaged_answer_is_an_answer_or_a_failure(self):
        chance, failed = random.Random(1), 0
        for _ in range(500):
            self.connect()
            stream, data = Stream(self.link, "/m", b""), bytearray(answer(1, b"hello"))
            data[chance.randrange(len(data))] = chance.choice([chance.randrange(10), 0x80, 0xff])
            self.feed(data)
            self.link.close()
            try:
                await stream.only_answer(1)
            except Failure as failure:
                self.assertTrue(failure.in_doubt or failure.is_final)
                failed += 1
        self.assertTrue(0 < failed < 500)

    async def test_it_keeps_to_the_limits_of_the_server(self):
        self.connect({SettingsFrame.INITIAL_WINDOW_SIZE: 10,
                      SettingsFrame.MAX_CONCURRENT_STREAMS: 1})
        Stream(self.link, "/m", bytes(20)), Stream(self.link, "/m", b"")
        self.assertEqual(self.sent_sizes(), [(1, 10)])
        self.feed(WindowUpdateFrame(1, 100).serialize())
        self.assertEqual(self.sent_sizes(), [(1, 15)])
        self.feed(answer(1, b""))
        self.assertEqual(self.sent_sizes(), [(3, 5)])

    async def test_it_opens_a_bounded_number_of_connections_for_more_streams(self):
        self.connect({SettingsFrame.MAX_CONCURRENT_STREAMS: 2})
        self.link._dial = dial = unittest.mock.AsyncMock()
        for calls, spares in (2, 0), (3, 2), (100, CONNECTIONS_MAX - 1):
            streams = [Stream(self.link, "/m", b"") for _ in range(calls)]
            await asyncio.sleep(0)
            self.assertEqual(dial.call_count, spares)
        self.link.close()
        self.assertTrue(all(stream.has_ended() for stream in streams))

    async def test_a_stream_that_nobody_reads_gets_no_more_room(self):
        self.connect()
        stream, size = Stream(self.link, "/m", b""), (16 << 10) - 5
        self.feed(headers(1, {":status": "200"}))
        self.feed(DataFrame(1, size.to_bytes(5) + bytes(size)).serialize() * 128)
        for _ in range(128):
            await stream.receive()
        self.assertEqual(self.sent(WindowUpdateFrame), [])
        with self.assertRaises(Failure):
            await stream.receive(0)
        self.assertEqual([(frame.stream_id, frame.window_increment)
                          for frame in self.sent(WindowUpdateFrame)], [(1, 2 << 20)])

    async def test_goaway_lets_the_calls_finish_that_the_server_took(self):
        self.connect()
        taken, late = Stream(self.link, "/m", b""), Stream(self.link, "/m", b"")
        self.feed(PingFrame(0, b"1" * 8).serialize() + GoAwayFrame(0, http2.NUMBER_MAX).serialize()
                  + PingFrame(0, b"2" * 8).serialize())
        self.assertEqual([ping.opaque_data for ping in self.sent(PingFrame)], [b"1" * 8, b"2" * 8])
        self.assertFalse(late.has_ended())
        self.feed(GoAwayFrame(0, 1).serialize())
        self.assertEqual((self.left, self.link.is_usable()), ([True], False))
        with self.assertRaises(Failure) as caught:
            await late.only_answer(1)
        self.assertIs(caught.exception.code, Code.UNAVAILABLE)
        self.feed(answer(1, b"done"))
        self.assertEqual(await taken.only_answer(1), b"done")
        self.assertTrue(self.link.connection.broken)

    async def test_a_server_that_answers_no_ping_is_given_up(self):
        self.enterContext(unittest.mock.patch.object(http2, "TICK_S", 0.001))
        self.connect()
        with self.assertRaisesRegex(Failure, "pings"):
            await Stream(self.link, "/m", b"").receive(10)
        self.assertEqual(len(self.sent(PingFrame)), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
