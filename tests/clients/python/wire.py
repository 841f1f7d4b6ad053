"""The Python client's own HTTP/2, without a server. python_client_test.py runs it."""

import asyncio
import random
import unittest
import unittest.mock

from flotilla import _hpack as hpack
from flotilla import _http2 as http2
from flotilla._link import Code, Failure, Link, Stream

OK = hpack.encode([(":status", "200")])
DONE = hpack.encode([("grpc-status", "0")])


def frame(kind, flags, number, body=b""):
    return http2.FRAME.pack(len(body) << 8 | kind, flags, number) + body


def setting(name, value):
    return frame(http2.SETTINGS, 0, 0, http2.SETTING.pack(name, value))


def answer(number, message):
    """With padding, and with headers in two frames."""
    return (frame(http2.HEADERS, 0, number, OK[:3])
            + frame(http2.CONTINUATION, http2.END_HEADERS, number, OK[3:])
            + frame(http2.DATA, http2.PADDED, number,
                    b"\2\0" + len(message).to_bytes(4) + message + b"\0\0")
            + frame(http2.HEADERS, http2.END_HEADERS | http2.END_STREAM, number, DONE))


class Headers(unittest.TestCase):
    def test_the_responses_of_rfc_7541_appendix_c6(self):
        decoder = hpack.Decoder()
        first = decoder.decode(bytes.fromhex(
            "3fe101488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad"
            "171863c78f0b97c8e9ae82ae43d3"))
        self.assertEqual(first, {":status": "302", "cache-control": "private",
                                 "date": "Mon, 21 Oct 2013 20:13:21 GMT",
                                 "location": "https://www.example.com"})
        self.assertEqual(decoder.decode(bytes.fromhex("4883640effc1c0bf")),
                         {**first, ":status": "307"})
        self.assertRaises(ValueError, decoder.decode, b"\xc2")  # it was evicted

    def test_the_tables_are_complete(self):
        self.assertEqual(len(hpack.STATIC), 61)
        self.assertEqual(sorted(hpack.HUFFMAN.values()), list(range(256)))
        self.assertEqual(max(hpack.HUFFMAN), 2**31 - 2)  # only the code of the end is left

    def test_what_is_encoded_is_decoded(self):
        headers = {f"name-{size}": "v" * size for size in (*range(300), 16510, 16511)}
        self.assertEqual(hpack.Decoder().decode(hpack.encode(headers.items())), headers)

    def test_noise_is_headers_or_a_value_error(self):
        chance, refused = random.Random(1), 0
        for _ in range(5000):
            try:
                hpack.Decoder().decode(chance.randbytes(chance.randrange(12)))
            except ValueError:
                refused += 1
        self.assertTrue(0 < refused < 5000)


class Frames(unittest.IsolatedAsyncioTestCase):
    def connect(self, greeting=frame(http2.SETTINGS, 0, 0)):
        asyncio.get_running_loop().set_debug(False)
        self.written, self.left = bytearray(), []
        self.link = Link("server:1", "", lambda: self.left.append(True))
        self.link.connection.connection_made(unittest.mock.NonCallableMock(
            ["write", "is_closing", "abort"], write=self.written.extend, is_closing=bool))
        self.feed = self.link.connection.data_received
        self.feed(greeting)
        self.written.clear()

    def sent(self, kind):
        """The stream and body of each such frame since the last look."""
        found = []
        while self.written:
            word, _, number = http2.FRAME.unpack_from(self.written)
            end = http2.FRAME.size + (word >> 8)
            if word & 255 == kind:
                found.append((number, bytes(self.written[http2.FRAME.size:end])))
            del self.written[:end]
        return found

    async def test_an_answer_may_come_byte_by_byte(self):
        self.connect()
        stream = Stream(self.link, "/m", b"")
        for byte in answer(1, b"hello"):
            self.feed(bytes([byte]))
        self.assertEqual(await stream.only_answer(1), b"hello")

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
        self.connect(setting(http2.FIRST_WINDOW, 10) + setting(http2.STREAMS_MAX, 1))
        Stream(self.link, "/m", bytes(20)), Stream(self.link, "/m", b"")
        self.assertEqual([(n, len(body)) for n, body in self.sent(http2.DATA)], [(1, 10)])
        self.feed(frame(http2.WINDOW, 0, 1, http2.WORD.pack(100)))
        self.assertEqual([(n, len(body)) for n, body in self.sent(http2.DATA)], [(1, 15)])
        self.feed(answer(1, b""))
        self.assertEqual(self.sent(http2.DATA), [(3, bytes(5))])

    async def test_a_stream_that_nobody_reads_gets_no_more_room(self):
        self.connect()
        stream, size = Stream(self.link, "/m", b""), http2.FRAME_BYTES_MAX - 5
        self.feed(frame(http2.HEADERS, http2.END_HEADERS, 1, OK))
        self.feed(frame(http2.DATA, 0, 1, size.to_bytes(5) + bytes(size)) * 2)
        for _ in range(2):
            await stream.receive()
        self.assertEqual(self.sent(http2.WINDOW), [])
        with self.assertRaises(Failure):
            await stream.receive(0)
        self.assertEqual(self.sent(http2.WINDOW), [(1, http2.WORD.pack(2 << 20))])

    async def test_goaway_lets_the_calls_finish_that_the_server_took(self):
        self.connect()
        taken, late = Stream(self.link, "/m", b""), Stream(self.link, "/m", b"")
        self.feed(frame(http2.GOAWAY, 0, 0, http2.WORD.pack(1) + bytes(4)))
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
        self.assertEqual(len(self.sent(http2.PING)), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
