"""The calls of a ledger."""

from collections.abc import Awaitable, Iterable
from types import EllipsisType
from typing import Any

from . import _ledger_calls as calls
from ._errors import Invalid, Unknown
from ._journals import check_exact, to_moment_or_zero
from ._ledger_choices import NewLegs
from ._ledger_lists import AsyncAccountStatement, AsyncListing, AsyncTransferListing, add_up
from ._ledger_messages import (batch_requests, change_of, check, error_of, fill, outcomes_of,
                               to_bound, to_text, to_texts)
from ._ledger_results import account_of, recorded_change_of, transfer_of
from ._ledger_values import (Account, AccountChange, Legs, NewTransfer, RecordedChange, Transfer,
                             TransferOutcome, TrialBalance)
from ._session import Session
from ._values import Data, Moment, to_bytes, to_flag, to_int
from ._writes import Step
from .v1 import ledger_pb2 as pb

DECIMALS_MAX = 30
PENDING_PAGE_MAX = 100
ACCOUNT, TRANSFER = "an account's id", "a transfer's id"


def checked_account(message: pb.Account, at: int, allow_inexact: bool) -> Account:
    """An import leaves only an account's past in doubt."""
    account = account_of(message)
    check_exact(account.exact or (at == 0 and account.state == "importing"), allow_inexact)
    return account


class AsyncLedger:
    """Accounts and transfers. Amounts are ints in the currency's smallest unit, such as cents.

    A transfer's id counts for good: a repeat gets the first outcome, done or Declined, and other
    content under that id raises Mismatch. So after Unknown, repeat the call with the same id."""

    def __init__(self, session: Session, name: str) -> None:
        self._session, self.name = session, to_text(name, "a ledger's name")

    def _read(self, method: str, request: Any, timeout: float | None) -> Awaitable[bytes]:
        request.ledger = self.name
        return calls.call(self._session, method, request.SerializeToString(),
                          self._session.reading(timeout))

    def _write(self, method: str, request: Any, timeout: float | None) -> Awaitable[bytes]:
        request.ledger = self.name
        return calls.write(self._session, method, request.SerializeToString(),
                           self._session.writing(timeout))

    def _change(self, method: str, request: Any, timeout: float | None,
                change_id: str | None = None) -> Awaitable[bytes]:
        request.ledger = self.name
        return calls.change(self._session, method, request, self._session.writing(timeout),
                            change_id)

    # ---- accounts ----

    async def open(self, id: str, currency: str, *, decimals: int | None = None,
                   floor: int | None = 0, ceiling: int | None = None, data: Data = b"",
                   importing: bool = False, change_id: str | None = None,
                   timeout: float | None = None) -> AccountChange:
        """Opens an account. A repeat changes nothing; with other terms it raises Mismatch.

        `floor=None` is for an account that stands for the outside world. `decimals` defaults to
        those of ISO 4217. An `importing` account takes only `import_transfers`, until `seal`."""
        if decimals is not None and not 0 <= to_int(decimals) <= DECIMALS_MAX:
            raise Invalid(f"a currency has 0 to {DECIMALS_MAX} decimals, not {decimals}")
        request = pb.OpenAccountRequest(
            id=to_text(id, ACCOUNT), currency=to_text(currency, "a currency"), decimals=decimals,
            floor=to_bound(floor), ceiling=to_bound(ceiling), data=to_bytes(data),
            state=pb.ACCOUNT_STATE_IMPORTING if to_flag(importing) else None)
        return change_of(pb.AccountResponse.FromString(
            await self._change("OpenAccount", request, timeout, change_id)))

    async def _update(self, id: str, timeout: float | None, change_id: str | None,
                      **changes: Any) -> AccountChange:
        request = pb.UpdateAccountRequest(id=to_text(id, ACCOUNT), **changes)
        return change_of(pb.AccountResponse.FromString(
            await self._change("UpdateAccount", request, timeout, change_id)))

    async def update(self, id: str, *, floor: int | None | EllipsisType = ...,
                     ceiling: int | None | EllipsisType = ..., data: Data | None = None,
                     change_id: str | None = None, timeout: float | None = None) -> AccountChange:
        """Changes what is given. A `floor` or `ceiling` of None removes that bound.

        Each call takes effect once. So do all calls for the account with the same `change_id`."""
        return await self._update(
            id, timeout, change_id,
            floor=None if isinstance(floor, EllipsisType) else to_bound(floor),
            ceiling=None if isinstance(ceiling, EllipsisType) else to_bound(ceiling),
            data=None if data is None else to_bytes(data))

    async def freeze(self, id: str, *, change_id: str | None = None,
                     timeout: float | None = None) -> AccountChange:
        """From now on the account can receive, but not pay."""
        return await self._update(id, timeout, change_id, state=pb.ACCOUNT_STATE_FROZEN)

    async def unfreeze(self, id: str, *, change_id: str | None = None,
                       timeout: float | None = None) -> AccountChange:
        """Makes the account's state "open", so that it can pay again."""
        return await self._update(id, timeout, change_id, state=pb.ACCOUNT_STATE_OPEN)

    async def seal(self, id: str, *, forced: bool = False, change_id: str | None = None,
                   timeout: float | None = None) -> AccountChange:
        """Ends an account's import for good. It leaves any other account as it is. Raises
        Declined if the account ends below its floor or above its ceiling, unless it is `forced`."""
        return await self._update(id, timeout, change_id, seal=True, forced=to_flag(forced))

    async def close_account(self, id: str, *, change_id: str | None = None,
                            timeout: float | None = None) -> AccountChange:
        """Closes the account for good. Raises Declined while it has a balance or a held amount."""
        return await self._update(id, timeout, change_id, state=pb.ACCOUNT_STATE_CLOSED)

    async def account(self, id: str, at: Moment | None = None, *, allow_inexact: bool = False,
                      timeout: float | None = None) -> Account | None:
        """The account, or None. Its amounts are those of now, or of a version or time."""
        request = pb.GetAccountRequest(id=to_text(id, ACCOUNT), at=to_moment_or_zero(at))
        answer = pb.AccountResponse.FromString(await self._read("GetAccount", request, timeout))
        if answer.result == pb.LEDGER_RESULT_NOT_FOUND:
            return None
        check(answer)
        return checked_account(answer.account, request.at, allow_inexact)

    def accounts(self, prefix: str = "", *, at: Moment | None = None,
                 ids: Iterable[str] | None = None, limit: int | None = None,
                 cursor: str | None = None, allow_inexact: bool = False,
                 timeout: float | None = None) -> AsyncListing[Account]:
        """The accounts whose ids begin with `prefix`, in their order, or those of up to 1,000 `ids`
        that exist. All amounts are of one moment: now, or `at`. `timeout` applies to each page."""
        if ids is not None and (prefix or limit or cursor):
            raise Invalid("ids exclude a prefix, a limit and a cursor")
        request = pb.ListAccountsRequest(
            prefix=to_text(prefix, "a prefix"), at=to_moment_or_zero(at),
            ids=None if ids is None else to_texts(ids, ACCOUNT))

        async def read(cursor: str, limit: int) -> tuple[Iterable[Account], str]:
            if ids is None:
                request.cursor, request.limit = cursor, limit
            elif not request.ids:  # the server would list all
                return (), ""
            page = pb.ListAccountsResponse.FromString(
                await self._read("ListAccounts", request, timeout))
            accounts = [checked_account(each, request.at, allow_inexact) for each in page.accounts]
            return accounts, page.cursor

        return AsyncListing(read, limit, cursor)

    async def trial_balance(self, prefixes: Iterable[str] = (), *, at: Moment | None = None,
                            allow_inexact: bool = False,
                            timeout: float | None = None) -> TrialBalance:
        """Sums all balances of one moment, by currency and prefix. An account counts under the
        longest of the `prefixes` that its id has, or under "". `timeout` applies to each page."""
        request = pb.TrialBalanceRequest(prefixes=to_texts(prefixes, "a prefix"),
                                         at=to_moment_or_zero(at))

        async def ask(cursor: str) -> pb.TrialBalanceResponse:
            request.cursor = cursor
            page: pb.TrialBalanceResponse = pb.TrialBalanceResponse.FromString(
                await self._read("TrialBalance", request, timeout))
            check_exact(page.exact, allow_inexact)
            return page

        return await add_up(ask)

    def changes(self, account: str, *, limit: int | None = None, cursor: str | None = None,
                timeout: float | None = None) -> AsyncListing[RecordedChange]:
        """The account's opening and changes, oldest first. Iterating can raise NotFound."""
        to_text(account, ACCOUNT)

        async def read(cursor: str, limit: int) -> tuple[Iterable[RecordedChange], str]:
            request = pb.ListChangesRequest(account=account, limit=limit, cursor=cursor)
            page = pb.ListChangesResponse.FromString(
                await self._read("ListChanges", request, timeout))
            if page.result != pb.LEDGER_RESULT_DONE:
                raise error_of(page.result, page.text)
            return map(recorded_change_of, page.changes), page.cursor

        return AsyncListing(read, limit, cursor)

    def statement(self, account: str, *, after: Moment | None = None, until: Moment | None = None,
                  newest_first: bool = False, with_pending: bool = False,
                  with_transfers: bool = False, limit: int | None = None, cursor: str | None = None,
                  allow_inexact: bool = False,
                  timeout: float | None = None) -> AsyncAccountStatement:
        """The account's entries `after` one version or time, and up to `until`. Those of pending
        transfers, voids and expiries come only `with_pending`. `with_transfers` gives each entry
        its `record`, with the data and all legs. Iterating can raise NotFound."""
        request = pb.AccountStatementRequest(
            account=to_text(account, ACCOUNT), after=to_moment_or_zero(after),
            until=to_moment_or_zero(until), newest_first=to_flag(newest_first),
            with_pending=to_flag(with_pending), with_transfers=to_flag(with_transfers))

        async def ask(cursor: str, limit: int) -> pb.AccountStatementResponse:
            request.cursor, request.limit = cursor, limit
            page: pb.AccountStatementResponse = pb.AccountStatementResponse.FromString(
                await self._read("AccountStatement", request, timeout))
            check_exact(page.exact or page.result != pb.LEDGER_RESULT_DONE, allow_inexact)
            return page

        return AsyncAccountStatement(ask, limit, cursor)

    # ---- transfers ----

    async def _make(self, transfer: NewTransfer, timeout: float | None) -> Transfer:
        request = pb.TransferRequest()
        fill(request.transfer, transfer)
        answer = pb.TransferResponse.FromString(await self._write("Transfer", request, timeout))
        check(answer, request.transfer)
        return transfer_of(answer.transfer, answer.replayed)

    async def transfer(self, id: str, legs: NewLegs, *, data: Data = b"", also: Iterable[Step] = (),
                       forced: bool = False, timeout: float | None = None) -> Transfer:
        """Moves the amounts of `legs`, such as {"ada": -1000, "seller": 970, "fees": 30}. The
        guards and operations in `also` commit with it, on keys outside the ledger.

        The ledger chooses an amount that is `up_to(n)`, `ALL` or `REST`, and the result's `legs`
        have it. A `forced` transfer passes floors, ceilings and freezes, and needs the permission
        ledger-force."""
        return await self._make(NewTransfer(id, legs, data=data, also=also, forced=forced), timeout)

    async def authorize(self, id: str, legs: NewLegs, *, expires_in: float | None = None,
                        data: Data = b"", also: Iterable[Step] = (),
                        timeout: float | None = None) -> Transfer:
        """Makes a pending transfer. It holds its debits until it is posted or voided, or for
        `expires_in` seconds. A leg of 0 lets the posting credit that account."""
        return await self._make(NewTransfer(id, legs, "pending", None, expires_in, data, also),
                                timeout)

    async def adjust(self, id: str, of: str, legs: Legs | None = None, *,
                     expires_in: float | None = None, data: Data = b"", also: Iterable[Step] = (),
                     timeout: float | None = None) -> Transfer:
        """Adds `legs` to what remains of the pending transfer `of`: {"ada": -500, "hotel": 500}
        holds 500 more. With `expires_in`, that now expires so many seconds from now."""
        if not to_text(of, TRANSFER):  # the server would make a new pending transfer
            raise Invalid("an adjustment needs the id of its pending transfer")
        return await self._make(NewTransfer(id, legs, "pending", of, expires_in, data, also),
                                timeout)

    async def post(self, id: str, of: str, legs: Legs | None = None, *, data: Data = b"",
                   also: Iterable[Step] = (), keep_open: bool = False, may_exceed: bool = False,
                   forced: bool = False, timeout: float | None = None) -> Transfer:
        """Ends the pending transfer `of`, and moves what remains of that. With `legs`, it may debit
        less and credit differently among the same accounts, and the rest returns.

        With `keep_open` the rest stays held, for further postings. With `may_exceed` it may debit
        more than is held. `forced` is as in `transfer`, and may also follow an expiry, once."""
        posting = NewTransfer(id, legs, "posting", of, None, data, also, forced=forced,
                              keep_open=keep_open, may_exceed=may_exceed)
        return await self._make(posting, timeout)

    async def void(self, id: str, *, timeout: float | None = None) -> Transfer:
        """Returns what the pending transfer holds, unless it is voided or expired already. Raises
        Declined if it has been posted."""
        request = pb.TransferName(id=to_text(id, TRANSFER))
        answer = pb.TransferResponse.FromString(
            await self._change("VoidTransfer", request, timeout))
        check(answer)
        return transfer_of(answer.transfer, answer.replayed)

    async def reverse(self, id: str, of: str, legs: Legs | None = None, *, data: Data = b"",
                      also: Iterable[Step] = (), forced: bool = False,
                      timeout: float | None = None) -> Transfer:
        """Moves back all that is left of the transfer `of`, or the part in `legs`, whose signs are
        the opposite of the original's. Together, the reversals never exceed any of its legs, even
        if they are `forced` as in `transfer`."""
        reversal = NewTransfer(id, legs, "reversal", of, None, data, also, forced=forced)
        return await self._make(reversal, timeout)

    async def batch(self, transfers: Iterable[NewTransfer], *,
                    timeout: float | None = None) -> list[TransferOutcome]:
        """Makes any number of transfers concurrently, in no particular order, and returns their
        outcomes in the order given. A decline is an outcome here, so look at each one's `done`.

        It sends up to 1,000 in a request, and `timeout` applies to each request."""
        return await calls.batch(self._session, batch_requests(self.name, transfers), timeout)

    async def import_transfers(self, transfers: Iterable[NewTransfer], *, dry_run: bool = False,
                               timeout: float | None = None) -> list[TransferOutcome]:
        """Books past transfers under their `time`, oldest first, into importing accounts. It takes
        up to 800 with 1,600 legs in all. If one is refused, it raises that one's error and writes
        none. A `dry_run` writes nothing, and returns every outcome in place of raising."""
        request = pb.ImportTransfersRequest(ledger=self.name, dry_run=to_flag(dry_run))
        for transfer in transfers:
            fill(request.transfers.add(), transfer)
        session = self._session
        if request.dry_run:
            attempts = session.reading(timeout)
            sent = calls.call(session, "ImportTransfers", request.SerializeToString(), attempts)
        else:
            attempts = session.writing(timeout)
            sent = calls.change(session, "ImportTransfers", request, attempts)
        answer = pb.TransferBatchResponse.FromString(await sent)
        outcomes = outcomes_of([asked.id for asked in request.transfers], answer, attempts.in_doubt)
        for outcome in outcomes:
            if outcome.result == "unknown":
                raise Unknown(outcome.text)
        if not request.dry_run:
            for result, asked in zip(answer.results, request.transfers):
                if result.decline.cause != pb.Decline.WITHHELD:
                    check(result, asked)
        return outcomes

    async def look_up(self, id: str, *, timeout: float | None = None) -> Transfer | None:
        """The transfer with its present state and its reversals, also if it was declined. None: the
        id has no outcome so far, though a call that is under way may still give it one."""
        request = pb.TransferName(id=to_text(id, TRANSFER))
        answer = pb.TransferResponse.FromString(await self._read("GetTransfer", request, timeout))
        if answer.result == pb.LEDGER_RESULT_NOT_FOUND:
            return None
        check(answer)
        return transfer_of(answer.transfer)

    def transfers(self, *, after: Moment | None = None, until: Moment | None = None,
                  with_pending: bool = False, limit: int | None = None, cursor: str | None = None,
                  allow_inexact: bool = False,
                  timeout: float | None = None) -> AsyncTransferListing:
        """The transfers `after` one version or time and up to `until`, each once and in no
        particular order. Pending ones and adjustments come only `with_pending`, declines never."""
        request = pb.ListTransfersRequest(
            after=to_moment_or_zero(after), until=to_moment_or_zero(until),
            with_pending=to_flag(with_pending))

        async def ask(cursor: str, limit: int) -> pb.ListTransfersResponse:
            request.cursor, request.limit = cursor, limit
            page: pb.ListTransfersResponse = pb.ListTransfersResponse.FromString(
                await self._read("ListTransfers", request, timeout))
            check_exact(page.exact, allow_inexact)
            return page

        return AsyncTransferListing(ask, limit, cursor)

    def pending(self, account: str, *, at: Moment | None = None, limit: int | None = None,
                cursor: str | None = None, timeout: float | None = None) -> AsyncListing[Transfer]:
        """The pending transfers that name the account, in no particular order: those open now, or
        `at` a moment within the retention, such as an Account's. Iterating can raise NotFound."""
        to_text(account, ACCOUNT)
        moment = to_moment_or_zero(at)

        async def read(cursor: str, limit: int) -> tuple[Iterable[Transfer], str]:
            request = pb.ListPendingRequest(account=account, limit=min(limit, PENDING_PAGE_MAX),
                                            cursor=cursor, at=moment)
            page = pb.ListPendingResponse.FromString(
                await self._read("ListPending", request, timeout))
            if page.result != pb.LEDGER_RESULT_DONE:
                raise error_of(page.result, page.text)
            return map(transfer_of, page.transfers), page.cursor

        return AsyncListing(read, limit, cursor)
