"""What is left of the peak rate of each kind of request with 30 times the calls that saturate it.

Three nodes have default settings and no quota. The calls in flight rise by steps. The first step
that comes near the best of them saturates the cluster. The best step is repeated before and after
the overload, and for as long: a new store would be faster whatever its load.
"""
import argparse
import dataclasses
import json
from collections.abc import Callable, Sequence

import fleet
from experiment import say
from floors import Figure, Findings, at_least, markdown_table, shown

RANGES = 192
FACTOR = 30
NEAR_PEAK = 0.9
STEPS = (128, 256, 512, 1024, 2048)  # `flotilla bench` can make FACTOR times the last
INTERACTIVE_STEPS = (2, 8)  # likewise
CLIENTS_MIN = 6
CLIENT_CALLS_MAX = 2048  # that the libraries allow
DEADLINE_MS = 5000  # the default of a call
KINDS = [*fleet.KINDS, "interactive"]

Rate = Callable[[int, int], float]  # per second, with so many calls in flight for so many seconds


@dataclasses.dataclass
class Sweep:
    saturating: int  # calls in flight
    peak: float
    overloaded: float


def sweep(rate: Rate, steps: Sequence[int], seconds: int, overload_seconds: int) -> Sweep:
    rates = {calls: rate(calls, seconds) for calls in steps}
    best = max(steps, key=lambda calls: rates[calls])
    saturating = next(calls for calls in steps if rates[calls] >= NEAR_PEAK * rates[best])
    before, overloaded, after = (rate(calls, overload_seconds)
                                 for calls in (best, FACTOR * saturating, best))
    if before == 0 or after == 0:
        raise fleet.Failed(f"the cluster served nothing with {best} calls in flight")
    return Sweep(saturating, (before + after) / 2, overloaded)


def clients_for(calls: int) -> int:
    return max(CLIENTS_MIN, -(-calls // CLIENT_CALLS_MAX))


def sweep_requests(kind: fleet.Kind, options: argparse.Namespace) -> Sweep:
    cuts = fleet.split_keys(kind.space, RANGES)
    with fleet.started(3, cuts, preload=kind.reads) as nodes:
        def rate(calls: int, seconds: int) -> float:
            clients = clients_for(calls)
            result = nodes.run_for(seconds, kind, "--clients", clients,
                                   "--in-flight", -(-calls // clients),
                                   "--timeout-ms", DEADLINE_MS, "--settle-s", 0)
            say(f"{kind.title}, {calls:,} in flight: {result.rates}")
            return result.late_rate()
        return sweep(rate, STEPS, options.seconds, options.overload_seconds)


def sweep_transactions(options: argparse.Namespace) -> Sweep:
    """Each locks the same two keys, which lie in two ranges, and increments them."""
    with fleet.started(3, "increment/1") as nodes:
        def rate(clients: int, seconds: int) -> float:
            out, _ = fleet.flotilla("bench", "increment", "--router", nodes.addresses, "--clients",
                                    clients, "--duration-s", seconds, timeout_s=seconds + 120)
            per_s = float(json.loads(out)["committed_per_s"])
            say(f"interactive transactions, {clients} open: {per_s:,.0f}/s")
            return per_s
        return sweep(rate, INTERACTIVE_STEPS, options.seconds, options.overload_seconds)


def median_sweep(sweeps: Sequence[Sweep]) -> Sweep:
    """By the share that is left. Of two middle rounds, the worse one counts."""
    return sorted(sweeps, key=lambda each: each.overloaded / each.peak)[(len(sweeps) - 1) // 2]


def measure(options: argparse.Namespace) -> Findings:
    figures, rows = [], []
    for name in (name for name in options.kinds if name in KINDS):
        kind = fleet.KINDS.get(name)
        title = kind.title if kind else "interactive transactions on a locked pair"
        found = median_sweep([sweep_requests(kind, options) if kind else sweep_transactions(options)
                              for _ in range(options.rounds if options.publish else 1)])
        figures.append(Figure(f"overload_{name}", f"Overload against the peak: {title}",
                              found.overloaded / found.peak, at_least(0.7, goal=0.95)))
        rows.append([title.capitalize(), f"{found.saturating:,}", f"{shown(found.peak)}/s",
                     f"{shown(found.overloaded)}/s", shown(figures[-1].value)])
    header = ["Requests", "Calls that saturate", "Peak", f"With {FACTOR} times the calls", "Share"]
    return Findings(figures, markdown_table(header, rows))
