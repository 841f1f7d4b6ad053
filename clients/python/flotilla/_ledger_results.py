# Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT.
"""Makes the results of a ledger from its messages."""

from ._ledger_enums import (ACCOUNT_STATES, CAUSES, TRANSFER_KINDS, TRANSFER_STATES)
from ._ledger_values import (Account, AccountChange, AccountEntry, Balances, LedgerTotal,
                             RecordedChange, Transfer)
from ._values import EPOCH, MILLISECOND
from .v1 import ledger_pb2 as pb


def balances_of(message: pb.Balances) -> Balances:
    return Balances(
        posted=int(message.posted),
        held=int(message.held),
        available=int(message.available),
        at=message.at,
        exact=message.exact,
    )


def account_change_of(message: pb.Account, replayed: bool = False) -> AccountChange:
    return AccountChange(
        id=message.id,
        currency=message.currency,
        decimals=message.decimals,
        state=ACCOUNT_STATES.get(message.state, "other"),
        floor=None if message.floor == "none" else int(message.floor),
        ceiling=None if message.ceiling == "none" else int(message.ceiling),
        data=message.data,
        replayed=replayed,
    )


def account_of(message: pb.Account) -> Account:
    balances = message.balances
    return Account(
        id=message.id,
        currency=message.currency,
        decimals=message.decimals,
        state=ACCOUNT_STATES.get(message.state, "other"),
        floor=None if message.floor == "none" else int(message.floor),
        ceiling=None if message.ceiling == "none" else int(message.ceiling),
        data=message.data,
        posted=int(balances.posted),
        held=int(balances.held),
        available=int(balances.available),
        at=balances.at,
        exact=balances.exact,
    )


def transfer_of(message: pb.TransferRecord, replayed: bool = False) -> Transfer:
    legs = list(message.legs)
    decline = message.decline
    return Transfer(
        id=message.id,
        kind=TRANSFER_KINDS.get(message.kind, "other"),
        state=TRANSFER_STATES.get(message.state, "other"),
        legs={leg.account: int(leg.amount) for leg in legs},
        currencies={leg.account: leg.currency for leg in legs if leg.currency},
        of=message.of or None,
        data=message.data,
        version=message.version,
        replayed=replayed,
        imported=message.imported,
        cause=CAUSES.get(decline.cause, "other") if decline.cause else None,
        account=decline.account or None,
        deadline=EPOCH + message.deadline_ms * MILLISECOND if message.deadline_ms else None,
        ended_at=message.ended_at or None,
        posting=message.posting or None,
        reversed={leg.account: int(leg.reversed) for leg in legs if leg.reversed},
        reversals=tuple(message.reversals),
        more_reversals=message.more_reversals,
        user=message.user or None,
        redacted=message.redacted or None,
        forced=message.forced or None,
        keep_open=message.keep_open or None,
        postings=tuple(message.postings) if message.postings else None,
        adjustments=tuple(message.adjustments) if message.adjustments else None,
        remaining={leg.account: int(leg.amount) for leg in message.remaining} if message.remaining
        else None,
    )


def account_entry_of(message: pb.AccountEntry) -> AccountEntry:
    return AccountEntry(
        version=message.version,
        transfer=message.transfer or None,
        kind=TRANSFER_KINDS.get(message.kind, "other"),
        amount=int(message.amount),
        held_amount=int(message.held_amount),
        posted=int(message.posted),
        held=int(message.held),
        available=int(message.available),
        imported=message.imported,
        record=transfer_of(message.record) if message.HasField("record") else None,
    )


def recorded_change_of(message: pb.RecordedChange) -> RecordedChange:
    return RecordedChange(
        id=message.id or None,
        version=message.version,
        user=message.user or None,
        opened=message.opened,
        changed_state=message.changed_state,
        changed_floor=message.changed_floor,
        changed_ceiling=message.changed_ceiling,
        changed_data=message.changed_data,
        redacted=message.redacted,
        currency=message.currency,
        decimals=message.decimals,
        state=ACCOUNT_STATES.get(message.state, "other"),
        floor=None if message.floor == "none" else int(message.floor),
        ceiling=None if message.ceiling == "none" else int(message.ceiling),
    )


def ledger_total_of(message: pb.LedgerTotal) -> LedgerTotal:
    return LedgerTotal(
        currency=message.currency,
        decimals=message.decimals,
        prefix=message.prefix,
        accounts=message.accounts,
        debits=int(message.debits),
        credits=int(message.credits),
        held=int(message.held),
    )
