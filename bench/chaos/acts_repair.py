"""Mistakes with a ledger's raw rows, and the manual's ways to bring rows back."""

import contextlib
import re
from collections.abc import Callable

import audit
import card_orders
import customers
import flotilla
import orders
from orders import LEDGER, PREFIX
from rules import Rule
from sites import MARK
from world import World, act


def damage(world: World, *words: object) -> None:
    """It takes consent, and the books must not be called sound then."""
    operator = world.operator
    refused = operator.once(*words)
    Rule.ADVICE.require(refused.code != 0, f"in spite of the safeguards, {refused}")
    audit.sound(world)
    operator.must(*words, "--may-damage-ledgers")
    checked = operator.once("ledger", "check", LEDGER)
    Rule.TRUTH.require(checked.code != 0, f"the books are damaged, but {checked}")
    world.crowd.repeat_impatiently(world.pair.primary.for_clients.address)


def delete_ledger(world: World, name: str = LEDGER) -> None:
    dropped = world.operator.must("ledger", "drop", name, "--yes")
    left = world.pair.primary.rows(f"@ledger:{name}/")
    Rule.TRUTH.require(len(left) <= 1, f"{len(left)} rows are left, but {dropped}")


def restore(world: World, *flags: object) -> tuple[object, ...]:
    return "restore", "--from", world.pair.backup.url, "--prefix", PREFIX, *flags


@act("delete-span", "restore", weight=2)
def undo_deletion(world: World) -> None:
    """Of the whole ledger, or of a part. No new order falls between the backup and the mistake."""
    part = world.random.choice(["", "", "a:bank/"])
    with world.crowd.only_repeating():
        moment = world.pair.backed_up()
        damage(world, "delete-span", "--prefix", PREFIX + part)
        world.operator.must(*restore(world, "--missing-only", "--at", moment))


@act("delete-span", "restore", "ledger go-back", weight=2)
def undo_deletion_too_early(world: World) -> None:
    """The operator first tries a moment that lacks some orders, and then the one that is named."""
    undos: list[Callable[[object], tuple[object, ...]]] = [
        lambda moment: restore(world, "--missing-only", "--at", moment),
        lambda moment: going_back(world, moment)]
    world.random.shuffle(undos)
    early = world.pair.backed_up()
    world.crowd.work()
    with world.crowd.only_repeating():
        damage(world, "delete-span", "--prefix", PREFIX)
        world.pair.backed_up()
        for undo in undos:
            refused = world.operator.once(*undo(early))
            named = re.findall(r"Choose version (\d+)", refused.text)
            Rule.ADVICE.require(refused.code == 1 and len(named) == 1,
                                f"orders are missing, but {refused}")
        world.operator.must(*undos[-1](named[0]))


@act("ledger drop", "ledger pause", "ledger resume", weight=2)
def undo_drop(world: World) -> None:
    """docs/ledger/operating.md, "A deleted ledger". A program may restart before the pause."""
    operator, pair = world.operator, world.pair
    restarts, has_backup = (world.random.random() < 0.7 for _ in range(2))
    world.crowd.rest()
    world.duplicates.deliver()
    before = pair.backed_up()
    dropped = operator.must("ledger", "drop", LEDGER, "--yes")
    if restarts:
        with contextlib.suppress(flotilla.Error):
            pair.primary.db.ledger(LEDGER).open("bank", "EUR", timeout=0.5)
        left = pair.primary.rows(PREFIX)
        Rule.ONCE.require(len(left) == 1, f"a program has begun the ledger anew, but {dropped}")
    paused = operator.must("ledger", "pause", LEDGER, "--deleted")
    printed = re.search(r"\d{18,}", dropped.text + paused.text)
    moment = printed[0] if printed else before
    world.crowd.go_on()
    pair.backed_up()
    if has_backup:
        operator.must(*restore(world, "--missing-only", "--at", moment))
    else:
        operator.must(*going_back(world, moment))
    operator.must("ledger", "resume", LEDGER)


@act("restore", weight=2)
def restore_over_live_ledger(world: World) -> None:
    """Refused or not, it must undo nothing that has happened since."""
    moment = world.pair.backed_up()
    world.crowd.work()
    world.operator.tries(*restore(world, "--at", moment, "--missing-only"))
    with world.crowd.only_repeating():
        world.operator.tries(*restore(world, "--at", moment, "--overwrite"))


@act("export", "import")
def import_over_live_ledger(world: World) -> None:
    file = world.pair.new_path("export")
    world.operator.must("export", "--prefix", PREFIX, "--to", file)
    world.crowd.work()
    with world.crowd.only_repeating():
        world.operator.tries("import", file)


@act("restore", weight=2)
def restore_beside(world: World) -> None:
    """Under another name. The backup grows between the run that is killed and the next."""
    name, db = world.new_id("copy"), world.pair.primary.db
    words = restore(world, "--into", f"@ledger:{name}/", "--missing-only")
    world.pair.backed_up()
    world.operator.once(*words, until=lambda: db.get(f"@ledger:{name}/a:bank/available"))
    world.crowd.work()
    world.pair.backed_up()
    world.operator.tries(*words)  # it may refuse, if the first run has opened the copy
    audit.sound(world, name)
    delete_ledger(world, name)


@act("ledger pause", "export", "ledger drop", "import", weight=2)
def move_out_and_in(world: World) -> None:
    file = world.pair.new_path("export")
    world.operator.must("ledger", "pause", LEDGER)
    world.operator.must("export", "--prefix", PREFIX, "--to", file)
    delete_ledger(world)
    world.crowd.repeat_impatiently(world.pair.primary.for_clients.address)
    world.operator.tries("import", file)  # it may refuse, if a killed run has opened the copy


def going_back(world: World, moment: object = None) -> tuple[object, ...]:
    """The command that will return to that moment, by default the present one."""
    return ("ledger", "go-back", LEDGER, "--to", moment or world.pair.now(),
            "--save", world.pair.new_path("saved"))


def forge_balance(world: World) -> None:
    """The clients go on before and after, also on the wrong balance."""
    world.crowd.work()
    damage(world, "put", f"{PREFIX}a:{world.random.choice(customers.NAMES)}/available", 999_999)


@act("put", "ledger go-back", weight=2)
def go_back(world: World) -> None:
    repair = going_back(world)
    forge_balance(world)
    world.operator.must(*repair)


@act("put", "ledger go-back")
def rehearse_repair(world: World) -> None:
    """First at the second site, as a test cluster with other books under the same name."""
    pair, test = world.pair, world.pair.second
    pair.kill("follower")
    test.start_empty(pair.new_path(test.name))
    books = test.db.ledger(LEDGER)
    for account in "test-bank", "tester":
        books.open(account, "EUR", floor=None)
    books.transfer("test", {"test-bank": -300_000, "tester": 300_000})
    filled = test.db.put(MARK, "").version
    Rule.EFFORT.eventually("the primary's clock passes the test's", lambda: pair.now() > filled)
    moment = pair.now()
    Rule.EFFORT.eventually("the test's clock passes the moment",
                           lambda: test.db.put(MARK, "").version > moment)
    world.operator.must(*going_back(world, moment), at=test)
    forge_balance(world)
    world.operator.must(*going_back(world, moment))
    pair.set_up_standby()


@act("put", "ledger go-back", "ledger resume", "ledger redact", "restore", weight=2)
def meddle_with_repair(world: World) -> None:
    """One repair is killed, and a colleague tries other commands before it runs again."""
    others = [restore(world, "--overwrite", "--at", world.pair.backed_up()), going_back(world),
              ("ledger", "resume", LEDGER),
              ("ledger", "redact", LEDGER, orders.SELLER, "--timeout-ms", 1000)]
    repair, db = going_back(world), world.pair.primary.db
    forge_balance(world)
    marker = world.random.choice([b"preparing", b"go-back"])
    world.operator.once(*repair, until=lambda: (row := db.get(PREFIX)) and marker in row.value)
    for words in world.random.sample(others, len(others)):
        world.operator.once(*words)
    world.operator.must(*repair)


@act("ledger go-back")
def leave_out(world: World) -> None:
    """The operator consents to the loss of one transfer, and of no other."""
    repair, mistake = going_back(world), world.new_id("mistake")
    world.operator.must("ledger", "transfer", LEDGER, mistake, "bank=-1.00", "seller=1.00")
    world.crowd.work()
    world.operator.must(*repair, "--leave-out", mistake)


@act("ledger adjust", "ledger go-back")
def leave_out_adjustment(world: World) -> None:
    """The partial postings before and after it stay."""
    room, mistake, place = world.new_id("room"), world.new_id("mistake"), world.crowd.place
    place(orders.authorization(room, orders.BANK, 100))
    place(card_orders.partial_posting(world.new_id("night"), room, orders.BANK, 10))
    repair = going_back(world)
    world.operator.must("ledger", "adjust", LEDGER, mistake, "--of", room, "bank=-9.00",
                        "seller=9.00", "--expires-in", "1d")
    place(card_orders.partial_posting(world.new_id("night"), room, orders.BANK, 20))
    world.crowd.work()
    world.operator.must(*repair, "--leave-out", mistake)


@act("put", "delete")
def remove_foreign_key(world: World) -> None:
    key = PREFIX + world.new_id("note")
    damage(world, "put", key, "to do")
    world.operator.must("delete", key, "--may-damage-ledgers")
