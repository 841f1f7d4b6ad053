"""The guards and operations of a write, and its outcome."""

from collections.abc import Iterable

from ._errors import Invalid, Refused, quoted
from ._values import (Data, Written, to_bytes, to_flag, to_idempotency_key, to_int64, to_request_id,
                      to_version)
from .v1 import kv_pb2 as kv

Step = kv.Guard | kv.Operation


def put(key: Data, value: Data) -> kv.Operation:
    """Sets the key."""
    return kv.Operation(key=to_bytes(key), put=to_bytes(value))


def insert(key: Data, value: Data) -> kv.Operation:
    """Sets the key, and refuses the write if it already has a value."""
    return kv.Operation(key=to_bytes(key), insert=to_bytes(value))


def delete(key: Data) -> kv.Operation:
    """Removes the key, if it exists."""
    return kv.Operation(key=to_bytes(key), remove=kv.Remove())


def add(key: Data, delta: int, *, minimum: int | None = None, maximum: int | None = None,
        escrow: bool = False) -> kv.Operation:
    """Adds to a number, and refuses the write if the sum is out of bounds. A missing key counts as
    0. With `escrow` it returns no sum, and writes over several ranges can share the key."""
    low, high = (None if bound is None else kv.Bound(value=to_int64(bound))
                 for bound in (minimum, maximum))
    return kv.Operation(key=to_bytes(key), add=kv.Add(delta=to_int64(delta), minimum=low,
                                                      maximum=high, escrow=to_flag(escrow)))


def max(key: Data, number: int) -> kv.Operation:
    """Keeps the greater of the key's number and this one, which a missing key takes."""
    return kv.Operation(key=to_bytes(key), max=to_int64(number))


def min(key: Data, number: int) -> kv.Operation:
    """Keeps the smaller of the key's number and this one, which a missing key takes."""
    return kv.Operation(key=to_bytes(key), min=to_int64(number))


def if_exists(key: Data) -> kv.Guard:
    """Requires that the key has a value."""
    return kv.Guard(key=to_bytes(key), exists=True)


def if_absent(key: Data) -> kv.Guard:
    """Requires that the key has no value."""
    return kv.Guard(key=to_bytes(key), exists=False)


def if_equals(key: Data, value: Data) -> kv.Guard:
    """Requires that the key has this value."""
    return kv.Guard(key=to_bytes(key), equals=to_bytes(value))


def if_version(key: Data, version: int) -> kv.Guard:
    """Requires that the key's value has this version, or with 0 that there is none."""
    return kv.Guard(key=to_bytes(key), version=to_version(version))


def if_unchanged(key: Data, since: int, *, end: Data = b"") -> kv.Guard:
    """Requires that nothing was written after a version: to the key, or from it up to `end`."""
    return kv.Guard(key=to_bytes(key),
                    unchanged=kv.Unchanged(version=to_version(since), end=to_bytes(end)))


def write_request(steps: Iterable[Step], request_id: Data | None,
                  idempotency_key: Data | None = None,
                  result: Data | None = None) -> kv.WriteRequest:
    if idempotency_key is not None:
        request = kv.WriteRequest(idempotency_key=to_idempotency_key(idempotency_key, request_id),
                                  result=b"" if result is None else to_bytes(result))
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
    return request


def refused(answer: kv.WriteResponse | kv.Outcome, key: bytes | None,
            number: int | None = None) -> Refused:
    known = kv.DESCRIPTOR.enum_types_by_name["Refusal"].values_by_number.get(answer.refusal)
    reason = known.name.removeprefix("REFUSAL_").lower() if known else "other"
    text = f"{quoted(key)}: {answer.text}" if key else answer.text
    if answer.refusal == kv.REFUSAL_REQUEST_ID_REUSED:
        text += "; asking for its outcome also uses an id up, so take a new one"
    error = Refused(text, reason, key or None, number)
    error.replayed, error.steps_differed = answer.replayed, answer.steps_differed
    return error


def written(request: kv.WriteRequest, answer: kv.WriteResponse, other_key: bytes = b"") -> Written:
    """`other_key` is that of a refused step which the server has added."""
    if answer.refusal == kv.REFUSAL_NONE:
        if not request.idempotency_key:
            return Written(answer.version, tuple(answer.numbers), answer.replayed)
        return Written(answer.version, tuple(answer.numbers), answer.replayed, result=answer.result,
                       steps_differed=answer.steps_differed)
    keys = []
    if answer.refusal in (kv.REFUSAL_GUARD, kv.REFUSAL_TOO_OLD, kv.REFUSAL_WORK):
        keys += [guard.key for guard in request.guards]
    if answer.refusal != kv.REFUSAL_REQUEST_ID_REUSED:
        keys += [operation.key for operation in request.operations]
    key = keys[answer.index] if answer.index < len(keys) else other_key
    raise refused(answer, None if answer.steps_differed else key,
                  answer.number if answer.refusal == kv.REFUSAL_BOUND else None)
