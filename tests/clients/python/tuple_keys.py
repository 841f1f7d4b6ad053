"""Tuple keys: the published examples, and seeded properties. They need no cluster."""

import itertools
import math
import random
import socket
import struct
import unittest
import uuid
from functools import partial

import flotilla
from flotilla._values import to_span
from flotilla.tuples import Float32, pack, prefix, unpack

TYPES = type(None), bytes, str, tuple, int, Float32, float, bool, uuid.UUID


def any_float(dice, layout):
    number = struct.unpack(layout, dice.randbytes(struct.calcsize(layout)))[0]
    if math.isnan(number) or dice.random() < 0.3:
        return dice.choice((0.0, -0.0, 1.0, -1.0, math.inf, -math.inf))
    return number


def any_integer(dice):
    limit = 256 ** dice.choice((0, 1, 2, 7, 8, 9, 16, 254))
    return dice.choice((1, -1)) * dice.choice((limit - 1, limit, dice.randrange(256 * limit)))


def any_tuple(dice, depth=2):
    makers = [lambda: None, lambda: bytes(dice.choices(b"\0\1\xfe\xff", k=dice.randrange(3))),
              lambda: "".join(dice.choices("\0aÿ\uffff😀", k=dice.randrange(3))),
              lambda: any_tuple(dice, depth - 1) if depth else (), lambda: any_integer(dice),
              lambda: Float32(any_float(dice, ">f")), lambda: any_float(dice, ">d"),
              lambda: dice.random() < 0.5, lambda: uuid.UUID(bytes=dice.randbytes(16))]
    return tuple(dice.choice(makers)() for _ in range(dice.randrange(4)))


def rank(element):
    """Compares as the encoding should, and tells 1 from True and 0.0 from -0.0."""
    value = element.value if isinstance(element, Float32) else element
    if isinstance(value, float):
        value = value, math.copysign(1, value)
    elif isinstance(value, tuple):
        value = [rank(each) for each in value]
    return TYPES.index(type(element)), value


class Tuples(unittest.TestCase):
    def setUp(self):
        self.dice = random.Random(70)
        self.tuples = [any_tuple(self.dice) for _ in range(2000)]

    def test_the_published_examples_and_the_edges_of_integers(self):
        for element, key in (
                (b"foo\0bar", b"\x01foo\x00\xffbar\x00"),
                ("F\u00d4O\0bar", b"\x02F\xc3\x94O\x00\xffbar\x00"),
                ((b"foo\0bar", None, ()), b"\x05\x01foo\x00\xffbar\x00\x00\xff\x05\x00\x00"),
                (-5551212, b"\x11\xabK\x93"), (Float32(-42.0), b"\x20\x3d\xd7\xff\xff"),
                (-1, b"\x13\xfe"), (0, b"\x14"), (None, b"\0"), (False, b"\x26"), (True, b"\x27"),
                (1.0, b"\x21\xbf\xf0" + bytes(6)), (uuid.UUID(int=1), b"\x30" + bytes(15) + b"\1"),
                (2**64 - 1, b"\x1c" + b"\xff" * 8), (2**64, b"\x1d\x09\x01" + bytes(8)),
                (1 - 2**64, b"\x0c" + bytes(8)), (-2**64, b"\x0b\xf6\xfe" + b"\xff" * 8)):
            self.assertEqual((pack((element,)), rank(unpack(key))), (key, rank((element,))))

    def test_a_tuple_survives_the_round_trip(self):
        for each in self.tuples:
            self.assertEqual(rank(unpack(pack(each))), rank(each))

    def test_keys_sort_as_their_tuples(self):
        for low, high in itertools.pairwise(sorted(self.tuples, key=rank)):
            self.assertEqual(pack(low) < pack(high), rank(low) < rank(high), (low, high))

    def test_a_prefix_covers_only_the_tuples_that_begin_with_it(self):
        keys = [(pack(each), rank(each[:1])) for each in self.tuples]
        for head in ("a",), ("",), (b"",), ((),), (None,), (255,):
            first, end = to_span(prefix(head), None, None)
            self.assertEqual([key for key, _ in keys if first <= key < end],
                             [key for key, start in keys if start == rank(head)])

    def test_no_step_succeeds_for_a_span_that_it_has_not_looked_at(self):
        # Nothing listens at the client's address, so a call that is sent raises another error.
        span = prefix(("order",))
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        db = self.enterContext(flotilla.Client("%s:%d" % closed.getsockname(), timeout=1))
        for call in (partial(flotilla.delete, span), partial(flotilla.if_absent, span),
                     partial(flotilla.if_version, span, 0), partial(db.delete, span),
                     partial(db.transact, lambda txn: txn.delete(span))):
            with self.subTest(call):
                self.assertRaisesRegex(TypeError, "not a tuple's prefix", call)

    def test_a_tuple_that_is_not_packed_names_the_way_out(self):
        self.assertRaisesRegex(TypeError, r"flotilla.tuples has pack", flotilla.put, ("a", 1), "")

    def test_other_steps_take_a_prefix_for_its_own_key(self):
        for name, *rest in (("put", ""), ("insert", ""), ("add", 1), ("max", 1), ("min", 1),
                            ("if_exists",), ("if_equals", ""), ("if_version", 1)):
            step = getattr(flotilla, name)
            self.assertEqual(step(prefix(("order",)), *rest), step(pack(("order",)), *rest))

    def test_a_damaged_key_is_a_tuple_or_invalid(self):
        invalid = 0
        for each in self.tuples:
            key = bytearray(pack(each) + b"\x14")
            key[self.dice.randrange(len(key))] = self.dice.randrange(0x32)
            try:
                self.assertIsInstance(unpack(key[:self.dice.randint(1, len(key))]), tuple)
            except flotilla.Invalid:
                invalid += 1
        self.assertGreater(invalid, 500)

    def test_what_has_no_encoding_is_refused(self):
        for key in b"\x01a", b"\x02\xc3\0", b"\x05\x14", b"\x16\1", b"\x33", b"\x05" * 4096:
            self.assertRaises(flotilla.Invalid, unpack, key)
        self.assertRaises(flotilla.Invalid, pack, (256**255,))
        for wrong in "acct", ([1],):
            self.assertRaises(TypeError, pack, wrong)


if __name__ == "__main__":
    unittest.main(verbosity=2)
