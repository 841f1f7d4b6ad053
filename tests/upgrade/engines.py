"""The scenario `engines`: files and snapshots pass between the RocksDB that is shipped and the
system's, which the release has. storage/patches/README.md says where the two differ."""

import pathlib
import re
import shlex
import subprocess
import tempfile

import cluster
from backups import stored_rows
from continued import commands_of
from metrics import Growth
from stopped_engine import stopped

PATIENCE_S = 120
SEEDS = 4


def output_of(*command):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE,
                          timeout=5 * PATIENCE_S).stdout


def link_layouts(program, pkg_config_path):
    flags = output_of("env", f"PKG_CONFIG_PATH={pkg_config_path}", "pkg-config", "--cflags",
                      "--libs", "rocksdb")
    output_of("gcc", "-o", program, pathlib.Path(__file__).with_name("layouts.c"),
              *shlex.split(flags))
    return program


def hand_over(directory, writer, reader, *layout):
    rows = output_of(writer, directory, *layout)
    assert rows and output_of(reader, directory, "read") == rows, f"other rows after {layout}"


def rare_layouts(options):
    with tempfile.TemporaryDirectory(prefix="flotilla-layouts-") as scratch:
        old = link_layouts(f"{scratch}/old", options.engines[0])
        new = link_layouts(f"{scratch}/new", options.engines[1])
        hand_over(tempfile.mkdtemp(dir=scratch), new, old, "level0")
        yield "the old library finds level 0 in order"
        directory = tempfile.mkdtemp(dir=scratch)
        for seed in range(options.seed * SEEDS, (options.seed + 1) * SEEDS, 2):
            hand_over(directory, new, old, "spans", str(seed))
            hand_over(directory, old, new, "spans", str(seed + 1))
        yield "each library continues the other's tables, which were cut inside deleted spans"


def fill(c):
    """Enough for several flushes and a compaction on each node that has the range."""
    c.finish_bench(c.bench("put", "--value-bytes", 4000, "--keys", 500, "--count", 1500,
                           "--duration-s", 0, "--clients", 1, "--in-flight", 16, "--no-verify",
                           "--timeout-ms", cluster.PATIENCE_MS), 5 * PATIENCE_S)


def crash_into(program, processes):
    """A crash leaves the write-ahead logs for the next program to replay."""
    for process in processes:
        engine = stopped(process, crash=True)
        if process.name.startswith("node"):
            version = re.search(r"RocksDB ([\d.]+)", output_of(process.program, "version"))[1]
            newest = max(engine.directory().glob("OPTIONS-*[0-9]"))
            assert f"rocksdb_version={version}" in newest.read_text()
    for process in processes:
        process.program = program
        process.start(PATIENCE_S)


def admin(c, *words):
    """A node that has just restarted may not be ready for it yet."""
    command = ["admin", *words, "--placement", c.placement_address]
    cluster.wait_until(f"admin {words} succeeds",
                       lambda: cluster.run(command, 5 * PATIENCE_S)[0] == 0, PATIENCE_S, 0.5)


def move(c, leader, source, target):
    """The arguments are indexes of nodes."""
    admin(c, "range", "transfer-leader", "--range", 1, "--to-node", c.node_id(leader))
    sent = Growth("range_snapshots_sent_total", c.nodes[leader])
    admin(c, "range", "move-replica", "--range", 1, "--from", c.node_id(source),
          "--to", c.node_id(target))
    sent.wait()
    fill(c)
    admin(c, "check")


def mixed_cluster(options):
    node_options = "--write-buffer-bytes", 1 << 20, "--election-timeout-ms", 3000
    with commands_of(options.release):
        c = cluster.Cluster(nodes=3, split_keys="", secure=False, node_options=node_options)
        fourth = c.make_node(4, node_options)
    with c:
        c.nodes.append(fourth)
        fourth.start()
        fill(c)
        crash_into(cluster.BIN, [c.placement, c.nodes[1], fourth])
        move(c, leader=0, source=2, target=3)
        move(c, leader=1, source=3, target=2)
        move(c, leader=0, source=2, target=3)  # over what the first visit has left
        yield "snapshots go both ways, and the replicas agree"

        rows = stored_rows(c)
        assert rows
        for program in cluster.BIN, options.release, cluster.BIN:
            crash_into(program, [c.placement, *c.nodes])
            admin(c, "check")
            assert stored_rows(c) == rows
            fill(c)
            rows = stored_rows(c)
        yield "all servers crash into the release and out of it, and keep every row"


def engines(options):
    yield from rare_layouts(options)
    yield from mixed_cluster(options)
