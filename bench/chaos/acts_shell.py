"""The operator does a client's work by hand. The clients then repeat it under the same ids."""

import card_orders
import orders
from orders import BANK, LEDGER, SELLER, Order, Outcome
from rules import Rule
from world import World, act


def by_hand(world: World, order: Order, *words: object) -> None:
    message = world.operator.must(*words)
    outcome = world.crowd.place(order)
    Rule.ONCE.require(outcome.result == "done" and outcome.replayed,
                      f"a repeat got {outcome}, but {message}")


@act("ledger transfer", "ledger reverse", "ledger authorize", "ledger post", "ledger void")
def pay_by_hand(world: World) -> None:
    sale, refund, ride, fare, mistake = (world.new_id("manual") for _ in range(5))
    legs = f"{BANK}=-1.00", f"{SELLER}=1.00"
    by_hand(world, orders.transfer(sale, orders.sale(BANK, 100)),
            "ledger", "transfer", LEDGER, sale, *legs)
    by_hand(world, orders.refund(refund, sale), "ledger", "reverse", LEDGER, refund, "--of", sale)
    for name in ride, mistake:
        by_hand(world, orders.authorization(name, BANK, 100),
                "ledger", "authorize", LEDGER, name, *legs)
    by_hand(world, orders.posting(fare, ride), "ledger", "post", LEDGER, fare, "--of", ride)
    by_hand(world, orders.void(mistake), "ledger", "void", LEDGER, mistake)


@act("ledger adjust", "ledger post", "ledger reverse")
def clear_by_hand(world: World) -> None:
    room, more, night, dispute = (world.new_id("manual") for _ in range(4))
    legs = f"{BANK}=-1.00", f"{SELLER}=1.00"
    world.crowd.place(orders.authorization(room, BANK, 50))
    by_hand(world, card_orders.adjustment(more, room, BANK, 100),
            "ledger", "adjust", LEDGER, more, "--of", room, *legs)
    by_hand(world, card_orders.partial_posting(night, room, BANK, 100),
            "ledger", "post", LEDGER, night, "--of", room, "--keep-open", *legs)
    by_hand(world, card_orders.chargeback(dispute, night, orders.sale(BANK, -100)),
            "ledger", "reverse", LEDGER, dispute, "--of", night, "--forced")


@act("ledger open", "ledger freeze", "ledger unfreeze", "ledger update", "ledger close")
def change_accounts(world: World) -> None:
    stays, leaves = world.new_id("guest"), world.new_id("guest")
    for account in stays, leaves:
        world.operator.must("ledger", "open", LEDGER, account, "EUR")
    changes: list[tuple[str, object, list[str]]] = [
        ("state", "frozen", ["freeze"]), ("state", "open", ["unfreeze"]),
        ("floor", -500, ["update", "--floor", "-5.00"]), ("floor", 0, ["update", "--floor", "0"])]
    for term, value, (command, *flags) in world.random.sample(changes, len(changes)):
        name = world.new_id("change")
        by_hand(world, orders.change(name, stays, term, value), "ledger", command, LEDGER, stays,
                *flags, "--change-id", name)
    world.operator.must("ledger", "close", LEDGER, leaves)
    world.crowd.note(leaves, Outcome(terms={(leaves, "state"): "closed"}))


@act("write", "hold reserve", "hold extend", "hold confirm", "hold release")
def reserve_by_hand(world: World) -> None:
    operator, name = world.operator, world.new_id("manual")
    by_hand(world, orders.reservation(name, 7), "write", "--add", f"{orders.RESERVED} 7",
            "--idempotency-key", name, "--fingerprint", name)
    for is_confirmed in True, False:
        name = world.new_id("manual")
        hold = operator.must("hold", "reserve", "1h", "--add", f"{orders.SEATS} 2", "--json",
                             "--idempotency-key", name, "--fingerprint", name).objects()[-1]["id"]
        operator.must("hold", "extend", hold, "2h")
        if is_confirmed:
            operator.must("hold", "confirm", hold, "--idempotency-key", f"confirm {name}",
                          "--fingerprint", name)
        else:
            operator.tries("hold", "release", hold)  # a second run finds it ended
        world.crowd.note(name, Outcome(added={orders.SEATS: 2 if is_confirmed else 0}))
