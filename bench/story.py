#!/usr/bin/python3
"""The life of a cluster in two minutes, under verified load: it grows, its hot issuer is found and
isolated, and nodes come, fail, go and restart. Each chapter uses an operator's commands, and waits
for its outcome. Commentary goes to standard error, one line of JSON to standard output.
docs/hot-issuer.md has the commands to type."""

import argparse
import json
import os
import signal
import sys
import time
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
os.environ.setdefault("FLOTILLA_BIN", os.path.join(ROOT, "build", "release", "cmd", "flotilla"))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import isolation  # noqa: E402

HOT_SHARE_MIN = 0.5  # of all writes
NODE_OPTIONS = ["--workers", 1, "--split-bytes", 1 << 20]
FILL_KEYS, FILL_VALUE_BYTES = 512, 16 << 10
RANGES_MIN = 6  # that the fill makes


class Story:
    def __init__(self, nodes, rate):
        self.options = [*NODE_OPTIONS, "--split-operations-per-s", max(rate // 4, 1)]
        self.began = time.monotonic()
        self.c = cluster.Cluster(
            nodes=nodes, split_keys="", issuers=16, members=3, schedulers=True,
            node_options=self.options, placement_options=["--node-heartbeat-ms", 250])
        for node in self.c.nodes:
            node.arguments += ["--name", node.name]
        self.load = None
        self.prefix = ""  # the isolated one

    def say(self, text):
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    def admin(self, *arguments):
        self.say("  $ flotilla admin " + " ".join(word or "''" for word in arguments))
        return self.c.admin(*arguments)

    def wait_node(self, node, what, condition):
        self.c.wait_status(f"{node.name} {what}", lambda status: any(
            n["name"] == node.name and condition(n) for n in status["nodes"]))

    def wait_healthy(self):
        return self.c.wait_status("the cluster is healthy", lambda status: status["healthy"])

    def busiest(self):
        nodes = self.wait_healthy()["nodes"]
        return self.node_named(max(nodes, key=lambda n: n["leaders"])["name"])

    def node_named(self, name: str) -> cluster.Process:
        return next(node for node in self.c.nodes if node.name == name)

    def wait_isolated(self) -> cluster.Process:
        """Returns the running node that leads the prefix's own ranges, and nothing else."""
        def dedicated(status: dict[str, Any]) -> cluster.Process | None:
            name = isolation.dedicated_node(status, self.prefix)
            return self.node_named(name) if name and self.node_named(name).running() else None
        node = dedicated(self.c.wait_status(f"{self.prefix} is isolated", dedicated))
        assert node
        self.say(f"  {node.name} leads the keys of {self.prefix}, and no others")
        return node

    def start_node(self):
        number = len(self.c.nodes) + 1
        self.c.nodes.append(self.c.make_node(number, [*self.options, "--name", f"node{number}"]))
        self.say(f"  node{number} starts, empty")
        return self.c.nodes[-1].start()

    # ---- the chapters ----

    def growth(self):
        """One range gets 8 MiB. It splits by itself, and placement spreads the parts."""
        self.c.finish_bench(self.c.bench(
            "put", "--keys", FILL_KEYS, "--count", FILL_KEYS, "--value-bytes", FILL_VALUE_BYTES,
            "--random-values", "--distribution", "sequential", *cluster.paced(200), "--duration-s", 0,
            "--request-ids"))
        self.c.wait_status("ranges have split and spread", lambda status: len(
            status["ranges"]) >= RANGES_MIN and all(n["replicas"] for n in status["nodes"]))

    def hot_issuer(self):
        """One issuer gets most writes. It is found, and gets a range and a node to itself."""
        def found() -> bool:
            keys = self.c.admin("hot")["keys"].get("writes")
            return bool(keys) and keys[0]["share"] >= HOT_SHARE_MIN
        cluster.wait_until("`admin hot` names a key with most writes", found, 60, 0.5)
        keys = self.admin("hot")["keys"]["writes"]
        for key in keys[:3]:
            self.say(f"  {key['key']} gets {key['share']:.0%} of the writes, in range "
                     f"{key['range']}, which {key['leader_name'] or 'no node'} leads")
        self.prefix = keys[0]["key"]
        answer, = self.admin("isolate", "--prefix", self.prefix)["isolated"]
        assert answer["state"] == "isolated", answer

    def node_added(self):
        """A node is added. Placement fills it."""
        nodes = self.wait_healthy()["nodes"]
        share = sum(n["replicas"] for n in nodes) // (len(nodes) + 1)
        self.wait_node(self.start_node(), "has its share", lambda n: n["replicas"] >= share - 1)

    def node_replaced(self):
        """The hot issuer's node is killed for good. Another is dedicated, and a new one starts."""
        self.admin("settings", "set", "replace-after", "4s")
        node = self.wait_isolated()
        node.kill()
        self.say(f"  SIGKILL to {node.name}")
        self.wait_isolated()
        self.start_node()
        self.wait_node(node, "is replaced", lambda n: n["down"] and n["replicas"] == 0)
        self.admin("node", "decommission", node.name, "--yes")
        self.admin("settings", "set", "replace-after", "")

    def node_decommissioned(self):
        """A node is decommissioned: emptied and forgotten, with one command."""
        node = self.busiest()
        gone = self.admin("node", "decommission", node.name, "--yes")["nodes"][0]
        assert gone["state"] == "forgotten", gone
        node.wait()
        self.say(f"  {node.name} has ended by itself")

    def placement_killed(self):
        """Placement's leader is killed. Another member hands out the timestamps."""
        member = self.c.leading_member()
        member.kill()
        self.say(f"  SIGKILL to {member.name}")
        self.say(f"  {self.c.leading_member().name} leads")
        cluster.wait_served(self.load)
        member.start()

    def rolling_restart(self):
        """Every node and every member of placement is restarted, one at a time."""
        def restart(process):
            assert process.stop() == 0, process.tail()
            process.start()
            self.say(f"  {process.name} is restarted")
        for node in [node for node in self.c.nodes if node.running()]:
            self.admin("node", "drain", node.name)
            restart(node)
            self.admin("node", "undrain", node.name)
            self.wait_healthy()
        for member in self.c.members:
            restart(member)
            self.c.leading_member()
        self.c.wait_status("leaders come back", lambda s: all(n["leaders"] for n in s["nodes"]))

    def play(self, rate):
        chapters = [self.growth, self.hot_issuer, self.node_added, self.node_replaced,
                    self.node_decommissioned, self.placement_killed, self.rolling_restart]
        self.say(f"3 members of placement, {len(self.c.nodes)} nodes, a router; "
                 f"{rate} reservations a second from now on")
        self.admin("settings", "set", "balance-interval", "1s")  # somebody is watching
        self.say(f"  $ flotilla bench hot-issuer --zipf 2 --rate {rate} ...")
        self.load = self.c.steady_load(rate, "--zipf", 2)
        for number, chapter in enumerate(chapters, 1):
            self.say(f"{number}. {chapter.__doc__}")
            chapter()
            if self.prefix:
                self.wait_isolated()
            cluster.wait_served(self.load)
            status = self.wait_healthy()
            self.say(f"  healthy, {len(status['ranges'])} ranges; replicas/leaders: " + ", ".join(
                f"{n['name']} {n['replicas']}/{n['leaders']}" for n in status["nodes"]))
        figures = self.c.end_load(self.load)
        assert figures["unknown"] == figures["refused"] == 0, figures
        self.say("{acked} reservations are read back: lost {lost}, doubled {doubled}, "
                 "overbooked {overbooked}".format(**figures))
        return {**figures, "chapters": len(chapters), "ranges": len(status["ranges"]),
                "isolated": self.prefix}


def main(words):
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    parser = argparse.ArgumentParser(prog="./dev demo --story", description=__doc__)
    parser.add_argument("--story", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--nodes", type=int, default=5, choices=range(3, 8), help="default 5")
    parser.add_argument("--rate", type=int, default=300, help="reservations a second; default 300")
    arguments = parser.parse_args(words)
    story = Story(arguments.nodes, arguments.rate)
    try:
        with story.c:
            try:
                figures = story.play(arguments.rate)
            except AssertionError:
                story.say(cluster.run(["admin", "status", "--placement", story.c.placement_address])[1])
                raise
    except AssertionError as error:
        return f"story: {error}"
    except KeyboardInterrupt:
        return 130
    print(json.dumps(figures, separators=(",", ":")))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
