#!/usr/bin/python3
"""A node whose reads alone are slow is named, and loses its leaders and its stale reads."""
# Takes about 25 s.

import cluster
import metrics
import slow_reads

KEYS = 12000
MIB = 1 << 20
LOAD = ["--keys", KEYS, "--duration-s", 0, "--clients", 2, "--in-flight", 16, "--timeout-ms", 30000]


def main():
    options = ["--block-cache-bytes", MIB, "--write-buffer-bytes", MIB]
    c = cluster.Cluster(nodes=3, ranges=1, node_options=options, clock=cluster.STEADY_LEADER)
    # So slow that the machine's own disk cannot make the other nodes look alike.
    disk = slow_reads.SlowReads(c.directory, delay_us=200000)
    victim = c.nodes[2]
    victim.wrapper = ["env", *(f"{name}={value}" for name, value in disk.environment.items())]
    with c:
        victim_id = c.node_id(2)
        c.finish_bench(c.bench("put", *LOAD, "--value-bytes", 1000, "--random-values",
                               "--count", KEYS, "--distribution", "sequential"))
        keys = (f"kv/{index * 997 % KEYS:09d}" for index in range(10 ** 9))

        def read(count):
            for _ in range(count):
                code, _, error = cluster.run(["get", next(keys), "--stale", "--json", "--router",
                                              c.router_address, "--timeout-ms", 30000])
                assert code == 0, error

        def is_evicted():
            read(6)
            node = next(node for node in c.status()["nodes"] if node["id"] == victim_id)
            return node["unfit"] == "slow-reads" and node["leaders"] == 0

        def is_avoided():
            before = metrics.metric(victim, "range_reads_total")
            read(12)
            return metrics.metric(victim, "range_reads_total") == before

        with disk.slow():
            cluster.wait_until("the node is unfit and leads nothing", is_evicted, 120)
            cluster.wait_until("stale reads avoid it", is_avoided, 60)
            findings = [f["what"] for f in c.status()["findings"] if f.get("node") == victim_id]
            assert any("reads from disk" in what for what in findings), findings


if __name__ == "__main__":
    main()
