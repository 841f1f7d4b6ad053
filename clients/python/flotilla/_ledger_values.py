"""What a ledger's calls take and return. Amounts are in the currency's smallest unit."""

import dataclasses
import datetime
from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple

from ._errors import Cause
from ._values import Data, time_of
from ._writes import Step

Legs = Mapping[str, int]
"""Accounts and their amounts, which sum to zero in each currency. A negative amount is paid."""
AccountState = Literal["open", "frozen", "closed", "importing"]
TransferKind = Literal["transfer", "pending", "posting", "reversal"]
EntryKind = Literal[TransferKind, "void", "expiry", "opening"]
TransferState = Literal["posted", "declined", "pending", "voided", "expired"]
TransferResult = Literal["done", "declined", "mismatch", "invalid", "denied", "damaged", "unknown"]


@dataclasses.dataclass(frozen=True, slots=True)
class AccountTerms:
    """An account without its balances. `floor` bounds the available amount and `ceiling` the posted
    one; None is no bound."""

    id: str
    currency: str
    decimals: int
    state: AccountState
    floor: int | None
    ceiling: int | None
    data: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class AccountChange(AccountTerms):
    """An account that was opened or changed. With `replayed`, it was as requested already."""

    replayed: bool


@dataclasses.dataclass(frozen=True, slots=True)
class Balances:
    """An account's amounts at the version `at`: `posted` is `available` plus `held`.

    They are not `exact` if the account is importing, if the moment lies among archived entries or
    is not reached yet, or if a raw write has left a gap."""

    posted: int
    held: int
    available: int
    at: int
    exact: bool


@dataclasses.dataclass(frozen=True, slots=True)
class Account(AccountTerms):
    """An account with its present terms, and with amounts as in Balances."""

    posted: int
    held: int
    available: int
    at: int
    exact: bool


class NewTransfer(NamedTuple):
    """One transfer of a batch or an import. `kind` stands for the calls `transfer`, `authorize`,
    `post` and `reverse`, and the other fields for their arguments. Only an import has a `time`."""

    id: str
    legs: Legs | None = None
    kind: TransferKind = "transfer"
    of: str | None = None
    expires_in: float | None = None
    data: Data = b""
    also: Iterable[Step] = ()
    time: datetime.datetime | None = None


class TransferOutcome(NamedTuple):
    """What became of one transfer of a batch or an import. Unless it is `done`, `text` says why for
    people. "declined" has a `cause` and perhaps an `account`, as in Declined. After "invalid",
    "denied" and "damaged", the id is still unused. After "unknown", repeat it with the same id.
    With `replayed`, an earlier call had decided."""

    id: str
    result: TransferResult
    version: int
    replayed: bool
    cause: Cause | None = None
    account: str | None = None
    text: str = ""

    @property
    def done(self) -> bool:
        return self.result == "done"


@dataclasses.dataclass(frozen=True, slots=True)
class Transfer:
    """A transfer. `legs`, `currencies` and `reversed` are by account. With `replayed`, an earlier
    attempt had made it, in this call or another.

    The call that makes a transfer returns it as it began, also when repeated. Only `look_up` tells
    the present `state`, the `reversed` amounts, which have no sign, and the ids of the `reversals`
    (1,000 of them if there are `more_reversals`).

    A pending transfer expires at its `deadline`, if it has one. It has ended at the version
    `ended_at`, perhaps by the transfer `posting`. A declined one has `cause` and `account`."""

    id: str
    kind: TransferKind
    state: TransferState
    legs: dict[str, int]
    currencies: dict[str, str]
    of: str | None
    data: bytes
    version: int
    replayed: bool
    imported: bool
    cause: Cause | None
    account: str | None
    deadline: datetime.datetime | None
    ended_at: int | None
    posting: str | None
    reversed: dict[str, int]
    reversals: tuple[str, ...]
    more_reversals: bool

    @property
    def time(self) -> datetime.datetime:
        """Of its entries or its decline, in UTC, to the millisecond."""
        return time_of(self.version)


@dataclasses.dataclass(frozen=True, slots=True)
class AccountEntry:
    """A line of a statement. It adds `amount` to the posted amount and `held_amount` to the held
    one; `posted`, `held` and `available` are the balances after it. A void or an expiry names the
    pending `transfer`. An "opening" entry stands for archived ones, and names none."""

    version: int
    transfer: str | None
    kind: EntryKind
    amount: int
    held_amount: int
    posted: int
    held: int
    available: int
    imported: bool

    @property
    def time(self) -> datetime.datetime:
        """In UTC, to the millisecond."""
        return time_of(self.version)
