"""Keys made of tuples, in FoundationDB's tuple encoding. They sort element by element.

Elements of different types sort in this order: None, bytes, str, tuple, int, Float32, float, bool,
UUID. So 2 comes before 1.0."""

import dataclasses
import struct
import uuid
from typing import Any

from ._errors import Invalid
from ._values import TuplePrefix

__all__ = ["Float32", "pack", "prefix", "unpack"]

# The first byte of each element. An integer of up to 8 bytes has ZERO plus or minus their number.
NULL, BYTES, TEXT, NESTED = 0x00, 0x01, 0x02, 0x05
LONG_NEGATIVE, ZERO, LONG_POSITIVE = 0x0b, 0x14, 0x1d
FLOAT, DOUBLE, FALSE, TRUE, UUID = 0x20, 0x21, 0x26, 0x27, 0x30
END, ESCAPED_ZERO = b"\0", b"\0\xff"
DEPTH_MAX = 100


@dataclasses.dataclass(frozen=True, slots=True)
class Float32:
    """A number that is rounded to 32 bits when it is packed. A plain float has 64."""

    value: float


def pack(elements: tuple[Any, ...]) -> bytes:
    """The key of a tuple."""
    if not isinstance(elements, tuple):
        raise TypeError(f"expected a tuple such as ('acct',), not {type(elements).__name__}")
    return b"".join(_encode(element, 0) for element in elements)


def unpack(key: bytes) -> tuple[Any, ...]:
    """The tuple of a key. Raises Invalid if the key is not a packed tuple."""
    if not isinstance(key, (bytes, bytearray, memoryview)):
        raise TypeError(f"expected a key as bytes, not {type(key).__name__}")
    reader, elements = _Reader(bytes(key)), []
    while reader.at < len(reader.key):
        elements.append(reader.element(0))
    return tuple(elements)


def prefix(elements: tuple[Any, ...]) -> bytes:
    """For `scan`, `watch`, `delete_span` and `if_unchanged`: this tuple and all that begin with its
    elements. The bytes of `pack(("a",))` would cover ("a\\0b",) too. `delete` and `if_absent`
    raise TypeError for it."""
    return TuplePrefix(pack(elements))


def _encode(element: object, depth: int) -> bytes:
    match element:
        case None:
            return ESCAPED_ZERO if depth else bytes([NULL])
        case bool():
            return bytes([TRUE if element else FALSE])
        case bytes() | bytearray() | memoryview():
            return bytes([BYTES]) + bytes(element).replace(END, ESCAPED_ZERO) + END
        case str():
            return bytes([TEXT]) + element.encode().replace(END, ESCAPED_ZERO) + END
        case int():
            return _encode_integer(element)
        case Float32():
            return bytes([FLOAT]) + _sortable(struct.pack(">f", element.value))
        case float():
            return bytes([DOUBLE]) + _sortable(struct.pack(">d", element))
        case uuid.UUID():
            return bytes([UUID]) + element.bytes
        case tuple():
            if depth == DEPTH_MAX:
                raise Invalid(f"tuples nest at most {DEPTH_MAX} deep")
            return bytes([NESTED]) + b"".join(_encode(each, depth + 1) for each in element) + END
    raise TypeError(f"a tuple key cannot hold a {type(element).__name__}; use None, bytes, str, "
                    "tuple, int, Float32, float, bool or UUID")


def _encode_integer(number: int) -> bytes:
    size = (number.bit_length() + 7) // 8
    if size > 255:
        raise Invalid(f"an integer in a tuple key has at most 255 bytes, not {size}")
    digits = abs(number).to_bytes(size)
    if number >= 0:
        return bytes([ZERO + size] if size <= 8 else [LONG_POSITIVE, size]) + digits
    return bytes([ZERO - size] if size <= 8 else [LONG_NEGATIVE, size ^ 0xff]) + _inverted(digits)


def _inverted(data: bytes) -> bytes:
    return bytes(byte ^ 0xff for byte in data)


def _other_sign(data: bytes) -> bytes:
    return bytes([data[0] ^ 0x80]) + data[1:]


def _sortable(ieee: bytes) -> bytes:
    return _inverted(ieee) if ieee[0] & 0x80 else _other_sign(ieee)


def _ieee(sortable: bytes) -> bytes:
    return _other_sign(sortable) if sortable[0] & 0x80 else _inverted(sortable)


class _Reader:
    def __init__(self, key: bytes) -> None:
        self.key, self.at = key, 0

    def element(self, depth: int) -> object:
        code = self._take(1)[0]
        if code == NULL:
            return None
        if code == BYTES:
            return self._string()
        if code == TEXT:
            try:
                return self._string().decode()
            except UnicodeDecodeError:
                raise self._malformed("a text is not UTF-8") from None
        if code == NESTED:
            return self._nested(depth + 1)
        if LONG_NEGATIVE <= code < ZERO:
            size = self._take(1)[0] ^ 0xff if code == LONG_NEGATIVE else ZERO - code
            return -int.from_bytes(_inverted(self._take(size)))
        if ZERO <= code <= LONG_POSITIVE:
            size = self._take(1)[0] if code == LONG_POSITIVE else code - ZERO
            return int.from_bytes(self._take(size))
        if code == FLOAT:
            return Float32(*struct.unpack(">f", _ieee(self._take(4))))
        if code == DOUBLE:
            return struct.unpack(">d", _ieee(self._take(8)))[0]
        if code in (FALSE, TRUE):
            return code == TRUE
        if code == UUID:
            return uuid.UUID(bytes=self._take(16))
        raise self._malformed(f"the type {code:#04x} is unknown")

    def _nested(self, depth: int) -> tuple[object, ...]:
        if depth > DEPTH_MAX:
            raise self._malformed(f"tuples nest at most {DEPTH_MAX} deep")
        elements: list[object] = []
        while True:
            if self._skip(ESCAPED_ZERO):
                elements.append(None)
            elif self._skip(END):
                return tuple(elements)
            else:
                elements.append(self.element(depth))

    def _string(self) -> bytes:
        data = bytearray()
        while True:
            if self._skip(ESCAPED_ZERO):
                data.append(0)
            elif self._skip(END):
                return bytes(data)
            else:
                data += self._take(1)

    def _skip(self, expected: bytes) -> bool:
        found = self.key.startswith(expected, self.at)
        if found:
            self.at += len(expected)
        return found

    def _take(self, size: int) -> bytes:
        if self.at + size > len(self.key):
            raise self._malformed("it ends inside an element")
        self.at += size
        return self.key[self.at - size:self.at]

    def _malformed(self, why: str) -> Invalid:
        return Invalid(f"the key {self.key!r} is not a packed tuple: {why}")
