"""Three nodes with much data lose one, and a new one takes its place under transfers. That happens
twice, with the same rows and survivors: in small ranges, and after merging them into large ones."""
import argparse
import dataclasses
import os
import shutil
import time
from typing import Any

import cluster
import costs
import fleet
from costs import GB, MIB
from experiment import say
from floors import Figure, at_most, ratio
from random_rows import RandomRows

DEFAULT_GB = 8
ROOM_PER_BYTE = 4.5  # three copies, and what their compactions need
TRANSFERS_PER_S = 200
SMALL_BYTES = 128 * MIB  # the size with which a cluster begins
LARGE_BYTES = 1024 * MIB
P99_RATIO_MAX = 1.5


@dataclasses.dataclass
class Repair:
    ranges: int
    seconds: float
    served: dict[str, Any]  # the figures of the transfers
    written_bytes: int  # by the new node


def transfers(servers: cluster.Cluster, seed: int = 1) -> cluster.Process:
    """They flow on return."""
    load: cluster.Process = servers.bench(
        *fleet.KINDS["transfer"].words, "--rate", TRANSFERS_PER_S, "--duration-s", costs.STEP_S_MAX,
        "--warm-up-s", 1, "--seed", seed, name=f"transfers{seed}")
    cluster.wait_until("transfers are served", lambda: any(fleet.rates_of(load.log())), poll_s=0.2)
    return load


def lose_last_node(servers: cluster.Cluster) -> None:
    """This is not measured: the elections would be the 99th percentile of a short repair, and the
    files of a lost machine are not deleted from the survivors' disk."""
    node_id = servers.node_id(2)
    victim = servers.nodes.pop()
    victim.kill()
    shutil.rmtree(servers.path(victim.name))
    os.sync()
    servers.wait_led(except_node=node_id)
    costs.wait_rested(servers)


def repair(servers: cluster.Cluster, number: int) -> Repair:
    """`number` is that of the new node."""
    lose_last_node(servers)
    ranges = len(servers.terms())
    load = transfers(servers, seed=number)
    try:
        began = time.monotonic()
        servers.nodes.append(servers.make_node(number))
        servers.nodes[2].start()
        servers.wait_voters({servers.node_id(index) for index in range(3)}, costs.STEP_S_MAX)
        seconds = time.monotonic() - began
        served = servers.end_load(load)
    finally:
        if load.child:
            load.kill()
    say(f"repair: {ranges} ranges in {seconds:.0f} s, with a p99 of {served['p99_ms']:.1f} ms")
    return Repair(ranges, seconds, served, servers.nodes[2].written_bytes())


def merge_ranges(servers: cluster.Cluster, most_bytes: float) -> None:
    """Into ranges of up to that size, which then split no more."""
    servers.admin("settings", "set", "range-size", "1024GiB")
    time.sleep(cluster.REPORT_S)
    first, *others = servers.admin("ranges")["ranges"]
    left_bytes, count = first["bytes"], 1
    for span in others:
        left_bytes += span["bytes"]
        if left_bytes <= most_bytes:
            servers.admin("range", "merge", "--key", span["start"])
        else:
            left_bytes, count = span["bytes"], count + 1
    cluster.wait_until("the ranges are merged", lambda: len(servers.terms()) == count, poll_s=0.5)


def check(servers: cluster.Cluster, rows: RandomRows) -> Figure:
    began = time.monotonic()
    checked = servers.admin("check", timeout_s=costs.STEP_S_MAX)
    check_s = time.monotonic() - began
    fewest = sum(min(replica["rows"] for replica in span["replicas"]) for span in checked["ranges"])
    if fewest < rows.count():
        raise fleet.Failed(f"the replicas have {fewest:,} of {rows.count():,} rows")
    rows.check_sample(servers)
    return Figure("check_s", "Time of `admin check` afterwards, s", check_s,
                  remark=f"ranges that agree: {checked['consistent']:,}")


def figures_of(small: Repair, large: Repair, size_bytes: float) -> list[Figure]:
    return [Figure("repair_s", f"Time to replace a killed node with {size_bytes / GB:.2g} GB in "
                   f"{large.ranges} ranges, s", large.seconds,
                   remark=f"{size_bytes / 1e6 / large.seconds:,.0f} MB/s; {small.seconds:.0f} s in "
                   f"{small.ranges} ranges"),
            Figure("repair_p99", f"99th percentile of {TRANSFERS_PER_S} transfers a second "
                   "meanwhile, ms", large.served["p99_ms"],
                   remark=f"longest pause {large.served['longest_gap_ms']:,.0f} ms"),
            ratio("repair_p99_ratio", f"The same, against {small.ranges} ranges",
                  [large.served["p99_ms"]], [small.served["p99_ms"]], at_most(P99_RATIO_MAX),
                  " ms"),
            Figure("repair_written", "Bytes that the new node writes meanwhile, per byte of data",
                   large.written_bytes / size_bytes,
                   remark=f"{small.written_bytes / size_bytes:.2f} in {small.ranges} ranges"),
            Figure("repair_unknown", "Transfers with an unknown outcome",
                   small.served["unknown"] + large.served["unknown"], at_most(0))]


def load_rows(servers: cluster.Cluster, size_bytes: float) -> RandomRows:
    servers.admin("settings", "set", "range-size", SMALL_BYTES)
    servers.admin("settings", "set", "paused", "merge")
    rows, began = RandomRows(size_bytes, in_key_order=True), time.monotonic()
    loaded = rows.grow(servers, size_bytes)
    say(f"repair: loaded in {time.monotonic() - began:.0f} s, {loaded}")
    return rows


def measure(options: argparse.Namespace) -> list[Figure]:
    size_bytes = (options.gb or DEFAULT_GB) * GB
    costs.need_room(ROOM_PER_BYTE * size_bytes + GB)
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        rows = load_rows(servers, size_bytes)
        servers.admin("settings", "set", "replace-after", "5s")  # spares the wait of 10 minutes
        small = repair(servers, 4)
        merge_ranges(servers, LARGE_BYTES)
        large = repair(servers, 5)
        return [*figures_of(small, large, size_bytes), check(servers, rows),
                Figure("repair_memory", "Greatest memory of a node, MiB",
                       max(node.peak_mib() for node in servers.nodes))]
