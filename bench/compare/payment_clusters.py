"""The clusters of payment_floors.py, whose loads are those of an ordinary user over TLS."""
import collections
import dataclasses
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
import costs
import fleet
import measure
import slow_syncs
import systems
import workloads

USER = "ada"
OLD_ENTRY_BYTES = 1050  # key and value of one of --old-entries
FILL_S_MAX = 3600
LEADER_MOVERS = "colocate,balance-leaders,hot"
COUNTERS = {"commands": "range_commands_proposed_total", "timestamps": "placement_timestamps_total"}

Figures = dict[str, Any]
Work = workloads.Load | workloads.Procedure


@dataclasses.dataclass(frozen=True)
class Setup:
    ranges: int = 0  # fixed ones; 0: the accounts have a history, and the cluster chooses
    slow: bool = False  # each sync takes 1 ms more


class Ledger(systems.FlotillaWithTls):
    """Three nodes with open accounts. Nobody but `prepare` moves leaders."""

    space = "payments"  # of `flotilla bench split-keys`
    grants: tuple[tuple[str, str], ...] = (("read,write", "bench/"),)
    node_options: tuple[object, ...] = ()

    def __init__(self, directory: str, program: str, ranges: int, accounts: int) -> None:
        super().__init__(directory, systems.cuts(self.space, ranges or 1, keys=accounts),
                         (*self.node_options, *(workloads.NO_SPLITS if ranges else ())),
                         program=program, paused="all" if ranges else LEADER_MOVERS)
        self.accounts, self.ranges = accounts, ranges

    def open_accounts(self, history_bytes: float) -> None:
        self.start()
        # Syncs are slowed later without a restart, which would empty the caches.
        self.stop_all()
        slow_syncs.fast_file(self.directory).touch()
        wrapper = slow_syncs.wrapper(self.directory)
        for process in self.cluster.processes():
            process.wrapper = wrapper
        self.cluster.start()
        self.cluster.issue(USER, f"user:{USER}")
        for words in (("role", "add", "payer"),
                      *(("role", "grant", "payer", *grant) for grant in self.grants),
                      ("user", "add", USER), ("user", "grant", USER, "payer")):
            self.cluster.admin(*words)
        for node in self.members:
            cluster.wait_until("the user's role has reached the node", lambda: cluster.run(
                ["get", "bench/", "--router", f"127.0.0.1:{node.port}", "--json",
                 "--certs-dir", self.cluster.certs(USER)])[1])
        self.fill(history_bytes)

    def fill(self, history_bytes: float) -> None:
        entries = round(history_bytes / OLD_ENTRY_BYTES / self.accounts)
        fleet.flotilla("bench", "payments", *self.options(), "--accounts", self.accounts,
                       "--old-entries", entries, "--identity", "request-id", "--count", 1,
                       "--timeout-ms", 30000, "--no-verify", timeout_s=FILL_S_MAX)
        if entries:
            costs.wait_rested(self.cluster)

    def check(self) -> None:
        """After its last load. Those of payments have verified everything themselves."""

    def options(self) -> list[str]:
        return ["--router", ",".join(f"127.0.0.1:{node.port}" for node in self.members),
                "--certs-dir", self.cluster.certs(USER)]

    def prepare(self, slow: bool) -> None:
        """Before each turn."""
        self.cluster.make_current()
        if slow:
            slow_syncs.fast_file(self.directory).unlink(missing_ok=True)
        else:
            slow_syncs.fast_file(self.directory).touch()
        self.spread_leaders()

    def spread_leaders(self) -> None:
        """Moves as few as it takes. A load that saturates the machine may leave a node unfit."""
        cluster.wait_until("all nodes are fit", lambda: not any(
            node["unfit"] for node in self.cluster.admin("nodes")["nodes"]), 300, 0.5)
        rows = self.cluster.wait_led(120)["ranges"]
        led = collections.Counter({node: 0 for row in rows for node in row["nodes"]})
        led.update(row["leader_node"] for row in rows)
        moves = []
        for row in rows:
            leader, idlest = row["leader_node"], min(row["nodes"], key=led.__getitem__)
            if led[leader] - led[idlest] > 1 and led[leader] == max(led.values()):
                moves.append(("range", "transfer-leader", "--range", row["id"],
                              "--to-node", idlest))
                led.update({leader: -1, idlest: 1})
        with ThreadPoolExecutor(8) as pool:
            for move in [pool.submit(self.cluster.admin, *words) for words in moves]:
                move.result()

    def counters(self) -> collections.Counter[str]:
        sums: collections.Counter[str] = collections.Counter()
        for process in (self.cluster.placement, *self.members):
            page, _ = fleet.flotilla("admin", "metrics", "--address", f"127.0.0.1:{process.port}")
            for name, metric in COUNTERS.items():
                sums[name] += sum(map(int, re.findall(rf"(?m)^\w*{metric} (\d+)$", page)))
        return sums

    def measure(self, load: Work, settings: workloads.Settings) -> Figures:
        """The figures of a load without a warm-up, and the COUNTERS for each payment."""
        before = self.counters()
        figures: Figures = load.run(self, settings)
        if "done" not in figures:  # it has only read
            return figures
        grown = self.counters() - before
        if not figures["done"] or set(grown) != set(COUNTERS):
            raise measure.Failed(f"{load.name} did nothing, or a counter did not grow: {grown}")
        return {**figures, **{name: count / figures["done"] for name, count in grown.items()},
                "ranges": len(self.cluster.wait_led()["ranges"])}
