"""Clients of the wallet that transfer, buy, get refunds, authorize, capture, void or walk away."""

import concurrent.futures
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import cluster
import flotilla
from backups import PATIENCE_S
from books import Freeze, Payment
from wallet import BANK, FEES, LEDGER, Event, Wallet, purchase_legs, transfer_legs

PAYERS = 8
NAMES, SHOP = [f"user-{number}" for number in range(20)], "shop"
COIN = 100
TTL_S = 2
PLANS = {"transfers": 2, "buys": 4, "returns": 1, "captures": 1, "captures a third": 1, "voids": 1,
         "leaves": 1}
DECLINES = "insufficient_funds", "frozen", "expired"
ENDS = "paid", "purchased", "refunded", "captured", "voided", *DECLINES
T = TypeVar("T")


def first_key_of(account: str) -> str:
    return f"@ledger:{LEDGER}/a:{account}/"


class Abandoned(Exception):
    """The cluster is gone for good."""


class Payers:
    def __init__(self, wallet: Wallet, rate: int) -> None:
        self.wallet, self.rate = wallet, rate
        self.payments: list[Payment] = []
        self.events: list[Event] = []
        self.freezes: list[Freeze] = []
        self.numbers = itertools.count()
        self.is_abandoned = False
        for name in BANK, FEES, SHOP, *NAMES:
            wallet.open(name)

    def insist(self, call: Callable[..., T], *arguments: Any) -> T:
        """Until the call is done or declined. One time in ten it is then sent again, in vain."""
        deadline = time.monotonic() + PATIENCE_S
        while not self.is_abandoned:
            try:
                result = call(*arguments)
            except (flotilla.Unknown, flotilla.NotDone):
                if time.monotonic() > deadline:
                    raise
                continue
            if random.random() < 0.9:
                return result
        raise Abandoned

    def _refund_twice(self, payment: Payment) -> None:
        """The second refund has an id of its own, and must be declined."""
        refund, legs = f"{payment.id}/refund", payment.posted[payment.id]
        self.insist(self.wallet.refund, refund, payment.id)
        payment.note_done("refunded", refund, {name: -amount for name, amount in legs.items()})
        with contextlib.suppress(flotilla.Declined):
            self.insist(self.wallet.refund, f"{refund}-2", payment.id)

    def _pay_by_card(self, payment: Payment) -> None:
        parties = payment.payer, payment.payee
        self.insist(self.wallet.authorize, payment.id, *parties, payment.amount, TTL_S)
        payment.events, payment.end = ("authorized",), "expired"
        if payment.plan.startswith("captures"):
            part = payment.amount if payment.plan == "captures" else payment.amount // 3
            self.insist(self.wallet.capture, payment.id, *parties, part)
            payment.note_done("captured", f"{payment.id}/capture", purchase_legs(*parties, part))
        elif payment.plan == "voids":
            payment.end = self.insist(self.wallet.ledger.void, payment.id).state

    def _follow_plan(self, payment: Payment) -> None:
        request = payment.payer, payment.payee, payment.amount
        if payment.plan == "transfers" or payment.payer == BANK:
            self.insist(self.wallet.transfer, payment.id, *request)
            payment.note_done("paid", payment.id, transfer_legs(*request))
        elif payment.plan in ("buys", "returns"):
            self.insist(self.wallet.purchase, payment.id, *request)
            payment.note_done("purchased", payment.id, purchase_legs(*request))
            if payment.plan == "returns":
                self._refund_twice(payment)
        else:
            self._pay_by_card(payment)

    def pay(self, payment: Payment) -> None:
        """Also again. The payment then has what its client was told this time."""
        payment.posted, payment.events, payment.end = {}, (), ""
        try:
            self._follow_plan(payment)
        except flotilla.Declined as declined:
            if declined.cause not in DECLINES:
                raise
            payment.end = declined.cause

    def _new_payment(self, payer: str, payee: str) -> Payment:
        most = 50 * COIN if payer == BANK else 30 * COIN  # so the users are short only at times
        payment = Payment(f"P-{next(self.numbers)}", payer, payee, random.randrange(COIN, most),
                          random.choices(list(PLANS), list(PLANS.values()))[0])
        self.payments.append(payment)
        return payment

    @contextlib.contextmanager
    def frozen(self, name: str) -> Iterator[None]:
        """The account tries to pay at least once meanwhile."""
        ledger = self.wallet.ledger

        def now() -> int:
            account = self.insist(ledger.account, name)
            assert account
            return account.at

        self.insist(ledger.freeze, name)
        began = now()
        yield
        self.pay(self._new_payment(name, SHOP))
        self.freezes.append(Freeze(name, range(began + 1, now() + 1)))
        self.insist(ledger.unfreeze, name)

    def _keep_paying(self, over: threading.Event) -> None:
        due = time.monotonic()
        while not over.wait(max(0, due - time.monotonic())):
            due = max(due + PAYERS / self.rate, time.monotonic())
            one, other = random.sample(NAMES, 2)
            payer, payee = random.choice([(BANK, one), (one, other), (one, SHOP), (one, SHOP)])
            with contextlib.suppress(Abandoned):
                self.pay(self._new_payment(payer, payee))

    @contextlib.contextmanager
    def paying(self) -> Iterator[None]:
        over = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(PAYERS) as pool:
            payers = [pool.submit(self._keep_paying, over) for _ in range(PAYERS)]
            try:
                yield
            finally:
                over.set()
            for payer in payers:
                payer.result()

    def pay_all_again(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(PAYERS) as pool:
            list(pool.map(self.pay, self.payments))

    def relay(self) -> int:
        return self.insist(self.wallet.relay, self.events.append)

    def void_what_was_left(self) -> None:
        """Unless it has expired."""
        for payment in self.payments:
            if payment.end == "expired":
                payment.end = self.insist(self.wallet.ledger.void, payment.id).state

    def settle(self) -> None:
        """Until the last authorization has expired, and the outbox is empty."""
        cluster.wait_until("nothing is held", lambda: not self.insist(
            lambda: any(each.held for each in self.wallet.ledger.accounts())), PATIENCE_S, 0.2)
        while self.relay():
            continue

    def ends(self) -> dict[str, int]:
        """How many payments have had each, as far as their clients know."""
        ends = [payment.end for payment in self.payments]
        return {end: ends.count(end) for end in ENDS}
