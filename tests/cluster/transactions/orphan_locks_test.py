#!/usr/bin/python3
"""The only router dies with transactions open, and no request ever meets their locks. The nodes
resolve them, though they serve no clients."""

import sys

import cluster
from cluster import Cluster, wait_until
from metrics import Growth, metric


def flotilla(*arguments):
    code, out, error = cluster.run(list(arguments))
    assert code == 0, out + error
    return out


def main():
    with Cluster(nodes=3, ranges=4, node_options=["--no-serve-clients"]) as c:
        def total(name):
            return sum(metric(node, name) for node in c.nodes)

        def resolves_orphans():
            """False: the router happened to leave none."""
            recovered = Growth("router_transactions_recovered_total", *c.nodes)
            bench = c.bench("bank", "--duration-s", 600, "--clients", 4, "--in-flight", 4)
            wait_until("transactions are open", lambda: total("range_locks") > 0)
            c.router.kill()
            bench.kill()
            wait_until("no lock is left", lambda: total("range_locks") == 0, poll_s=0.2)
            c.router.start()
            return recovered.so_far() > 0

        wait_until("the nodes have resolved orphans", resolves_orphans, 120)
        rows = flotilla("scan", "--router", c.router_address, "--prefix", "issuer/", "--limit", 0)
        balances = [int(row.split()[1]) for row in rows.splitlines() if "/exposure" in row]
        assert sum(balances) == 0, balances

        write = ["write", "--router", c.router_address, "--put", "a 1", "--put", "z 1"]
        flotilla(*write, "--priority", "high")
        for command in write, ["txn", "--router", c.router_address]:
            code, _, error = cluster.run([*command, "--priority", "urgent"])
            assert code == 2 and "low, normal or high" in error, error


if __name__ == "__main__":
    sys.exit(main())
