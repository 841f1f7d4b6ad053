"""The rows of the comparison: which loads of workloads.py each one compares, and its bounds."""

import dataclasses

from floors import Bounds

SLOW = "+slow"  # of a system's name, in pieces and figures that were made with slower syncs
PREVIOUS_SHARE_MIN = 0.9  # of a row's speed in the last release

Loads = tuple[str, ...]  # of one system; the best in each round counts


@dataclasses.dataclass
class Row:
    name: str  # also that of Flotilla's load, unless `ours` is given
    text: str  # may name settings in braces
    peers: dict[str, Loads]  # floor and goal bound the ratio to the first
    floor: float | None = None  # the run fails if it is missed
    goal: float | None = None
    what: str = "per_s"  # the figure; of all others, less is better
    ours: Loads = ()
    disk: str = ""  # or SLOW
    over: str = ""  # another figure of Flotilla's; the bounds are for the ratio to that instead

    @property
    def loads(self) -> dict[str, Loads]:
        ours = self.ours or (self.name,)
        return {"flotilla": ours, "previous": ours, **self.peers}

    @property
    def bounds(self) -> Bounds:
        return Bounds(self.floor, self.goal, more_is_better=self.what == "per_s")


def same(load: str, *systems: str) -> dict[str, Loads]:
    return {system: (load,) for system in systems or ("postgresql", "etcd")}


def with_slow_syncs(row: Row, floor: float | None = None, goal: float | None = None) -> Row:
    """etcd is left out: a preloaded library cannot delay the syncs of a Go program."""
    return Row(f"{row.name}-slow", f"Slower syncs: {row.text[0].lower()}{row.text[1:]}",
               {"postgresql": row.peers["postgresql"]}, floor, goal, row.what,
               row.loads["flotilla"], SLOW)


def wide(name: str, text: str) -> Row:
    return Row(name, f"{text} in 64 ranges, 64 clients, per s †",
               {"postgresql": tuple(f"{name}-{clients}" for clients in BEST_WIDE_CLIENTS)},
               ours=(f"{name}-64",))


# The numbers of clients at which the peers are fastest. `--workloads bank,pair,hot` tries them all.
BEST_BANK = {"postgresql": ("bank-16", "bank-32", "bank-64"), "etcd": ("bank-64-known",)}
BEST_PAIR = {"postgresql": ("pair-1", "pair-2", "pair-4"), "etcd": ("pair-1-known",)}
BEST_HOT = {"postgresql": ("hot-one-1", "hot-one-2", "hot-one-4"), "etcd": ("hot-one-1-known",)}
BEST_WIDE_CLIENTS = (32, 64, 128)

WIDE_BANK = wide("wide-bank", "Transfers among 100,000 accounts")
WIDE_RESERVE = wide("wide-reserve", "Reservations among 100,000 issuers")

TABLES = {
    "forms": [
        Row("keyed-hot-64", "The README's program on one hot key, 64 clients, per s †",
            {"postgresql": ("keyed-hot-1", "keyed-hot-2", "keyed-hot-4"),
             "etcd": BEST_HOT["etcd"]}),
        Row("payment-64", "Payments among {keys:,} accounts in 64 ranges, 64 clients, per s †",
            {"postgresql": tuple(f"payment-{clients}" for clients in BEST_WIDE_CLIENTS)}),
        Row("purchase-64", "Purchases among those accounts, 64 clients, per s †",
            {"postgresql": ("purchase-2", "purchase-4", "purchase-8")}),
    ],
    "wide": [WIDE_BANK, WIDE_RESERVE],
    "wide-slow": [with_slow_syncs(WIDE_BANK, 1.1, 2), with_slow_syncs(WIDE_RESERVE, 1.8, 3)],
    "transfers": [
        Row("transfer-cpu-64", "CPU time per transfer in 64 ranges, 64 clients, µs",
            same("wide-bank-64", "previous"), what="server_cpu_us", ours=("wide-bank-64",)),
        Row("transfer-cpu-4096", "The same with 4,096 in flight, µs",
            same("deep-bank", "previous"), what="server_cpu_us", ours=("deep-bank",)),
        Row("transfer-tail", "Their 99th percentile, ms; the ratio is to their median",
            same("deep-bank", "previous"), 3, 1.5, "p99_ms", ("deep-bank",), over="p50_ms"),
        Row("one-range-bank", "Transfers in one range, 4,096 in flight, per s",
            same("one-range-bank", "previous")),
    ],
    "main": [
        Row("bank-64", "Transfers among 256 accounts in 16 ranges, 64 clients, per s †",
            BEST_BANK, goal=2),
        Row("pair-64", "Hot pair in two ranges, 64 clients, per s †", BEST_PAIR, goal=12),
        Row("pair-1024", "Hot pair, 1,024 in flight, per s †", BEST_PAIR, goal=25),
        Row("pair-1", "Hot pair, one client, median ms",
            {"postgresql": ("pair-1",), "etcd": ("pair-1-known",)}, goal=1, what="p50_ms"),
        Row("locked-64", "Read-modify-write of a locked pair, 64 clients, per s",
            same("locked-64", "postgresql"), goal=2),
        Row("locked-1", "Read-modify-write of a locked pair, one client, per s",
            same("locked-1", "postgresql"), goal=0.8),
        Row("put-1", "Put, one client, median ms", same("put-1"), goal=0.8, what="p50_ms"),
        Row("put-64", "Puts, 64 clients, per s", same("put-64"), goal=3.5),
        Row("hot-one-64", "One hot issuer, 64 clients, per s †", BEST_HOT, goal=25),
        Row("hot-one-1024", "One hot issuer, 1,024 in flight, per s †", BEST_HOT, goal=60),
    ],
    "ycsb": [
        Row(f"ycsb-{letter}", f"YCSB {letter.upper()} ({mix}), {{large_keys:,}} keys, per s",
            same(f"ycsb-{letter}"))
        for letter, mix in (("a", "50% updates"), ("b", "5% updates"), ("c", "reads only"),
                            ("f", "50% read-modify-write"))
    ],
    "own": [
        Row("many-ranges", "Puts over 1,024 ranges against one range, per s",
            same("many-ranges", "baseline"), 0.55, 0.8),
        Row("cut-issuer", "A hot issuer cut in two against an uncut one, 64 clients, per s",
            same("cut-issuer", "baseline"), 0.5),
    ],
    "etcd": [
        Row("hot-zipf-64", "Reservations on 256 issuers (Zipf), 64 clients, per s",
            {"etcd": ("hot-zipf-64-read", "hot-zipf-64-known"), "postgresql": ("hot-zipf-64",)},
            goal=40),
        Row("put-256", "Puts, 256 clients, per s", same("put-256", "etcd", "postgresql"), goal=2.5),
        Row("put-cpu", "CPU time per put on all servers, 256 clients, µs",
            same("put-256", "etcd", "postgresql"), goal=0.3, what="server_cpu_us",
            ours=("put-256",)),
        Row("put-pipelined", "Puts, pipelined, per s †", {"etcd": ("put-256", "put-1000")}, goal=6,
            ours=("put-pipelined", "put-pipelined-4096")),
        Row("get-256", "Linearizable gets, 256 clients, per s",
            same("get-256", "etcd", "postgresql"), goal=3),
        Row("memory", "Memory of the leader with {memory_keys:,} keys, MiB",
            same("memory", "etcd"), goal=0.5, what="leader_mib"),
        Row("failover", "Longest pause after the leader is killed, ms",
            same("failover", "etcd"), goal=0.25, what="gap_ms"),
        Row("restart", "Restart after `SIGKILL` of all servers, {restart_entries:,} puts, s",
            same("restart", "etcd"), goal=0.2, what="ready_s"),
    ],
    "gateway": [
        Row(name, f"etcd's API: {text}", same(name, "etcd"), floor, goal, what)
        for name, text, floor, goal, what in (
            ("gateway-update", "compare and put, 256 clients, per s", 1.5, 3, "per_s"),
            ("gateway-get", "linearizable gets, 256 clients, per s", 1.5, 3, "per_s"),
            ("gateway-event-1", "put to event over one range, median ms", 1.5, 1, "p50_ms"),
            ("gateway-event-16", "put to event over 16 ranges, median ms", 1.2, 0.8, "p50_ms"),
            ("gateway-list", "CPU time of a paged list of {keys:,} keys, ms", 1, 0.5, "cpu_ms"),
            ("gateway-crowd", "compare and put beside 5,000 leases, 5,000 watchers and a lister, "
             "per s", 2, 4, "per_s"),
            ("gateway-kubernetes", "ConfigMaps created by kube-apiserver, per s", 1, None, "per_s"),
            ("gateway-failover", "longest pause after the leader is killed, ms", 0.25, None,
             "gap_ms"),
            ("gateway-memory", "memory of the leader with {memory_keys:,} keys, MiB", 0.5, None,
             "leader_mib"))
    ],
}
TABLES["main-slow"] = [with_slow_syncs(row) for row in TABLES["main"]]
# gateway needs Go and Kubernetes, and transfers compares with no other system.
DEFAULT_TABLES = "forms,wide,wide-slow,main,main-slow,ycsb,own,etcd"
PREVIOUS_TABLES = "forms,wide,main,ycsb,own,etcd"  # that the last release can run
PREVIOUS_ROWS = [row for name in PREVIOUS_TABLES.split(",") for row in TABLES[name]]
ROWS = {row.name: row for table in TABLES.values() for row in table}
# The rows of docs/performance.md, by their titles in its chart.
HEADLINE = {title: dataclasses.replace(ROWS[name], text=text) for name, title, text in (
    ("keyed-hot-64", "The README's program, on one hot key",
     "The README's program on one hot key: a bounded add, a row and an idempotency key †"),
    ("payment-64", "Payments",
     "Payments: two legs with journal entries, and an idempotency key †"),
    ("purchase-64", "Purchases",
     "Purchases: four legs, one a hot fee, two guards, an order row and an idempotency key †"),
    ("put-64", "Puts", "Puts with request ids"),
    ("ycsb-c", "Reads", "Reads among {large_keys:,} keys (YCSB C)"),
    ("put-1", "Latency of a put (shorter is better)", "Median latency of a put, one client"))}
# The rows that the last release was published with.
RELEASED = [ROWS[name]
            for name in ("keyed-hot-64", "payment-64", "purchase-64", "put-64", "ycsb-c", "put-1")]
