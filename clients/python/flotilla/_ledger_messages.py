"""Makes a ledger's requests, and turns its answers into outcomes and errors."""

import datetime
import math
from collections.abc import Iterable, Mapping
from typing import Any, get_args

from ._errors import Damaged, Declined, Denied, Error, Invalid, Mismatch, NotFound, quoted
from ._ledger_choices import Chosen, NewLegs
from ._ledger_enums import CAUSES, LEG_CHOICES, TRANSFER_KINDS, TransferKind
from ._ledger_results import account_change_of, transfer_of
from ._ledger_values import AccountChange, ChosenOutcome, NewTransfer, TransferOutcome
from ._values import COUNTER_BITS, to_bytes, to_flag, to_moment, to_seconds, to_wide
from ._writes import reason_of
from .v1 import kv_pb2 as kv
from .v1 import ledger_pb2 as pb

BATCH_TRANSFERS_MAX = 1000
# A call is full with the transfer that passes this size. So it also stays below a server's limit on
# the legs and steps of one request, each of which takes at least 7 bytes.
BATCH_BYTES = 128 << 10
NO_BOUND = "none"
UNKNOWN = "the outcome is unknown; repeat the call with the same id: "
TIMEOUT_MS_MAX = 2**63  # the server refuses far less, and names its limit
ERRORS: dict[int, type[Error]] = {
    pb.LEDGER_RESULT_MISMATCH: Mismatch, pb.LEDGER_RESULT_NOT_FOUND: NotFound,
    pb.LEDGER_RESULT_INVALID: Invalid, pb.LEDGER_RESULT_DENIED: Denied,
    pb.LEDGER_RESULT_DAMAGED: Damaged}
RESULTS: dict[int, Any] = {number: name.removeprefix("LEDGER_RESULT_").lower()
                           for name, number in pb.LedgerResult.items()}
NEW_KINDS: dict[str, Any] = {name: number for number, name in TRANSFER_KINDS.items()
                             if name in get_args(TransferKind)}
CHOICES: dict[str, Any] = {name: number for number, name in LEG_CHOICES.items()}


# ---- requests ----

def to_text(text: str, what: str) -> str:
    if not isinstance(text, str):
        raise TypeError(f"expected {what} as str, not {type(text).__name__}")
    return text


def to_texts(texts: Iterable[str], what: str) -> list[str]:
    if isinstance(texts, str):
        raise TypeError(f"expected a list, such as [{texts!r}]")
    return [to_text(text, what) for text in texts]


def to_amount(amount: int) -> str:
    if isinstance(amount, bool) or not isinstance(amount, int):
        raise TypeError(f"expected an amount as an int in the currency's smallest unit, such as "
                        f"1050 for 10.50 EUR, not {amount!r}")
    return to_wide(amount)


def to_bound(bound: int | None) -> str:
    return NO_BOUND if bound is None else to_amount(bound)


def to_time_ms(time: datetime.datetime) -> int:
    if not isinstance(time, datetime.datetime):
        raise TypeError(f"expected a datetime with a zone, not {time!r}")
    return to_moment(time) >> COUNTER_BITS


def to_limit(chosen: Chosen) -> str:
    if chosen.choice != "up_to":
        return ""
    if to_amount(chosen.limit).startswith("-"):
        raise Invalid(f"up_to always debits, so give its limit without a sign: {-chosen.limit}")
    return to_amount(-chosen.limit)


def add_legs(message: pb.NewTransfer, legs: NewLegs) -> None:
    if not isinstance(legs, (dict, Mapping)):  # the first is much faster
        raise TypeError(f"expected legs as a dict of accounts and amounts, not {legs!r}")
    if not legs:  # the server would post or reverse everything
        raise Invalid("the legs are empty; give some, or None to post or reverse a whole transfer")
    add = message.legs.add
    for account, amount in legs.items():
        to_text(account, "an account's id")
        if isinstance(amount, Chosen):
            add(account=account, amount=to_limit(amount), choice=CHOICES[amount.choice])
        else:
            add(account=account, amount=to_amount(amount))


def fill(message: pb.NewTransfer, transfer: NewTransfer) -> None:
    """It touches only the fields that are given, because a batch pays for each."""
    if not isinstance(transfer, NewTransfer):
        raise TypeError(f"expected a flotilla.NewTransfer, not {type(transfer).__name__}")
    transfer_id, legs, kind, of, expires_in, data, also, time = transfer
    message.id = to_text(transfer_id, "a transfer's id")
    if legs is not None:
        add_legs(message, legs)
    if kind != "transfer":
        if kind not in NEW_KINDS:
            raise Invalid(f"the kind {kind!r} is not one of {', '.join(NEW_KINDS)}")
        message.kind = NEW_KINDS[kind]
    if of is not None:
        message.of = to_text(of, "a transfer's id")
    if expires_in is not None:
        message.timeout_ms = math.ceil(min(to_seconds(expires_in) * 1000, TIMEOUT_MS_MAX))
    if data != b"":
        message.data = to_bytes(data)
    if time is not None:
        message.time_ms = to_time_ms(time)
    if transfer.forced:
        message.forced = to_flag(transfer.forced)
    if transfer.keep_open:
        message.keep_open = to_flag(transfer.keep_open)
    if transfer.may_exceed:
        message.may_exceed = to_flag(transfer.may_exceed)
    for step in also:
        if isinstance(step, kv.Operation):
            message.operations.append(step)
        elif isinstance(step, kv.Guard):
            message.guards.append(step)
        else:
            raise TypeError(f"expected steps such as flotilla.put(), not {type(step).__name__}")


def batch_requests(ledger: str, transfers: Iterable[NewTransfer]) -> list[tuple[bytes, list[str]]]:
    """Each call's request, and the ids in it."""
    requests = []
    request, ids, size = pb.TransferBatchRequest(ledger=ledger), [], 0
    for transfer in transfers:
        message = request.transfers.add()
        fill(message, transfer)
        ids.append(transfer.id)
        size += message.ByteSize()
        if len(ids) == BATCH_TRANSFERS_MAX or size >= BATCH_BYTES:
            requests.append((request.SerializeToString(), ids))
            request, ids, size = pb.TransferBatchRequest(ledger=ledger), [], 0
    if ids:
        requests.append((request.SerializeToString(), ids))
    return requests


# ---- answers ----

def error_of(result: int, text: str) -> Error:
    return ERRORS.get(result, Error)(text)


def check(answer: pb.AccountResponse | pb.TransferResponse,
          asked: pb.NewTransfer | None = None) -> None:
    """Raises the error that the answer stands for, if any."""
    if answer.result == pb.LEDGER_RESULT_DONE:
        return
    text = f"{quoted(asked.id.encode())}: {answer.text}" if asked else answer.text
    if answer.result == pb.LEDGER_RESULT_MISMATCH:
        mismatch = Mismatch(text)
        if isinstance(answer, pb.TransferResponse) and answer.HasField("transfer"):
            mismatch.first = transfer_of(answer.transfer)
        raise mismatch
    if answer.result != pb.LEDGER_RESULT_DECLINED:
        raise error_of(answer.result, text)
    decline = answer.decline
    error = Declined(text, CAUSES.get(decline.cause, "other"), decline.account or None)
    error.replayed = answer.replayed
    if asked and decline.cause in (pb.Decline.GUARD, pb.Decline.OPERATION):
        steps = asked.guards if decline.cause == pb.Decline.GUARD else asked.operations
        error.reason = reason_of(decline.refusal)
        error.key = steps[decline.index].key if decline.index < len(steps) else None
    raise error


def change_of(answer: pb.AccountResponse) -> AccountChange:
    check(answer)
    return account_change_of(answer.account, answer.replayed)


def outcome_of(transfer_id: str, answer: pb.TransferResponse, in_doubt: bool) -> TransferOutcome:
    # These speak only for their own attempt, and another one may have been done.
    if in_doubt and answer.result in (pb.LEDGER_RESULT_DENIED, pb.LEDGER_RESULT_DAMAGED):
        return TransferOutcome(transfer_id, "unknown", 0, False, text=UNKNOWN + answer.text)
    if answer.result == pb.LEDGER_RESULT_DONE:
        if not answer.HasField("transfer"):
            return TransferOutcome(transfer_id, "done", answer.version, answer.replayed)
        chosen = ChosenOutcome(transfer_id, "done", answer.version, answer.replayed)
        chosen._transfer = transfer_of(answer.transfer, answer.replayed)
        return chosen
    decline = answer.decline
    return TransferOutcome(transfer_id, RESULTS.get(answer.result, "other"),
                           answer.version, answer.replayed,
                           CAUSES.get(decline.cause, "other") if decline.cause else None,
                           decline.account or None, answer.text)


def outcomes_of(ids: list[str], answer: pb.TransferBatchResponse,
                in_doubt: bool) -> list[TransferOutcome]:
    return [outcome_of(id, result, in_doubt)
            for id, result in zip(ids, answer.results, strict=True)]
