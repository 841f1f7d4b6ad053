"""The clients: threads that place orders and repeat old ones, and all that they were told."""

import concurrent.futures
import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterator

import customers
import flotilla
from backups import PATIENCE_S
from orders import Order, Outcome
from rules import Broken, Rule

BRISK_S, CALM_S = 0.03, 1.5  # between a thread's orders
BRISK_ORDERS = 4  # after `hasten`; then a thread is calm, so that waiting costs little
RETRY_S, IMPATIENT_S = 0.3, 0.5
REPEATERS, REPEATS_AT_ONCE = 2, 32
NOT_FINAL = (flotilla.Unknown, flotilla.Unavailable, flotilla.Conflict, flotilla.Standby,
             flotilla.Damaged)


def attempt(db: flotilla.Client, order: Order) -> Outcome:
    try:
        return order.send(db)
    except flotilla.Declined as decline:
        return Outcome(decline.cause, decline.replayed)
    except NOT_FINAL:
        raise
    except flotilla.Error as error:
        raise Broken(Rule.ONCE, f"{order.id} got the final answer {error!r}") from None


def require_same(order: Order, first: Outcome, again: Outcome) -> None:
    Rule.ONCE.require(again == first, f"{order.id} got {first}, and its repeat {again}")
    Rule.ONCE.require(again.replayed, f"{order.id} was decided twice: {again}")


class Worker(threading.Thread):
    def __init__(self, step: Callable[[], object]) -> None:
        super().__init__(daemon=True)
        self.step, self.steps = step, 0
        self.failure: Exception | None = None
        self.is_busy, self.rests = False, 0
        self._brisk_until = 0
        self._hastened = threading.Event()

    def hasten(self, orders: int) -> None:
        self._brisk_until = self.steps + orders
        self._hastened.set()

    def run(self) -> None:
        while not self.failure:
            self.is_busy = True  # first, so that whoever asks for a rest sees it or is seen
            if not self.rests:
                try:
                    self.step()
                    self.steps += 1
                except Exception as failure:
                    self.failure = failure
            self.is_busy = False
            self._hastened.wait(BRISK_S if self.steps < self._brisk_until else CALM_S)
            self._hastened.clear()


class Crowd:
    def __init__(self, db: flotilla.Client, seed: int) -> None:
        self.db = db
        self.told: list[tuple[Order, Outcome]] = []
        self.repeats = 0
        self._random = random.Random(seed)
        self._people = [customers.Customer(name, seed) for name in customers.NAMES]
        self._customers = [self._worker_for(person.live()) for person in self._people]
        self._workers = self._customers + [Worker(self._repeat_any) for _ in range(REPEATERS)]

    def _worker_for(self, life: Iterator[Order]) -> Worker:
        return Worker(lambda: self.place(next(life)))

    def start(self) -> None:
        """Even the first act finds card payments of each kind in the books."""
        for habit in self._people[0].card_habits():
            for order in habit():
                self.place(order)
        for worker in self._workers:
            worker.start()

    def stop(self) -> None:
        for worker in self._workers:
            worker.rests += 1
        self.db.close()

    # ---- orders ----

    def _insist(self, order: Order) -> Outcome:
        """Until the answer is final, as docs/retries.md says."""
        deadline_s = time.monotonic() + 3 * PATIENCE_S
        while True:
            try:
                return attempt(self.db, order)
            except NOT_FINAL as error:
                Rule.ADVICE.require(time.monotonic() < deadline_s, f"{order.id} hangs: {error}")
                time.sleep(RETRY_S)

    def place(self, order: Order) -> Outcome:
        outcome = self._insist(order)
        self.told.append((order, outcome))
        return outcome

    def note(self, id: str, outcome: Outcome) -> None:
        """What a command has acknowledged, and no client repeats."""
        self.told.append((Order(id, lambda _: outcome, is_repeatable=False), outcome))

    def repeat(self, order: Order, first: Outcome) -> None:
        if order.is_repeatable:
            require_same(order, first, self._insist(order))
            self.repeats += 1

    def repeat_all(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(REPEATS_AT_ONCE) as pool:
            list(pool.map(lambda each: self.repeat(*each), self.told))

    def repeat_impatiently(self, address: str) -> None:
        """The latest orders, where they may well get no final answer. None may get a wrong one."""
        def repeat(order: Order, first: Outcome) -> None:
            with contextlib.suppress(*NOT_FINAL):
                require_same(order, first, attempt(db, order))

        latest = [each for each in self.told if each[0].is_repeatable][-REPEATS_AT_ONCE:]
        with (flotilla.Client(address, timeout=IMPATIENT_S) as db,
              concurrent.futures.ThreadPoolExecutor(REPEATS_AT_ONCE) as pool):
            list(pool.map(lambda each: repeat(*each), latest))

    def _repeat_any(self) -> None:
        self.repeat(*self._random.choice(self._random.choice([self.told, self.told[-20:]])))

    # ---- for acts ----

    def raise_failure(self) -> None:
        for worker in self._workers:
            if worker.failure:
                raise worker.failure

    def _await(self, what: str, condition: Callable[[], bool]) -> None:
        Rule.ADVICE.eventually(
            what, lambda: condition() or any(each.failure for each in self._workers), BRISK_S)
        self.raise_failure()

    def hasten(self, orders: int = BRISK_ORDERS) -> None:
        for worker in self._workers:
            worker.hasten(orders)

    def work(self) -> None:
        """Returns when each client that does not rest has had some more final answers."""
        goals = {each: each.steps + BRISK_ORDERS for each in self._workers if not each.rests}
        self.hasten()
        self._await("the clients are served",
                    lambda: all(each.steps >= goal for each, goal in goals.items()))

    @property
    def places_orders(self) -> bool:
        return not self._customers[0].rests

    def rest(self, workers: list[Worker] | None = None) -> None:
        """Until `go_on`. No order of theirs is under way on return."""
        resting = workers or self._workers
        for worker in resting:
            worker.rests += 1
        self._await("each order gets its final answer",
                    lambda: not any(each.is_busy for each in resting))

    def go_on(self, workers: list[Worker] | None = None) -> None:
        for worker in workers or self._workers:
            worker.rests -= 1

    @contextlib.contextmanager
    def only_repeating(self) -> Iterator[None]:
        """The shop is closed, but its queues still deliver old orders."""
        self.rest(self._customers)
        yield
        self.go_on(self._customers)
