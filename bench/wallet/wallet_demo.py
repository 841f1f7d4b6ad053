#!/usr/bin/python3
"""Runs examples/wallet while nodes are killed and journals split, and checks its books. Then it
restores them to several moments, and checks them again. Commentary goes to standard error, one line
of JSON to standard output."""

import argparse
import concurrent.futures
import itertools
import pathlib
import random
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / path) for path in ("bench/harness", "clients/python", "examples/wallet")]

import books  # noqa: E402
import cluster  # noqa: E402
import demos  # noqa: E402
import flotilla  # noqa: E402
from backups import PATIENCE_S, Backup  # noqa: E402
from books import Payment  # noqa: E402
from wallet import BANK, Event, Wallet, available_key, held_key  # noqa: E402

PAYERS = 8
NAMES, SHOP = [f"user-{number}" for number in range(20)], "shop"
COIN = 10**18
TTL_S = 2
PLANS = {"transfers": 6, "captures": 2, "voids": 1, "leaves": 1}
ENDS = "paid", "captured", "voided", "expired", "refused"
FINDINGS_SHOWN = 10
T = TypeVar("T")


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev demo --wallet", description=__doc__)
    parser.add_argument("--wallet", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--seconds", type=float, default=20, help="of payments; default 20")
    parser.add_argument("--rate", type=int, default=200, help="payments a second; default 200")
    parser.add_argument("--restores", type=int, default=3, help="to random moments; default 3")
    arguments = parser.parse_args(words)
    if min(arguments.seconds, arguments.rate, arguments.restores) <= 0:
        parser.error("--seconds, --rate and --restores must be above 0")
    return arguments


def insist(call: Callable[..., T], *arguments: Any) -> T:
    """Until the call is done or refused. One time in ten it is then sent again, in vain."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            result = call(*arguments)
        except (flotilla.Unknown, flotilla.NotDone):
            if time.monotonic() > deadline:
                raise
            continue
        if random.random() < 0.9:
            return result


class Demo:
    def __init__(self, arguments: argparse.Namespace, directory: str) -> None:
        self.arguments, self.backup = arguments, Backup(directory)
        self.payments: list[Payment] = []
        self.events: list[Event] = []
        self.findings: list[books.Finding] = []
        self.kills = self.splits = 0
        self.over = threading.Event()
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    @staticmethod
    def pay(wallet: Wallet, payment: Payment) -> None:
        amount = random.randrange(COIN, 30 * COIN)
        plan = random.choices(list(PLANS), list(PLANS.values()))[0]
        request = payment.id, payment.payer, payment.payee, amount
        if plan == "transfers" or payment.payer == BANK:
            insist(wallet.transfer, *request)
            payment.paid, payment.events = amount, ("paid",)
            return
        authorization = insist(wallet.authorize, *request, TTL_S)
        payment.events = "authorized", "expired"
        if plan == "captures":
            part = random.choice((amount, amount // 3))
            insist(wallet.capture, authorization, part)
            payment.paid, payment.events = part, ("authorized", "captured")
        elif plan == "voids":
            insist(wallet.void, authorization)
            if insist(wallet.db.hold_status, authorization).state == "released":
                payment.events = "authorized", "voided"

    def keep_paying(self, wallet: Wallet, payer: int) -> None:
        due = time.monotonic()
        for count in itertools.count():
            if self.over.wait(max(0, due - time.monotonic())):
                return
            due = max(due + PAYERS / self.arguments.rate, time.monotonic())
            one, other = random.sample(NAMES, 2)
            payment = Payment(f"{payer}-{count}", *random.choice(
                [(BANK, one), (one, other), (one, SHOP), (one, SHOP)]))
            self.payments.append(payment)
            try:
                self.pay(wallet, payment)
            except flotilla.Refused as refusal:
                if refusal.reason not in ("bound", "ended"):
                    raise

    def split_a_journal(self, servers: Any, wallet: Wallet) -> None:
        key = available_key(random.choice((SHOP, BANK)))
        rows = insist(lambda: list(wallet.db.scan(key + b"\0j", limit=100)))
        servers.admin("range", "split", "--hex", "--key", random.choice(rows).key.hex(),
                      "--timeout-s", PATIENCE_S // 2)
        self.splits += 1

    def disturb(self, servers: Any, wallet: Wallet) -> None:
        end = time.monotonic() + self.arguments.seconds
        for node in itertools.cycle(servers.nodes):
            servers.wait_written(100_000)
            self.split_a_journal(servers, wallet)
            self.say(f"  {len(self.payments):,} payments. A journal is split, {node.name} killed.")
            node.kill()
            self.kills += 1
            insist(wallet.relay, self.events.append)
            servers.wait_written(100_000)
            node.start()
            if time.monotonic() >= end:
                return

    def trade(self, servers: Any, wallet: Wallet) -> None:
        self.say(f"{PAYERS} clients transfer, authorize, capture, void or walk away.")
        with concurrent.futures.ThreadPoolExecutor(PAYERS) as pool:
            payers = [pool.submit(self.keep_paying, wallet, number) for number in range(PAYERS)]
            try:
                self.disturb(servers, wallet)
                self.findings += books.add_up(wallet)
            finally:
                self.over.set()
            for payer in payers:
                payer.result()
        self.say("The last authorizations expire.")
        cluster.wait_until("no hold is open", lambda: not list(wallet.db.holds()), PATIENCE_S, 0.2)
        while insist(wallet.relay, self.events.append):
            continue

    def live(self) -> tuple[books.Statements, range]:
        """The final statements, and the versions that can be restored."""
        with (cluster.Cluster(split_keys="", schedulers=True) as servers,
              flotilla.Client(servers.router_address) as db):
            wallet = Wallet(db)
            for name in BANK, SHOP, *NAMES:
                wallet.open(name)
            for key in available_key(SHOP), available_key(NAMES[5]), held_key(BANK):
                servers.admin("range", "split", "--hex", "--key", key.hex())
            agent = self.backup.agent(servers, "--continuous", "--interval", "1s").launch()
            try:
                first = self.backup.wait_restorable(agent)
                self.trade(servers, wallet)
                final = books.statements(wallet)
                last = max(entries[-1].version for entries in final.values())
                self.backup.wait_restorable(agent, last)
            finally:
                agent.kill()
            self.findings += [*books.add_up(wallet), *books.as_told(final, self.payments),
                              *books.as_announced(self.events, self.payments)]
        return final, range(first, last + 1)

    def restore(self, final: books.Statements, moment: int) -> None:
        self.say(f"  $ flotilla restore --from {self.backup.url} --at {moment}")
        with (cluster.Cluster(nodes=1, split_keys="") as servers,
              flotilla.Client(servers.router_address) as db):
            self.backup.restore(servers, "--at", moment)
            wallet = Wallet(db)
            self.findings += [*books.add_up(wallet),
                              *books.as_before(books.statements(wallet, moment), final, moment)]


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        demo = Demo(arguments, directory)
        final, restorable = demo.live()
        versions = [entry.version for entries in final.values() for entry in entries]
        demo.say(f"{len(versions):,} entries are checked. Now the books of earlier moments:")
        for moment in random.choices([each for each in versions if each in restorable],
                                     k=arguments.restores):
            demo.restore(final, moment)
    for kind, what in demo.findings[:FINDINGS_SHOWN]:
        demo.say(f"  {kind}: {what}")
    demo.say("The books are WRONG." if demo.findings else
             "Every statement adds up to its balance, and all balances add up to zero.")
    kinds = [kind for payment in demo.payments for kind in payment.events or ("refused",)]
    return demos.report({
        **{kind: kinds.count(kind) for kind in ENDS},
        "entries": len(versions), "kills": demo.kills, "splits": demo.splits,
        "restores": arguments.restores,
        **{name: sum(kind == name for kind, _ in demo.findings) for name in books.FINDINGS}},
        books.FINDINGS)


if __name__ == "__main__":
    demos.run(main)
