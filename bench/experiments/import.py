#!/usr/bin/python3
"""What does it cost to import history into a new ledger?

Each run starts three nodes with default settings, and imports transfers between random accounts,
with ten transfers for each account. It counts the CPU time of the command, and of all servers until
they rest. A small file takes turns with one ten times its size. The accounts are not sealed.
Takes less than three minutes."""

import argparse
import json
import pathlib
import random
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:1] = [str(ROOT / "bench/harness")]  # not queue.py's folder

import cluster  # noqa: E402
import costs  # noqa: E402
import experiment  # noqa: E402
import floors  # noqa: E402
import manual  # noqa: E402
from fleet import Failed  # noqa: E402

TRANSFERS_PER_ACCOUNT = 10
SCALE = 10


def write_history(file: pathlib.Path, transfers: int) -> None:
    draw = random.Random(1)
    with file.open("w") as out:
        out.write("id,date,from,to,amount\n")
        for number in range(transfers):
            payer, payee = draw.sample(range(transfers // TRANSFERS_PER_ACCOUNT), 2)
            out.write(f"t{number},{draw.randint(1_400_000_000, 1_700_000_000)},a{payer},a{payee},"
                      f"{draw.randint(1, 99_999)}\n")


def cpu_s_at_rest(servers: cluster.Cluster) -> float:
    """Includes flushes and compactions, but not the idle second that proves their end."""
    def written_bytes() -> int:
        return sum(node.written_bytes() for node in servers.nodes)
    for _ in range(costs.STEP_S_MAX):
        cpu_s, before = costs.processor_s(servers.processes()), written_bytes()
        time.sleep(1)
        if written_bytes() - before < costs.MIB:
            return cpu_s
    raise Failed("the nodes do not stop writing")


def import_cpu_s(file: pathlib.Path, transfers: int) -> float:
    servers = cluster.Cluster(ranges=1, schedulers=True, secure=False)
    with servers:
        ledger = ["books", "--router", servers.router_address, "--timeout-ms", "60000"]
        before_s = costs.processor_s(servers.processes())
        cost = costs.of_command([cluster.BIN, "ledger", "import", *ledger, str(file), "--currency",
                                 "EUR", "--minor-units", "--date-format", "unix"])
        servers_s = cpu_s_at_rest(servers) - before_s
        code, printed, said = cluster.run(["ledger", "check", *ledger, "--json"], costs.STEP_S_MAX)
        if code != 0 or json.loads(printed)["transfers"] != transfers:
            raise Failed(f"the ledger is not what was imported: {printed}{said}")
    experiment.say(f"{transfers:,} transfers in {cost.seconds:.1f} s and "
                   f"{cost.memory_mib:.0f} MiB; CPU: command {cost.processor_s:.2f} s, "
                   f"servers {servers_s:.2f} s")
    return cost.processor_s + servers_s


def measure(options: argparse.Namespace, directory: pathlib.Path) -> list[floors.Figure]:
    small, large = options.transfers, SCALE * options.transfers
    for size in small, large:
        write_history(directory / f"{size}.csv", size)
    rounds: floors.Rounds = {"small": [], "large": []}
    for _ in range(options.rounds):
        for name, size in ("small", small), ("large", large):
            rounds[name].append(import_cpu_s(directory / f"{size}.csv", size))
    return [floors.ratio("ten_times", "CPU time for ten times the transfers and accounts",
                         rounds["large"], rounds["small"], floors.at_most(14), " s")]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench import", description=__doc__)
    add = parser.add_argument
    add("--transfers", type=int, default=20_000, help="of the smaller file; default 20,000")
    add("--rounds", type=experiment.positive, default=3, help="default 3")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    options = parser.parse_args()
    if options.transfers < 2000:
        parser.error("give at least 2,000 transfers; fewer are not loaded in bulk")
    if options.publish:
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    options = parse_options()
    try:
        with tempfile.TemporaryDirectory(prefix="flotilla-import-") as directory:
            figures = measure(options, pathlib.Path(directory))
    except Failed as error:
        experiment.say(f"import: {error}")
        return floors.report([], ["import"])
    if options.publish:
        manual.publish("import", manual.this_command("import"), floors.results_table(figures))
    return floors.report(figures)


if __name__ == "__main__":
    experiment.run(main)
