#!/usr/bin/python3
"""The commands of docs/hot-issuer.md run as they are printed, and do what the page says. Only the
ports differ, and the name of the node that happens to lead the issuer."""

# Takes about 70 s.
# Only in CI: it waits for new nodes to take leaders.
# Loads the machine: eight servers, which lose their leaders if they wait for a processor.

import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile

import cluster
import isolation
from cluster import wait_until

PAGE = pathlib.Path(cluster.ROOT, "docs/hot-issuer.md").read_text()
HOT = "issuer/MUNI-77/"


def commands(title):
    """Of a section: each block of shell text, and each line behind a prompt."""
    section = PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]
    found = re.findall(r"(?ms)^```sh\n(.*?)^```|^\$ (.*?)$", section)
    return [block or line for block, line in found]


class Reader:
    """Types into one shell, whose group of processes has the servers."""

    def __init__(self, home):
        self.home = home
        (home / "flotilla").symlink_to(os.path.abspath(cluster.BIN))
        self.placement, self.router = (f"127.0.0.1:{cluster.free_port()}" for _ in range(2))
        self.environment = {**cluster.environment(), "PATH": f"{home}:{os.environ['PATH']}",
                            "FLOTILLA_PLACEMENT": self.placement, "FLOTILLA_ROUTER": self.router}
        self.shell = subprocess.Popen(["bash"], stdin=subprocess.PIPE, text=True, cwd=home,
                                      env=self.environment, process_group=0)

    def start(self, text):
        text = re.sub(r"127\.0\.0\.1:710\S+", "127.0.0.1:0", text)
        text = text.replace("flotilla placement", f"flotilla placement --listen {self.placement}")
        text = text.replace("flotilla router", f"flotilla router --listen {self.router}")
        print(text, file=self.shell.stdin, flush=True)

    def run(self, text, node=None):
        text = re.sub(r"\bdb\d\b", node, text) if node else text
        done = subprocess.run(["bash", "-c", text], cwd=self.home, env=self.environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120,
                              check=False)
        print(f"$ {text}\n{done.stdout}", flush=True)
        assert done.returncode == 0, done.returncode
        return done.stdout

    def wait_status(self, what, condition):
        def met():
            code, out, _ = cluster.run(["admin", "status", "--json", "--placement", self.placement])
            return code == 0 and json.loads(out)["ranges"] and condition(json.loads(out))
        return wait_until(what, met, 90, 0.5)

    def wait_dedicated(self, other_than=None):
        return self.wait_status("a node is dedicated", lambda status: (
            name := isolation.dedicated_node(status, HOT)) != other_than and name)


def find_and_isolate(reader):
    hot, = commands("Find the issuer")
    isolate, ranges = commands("Isolate it")

    def is_known():
        _, out, _ = cluster.run(["admin", "hot", "--json", "--placement", reader.placement])
        keys, busiest = json.loads(out)["keys"].get("writes"), json.loads(out)["ranges"]
        return keys and busiest and min(keys[0]["per_s"], busiest[0]["writes_per_s"]) > 250
    wait_until("the issuer's load is known", is_known, 60, 1)
    assert isolate in reader.run(hot)
    assert "which leads nothing else" in reader.run(isolate)
    assert re.search(rf'"{HOT}" +"issuer/MUNI-770"', reader.run(ranges, reader.wait_dedicated()))


def add_a_node(reader):
    start, status = commands("Add a node")
    reader.start(start)
    reader.wait_status("the new node leads", lambda s: s["healthy"] and not s["operators"] and any(
        n["name"] == "db6" and n["leaders"] for n in s["nodes"]))
    reader.run(status)


def lose_a_node(reader):
    kill, rules, decommission = commands("Lose a node")
    lost = reader.wait_dedicated()
    reader.run(kill, lost)
    reader.wait_dedicated(other_than=lost)
    wait_until("placement says so", lambda: "leads nothing else" in reader.run(rules), poll_s=1)
    assert "is forgotten" in reader.run(decommission, lost)
    reader.wait_status("the cluster is healthy", lambda s: s["healthy"])


def follow_the_page(reader):
    servers, bench = commands("Start a cluster")
    reader.start(servers)
    reader.wait_status("the cluster is healthy", lambda s: s["healthy"])
    words = [*bench.split()[1:], "--router", reader.router]
    load = cluster.Process("load", reader.home, words).launch()
    find_and_isolate(reader)
    add_a_node(reader)
    lose_a_node(reader)
    code = load.stop(60, signal.SIGINT)
    print(load.tail(8))
    assert code == 0 and "lost 0, doubled 0, overbooked 0" in load.log(), code


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="flotilla-test-", ignore_cleanup_errors=True) as home:
        reader = Reader(pathlib.Path(home))
        try:
            follow_the_page(reader)
        finally:
            os.killpg(reader.shell.pid, signal.SIGKILL)
            reader.shell.wait()


if __name__ == "__main__":
    cluster.need_binary()
    main()
