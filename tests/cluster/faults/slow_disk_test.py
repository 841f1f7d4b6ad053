#!/usr/bin/python3
"""With a slow disk and data beyond the block cache, the disk threads do the reading."""
# Takes about 10 s.

import cluster
import slow_reads

KEYS = 12000
MIB = 1 << 20
DATA = ["--keys", KEYS, "--value-bytes", 1000, "--random-values"]
# A worker may meet a block that was evicted a moment after it had found it cached.
OTHERS_PERCENT_MAX = 5


def check_readers(what, delayed):
    """Compactions have threads of their own, and a turn may run on a loop's thread."""
    others = sum(count for name, count in delayed.items() if name.startswith(("worker", "loop")))
    assert delayed["disk"] >= 100, f"{what}: the data was cached: {delayed}"
    assert others * 100 <= delayed["disk"] * OTHERS_PERCENT_MAX, f"{what}: {delayed}"


def bench(c, workload, *options):
    load = ["--duration-s", 0, "--clients", 2, "--in-flight", 32, "--timeout-ms", 30000]
    return c.finish_bench(c.bench(workload, *load, *options))


def main():
    options = ["--block-cache-bytes", MIB, "--write-buffer-bytes", MIB]
    c = cluster.Cluster(nodes=1, ranges=1, node_options=options)
    disk = slow_reads.SlowReads(c.directory)
    c.nodes[0].wrapper = ["env", *(f"{name}={value}" for name, value in disk.environment.items())]
    with c:
        bench(c, "put", *DATA, "--count", KEYS, "--distribution", "sequential")
        with disk.slow() as delayed:
            bench(c, "get", "--keys", KEYS, "--no-preload", "--no-verify", "--count", 1000)
        check_readers("gets", delayed)

        with disk.slow() as delayed:
            code, out, error = cluster.run(["scan", "kv/", "kv/000002000", "--count-only",
                                            "--router", c.router_address, "--timeout-ms", 60000])
        assert code == 0 and int(out) == 2000, (out, error)
        check_readers("a scan", delayed)

        guards = [f"--guard=exists kv/{key:09d}" for key in range(2000, KEYS, 20)]
        with disk.slow() as delayed:
            code, _, error = cluster.run(["write", *guards, "--put", "done 1",
                                          "--router", c.router_address, "--timeout-ms", 60000])
        assert code == 0, error
        check_readers("a write with guards", delayed)


if __name__ == "__main__":
    main()
