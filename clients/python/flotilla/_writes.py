"""The guards and operations of a write, and its outcome."""

import math
from collections.abc import Iterable
from datetime import datetime

from ._errors import Invalid, Refused, quoted
from ._values import (Data, TuplePrefix, Written, hold_name, is_int64, to_bytes, to_deadline_ms,
                      to_fingerprint, to_flag, to_hold_id, to_idempotency_key, to_int64, to_one_key,
                      to_request_id, to_scope, to_seconds, to_span, to_version, to_wide)
from .v1 import kv_pb2 as kv

Step = kv.Guard | kv.Operation
HoldEnd = kv.HoldEnd

WIDE_ADVICE = "; give the add wide=True for 128"
# The server's texts for the journal's refusals have their way out already.
ADVICE = {
    "request_id_reused": "; ask for its outcome, and note that asking also uses an id up",
    "missing": "; check its name, or create it first",
    "mismatch": "; look_up tells the key's outcome",
    "hold_ended": "; hold_status tells what became of it"}


def to_ttl_ms(ttl: float) -> int:
    return math.ceil(to_seconds(ttl) * 1000)


def with_deadline(operation: kv.Operation, ttl: float | None, expires_at: datetime | None,
                  keep_ttl: bool) -> kv.Operation:
    if ttl is not None and expires_at is not None:
        raise Invalid("give either a ttl or expires_at")
    if ttl is not None:
        operation.ttl_ms = to_ttl_ms(ttl)
    if expires_at is not None:
        operation.expires_at_ms = to_deadline_ms(expires_at)
    if to_flag(keep_ttl):
        operation.keep_ttl = True
    return operation


def put(key: Data, value: Data, *, ttl: float | None = None, expires_at: datetime | None = None,
        keep_ttl: bool = False) -> kv.Operation:
    """Sets the key. Unless it is written again, it is deleted `ttl` seconds after the commit, at
    least 1, or at the time `expires_at`. With `keep_ttl`, these apply only to a new key: one that
    has a value keeps its deadline or lease, or stays permanent. With none of the three, the key
    becomes permanent."""
    operation = kv.Operation(key=to_bytes(key), put=to_bytes(value))
    return with_deadline(operation, ttl, expires_at, keep_ttl)


def insert(key: Data, value: Data, *, ttl: float | None = None,
           expires_at: datetime | None = None, keep_ttl: bool = False) -> kv.Operation:
    """As `put`, but refuses the write if the key already has a value."""
    operation = kv.Operation(key=to_bytes(key), insert=to_bytes(value))
    return with_deadline(operation, ttl, expires_at, keep_ttl)


def delete(key: Data) -> kv.Operation:
    """Removes the key, if it exists."""
    return kv.Operation(key=to_one_key(key), remove=kv.Remove())


def clear(prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None,
          everything: bool = False, to_last_key: bool = False) -> kv.Operation:
    """Removes the keys with a prefix, or from `start` up to but not including `end`. It takes as
    long for any number of keys. A write can have 100 clears, and a hold none.

    A `start` without an end needs `to_last_key`, and all keys need `everything`."""
    first, last = span_to_delete(prefix, start, end, everything, to_last_key)
    # The server takes the least key for an empty start, and that may be the write's anchor.
    return kv.Operation(key=first or b"\0", clear=kv.Clear(end=last, to_last_key=not last))


def span_to_delete(prefix: Data | None, start: Data | None, end: Data | None,
                   everything: bool, to_last_key: bool) -> tuple[bytes, bytes]:
    first, last = to_span(prefix, start, end)
    for name, consent in ("everything", everything), ("to_last_key", to_last_key):
        if not isinstance(consent, bool):
            raise TypeError(f"{name} is True or False, not {type(consent).__name__}")
    if everything and (prefix, start, end) != (None, None, None):
        raise Invalid("give either everything=True, or the keys to delete")
    if not (first or last or everything):
        raise Invalid("give a prefix, a start or an end that is not empty; to delete all keys, "
                      "give everything=True")
    if start is not None and not last and not to_last_key:
        raise Invalid(f"the span has no end, so it has every key from {quoted(first)} on, whatever "
                      "its prefix; give a prefix or an end, or else to_last_key=True")
    if last and first > last:
        raise Invalid("the span to delete ends before its start; swap start and end")
    return first, last


def add(key: Data, delta: int, minimum: int | None = None, maximum: int | None = None,
        escrow: bool = False, *, journal: bool = False, note: Data | None = None,
        wide: bool = False, must_exist: bool = False, give_back_if_exists: bool = False,
        ttl: float | None = None, expires_at: datetime | None = None,
        keep_ttl: bool = False) -> kv.Operation:
    """Adds to a number, and refuses the write if the sum is out of bounds. A missing key counts as
    0, unless it `must_exist`. With `escrow` it returns no sum, and writes over several ranges can
    share the key. With `journal` or a `note`, it leaves an entry for `statement`. With `wide`, all
    numbers may have 128 bits instead of 64. With `give_back_if_exists`, a hold drops this add's
    give-back if the key has been deleted, and ends all the same.

    `ttl`, `expires_at` and `keep_ttl` are as in `put`. An add with a journal or of a hold can have
    none of them."""
    wide = to_flag(wide)
    action = kv.Add(minimum=to_bound(minimum, wide), maximum=to_bound(maximum, wide),
                    escrow=to_flag(escrow), journal=to_flag(journal) or note is not None,
                    note=b"" if note is None else to_bytes(note), must_exist=to_flag(must_exist),
                    give_back_if_exists=to_flag(give_back_if_exists))
    if wide:
        action.wide_delta = to_wide(delta)
    else:
        action.delta = to_int64(delta, WIDE_ADVICE)
    return with_deadline(kv.Operation(key=to_bytes(key), add=action), ttl, expires_at, keep_ttl)


def to_bound(bound: int | None, wide: bool) -> kv.Bound | None:
    if bound is None:
        return None
    if wide and not is_int64(bound):
        return kv.Bound(wide_value=to_wide(bound))
    return kv.Bound(value=to_int64(bound, WIDE_ADVICE))


def max(key: Data, number: int, *, ttl: float | None = None, expires_at: datetime | None = None,
        keep_ttl: bool = False) -> kv.Operation:
    """Keeps the greater of the key's number and this one, which a missing key takes. The options
    are as in `put`."""
    operation = kv.Operation(key=to_bytes(key), max=to_int64(number))
    return with_deadline(operation, ttl, expires_at, keep_ttl)


def min(key: Data, number: int, *, ttl: float | None = None, expires_at: datetime | None = None,
        keep_ttl: bool = False) -> kv.Operation:
    """Keeps the smaller of the key's number and this one, which a missing key takes. The options
    are as in `put`."""
    operation = kv.Operation(key=to_bytes(key), min=to_int64(number))
    return with_deadline(operation, ttl, expires_at, keep_ttl)


def if_exists(key: Data) -> kv.Guard:
    """Requires that the key has a value."""
    return kv.Guard(key=to_bytes(key), exists=True)


def if_absent(key: Data) -> kv.Guard:
    """Requires that the key has no value."""
    return kv.Guard(key=to_one_key(key), exists=False)


def if_equals(key: Data, value: Data) -> kv.Guard:
    """Requires that the key has this value."""
    return kv.Guard(key=to_bytes(key), equals=to_bytes(value))


def if_version(key: Data, version: int) -> kv.Guard:
    """Requires that the key's value has this version, or with 0 that there is none."""
    version = to_version(version)
    return kv.Guard(key=to_bytes(key) if version else to_one_key(key), version=version)


def if_unchanged(key: Data, since: int, *, end: Data | None = None) -> kv.Guard:
    """Requires that nothing was written after a version: to the key, from it up to `end`, or
    anywhere in a tuple's prefix."""
    first, last = to_bytes(key), b"" if end is None else to_bytes(end)
    if isinstance(key, TuplePrefix) and not last:
        first, last = to_span(key, None, None)
    elif end is not None and not last:
        raise Invalid("an empty end would guard only the first key; give a key as the end, or None")
    return kv.Guard(key=first, unchanged=kv.Unchanged(version=to_version(since), end=last))


def confirm(hold: int | str, keep_amount: int | None = None) -> HoldEnd:
    """For `hold_ends`: confirms the hold, or only `keep_amount` of it."""
    return HoldEnd(id=to_hold_id(hold), keep_amount=to_keep_amount(keep_amount))


def release(hold: int | str) -> HoldEnd:
    """For `hold_ends`: undoes the adds of the hold."""
    return HoldEnd(id=to_hold_id(hold), release=True)


def to_keep_amount(amount: int | None) -> str:
    return "" if amount is None else to_wide(amount)


def write_request(steps: Iterable[Step], request_id: Data | None,
                  idempotency_key: Data | None = None, result: Data | None = None,
                  fingerprint: Data | None = None, same_steps: bool = False,
                  hold_ends: Iterable[HoldEnd] = (), scope: Data | None = None) -> kv.WriteRequest:
    fingerprint = to_fingerprint(fingerprint, same_steps, idempotency_key)
    scope = to_scope(scope, idempotency_key)
    if idempotency_key is not None:
        request = kv.WriteRequest(idempotency_key=to_idempotency_key(idempotency_key, request_id),
                                  result=b"" if result is None else to_bytes(result),
                                  fingerprint=fingerprint, same_steps=to_flag(same_steps),
                                  scope=scope)
    elif result is not None:
        raise Invalid("a result is stored only under an idempotency_key")
    else:
        request = kv.WriteRequest(request_id=to_request_id(request_id))
    for step in steps:
        if isinstance(step, kv.Operation):
            request.operations.append(step)
        elif isinstance(step, kv.Guard):
            request.guards.append(step)
        else:
            raise TypeError(f"expected steps such as flotilla.put(), not {type(step).__name__}")
    for end in hold_ends:
        if not isinstance(end, HoldEnd):
            raise TypeError("hold_ends takes only flotilla.confirm() and flotilla.release()")
        request.hold_ends.append(end)
    return request


def reason_of(refusal: int) -> str:
    known = kv.DESCRIPTOR.enum_types_by_name["Refusal"].values_by_number.get(refusal)
    return str(known.name).removeprefix("REFUSAL_").lower() if known else "other"


def refused(answer: kv.WriteResponse | kv.Outcome, key: bytes | None,
            number: int | None = None) -> Refused:
    reason = reason_of(answer.refusal)
    text = (f"{quoted(key)}: {answer.text}" if key else answer.text) + ADVICE.get(reason, "")
    error = Refused(text, reason, key or None, number)
    error.replayed, error.steps_differed = answer.replayed, answer.steps_differed
    return error


def written(request: kv.WriteRequest, answer: kv.WriteResponse, other_key: bytes = b"") -> Written:
    """`other_key` is that of a refused step which the server has added."""
    if answer.refusal == kv.REFUSAL_NONE:
        numbers = tuple(map(int, answer.wide_numbers)) or tuple(answer.numbers)
        return Written(answer.version, numbers, answer.replayed, result=answer.result,
                       steps_differed=answer.steps_differed)
    if answer.refusal == kv.REFUSAL_HOLD_ENDED:
        if answer.index < len(request.hold_ends) and not answer.steps_differed:
            answer.text = f"{hold_name(request.hold_ends[answer.index].id)}: {answer.text}"
        raise refused(answer, None)
    if answer.refusal == kv.REFUSAL_MISMATCH:
        if request.scope:
            answer.text += f" (scope {quoted(request.scope)})"
        raise refused(answer, None)
    keys = []
    if answer.refusal in (kv.REFUSAL_GUARD, kv.REFUSAL_TOO_OLD, kv.REFUSAL_WORK):
        keys += [guard.key for guard in request.guards]
    if answer.refusal != kv.REFUSAL_REQUEST_ID_REUSED:
        keys += [operation.key for operation in request.operations]
    key = keys[answer.index] if answer.index < len(keys) else other_key
    if (request.hold_ends and not key and not answer.steps_differed
            and answer.refusal != kv.REFUSAL_REQUEST_ID_REUSED):
        answer.text = f"a step or give-back of a hold: {answer.text}"
    number = int(answer.wide_number or answer.number)
    raise refused(answer, None if answer.steps_differed else key,
                  number if answer.refusal == kv.REFUSAL_BOUND else None)
