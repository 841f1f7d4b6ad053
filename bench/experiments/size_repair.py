"""Three nodes with much data lose one, under transfers. A fourth takes its place."""
import argparse
import shutil
import time

import cluster
import costs
import fleet
from costs import GB
from experiment import say
from floors import Figure, at_most
from random_rows import RandomRows

DEFAULT_GB = 8
ROOM_PER_BYTE = 4.5  # three copies, and what their compactions need
TRANSFERS_PER_S = 200


def transfers(servers: cluster.Cluster) -> cluster.Process:
    """They flow on return."""
    load: cluster.Process = servers.bench(*fleet.KINDS["transfer"].words, "--rate", TRANSFERS_PER_S,
                                          "--duration-s", costs.STEP_S_MAX)
    cluster.wait_until("transfers are served", lambda: any(fleet.rates_of(load.log())), poll_s=0.2)
    return load


def measure(options: argparse.Namespace) -> list[Figure]:
    size_bytes = (options.gb or DEFAULT_GB) * GB
    costs.need_room(ROOM_PER_BYTE * size_bytes + GB)
    rows = RandomRows(size_bytes, in_key_order=True)
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        began = time.monotonic()
        loaded = rows.grow(servers, size_bytes)
        costs.wait_rested(servers)
        say(f"repair: loaded in {time.monotonic() - began:.0f} s, {loaded}")
        load, victim = transfers(servers), servers.nodes[0]
        try:
            victim.kill()
            shutil.rmtree(servers.path(victim.name))
            began = time.monotonic()
            servers.nodes.append(servers.make_node(4))
            servers.nodes[-1].start()
            servers.admin("settings", "set", "replace-after", "5s")  # spares the wait of 10 minutes
            servers.wait_voters({servers.node_id(index) for index in (1, 2, 3)}, costs.STEP_S_MAX)
            repair_s = time.monotonic() - began
            served = servers.end_load(load)
        finally:
            if load.child:
                load.kill()
        say(f"repair: repaired in {repair_s:.0f} s")
        began = time.monotonic()
        checked = servers.admin("check", timeout_s=costs.STEP_S_MAX)
        check_s = time.monotonic() - began
        fewest = sum(min(replica["rows"] for replica in span["replicas"])
                     for span in checked["ranges"])
        if fewest < rows.count():
            raise fleet.Failed(f"the replicas have {fewest:,} of {rows.count():,} rows")
        rows.check_sample(servers)
        peak_mib = max(node.peak_mib() for node in servers.nodes[1:])
    return [Figure("repair_s", f"Time to replace a killed node with {size_bytes / GB:.2g} GB, s",
                   repair_s, remark=f"{size_bytes / 1e6 / repair_s:,.0f} MB/s"),
            Figure("repair_p99", f"99th percentile of {TRANSFERS_PER_S} transfers a second "
                   "meanwhile, ms", served["p99_ms"],
                   remark=f"longest pause {served['longest_gap_ms']:,.0f} ms"),
            Figure("repair_unknown", "Transfers with an unknown outcome", served["unknown"],
                   at_most(0)),
            Figure("check_s", "Time of `admin check` afterwards, s", check_s,
                   remark=f"ranges that agree: {checked['consistent']:,}"),
            Figure("repair_memory", "Greatest memory of a node, MiB", peak_mib)]
