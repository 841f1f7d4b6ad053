"""The bulk put. It gathers a bounded piece of the rows, sorts it, and writes it in batches.

A batch ends at the bound of its range, if that is known, so it needs no locks. No key is in two
batches of a piece, and a piece is written before the next begins, so the last value wins.
A piece that does not fill in time is written as it is, so a slow source's rows are not held up."""

import asyncio
import bisect
import math
import time
from collections.abc import (AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable, Iterator,
                             Mapping)
from typing import Any

from ._errors import Error, Incomplete, Invalid, Unknown
from ._values import Data, Event, Row, to_bytes, to_deadline_ms
from ._writes import to_ttl_ms
from .v1 import kv_pb2 as kv

PIECE_ROWS, PIECE_BYTES = 100_000, 64 << 20
PIECE_WAIT_S = 1.0
BATCH_ROWS, BATCH_BYTES = 1000, 1 << 20  # others' writes to the range wait while one is applied
LOAD_ROWS, LOAD_BYTES = 8000, 4 << 20  # for an empty span, where a server takes it in as a table
WRITES_AT_ONCE = 8
KEY_BYTES_MAX, VALUE_BYTES_MAX = 4096, 1 << 20

Item = tuple[Data, Data] | Row
Items = Iterable[Item] | Mapping[Any, Data]
Put = tuple[bytes, bytes, int]  # a key, its value, and its deadline in milliseconds or 0


def items_of(rows: Items) -> Iterator[Item]:
    return iter(rows.items() if isinstance(rows, Mapping) else rows)


def to_put(row: Item) -> Put:
    if isinstance(row, (tuple, list)) and len(row) == 2:
        key, value, deadline_ms = to_bytes(row[0]), to_bytes(row[1]), 0
    elif isinstance(row, Event) and row.deleted:
        raise Invalid("a bulk put cannot delete a key; leave out the events of deletions")
    elif isinstance(row, Row):
        key, value = to_bytes(row.key), to_bytes(row.value)
        deadline_ms = 0 if row.expires_at is None else to_deadline_ms(row.expires_at)
    else:
        raise TypeError("expected a pair of a key and a value, or a Row")
    if not 1 <= len(key) <= KEY_BYTES_MAX:
        raise Invalid(f"a key has 1 to {KEY_BYTES_MAX:,} bytes, not {len(key):,}")
    if len(value) > VALUE_BYTES_MAX:
        raise Invalid(f"a value has at most {VALUE_BYTES_MAX:,} bytes, not {len(value):,}")
    return key, value, deadline_ms


def exceeds_a_batch(values: dict[bytes, bytes]) -> bool:
    return len(values) > BATCH_ROWS or len(values) > 1 and sum(
        len(key) + len(value) for key, value in values.items()) > BATCH_BYTES


def batches_of(values: dict[bytes, bytes], bounds: list[bytes], is_load: bool) -> list[list[bytes]]:
    """The keys of each, in order. None crosses one of the ascending bounds."""
    batches: list[list[bytes]] = []
    rows_max, bytes_max = (LOAD_ROWS, LOAD_BYTES) if is_load else (BATCH_ROWS, BATCH_BYTES)
    size = rank = 0
    for key in sorted(values):
        if (not batches or len(batches[-1]) == rows_max or size >= bytes_max
                or rank < len(bounds) and key >= bounds[rank]):
            batches.append([])
            size, rank = 0, bisect.bisect_right(bounds, key)
        batches[-1].append(key)
        size += len(key) + len(values[key])
    return batches


class BulkPut:
    """Call `gather` and `write_piece` in turns, until `has_ended`. Between `start_timer` and
    `stop_timer`, a task also writes the rows that become due while `gather` waits for the source.

    The blocking client gathers on the calling thread, since the rows may come from its other calls.
    All else runs on the loop. The two threads need no lock: gathering only appends to `_rows`,
    writing only removes from the front, and each counter has one writer."""

    def __init__(self, write: Callable[..., Awaitable[object]],
                 bounds: Callable[[bytes, bytes], Awaitable[list[bytes]]],
                 takes_load: Callable[[bytes, bytes], Awaitable[bool]], ttl: float | None) -> None:
        self._ttl_ms = 0 if ttl is None else to_ttl_ms(ttl)
        if 0 < self._ttl_ms < 1000:  # a batch that is refused would make the call Incomplete
            raise Invalid(f"a time to live is at least 1 second, not {ttl}")
        self.written = 0
        self.has_ended = False
        self._write, self._bounds, self._takes_load = write, bounds, takes_load
        self._rows: list[Put] = []  # of the piece, with superseded ones
        self._gathered_bytes = self._removed_bytes = 0  # of all pieces so far
        # This stays in the past while the timer writes, so that gathering stops at the next row.
        self._due_s = time.monotonic() + PIECE_WAIT_S
        self._writing = asyncio.Lock()
        self._timer: asyncio.Task[None] | None = None
        self._bad_row: Exception | None = None
        self._failure: Exception | None = None  # of a piece; no later piece is written

    def start_timer(self) -> None:
        self._timer = asyncio.create_task(self._write_when_due())

    def stop_timer(self) -> None:
        if self._timer:
            self._timer.cancel()

    def gather(self, rows: Iterator[Item]) -> None:
        try:
            for row in rows:
                self._add(row)
                if self._is_ready():
                    return
        except Exception as error:  # raised once the rows before it are written
            self._bad_row = error
        self.has_ended = True

    async def gather_async(self, rows: AsyncIterable[Item]) -> None:
        try:
            async for row in rows:
                self._add(row)
                if self._is_ready():
                    return
        except Exception as error:  # likewise
            self._bad_row = error
        self.has_ended = True

    async def write_piece(self) -> None:
        await self._write_if_ready()
        if self._failure is not None:
            raise self._failure
        if self._bad_row is not None:
            raise Incomplete(f"the first {self.written} rows are written, but the next is at "
                             f"fault: {self._bad_row}", self.written) from self._bad_row

    def _add(self, row: Item) -> None:
        key, value, _ = put = to_put(row)
        self._rows.append(put)
        self._gathered_bytes += len(key) + len(value)

    def _is_ready(self) -> bool:
        return (len(self._rows) >= PIECE_ROWS or time.monotonic() >= self._due_s
                or self._gathered_bytes - self._removed_bytes >= PIECE_BYTES)

    async def _write_when_due(self) -> None:
        while self._failure is None:
            await asyncio.sleep(self._due_s - time.monotonic())
            await self._write_if_ready()

    async def _write_if_ready(self) -> None:
        async with self._writing:
            if self._failure is not None or not (self.has_ended or self._is_ready()):
                return
            rows = self._rows.copy()
            del self._rows[:len(rows)]
            self._removed_bytes += sum(len(key) + len(value) for key, value, _ in rows)
            try:
                if rows:
                    await self._write_rows(rows)
            except Exception as error:  # the timer has no caller, so `write_piece` raises it
                self._failure = error
                return
            self.written += len(rows)
            self._due_s = time.monotonic() + PIECE_WAIT_S

    async def _write_rows(self, rows: list[Put]) -> None:
        values = {key: value for key, value, _ in rows}
        deadlines_ms = {key: deadline_ms for key, _, deadline_ms in rows}
        least, greatest = min(values), max(values)
        is_load = exceeds_a_batch(values) and await self._takes_load(least, greatest)
        batches = batches_of(values, await self._bounds(least, greatest), is_load)
        failures: list[Error] = []

        def operation_of(key: bytes) -> kv.Operation:
            operation = kv.Operation(key=key, put=values[key])
            if deadlines_ms[key]:
                operation.expires_at_ms = deadlines_ms[key]
            elif self._ttl_ms:
                operation.ttl_ms = self._ttl_ms
            return operation

        async def write_stripe(stripe: list[list[bytes]]) -> None:
            for keys in stripe:
                if failures:
                    return
                try:
                    await self._write(*map(operation_of, keys))
                except Error as error:
                    failures.append(error)

        # The stripes lie far apart, so they reach different ranges.
        length = math.ceil(len(batches) / WRITES_AT_ONCE)
        await asyncio.gather(*(write_stripe(batches[first:first + length])
                               for first in range(0, len(batches), length)))
        if failures:
            cause = next((each for each in failures if isinstance(each, Unknown)), failures[0])
            raise Incomplete(f"the first {self.written} rows are written, and perhaps later ones; "
                             f"put the rest again. A batch has failed: {cause}",
                             self.written) from cause


async def put_all(bulk: BulkPut, rows: Items | AsyncIterable[Item]) -> int:
    source: AsyncIterator[Item] | Iterator[Item]
    source = aiter(rows) if isinstance(rows, AsyncIterable) else items_of(rows)
    bulk.start_timer()
    try:
        while not bulk.has_ended:
            if isinstance(source, AsyncIterator):
                await bulk.gather_async(source)
            else:
                bulk.gather(source)
            await bulk.write_piece()
    finally:
        bulk.stop_timer()
    return bulk.written
