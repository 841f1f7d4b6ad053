"""Questions about a span, and the current version."""

import dataclasses

from ._errors import Error, Invalid
from ._session import Session
from ._values import to_int
from .v1 import kv_pb2 as kv

PARTS_MAX = 512
BOUNDS_MAX = 16_384


@dataclasses.dataclass(frozen=True)
class Estimate:
    """About what a scan of the span would return."""

    bytes: int  # of keys and values
    rows: int


async def count(session: Session, request: kv.CountRequest, timeout: float | None) -> int:
    total = 0
    while True:
        answer = kv.CountResponse.FromString(await session.unary(
            "Count", request.SerializeToString(), session.reading(timeout), False))
        total += answer.count
        if not answer.more:
            return total
        request.start, request.at = answer.resume, answer.as_of


async def estimate(session: Session, span: tuple[bytes, bytes], timeout: float | None) -> Estimate:
    request = kv.EstimateRequest(start=span[0], end=span[1])
    answer = kv.EstimateResponse.FromString(await session.unary(
        "Estimate", request.SerializeToString(), session.reading(timeout), False))
    return Estimate(answer.bytes, answer.rows)


async def split_keys(session: Session, span: tuple[bytes, bytes], parts: int,
                     timeout: float | None) -> list[bytes]:
    if not 1 <= to_int(parts) <= PARTS_MAX:
        raise Invalid(f"a span is divided into 1 to {PARTS_MAX} parts, not {parts}; for more, "
                      "divide each part again")
    request = kv.SplitKeysRequest(start=span[0], end=span[1], parts=parts)
    return list(kv.SplitKeysResponse.FromString(await session.unary(
        "SplitKeys", request.SerializeToString(), session.reading(timeout), False)).keys)


async def range_bounds(session: Session, least: bytes, greatest: bytes,
                       timeout: float | None) -> list[bytes]:
    """The keys behind `least` and up to `greatest` at which ranges begin, as a hint. A user who
    may not scan there gets none."""
    bounds: list[bytes] = []
    while least < greatest and len(bounds) < BOUNDS_MAX:
        request = kv.SplitKeysRequest(start=least, end=greatest + b"\0", parts=PARTS_MAX,
                                      at_ranges=True)
        try:
            # A cluster that does not answer should be reported by the write, and not much later.
            attempts = session.reading(session.timeout_s(timeout) / 4)
            keys = kv.SplitKeysResponse.FromString(await session.unary(
                "SplitKeys", request.SerializeToString(), attempts, False)).keys
        except Error:
            break  # batches then cross ranges, which is only slower
        bounds += keys
        if len(keys) < PARTS_MAX - 1:
            break
        least = bounds[-1]
    return bounds


async def takes_load(session: Session, least: bytes, greatest: bytes,
                     timeout: float | None) -> bool:
    """Whether a scan finds no key from `least` up to `greatest`, and no other writers."""
    request = kv.ScanRequest(start=least, end=greatest + b"\0", keys_only=True, row_limit=1,
                             mode=kv.READ_MODE_PART)
    try:
        attempts = session.reading(session.timeout_s(timeout) / 4)  # as in range_bounds
        page = (await session.piped(kv.PipeCall(scan=request), attempts)).scan
    except Error:
        return False  # the user may lack the permission to read; a write reports all else
    return page.takes_loads and not page.rows and not page.more


async def current_version(session: Session, timeout: float | None) -> int:
    answer: kv.CurrentVersionResponse = kv.CurrentVersionResponse.FromString(await session.unary(
        "CurrentVersion", b"", session.reading(timeout), False))
    return answer.version
