#!/usr/bin/python3
"""Does anything drift under a long, mixed load with failures?

Runs every feature at once on three nodes, while ranges split and merge and nodes are killed. A
standby follows the continuous backup. At the end the data, the journals and the ledger are
verified, the backup is restored, and the standby takes over and is verified too. Also fails if
rate, cost or size drift by a fifth in the second half, or p99 does against that of a fresh cluster.
That needs idle processors: on two cores, use --pace 0.25."""

import argparse
import json
import os
import pathlib
import random
import signal
import sys
import threading
import time
import traceback
from typing import Any, Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench" / "harness"))

import cluster  # noqa: E402
import gateway  # noqa: E402
import ledger_load  # noqa: E402
import trend  # noqa: E402
from agents import ContinuousBackup, Feed  # noqa: E402
from client import Client, say  # noqa: E402
from control import Control  # noqa: E402
from hot_holds import HotHolds  # noqa: E402
from loads import LOADS, SPLIT_KEYS, Load, Task  # noqa: E402
from payments import Payments  # noqa: E402
from renewals import RenewedLeases, Renewer  # noqa: E402
from second_site import SecondSite  # noqa: E402
from watchers import StalledWatcher, Watcher  # noqa: E402

RETENTION_S = 30
REQUEST_WINDOW_S = 60
PATIENCE_S = REQUEST_WINDOW_S / 2
DOWN_S = 5
SAMPLES_MIN = 24
BASES = 10  # that the backup takes in a run
# Small, so that caches fill and ranges split within the first minutes.
NODE_OPTIONS = ["--memory", "256MiB", "--split-bytes", "4MiB", "--retention-s", RETENTION_S,
                "--testing-short-retention", "--request-window-s", REQUEST_WINDOW_S]
SETTINGS = {"merge-after": "20s", "merge-below": "2MiB", "leaders-after": "10s"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench soak", description=__doc__)
    parser.add_argument("--minutes", type=float, default=30, help="default 30")
    parser.add_argument("--kill-every-s", type=float, default=180, help="default 180")
    parser.add_argument("--pace", type=float, default=1,
                        help="multiplies the rate of operations, about 400 a second, except for "
                        "the holds and the renewals of the 5,000 leases; default 1")
    parser.add_argument("--out", default=str(ROOT / "build" / "benchmarks"),
                        help="where soak.svg and soak.json go; default build/benchmarks")
    arguments = parser.parse_args()
    if min(arguments.minutes, arguments.pace) <= 0 or arguments.kill_every_s <= DOWN_S:
        parser.error(f"--minutes and --pace must be above 0, and --kill-every-s above {DOWN_S}")
    return arguments


def resident_mib(process: Any) -> float:
    pages = int(pathlib.Path(f"/proc/{process.child.pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / (1 << 20)


def processor_s(process: Any) -> float:
    fields = pathlib.Path(f"/proc/{process.child.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def disk_mib(directory: str) -> float:
    total = 0
    for folder, _, names in os.walk(directory):
        for name in names:
            try:
                total += os.stat(os.path.join(folder, name)).st_size
            except FileNotFoundError:
                continue  # the engine has deleted it meanwhile
    return total / (1 << 20)


class Soak:
    def __init__(self, servers: Any, client: Client, standby_servers: Any, standby_client: Client,
                 control: Control, arguments: argparse.Namespace) -> None:
        self.servers, self.client, self.arguments = servers, client, arguments
        self.control = control
        self.over = threading.Event()
        self.failures: list[str] = []
        self.samples: list[trend.Sample] = []
        self.kills_s: list[float] = []
        self.processes_lock = threading.Lock()
        self.counters: dict[tuple[str, int], float] = {}  # by name and pid, at the last sample
        self.start = self.mark(b"begun")
        self.backup = ContinuousBackup(servers, client, max(int(60 * arguments.minutes / BASES), 5))
        self.feed = Feed(servers, client, b"account/", self.start)
        self.agents = [self.backup.process, self.feed.process.launch()]
        self.site = SecondSite(standby_servers, standby_client, self.backup.backup)
        self.payments = Payments(client, arguments.minutes)
        self.ledger = ledger_load.LedgerLoad(client, servers, arguments.minutes)
        self.began = time.monotonic()

    def guarded(self, work: Callable[..., None], *arguments: Any) -> None:
        """An error ends the run, and is reported with the findings so far."""
        try:
            work(*arguments)
        except Exception as error:
            traceback.print_exc()
            self.failures.append(repr(error))
            self.over.set()

    def mark(self, value: bytes) -> int:
        """Returns a version from after all writes so far."""
        return self.client.must_write(self.client.kv.Operation(key=b"soak", put=value))

    def thread(self, work: Callable[..., None], *arguments: Any) -> threading.Thread:
        started = threading.Thread(target=self.guarded, args=(work, *arguments), daemon=True)
        started.start()
        return started

    def repeat(self, task: Task) -> None:
        """One step at a time. A task that has fallen behind makes up for a second at most."""
        due, per_s = time.monotonic(), task.per_s * (self.arguments.pace if task.paced else 1)
        while True:
            due = max(due + random.uniform(0.5, 1.5) / per_s, time.monotonic() - 1)
            if self.over.wait(max(0, due - time.monotonic())):
                return
            began = time.monotonic()
            task.step()
            self.client.tally.count(task.name, time.monotonic() - began)

    def kill_nodes(self, stalled: StalledWatcher) -> None:
        """The first node is spared, since a restart would hide a leak; so are the backup and the
        feed after the first third. The standby's follower, its node or both die too, and must
        catch up again. On the main thread, since a process ends with the thread that has started
        it."""
        stalled.replace()
        while not self.over.wait(self.arguments.kill_every_s - DOWN_S):
            node = self.servers.nodes[1 + len(self.kills_s) % 2]
            self.kills_s.append(time.monotonic() - self.began)
            early = self.kills_s[-1] < 60 * self.arguments.minutes / 3
            victims = [node, *next(self.site.victims), *(self.agents if early else [])]
            with self.processes_lock:
                for victim in victims:
                    victim.kill()
            self.over.wait(DOWN_S)
            with self.processes_lock:
                for victim in victims:
                    victim.launch()
            node.wait_ready(60)
            stalled.replace()
            self.site.wait_for(self.mark(b"restarted"))

    def prune_backup(self) -> None:
        while not self.over.wait(self.backup.period_s):
            self.backup.prune()

    def agents_mib(self) -> float:
        with self.processes_lock:
            return sum(resident_mib(each) for each in self.agents if each.child)

    def check_processes(self) -> None:
        with self.processes_lock:
            for each in (*self.servers.processes(), *self.agents, *self.site.processes()):
                if each.child and not each.running():
                    raise RuntimeError(f"{each.log_path}: ended by itself:\n{each.tail()}")

    def growth(self, name: str, counter: Callable[[Any], float]) -> float:
        """Since the last sample, over the servers, the backup and the feed."""
        with self.processes_lock:
            running = [each for each in (*self.servers.processes(), *self.agents) if each.child]
            now = {(name, each.child.pid): counter(each) for each in running}
        grown = sum(count - self.counters.get(key, 0) for key, count in now.items())
        self.counters.update(now)
        return grown

    def sample(self) -> None:
        self.check_processes()
        servers, now_s = self.servers, time.monotonic() - self.began
        latencies_ms = self.client.tally.take_latencies_ms()
        elapsed_s = now_s - (self.samples[-1]["s"] if self.samples else 0)
        operations = max(len(latencies_ms), 1)
        sample = {
            "s": now_s, "per_s": len(latencies_ms) / elapsed_s,
            **trend.latencies(latencies_ms, self.control.tally.take_latencies_ms(), elapsed_s),
            "processor_us": 1e6 * self.growth("processor", processor_s) / operations,
            "written_bytes": self.growth("written", cluster.Process.written_bytes) / operations,
            "memory_mib": sum(map(resident_mib,
                                  (servers.nodes[0], servers.router, servers.placement))),
            "agents_mib": self.agents_mib(),
            "disk_mib": sum(disk_mib(servers.path(node.name)) for node in servers.nodes),
            "ranges": len(self.client.insist("admin status", servers.status)["ranges"])}
        if int(now_s / 60) > int((now_s - elapsed_s) / 60):
            say("  ".join(f"{name} {value:.{int(value < 10)}f}" for name, value in sample.items()))
        self.samples.append(sample)

    def sample_to_the_end(self) -> None:
        duration_s = 60 * self.arguments.minutes
        while (time.monotonic() - self.began < duration_s
               and not self.over.wait(min(10, duration_s / SAMPLES_MIN))):
            self.sample()
        self.over.set()

    def run(self, etcd: gateway.Gateway, renewer: Renewer) -> None:
        client, start = self.client, self.start
        loads: list[Load] = [
            RenewedLeases(client, renewer), HotHolds(client), self.payments,
            *(make(client) for make in LOADS), gateway.Updates(etcd), gateway.Leases(etcd),
            self.ledger]
        watchers = [Watcher(client, b"account/", start, ordered=True),
                    Watcher(client, b"issuer/MUNI-77/exposure", start, ordered=False), self.feed]
        stalled = StalledWatcher(client, b"log/")
        for watcher in watchers:
            self.thread(watcher.follow)
        threads = [self.thread(self.repeat, task) for load in loads for task in load.tasks()]
        threads += [self.thread(self.control.run, self.over), self.thread(self.sample_to_the_end),
                    self.thread(self.prune_backup), self.thread(self.site.audit, self.over)]
        self.guarded(self.kill_nodes, stalled)
        for thread in threads:
            thread.join()
        stalled.stop()
        # A task that has failed leaves its last call undecided.
        if not self.failures:
            self.guarded(self.verify_primary, loads, watchers)
        for watcher in watchers:
            watcher.stop()
            client.tally.done["events"] += watcher.events
        if not self.failures:
            self.guarded(self.verify_copies)
        for process in (*self.agents, self.site.follower):
            if process.child:
                process.kill()

    def verify_primary(self, loads: list[Load], watchers: list[Watcher]) -> None:
        for load in loads:
            load.verify()
        end = self.mark(b"ended")
        for watcher in watchers:
            watcher.verify(end)

    def verify_copies(self) -> None:
        end = self.mark(b"verified")
        self.backup.verify(end)
        self.site.wait_for(end)
        self.site.take_over(self.servers, self.payments, REQUEST_WINDOW_S)
        self.site.continue_ledger(self.ledger)

    def report(self) -> bool:
        tally, out = self.client.tally, pathlib.Path(self.arguments.out)
        figures = trend.second_half(self.samples) if len(self.samples) >= 4 else {}
        for name, figure in figures.items():
            say(f"{trend.SERIES[name]:52}{figure['median']:10}  drift {figure['drift']:+.1%}"
                + ("" if name in trend.JUDGED else "  (not judged)"))
        flat = bool(figures) and not trend.drifting(figures)
        if drifting := [trend.SERIES[name] for name in trend.drifting(figures)]:
            say(f"not flat: {'; '.join(drifting)}")
        result = {"minutes": self.arguments.minutes, "pace": self.arguments.pace,
                  "kills": len(self.kills_s), **tally.findings, "flat": flat,
                  "second_half": figures, "done": tally.done, "failures": self.failures}
        out.mkdir(parents=True, exist_ok=True)
        (out / "soak.json").write_text(json.dumps({**result, "samples": self.samples}) + "\n")
        if figures:
            trend.draw(self.samples, self.kills_s, str(out / "soak.svg"))
            say(f"drawn in {out / 'soak.svg'}")
        print(json.dumps(result))
        return flat and not self.failures and not any(tally.findings.values())


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    arguments = parse_arguments()
    etcd_port, etcd_json = cluster.free_port(), f"127.0.0.1:{cluster.free_port()}"
    router_options = ["--etcd-listen", f"127.0.0.1:{etcd_port}", "--etcd-http-listen", etcd_json]
    split_keys = f"{gateway.SPLIT_KEYS},{ledger_load.SPLIT_KEYS},{SPLIT_KEYS}"
    with (cluster.Cluster(nodes=3, split_keys=split_keys, schedulers=True,
                          node_options=NODE_OPTIONS, router_options=router_options) as servers,
          cluster.Cluster(nodes=1, ranges=1, schedulers=True, node_options=NODE_OPTIONS) as second):
        for name, value in SETTINGS.items():
            servers.admin("settings", "set", name, value)
        kv, services = cluster.generated_client(servers.directory)
        with (cluster.grpc_channel(servers.router_address) as channel,
              cluster.grpc_channel(second.router_address) as second_channel):
            client = Client(kv, services.KeyValueStub(channel), PATIENCE_S)
            second_client = Client(kv, services.KeyValueStub(second_channel), PATIENCE_S,
                                   client.tally)
            soak = Soak(servers, client, second, second_client, Control(kv, services, PATIENCE_S),
                        arguments)
            soak.run(gateway.Gateway(client, etcd_json), Renewer(servers.directory, etcd_port))
        if soak.failures:
            servers.print_tails()
            print("The standby:", *(each.tail() for each in soak.site.processes()), sep="\n")
        return 0 if soak.report() else 1


if __name__ == "__main__":
    sys.exit(main())
