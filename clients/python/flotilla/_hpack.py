"""The headers of HTTP/2 (RFC 7541). Bad input raises ValueError."""

import collections
from collections.abc import Iterable

Header = tuple[str, str]
TABLE_BYTES_MAX = 4096  # the protocol's default, which this client never changes
LIST_BYTES_MAX = 1 << 20
ENTRY_BYTES = 32  # that each header counts beside its name and value

# Appendix A.
STATIC: list[Header] = [
    (":authority", ""), (":method", "GET"), (":method", "POST"), (":path", "/"),
    (":path", "/index.html"), (":scheme", "http"), (":scheme", "https"),
    *((":status", status) for status in "200 204 206 304 400 404 500".split()),
    ("accept-charset", ""), ("accept-encoding", "gzip, deflate"),
    *((name, "") for name in """
      accept-language accept-ranges accept access-control-allow-origin age allow authorization
      cache-control content-disposition content-encoding content-language content-length
      content-location content-range content-type cookie date etag expect expires from host if-match
      if-modified-since if-none-match if-range if-unmodified-since last-modified link location
      max-forwards proxy-authenticate proxy-authorization range referer refresh retry-after server
      set-cookie strict-transport-security transfer-encoding user-agent vary via
      www-authenticate""".split())]

# Appendix B. The code is canonical, so it follows from the number of bits of each byte.
BYTES_BY_BITS = {
    5: b"012aceiost", 6: b" %-./3456789=A_bdfghlmnpru", 7: b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
    8: b"&*,;XZ", 10: b'!"()?', 11: b"'+|", 12: b"#>", 13: b"\0$@[]~", 14: b"^}", 15: b"<`{",
    **{bits: bytes.fromhex(digits) for bits, digits in {
        19: "5cc3d0", 20: "808283a2b8c2e0e2", 21: "99a1a7acb0b1b3d1d8d9e3e5e6",
        22: "8184858688929a9ca0a3a4a9aaadb2b5b9babbbdbec4c6e4e8e9",
        23: "0187898a8b8c8d8f93959697989b9d9ea5a6a8aeafb4b6b7bcbfc5e7ef",
        24: "098e9091949fabced7e1eced", 25: "c7cfeaeb", 26: "c0c1c8c9cacdd2d5dadbeef0f2f3ff",
        27: "cbccd3d4d6dddedff1f4f5f6f7f8fafbfcfdfe",
        28: "020304050607080b0c0e0f1011121314151718191a1b1c1d1e1f7fdcf9", 30: "0a0d16"}.items()}}


def huffman_codes() -> dict[int, int]:
    """The byte of each code. A code has a 1 in front, which marks its length."""
    codes, code = {}, 1
    for bits in range(1, 31):
        code <<= 1
        for byte in BYTES_BY_BITS.get(bits, b""):
            codes[code] = byte
            code += 1
    return codes


HUFFMAN = huffman_codes()


def expand(data: bytes) -> bytes:
    plain, code = bytearray(), 1
    for byte in data:
        for shift in range(7, -1, -1):
            code = code << 1 | byte >> shift & 1
            if code in HUFFMAN:
                plain.append(HUFFMAN[code])
                code = 1
        if code >> 30:
            raise ValueError("a header has an invalid Huffman code")
    if code > 0xff or code & (code + 1):
        raise ValueError("a header has invalid padding")
    return bytes(plain)


def encode(headers: Iterable[Header]) -> bytes:
    """As literals that no table may keep, since one of them is a token."""
    block = bytearray()
    for header in headers:
        block.append(0x10)
        for text in map(str.encode, header):
            block.append(min(len(text), 127))
            if (rest := len(text) - 127) >= 0:
                while rest >= 128:
                    block.append(rest & 127 | 128)
                    rest >>= 7
                block.append(rest)
            block += text
    return bytes(block)


def read_number(block: bytes, at: int, mask: int) -> tuple[int, int]:
    """The number, and the place behind it."""
    if at < len(block):
        number = block[at] & mask
        if number < mask:
            return number, at + 1
        for count, byte in enumerate(block[at + 1:at + 6]):
            number += (byte & 127) << 7 * count
            if byte < 128:
                return number, at + count + 2
    raise ValueError("a number in a header is cut off or too large")


def read_text(block: bytes, at: int) -> tuple[str, int]:
    size, start = read_number(block, at, 127)
    data = block[start:start + size]
    if len(data) < size:
        raise ValueError("a header is cut off")
    return (expand(data) if block[at] & 128 else data).decode("latin-1"), start + size


def size_of(header: Header) -> int:
    return len(header[0]) + len(header[1]) + ENTRY_BYTES


class Decoder:
    """It must see every block of its connection, in order."""

    def __init__(self) -> None:
        self._table: collections.deque[Header] = collections.deque()  # the newest is first
        self._bytes, self._bytes_max = 0, TABLE_BYTES_MAX

    def decode(self, block: bytes) -> dict[str, str]:
        headers, at, total = {}, 0, 0
        while at < len(block):
            kind = block[at]
            if kind & 0xe0 == 0x20:
                self._bytes_max, at = read_number(block, at, 31)
                if self._bytes_max > TABLE_BYTES_MAX:
                    raise ValueError("the table of headers is too large")
                self._evict()
                continue
            if kind & 0x80:
                index, at = read_number(block, at, 127)
                name, value = self._find(index)
            else:
                index, at = read_number(block, at, 63 if kind & 0x40 else 15)
                name, at = (self._find(index)[0], at) if index else read_text(block, at)
                value, at = read_text(block, at)
                if kind & 0x40:
                    self._table.appendleft((name, value))
                    self._bytes += size_of((name, value))
                    self._evict()
            headers[name] = value
            total += size_of((name, value))
            if total > LIST_BYTES_MAX:
                raise ValueError("the headers are too large")
        return headers

    def _find(self, index: int) -> Header:
        if not 0 < index <= len(STATIC) + len(self._table):
            raise ValueError(f"no header has the index {index}")
        return STATIC[index - 1] if index <= len(STATIC) else self._table[index - len(STATIC) - 1]

    def _evict(self) -> None:
        while self._bytes > self._bytes_max:
            self._bytes -= size_of(self._table.pop())
