#!/usr/bin/env python3
"""Makes every small mutant of some files of the core, and lists those that no test notices.

A condition is made true or false, a comparison moves its boundary, a statement is dropped. A later
run goes on from this one: it tries only what has not been tried. Ends with one line of JSON.

    ./dev sweep range/split_merge/merge.c
"""
import argparse
import collections
import hashlib
import json
import os
import pathlib
import pickle
import re
import resource
import subprocess
import sys
import time

from schemata import Schemata

CORE = ["storage", "raft", "txn", "range", "router", "leases", "placement", "layers/backup",
        "layers/etcd"]
OUT = pathlib.Path("build/sweep")
RULES = """builddir = build/sweep
rule cc
  command = gcc -std=gnu11 -O1 -w -D_GNU_SOURCE -fno-strict-aliasing -I. -Itests/sweep $
      -DTRACES_DIRECTORY='"tests/raft/traces"' -DTESTS_SANITIZED=0 $
      -I/usr/include/cjson -include tests/sweep/mutant.h -MD -MF $out.d -c $in -o $out
  depfile = $out.d
rule link
  command = gcc -no-pie $in -o $out -lxxhash -lyaml -lcjson -lutf8proc -lcrypto -lm
"""
TEST = re.compile(r"^(?:Test\(\s*(\w+),|ENGINE_TEST\()\s*(\w+).*?^\}", re.S | re.M)
NEEDS_ROCKSDB = re.compile(r"^Test\(rocksdb_|storage/(children|rocksdb/\w*internal)\.h", re.M)


def sources(*folders):
    return sorted(path for folder in folders for path in pathlib.Path(folder).rglob("*.c"))


def programs():
    """The sources of each test program, without those of the product."""
    found = {}
    for name in CORE + ["sim"]:
        folder = pathlib.Path("tests", name)
        borrowed = re.findall(r"'(\.\./[^']+\.c)'", (folder / "meson.build").read_text())
        paths = sources(folder) + sorted({pathlib.Path(os.path.normpath(folder / path))
                                          for path in borrowed})
        paths = [path for path in paths
                 if "powercut" not in path.parts and not NEEDS_ROCKSDB.search(path.read_text())]
        if name == "sim":
            found[name] = [path for path in paths if not path.stem.endswith("_test")]
        else:
            found[name] = [path for path in paths if "\nint main(" not in path.read_text()]
            found[name].append("tests/sweep/runner.c")
    return found


def build():
    """Returns the mutants that the programs hold."""
    mutants = []
    product = sources("base", "tests/memory_engine")
    product += ["tests/sweep/mutant.c", "tests/sweep/no_rocksdb.c"]
    for path in sources(*CORE):
        if path.match("storage/rocksdb/*") or path.match("storage/patches/*"):
            continue
        schemata, copy = Schemata(str(path), path.read_text()), OUT / "source" / path
        if not copy.exists() or copy.read_text() != schemata.text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(schemata.text)
        mutants += schemata.mutants
        product.append(copy)
    edges = set()
    for name, own in programs().items():
        objects = {f"{OUT}/objects/{path}.o": path for path in own + product}
        edges.update(f"build {made}: cc {path}\n" for made, path in objects.items())
        edges.add(f"build {OUT}/{name}: link {' '.join(objects)}\n")
    (OUT / "build.ninja").write_text(RULES + "".join(sorted(edges)))
    if subprocess.run(["ninja", "--quiet", "-f", OUT / "build.ninja"]).returncode != 0:
        sys.exit("the mutants do not compile: is the code formatted (./dev fmt)?")
    return mutants


def checks(seeds, scenario):
    """Commands by name. A test whose text has changed gets another name."""
    found = {}
    for folder in CORE:
        for path in sources(f"tests/{folder}"):
            text = path.read_text()
            for test in [] if NEEDS_ROCKSDB.search(text) else TEST.finditer(text):
                suite = test[1] or "memory_engine"
                digest = hashlib.sha1(test[0].encode()).hexdigest()[:6]
                found[f"{suite}/{test[2]} {digest}"] = [OUT / folder, suite, test[2]]
    for seed in range(1, seeds + 1):
        found[f"seed {seed} of {scenario}"] = [OUT / "sim", "--scenario", scenario, "--jobs", "1",
                                               "--seconds", "6", "--seeds", "1", "--from", str(seed)]
    return found


def run(command, environment, timeout_s):
    """Returns whether it passed, its processor time in seconds, and what it printed."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    try:
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, timeout=timeout_s)
        passed, output = done.returncode == 0, done.stdout.decode(errors="replace")
    except subprocess.TimeoutExpired:
        passed, output = False, ""
    return passed, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, output


class Sweep:
    """What is known so far. It is kept between runs."""

    def __init__(self):
        self.cost_s, self.reaches = {}, {}  # by check
        self.killer, self.tried = {}, collections.defaultdict(set)  # by mutant
        self.kills = collections.Counter()  # by (check, file) and by (check, function)

    def record(self, commands):
        for name in sorted(commands.keys() - self.reaches.keys()):
            passed, self.cost_s[name], output = run(commands[name], {}, 600)
            if passed:
                self.reaches[name] = set(map(sys.intern, re.findall(r"mutant (\w+)\n", output)))
            else:
                print(f"left out, it fails without a mutant: {name}", file=sys.stderr)

    def untried(self, mutant, commands):
        return [name for name in commands
                if mutant.id in self.reaches.get(name, ()) and name not in self.tried[mutant.id]]

    def hunt(self, mutant, commands, budget_s):
        """First the checks that are cheap, bear the name of the file, or have killed nearby."""
        topic = pathlib.Path(mutant.path).stem[:5]

        def promise(name):
            kills = 10 * self.kills[name, mutant.function] + 2 * self.kills[name, mutant.path]
            cost_s = self.cost_s[name]
            return cost_s < budget_s / 2, (1 + kills + 10 * (topic in name)) / cost_s

        for name in sorted(self.untried(mutant, commands), key=promise, reverse=True):
            if budget_s <= 0:
                return
            limit_s = 0.2 + 4 * self.cost_s[name]
            environment = {"MUTANT": mutant.id, "MUTANT_CPU_MS": str(int(1000 * limit_s))}
            passed, cost_s, _ = run(commands[name], environment, 10 + 20 * limit_s)
            if not passed:
                self.killer[mutant.id] = name
                self.kills.update([(name, mutant.function), (name, mutant.path)])
                return
            self.tried[mutant.id].add(name)
            budget_s -= cost_s


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev sweep", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="+", help="files or folders, below " + ", ".join(CORE))
    parser.add_argument("--seconds", type=float, default=0.25,
                        help="processor time for each mutant in this run; 0 only lists")
    parser.add_argument("--seeds", type=int, default=40, help="seeds of the simulator to try")
    parser.add_argument("--scenario", default="all", help="of those seeds")
    parser.add_argument("--tests", default="", help="try only checks that match this expression")
    parser.add_argument("--fresh", action="store_true",
                        help="forget earlier runs: needed after the swept code has changed")
    return parser.parse_args()


def main():
    arguments, began = parse_arguments(), time.monotonic()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    print("building, and noting which check reaches which mutant", file=sys.stderr)
    mutants = [mutant for mutant in build() if mutant.path.startswith(tuple(arguments.paths))]
    if not mutants:
        sys.exit(f"nothing to sweep there: name files or folders below {', '.join(CORE)}")
    state, commands = OUT / "state", checks(arguments.seeds, arguments.scenario)
    sweep = pickle.loads(state.read_bytes()) if state.exists() and not arguments.fresh else Sweep()
    chosen = {name: commands[name] for name in commands if re.search(arguments.tests, name)}
    try:
        sweep.record(chosen)
        for mutant in mutants:
            if mutant.id not in sweep.killer:
                sweep.hunt(mutant, chosen, arguments.seconds)
            if mutant.id not in sweep.killer:
                tried = len(sweep.tried[mutant.id])
                reach = tried + len(sweep.untried(mutant, commands))
                print(f"{mutant.path}:{mutant.line} {tried}/{reach} {mutant.change[:100]}",
                      flush=True)
    finally:
        state.write_bytes(pickle.dumps(sweep))
    killed = sum(mutant.id in sweep.killer for mutant in mutants)
    print(json.dumps({"mutants": len(mutants), "killed": killed, "alive": len(mutants) - killed,
                      "seconds": round(time.monotonic() - began)}))


if __name__ == "__main__":
    main()
