"""The calls of a client."""

import dataclasses
import functools
import os
import pathlib
import random
import re
import sys
from collections.abc import AsyncIterable, Awaitable, Callable, Iterable
from datetime import datetime

from . import _bulk as bulk
from . import _errands as errands
from . import _holds as holds
from . import _journals as journals
from . import _leases as leases
from . import _questions as questions
from . import _turns as turns
from . import _writes as writes
from ._errors import Invalid, Unknown
from ._holds import OpenHolds
from ._leaders import Leaders
from ._ledger import AsyncLedger
from ._reads import AsyncScan, Mode, get_all, row_of, to_mode
from ._runs import Runs, check_function, finished, runs_of
from ._server import Identity, Server
from ._session import Local, Session
from ._snapshot import AsyncSnapshot
from ._transaction import AsyncTransaction
from ._values import (Committed, Data, Hold, HoldStatus, KeyOutcome, Moment, Outcome, Row, T,
                      Written, to_bytes, to_flag, to_int64, to_moment, to_span, to_version)
from ._watch import AsyncWatch
from .v1 import kv_pb2 as kv


def to_addresses(addresses: str | Iterable[str]) -> list[str]:
    several = isinstance(addresses, Iterable) and not isinstance(addresses, str)
    listed = ",".join(map(str, addresses)) if several else str(addresses)
    return [address.strip() for address in listed.split(",")]


def program_name() -> str:
    """The script's file name, or that of the module after `python -m`."""
    spec = getattr(sys.modules.get("__main__"), "__spec__", None)
    if spec and (module := str(spec.name).removesuffix(".__main__")) != "__main__":
        return module
    script = os.path.basename(sys.argv[0]) if sys.argv else ""
    return script if script not in ("", "-", "-c") else "python"


def to_client_name(name: str | None) -> str:
    """As a server shows it. A header takes only printable ASCII, with no space at its ends."""
    if not isinstance(name, (str, type(None))):
        raise TypeError(f"expected the client's name as str, not {type(name).__name__}")
    return re.sub(r'[^ -~]|["\\]|^ | \Z', "?", (name or program_name())[:64])


class AsyncClient:
    """A client for asyncio, which all tasks can share. It connects when needed, anew in each event
    loop and in each forked process.

    `addresses` of routers or nodes are tried in turn; the default is $FLOTILLA_ROUTER, or else
    127.0.0.1:7000. Reads and writes go straight to their leaders among these and the advertised
    nodes. `certs_dir` or $FLOTILLA_CERTS_DIR turns on TLS, and `user` logs in by password.
    `insecure` allows plaintext beyond loopback. A call retries for `timeout` seconds. With
    `spread`, it begins at a random address. It follows planned switches to `standby` and back.
    Operators see its calls under `client_name`; the default is the program's file name."""

    def __init__(self, addresses: str | Iterable[str] | None = None, *,
                 certs_dir: str | os.PathLike[str] | None = None, user: str | None = None,
                 password: Data | None = None, insecure: bool = False, timeout: float = 15,
                 spread: bool = False, standby: str | Iterable[str] | None = None,
                 client_name: str | None = None) -> None:
        insecure, spread = to_flag(insecure), to_flag(spread)
        if not isinstance(user, (str, bytes, type(None))):
            raise TypeError(f"expected the user's name as str, not {type(user).__name__}")
        if addresses is None:
            addresses = os.environ.get("FLOTILLA_ROUTER") or "127.0.0.1:7000"
        if certs_dir is None:
            certs_dir = os.environ.get("FLOTILLA_CERTS_DIR")
        if (user is not None or password is not None) and not (user and password and certs_dir):
            raise Invalid("a login needs user, password, and certs_dir with ca.crt")
        directory = pathlib.Path(certs_dir).expanduser().absolute() if certs_dir else None
        identity = Identity(directory, user, to_bytes(password or b""), to_client_name(client_name))
        identity.check_files()
        clusters = [to_addresses(each) for each in (addresses, standby or None) if each is not None]
        identities = identity, dataclasses.replace(identity)  # each cluster has its own tokens
        asker = dataclasses.replace(identity, logs_in=False)

        def servers_of(cluster: int) -> tuple[list[Server], Leaders]:
            given, user = clusters[cluster], identities[cluster]
            hints = "all" if len(given) > 1 else "advertised"
            first = random.SystemRandom().randrange(len(given)) if spread else 0
            return ([Server(each, user, insecure, hints) for each in given[first:] + given[:first]],
                    Leaders(given, lambda address: Server(address, user, insecure, "all")))

        def make_local() -> Local:
            return Local(servers_of, [[Server(each, asker, insecure, "") for each in given]
                                      for given in clusters if len(clusters) > 1])

        make_local()  # it checks the addresses
        self._session = Session(make_local, timeout)

    async def close(self) -> None:
        """Ends all calls and renewals. Leases are left to expire."""
        await self._session.close()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def ping(self, *, timeout: float | None = None) -> float:
        """The seconds of a round trip to a leader, as this user. It needs no permission."""
        return await errands.ping(self._session, timeout)

    def ledger(self, name: str) -> AsyncLedger:
        """The accounts and transfers under this name. A ledger exists once it has an account."""
        return AsyncLedger(self._session, name)

    # ---- reads ----

    def _read(self, call: kv.PipeCall, timeout: float | None) -> Awaitable[kv.PipeReply]:
        return self._session.piped(call, self._session.reading(timeout))

    async def get(self, key: Data, *, at: Moment = 0, mode: Mode = "linearizable",
                  timeout: float | None = None) -> Row | None:
        """The key's row, or None: now, or as of the version or time `at`."""
        request = kv.GetRequest(key=to_bytes(key), at=to_moment(at), mode=to_mode(mode))
        return row_of(request.key, (await self._read(kv.PipeCall(get=request), timeout)).get)

    async def get_many(self, keys: Iterable[Data], *, at: Moment = 0,
                       timeout: float | None = None) -> list[Row | None]:
        """The row or None for each of up to 10,000 keys, all as of one moment."""
        return await get_all(keys, lambda rest, as_of: self._read(kv.PipeCall(
            batch_get=kv.BatchGetRequest(keys=rest, at=as_of or to_moment(at))), timeout))

    def scan(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, after: Data | None = None, limit: int | None = None,
             reverse: bool = False, keys_only: bool = False, at: Moment = 0,
             timeout: float | None = None) -> AsyncScan:
        """The rows with a prefix, or from `start` up to but not including `end`, as of one moment.
        It goes on `after` a key, in its direction. `timeout` applies to each page."""
        first, last = to_span(prefix, start, end)
        request = kv.ScanRequest(start=first, end=last, reverse=to_flag(reverse),
                                 keys_only=to_flag(keys_only), at=to_moment(at),
                                 mode=kv.READ_MODE_SNAPSHOT)
        return AsyncScan(request, after, limit,
                         lambda page: self._read(kv.PipeCall(scan=page), timeout))

    async def count(self, prefix: Data | None = None, *, start: Data | None = None,
                    end: Data | None = None, at: Moment = 0, timeout: float | None = None) -> int:
        """The exact number of keys in a span, given as for `scan`, as of one moment. The keys are
        not sent. `timeout` applies to each of its requests."""
        first, last = to_span(prefix, start, end)
        request = kv.CountRequest(start=first, end=last, at=to_moment(at))
        return await questions.count(self._session, request, timeout)

    async def estimate(self, prefix: Data | None = None, *, start: Data | None = None,
                       end: Data | None = None, timeout: float | None = None) -> questions.Estimate:
        """About how many `bytes` and `rows` a scan of the span would return, by a small sample."""
        return await questions.estimate(self._session, to_span(prefix, start, end), timeout)

    async def split_keys(self, prefix: Data | None = None, *, start: Data | None = None,
                         end: Data | None = None, parts: int,
                         timeout: float | None = None) -> list[bytes]:
        """Ascending keys that divide the span into up to 512 `parts` of about equal bytes. The
        span's bounds are not among them, so there are `parts` - 1, or fewer if it has few rows."""
        return await questions.split_keys(self._session, to_span(prefix, start, end), parts,
                                          timeout)

    async def current_version(self, *, timeout: float | None = None) -> int:
        """A version to read `at`, which shows every write that was acknowledged before."""
        return await questions.current_version(self._session, timeout)

    def snapshot(self, at: Moment | None = None, *, timeout: float | None = None) -> AsyncSnapshot:
        """Keeps the present version readable beyond the retention, for 24 hours at most. `at` names
        a recent one in its place, or one that another snapshot holds. `timeout` is for the start.
        """
        return AsyncSnapshot(self._session, 0 if at is None else to_moment(at), timeout)

    async def statement(self, key: Data, *, after: Moment | None = None,
                        until: Moment | None = None, newest_first: bool = False, limit: int = 100,
                        cursor: str | None = None, allow_inexact: bool = False,
                        timeout: float | None = None) -> journals.Statement:
        """A page of the counter's journaled adds `after` one version or time, and up to `until`.
        For the next page, repeat the call with this one's `cursor`, which never expires."""
        request = journals.statement_request(key, after, until, newest_first, limit, cursor)
        return await journals.statement(self._session, request, allow_inexact, timeout)

    async def balance(self, key: Data, at: Moment | None = None, *, allow_inexact: bool = False,
                      timeout: float | None = None) -> journals.Balance:
        """What the counter holds, or by its journal held at a version or time of any age."""
        return await journals.balance(self._session, key, at, allow_inexact, timeout)

    def watch(self, prefix: Data | None = None, *, start: Data | None = None,
              end: Data | None = None, after: int = 0, ordered: bool = True,
              previous_values: bool = False) -> AsyncWatch:
        """The changes from now on, or `after` a version, in commit order. With `ordered=False`, no
        key waits for another, and only the watch's `progress` is a place to resume from."""
        first, last = to_span(prefix, start, end)
        return AsyncWatch(self._session, kv.WatchRequest(
            intervals=[kv.Interval(start=first, end=last)], after=to_version(after),
            ordered=to_flag(ordered), previous_values=to_flag(previous_values)))

    # ---- writes ----

    async def write(self, *steps: writes.Step, request_id: Data | None = None,
                    idempotency_key: Data | None = None, fingerprint: Data | None = None,
                    same_steps: bool = False, scope: Data | None = None, result: Data | None = None,
                    hold_ends: Iterable[writes.HoldEnd] = (), lease: int | None = None,
                    may_damage_ledgers: bool = False, timeout: float | None = None) -> Written:
        """Checks all guards and applies all operations in order, atomically and once.

        Give an `idempotency_key`, such as an order number, if you may repeat the call yourself. A
        repeat then gets the first outcome and `result`. One with other operations is refused as a
        "mismatch". A `fingerprint` of what was asked for is compared in their place, and
        `same_steps` compares the guards too. A `request_id` is cheaper, but covers only a repeat of
        the same steps.

        Give the key of one of the operations as its `scope`, such as the payer's account. The
        outcome is then kept there, which is faster. Under another scope, or none, the idempotency
        key is new. A scope excludes `result` and `hold_ends`.

        `hold_ends` are made by flotilla.confirm and flotilla.release. The keys of its puts end with
        `lease`. With `may_damage_ledgers`, it may change a ledger's rows despite the cluster's
        safeguards. Raises Refused, NotDone or Unknown."""
        request = writes.write_request(steps, request_id, idempotency_key, result, fingerprint,
                                       same_steps, hold_ends, scope)
        if to_flag(may_damage_ledgers):
            for operation in request.operations:
                operation.may_damage_ledgers = True
        if lease is not None:
            return await leases.write(self._session, to_int64(lease), request, timeout)
        leases.set_fallback_lease(request)
        reply = await self._session.piped(kv.PipeCall(write=request),
                                          self._session.writing(timeout, request))
        return writes.written(request, reply.write)

    async def put(self, key: Data, value: Data, *, request_id: Data | None = None,
                  idempotency_key: Data | None = None, fingerprint: Data | None = None,
                  same_steps: bool = False, scope: Data | None = None, lease: int | None = None,
                  ttl: float | None = None, expires_at: datetime | None = None,
                  keep_ttl: bool = False, may_damage_ledgers: bool = False,
                  timeout: float | None = None) -> Written:
        """A write that sets one key. The key ends with `lease`, or as flotilla.put describes."""
        step = writes.put(key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        step.may_damage_ledgers = to_flag(may_damage_ledgers)
        if lease is not None and (step.ttl_ms or step.expires_at_ms or step.keep_ttl):
            raise Invalid("give either a ttl or a lease")
        return await self.write(step, request_id=request_id, lease=lease, timeout=timeout,
                                idempotency_key=idempotency_key, fingerprint=fingerprint,
                                same_steps=same_steps, scope=scope)

    async def delete(self, key: Data, *, request_id: Data | None = None,
                     idempotency_key: Data | None = None, fingerprint: Data | None = None,
                     same_steps: bool = False, scope: Data | None = None,
                     may_damage_ledgers: bool = False, timeout: float | None = None) -> Written:
        """A write that removes one key."""
        step = writes.delete(key)
        step.may_damage_ledgers = to_flag(may_damage_ledgers)
        return await self.write(step, request_id=request_id, timeout=timeout,
                                idempotency_key=idempotency_key, fingerprint=fingerprint,
                                same_steps=same_steps, scope=scope)

    async def clear(self, prefix: Data | None = None, *, start: Data | None = None,
                    end: Data | None = None, everything: bool = False, to_last_key: bool = False,
                    request_id: Data | None = None, idempotency_key: Data | None = None,
                    fingerprint: Data | None = None, same_steps: bool = False,
                    scope: Data | None = None, may_damage_ledgers: bool = False,
                    timeout: float | None = None) -> Written:
        """A write that removes all keys of a span, given as for flotilla.clear."""
        step = writes.clear(prefix, start=start, end=end, everything=everything,
                            to_last_key=to_last_key)
        return await self.write(step, request_id=request_id, idempotency_key=idempotency_key,
                                fingerprint=fingerprint, same_steps=same_steps, scope=scope,
                                may_damage_ledgers=may_damage_ledgers, timeout=timeout)

    async def put_bulk(self, rows: bulk.Items | AsyncIterable[bulk.Item], *,
                       ttl: float | None = None, timeout: float | None = None) -> int:
        """Sets many keys from pairs of key and value, from a mapping, or from the rows of a scan,
        and returns the number of rows. It is NOT atomic: it sorts a bounded piece at a time, and
        writes several batches at once. A repeated key gets its last value. The rows of a slow
        source are written after about a second. `timeout` applies to each batch. Raises Incomplete,
        which says how many rows are written.

        A Row keeps its `expires_at`. All other keys end `ttl` seconds after their batch."""
        return await bulk.put_all(self._bulk_put(ttl, timeout), rows)

    def _bulk_put(self, ttl: float | None, timeout: float | None) -> bulk.BulkPut:
        return bulk.BulkPut(
            functools.partial(self.write, timeout=timeout),
            functools.partial(questions.range_bounds, self._session, timeout=timeout),
            functools.partial(questions.takes_load, self._session, timeout=timeout), ttl)

    async def delete_span(self, prefix: Data | None = None, *, start: Data | None = None,
                          end: Data | None = None, everything: bool = False,
                          to_last_key: bool = False, may_damage_ledgers: bool = False,
                          timeout: float | None = None) -> int:
        """Clears a span, given as for flotilla.clear, and then counts the keys that it had. The
        number is too low if an answer was lost. It keeps keys that are written after it has begun.
        `timeout` applies to each of its requests.

        It is atomic, unless the cluster is below version 11, which deletes a portion at a time."""
        first, last = writes.span_to_delete(prefix, start, end, everything, to_last_key)
        request = kv.DeleteSpanRequest(start=first, end=last, to_last_key=not last,
                                       may_damage_ledgers=to_flag(may_damage_ledgers))
        return await errands.delete_span(self._session, request, timeout)

    async def outcome(self, request_id: Data | Unknown, key: Data | None = None, *,
                      steps: Iterable[writes.Step] | None = None, transaction: bool = False,
                      timeout: float | None = None) -> Outcome:
        """Settles a write or a transaction: it has committed, or from now on it never will.

        Give its Unknown. Or give its request id, with all `steps` of the write, or with
        `transaction=True`. With only the id, or with its anchor as `key`, this finds a commit, and
        otherwise raises Invalid. To settle a call with a lease or a hold, repeat that call."""
        request, is_derived = errands.question_of(request_id, key, steps, transaction)
        return await errands.outcome(self._session, request, is_derived, timeout)

    async def look_up(self, idempotency_key: Data, *, scope: Data | None = None,
                      owner: str | None = None, timeout: float | None = None) -> KeyOutcome | None:
        """The outcome of the key's first run. It does not use the key up, so after None a run that
        is under way may still be done. Give the `scope` that the call had.

        Each user has keys of its own. With the permission `admin`, `owner` names another user."""
        return await errands.look_up(self._session, idempotency_key, timeout, scope, owner)

    async def transact(self, function: Callable[[AsyncTransaction], Awaitable[T]], *,
                       request_id: Data | None = None, idempotency_key: Data | None = None,
                       fingerprint: Data | None = None, same_steps: bool = False,
                       scope: Data | None = None, read_only: bool = False, at: Moment = 0,
                       timeout: float | None = None) -> Committed[T]:
        """Runs the function in a strictly serializable transaction, and commits once.

        It runs again after a conflict or a failure, so it should have no other effects. Its
        exception rolls back and is passed on, unless an earlier call with `request_id` or
        `idempotency_key` has committed. Under a key, it returns str, bytes or None, which is stored
        as the result. Settling a lost commit can take another `timeout`. `fingerprint` and
        `same_steps` are as in `write`. With `at`, it only reads, as of that version or time.

        Give one of the keys that it writes as the `scope` of its idempotency key. The outcome is
        then kept there, which is faster, and the function must return None. Under another scope,
        or none, the idempotency key is new."""
        check_function(function)
        runs: Runs[T] = runs_of(self._session, request_id, idempotency_key, fingerprint, same_steps,
                                scope, timeout, read_only, at)
        outer = turns.current.get()
        try:
            turns.current.set(runs.turn)
            while True:
                attempt = runs.begin()
                try:
                    value = finished(await function(AsyncTransaction(attempt)))
                except Exception as error:
                    committed = await runs.raised(attempt, error)
                else:
                    committed = await runs.returned(attempt, value)
                finally:
                    attempt.close()
                if committed:
                    return committed
        finally:
            runs.turn.end()
            turns.current.set(outer)

    # ---- leases, locks and holds ----

    async def lease(self, ttl: float, *, keep_alive: bool = True) -> leases.AsyncLease:
        """Grants a lease that ends `ttl` seconds after its last renewal; at least 1."""
        return await leases.AsyncLease(self._session, ttl)._grant(to_flag(keep_alive))

    def lock(self, key: Data, value: Data = b"", *, ttl: float = 10,
             wait: float | None = None) -> leases.AsyncLock:
        """A context manager that waits in line for the key, and holds it under a lease. It raises
        Conflict if its turn has not come after `wait` seconds."""
        return leases.AsyncLock(self._session, to_bytes(key), to_bytes(value), ttl, wait)

    async def hold(self, *steps: writes.Step, ttl: float, on_confirm: Iterable[writes.Step] = (),
                   on_release: Iterable[writes.Step] = (), on_lapse: Iterable[writes.Step] = (),
                   give_back_ignores_bounds: bool = False, request_id: Data | None = None,
                   idempotency_key: Data | None = None, fingerprint: Data | None = None,
                   same_steps: bool = False, result: Data | None = None,
                   timeout: float | None = None) -> Hold:
        """A write whose adds are undone after `ttl` seconds, unless it is confirmed first. Only the
        confirmation does the operations `on_confirm`, such as crediting a payee. Those `on_release`
        and `on_lapse` are atomic with the give-back; if one is refused, all are skipped. Where an
        add has a cap, set `give_back_ignores_bounds`, or a top-up can block the give-back."""
        write = writes.write_request(steps, request_id, idempotency_key, result, fingerprint,
                                     same_steps)
        return await holds.reserve(self._session, write, ttl, on_confirm, on_release, on_lapse,
                                   give_back_ignores_bounds, timeout)

    async def confirm(self, hold: int | str, *steps: writes.Step, keep_amount: int | None = None,
                      keep: holds.Amounts | None = None, step_amounts: holds.Amounts | None = None,
                      request_id: Data | None = None, idempotency_key: Data | None = None,
                      fingerprint: Data | None = None, same_steps: bool = False,
                      result: Data | None = None, timeout: float | None = None) -> Written:
        """Keeps the adds of the hold with this id or name, atomically with the steps. Raises
        Refused if it has lapsed, or was released, or was confirmed by another request.

        `keep_amount` confirms a part and gives back the rest, if all adds of the hold and of its
        `on_confirm` are of one amount, up or down. Otherwise `keep` has a smaller delta for each
        add of the hold, and `step_amounts` for each add of its `on_confirm`."""
        write = writes.write_request(steps, request_id, idempotency_key, result, fingerprint,
                                     same_steps)
        return await holds.confirm(self._session, hold, write, keep, step_amounts, keep_amount,
                                   timeout)

    async def release(self, hold: int | str, *, timeout: float | None = None) -> HoldStatus:
        """Undoes the adds of the hold now. Raises Refused if it has ended."""
        return await holds.release(self._session, hold, timeout)

    async def extend(self, hold: int | str, ttl: float, *, timeout: float | None = None) -> float:
        """Makes the hold last for at least `ttl` seconds from now, and returns those that are left.
        Raises Refused if it has ended."""
        return await holds.extend(self._session, hold, ttl, timeout)

    async def hold_status(self, hold: int | str, *, timeout: float | None = None) -> HoldStatus:
        """What became of the hold. Its end is kept for as long as a request id."""
        return await holds.status(self._session, hold, timeout)

    async def holds(self, *, key: Data | None = None,
                    timeout: float | None = None) -> OpenHolds:
        """The holds that have not ended. It reads them in pages, each at its own moment and with
        its own `timeout`. With `key`, only those that give back to it or have a step on it."""
        return await holds.list_open(self._session, timeout, key)
