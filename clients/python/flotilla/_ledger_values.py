"""What a ledger's calls take and return. Amounts are in the currency's smallest unit."""

import dataclasses
import datetime
import typing
from collections.abc import Iterable, Mapping

from ._ledger_choices import NewLegs
from ._ledger_enums import AccountState, Cause, EntryKind, TransferKind, TransferState
from ._pickles import Extended as Extended  # noqa: F401  # pickles of 0.6.0 look for it here
from ._pickles import has_gained_fields
from ._values import Data, time_of
from ._writes import Step

Legs = Mapping[str, int]
"""Accounts and their amounts, which sum to zero in each currency. A negative amount is paid."""
TransferResult = typing.Literal[
    "done", "declined", "mismatch", "invalid", "denied", "damaged", "unknown"]
FLAGS = "forced", "keep_open", "may_exceed"


class TransferFields(typing.NamedTuple):
    """The items of a NewTransfer. Programs unpack them, so there will be no more."""

    id: str
    legs: NewLegs | None = None
    kind: TransferKind = "transfer"
    of: str | None = None
    expires_in: float | None = None
    data: Data = b""
    also: Iterable[Step] = ()
    time: datetime.datetime | None = None


class NewTransfer(TransferFields):
    """One transfer of a batch or an import. `kind` stands for the calls `transfer`, `authorize`,
    `post` and `reverse`, and the other fields for their arguments. "pending" with `of` stands for
    `adjust`. Only an import has a `time`. The three flags are no items of the tuple."""

    forced = False
    keep_open = False
    may_exceed = False

    def __new__(cls, id: str, legs: NewLegs | None = None, kind: TransferKind = "transfer",
                of: str | None = None, expires_in: float | None = None, data: Data = b"",
                also: Iterable[Step] = (), time: datetime.datetime | None = None, *,
                forced: bool = False, keep_open: bool = False,
                may_exceed: bool = False) -> typing.Self:
        self = tuple.__new__(cls, (id, legs, kind, of, expires_in, data, also, time))
        if forced or keep_open or may_exceed:
            self.forced, self.keep_open, self.may_exceed = forced, keep_open, may_exceed
        return self

    def _flags(self) -> dict[str, bool]:
        return {name: getattr(self, name) for name in FLAGS if getattr(self, name)}

    def _asdict(self) -> dict[str, typing.Any]:
        return super()._asdict() | self._flags()

    def _replace(self, /, **changes: typing.Any) -> typing.Self:
        flags = self._flags() | {name: changes.pop(name) for name in FLAGS if name in changes}
        changed = super()._replace(**changes)
        vars(changed).update(flags)
        return changed

    __replace__ = _replace

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in self._asdict().items())
        return f"{type(self).__name__}({fields})"


class TransferOutcome(typing.NamedTuple):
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

    @property
    def transfer(self) -> "Transfer | None":
        """If it is done and the ledger has chosen amounts: the transfer, whose `legs` have them."""
        return getattr(self, "_transfer", None)


class ChosenOutcome(TransferOutcome):
    """An outcome with room for its transfer. Programs unpack the tuple, so that cannot grow."""

    _transfer: "Transfer"


@dataclasses.dataclass(frozen=True, slots=True)
class TrialBalance:
    """The sums of all accounts' balances at one moment."""

    totals: tuple["LedgerTotal", ...]
    """By currency, and then by prefix."""
    at: int
    """The moment that the sums are of."""
    exact: bool
    """All balances in the sums are exact."""


# Generated from ledger.proto by ./dev clients --generate. Do not edit this section.


@dataclasses.dataclass(frozen=True, slots=True)
class Balances:
    """An account's amounts at one moment."""

    posted: int
    """posted = available + held."""
    held: int
    available: int
    at: int
    """The moment that the amounts are of."""
    exact: bool
    """False: the account is importing, the moment lies before its archived entries' end or is
    not reached yet, or a raw write has left a gap."""


@dataclasses.dataclass(frozen=True, slots=True)
class AccountTerms:
    """An account without its balances."""

    id: str
    currency: str
    decimals: int
    state: AccountState
    floor: int | None
    """The least available amount. None: it has none."""
    ceiling: int | None
    """The greatest posted amount. None: it has none."""
    data: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class AccountChange(AccountTerms):
    """An account that was opened or changed."""

    replayed: bool
    """It was so already, by an earlier attempt of this call or by another call."""


@dataclasses.dataclass(frozen=True, slots=True)
class Account(AccountTerms):
    """An account with its present terms, and your data."""

    posted: int
    """posted = available + held."""
    held: int
    available: int
    at: int
    """The moment that the amounts are of."""
    exact: bool
    """False: the account is importing, the moment lies before its archived entries' end or is
    not reached yet, or a raw write has left a gap."""


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class Transfer:
    """What a ledger keeps under a transfer's id."""

    id: str
    kind: TransferKind
    state: TransferState
    """The call that makes a transfer tells its first state, also when repeated. A look-up tells
    the present one."""
    legs: dict[str, int]
    currencies: dict[str, str]
    """By account."""
    of: str | None
    """Of a posting or a reversal: the original's id. Of a reversal that was done, this is the
    transfer that has moved the money."""
    data: bytes
    version: int
    """The moment of its entries, or of its decline."""
    replayed: bool
    """It was so already, by an earlier attempt of this call or by another call."""
    imported: bool
    cause: Cause | None
    """Why it was declined."""
    account: str | None
    """The account that the cause lies with, if any."""
    deadline: datetime.datetime | None
    """When a pending transfer expires, if it ever does."""
    ended_at: int | None
    """The moment at which a pending transfer has ended, if it has."""
    posting: str | None
    """The id of a pending transfer's posting, if it has one."""
    reversed: dict[str, int]
    """How much has been reversed, by account and without a sign. Only a look-up tells it."""
    reversals: tuple[str, ...]
    """The ids of its reversals, or of 1,000 of them if there are more. Only a look-up tells
    them."""
    more_reversals: bool
    user: str | None = dataclasses.field(default=None, kw_only=True)
    """Who has made it. It has none without TLS, or from before cluster version 9."""
    redacted: bool | None = dataclasses.field(default=None, kw_only=True)
    """Its data has been removed. A repeat must still have that data."""
    forced: bool | None = dataclasses.field(default=None, kw_only=True)
    """It was allowed to pass floors, ceilings and freezes."""
    keep_open: bool | None = dataclasses.field(default=None, kw_only=True)
    """Of a posting: it has left the rest held."""
    postings: tuple[str, ...] | None = dataclasses.field(default=None, kw_only=True)
    """Of a pending transfer that was adjusted or posted in parts: the ids of its postings,
    oldest first. Only look-ups and lists of pending transfers tell this and the next two."""
    adjustments: tuple[str, ...] | None = dataclasses.field(default=None, kw_only=True)
    """The ids of its adjustments, oldest first."""
    remaining: dict[str, int] | None = dataclasses.field(default=None, kw_only=True)
    """What remains of its legs while it is open, if that is not `legs`."""

    @property
    def time(self) -> datetime.datetime:
        """That of `version`, in UTC, to the millisecond."""
        return time_of(self.version)


@has_gained_fields
@dataclasses.dataclass(frozen=True, slots=True)
class AccountEntry:
    """One line of an account's statement."""

    version: int
    transfer: str | None
    """The transfer's id; of a void or an expiry, that of the pending transfer. An opening entry
    has none."""
    kind: EntryKind
    amount: int
    """What it adds to the posted amount."""
    held_amount: int
    """What it adds to the held amount."""
    posted: int
    """This and the next two are the balances after it."""
    held: int
    available: int
    imported: bool
    record: Transfer | None = dataclasses.field(default=None, kw_only=True)
    """With `with_transfers`: its transfer, with the data and all legs, in its first state."""

    @property
    def time(self) -> datetime.datetime:
        """That of `version`, in UTC, to the millisecond."""
        return time_of(self.version)


@dataclasses.dataclass(frozen=True, slots=True)
class RecordedChange:
    """One line of an account's history. It never has the account's data."""

    id: str | None
    """The change id, if the request had one."""
    version: int
    user: str | None
    """Who has made it. A connection without TLS has no user."""
    opened: bool
    """It has opened the account. The next five are then false."""
    changed_state: bool
    changed_floor: bool
    changed_ceiling: bool
    changed_data: bool
    redacted: bool
    """It has begun to remove the data of the account and its transfers."""
    currency: str
    """This and the next four are the terms after it."""
    decimals: int
    state: AccountState
    floor: int | None
    """The least available amount. None: it has none."""
    ceiling: int | None
    """The greatest posted amount. None: it has none."""

    @property
    def time(self) -> datetime.datetime:
        """That of `version`, in UTC, to the millisecond."""
        return time_of(self.version)


@dataclasses.dataclass(frozen=True, slots=True)
class LedgerTotal:
    """The sums of the accounts that have one currency and one prefix."""

    currency: str
    decimals: int
    prefix: str
    accounts: int
    """How many accounts it covers."""
    debits: int
    """The sum of the negative posted balances, without a sign."""
    credits: int
    """The sum of the positive ones."""
    held: int


# End of the generated section.
