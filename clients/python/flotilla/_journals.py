"""Reading the journal of a counter."""

import dataclasses
import datetime
from typing import Literal

from ._errors import Inexact, Invalid
from ._session import Session
from ._values import Data, Moment, time_of, to_bytes, to_flag, to_int64, to_moment
from .v1 import kv_pb2 as kv

PAGE_ENTRIES_MAX = 1000


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One journaled add, and the `sum` after it. `position` orders the entries of one version.

    With `gap`, the counter was changed otherwise since the entry before, or entries are deleted
    there. With `rewritten`, somebody has put this entry's row, here or before it was imported."""

    version: int
    position: int
    delta: int
    sum: int
    note: bytes
    gap: bool
    rewritten: bool

    @property
    def time(self) -> datetime.datetime:
        """Of the commit, in UTC, to the millisecond."""
        return time_of(self.version)

    @property
    def origin(self) -> Literal["added", "imported", "opening"]:
        """An imported entry was made elsewhere, and has kept its version. An opening entry stands
        for those that are archived, and its `delta` is their sum."""
        if isinstance(self, ImportedEntry):
            return "imported"
        return "opening" if isinstance(self, OpeningEntry) else "added"


# A released dataclass never gains a field, so an entry's class tells its origin.
class ImportedEntry(Entry):
    __slots__ = ()


class OpeningEntry(Entry):
    __slots__ = ()


ENTRY_CLASSES: dict[int, type[Entry]] = {kv.JournalEntry.IMPORTED: ImportedEntry,
                                         kv.JournalEntry.OPENING: OpeningEntry}


class MayBeMissing:
    """A released dataclass never gains a field, and its results must compare as they did."""

    __slots__ = ("_missing",)

    @property
    def missing(self) -> bool:
        """The counter never existed, or was deleted with its journal. This is no field, so a copy
        of the balance does not have it."""
        return getattr(self, "_missing", False)


@dataclasses.dataclass(frozen=True, slots=True)
class Balance(MayBeMissing):
    """What a counter held at the version `at`. With `gap`, the journal misses a change near that
    moment, and `sum` may only be that of the entry before, or 0.

    It is `exact` if the counter is known to have held `sum` at the moment that was asked for. If
    the cluster has not reached that, it is not, and `at` is the moment that was reached."""

    sum: int
    gap: bool
    exact: bool
    at: int


@dataclasses.dataclass(frozen=True, slots=True)
class Statement:
    """A page of entries. `cursor` leads to the next, and is None on the last. `closing` is the
    balance as of `until`, on the page that reaches there: the last, or the first of
    `newest_first`."""

    entries: tuple[Entry, ...]
    cursor: str | None
    closing: Balance | None


def to_moment_or_zero(moment: Moment | None) -> int:
    return 0 if moment is None else to_moment(moment)


def check_exact(exact: bool, allow_inexact: bool) -> None:
    if not to_flag(allow_inexact) and not exact:
        raise Inexact("the answer could be wrong: the entries of that time are archived, the "
                      "moment is not reached, an account is importing, or a repair or a raw write "
                      "has changed the entries; to get it all the same, give allow_inexact=True")


def entry_of(told: kv.JournalEntry) -> Entry:
    kind = ENTRY_CLASSES.get(told.origin, Entry)
    return kind(told.version, told.position, int(told.delta), int(told.sum), told.note, told.gap,
                told.rewritten)


def balance_of(answer: kv.BalanceResponse) -> Balance:
    told = Balance(int(answer.sum), answer.gap, answer.exact, answer.at)
    object.__setattr__(told, "_missing", answer.missing)
    return told


def statement_request(key: Data, after: Moment | None, until: Moment | None, newest_first: bool,
                      limit: int, cursor: str | None) -> kv.StatementRequest:
    if not 1 <= to_int64(limit) <= PAGE_ENTRIES_MAX:
        raise Invalid(f"a page has 1 to {PAGE_ENTRIES_MAX} entries, not {limit}; get more with its "
                      "cursor")
    if not isinstance(cursor, (str, type(None))):
        raise TypeError(f"expected a statement's cursor as str, not {type(cursor).__name__}")
    return kv.StatementRequest(key=to_bytes(key), after=to_moment_or_zero(after),
                               until=to_moment_or_zero(until), newest_first=to_flag(newest_first),
                               limit=limit, cursor=cursor)


async def statement(session: Session, request: kv.StatementRequest, allow_inexact: bool,
                    timeout: float | None) -> Statement:
    page = kv.StatementResponse.FromString(await session.unary(
        "Statement", request.SerializeToString(), session.reading(timeout), False))
    check_exact(page.closing.exact or not page.HasField("closing"), allow_inexact)
    return Statement(tuple(map(entry_of, page.entries)), page.cursor or None,
                     balance_of(page.closing) if page.HasField("closing") else None)


async def balance(session: Session, key: Data, at: Moment | None, allow_inexact: bool,
                  timeout: float | None) -> Balance:
    request = kv.BalanceRequest(key=to_bytes(key), at=to_moment_or_zero(at))
    told = balance_of(kv.BalanceResponse.FromString(await session.unary(
        "Balance", request.SerializeToString(), session.reading(timeout), False)))
    check_exact(told.exact, allow_inexact)
    return told
