#!/usr/bin/python3
"""While every node's syncs outlast the election time-out, writes succeed.

That leaders stay is checked in virtual time, by the simulator's scenario `spikes`."""
# Takes about 12 s.

import os
import pathlib
import subprocess

import cluster

SYNC_MS = 650  # above the longest election time-out of tests
KEYS = ("a", "h", "q")


def put(c, key):
    code, _, error = cluster.run(["put", key, "1", "--router", c.router_address,
                                  "--timeout-ms", cluster.PATIENCE_MS])
    assert code == 0, error


def main():
    c = cluster.Cluster(ranges=3, split_keys="g,p")
    program, delay, delayed = (pathlib.Path(c.path(name))
                               for name in ("delay_syncs", "delay", "delayed"))
    source = pathlib.Path(cluster.ROOT, "bench", "faults", "delay_syncs.c")
    subprocess.run(["cc", "-O2", "-pthread", "-o", program, source], check=True)
    delay.touch()
    delayed.touch()
    for node in c.nodes:
        node.wrapper = [str(program), str(delay), str(delayed)]
    with c:
        for key in KEYS:
            put(c, key)
        os.truncate(delay, SYNC_MS)
        for key in 2 * KEYS:  # a node does not expect its first slow sync
            put(c, key)
        assert delayed.stat().st_size >= 2 * len(KEYS), "the syncs were not slow"


if __name__ == "__main__":
    main()
