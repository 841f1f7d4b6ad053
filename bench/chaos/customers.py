"""What a customer does. Nobody else pays from its account or changes it, so the order of its
answers is the order of their effects."""

import itertools
import random
from collections.abc import Iterator

import orders
from orders import Order

NAMES = "ada", "bob", "eve"
PENDING_KEPT = 2  # these stay open while the operator works
UNAFFORDABLE = 10**9


class Customer:
    """Each habit yields orders. One has its final answer before the next is made."""

    def __init__(self, name: str, seed: int) -> None:
        self.name, self.random = name, random.Random(f"{seed} {name}")
        self.ids = (f"{name}-{number}" for number in itertools.count(1))
        self.pending: list[str] = []

    def live(self) -> Iterator[Order]:
        habits = [self.pay, self.overdraw, self.top_up, self.send_back, self.authorize, self.hurry,
                  self.walk_away, self.reserve, self.hold, self.freeze, self.change_floor]
        while True:
            for habit in self.random.sample(habits, len(habits)):
                yield from habit()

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
        yield orders.change(next(self.ids), self.name, "state", "open")

    def change_floor(self) -> Iterator[Order]:
        yield orders.change(next(self.ids), self.name, "floor", -self.amount())
