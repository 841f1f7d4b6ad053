"""Reads that may take several requests, for clients and transactions alike."""

import collections
from collections.abc import Awaitable, Callable, Iterable
from typing import Literal

from ._errors import Invalid
from ._values import Data, Row, deadline_of, to_bytes
from .v1 import kv_pb2 as kv

Mode = Literal["linearizable", "follower", "read_index", "snapshot", "stale"]
MODES = {"linearizable": kv.READ_MODE_LINEARIZABLE, "follower": kv.READ_MODE_FOLLOWER,
         "read_index": kv.READ_MODE_READ_INDEX, "snapshot": kv.READ_MODE_SNAPSHOT,
         "stale": kv.READ_MODE_STALE}
PAGE_ROWS = 1000
SET_KEY, SET_VALUE, SET_VERSION, SET_EXPIRES_AT = (
    vars(Row)[name].__set__ for name in ("key", "value", "version", "expires_at"))


def to_mode(mode: Mode) -> "kv.ReadMode":
    if mode not in MODES:
        raise Invalid(f"the mode {mode!r} is not one of {', '.join(MODES)}")
    return MODES[mode]


def new_row(key: bytes, found: kv.GetResponse | kv.Row) -> Row:
    """It fills the slots itself, because the constructor of a frozen dataclass is much slower."""
    row, deadline_ms = object.__new__(Row), found.expires_at_ms
    SET_KEY(row, key)
    SET_VALUE(row, found.value)
    SET_VERSION(row, found.version)
    SET_EXPIRES_AT(row, deadline_of(deadline_ms) if deadline_ms else None)
    return row


def row_of(key: bytes, answer: kv.GetResponse) -> Row | None:
    return new_row(key, answer) if answer.found else None


async def get_all(keys: Iterable[Data],
                  ask: Callable[[list[bytes], int], Awaitable[kv.PipeReply]]) -> list[Row | None]:
    """`ask` takes the remaining keys, and the version at which the first ones were read."""
    if isinstance(keys, (str, bytes, bytearray, memoryview)):
        raise TypeError("expected a list of keys; use get() for one key")
    wanted, as_of = [to_bytes(key) for key in keys], 0
    rows: list[Row | None] = []
    while rest := wanted[len(rows):]:
        answer = (await ask(rest, as_of)).batch_get
        rows += map(row_of, rest, answer.results)
        as_of = answer.as_of
    return rows


def skip_past(request: kv.ScanRequest, key: bytes) -> bool:
    """False: nothing is left. It only ever narrows the span, so a cursor from outside cannot lead
    out of a prefix."""
    if request.reverse:
        request.end = min(key, request.end or key)
    else:
        request.start = max(key + b"\0", request.start)
    return not request.end or request.start < request.end


class AsyncScan:
    """The rows of a scan, in order. After an error, iterating again goes on where it stopped."""

    def __init__(self, request: kv.ScanRequest, after: Data | None, limit: int | None,
                 ask: Callable[[kv.ScanRequest], Awaitable[kv.PipeReply]]) -> None:
        if limit is not None and not hasattr(limit, "__float__"):
            raise TypeError(f"expected a number of rows as the limit, not {type(limit).__name__}")
        if limit is not None and not limit >= 0:
            raise Invalid(f"a limit cannot be {limit}; leave it out to get all rows")
        if after is not None and (key := to_bytes(after)) and not skip_past(request, key):
            limit = 0
        self._version, self._has_more = 0, True
        self._request, self._ask = request, ask
        self._left = limit  # rows that it may still ask for
        self._rows: collections.deque[Row] = collections.deque()

    @property
    def version(self) -> int:
        """Of the snapshot, from the first row or the end on. Watch `after` it."""
        if not self._version:
            raise Invalid("the scan has read nothing yet; iterate it before you take its version")
        return self._version

    def __aiter__(self) -> "AsyncScan":
        return self

    async def __anext__(self) -> Row:
        while not (row := self._take()):
            if not await self._fill():
                raise StopAsyncIteration
        return row

    def _take(self) -> Row | None:
        return self._rows.popleft() if self._rows else None

    async def _fill(self) -> bool:
        while not self._rows and self._has_more and self._left != 0:
            self._request.row_limit = min(self._left or PAGE_ROWS, PAGE_ROWS)
            page = (await self._ask(self._request)).scan
            self._rows += [new_row(row.key, row) for row in page.rows]
            self._request.page_token = page.next_page_token
            self._version, self._has_more = page.as_of, page.more
            if self._left:
                self._left -= len(page.rows)
        return bool(self._rows)
