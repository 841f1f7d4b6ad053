#!/usr/bin/python3
"""How fast are the Python, TypeScript and Go clients?

Compares their puts, 256 in flight, with those of each language's etcd3 against etcd, in turns.
Go's is etcd's own clientv3."""

import argparse
import pathlib
import statistics
import subprocess
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import systems  # noqa: E402
from experiment import positive, say  # noqa: E402
from floors import Figure, at_least, report  # noqa: E402

IN_FLIGHT = 256
RATIO_MIN = 2
PROGRAMS = {"Python": [sys.executable, "-B", f"{ROOT}/bench/clients/puts.py"],
            "Node": ["node", f"{ROOT}/bench/clients/puts.mjs"],
            "Go": [f"{ROOT}/build/tools/go_puts"]}
CLIENTS = {"Python": ["asyncio", "blocking"], "Node": ["flotilla"], "Go": ["flotilla"]}


def puts_per_s(language: str, client: str, seconds: int) -> float:
    """On a new cluster of three, at its leader."""
    kind = systems.Etcd if client == "etcd3" else systems.Flotilla
    with systems.started(kind) as system:
        port = system.client_ports()[system.members.index(system.leader())]
        rate = float(subprocess.check_output(
            [*PROGRAMS[language], client, f"127.0.0.1:{port}", str(IN_FLIGHT), str(seconds)],
            env={**cluster.environment(), "PYTHONPATH": f"{ROOT}/clients/python"},
            timeout=seconds + 120))
    say(f"{language}, {client}: {rate:,.0f} puts/s")
    return rate


def measure(options: argparse.Namespace) -> Iterator[Figure]:
    for language in [options.language] if options.language else CLIENTS:
        clients = CLIENTS[language]
        if language == "Go":
            subprocess.run([f"{ROOT}/.dev/go.sh", "build", "-o", *PROGRAMS[language],
                            f"{ROOT}/bench/clients/puts.go"], check=True)
        rounds = [{client: puts_per_s(language, client, options.seconds)
                   for client in ["etcd3", *clients][::-1 if number % 2 else 1]}
                  for number in range(options.rounds)]
        for client in clients:
            ratio = statistics.median(each[client] / each["etcd3"] for each in rounds)
            ours, theirs = (statistics.median(each[name] for each in rounds)
                            for name in (client, "etcd3"))
            yield Figure(f"{language.lower()}_{client}",
                         f"{language}, {client}: puts against etcd3", ratio,
                         at_least(RATIO_MIN), f"{ours:,.0f}/s, {theirs:,.0f}/s",
                         {"ratio": ratio, "per_s": ours, "peer_per_s": theirs})


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench clients", description=__doc__)
    parser.add_argument("--rounds", type=positive, default=3, help="default 3")
    parser.add_argument("--seconds", type=positive, default=3, help="of each load; default 3")
    parser.add_argument("--language", choices=CLIENTS, help="only this one")
    options = parser.parse_args()
    return report(measure(options))


if __name__ == "__main__":
    experiment.run(main)
