"""What a customer does. Nobody else pays from its account or changes it, so the order of its
answers is the order of their effects."""

import itertools
import random
from collections.abc import Callable, Iterator

import card_orders
import orders
from orders import Order

NAMES = "ada", "bob", "eve"
PENDING_KEPT = 2  # these stay open while the operator works
UNAFFORDABLE = 10**9
DEPOSIT = 400  # more than a stay can lower and post


class Customer:
    """Each habit yields orders. One has its final answer before the next is made."""

    def __init__(self, name: str, seed: int) -> None:
        self.name, self.random = name, random.Random(f"{seed} {name}")
        self.ids = (f"{name}-{number}" for number in itertools.count(1))
        self.pending: list[str] = []

    def live(self) -> Iterator[Order]:
        habits = [self.pay, self.overdraw, self.top_up, self.send_back, self.authorize, self.hurry,
                  self.walk_away, self.reserve, self.hold, self.freeze, self.change_floor,
                  *self.card_habits()]
        while True:
            for habit in self.random.sample(habits, len(habits)):
                yield from habit()

    def card_habits(self) -> list[Callable[[], Iterator[Order]]]:
        return [self.stay, self.tip, self.clear_late, self.use_promo, self.dispute]

    def amount(self) -> int:
        return self.random.randint(1, 99)

    def pay(self) -> Iterator[Order]:
        yield orders.purchase(next(self.ids), self.name, self.amount())

    def overdraw(self) -> Iterator[Order]:
        yield orders.purchase(next(self.ids), self.name, UNAFFORDABLE)

    def top_up(self) -> Iterator[Order]:
        yield orders.deposits(next(self.ids), self.name, 4, self.amount())

    def send_back(self) -> Iterator[Order]:
        yield (bought := orders.purchase(next(self.ids), self.name, self.amount()))
        yield orders.refund(next(self.ids), bought.id)

    def authorize(self) -> Iterator[Order]:
        self.pending.append(next(self.ids))
        yield orders.authorization(self.pending[-1], self.name, self.amount())
        yield from self.settle()

    def settle(self) -> Iterator[Order]:
        if len(self.pending) > PENDING_KEPT:
            oldest = self.pending.pop(0)
            yield self.random.choice([orders.posting(next(self.ids), oldest), orders.void(oldest)])

    def hurry(self) -> Iterator[Order]:
        yield (ride := orders.authorization(next(self.ids), self.name, self.amount(), 1))
        yield self.random.choice([orders.posting(next(self.ids), ride.id), orders.void(ride.id)])

    def walk_away(self) -> Iterator[Order]:
        yield orders.authorization(next(self.ids), self.name, self.amount(),
                                   self.random.choice([2, 15]))

    def reserve(self) -> Iterator[Order]:
        yield orders.reservation(next(self.ids), self.amount(),
                                 self.random.choice([None, orders.RESERVED]))

    def hold(self) -> Iterator[Order]:
        yield orders.hold(next(self.ids), self.amount(), is_confirmed=self.random.random() < 0.5)

    def freeze(self) -> Iterator[Order]:
        yield orders.change(next(self.ids), self.name, "state", "frozen")
        yield from self.pay()
        yield card_orders.forced_transfer(next(self.ids), orders.sale(self.name, self.amount()))
        yield orders.change(next(self.ids), self.name, "state", "open")

    def change_floor(self) -> Iterator[Order]:
        yield orders.change(next(self.ids), self.name, "floor", -self.amount())

    def stay(self) -> Iterator[Order]:
        """Its authorization may expire between any two steps, until it is extended."""
        self.pending.append(room := next(self.ids))
        yield orders.authorization(room, self.name, DEPOSIT, 15)
        parts = [card_orders.partial_posting(next(self.ids), room, self.name, self.amount())
                 for _ in range(2)]
        steps = [card_orders.adjustment(next(self.ids), room, self.name, more)
                 for more in (self.amount(), -self.amount(), UNAFFORDABLE)]
        steps += [*parts, card_orders.extension(next(self.ids), room)]
        yield from self.random.sample(steps, len(steps) - 1)
        yield orders.refund(next(self.ids), parts[0].id)
        yield from self.settle()

    def tip(self) -> Iterator[Order]:
        meal, price = next(self.ids), self.amount()
        yield orders.authorization(meal, self.name, price)
        yield card_orders.posting_with_tip(next(self.ids), meal,
                                           orders.sale(self.name, price + self.amount()))

    def clear_late(self) -> Iterator[Order]:
        fuel, price = next(self.ids), self.amount()
        yield orders.authorization(fuel, self.name, price, 0.001)
        yield card_orders.late_posting(next(self.ids), fuel, orders.sale(self.name, price))

    def use_promo(self) -> Iterator[Order]:
        credit = 2 * self.amount()
        yield orders.transfer(next(self.ids),
                              {orders.BANK: -credit, card_orders.promo_of(self.name): credit})
        yield card_orders.promo_then_cash(next(self.ids), self.name, self.amount())

    def dispute(self) -> Iterator[Order]:
        """The credit is gone when the bank takes it back, so its account passes the floor."""
        grant, credit, promo = next(self.ids), self.amount(), card_orders.promo_of(self.name)
        yield orders.transfer(grant, {orders.BANK: -credit, promo: credit})
        yield card_orders.sweep(next(self.ids), self.name)
        yield card_orders.chargeback(next(self.ids), grant, {orders.BANK: credit, promo: -credit})
