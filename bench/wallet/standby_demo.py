#!/usr/bin/python3
"""Runs examples/wallet on a primary with a standby. It switches over and back, while a feed and a
watch follow. Then it loses the primary, promotes the standby, lets all clients retry, and lets the
lost primary return. Commentary goes to standard error, one line of JSON to standard output."""

import argparse
import contextlib
import pathlib
import re
import shutil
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
import standbys  # noqa: E402
from backups import PATIENCE_S, Backup  # noqa: E402
from payers import PAYERS, SHOP, Payers, first_key_of  # noqa: E402
from subscribers import Subscribers  # noqa: E402
from wallet import Wallet  # noqa: E402

FINDINGS = ("unbalanced", "lost", "doubled", "wrong_events", "failed_checks", "missed_changes",
            "second_primaries")
FINDINGS_SHOWN = 10


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev demo --standby", description=__doc__)
    parser.add_argument("--standby", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--payments", type=int, default=600, help="before each step; default 600")
    parser.add_argument("--rate", type=int, default=200, help="payments a second; default 200")
    parser.add_argument("--nodes", type=int, default=3, help="of each cluster; default 3")
    arguments = parser.parse_args(words)
    if min(arguments.payments, arguments.rate, arguments.nodes) <= 0:
        parser.error("--payments, --rate and --nodes must be above 0")
    return arguments


class Site:
    """A cluster that keeps its addresses when it is emptied, and the job that runs beside it."""

    def __init__(self, name: str, directory: pathlib.Path, nodes: int) -> None:
        self.name, self.directory, self.nodes = name, directory / name, nodes
        self.directory.mkdir()
        self.servers: Any = None
        self.job: Any = None

    def lose_power(self) -> None:
        for process in (self.job, *(self.servers.processes() if self.servers else ())):
            if process and process.running():
                process.kill()

    def destroy(self) -> None:
        self.lose_power()
        if self.servers:
            self.servers.close()
        for data in self.directory.iterdir():
            if data.is_dir():
                shutil.rmtree(data)

    def start_empty(self, *options: str) -> None:
        self.destroy()
        self.servers = cluster.Cluster(self.nodes, split_keys="", schedulers=True, secure=False,
                                       directory=str(self.directory), kept=True,
                                       placement_options=options)
        self.servers.start()


class Demo:
    def __init__(self, arguments: argparse.Namespace, directory: pathlib.Path) -> None:
        self.arguments, self.directory = arguments, directory
        self.primary, self.second = (Site(name, directory, arguments.nodes)
                                     for name in ("east", "west"))
        self.findings: list[books.Finding] = []
        self.figures: dict[str, Any] = {"switches": 0}
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    def set_up_standby(self) -> standbys.Standby:
        primary, second = self.primary, self.second
        backup = Backup(str(self.directory / f"backup-{self.figures['switches']}"))
        self.say(f"{primary.name} is backed up. {second.name} starts empty, and follows.")
        primary.job = backup.agent(primary.servers, "--continuous", "--interval", "1s").launch()
        second.start_empty("--standby")
        standby = standbys.Standby(second.servers, backup)
        version = backup.wait_restorable(primary.job)
        second.job = standby.follower().launch()
        standby.wait_moment(second.job, version)
        return standby

    def let_pay(self, payers: Payers) -> None:
        count = len(payers.payments) + self.arguments.payments
        cluster.wait_until("the clients pay", lambda: len(payers.payments) >= count,
                           PATIENCE_S + 2 * self.arguments.payments / self.arguments.rate)

    def promote(self, standby: standbys.Standby, *options: str) -> None:
        self.say(" ".join([f"  {self.second.name}$ flotilla standby promote", *options]))
        began = time.monotonic()
        standby.promote(*options)
        self.figures["promotion_s"] = round(time.monotonic() - began, 2)
        assert self.second.job.wait(PATIENCE_S) == 0, self.second.job.tail()
        self.primary, self.second = self.second, self.primary

    def switch(self, standby: standbys.Standby, payers: Payers, subscribers: Subscribers) -> None:
        subscribers.await_feed(standby.moment())  # a standby has no history before its first copy
        self.let_pay(payers)
        self.say(f"  {self.primary.name}$ flotilla standby switch")
        standbys.switch(self.primary.servers, standby.backup)
        self.promote(standby, "--planned")
        self.say(f"  {self.primary.name}$ flotilla feed run")
        subscribers.run_feed(self.primary.servers)
        self.figures["switches"] += 1
        self.let_pay(payers)
        self.say(f"The clients are at {self.primary.name}: {len(payers.payments):,} payments.")

    def judge(self, payers: Payers) -> None:
        payers.void_what_was_left()  # deadlines go by timestamps, which a promotion has set ahead
        payers.settle()
        self.findings += [*books.add_up(payers.wallet), *books.check(self.primary.servers)[1],
                          *books.as_told(books.statements(payers.wallet), payers.payments),
                          *books.as_announced(payers.events, payers.payments)]

    def lose_primary(self, standby: standbys.Standby, payers: Payers) -> None:
        with payers.paying():
            self.let_pay(payers)
            self.say(f"{self.primary.name} loses power.")
            self.primary.lose_power()
            payers.is_abandoned = True
            self.promote(standby)
        payers.is_abandoned = False

    def retry(self, payers: Payers) -> None:
        kept = {entry.transfer for entries in books.statements(payers.wallet).values()
                for entry in entries}
        missing = sum(bool(each.events) and each.id not in kept for each in payers.payments)
        self.figures["missing_before_retry"] = missing
        self.say(f"It lacks {missing} acknowledged payments. "
                 f"All {len(payers.payments):,} are sent again.")
        payers.pay_all_again()

    def let_old_primary_return(self) -> None:
        old = self.second
        self.say(f"{old.name} returns with its data, and its backup starts again.")
        old.servers.start()
        assert old.job.launch().wait(PATIENCE_S) == 1, old.job.tail()
        advice = re.findall(r"`flotilla (standby lost-writes --after \d+)`", old.job.tail())[-1]
        code, _, refusal = cluster.run(["put", "stray", "1", "--timeout-ms", "1000", "--router",
                                        old.servers.router_address])
        if code == 0:
            self.findings.append(("second_primaries", f"{old.name} has taken a write"))
        self.say(f"It closes itself. {refusal.strip()}")
        code, lines, error = cluster.run([*advice.split(), "--placement",
                                          old.servers.placement_address], PATIENCE_S)
        assert code == 0, error
        self.figures["changes_to_reconcile"] = count = len(lines.splitlines())
        self.say(f"  {old.name}$ flotilla {advice}")
        self.say(f"That lists {count:,} changes. The clients have sent those payments again.")

    def judge_subscribers(self, subscribers: Subscribers) -> None:
        count, findings = subscribers.finish()
        self.figures["changes_followed"] = count
        self.findings += findings
        self.say(f"The feed and the watch are compared: {count:,} changes.")

    def play(self, stack: contextlib.ExitStack) -> None:
        self.primary.start_empty()
        standby = self.set_up_standby()
        with flotilla.Client(self.primary.servers.router_address, timeout=5,
                             standby=self.second.servers.router_address) as db:
            payers = Payers(Wallet(db), self.arguments.rate)
            self.primary.servers.admin("range", "split", "--key", first_key_of(SHOP))
            self.say(f"{PAYERS} clients that know both clusters buy, authorize and get refunds.")
            subscribers = Subscribers(db, self.directory)
            stack.callback(subscribers.stop_feed)
            subscribers.run_feed(self.primary.servers)
            self.say("A feed and a watch follow every change.")
            with payers.paying():
                self.switch(standby, payers, subscribers)
                self.switch(self.set_up_standby(), payers, subscribers)
            self.judge_subscribers(subscribers)
            self.judge(payers)
            self.say("The books are checked against all that the clients were told.")
            self.lose_primary(self.set_up_standby(), payers)
        with flotilla.Client(self.primary.servers.router_address) as db:
            payers.wallet = Wallet(db)
            self.retry(payers)
            self.judge(payers)
        self.let_old_primary_return()
        self.figures.update(payers.ends())


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    with (tempfile.TemporaryDirectory(prefix="flotilla-standby-") as directory,
          contextlib.ExitStack() as stack):
        demo = Demo(arguments, pathlib.Path(directory))
        stack.callback(demo.primary.destroy)
        stack.callback(demo.second.destroy)
        demo.play(stack)
    for kind, what in demo.findings[:FINDINGS_SHOWN]:
        demo.say(f"  {kind}: {what}")
    demo.say("The books are WRONG." if demo.findings else
             "Every statement adds up, and no payment is lost or doubled.")
    counts = {name: sum(kind == name for kind, _ in demo.findings) for name in FINDINGS}
    return demos.report({**demo.figures, **counts}, FINDINGS)


if __name__ == "__main__":
    demos.run(main)
