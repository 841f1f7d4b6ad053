"""Compares the clusters and the feed with all that the clients were told."""

import collections
import time
from collections.abc import Iterable
from typing import Any

import books
import flotilla
import reports
from orders import COUNTERS, LEDGER, Order, Outcome
from rules import Rule
from world import World

Told = list[tuple[Order, Outcome]]


def after_act(world: World) -> None:
    one_primary(world)
    world.crowd.work()
    with world.crowd.only_repeating():
        world.duplicates.deliver()
        db, told = world.pair.primary.db, world.crowd.told
        ledger = db.ledger(LEDGER)
        sound(world)
        accounts = {account.id: account for account in ledger.accounts()}
        terms(accounts, told)
        entries(world, "the statements", {name: list(ledger.statement(name)) for name in accounts})
        balances(ledger, told)
        moved_amounts(told)
        held_amounts(ledger, accounts.values(), told)
        counters(db, told)
        entries(world, "the feed", statements_of_feed(world))
        reports.transfers(world)
    reports.of_one_moment(world)
    all_run(world)


def at_the_end(world: World) -> None:
    pair, operator = world.pair, world.operator
    world.crowd.rest()
    world.crowd.repeat_all()
    after_act(world)
    moment = pair.followed()
    differing = pair.primary.rows(at=moment) ^ pair.second.rows(at=moment)
    Rule.ONCE.require(not differing, f"the standby differs in {sorted(differing)[:5]}")
    operator.must("backup", "verify", "--from", pair.backup.url)
    Rule.ADVICE.eventually("the cluster is healthy", lambda: is_called_healthy(world), 1)
    replicas = operator.tries("admin", "check")
    Rule.TRUTH.require(replicas.code == 0, f"the cluster is called healthy, but {replicas}")


def one_primary(world: World) -> None:
    primary, second = world.pair.primary, world.pair.second
    Rule.ONE_PRIMARY.eventually(f"{primary.name} takes writes", primary.takes_writes)
    Rule.ONE_PRIMARY.require(not second.takes_writes(), "both clusters take writes")


def is_called_healthy(world: World) -> bool:
    return world.operator.once("admin", "status", "--check").code == 0


def all_run(world: World) -> None:
    pair = world.pair
    for process in (*pair.agents.values(), *pair.primary.servers.processes(),
                    *pair.second.servers.processes()):
        Rule.ADVICE.require(process.running(), f"{process.name} has ended:\n{process.tail()}")


def sound(world: World, ledger: str = LEDGER) -> None:
    checked = world.operator.once("ledger", "check", ledger, "--timeout-ms", "2m")
    Rule.ADVICE.require(checked.code == 0, str(checked))


def terms(accounts: dict[str, flotilla.Account], told: Told) -> None:
    latest: dict[tuple[str, str], object] = {}
    for order, outcome in told:
        latest.update(outcome.terms)
        if order.payer:
            state = latest.get((order.payer, "state"), "open")
            right = ("frozen",) if state == "frozen" else ("done", "insufficient_funds")
            Rule.ONCE.require(outcome.result in right,
                              f"{order.payer} was {state}, but {order.id} got {outcome.result}")
    for (account, term), value in latest.items():
        found = getattr(accounts.get(account), term, None)
        Rule.ONCE.require(found == value, f"the {term} of {account} is {found}, not {value}")


def require_sums(what: str, found: dict[str, int], parts: Iterable[flotilla.Legs]) -> None:
    due: collections.Counter[str] = collections.Counter()
    for part in parts:
        due.update(part)
    Rule.ONCE.require(collections.Counter(found) == due, f"{what} are {found}, not {dict(due)}")


def balances(ledger: flotilla.Ledger, told: Told) -> None:
    require_sums("the balances", {account.id: account.posted for account in ledger.accounts()},
                 (legs for _, outcome in told for legs in outcome.posted.values()))


def moved_amounts(told: Told) -> None:
    """Nothing stops a forced payment, and chosen amounts follow from the orders before them."""
    sums: collections.Counter[str] = collections.Counter()
    for order, outcome in told:
        if order.must_move:
            require_sums(f"the legs of {order.id} ({outcome.result})",
                         dict(outcome.posted.get(order.id, {})), [order.must_move(sums)])
        for legs in outcome.posted.values():
            sums.update(legs)


def counters(db: flotilla.Client, told: Told) -> None:
    require_sums("the counters", {row.key.decode(): row.number for row in db.scan(COUNTERS)},
                 (outcome.added for _, outcome in told))


def held_amounts(ledger: flotilla.Ledger, accounts: Iterable[flotilla.Account], told: Told) -> None:
    """A pending transfer that no client has ended holds what remains of it, until it expires."""
    moment = max(account.at for account in accounts)
    ended = {outcome.ends for _, outcome in told}
    extended = {outcome.extends for _, outcome in told}
    debits = []
    for order, outcome in told:
        if outcome.pending and order.id not in ended:
            found = ledger.look_up(order.id)
            may_expire = time.time() >= order.expires_s and order.id not in extended
            right = ("pending", "expired") if may_expire else ("pending",)
            Rule.ONCE.require(found and found.state in right,
                              f"{order.id} has {order.expires_s - time.time():.1f} s left: {found}")
            if found and (not found.ended_at or found.ended_at > moment):
                rest = collections.Counter(outcome.pending)
                for _, step in told:
                    rest.update(step.changed.get(order.id, {}))
                debits.append({name: max(0, -amount) for name, amount in rest.items()})
    require_sums("the held amounts", {account.id: account.held for account in accounts}, debits)


def entries(world: World, where: str, statements: books.Statements) -> None:
    """Each leg has one entry. One that was archived has at most one."""
    statements = {account: [entry for entry in statement if entry.kind != "opening"]
                  for account, statement in statements.items()}
    present = {(account, entry.transfer) for account in statements for entry in statements[account]}
    due: dict[str, flotilla.Legs] = {
        transfer: {account: amount for account, amount in legs.items()
                   if transfer not in world.archived or (account, transfer) in present}
        for _, outcome in world.crowd.told for transfer, legs in outcome.posted.items()}
    findings = sorted(books.as_told(statements, [books.Payment("all", "", "", 0, "", due)]))
    Rule.ONCE.require(not findings, f"{len(findings)} wrong entries in {where}: {findings[:3]}")


def counted_entries(lines: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """As a consumer counts them (docs/backup/feeds.md). No row may come twice as a new `entry`."""
    changes = {(line.get("key") or line["key_hex"], int(line["version"])): line
               for line in lines if "version" in line}
    counted: dict[str, list[dict[str, Any]]] = collections.defaultdict(list)
    transfers: dict[str, str] = {}
    for (key, _), line in sorted(changes.items()):
        kind = line.get("type")
        if kind == "entry" or (kind == "restored_entry" and key not in counted):
            counted[key].append(line)
        elif kind == "removed_entry":
            counted.pop(key, None)
        elif line.get("deleted") or line.get("state") == "declined":
            transfers.pop(key, None)
        elif kind in ("transfer", "restored_transfer"):
            transfers[key] = line["id"]
    standing = set(transfers.values())
    return [line for each in counted.values() for line in each if line["transfer"] in standing]


def statements_of_feed(world: World) -> books.Statements:
    statements: books.Statements = collections.defaultdict(list)
    for line in counted_entries(world.pair.fed()):
        statements[line["account"]].append(flotilla.AccountEntry(
            version=int(line["at"]), transfer=line["transfer"], kind=line["kind"],
            amount=int(line["amount"]), held_amount=int(line["held_amount"]), posted=0, held=0,
            available=int(line["available"]), imported=line["imported"]))
    return statements
