"""One round of each group of leases and locks. Leases go through etcd's API and its Go client."""
import argparse
import asyncio
import contextlib
import functools
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

import cluster
import etcd_api
import fleet
import hold_rounds
import lock_crowd
import measure
import systems
from floors import Figure, at_most

RENEWED_LEASES, EXPIRING_LEASES = 20_000, 50_000
GRANTS_PER_S = 1200  # with a put each; both systems make more
FEW_WAITERS, MANY_WAITERS = 5, 500
HAND_OVERS = 2 * MANY_WAITERS
ETCD_HAND_OVERS = 200
PATIENCE_S = 900


@functools.cache
def go_program() -> str:
    program = f"{cluster.ROOT}/build/tools/lease_load"
    etcd_api.output_of(["go", "build", "-o", program, f"{cluster.ROOT}/bench/leases/lease_load.go"],
                       600, GO111MODULE="off", CGO_ENABLED="0", GOPATH="/usr/share/gocode")
    return program


@contextlib.contextmanager
def started(kind: Any) -> Iterator[Any]:
    cuts = ",".join(f"/leased/{n}" for n in range(15, 90, 5))
    with (tempfile.TemporaryDirectory(prefix="flotilla-leases-") as directory,
          contextlib.closing(kind(f"{directory}/data", cuts)) as system):
        system.start()
        yield system


def load_on(system: Any, load: str, count: int, seconds: int) -> list[str]:
    return [go_program(), load, ",".join(etcd_api.endpoints(system)), str(count), str(seconds)]


def renewal_costs(kind: Any, count: int, seconds: int) -> tuple[float, float, int]:
    """Microseconds of all servers, bytes that one of them writes, and leases that were lost."""
    with started(kind) as system, subprocess.Popen(load_on(system, "renew", count, seconds),
                                                   stdout=subprocess.PIPE, text=True) as load:
        assert load.stdout
        pids = {role: process.child.pid for role, process in system.processes().items()}
        load.stdout.readline()
        before = measure.accounts(pids)
        renewals, lost = map(int, (load.stdout.readline() or "0 0").split())
        spent = measure.spent(before, measure.accounts(pids), renewals)
    if load.returncode != 0 or renewals == 0:
        raise measure.Failed(f"the renewals at {kind.__name__} ended with {load.returncode}")
    return (1000 * measure.server_sum(spent, "cpu_s_per_1000"),
            measure.server_sum(spent, "written_bytes_per_operation") / systems.MEMBERS, lost)


def renew(options: argparse.Namespace) -> list[Figure]:
    count = int(RENEWED_LEASES * options.scale)
    ours_us, written, lost = renewal_costs(etcd_api.Gateway, count, options.seconds)
    theirs_us, _, theirs_lost = renewal_costs(systems.Etcd, count, options.seconds)
    return [Figure("renew", f"Processor time of a renewal among {count:,} leases: {ours_us:.0f} µs "
                   f"against etcd's {theirs_us:.0f} µs", ours_us / theirs_us,
                   at_most(1.25, goal=0.5)),
            Figure("renew_bytes", "Bytes that a node writes for each", written,
                   at_most(50, goal=0)),
            Figure("renew_lost", f"Leases lost meanwhile (etcd lost {theirs_lost:,})", lost,
                   at_most(0))]


def expire(options: argparse.Namespace) -> list[Figure]:
    count = int(EXPIRING_LEASES * options.scale)

    def expiry_s(kind: Any) -> float:
        with started(kind) as system:
            return float(etcd_api.output_of(
                load_on(system, "expire", count, 3 + count // GRANTS_PER_S), PATIENCE_S))
    ours_s, theirs_s = expiry_s(etcd_api.Gateway), expiry_s(systems.Etcd)
    return [Figure("expire", f"{count:,} leases expire together: {ours_s:.1f} s against etcd's "
                   f"{theirs_s:.1f} s", ours_s / theirs_s, at_most(1, goal=0.25))]


async def take_turns(addresses: str, waiters: int, turns: int) -> None:
    sys.path.insert(0, f"{cluster.ROOT}/clients/python")
    import flotilla

    async def waiter(db: flotilla.AsyncClient) -> None:
        for _ in range(turns // waiters):
            async with db.lock("issuer/CORP-100/lock", ttl=120):
                pass

    async with contextlib.AsyncExitStack() as stack:
        clients = [await stack.enter_async_context(flotilla.AsyncClient(address))
                   for address in addresses.split(",")]
        await asyncio.gather(*(waiter(clients[n % len(clients)]) for n in range(waiters)))


def commands_per_turn(nodes: fleet.Fleet, waiters: int, turns: int) -> float:
    before = nodes.counters()
    asyncio.run(take_turns(nodes.addresses, waiters, turns))
    return (nodes.counters() - before)["range_commands_proposed_total"] / turns


def lock(options: argparse.Namespace) -> list[Figure]:
    waiters, turns = int(MANY_WAITERS * options.scale), int(HAND_OVERS * options.scale)
    with hold_rounds.three_nodes() as nodes:
        few, many = (commands_per_turn(nodes, count, turns) for count in (FEW_WAITERS, waiters))
    return [Figure("lock", f"Commands per hand-over of a lock: {many:.1f} with {waiters} waiters, "
                   f"{few:.1f} with {FEW_WAITERS}", many / few, at_most(1.5, goal=1))]


def sent_bytes(system: Any) -> int:
    """What all nodes have sent on streams: to each other, and as answers to calls of Lock."""
    pages = "".join(fleet.flotilla("admin", "metrics", "--address", f"127.0.0.1:{node.port}")[0]
                    for node in system.members)
    return sum(map(int, re.findall(r"(?m)^rpc_stream_bytes_sent_total (\d+)$", pages)))


def bytes_per_hand_over(waiters: int) -> float:
    with started(etcd_api.Gateway) as system, contextlib.ExitStack() as stack:
        channels = [stack.enter_context(cluster.grpc_channel(address))
                    for address in etcd_api.endpoints(system)]
        crowd = stack.enter_context(contextlib.closing(lock_crowd.Crowd(channels, b"m", waiters)))
        before = sent_bytes(system)
        crowd.hand_over(ETCD_HAND_OVERS)
        sent = sent_bytes(system) - before
    return sent / ETCD_HAND_OVERS


def etcd_lock(options: argparse.Namespace) -> list[Figure]:
    waiters = int(MANY_WAITERS * options.scale)
    few, many = (bytes_per_hand_over(count) for count in (waiters // 10, waiters))
    return [Figure("etcd_lock", f"Bytes per hand-over of etcd's `Lock`: {many:,.0f} with {waiters} "
                   f"waiters, {few:,.0f} with {waiters // 10}", many / few, at_most(1.5, goal=1))]
