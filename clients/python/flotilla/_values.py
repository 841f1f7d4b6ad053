"""What calls take and return."""

import dataclasses
import datetime
import inspect
import math
import os
import re
from typing import ClassVar, Generic, TypeVar

from ._errors import HoldState, Invalid, quoted
from ._pickles import has_gained_fields

T = TypeVar("T")
Data = str | bytes
"""A key, a value, a request id or a result. Text is stored as UTF-8."""
Moment = int | datetime.datetime
"""A version, or a time with its zone. A time includes all versions of its millisecond."""
EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
MILLISECOND = datetime.timedelta(milliseconds=1)
COUNTER_BITS = 18  # of a version, below its milliseconds
ID_PREFIX_BYTES_MAX = 40
DEADLINE_MS_MIN, DEADLINE_MS_MAX = 10**12, 2**45
YES = "1", "t", "true", "y", "yes", "on", "enable", "enabled"


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """A key, its value, and the version of the write that set it.

    `expires_at` is None if the key has no deadline, or if the transaction that reads it has written
    it. Comparisons leave it out, since the version implies it."""

    key: bytes
    value: bytes
    version: int
    expires_at: datetime.datetime | None = dataclasses.field(default=None, kw_only=True,
                                                             compare=False)

    @property
    def text(self) -> str:
        return self.value.decode()

    @property
    def number(self) -> int:
        """The value as `add` stores it. Raises ValueError for anything else."""
        number = int(self.value)
        if b"%d" % number != self.value:
            raise ValueError(
                f"the value of {quoted(self.key)} is not a number in plain decimal digits")
        return number


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class Event(Row):
    """A change of a key. `previous_version` is 0 if there was none. With `expired`, the key was
    `deleted` because `expires_at` had passed."""

    deleted: bool
    previous_version: int
    previous_value: bytes
    expired: bool = dataclasses.field(default=False, kw_only=True, compare=False)


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class Written:
    """A write that is done. `numbers` has the result of each add without escrow, max and min. With
    `replayed`, an earlier attempt had done it, in this call or another with the same id or key.

    Under an idempotency key, `result` is what the run that was done has stored. With
    `steps_differed`, that run had other steps, and `numbers` are its sums."""

    version: int
    numbers: tuple[int, ...]
    replayed: bool
    result: bytes = dataclasses.field(default=b"", kw_only=True)
    steps_differed: bool = dataclasses.field(default=False, kw_only=True)


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class Hold(Written):
    """A write whose adds are undone unless `id` is confirmed in time. Its `state` is "open", or
    after a repeat also "confirmed"."""

    id: int
    state: HoldState | None = dataclasses.field(default=None, kw_only=True)

    @property
    def name(self) -> str:
        """The id as text, which all clients and the command line take."""
        return hold_name(self.id)


@dataclasses.dataclass(frozen=True, slots=True)
class HoldStatus:
    """What became of a hold. Until its amounts are kept or back, `time_left` has its seconds, and
    `give_back` the keys and deltas that a lapse adds. With `steps_skipped`, a step on release or on
    lapse was refused, so the amounts have returned without the steps."""

    state: HoldState
    time_left: float
    give_back: tuple[tuple[bytes, int], ...]
    steps_skipped: ClassVar[bool] = False  # pickles name the subclass


class HoldStatusWithStepsSkipped(HoldStatus):
    __slots__ = ()
    steps_skipped = True


@dataclasses.dataclass(frozen=True, slots=True)
class OpenHold:
    """A hold whose amounts are neither kept nor back, with `time_left` and `give_back` as in
    HoldStatus. If its give-back was refused, `refusal` says why."""

    id: int
    time_left: float
    give_back: tuple[tuple[bytes, int], ...]
    refusal: str | None

    @property
    def name(self) -> str:
        """The id as text, which all clients and the command line take."""
        return hold_name(self.id)


@dataclasses.dataclass(frozen=True)
class Committed(Generic[T]):
    """A transaction that is done. `value` is what the committed run of the function returned.

    With a request id of your own or an idempotency key, that run may belong to another call. Then
    `replayed` is set, and `value` is None. Under a key, `result` always has that run's value as
    bytes, and `steps_differed` says that it made other writes."""

    value: T | None
    version: int
    replayed: bool
    result: bytes = dataclasses.field(default=b"", kw_only=True)
    steps_differed: bool = dataclasses.field(default=False, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Outcome:
    """What became of a request id. If it has not `committed` at `version`, it never will. The
    cluster keeps that outcome at the key `anchor`."""

    committed: bool
    version: int
    anchor: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class KeyOutcome:
    """What became of an idempotency key. Its first run was `done` at `version` and has stored
    `result`, or was refused for a `reason` as in Refused."""

    done: bool
    version: int
    result: bytes
    reason: str | None


class TuplePrefix(bytes):
    """A packed tuple. A key that goes on with 0xff has a longer last element, not another one."""


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    advice = ("flotilla.tuples has pack(...) for a key, and prefix(...) for all keys under it"
              if isinstance(data, tuple) else "encode it first")
    raise TypeError(f"expected str or bytes, not {type(data).__name__}; {advice}")


def to_one_key(key: Data) -> bytes:
    """For a step that would succeed on a prefix's own key, whatever else its span holds."""
    if isinstance(key, TuplePrefix):
        raise TypeError("expected one key, not a tuple's prefix, which is a span; give pack(...) "
                        "for the tuple's own key, or use scan, clear, delete_span or "
                        "if_unchanged")
    return to_bytes(key)


def to_int(number: int) -> int:
    if isinstance(number, bool) or not isinstance(number, int):
        if hasattr(number, "id"):
            raise TypeError(f"expected an int, not a {type(number).__name__}; give its .id")
        advice = "; turn decimal text into int(text)" if isinstance(number, str) else ""
        raise TypeError(f"expected a whole number as an int, not {number!r}{advice}")
    return number


def is_int64(number: int) -> bool:
    return -2**63 <= to_int(number) < 2**63


def to_int64(number: int, advice: str = "") -> int:
    if not is_int64(number):
        raise Invalid(f"{number} does not fit into 64 bits{advice}")
    return number


def to_wide(number: int) -> str:
    if not -2**127 <= to_int(number) < 2**127:
        raise Invalid(f"{number} does not fit into 128 bits")
    return f"{number:d}"


def to_hold_id(hold: int | str) -> int:
    if not isinstance(hold, str):
        return to_int64(hold)
    if not re.fullmatch("[0-9a-fA-F]{16}", hold):
        raise Invalid(f"a hold's name has 16 hexadecimal digits, unlike {hold!r}; give its id as "
                      "an int (int(text) for decimal text), or its name")
    return int.from_bytes(bytes.fromhex(hold), "big", signed=True)


def hold_name(hold: int) -> str:
    return f"{hold % 2**64:016x}"


def to_version(version: int) -> int:
    if to_int64(version) < 0:
        raise Invalid(f"a version cannot be {version}")
    return version


def to_moment(moment: Moment) -> int:
    """Its version."""
    if isinstance(moment, str):
        raise TypeError(f"expected a version as int, or a datetime with a zone, not {moment!r}")
    if not isinstance(moment, datetime.datetime):
        return to_version(moment)
    next_ms = since_epoch(moment) // MILLISECOND + 1
    if not 0 < next_ms <= 2**(63 - COUNTER_BITS):
        raise Invalid(f"a time must lie between the years 1970 and 3084, unlike {moment}")
    return (next_ms << COUNTER_BITS) - 1


def since_epoch(time: datetime.datetime) -> datetime.timedelta:
    if time.utcoffset() is None:
        raise Invalid(f"the time {time} has no zone; give it a tzinfo, or call its astimezone()")
    return time - EPOCH


def to_deadline_ms(expires_at: datetime.datetime) -> int:
    """It rounds up, so that no key goes early."""
    if not isinstance(expires_at, datetime.datetime):
        raise TypeError(f"expected a datetime with a zone as expires_at, not {expires_at!r}; "
                        "give seconds from now as ttl")
    deadline_ms = -(-since_epoch(expires_at) // MILLISECOND)
    if not DEADLINE_MS_MIN <= deadline_ms <= DEADLINE_MS_MAX:
        raise Invalid(f"a key can expire from October 2001 to 3083, not at {expires_at}")
    return deadline_ms


def deadline_of(deadline_ms: int) -> datetime.datetime | None:
    return EPOCH + deadline_ms * MILLISECOND if deadline_ms else None


def time_of(version: int) -> datetime.datetime:
    return EPOCH + (version >> COUNTER_BITS) * MILLISECOND


def to_flag(flag: object) -> bool:
    """Its truth, unless that may not be what was meant, as with "false" or a missing await."""
    if isinstance(flag, bool):
        return flag
    text = flag.decode("latin-1") if isinstance(flag, bytes) else flag
    is_unclear = isinstance(text, str) and text and text.strip().lower() not in YES
    if is_unclear or callable(flag) or inspect.iscoroutine(flag):
        raise TypeError(f"expected True or False, not {flag!r}")
    return bool(flag)


def to_wait(seconds: float | None) -> float:
    """None is for ever. A time that has passed already is no wait."""
    if seconds is None:
        return math.inf
    if math.isnan(to_number(seconds)):
        raise Invalid("a time to wait cannot be nan")
    return max(float(seconds), 0)


def to_number(seconds: float) -> float:
    if not isinstance(seconds, (int, float)) and not hasattr(seconds, "__float__"):
        raise TypeError(f"expected a number of seconds, not {type(seconds).__name__}")
    return seconds


def to_seconds(seconds: float) -> float:
    if not 0 < to_number(seconds) < math.inf:
        raise Invalid(f"a time must be a finite number of seconds above 0, not {seconds}")
    return seconds


def to_request_id(given: Data | None) -> bytes:
    if given is None:
        return os.urandom(16).hex().encode()
    request_id = to_bytes(given)
    if not 1 <= len(request_id) <= 64:
        raise Invalid(f"a request id has 1 to 64 bytes, not {len(request_id)}")
    return request_id


def request_id_at(key: bytes) -> bytes:
    """A new id for a transaction. As a key, it lies next to this one, so that the commit can stay
    in one range. It is valid UTF-8, since programs store ids as text."""
    prefix = key[:ID_PREFIX_BYTES_MAX]
    try:
        prefix.decode()
    except UnicodeDecodeError as error:
        prefix = prefix[:error.start]
    return prefix + os.urandom(12).hex().encode()


def to_idempotency_key(given: Data, request_id: Data | None) -> bytes:
    if request_id is not None:
        raise Invalid("give either a request_id or an idempotency_key")
    key = to_bytes(given)
    if not 1 <= len(key) <= 256:
        raise Invalid(f"an idempotency key has 1 to 256 bytes, not {len(key)}")
    return key


def to_scope(given: Data | None, idempotency_key: Data | None) -> bytes:
    """Empty if there is none."""
    if given is None:
        return b""
    if idempotency_key is None:
        raise Invalid("a scope needs an idempotency_key")
    scope = to_bytes(given)
    if not scope:
        raise Invalid("the scope is empty; give one of the keys that are written")
    return scope


def to_fingerprint(given: Data | None, same_steps: bool, idempotency_key: Data | None) -> bytes:
    """Empty if there is none."""
    if idempotency_key is None and (given is not None or to_flag(same_steps)):
        raise Invalid("a fingerprint or same_steps needs an idempotency_key")
    if given is None:
        return b""
    if to_flag(same_steps):
        raise Invalid("give either a fingerprint or same_steps")
    fingerprint = to_bytes(given)
    if not 1 <= len(fingerprint) <= 1024:
        raise Invalid(f"a fingerprint has 1 to 1024 bytes, not {len(fingerprint)}")
    return fingerprint


def to_span(prefix: Data | None, start: Data | None, end: Data | None) -> tuple[bytes, bytes]:
    """An empty end lies behind the last key."""
    if prefix is None:
        return b"" if start is None else to_bytes(start), b"" if end is None else to_bytes(end)
    if start is not None or end is not None:
        raise Invalid("give either a prefix, or a start and an end")
    first = to_bytes(prefix)
    if first and isinstance(prefix, TuplePrefix):
        return first, first + b"\xff"
    stem = first.rstrip(b"\xff")
    return first, stem and stem[:-1] + bytes([stem[-1] + 1])
