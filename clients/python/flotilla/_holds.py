"""The calls on holds."""

import dataclasses
import re
from collections.abc import Iterable, Mapping
from typing import cast

from ._errors import HoldState, Invalid, Refused, Unknown
from ._leases import call, to_ttl_ms
from ._session import Session
from ._values import Data, Hold, HoldStatus, Written, to_bytes, to_int64
from ._writes import Step, written
from .v1 import kv_pb2 as kv

Amounts = Mapping[str, int] | Mapping[bytes, int] | Iterable[tuple[Data, int]]
"""A delta for each key. Give pairs where one key has several adds."""

ENDS: dict[HoldState | None, str] = {
    "confirmed": "has ended: it was confirmed", "released": "has ended: it was released",
    "lapsed": "has ended: it lapsed",
    "give_back_refused": "has ended, but its give-back was refused"}


def to_hold_id(hold: int | str) -> int:
    if not isinstance(hold, str):
        return to_int64(hold)
    if not re.fullmatch("[0-9a-fA-F]{16}", hold):
        raise Invalid(f"a hold's name has 16 hexadecimal digits, unlike {hold!r}; give its id as "
                      "an int (int(text) for decimal text), or its name")
    return int.from_bytes(bytes.fromhex(hold), "big", signed=True)


def to_amounts(amounts: Amounts | None) -> list[kv.Amount]:
    pairs = amounts.items() if isinstance(amounts, Mapping) else amounts or ()
    if isinstance(pairs, (str, bytes)):
        raise TypeError("expected a delta for each key, as a dict or as pairs")
    return [kv.Amount(key=to_bytes(key), delta=to_int64(delta)) for key, delta in pairs]


def state_of(answer: kv.LeaseResponse) -> HoldState | None:
    known = kv.DESCRIPTOR.enum_types_by_name["HoldState"].values_by_number.get(answer.state)
    if not known or answer.state == kv.HOLD_STATE_UNTOLD:
        return None
    return cast(HoldState, known.name.removeprefix("HOLD_STATE_").lower())


def settled(request: kv.LeaseRequest, answer: kv.LeaseResponse) -> Written:
    state = state_of(answer)
    try:
        if answer.result == kv.LeaseResponse.NOT_FOUND:
            raise Refused(f"the hold {ENDS.get(state, 'has ended, or never existed')}", "ended")
        if answer.result == kv.LeaseResponse.EXISTS:
            raise Refused("another hold has this request id; choose a new one", "request_id_reused")
        return written(request.write, answer.write, answer.refused_key)
    except Refused as error:
        error.state = state
        raise


async def reserve(session: Session, write: kv.WriteRequest, ttl: float, on_confirm: Iterable[Step],
                  timeout: float | None) -> Hold:
    request = kv.LeaseRequest(ttl_ms=to_ttl_ms(ttl), write=write)
    for step in on_confirm:
        if not isinstance(step, kv.Operation):
            raise TypeError("on_confirm takes only operations, such as flotilla.add()")
        request.on_confirm.append(step)
    answer = await call(session, "ReserveHold", request, session.writing(timeout, write))
    done = settled(request, answer)
    return Hold(**dataclasses.asdict(done), id=answer.lease.id, state=state_of(answer))


async def confirm(session: Session, hold: int | str, write: kv.WriteRequest, keep: Amounts | None,
                  step_amounts: Amounts | None, timeout: float | None) -> Written:
    request = kv.LeaseRequest(id=to_hold_id(hold), write=write, keep=to_amounts(keep),
                              step_amounts=to_amounts(step_amounts))
    if keep is not None and not request.keep:  # the server would keep everything
        raise Invalid("keep needs an amount for each add of the hold; to keep nothing, release it")
    return settled(request,
                   await call(session, "ConfirmHold", request, session.writing(timeout, write)))


async def release(session: Session, hold: int | str, timeout: float | None) -> None:
    request, attempts = kv.LeaseRequest(id=to_hold_id(hold)), session.writing(timeout)
    answer = await call(session, "ReleaseHold", request, attempts)
    if (attempts.in_doubt and answer.result == kv.LeaseResponse.NOT_FOUND
            and state_of(answer) not in ("confirmed", "lapsed")):
        raise Unknown("the hold has ended, perhaps by this call")
    settled(request, answer)


async def extend(session: Session, hold: int | str, ttl: float, timeout: float | None) -> float:
    request = kv.LeaseRequest(id=to_hold_id(hold), ttl_ms=to_ttl_ms(ttl))
    answer = await call(session, "ExtendHold", request, session.writing(timeout))
    settled(request, answer)
    return answer.lease.left_ms / 1000


async def status(session: Session, hold: int | str, timeout: float | None) -> HoldStatus:
    request = kv.LeaseRequest(id=to_hold_id(hold))
    answer = await call(session, "GetHold", request, session.reading(timeout))
    return HoldStatus(state_of(answer) or "unknown", answer.lease.left_ms / 1000,
                      tuple((add.key, add.delta) for add in answer.lease.give_back))
