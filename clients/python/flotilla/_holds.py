"""The calls on holds."""

import dataclasses
from collections.abc import Iterable, Mapping
from typing import cast

from ._errors import HoldState, Invalid, Refused, Unknown
from ._leases import call
from ._session import Session
from ._values import (Data, Hold, HoldStatus, HoldStatusWithStepsSkipped, OpenHold, Written,
                      is_int64, to_bytes, to_flag, to_hold_id, to_wide)
from ._writes import Step, to_keep_amount, to_ttl_ms, written
from .v1 import kv_pb2 as kv

Amounts = Mapping[str, int] | Mapping[bytes, int] | Iterable[tuple[Data, int]]
"""A delta for each key. Give pairs where one key has several adds."""

ENDS: dict[HoldState | None, str] = {
    "confirmed": "has ended: it was confirmed", "released": "has ended: it was released",
    "lapsed": "has ended: it lapsed",
    "give_back_refused": "has ended, but its give-back was refused"}


def to_amounts(amounts: Amounts | None) -> list[kv.Amount]:
    pairs = amounts.items() if isinstance(amounts, Mapping) else amounts or ()
    if isinstance(pairs, (str, bytes)):
        raise TypeError("expected a delta for each key, as a dict or as pairs")
    return [kv.Amount(key=to_bytes(key), delta=delta) if is_int64(delta)
            else kv.Amount(key=to_bytes(key), wide_delta=to_wide(delta)) for key, delta in pairs]


def to_operations(name: str, steps: Iterable[Step]) -> list[kv.Operation]:
    operations = []
    for step in steps:
        if not isinstance(step, kv.Operation):
            raise TypeError(f"{name} takes only operations, such as flotilla.add()")
        operations.append(step)
    return operations


def give_back_of(hold: kv.Lease) -> tuple[tuple[bytes, int], ...]:
    return tuple((add.key, int(add.wide_delta or add.delta)) for add in hold.give_back)


def state_of(answer: kv.LeaseResponse) -> HoldState | None:
    known = kv.DESCRIPTOR.enum_types_by_name["HoldState"].values_by_number.get(answer.state)
    if not known or answer.state == kv.HOLD_STATE_UNTOLD:
        return None
    return cast(HoldState, known.name.removeprefix("HOLD_STATE_").lower())


def status_of(answer: kv.LeaseResponse, untold: HoldState) -> HoldStatus:
    kind = HoldStatusWithStepsSkipped if answer.steps_skipped else HoldStatus
    return kind(state_of(answer) or untold, answer.lease.left_ms / 1000, give_back_of(answer.lease))


def settled(request: kv.LeaseRequest, answer: kv.LeaseResponse) -> Written:
    state = state_of(answer)
    try:
        if answer.result == kv.LeaseResponse.NOT_FOUND:
            raise Refused(f"the hold {ENDS.get(state, 'has ended, or never existed')}", "ended")
        if answer.result == kv.LeaseResponse.EXISTS:
            raise Refused("another hold has this request id", "request_id_reused")
        return written(request.write, answer.write, answer.refused_key)
    except Refused as error:
        error.state, error.steps_skipped = state, answer.steps_skipped
        raise


async def reserve(session: Session, write: kv.WriteRequest, ttl: float, on_confirm: Iterable[Step],
                  on_release: Iterable[Step], on_lapse: Iterable[Step],
                  give_back_ignores_bounds: bool, timeout: float | None) -> Hold:
    request = kv.LeaseRequest(ttl_ms=to_ttl_ms(ttl), write=write,
                              on_confirm=to_operations("on_confirm", on_confirm),
                              on_release=to_operations("on_release", on_release),
                              on_lapse=to_operations("on_lapse", on_lapse),
                              give_back_ignores_bounds=to_flag(give_back_ignores_bounds))
    answer = await call(session, "ReserveHold", request, session.writing(timeout, write))
    done = settled(request, answer)
    state = state_of(answer)
    if state not in (None, "open", "confirmed"):
        end = ENDS.get(state, "has ended, perhaps by its confirmation")
        error = Refused(f"nothing is reserved: an earlier attempt has made this hold, which {end}",
                        "ended")
        error.hold, error.state, error.replayed = answer.lease.id, state, done.replayed
        error.steps_differed, error.steps_skipped = done.steps_differed, answer.steps_skipped
        raise error
    return Hold(**dataclasses.asdict(done), id=answer.lease.id, state=state)


async def confirm(session: Session, hold: int | str, write: kv.WriteRequest, keep: Amounts | None,
                  step_amounts: Amounts | None, keep_amount: int | None,
                  timeout: float | None) -> Written:
    request = kv.LeaseRequest(id=to_hold_id(hold), write=write, keep=to_amounts(keep),
                              step_amounts=to_amounts(step_amounts),
                              keep_amount=to_keep_amount(keep_amount))
    if keep is not None and not request.keep:  # the server would keep everything
        raise Invalid("keep needs an amount for each add of the hold; to keep nothing, release it")
    return settled(request,
                   await call(session, "ConfirmHold", request, session.writing(timeout, write)))


async def release(session: Session, hold: int | str, timeout: float | None) -> HoldStatus:
    request, attempts = kv.LeaseRequest(id=to_hold_id(hold)), session.writing(timeout)
    answer = await call(session, "ReleaseHold", request, attempts)
    if (attempts.in_doubt and answer.result == kv.LeaseResponse.NOT_FOUND
            and state_of(answer) not in ("confirmed", "lapsed")):
        raise Unknown("the hold has ended, perhaps by this call")
    settled(request, answer)
    return status_of(answer, "released")


async def extend(session: Session, hold: int | str, ttl: float, timeout: float | None) -> float:
    request = kv.LeaseRequest(id=to_hold_id(hold), ttl_ms=to_ttl_ms(ttl))
    answer = await call(session, "ExtendHold", request, session.writing(timeout))
    settled(request, answer)
    return answer.lease.left_ms / 1000


async def status(session: Session, hold: int | str, timeout: float | None) -> HoldStatus:
    request = kv.LeaseRequest(id=to_hold_id(hold))
    answer = await call(session, "GetHold", request, session.reading(timeout))
    return status_of(answer, "unknown")


class OpenHolds(list[OpenHold]):
    """With `others_left_out`, other users have such holds too, which the caller may not see."""

    others_left_out = False


async def list_open(session: Session, timeout: float | None, key: Data | None = None) -> OpenHolds:
    found, request = OpenHolds(), kv.LeaseRequest(key=None if key is None else to_bytes(key))
    if key is not None and not request.key:  # the server would list all
        raise Invalid("the key is empty; give a key, or None for all holds")
    while True:
        page = await call(session, "ListHolds", request, session.reading(timeout))
        found += (OpenHold(hold.id, hold.left_ms / 1000, give_back_of(hold), hold.refusal or None)
                  for hold in page.list)
        found.others_left_out |= page.others_left_out
        if not page.more:
            return found
        request.id = page.resume_id or found[-1].id
