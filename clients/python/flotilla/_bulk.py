"""The bulk put. It gathers a bounded piece of the rows, sorts it, and writes it in batches.

A batch ends at the bound of its range, if that is known, so it needs no locks. No key is in two
batches of a piece, and a piece is written before the next begins, so the last value wins."""

import asyncio
import bisect
from collections.abc import (AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable, Iterator,
                             Mapping)
from typing import Any

from ._errors import Error, Incomplete, Invalid, Unknown
from ._values import Data, to_bytes
from .v1 import kv_pb2 as kv

PIECE_ROWS, PIECE_BYTES = 100_000, 64 << 20
BATCH_ROWS, BATCH_BYTES = 1000, 1 << 20
WRITES_AT_ONCE = 8
KEY_BYTES_MAX, VALUE_BYTES_MAX = 4096, 1 << 20

Pair = tuple[Data, Data]
Pairs = Iterable[Pair] | Mapping[Any, Data]


def pairs_of(rows: Pairs) -> Iterator[Pair]:
    return iter(rows.items() if isinstance(rows, Mapping) else rows)


def to_pair(row: Pair) -> tuple[bytes, bytes]:
    if not isinstance(row, (tuple, list)) or len(row) != 2:
        raise TypeError("expected a pair of a key and a value")
    key, value = to_bytes(row[0]), to_bytes(row[1])
    if not 1 <= len(key) <= KEY_BYTES_MAX:
        raise Invalid(f"a key has 1 to {KEY_BYTES_MAX:,} bytes, not {len(key):,}")
    if len(value) > VALUE_BYTES_MAX:
        raise Invalid(f"a value has at most {VALUE_BYTES_MAX:,} bytes, not {len(value):,}")
    return key, value


def batches_of(values: dict[bytes, bytes], bounds: list[bytes]) -> list[list[bytes]]:
    """The keys of each, in order. None crosses one of the ascending bounds."""
    batches: list[list[bytes]] = []
    size = rank = 0
    for key in sorted(values):
        if (not batches or len(batches[-1]) == BATCH_ROWS or size >= BATCH_BYTES
                or rank < len(bounds) and key >= bounds[rank]):
            batches.append([])
            size, rank = 0, bisect.bisect_right(bounds, key)
        batches[-1].append(key)
        size += len(key) + len(values[key])
    return batches


class BulkPut:
    """Call `gather` and `write_piece` in turns, until `has_ended`. The blocking client gathers on
    the calling thread, since the rows may come from its other calls."""

    def __init__(self, write: Callable[..., Awaitable[object]],
                 bounds: Callable[[bytes, bytes], Awaitable[list[bytes]]]) -> None:
        self.written = 0
        self.has_ended = False
        self._write, self._bounds = write, bounds
        self._values: dict[bytes, bytes] = {}
        self._count = self._bytes = 0  # of the piece, with superseded rows
        self._bad_row: Exception | None = None

    def gather(self, rows: Iterator[Pair]) -> None:
        try:
            for row in rows:
                if self._fills_piece(row):
                    return
        except Exception as error:  # raised once the rows before it are written
            self._bad_row = error
        self.has_ended = True

    async def gather_async(self, rows: AsyncIterable[Pair]) -> None:
        try:
            async for row in rows:
                if self._fills_piece(row):
                    return
        except Exception as error:  # likewise
            self._bad_row = error
        self.has_ended = True

    def _fills_piece(self, row: Pair) -> bool:
        key, value = to_pair(row)
        self._values[key] = value
        self._count += 1
        self._bytes += len(key) + len(value)
        return self._count == PIECE_ROWS or self._bytes >= PIECE_BYTES

    async def write_piece(self) -> None:
        bounds = await self._bounds(min(self._values, default=b""), max(self._values, default=b""))
        batches = batches_of(self._values, bounds)
        failures: list[Error] = []

        async def write_stripe(stripe: list[list[bytes]]) -> None:
            for keys in stripe:
                if failures:
                    return
                try:
                    await self._write(*(kv.Operation(key=key, put=self._values[key])
                                        for key in keys))
                except Error as error:
                    failures.append(error)

        # The stripes lie far apart, so they reach different ranges.
        length = len(batches) // WRITES_AT_ONCE + 1
        await asyncio.gather(*(write_stripe(batches[first:first + length])
                               for first in range(0, len(batches), length)))
        if failures:
            cause = next((each for each in failures if isinstance(each, Unknown)), failures[0])
            raise Incomplete(f"the first {self.written} rows are written, and perhaps later ones; "
                             f"put the rest again. A batch has failed: {cause}",
                             self.written) from cause
        self.written += self._count
        self._values, self._count, self._bytes = {}, 0, 0
        if self._bad_row is not None:
            raise Incomplete(f"the first {self.written} rows are written, but the next is at "
                             f"fault: {self._bad_row}", self.written) from self._bad_row


async def put_all(bulk: BulkPut, rows: Pairs | AsyncIterable[Pair]) -> int:
    source: AsyncIterator[Pair] | Iterator[Pair]
    source = aiter(rows) if isinstance(rows, AsyncIterable) else pairs_of(rows)
    while not bulk.has_ended:
        if isinstance(source, AsyncIterator):
            await bulk.gather_async(source)
        else:
            bulk.gather(source)
        await bulk.write_piece()
    return bulk.written
