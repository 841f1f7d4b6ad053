"""The blocking form. Each class hands its calls to its twin for asyncio, in the background."""

import functools
import os
import weakref
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from . import _turns as turns
from ._attempt import Attempt
from ._background import background, run
from ._bulk import Items, items_of
from ._client import AsyncClient
from ._errors import Error
from ._leases import AsyncLease, AsyncLock, never
from ._ledger import AsyncLedger
from ._ledger_lists import AsyncAccountStatement, AsyncListing, AsyncTransferListing
from ._ledger_values import (Account, AccountEntry, Balances, NewTransfer, RecordedChange, Transfer,
                             TransferOutcome)
from ._reads import AsyncScan
from ._runs import Runs, check_function, finished, runs_of
from ._snapshot import AsyncSnapshot
from ._threads import call_in
from ._transaction import AsyncTransaction, BufferedWrites
from ._values import Committed, Data, Event, Moment, Row, T
from ._watch import AsyncWatch
from ._writes import Step

P = ParamSpec("P")
U = TypeVar("U")


def blocking(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]
             ) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> T:
        return run(method(self._twin, *arguments, **options))
    return call


def wrapping(method: Callable[Concatenate[Any, P], T],
             wrap: Callable[[T], U]) -> Callable[Concatenate[Any, P], U]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> U:
        return wrap(method(self._twin, *arguments, **options))
    return call


class TetheredExit:
    """An `__exit__` that tells when its `with` statement is over, even if it never gets to run.

    An interrupt can strike between `__enter__` and the block, or at the first instruction of
    `__exit__`, where no `try` can catch it. But the statement looks up `__exit__` before it enters,
    and holds the only reference to the result until it is over. So each look-up makes a new object,
    and leaves a weak reference to that in `_tethers`."""

    def __init__(self, function: Callable[..., None]) -> None:
        self._function = function

    def __get__(self, instance: Any, _: object = None) -> Callable[..., None]:
        if instance is None:
            return self._function
        bound = functools.partial(self._function, instance)
        instance._tethers = [*living(instance._tethers), weakref.ref(bound)]
        return bound


def living(tethers: list[weakref.ref[Any]]) -> list[weakref.ref[Any]]:
    return [tether for tether in tethers if tether()]


def is_over(tethers: list[weakref.ref[Any]]) -> Callable[[], bool]:
    """Of the `with` statement that is being entered. A direct call of `__enter__` has none."""
    held = living(tethers)
    return (lambda: not living(held)) if held else never


class Scan:
    """The rows of a scan, in order. After an error, iterating again goes on where it stopped."""

    def __init__(self, twin: AsyncScan) -> None:
        self._twin = twin

    @property
    def version(self) -> int:
        """Of the snapshot, from the first row or the end on. Watch `after` it."""
        return self._twin.version

    def __iter__(self) -> "Scan":
        return self

    def __next__(self) -> Row:
        while not (row := self._twin._take()):
            if not run(self._twin._fill()):
                raise StopIteration
        return row


class Watch:
    """Each change of each key, once and in order. It reconnects for as long as it takes. Use it in
    `with`, or `close` it, which any thread may do."""

    def __init__(self, twin: AsyncWatch) -> None:
        self._twin = twin
        self._finalizer = weakref.finalize(self, lambda: background().start(twin.close))
        self._finalizer.atexit = False
        run(twin.__aenter__())

    @property
    def progress(self) -> int:
        """Every event up to this version was delivered, so a later watch can go on `after` it."""
        return self._twin.progress

    def poll(self, timeout: float | None) -> Event | None:
        """The next event, or None if none comes within `timeout` seconds. Raises Invalid once the
        watch is closed."""
        return self._twin._events.popleft() if run(self._twin._poll(timeout)) else None

    def close(self) -> None:
        """Ends the iteration, also one that is waiting."""
        run(self._twin.close())
        self._finalizer.detach()

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Event:
        if self._twin._closed or (not self._twin._events and not run(self._twin._fill())):
            raise StopIteration
        return self._twin._events.popleft()


class Snapshot:
    """Keeps a version readable, for any client. If its server fails, it goes on at another. Use it
    in `with`, or `close` it, which any thread may do."""

    def __init__(self, twin: AsyncSnapshot) -> None:
        self._twin = twin
        self._finalizer = weakref.finalize(self, lambda: background().start(twin.close))
        self._finalizer.atexit = False
        run(twin.__aenter__(), AsyncSnapshot.close)

    @property
    def version(self) -> int:
        """To read `at`."""
        return self._twin.version

    @property
    def error(self) -> Error | None:
        """None until the hold has ended for good, and then why. Closing it is no error."""
        return self._twin.error

    def close(self) -> None:
        """Gives up the hold."""
        run(self._twin.close())
        self._finalizer.detach()

    def __enter__(self) -> "Snapshot":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Lease:
    """Keys that are written with `lease=lease.id` are deleted when it ends. As a context manager,
    it is revoked at the end of the block."""

    def __init__(self, twin: AsyncLease) -> None:
        self._twin, self.ttl = twin, twin.ttl
        self._tethers: list[weakref.ref[Any]] = []
        alive = weakref.ref(self)
        self._is_unknown = twin._is_abandoned = lambda: alive() is None  # and nobody has its id

    @property
    def id(self) -> int:
        if self._twin._is_abandoned is self._is_unknown:
            self._twin._is_abandoned = never
        return self._twin.id

    @property
    def alive(self) -> bool:
        """False once it has ended, or while its renewal is overdue."""
        return self._twin.alive

    renew = blocking(AsyncLease.renew)
    time_to_live = blocking(AsyncLease.time_to_live)
    revoke = blocking(AsyncLease.revoke)

    def __enter__(self) -> "Lease":
        self._twin._is_abandoned = is_over(self._tethers)
        return self

    @TetheredExit
    def __exit__(self, *_: object) -> None:
        run(self._twin.__aexit__())


class Lock:
    """It is held inside `with`. A holder that pauses can lose it unawares, so use `guard`."""

    def __init__(self, twin: AsyncLock) -> None:
        self._twin = twin
        self._tethers: list[weakref.ref[Any]] = []

    @property
    def token(self) -> int:
        """For fencing in other systems: each holder has a greater one."""
        return self._twin.token

    @property
    def held(self) -> bool:
        """Whether its lease is alive, and its watch has seen no change of the key."""
        return self._twin.held

    @property
    def guard(self) -> Step:
        """Refuses a write once the lock is lost."""
        return self._twin.guard

    def __enter__(self) -> "Lock":
        run(self._twin._enter(is_over(self._tethers)), AsyncLock.__aexit__)
        return self

    @TetheredExit
    def __exit__(self, *_: object) -> None:
        run(self._twin.__aexit__())


class Transaction(BufferedWrites):
    """Reads see one snapshot, and the transaction's own writes. Writes wait for the commit."""

    def __init__(self, attempt: Attempt) -> None:
        super().__init__(attempt)
        self._twin = AsyncTransaction(attempt)

    get = blocking(AsyncTransaction.get)
    get_many = blocking(AsyncTransaction.get_many)
    scan = wrapping(AsyncTransaction.scan, Scan)

    def require(self, guard: Step) -> None:
        """Raises Refused unless the guard holds, such as that of a lock. It reads the guard's key,
        so the transaction commits only if the guard still holds then."""
        run(self._twin.require(guard))


class Listing(Generic[T]):
    """The items of a list, in order. After an error, iterating again goes on where it stopped."""

    def __init__(self, twin: AsyncListing[T]) -> None:
        self._twin = twin

    @property
    def cursor(self) -> str | None:
        """After the last item: the `cursor` for a call that goes on where `limit` has ended this
        one. None if the list has no more."""
        return self._twin.cursor

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        if not self._twin._items and not run(self._twin._fill()):
            raise StopIteration
        return self._twin._items.popleft()


class AccountStatement(Listing[AccountEntry]):
    """An account's entries. Its other attributes are known once the iteration has begun."""

    _twin: AsyncAccountStatement

    @property
    def currency(self) -> str:
        return self._twin.currency

    @property
    def decimals(self) -> int:
        return self._twin.decimals

    @property
    def closing(self) -> Balances | None:
        """The balances at `until`, once the entries next to that moment have been read."""
        return self._twin.closing

    @property
    def exact(self) -> bool:
        """False if the account is importing, or a raw write has changed an entry read so far."""
        return self._twin.exact


class TransferListing(Listing[Transfer]):
    """The transfers of a period. Its other attributes are known once the iteration has begun."""

    _twin: AsyncTransferListing

    @property
    def until(self) -> int:
        """The end of the period, and so the `after` of the next one."""
        return self._twin.until

    @property
    def exact(self) -> bool:
        """As of a statement, but for all accounts. It is final once the iteration has ended."""
        return self._twin.exact


class Ledger:
    """Accounts and transfers. Amounts are ints in the currency's smallest unit, such as cents.

    A transfer's id counts for good: a repeat gets the first outcome, done or Declined, and other
    content under that id raises Mismatch. So after Unknown, repeat the call with the same id."""

    def __init__(self, twin: AsyncLedger) -> None:
        self._twin, self.name = twin, twin.name

    open = blocking(AsyncLedger.open)
    update = blocking(AsyncLedger.update)
    freeze = blocking(AsyncLedger.freeze)
    unfreeze = blocking(AsyncLedger.unfreeze)
    seal = blocking(AsyncLedger.seal)
    close_account = blocking(AsyncLedger.close_account)
    account = blocking(AsyncLedger.account)
    accounts = wrapping(AsyncLedger.accounts, Listing[Account])
    trial_balance = blocking(AsyncLedger.trial_balance)
    changes = wrapping(AsyncLedger.changes, Listing[RecordedChange])
    statement = wrapping(AsyncLedger.statement, AccountStatement)
    transfer = blocking(AsyncLedger.transfer)
    authorize = blocking(AsyncLedger.authorize)
    adjust = blocking(AsyncLedger.adjust)
    post = blocking(AsyncLedger.post)
    void = blocking(AsyncLedger.void)
    reverse = blocking(AsyncLedger.reverse)
    look_up = blocking(AsyncLedger.look_up)
    transfers = wrapping(AsyncLedger.transfers, TransferListing)
    pending = wrapping(AsyncLedger.pending, Listing[Transfer])

    def batch(self, transfers: Iterable[NewTransfer], *,
              timeout: float | None = None) -> list[TransferOutcome]:
        """As AsyncLedger.batch. A generator runs on the calling thread, and may use the client."""
        return run(self._twin.batch(list(transfers), timeout=timeout))

    def import_transfers(self, transfers: Iterable[NewTransfer], *, dry_run: bool = False,
                         timeout: float | None = None) -> list[TransferOutcome]:
        """As AsyncLedger.import_transfers."""
        return run(self._twin.import_transfers(list(transfers), dry_run=dry_run, timeout=timeout))


class Client:
    """A blocking client, which all threads and greenlets can share. It connects when needed, anew
    in each forked process.

    `addresses` of routers or nodes are tried in turn; the default is $FLOTILLA_ROUTER, or else
    127.0.0.1:7000. `certs_dir` or $FLOTILLA_CERTS_DIR turns on TLS, and `user` logs in by password.
    `insecure` allows plaintext beyond loopback. A call retries for `timeout` seconds. With
    `spread`, it begins at a random address. It follows planned switches to `standby` and back."""

    def __init__(self, addresses: str | Iterable[str] | None = None, *,
                 certs_dir: str | os.PathLike[str] | None = None, user: str | None = None,
                 password: Data | None = None, insecure: bool = False, timeout: float = 15,
                 spread: bool = False, standby: str | Iterable[str] | None = None,
                 client_name: str | None = None) -> None:
        self._twin = AsyncClient(addresses, certs_dir=certs_dir, user=user, password=password,
                                 insecure=insecure, timeout=timeout, spread=spread, standby=standby,
                                 client_name=client_name)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = blocking(AsyncClient.close)
    ping = blocking(AsyncClient.ping)
    ledger = wrapping(AsyncClient.ledger, Ledger)
    get = blocking(AsyncClient.get)
    get_many = blocking(AsyncClient.get_many)
    scan = wrapping(AsyncClient.scan, Scan)
    count = blocking(AsyncClient.count)
    estimate = blocking(AsyncClient.estimate)
    split_keys = blocking(AsyncClient.split_keys)
    current_version = blocking(AsyncClient.current_version)
    snapshot = wrapping(AsyncClient.snapshot, Snapshot)
    statement = blocking(AsyncClient.statement)
    balance = blocking(AsyncClient.balance)
    watch = wrapping(AsyncClient.watch, Watch)
    write = blocking(AsyncClient.write)
    put = blocking(AsyncClient.put)
    delete = blocking(AsyncClient.delete)
    clear = blocking(AsyncClient.clear)
    delete_span = blocking(AsyncClient.delete_span)
    outcome = blocking(AsyncClient.outcome)
    look_up = blocking(AsyncClient.look_up)
    lock = wrapping(AsyncClient.lock, Lock)
    hold = blocking(AsyncClient.hold)
    confirm = blocking(AsyncClient.confirm)
    release = blocking(AsyncClient.release)
    extend = blocking(AsyncClient.extend)
    hold_status = blocking(AsyncClient.hold_status)
    holds = blocking(AsyncClient.holds)

    def lease(self, ttl: float, *, keep_alive: bool = True) -> Lease:
        """Grants a lease that ends `ttl` seconds after its last renewal; at least 1."""
        async def grant() -> Lease:  # in the background, where no interrupt can strike
            return Lease(await self._twin.lease(ttl, keep_alive=keep_alive))

        async def revoke(lease: Lease) -> None:
            await lease._twin.__aexit__()

        return run(grant(), revoke)

    def put_bulk(self, rows: Items, *, ttl: float | None = None,
                 timeout: float | None = None) -> int:
        """As AsyncClient.put_bulk, so it is NOT atomic. It reads the rows on the calling thread."""
        bulk, items = self._twin._bulk_put(ttl, timeout), items_of(rows)
        loop = background().loop
        try:
            call_in(loop, bulk.start_timer)
            while not bulk.has_ended:
                bulk.gather(items)
                run(bulk.write_piece())
        finally:
            call_in(loop, bulk.stop_timer)
        return bulk.written

    def transact(self, function: Callable[[Transaction], T], *, request_id: Data | None = None,
                 idempotency_key: Data | None = None, fingerprint: Data | None = None,
                 same_steps: bool = False, scope: Data | None = None, read_only: bool = False,
                 at: Moment = 0, timeout: float | None = None) -> Committed[T]:
        """As AsyncClient.transact. The function runs on the calling thread."""
        check_function(function)
        session = self._twin._session
        runs: Runs[T] = runs_of(session, request_id, idempotency_key, fingerprint, same_steps,
                                scope, timeout, read_only, at)
        outer, attempt = turns.current.get(), runs.begin()

        def end() -> None:
            attempt.close()
            runs.turn.end()

        try:
            turns.current.set(runs.turn)
            while not (committed := run_once(runs, attempt, function)):
                attempt = runs.begin()  # `runs` has closed the last one
            return committed
        finally:
            try:
                if not runs.turn.ended:
                    call_in(background().loop, end)
            except BaseException:  # an interrupt must not leave keys locked
                call_in(background().loop, end)
                raise
            turns.current.set(outer)


def run_once(runs: Runs[T], attempt: Attempt,
             function: Callable[[Transaction], T]) -> Committed[T] | None:
    try:
        value = finished(function(Transaction(attempt)))
    except Exception as error:
        return run(runs.raised(attempt, error))
    return run(commit(runs, attempt, value))


async def commit(runs: Runs[T], attempt: Attempt, value: T) -> Committed[T] | None:
    """Ending the call here saves waking the background thread once more."""
    if committed := await runs.returned(attempt, value):
        attempt.close()
        runs.turn.end()
    return committed
