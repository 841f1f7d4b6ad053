"""A ledger's lists, which read page after page."""

import collections
import dataclasses
from collections.abc import Awaitable, Callable, Iterable
from typing import Generic, Self

from ._errors import Invalid
from ._ledger_messages import error_of, to_text
from ._ledger_results import account_entry_of, balances_of, ledger_total_of, transfer_of
from ._ledger_values import AccountEntry, Balances, LedgerTotal, Transfer, TrialBalance
from ._values import T, to_int
from .v1 import ledger_pb2 as pb

PAGE_ITEMS_MAX = 1000


class AsyncListing(Generic[T]):
    """The items of a list, in order. After an error, iterating again goes on where it stopped."""

    def __init__(self, read: Callable[[str, int], Awaitable[tuple[Iterable[T], str]]],
                 limit: int | None, cursor: str | None) -> None:
        """`read` gets a cursor and the most items to return. It also returns the next cursor."""
        if limit is not None and to_int(limit) < 1:
            raise Invalid(f"a limit cannot be {limit}; leave it out to get the whole list")
        self._read, self._left = read, limit
        self._cursor = "" if cursor is None else to_text(cursor, "a cursor")
        self._items: collections.deque[T] = collections.deque()

    @property
    def cursor(self) -> str | None:
        """After the last item: the `cursor` for a call that goes on where `limit` has ended this
        one. None if the list has no more."""
        if self._items or self._left != 0:
            raise Invalid("iterate the list to its end before you take its cursor")
        return self._cursor or None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if not await self._fill():
            raise StopAsyncIteration
        return self._items.popleft()

    async def _fill(self) -> bool:
        while not self._items and self._left != 0:
            items, self._cursor = await self._read(
                self._cursor, min(self._left or PAGE_ITEMS_MAX, PAGE_ITEMS_MAX))
            self._items += items
            if not self._cursor:
                self._left = 0
            elif self._left:
                self._left = max(self._left - len(self._items), 0)
        return bool(self._items)


class AsyncAccountStatement(AsyncListing[AccountEntry]):
    """An account's entries. Its other attributes are known once the iteration has begun."""

    def __init__(self, ask: Callable[[str, int], Awaitable[pb.AccountStatementResponse]],
                 limit: int | None, cursor: str | None) -> None:
        super().__init__(self._read_page, limit, cursor)
        self._ask = ask
        self._page: pb.AccountStatementResponse | None = None
        self._closing: Balances | None = None
        self._exact = True

    @property
    def currency(self) -> str:
        return self._last_page().currency

    @property
    def decimals(self) -> int:
        return self._last_page().decimals

    @property
    def closing(self) -> Balances | None:
        """The balances at `until`, once the entries next to that moment have been read."""
        self._last_page()
        return self._closing

    @property
    def exact(self) -> bool:
        """False if the account is importing, a moment is archived or not reached yet, or a raw
        write has changed an entry. It is final once the iteration has ended."""
        self._last_page()
        return self._exact

    def _last_page(self) -> pb.AccountStatementResponse:
        if self._page is None:
            raise Invalid("the statement has read nothing yet; iterate it first")
        return self._page

    async def _read_page(self, cursor: str, limit: int) -> tuple[Iterable[AccountEntry], str]:
        page = await self._ask(cursor, limit)
        if page.result != pb.LEDGER_RESULT_DONE:
            raise error_of(page.result, page.text)
        self._page = page
        self._exact &= page.exact
        if page.HasField("closing"):
            self._closing = balances_of(page.closing)
        return map(account_entry_of, page.entries), page.cursor


class AsyncTransferListing(AsyncListing[Transfer]):
    """The transfers of a period. Its other attributes are known once the iteration has begun."""

    def __init__(self, ask: Callable[[str, int], Awaitable[pb.ListTransfersResponse]],
                 limit: int | None, cursor: str | None) -> None:
        super().__init__(self._read_page, limit, cursor)
        self._ask = ask
        self._has_begun = False
        self._until = 0
        self._exact = True

    @property
    def until(self) -> int:
        """The end of the period, and so the `after` of the next one."""
        self._check_begun()
        return self._until

    @property
    def exact(self) -> bool:
        """As of a statement, but for all accounts. It is final once the iteration has ended."""
        self._check_begun()
        return self._exact

    def _check_begun(self) -> None:
        if not self._has_begun:
            raise Invalid("the list has read nothing yet; iterate it first")

    async def _read_page(self, cursor: str, limit: int) -> tuple[Iterable[Transfer], str]:
        page = await self._ask(cursor, limit)
        self._has_begun, self._until = True, page.until
        self._exact &= page.exact
        return map(transfer_of, page.transfers), page.cursor


def sum_of(one: LedgerTotal, other: LedgerTotal) -> LedgerTotal:
    return dataclasses.replace(
        one, accounts=one.accounts + other.accounts, debits=one.debits + other.debits,
        credits=one.credits + other.credits, held=one.held + other.held)


async def add_up(ask: Callable[[str], Awaitable[pb.TrialBalanceResponse]]) -> TrialBalance:
    """`ask` reads the page of a cursor."""
    totals: dict[tuple[str, int, str], LedgerTotal] = {}
    cursor, exact = "", True
    while True:
        page = await ask(cursor)
        for total in map(ledger_total_of, page.totals):
            key = total.currency, total.decimals, total.prefix
            totals[key] = sum_of(totals[key], total) if key in totals else total
        cursor, exact = page.cursor, exact and page.exact
        if not cursor:
            return TrialBalance(tuple(totals[key] for key in sorted(totals)), page.at, exact)
