#!/usr/bin/python3
"""Runs examples/wallet while nodes are killed, accounts freeze and journals split, and checks its
books. Then it restores them to several moments, and ends with `flotilla ledger check`. Commentary
goes to standard error, one line of JSON to standard output."""

import argparse
import itertools
import pathlib
import random
import sys
import tempfile
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / path) for path in ("bench/harness", "clients/python", "examples/wallet")]

import books  # noqa: E402
import cluster  # noqa: E402
import demos  # noqa: E402
import flotilla  # noqa: E402
from backups import PATIENCE_S, Backup  # noqa: E402
from payers import NAMES, PAYERS, SHOP, Payers, first_key_of  # noqa: E402
from wallet import BANK, FEES, LEDGER, Wallet  # noqa: E402

FINDINGS_SHOWN = 10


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


class Demo:
    def __init__(self, arguments: argparse.Namespace, directory: str) -> None:
        self.arguments, self.backup = arguments, Backup(directory)
        self.ends: dict[str, int] = {}
        self.findings: list[books.Finding] = []
        self.kills = self.splits = self.entries = 0
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    def split_a_journal(self, servers: Any, payers: Payers) -> None:
        journal = first_key_of(random.choice((SHOP, BANK, FEES))) + "available\0j"
        rows = cluster.wait_until("the journal has entries", lambda: payers.insist(
            lambda: list(payers.wallet.db.scan(journal, limit=100))), PATIENCE_S)
        servers.admin("range", "split", "--hex", "--key", random.choice(rows).key.hex(),
                      "--timeout-s", PATIENCE_S // 2)
        self.splits += 1

    def disturb(self, servers: Any, payers: Payers) -> None:
        """For its time, and until payments have surely ended in every way."""
        end = time.monotonic() + self.arguments.seconds
        for node, name in zip(itertools.cycle(servers.nodes), itertools.cycle(NAMES)):
            servers.wait_written(100_000)
            self.split_a_journal(servers, payers)
            self.say(f"  {len(payers.payments):,} payments. A journal splits, {name} is frozen, "
                     f"{node.name} dies.")
            with payers.frozen(name):
                node.kill()
                self.kills += 1
                payers.relay()
                servers.wait_written(100_000)
            node.start()
            ends = payers.ends()
            if (time.monotonic() >= end and ends["captured"] and ends["refunded"]
                    and ends["expired"] > PAYERS):
                return

    def trade(self, servers: Any, payers: Payers) -> None:
        self.say(f"{PAYERS} clients buy, get refunds, authorize, capture, void or walk away.")
        with payers.paying():
            self.disturb(servers, payers)
            self.say("The books are checked while the clients go on.")
            self.findings += [*books.add_up(payers.wallet), *books.check(servers)[1]]
        self.say("The last authorizations expire.")
        payers.settle()
        self.ends = payers.ends()

    def live(self, servers: Any, wallet: Wallet) -> tuple[books.Statements, list[int]]:
        """The final statements, and the versions of their entries that can be restored."""
        payers = Payers(wallet, self.arguments.rate)
        for key in first_key_of(SHOP), first_key_of(NAMES[5]), f"@ledger:{LEDGER}/t:8":
            servers.admin("range", "split", "--key", key)
        agent = self.backup.agent(servers, "--continuous", "--interval", "1s").launch()
        try:
            first = self.backup.wait_restorable(agent)
            self.trade(servers, payers)
            final = books.statements(wallet)
            versions = [entry.version for entries in final.values() for entry in entries]
            self.backup.wait_restorable(agent, max(versions))
        finally:
            agent.kill()
        self.entries = len(versions)
        self.findings += [*books.add_up(wallet), *books.as_told(final, payers.payments),
                          *books.as_announced(payers.events, payers.payments),
                          *books.as_frozen(final, payers.freezes)]
        return final, [version for version in versions if version >= first]

    def restore(self, final: books.Statements, moment: int) -> None:
        self.say(f"  $ flotilla restore --from {self.backup.url} --at {moment}")
        with (cluster.Cluster(nodes=1, split_keys="") as servers,
              flotilla.Client(servers.router_address) as db):
            self.backup.restore(servers, "--at", moment)
            wallet = Wallet(db)
            self.findings += [*books.add_up(wallet), *books.check(servers)[1],
                              *books.as_before(books.statements(wallet, moment), final, moment)]

    def play(self) -> None:
        with (cluster.Cluster(split_keys="", schedulers=True) as servers,
              flotilla.Client(servers.router_address) as db):
            final, restorable = self.live(servers, Wallet(db))
            self.say(f"{self.entries:,} entries are checked. Now the books of earlier moments:")
            for moment in random.choices(restorable, k=self.arguments.restores):
                self.restore(final, moment)
            self.say(f"Back at the first cluster:  $ flotilla ledger check {LEDGER}")
            printed, findings = books.check(servers)
            self.findings += findings
            for line in printed.splitlines():
                self.say(f"  {line}")


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        demo = Demo(arguments, directory)
        demo.play()
    for kind, what in demo.findings[:FINDINGS_SHOWN]:
        demo.say(f"  {kind}: {what}")
    demo.say("The books are WRONG." if demo.findings else
             "Every statement adds up to its balance, and all balances add up to zero.")
    return demos.report({
        **demo.ends, "entries": demo.entries, "kills": demo.kills, "splits": demo.splits,
        "restores": arguments.restores,
        **{name: sum(kind == name for kind, _ in demo.findings) for name in books.FINDINGS}},
        books.FINDINGS)


if __name__ == "__main__":
    demos.run(main)
