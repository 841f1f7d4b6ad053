"""What more nodes give a restore and a backup, when each process has the same share of a processor.

There is one process of the tool for every three nodes.
"""
import argparse
import contextlib
import tempfile

import control_groups
import costs
import fleet
from backup_restore import check_backup, keys_in, make_backup
from costs import MIB
from experiment import say
from floors import Figure, Rounds, at_least, ratio

FEW, MANY = 3, 9
NODES_PER_TOOL = 3
SMALL_RANGES = ("--split-bytes", 8 * MIB)  # so that little data gives each node many
ROOM_PER_BYTE = 10


def times_s(nodes: int, source: str, options: argparse.Namespace) -> dict[str, float]:
    """Of a restore into a new cluster, and of a backup of that."""
    with contextlib.ExitStack() as stack:
        tools = [control_groups.joining(stack.enter_context(
            control_groups.processor_quota(f"tool{number}", options.quota)))
            for number in range(nodes // NODES_PER_TOOL)]
        target = stack.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-backup-"))
        servers = stack.enter_context(
            fleet.started(nodes, "", quota=options.quota, node_options=SMALL_RANGES)).servers
        servers.admin("settings", "set", "paused", "none")
        restore = costs.of_command(costs.tool(servers, "restore", "--from", source, "--share"),
                                   tools)
        servers.admin("settings", "set", "paused", "all")
        servers.wait_status("moves have ended", lambda status: status["operators"] == 0, 600)
        costs.wait_rested(servers)
        fleet.arrange(servers)
        leaders = [span["leader_node"] for span in servers.wait_led()["ranges"]]
        share = ["--share"] if len(tools) > 1 else []
        backup = costs.of_command(costs.tool(servers, "backup", "run", "--to", target, *share),
                                  tools)
        check_backup(target, keys_in(options.nodes_mib))
    say(f"{nodes} nodes: restore {restore.seconds:.1f} s, backup {backup.seconds:.1f} s; "
        f"{len(set(leaders))} nodes lead its {len(leaders)} ranges")
    return {"restore": restore.seconds, "backup": backup.seconds}


def measure(options: argparse.Namespace) -> list[Figure]:
    costs.need_room(ROOM_PER_BYTE * options.nodes_mib * MIB)
    rates: dict[int, Rounds] = {nodes: {"restore": [], "backup": []} for nodes in (FEW, MANY)}
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as source:
        make_backup(source, keys_in(options.nodes_mib), *SMALL_RANGES)
        for _ in range(options.rounds):
            for nodes, its in rates.items():
                for name, seconds in times_s(nodes, source, options).items():
                    its[name].append(options.nodes_mib / seconds)
    return [ratio(f"{name}_nodes", f"Rate of a {name} on {MANY} nodes, against {FEW}",
                  rates[MANY][name], rates[FEW][name], at_least(2.2, goal=2.8), " MiB/s")
            for name in rates[FEW]]
