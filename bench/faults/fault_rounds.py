"""One round of each fault, on a new cluster."""
import argparse
import contextlib
import dataclasses
import math
import statistics
import time
from collections.abc import Callable, Sequence

import puts
import stores
from fleet import Failed
from floors import Figure, at_least, at_most
from machines import Machine

SETTLE_S = 20  # from a fault of one node until the rate counts
# Placement gives a node leaders only from 30 s after its start. The rate must count later.
BEFORE_S_MIN = 8
SHARE_FLOOR = 0.9
DISK_MIB = 2048
FREE_MIB = DISK_MIB // 4 * 7 // 8  # a node reserves a quarter of so small a disk
LOST_PERCENT = 10
ONE_SLOW_MS, ALL_SLOW_MS = 200, 400
LONE_RATE = 50
PILING_CLIENTS = 2048  # so that puts go on arriving while all disks are slow
ALL_SLOW_FAILED_MAX = 1000  # the first slow sync may cause elections, which take seconds
LINK_MBIT_PER_S = 100
LINK_RATE_MAX = 3000  # puts that leave most of such a link free
LARGE_WRITES = 3
BEFORE_PAUSE_S, AFTER_PAUSE_S = 4, 10


@dataclasses.dataclass(frozen=True)
class Trial:
    kind: type[stores.Store]
    rate: int  # of the steady load
    seconds: int  # of each measured period
    options: argparse.Namespace  # some faults have their own


@dataclasses.dataclass(frozen=True)
class Outcome:
    text: str  # a cell of the table
    figures: list[Figure]  # the first one orders the rounds


def served(rates: Sequence[int], offered: int) -> float:
    """The mean rate. A second that works off a backlog does not make up for one that stalled."""
    return statistics.mean(min(rate, offered) for rate in rates)


def recovery_s(rates: Sequence[int], before: float) -> int:
    """The end of the last second that fell short."""
    return max((second for second, rate in enumerate(rates, 1) if rate < SHARE_FLOOR * before),
               default=0)


def one_bad_node(trial: Trial, name: str, equip: Callable[[Machine], None] | None,
                 fault: Callable[[Machine], contextlib.AbstractContextManager[None]]) -> Outcome:
    with stores.started(trial.kind, equip) as store:
        victim = store.busiest()
        load = puts.steady(store, trial.rate, store.without(victim))
        before = served(load.watch(max(trial.seconds, BEFORE_S_MIN)), trial.rate)
        if before < SHARE_FLOOR * trial.rate:
            raise Failed(f"only {before:,.0f} of {trial.rate:,} puts a second were served before "
                         "the fault; use an idle machine, or a lower --rate")
        with fault(victim):
            rates = load.watch(SETTLE_S + trial.seconds)
    share = round(served(rates[SETTLE_S:], trial.rate) / before, 2)
    back_s = recovery_s(rates, before)
    course = ("no dip" if back_s == 0 else f"back after {back_s} s" if back_s <= SETTLE_S
              else "still dips" if share >= SHARE_FLOOR else "not back")
    return Outcome(f"{share:.2f} of the rate, {course}",
                   [Figure(name, f"One {name} node: rate after {SETTLE_S} s, against before", share,
                           at_least(SHARE_FLOOR, goal=1))])


def full(trial: Trial) -> Outcome:
    return one_bad_node(trial, "full", lambda machine: machine.use_small_disk(DISK_MIB),
                        lambda machine: machine.filled(FREE_MIB))


def lossy(trial: Trial) -> Outcome:
    return one_bad_node(trial, "lossy", None, lambda machine: machine.losing_packets(LOST_PERCENT))


def slow(trial: Trial) -> Outcome:
    return one_bad_node(trial, "slow", Machine.use_slowable_disk,
                        lambda machine: machine.syncing_slowly(ONE_SLOW_MS))


def slow_follower(trial: Trial) -> Outcome:
    """The quorum must not wait for the slower follower, however few the clients are."""
    def p50_ms(clients: int) -> float:
        load = puts.Puts(store, store.without(victim)[:clients], "--clients", clients,
                         "--in-flight", 1, "--unary", "--warm-up-s", 1)
        load.watch(trial.seconds)
        summary = load.end()
        if summary.per_s == 0:
            raise Failed(f"no put of {clients} clients was served")
        return summary.p50_ms

    with stores.started(trial.kind, Machine.use_slowable_disk) as store:
        victim = store.follower()
        before = {clients: p50_ms(clients) for clients in trial.options.clients}
        with victim.syncing_slowly(math.ceil(trial.options.delay_ms)):
            ratio, clients = max((p50_ms(clients) / ms, clients) for clients, ms in before.items())
    return Outcome(f"median {ratio:.2f} times at worst, with {clients} in flight",
                   [Figure("slow_follower", "One slow follower: median put, against before", ratio,
                           at_most(1.1, goal=1))])


def thaw(trial: Trial) -> Outcome:
    """A follower stands still, and then catches up beside clients that put as fast as they can."""
    with stores.started(trial.kind) as store:
        victim = store.follower()
        server = store.servers[store.machines.index(victim)]
        load = puts.Puts(store, store.without(victim), "--clients", 4,
                         "--in-flight", max(1, trial.options.in_flight // 4),
                         "--value-bytes", trial.options.value_bytes, "--warm-up-s", 1)
        before = statistics.median(load.watch(BEFORE_PAUSE_S))
        if before == 0:
            raise Failed("no put was served before the pause")
        server.pause()
        load.watch(trial.options.still_s)
        server.resume()
        shares = [rate / before for rate in load.watch(AFTER_PAUSE_S)]
    return Outcome(f"{statistics.median(shares):.2f} of the rate, {min(shares):.2f} at worst",
                   [Figure("thaw", "A follower catches up: worst second, against before",
                           min(shares), at_least(0.3, goal=1))])


def elections(before: dict[int, int], after: dict[int, int]) -> int:
    """Ranges that were split off meanwhile do not count."""
    return sum(after[group] - term for group, term in before.items())


def all_slow(trial: Trial) -> Outcome:
    """A lone client sees the pause of any one range, which the answers of the others would hide."""
    with stores.started(trial.kind, Machine.use_slowable_disk) as store:
        lone = puts.Puts(store, store.machines[:1], "--rate", LONE_RATE, "--clients", 1,
                         "--in-flight", 1)
        load = puts.steady(store, trial.rate, clients=PILING_CLIENTS)
        with contextlib.ExitStack() as faults:
            for machine in store.machines:
                faults.enter_context(machine.syncing_slowly(ALL_SLOW_MS))
            load.watch(max(2 * trial.seconds, 12))
        gap_s, summary = lone.end().longest_gap_ms / 1000, load.end()
    return Outcome(f"longest pause {gap_s:.1f} s, {summary.failed_attempts:,} calls fail",
                   [Figure("all_slow", "All disks slow: longest time without a write, s", gap_s,
                           at_most(5, goal=1)),
                    Figure("all_slow_failed", "All disks slow: calls that fail",
                           summary.failed_attempts, at_most(ALL_SLOW_FAILED_MAX, goal=0))])


def large(trial: Trial) -> Outcome:
    with stores.started(trial.kind, lambda machine: machine.limit_link(LINK_MBIT_PER_S)) as store:
        load = puts.steady(store, min(trial.rate, LINK_RATE_MAX))
        before, slowest_s, failed = store.terms(), 0.0, 0
        for _ in range(LARGE_WRITES):
            began = time.monotonic()
            if not store.write_large():
                failed = 1
                break
            slowest_s = max(slowest_s, time.monotonic() - began)
            load.watch(2)
        load.end()
        count = elections(before, store.terms())
    result = "fails" if failed else f"in {slowest_s:.1f} s"
    return Outcome(f"{count} elections, {store.large_write_mib} MiB {result}",
                   [Figure("large", "Large writes: elections", count, at_most(0)),
                    Figure("large_failed", "Large writes that fail", failed, at_most(0))])


def restart(trial: Trial) -> Outcome:
    with stores.started(trial.kind) as store:
        load = puts.steady(store, trial.rate)
        for index in range(len(store.servers)):
            store.restart(index)
            load.watch(2)
        summary = load.end()
    return Outcome(f"{summary.failed_attempts:,} calls fail, slowest {summary.slowest_ms:,.0f} ms",
                   [Figure("restart", "Rolling restart: calls that fail", summary.failed_attempts,
                           at_most(0))])


def beside(trial: Trial, name: str, other_user: Callable[
        [stores.Store], contextlib.AbstractContextManager[Callable[[], float]]]) -> Outcome:
    def p99_ms() -> float:
        load = puts.steady(store, trial.rate)
        load.watch(trial.seconds - 1)
        summary = load.end()
        # Puts that were never answered are in no percentile.
        return max(summary.p99_ms, summary.longest_gap_ms if summary.per_s == 0 else 0)

    with stores.started(trial.kind) as store:
        alone_ms = p99_ms()
        with other_user(store) as other_per_s:
            beside_ms = p99_ms()
            per_s = other_per_s()
    ratio = beside_ms / alone_ms
    return Outcome(f"p99 {ratio:,.1f} times ({beside_ms:,.0f} ms), beside {per_s:,.0f} rows/s",
                   [Figure(name, f"p99 beside the {name}, against alone", ratio,
                           at_most(5, goal=2))])


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    measure: Callable[[Trial], Outcome]
    applies_to_etcd: bool = True
    is_steady: bool = True  # else its load is a closed loop, and needs no rate


FAULTS = {
    "full": Fault("One disk is nearly full", full, applies_to_etcd=False),
    "lossy": Fault(f"One link loses {LOST_PERCENT}% of its packets", lossy),
    "slow": Fault(f"One disk syncs in {ONE_SLOW_MS} ms", slow),
    "slow-follower": Fault("A follower syncs slowly, closed loop", slow_follower, is_steady=False),
    "thaw": Fault("A paused follower catches up, closed loop", thaw, is_steady=False),
    "all-slow": Fault(f"All disks sync in {ALL_SLOW_MS} ms", all_slow),
    "large": Fault(f"Large writes at {LINK_MBIT_PER_S} Mbit/s", large),
    "restart": Fault("A rolling restart", restart),
    "flood": Fault("Another user floods", lambda trial: beside(trial, "flood", puts.flood)),
    "import": Fault("Another user imports", lambda trial: beside(trial, "import", puts.bulk_import),
                    applies_to_etcd=False),
}
