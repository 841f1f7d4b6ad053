#!/usr/bin/python3
"""Backs a cluster up continuously under load, destroys it, restores it into a new cluster, and
lets every client send all its requests again. Commentary goes to standard error, one line of JSON
to standard output."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import random
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "harness"))

import cluster  # noqa: E402
import demos  # noqa: E402
import verdict  # noqa: E402
from backups import PATIENCE_S, Backup, seconds_of, stored_rows  # noqa: E402
from verdict import Answer, Reservation  # noqa: E402

CLIENTS = 8
HOT_ISSUER = b"MUNI-77"
HOT_SHARE = 0.4
ISSUERS = [b"%s-%d" % (kind, n) for kind in (b"AGCY", b"CORP", b"SOV") for n in range(8)]
SPLIT_KEYS = "issuer/C,issuer/M,issuer/S"
AMOUNT_MAX = 100
FINDINGS_SHOWN = 10
PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNKNOWN,
           grpc.StatusCode.RESOURCE_EXHAUSTED)


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev demo --disaster", description=__doc__)
    parser.add_argument("--disaster", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--seconds", type=float, default=25,
                        help="of load before the disaster; default 25")
    parser.add_argument("--rate", type=int, default=500, help="reservations a second; default 500")
    parser.add_argument("--nodes", type=int, default=3, help="of each cluster; default 3")
    parser.add_argument("--interval-s", type=int, default=10,
                        help="between the backup's increments; default 10")
    parser.add_argument("--secure", action="store_true", help="use mutual TLS")
    arguments = parser.parse_args(words)
    if min(arguments.seconds, arguments.rate, arguments.nodes, arguments.interval_s) <= 0:
        parser.error("--seconds, --rate, --nodes and --interval-s must be above 0")
    return arguments


class Connection:
    def __init__(self, servers: Any, channel: Any, limit: int) -> None:
        self.kv, services = cluster.generated_client(servers.directory)
        self.store, self.limit = services.KeyValueStub(channel), limit

    def send(self, each: Reservation) -> Answer | None:
        """One attempt. None if its outcome is unknown."""
        kv = self.kv
        add = kv.Add(delta=each.amount, maximum=kv.Bound(value=self.limit))
        request = kv.WriteRequest(request_id=each.request_id, operations=[
            *(kv.Operation(key=verdict.exposure_key(issuer), add=add) for issuer in each.issuers),
            kv.Operation(key=each.key(), put=b"%d" % each.amount)])
        try:
            answer = self.store.Write(request, timeout=10)
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise
            return None
        assert answer.refusal in (kv.REFUSAL_NONE, kv.REFUSAL_BOUND), f"{each}: {answer.text}"
        return Answer(0 if answer.refusal else answer.version, answer.replayed)


class Disaster:
    def __init__(self, arguments: argparse.Namespace, directory: str) -> None:
        self.arguments = arguments
        self.backup = Backup(directory)
        # The hot issuer is full halfway through, so the backup has refusals too.
        self.limit = AMOUNT_MAX + int(
            arguments.rate * arguments.seconds / 2 * HOT_SHARE * AMOUNT_MAX / 2)
        self.ledger: list[Reservation] = []
        self.over = threading.Event()
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    def new_cluster(self, split_keys: str) -> Any:
        return cluster.Cluster(nodes=self.arguments.nodes, split_keys=split_keys, schedulers=True,
                               secure=self.arguments.secure or cluster.SECURE)

    @contextlib.contextmanager
    def clients(self, servers: Any) -> Iterator[tuple[Connection, concurrent.futures.Executor]]:
        pool = concurrent.futures.ThreadPoolExecutor(CLIENTS)
        with cluster.grpc_channel(servers.router_address) as channel:
            try:
                yield Connection(servers, channel, self.limit), pool
            finally:
                self.over.set()
                pool.shutdown(cancel_futures=True)

    def reserve(self, connection: Connection, client: int) -> None:
        """A third of the reservations are against two issuers, mostly in different ranges."""
        due, count = time.monotonic(), 0
        while not self.over.wait(max(0, due - time.monotonic())):
            due, count = due + CLIENTS / self.arguments.rate, count + 1
            issuers = random.sample(ISSUERS, random.choice((1, 1, 2)))
            if random.random() < HOT_SHARE:
                issuers[0] = HOT_ISSUER
            each = Reservation(b"R-%d-%d" % (client, count), issuers, random.randint(1, AMOUNT_MAX))
            self.ledger.append(each)
            while not (answer := connection.send(each)) and not self.over.wait(0.05):
                continue
            each.first = answer

    def load(self, agent: Any) -> None:
        """However short the run, it lasts until the backup has a reservation to restore."""
        end = time.monotonic() + self.arguments.seconds
        first = cluster.wait_until("a reservation is acknowledged",
                                   lambda: verdict.newest_acknowledged(self.ledger))
        while (left_s := end - time.monotonic()) > 0:
            time.sleep(min(left_s, 5))
            self.say(f"  {len(self.ledger):,} requests; "
                     f"the backup is {self.backup.lag_s():.1f} s behind")
        self.backup.wait_restorable(agent, first)

    def live_and_die(self) -> None:
        self.say(f"A cluster starts; nodes: {self.arguments.nodes}.")
        with self.new_cluster(SPLIT_KEYS) as servers, self.clients(servers) as (connection, pool):
            self.say(f"  $ flotilla backup run --to {self.backup.url} --continuous")
            agent = self.backup.agent(servers, "--continuous", "--interval",
                                      f"{self.arguments.interval_s}s").launch()
            try:
                self.backup.wait_restorable(agent)
                self.say(f"{CLIENTS} clients reserve against limits, and note every answer.")
                clients = [pool.submit(self.reserve, connection, n) for n in range(CLIENTS)]
                self.load(agent)
                self.say("Disaster: every process is killed, and every data directory deleted.")
            finally:
                agent.kill()
            servers.close()
        for client in clients:
            client.result()

    def retry_all(self, servers: Any) -> None:
        with self.clients(servers) as (connection, pool):
            def retry(each: Reservation) -> None:
                each.retry = cluster.wait_until(f"{each.request_id!r} is answered",
                                                lambda: connection.send(each), PATIENCE_S)
            list(pool.map(retry, self.ledger))

    def recover(self) -> dict[str, float]:
        destroyed, moment = time.monotonic(), self.backup.newest()
        self.say("A new, empty cluster starts.")
        with self.new_cluster("") as servers:
            self.say(f"  $ flotilla restore --from {self.backup.url}")
            began = time.monotonic()
            self.backup.restore(servers)
            opened = time.monotonic()
            restored = stored_rows(servers)
            self.say(f"The clients send all {len(self.ledger):,} requests again, with their ids.")
            self.retry_all(servers)
            final = stored_rows(servers)
        findings = list(verdict.judge(self.ledger, moment, restored, final, self.limit))
        for kind, what in findings[:FINDINGS_SHOWN]:
            self.say(f"  {kind}: {what}")
        return {**self.counts(moment), "restore_s": round(opened - began, 1),
                "outage_s": round(opened - destroyed, 1),
                **{name: sum(kind == name for kind, _ in findings) for name in verdict.FINDINGS}}

    def counts(self, moment: int) -> dict[str, float]:
        acked = [each.first.version for each in self.ledger if each.first and each.first.version]
        fresh = [each.retry for each in self.ledger if not each.retry.replayed]
        return {"requests": len(self.ledger), "acked": len(acked),
                "acked_after_moment": sum(version > moment for version in acked),
                "replayed": len(self.ledger) - len(fresh),
                "done_anew": sum(answer.version > 0 for answer in fresh),
                "refused_anew": sum(answer.version == 0 for answer in fresh),
                "data_lost_s": round(max(0, seconds_of(max(acked)) - seconds_of(moment)), 1)}

    def conclude(self, figures: dict[str, float]) -> None:
        for line in (
                "  {replayed:,} got their first answer again; {done_anew:,} were done anew, and "
                "{refused_anew:,} refused at the limit",
                "Data lost: the last {data_lost_s} s, with {acked_after_moment:,} acknowledged "
                "reservations that had to be retried.",
                "Time to restore: {restore_s} s, or {outage_s} s with starting the new cluster.",
                "Lost before the restored moment: {lost}. Doubled: {doubled}. "
                "Overbooked: {overbooked}."):
            self.say(line.format(**figures))


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        disaster = Disaster(arguments, directory)
        disaster.live_and_die()
        figures = disaster.recover()
    disaster.conclude(figures)
    return demos.report(figures, verdict.FINDINGS)


if __name__ == "__main__":
    demos.run(main)
