"""Clients of the wallet that transfer, authorize, capture, void or walk away."""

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
from books import Payment
from wallet import BANK, Event, Wallet

PAYERS = 8
NAMES, SHOP = [f"user-{number}" for number in range(20)], "shop"
COIN = 10**18
TTL_S = 2
PLANS = {"transfers": 6, "captures": 1, "captures a third": 1, "voids": 1, "leaves": 1}
ENDS = "paid", "captured", "voided", "expired", "refused"
T = TypeVar("T")


class Abandoned(Exception):
    """The cluster is gone for good."""


class Payers:
    def __init__(self, wallet: Wallet, rate: int) -> None:
        self.wallet, self.rate = wallet, rate
        self.payments: list[Payment] = []
        self.events: list[Event] = []
        self.numbers = itertools.count()
        self.is_abandoned = False
        for name in BANK, SHOP, *NAMES:
            wallet.open(name)

    def insist(self, call: Callable[..., T], *arguments: Any) -> T:
        """Until the call is done or refused. One time in ten it is then sent again, in vain."""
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

    def _follow_plan(self, payment: Payment) -> None:
        wallet, insist = self.wallet, self.insist
        request = payment.id, payment.payer, payment.payee, payment.amount
        if payment.plan == "transfers" or payment.payer == BANK:
            insist(wallet.transfer, *request)
            payment.paid, payment.events = payment.amount, ("paid",)
            return
        authorization = insist(wallet.authorize, *request, TTL_S)
        payment.events = "authorized", "expired"
        if payment.plan.startswith("captures"):
            part = payment.amount if payment.plan == "captures" else payment.amount // 3
            insist(wallet.capture, authorization, part)
            payment.paid, payment.events = part, ("authorized", "captured")
        elif payment.plan == "voids":
            insist(wallet.void, authorization)
            if insist(wallet.db.hold_status, authorization).state == "released":
                payment.events = "authorized", "voided"

    def pay(self, payment: Payment) -> None:
        """Also again. The payment then has what its client was told this time."""
        payment.paid, payment.events = 0, ()
        try:
            self._follow_plan(payment)
        except flotilla.Refused as refusal:
            if refusal.reason not in ("bound", "ended"):
                raise

    def _keep_paying(self, over: threading.Event) -> None:
        due = time.monotonic()
        while not over.wait(max(0, due - time.monotonic())):
            due = max(due + PAYERS / self.rate, time.monotonic())
            one, other = random.sample(NAMES, 2)
            payer, payee = random.choice([(BANK, one), (one, other), (one, SHOP), (one, SHOP)])
            payment = Payment(f"P-{next(self.numbers)}", payer, payee,
                              random.randrange(COIN, 30 * COIN),
                              random.choices(list(PLANS), list(PLANS.values()))[0])
            self.payments.append(payment)
            with contextlib.suppress(Abandoned):
                self.pay(payment)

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

    def settle(self) -> None:
        """Until the last authorization has expired, and the outbox is empty."""
        cluster.wait_until("no hold is open", lambda: not self.insist(
            lambda: list(self.wallet.db.holds())), PATIENCE_S, 0.2)
        while self.relay():
            continue

    def ends(self) -> dict[str, int]:
        """How many payments have had each, as far as their clients know."""
        kinds = [kind for payment in self.payments for kind in payment.events or ("refused",)]
        return {kind: kinds.count(kind) for kind in ENDS}
