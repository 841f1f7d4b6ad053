"""A cluster of any size whose ranges divide the keys of a load, and the loads that it takes."""
import collections
import contextlib
import dataclasses
import json
import random
import re
import statistics
import urllib.request
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

import cluster
import control_groups

KEYS = 20_000
ISSUERS = 100_000
ACCOUNTS = 5000  # of a ledger
VALUES = ("--keys", KEYS, "--random-values")
NO_LIMIT = ("--limit", 10**15, "--zipf", 0)
CLOCK_MS = {"tick": 10, "heartbeat": 50, "election-timeout": 150, "quiesce": 150}  # a node's
STRETCH = 8  # of that clock under a quota, which slows the node as much


class Failed(Exception):
    """A load gave no figures; the text says why."""


@dataclasses.dataclass(frozen=True)
class Kind:
    """A kind of request."""

    title: str
    space: str  # of its keys, as `flotilla bench split-keys --workload` names it
    words: tuple[object, ...]  # of `flotilla bench`
    reads: bool = False  # its keys must be written first


KINDS = {
    "get": Kind("gets", "put", ("get", *VALUES, "--no-preload"), reads=True),
    "put": Kind("puts", "put", ("put", *VALUES, "--request-ids")),
    "scan": Kind("scans of 100 rows", "put", ("scan", *VALUES, "--no-preload"), reads=True),
    "reserve": Kind("reservations", "hot-issuer", ("hot-issuer", "--issuers", ISSUERS, *NO_LIMIT)),
    "hot-issuer": Kind("one hot issuer", "hot-issuer", ("hot-issuer", "--issuers", 1, *NO_LIMIT)),
    "hot-pair": Kind("a hot pair", "hot-issuer", ("hot-pair", *NO_LIMIT)),
    "transfer": Kind("transfers", "hot-issuer", ("bank", "--issuers", ISSUERS, *NO_LIMIT)),
}
LEDGER = Kind("ledger transfers", "ledger",
              ("payments", "--form", "transfer", "--accounts", ACCOUNTS, "--no-open"))


@dataclasses.dataclass
class Result:
    """Of one run of the load generator."""

    done: int
    rates: list[int]  # of each whole second

    def late_rate(self) -> float:
        """Of the second half, when the clients know the leaders and the queues have filled."""
        return statistics.mean(self.rates[len(self.rates) // 2:])


def flotilla(*words: object, timeout_s: float = 120) -> tuple[str, str]:
    """The output and the errors of a command that must succeed."""
    code, out, errors = cluster.run(words, timeout_s)
    if code != 0:
        raise Failed(f"flotilla {' '.join(map(str, words))} ended with {code}:\n{errors[-1500:]}")
    return out, errors


def split_keys(space: str, ranges: int) -> str:
    return flotilla("bench", "split-keys", "--workload", space, "--ranges", ranges,
                    "--keys", ACCOUNTS if space == LEDGER.space else KEYS,
                    "--issuers", ISSUERS)[0].strip()


def rates_of(progress: str) -> list[int]:
    return [int(rate) for rate in re.findall(r"(?m)^ *\d+ s +(\d+) ", progress)]


def even_leaders(replicas: Sequence[Sequence[int]]) -> list[int]:
    """For each range the one of its nodes that leads the fewest so far."""
    leaders: list[int] = []
    for nodes in replicas:
        leaders.append(min(nodes, key=leaders.count))
    return leaders


def arrange(servers: cluster.Cluster, scatter: bool = False) -> None:
    """Gives each node as many leaders. `scatter` moves the followers to random nodes."""
    rows = servers.wait_led()["ranges"]
    everyone = sorted({node for row in rows for node in row["nodes"]})
    leaders = even_leaders([row["nodes"] for row in rows])

    def place(index: int) -> None:
        row, leader = rows[index], leaders[index]
        if row["leader_node"] != leader:
            servers.admin("range", "transfer-leader", "--range", row["id"], "--to-node", leader)
        if scatter:
            others = [node for node in everyone if node != leader]
            present, wanted = set(row["nodes"]), {leader, *random.sample(others, 2)}
            for old, new in zip(present - wanted, wanted - present):
                servers.admin("range", "move-replica", "--range", row["id"],
                              "--from", old, "--to", new)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(place, range(len(rows))))


class Fleet:
    """Placement and nodes. Its schedulers are paused, so the ranges stay where they are put."""

    def __init__(self, servers: cluster.Cluster) -> None:
        self.servers = servers
        self.addresses = ",".join(f"127.0.0.1:{node.port}" for node in servers.nodes)
        self._pages = []
        for process in (*servers.members, *servers.nodes):
            address = f"127.0.0.1:{cluster.free_port()}"
            process.arguments += ["--http-listen", address]
            self._pages.append(f"http://{address}/metrics")

    def preload(self) -> None:
        self.run(KINDS["put"], "--preload", "--preload-batch", 64, "--count", 1)

    def run(self, kind: Kind, *options: object, timeout_s: float = 120) -> Result:
        """The clients know all nodes."""
        out, progress = flotilla("bench", *kind.words, "--router", self.addresses, "--no-verify",
                                 "--seed", random.getrandbits(32), *options, timeout_s=timeout_s)
        return Result(json.loads(out.splitlines()[-1])["acked"], rates_of(progress))

    def run_for(self, seconds: int, kind: Kind, *options: object) -> Result:
        result = self.run(kind, "--duration-s", seconds, *options, timeout_s=seconds + 120)
        return Result(result.done, result.rates[:seconds])

    def counters(self) -> collections.Counter[str]:
        """Sums over all servers, by the metrics' names without `flotilla_`."""
        sums: collections.Counter[str] = collections.Counter()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for page in self._pages:
            with direct.open(page, timeout=30) as answer:
                found = re.findall(r"(?m)^flotilla_(\w+_total) (\d+)$", answer.read().decode())
            sums.update({name: int(value) for name, value in found})
        return sums

    def nodes_cpu_s(self) -> float:
        return sum(float(node.processor_s()) for node in self.servers.nodes)


@contextlib.contextmanager
def started(nodes: int, cuts: str, scatter: bool = False, preload: bool = False,
            quota: float = 0, node_options: Sequence[object] = (),
            with_ledger: bool = False) -> Iterator[Fleet]:
    """With a `quota`, each node gets so much of a processor once the cluster is set up."""
    slowed: list[object] = ["--workers", 1, "--loop-threads", 1, "--compaction-threads", 1]
    slowed += [word for name, ms in CLOCK_MS.items() for word in (f"--{name}-ms", ms * STRETCH)]
    servers = cluster.Cluster(nodes, split_keys=cuts,
                              node_options=[*(slowed if quota else ()), *node_options])
    fleet = Fleet(servers)
    with contextlib.ExitStack() as stack:
        groups = [stack.enter_context(control_groups.processor_quota(str(node.port), quota))
                  for node in servers.nodes if quota]
        stack.enter_context(servers)
        servers.router.stop()
        arrange(servers, scatter)
        if preload:
            fleet.preload()
        if with_ledger:
            fleet.run(LEDGER, "--open", "--count", 1)
        for members, node in zip(groups, servers.nodes):
            members.write_text(str(node.child.pid))
        yield fleet
