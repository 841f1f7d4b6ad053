"""The routine work of docs/ledger/operating.md."""

import datetime
import re

import audit
import cluster
import customers
import orders
from orders import LEDGER, PREFIX, Outcome
from rules import Rule
from world import World, act

HISTORY_ROWS = 40


@act("ledger pause", "ledger resume")
def pause(world: World) -> None:
    operator, primary = world.operator, world.pair.primary
    operator.must("ledger", "pause", LEDGER)
    rows = primary.rows(PREFIX)

    def is_named() -> bool:
        lines = operator.once("admin", "status").text.splitlines()
        return any("paused" in line and LEDGER in line for line in lines)
    Rule.TRUTH.eventually("the status names the paused ledger", is_named, 1)
    world.duplicates.deliver()
    changed = {key.decode(errors="replace") for key, _, _ in rows ^ primary.rows(PREFIX)}
    for account in primary.db.ledger(LEDGER).accounts(ids=customers.NAMES):
        if account.state == "frozen":  # only a freeze passes
            freeze = re.compile(f"{PREFIX}(i:.*|a:{account.id}/(changes/.*)?)?")
            changed = {key for key in changed if not freeze.fullmatch(key)}
    Rule.TRUTH.require(not changed, f"the paused ledger has changed: {sorted(changed)[:5]}")
    operator.must("ledger", "resume", LEDGER)


@act("ledger archive", "import", weight=2)
def archive(world: World) -> None:
    """Then some or all of the entries come back."""
    with world.crowd.only_repeating():
        until = world.pair.now()
        world.archived.update(*(outcome.posted for _, outcome in world.crowd.told))
    target = world.pair.new_path("archive")
    key = world.pair.new_path("key")
    key.touch(0o600)
    key.write_text(world.random.randbytes(32).hex())
    can_encrypt = "--key-file" in cluster.run(["ledger", "archive", "--help"])[1]
    flags = ["--key-file", str(key)] if world.random.random() < 0.5 and can_encrypt else []
    usual, pattern = world.operator.habits.directory, "*.jsonl.enc" if flags else "*.jsonl"
    older = set(usual.glob(pattern))
    world.operator.must("ledger", "archive", LEDGER, "--until", until, "--to", target, *flags)
    audit.after_act(world)
    files = sorted({*target.glob(pattern), *usual.glob(pattern)} - older)
    if not files:  # the operator's moment had nothing left to archive
        world.operator.once("import", "--help")
        return
    for file in world.random.sample(files, world.random.randint(1, len(files))):
        world.operator.must("import", file, *flags)


def days_of(saver: str, year: int) -> dict[str, datetime.date]:
    """By the ids of their transfers."""
    return {f"{saver}.{year}.{number}": datetime.date(year, 1, 1) + datetime.timedelta(number)
            for number in range(HISTORY_ROWS)}


def import_of(world: World, source: str, saver: str, year: int) -> tuple[object, ...]:
    """Writes a year's file, and returns its command."""
    file = world.pair.new_path("history").with_suffix(".csv")
    file.write_text("id,date,from,to,amount\n" + "".join(
        f"{name},{day},{source},{saver},1.00\n" for name, day in days_of(saver, year).items()))
    return "ledger", "import", LEDGER, file, "--currency", "EUR", "--outside", source


def seal_source(world: World, source: str) -> None:
    """It ends below its floor if the operator has left out --outside."""
    world.operator.must("ledger", "seal", LEDGER, source, "--force")


def note_history(world: World, source: str, saver: str, year: int) -> None:
    world.crowd.note(source, Outcome(
        posted={name: {source: -100, saver: 100} for name in days_of(saver, year)},
        terms={(saver, "state"): "open"}))


@act("ledger import", "ledger seal")
def import_history(world: World) -> None:
    source, saver = world.new_id("old-bank"), world.new_id("saver")
    words = import_of(world, source, saver, 2024)
    for _ in range(world.random.randint(1, 2)):
        world.operator.must(*words)
    seal_source(world, source)
    world.operator.must("ledger", "seal", LEDGER, saver)
    note_history(world, source, saver, 2024)


@act("ledger import", "ledger seal", weight=2)
def import_years(world: World) -> None:
    """By a script. A file may come too late for the sealed account, but then it has not begun."""
    saver, ledger = world.new_id("saver"), world.pair.primary.db.ledger(LEDGER)
    years = {world.new_id("old-bank"): year for year in (2022, 2023, 2024)}
    steps: list[tuple[object, ...]] = [
        import_of(world, source, saver, year) for source, year in years.items()]
    if world.random.random() < 0.5:
        steps[-1] += ("--seal",)
    *imported, sealed = world.operator.script(*steps, ("ledger", "seal", LEDGER, saver))
    Rule.ADVICE.require(sealed.code == 0, f"no advice leads on from here: {sealed}")
    for (source, year), message in zip(years.items(), imported):
        if message.code == 0:
            seal_source(world, source)
            note_history(world, source, saver, year)
        else:
            Rule.ADVICE.require(not ledger.account(source),
                                f"{saver} is sealed, and an import that has begun cannot end: "
                                f"{message}")


@act("ledger import", "ledger discard", weight=2)
def import_twice(world: World) -> None:
    """Cents are taken as euros. Late duplicates of that import may meet the corrected one."""
    operator, source = world.operator, world.new_id("old-bank")
    savers = world.new_id("saver"), world.new_id("saver")
    files = [world.pair.new_path("statement").with_suffix(".csv") for _ in savers]
    for saver, file in zip(savers, files):
        file.write_text("id,date,amount\n" + "".join(
            f"{saver}.{day},{datetime.date(2024, 1, 1) + datetime.timedelta(day)},100\n"
            for day in range(HISTORY_ROWS)))

    def load(*flags: str) -> None:
        flags += "--currency", "EUR", "--counter-account", source
        operator.must("ledger", "import", LEDGER, files[0], "--account", savers[0], *flags,
                      "--and", files[1], "--account", savers[1], *flags)
    load("--major-units")
    discarded = operator.must("ledger", "discard", LEDGER, savers[0], "--yes")
    left = world.pair.primary.rows(f"{PREFIX}a:{savers[1]}/available")
    Rule.TRUTH.require(not left, f"{len(left)} rows are left, but {discarded}")
    load("--minor-units", "--seal")
    refused = operator.once("ledger", "discard", LEDGER, savers[0], "--yes")
    Rule.ONCE.require(refused.code != 0, f"the account is sealed, but {refused}")
    for saver in savers:
        world.crowd.note(saver, Outcome(
            posted={f"{saver}.{day}": {source: -100, saver: 100} for day in range(HISTORY_ROWS)},
            terms={(saver, "state"): "open"}))


@act("ledger redact")
def redact(world: World) -> None:
    """The transfer's id must still count."""
    account, secret = world.random.choice(customers.NAMES), world.random.randbytes(8).hex()
    world.crowd.place(orders.transfer(world.new_id("gift"), {orders.BANK: -1, account: 1}, secret))
    redacted = world.operator.must("ledger", "redact", LEDGER, account)
    left = [key for key, value, _ in world.pair.primary.rows(PREFIX) if secret.encode() in value]
    Rule.TRUTH.require(not left, f"{left} still have the data, but {redacted}")
