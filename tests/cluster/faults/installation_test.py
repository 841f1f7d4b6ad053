#!/usr/bin/python3
"""A node whose engine loses a snapshot or a restored table in silence installs it again."""
# Takes about 5 s.

import pathlib
import subprocess

import cluster
from backups import PATIENCE_S, Backup
from dev_cluster import lines

ROWS = 500
SOURCE = pathlib.Path(cluster.ROOT, "tests/cluster/support/lost_tables.c")


def lose_next_table(c, node):
    library, order = c.path("lost_tables.so"), pathlib.Path(c.path("lose"))
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, SOURCE], check=True)
    order.touch()
    node.wrapper = ["env", f"LD_PRELOAD={library}", f"LOSE_FILE={order}"]
    return node


def succeed(*words):
    code, out, err = cluster.run(words)
    assert code == 0, f"{words}: {err}"
    return out


def expect_mended(c, node):
    rows = int(succeed("scan", "--count-only", "--router", c.router_address))
    assert rows == ROWS, f"{rows} of {ROWS} rows"
    assert node.log().count("range_installation_differs") == 1, node.tail()


def main():
    libraries = subprocess.run(["ldd", cluster.BIN], capture_output=True, text=True).stdout
    if "librocksdb" not in libraries or "san.so" in libraries:
        cluster.skip("RocksDB's functions cannot be replaced in this build")
    with cluster.Cluster(nodes=1, ranges=1, secure=False) as c:
        pathlib.Path(c.path("rows")).write_bytes(lines("k/", ROWS))
        succeed("import", c.path("rows"), "--router", c.router_address)
        c.nodes.append(lose_next_table(c, c.make_node(2)).start())
        c.admin("range", "move-replica", "--range", 1, "--from", 1, "--to", 2)
        expect_mended(c, c.nodes[1])

        backup = Backup(c.path("backup"), [])
        assert backup.agent(c).launch().wait(PATIENCE_S) == 0
        restored = cluster.Cluster(nodes=1, ranges=1, secure=False)
        lose_next_table(restored, restored.nodes[0])
        with restored:
            succeed("restore", "--from", backup.url, "--placement", restored.placement_address)
            expect_mended(restored, restored.nodes[0])


if __name__ == "__main__":
    main()
