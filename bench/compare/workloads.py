"""What is measured. A group is a set of loads that share a cluster of each system.

README.md has the method. Clients share three connections, because etcd and Flotilla are
both fastest with few (at 256 clients by 70% and 40%, against one connection per client). Flotilla's
clients use pipes, know all nodes and write with request ids, as its libraries do. etcd's go to the leader,
which was better than its members in turn (puts of 64 clients by a third). The exceptions are its
updates of hot rows, stale reads, and clients that must survive the leader.
"""

import json
import os
import random
import re
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace

import cluster
import measure
import systems

VALUE_BYTES = 256
CONNECTIONS = 3
ISSUERS = 256
WIDE_ISSUERS = 100_000
WIDE_RANGES = 64
SCAN_ROWS = 100
CLIENTS = (1, 2, 4, 8, 16, 32, 64)
GATHER_S_MAX = 8
MANY_RANGES = 1024
PUTS_PER_CUT = 320 * MANY_RANGES  # a log is cut at least every 256 entries, of one or two puts
RANGE_COUNTS = (1, 4, 16, 64, 256, MANY_RANGES)
RANGE_DEPTHS = {"ranges": 128, "deep": 1024, "full": 4096}  # puts in flight, for each of 8 clients
VALUE_SIZES = (16, 64, 256, 1024, 4096, 16384, 65536)
OFFERED = (1000, 5000, *range(10_000, 80_000, 10_000))  # puts that fall due each second
IN_FLIGHT_BYTES_MAX = 8 << 20
NO_SPLITS = ("--split-bytes", 0, "--split-operations-per-s", 0)

ALL = ("etcd", "flotilla", "postgresql")
NO_SQL = ("etcd", "flotilla")
NO_ETCD = ("flotilla", "postgresql")
FLOTILLA = ("flotilla",)
OWN = ("flotilla", "baseline")


@dataclass
class Settings:
    """What the command line decides."""

    rounds: int = 3
    seconds: int = 10
    warm_up_s: int = 2
    ranges: int = 1
    keys: int = 100_000
    connections: int = CONNECTIONS
    restart_entries: int = 500_000
    memory_keys: int = 1_000_000
    large_keys: int = 1_000_000  # of YCSB and the snapshot scan


# ---- loads: runs of the load generator ----------------------------------------------------------------


@dataclass
class Load:
    """A run of the load generator, with the same options on each system."""

    name: str
    workload: str
    options: list
    clients: int = 1
    in_flight: int = 1
    systems: tuple = ALL  # that have such a thing
    spread: bool = False  # etcd: over the members in turn; else all to the leader
    everywhere: bool = False  # both: over the members in turn, because the leader goes, or any may answer
    random_values: bool = True  # else text, which compresses

    def arguments(self, system_name, settings):
        """Options of the generator, without the time."""
        options = ["--clients", self.clients, "--in-flight", self.in_flight,
                   "--connections", min(self.clients, settings.connections), *self.options]
        spread = self.everywhere or self.spread or system_name != "etcd"
        if system_name != "etcd" and self.workload in ("put", "mixed") and "--preload" not in options:
            options.append("--request-ids")
        if self.random_values and self.workload in ("put", "get", "mixed", "scan"):
            options.append("--random-values")
        if not spread:
            options.append("--no-spread")
        return options

    def run(self, system, settings):
        """Figures of one measurement."""
        if hasattr(system, "run_load"):
            return system.run_load(self, settings)
        if self.workload == "increment":
            return self._increment(system, settings)
        # With the same seed, a load would find the keys of the one before it in the caches.
        timed = ["--duration-s", settings.seconds, "--warm-up-s", settings.warm_up_s,
                 "--seed", random.getrandbits(32)]
        limit_s = 90 + settings.seconds + settings.warm_up_s
        return measure.run_load(
            system, self.workload, self.arguments(system.name, settings) + timed, limit_s)

    def _increment(self, system, settings):
        """Its clients are threads that use libflotilla, each with its own connections."""
        addresses = system.options()[1]
        for seconds in filter(None, (settings.warm_up_s, settings.seconds)):
            code, out, error = cluster.run(
                ["bench", "increment", "--router", addresses,
                 "--clients", self.clients, "--duration-s", seconds], 90 + seconds)
            if code != 0:
                raise measure.Failed(f"bench increment ended with {code}: {out}{error}")
        return {"per_s": json.loads(out)["committed_per_s"]}


@dataclass
class Procedure:
    """A measurement that is more than one run of the generator."""

    name: str
    run: Callable  # (system, settings) -> figures
    systems: tuple = NO_SQL


def gather_leads(system, load, settings):
    """Runs the load until one node leads all ranges. Gives up for good if that does not happen."""
    for _ in range(GATHER_S_MAX):
        if system.leading_nodes() == 1:
            return
        replace(load, options=[*load.options, "--no-verify"]).run(
            system, replace(settings, seconds=1, warm_up_s=0))
    system.gathers = False


def fill(system, settings, keys):
    """Writes every key once, as fast as the system takes them; returns the generator's figures."""
    load = Load("fill", "put", ["--keys", keys, "--value-bytes", VALUE_BYTES, "--distribution", "sequential",
                                "--count", keys, "--duration-s", 0, "--no-verify"],
                clients=256 if system.name == "etcd" else 8, in_flight=1 if system.name == "etcd" else 128)
    return measure.run_load(system, load.workload, load.arguments(system.name, settings), 600)


def preload(system, settings, keys, random_values):
    """Writes every key once, in batches. In etcd 3.4 a burst of puts slows later reads until the
    members restart, so it is restarted."""
    if system.name == "postgresql":
        system.fill(keys, VALUE_BYTES)
        return
    load = Load("preload", "put", ["--keys", keys, "--value-bytes", VALUE_BYTES, "--preload",
                                   "--preload-batch", 125, "--count", 1, "--duration-s", 0,
                                   "--timeout-ms", 30000, "--no-verify"], in_flight=32, random_values=random_values)
    measure.run_load(system, load.workload, load.arguments(system.name, settings), 600)
    if system.name == "etcd":
        system.stop_all()
        system.relaunch()
        system.wait_serving()


def describe(figures):
    """One measurement, for the line of progress."""
    if "p50_ms" not in figures or "per_s" not in figures:
        return ", ".join(f"{name} {value:,.1f}" for name, value in figures.items() if isinstance(value, (int, float)))
    text = f"{figures['per_s']:,.0f}/s, p50 {figures['p50_ms']:.2f} ms, p99 {figures['p99_ms']:.2f} ms"
    if figures.get("server_cpu_us") is not None:
        text += f", {figures['server_cpu_us']:.0f} µs of CPU each in the servers"
        text += f" and {figures['generator_cpu_us']:.0f} in the client"
    if figures.get("leading_nodes", 1) > 1:
        text += f", led by {figures['leading_nodes']} nodes"
    if figures.get("conflicts"):
        text += f", {figures['conflicts'] / max(figures['done'], 1):.1f} conflicts each"
    return text


# ---- groups -------------------------------------------------------------------------------------------


@dataclass
class Group:
    """Loads that share a cluster. It is fresh in each round, unless it has `keys` to load first."""

    name: str
    loads: list
    setups: dict = field(default_factory=dict)  # by system: arguments of its class
    keys: int = 0
    random_values: bool = True  # of those keys
    spoils: bool = False  # a cluster serves for one measurement only

    def new_system(self, system_class, directory):
        """Not started yet."""
        setup = dict(self.setups.get(system_class.role, {}))
        if callable(setup.get("cuts")):
            setup["cuts"] = setup["cuts"]()
        return system_class(directory, **setup)


def cut(workload, ranges, **sizes):
    """The setup of a Flotilla with so many ranges."""
    return {"cuts": lambda: systems.cuts(workload, ranges, **sizes)} if ranges > 1 else {}


def put_group(settings):
    common = ["--keys", settings.keys, "--value-bytes", VALUE_BYTES, "--no-verify"]
    loads = [Load(f"put-{n}", "put", common, clients=n) for n in (1, 16, 64, 256, 1000)]
    # As deep as takes no longer than etcd's thousand clients wait, too.
    loads += [Load("put-pipelined", "put", common, 8, 128, FLOTILLA),
              Load("put-pipelined-4096", "put", common, 8, 512, FLOTILLA)]
    return Group("put", loads, {"flotilla": cut("put", settings.ranges, keys=settings.keys)})


def roomy(issuers, zipf=0):
    """Options of reservations that no limit refuses."""
    return ["--issuers", issuers, "--zipf", zipf, "--limit", 10**15, "--timeout-ms", 30000]


def reservations(name, workload, issuers, depths, zipf=0, clients=CLIENTS):
    """etcd reads before its transaction, or (-known) begins with the revision that the client
    knows. `depths` names pipelined loads, which come last because they leave the most rows."""
    options, loads = roomy(issuers, zipf), []
    for n in clients:
        loads += [Load(f"{name}-{n}-{way}", workload, options + own, n, systems=("etcd",),
                       spread=issuers <= 2 and n > 1)
                  for way, own in (("read", []), ("known", ["--etcd-remember"]))]
        loads.append(Load(f"{name}-{n}", workload, options, n, systems=NO_ETCD))
    return loads + [Load(f"{name}-{suffix}", workload, options, 8, depth // 8, FLOTILLA)
                    for suffix, depth in depths.items()]


def hot_group(settings):
    piped = {"pipelined": 512}
    loads = [*reservations("hot-uniform", "hot-issuer", ISSUERS, piped, 0, [64]),
             *reservations("hot-zipf", "hot-issuer", ISSUERS, piped, 0.99, [64]),
             *reservations("hot-one", "hot-issuer", 1, {**piped, "1024": 1024, "pipelined-4096": 4096})]
    return Group("hot", loads, {"flotilla": cut("hot-issuer", settings.ranges, issuers=ISSUERS)})


def transaction_groups():
    locked = [Load(f"locked-{n}", "increment", [], n, systems=NO_ETCD) for n in (1, 4, 16, 64)]
    bank = reservations("bank", "bank", ISSUERS, {})
    return [Group(name, loads, {"flotilla": {**setup, "gathers": True}}) for name, loads, setup in (
        ("bank", bank, cut("hot-issuer", 16, issuers=ISSUERS)),
        ("pair", reservations("pair", "hot-pair", 2, {"1024": 1024}), cut("hot-issuer", 2, issuers=2)),
        ("locked", locked, {"cuts": "increment/1"}))]


def wide_groups():
    """Two groups, because a verification of transfers allows no other reservations."""
    ranges = {"flotilla": {**cut("hot-issuer", WIDE_RANGES, issuers=WIDE_ISSUERS), "spreads": True}}
    options = roomy(WIDE_ISSUERS)
    wide = [Group(name, [Load(f"{name}-{n}", workload, options, n, systems=NO_ETCD, everywhere=True)
                         for n in (8, 16, 32, 64, 128, 256)], ranges)
            for name, workload in (("wide-bank", "bank"), ("wide-reserve", "hot-issuer"))]
    return wide + [Group(name, [Load(name, "bank", options, 8, 512, FLOTILLA, everywhere=True)], setups)
                   for name, setups in (("deep-bank", ranges),
                                        ("one-range-bank", {"flotilla": {"node_options": NO_SPLITS}}))]


def payment_options(form, accounts, identity="scoped-key"):
    return ["--form", form, "--accounts", accounts, "--identity", identity, "--timeout-ms", 30000]


def forms_group(settings):
    """The writes that the manual teaches. The hot key lies in the first range."""
    loads = [Load(f"{name}-{n}", "payments", payment_options(form, settings.keys), n, systems=NO_ETCD,
                  everywhere=True)
             for name, form in (("keyed-hot", "reservation"), ("payment", "payment"), ("purchase", "purchase"))
             for n in (*CLIENTS, 128, 256)]
    return Group("forms", loads, {"flotilla": {**cut("payments", WIDE_RANGES, keys=settings.keys), "spreads": True}})


def read_group(settings):
    common = ["--keys", settings.keys, "--value-bytes", VALUE_BYTES, "--no-preload", "--no-verify"]
    loads = []
    for n in (1, 64, 256):
        loads += [Load(f"get-{n}", "get", common, clients=n),
                  Load(f"get-stale-{n}", "get", [*common, "--stale-reads"], n, systems=NO_SQL,
                       everywhere=True)]
    loads += [
        Load("get-pipelined", "get", common, 8, 64, FLOTILLA),
        Load("scan-64", "scan", [*common, "--scan-rows", SCAN_ROWS], clients=64, systems=NO_SQL),
        Load("mixed-95-256", "mixed", [*common, "--read-percent", 95], clients=256),
        Load("mixed-50-256", "mixed", [*common, "--read-percent", 50], clients=256),
    ]
    return Group("read", loads, {"flotilla": cut("put", settings.ranges, keys=settings.keys)},
                 settings.keys)


def ycsb_group(settings):
    keys = settings.large_keys
    common = ["--keys", keys, "--value-bytes", VALUE_BYTES, "--no-preload", "--no-verify",
              "--distribution", "zipf", "--zipf", 0.99, "--read-percent"]
    mixes = {"c": [100], "b": [95], "a": [50], "f": [50, "--read-before-write"]}
    loads = [Load(f"ycsb-{letter}", "mixed", common + mix, 64) for letter, mix in mixes.items()]
    return Group("ycsb", loads, {"flotilla": cut("put", settings.ranges, keys=keys)}, keys)


def own_groups(settings):
    """Flotilla alone, or against a baseline."""
    four = cut("put", 4, keys=settings.large_keys)
    unsplit = {"node_options": NO_SPLITS}
    return [
        Group("snapshot-scan", [Procedure("snapshot-scan", snapshot_scan, FLOTILLA)],
              {"flotilla": four},
              settings.large_keys, random_values=False),  # or it would time the escaping of bytes
        Group("many-ranges", [Procedure("many-ranges", many_ranges, OWN)],
              {"flotilla": {**cut("put", MANY_RANGES, keys=settings.keys), **unsplit}, "baseline": unsplit}),
        Group("cut-issuer", [Load("cut-issuer", "hot-issuer", roomy(1), 64, systems=OWN)],
              {"flotilla": {"cuts": "issuer/MUNI-77/bench/reservation/", "gathers": True},
               "baseline": unsplit})]


def scale_groups(settings):
    """Flotilla's puts by the number of ranges, the size of values and the offered load. Several
    groups share a name, and only --workloads chooses them."""
    def puts(name, value_bytes, clients, in_flight, *options):
        in_flight = min(in_flight, IN_FLIGHT_BYTES_MAX // value_bytes // clients)
        return Load(name, "put", ["--keys", settings.keys, "--value-bytes", value_bytes, "--no-verify", *options],
                    clients, in_flight, FLOTILLA)

    by_ranges = [Group(name, [puts(f"{name}-{ranges}", VALUE_BYTES, 8, in_flight)],
                       {"flotilla": cut("put", ranges, keys=settings.keys)})
                 for name, in_flight in RANGE_DEPTHS.items() for ranges in RANGE_COUNTS]
    values = [puts(f"values-{size}", size, 8, 128) for size in VALUE_SIZES]
    offered = [puts(f"offered-{rate}", VALUE_BYTES, 64, 64, "--rate", rate, "--settle-s", 10) for rate in OFFERED]
    return [*by_ranges, Group("values", values, spoils=True), Group("offered", offered, spoils=True)]


# ---- procedures ---------------------------------------------------------------------------------------


def scan_all(program, address, keys, stop=None):
    """Reads all keys at one timestamp, as a user does, or until `stop` is set. Returns the rows."""
    command = [program, "scan", "--router", address, "--prefix", "kv/", "--at", "now"]
    rows = 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=cluster.environment(), bufsize=0,
                          pipesize=1 << 20) as child:
        while chunk := child.stdout.read(1 << 20):
            rows += chunk.count(b"\n")
            if stop and stop.is_set():
                child.kill()
                return rows
    if child.returncode != 0 or rows != keys:
        raise measure.Failed(f"the scan ended with {child.returncode} after {rows} of {keys} rows")
    return rows


def snapshot_scan(system, settings):
    """With the command line of the system's own release."""
    address, began = f"127.0.0.1:{system.leader().port}", time.monotonic()
    per_s = scan_all(system.program, address, settings.large_keys) / (time.monotonic() - began)
    return {"per_s": per_s}


def many_ranges(system, settings):
    """Pipelined puts through all nodes, for a whole cycle of cutting logs after the first cuts."""
    def entries_cut():
        _, page, _ = cluster.run(["admin", "metrics", "--address", f"127.0.0.1:{system.members[0].port}"])
        return int(re.search(r"^\w*range_log_entries_compacted_total (\d+)", page, re.M)[1])

    def put(count):
        load = Load("puts", "put", ["--keys", settings.keys, "--value-bytes", VALUE_BYTES, "--no-verify",
                                    "--count", count, "--duration-s", 0], 8, 128, everywhere=True)
        return measure.run_load(system, load.workload, load.arguments(system.name, settings), 600)

    cluster.wait_until("logs are cut", lambda: put(PUTS_PER_CUT // 8) and entries_cut(), 600)
    before = entries_cut()
    figures = put(PUTS_PER_CUT)
    figures["entries_cut"] = entries_cut() - before
    if not figures["entries_cut"]:
        raise measure.Failed("no log was cut during the measurement")
    return figures


def failover(system, settings):
    """The longest gap between two answers to any of 16 clients whose leader is killed."""
    seconds = max(settings.seconds * 2, 8)
    load = Load("failover", "put", ["--keys", settings.keys, "--value-bytes", VALUE_BYTES, "--timeout-ms", 1000,
                                    "--duration-s", seconds, "--no-verify"], clients=16, everywhere=True)
    leader = system.leader()
    generator = measure.Generator(system, load.workload, load.arguments(system.name, settings))
    killers = []

    def on_line(line):
        if line == "measuring":
            killers.append(threading.Timer(seconds / 4, leader.kill))
            killers[0].start()

    try:
        result = generator.run(60 + seconds, on_line)
    finally:
        for killer in killers:
            killer.join()
    if leader.running():
        raise measure.Failed("the leader was not killed")
    return {"gap_ms": result["longest_gap_ms"], "done": result["acked"], "retries": result["retries"]}


def restart(system, settings):
    """From the launch of all, after SIGKILL of all, to the first accepted put."""
    entries = settings.restart_entries
    fill(system, settings, entries)
    options = system.options()  # while there is a leader to ask for
    system.kill_all()
    began = time.monotonic()
    system.relaunch()
    # The generator begins when there is somebody to connect to: how long a connection is tried again after it was
    # refused says nothing of the system.
    cluster.wait_until("a client's port is open", lambda: any(map(systems.accepts, system.client_ports())),
                       120, poll_s=0.005)
    first = Load("first", "put", ["--keys", 1, "--value-bytes", VALUE_BYTES, "--count", 1, "--duration-s", 0,
                                  "--timeout-ms", 200, "--settle-s", 120, "--no-verify"], everywhere=True)
    generator = measure.Generator(system, first.workload, first.arguments(system.name, settings), options)
    result = generator.run(150)
    ready_s = time.monotonic() - began
    if result["acked"] != 1:
        raise measure.Failed("no put was accepted after the restart")
    sample = ["--keys", entries, "--value-bytes", VALUE_BYTES, "--no-preload", "--no-verify",
              "--count", 2000, "--duration-s", 0]
    system.wait_serving()
    read = Load("sample", "get", sample, clients=16)
    measure.run_load(system, read.workload, read.arguments(system.name, settings), 60)
    return {"ready_s": ready_s, "retries": result["retries"]}


def memory(system, settings):
    """Resident memory and disk with many keys."""
    fill(system, settings, settings.memory_keys)
    leader = system.leader()
    time.sleep(3)  # what was being flushed and freed is no steady state
    resident = {role: measure.account(process.child.pid)["resident_bytes"] / 2**20
                for role, process in system.processes().items()}
    followers = [resident[member.name] for member in system.members if member is not leader]
    return {"leader_mib": resident[leader.name], "follower_mib": max(followers),
            "all_mib": sum(resident.values()), "disk_mib": disk_bytes(system.directory) / 2**20}


def disk_bytes(directory):
    """What the files take on the disk."""
    total = 0
    for where, _, names in os.walk(directory):
        for name in names:
            try:
                total += os.lstat(os.path.join(where, name)).st_blocks * 512
            except FileNotFoundError:  # a log that was recycled meanwhile
                pass
    return total


def groups(settings):
    """Every group, by name, in the order of a full run."""
    made = [forms_group(settings), *wide_groups(), *transaction_groups(), put_group(settings), hot_group(settings),
            read_group(settings), ycsb_group(settings), *own_groups(settings),
            *(Group(run.__name__, [Procedure(run.__name__, run)], spoils=True)
              for run in (failover, restart, memory))]
    return {group.name: group for group in made}
