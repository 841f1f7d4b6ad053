#!/usr/bin/python3
"""A flipped bit at the start of any table of a node gives a scan all rows, or stops the node."""
# Takes about 15 s.

import cluster
from stopped_engine import flip_bit, stopped

ROWS = 9000
TABLE_BYTES_MIN = 256 << 10
OFFSET = 100


def scans_all(c):
    """Starts the node. True: a scan gave all rows. False: the node has stopped and said why."""
    node = c.nodes[0].launch()

    def verdict():
        code, out, _ = cluster.run(["scan", "--count-only", "--router", c.router_address,
                                    "--timeout-ms", 1000])
        assert code != 0 or int(out) == ROWS, f"{out.strip()} of {ROWS} rows, and no error"
        return code == 0 or not node.running()
    cluster.wait_until("the scan ends or the node stops", verdict, 60)
    if node.running():
        node.kill()
        return True
    assert node.wait() != 0 and "corrupt" in node.tail(1).lower(), node.tail()
    return False


def main():
    with cluster.Cluster(nodes=1, ranges=1, node_options=["--write-buffer-bytes", 1 << 20]) as c:
        c.finish_bench(c.bench("put", "--keys", ROWS, "--count", ROWS, "--duration-s", 0,
                               "--distribution", "sequential", "--value-bytes", 1000,
                               "--random-values", "--clients", 1, "--in-flight", 64))
        engine = stopped(c.nodes[0])
        assert scans_all(c)
        tried, stops = set(), 0
        while len(tried) < 8 or stops < 3:  # the oldest may all be of the log, which no scan reads
            # Listed anew, because the node compacts whenever it runs.
            table = min((path for path in engine.tables()
                         if path not in tried and path.stat().st_size > TABLE_BYTES_MIN),
                        default=None)
            if table is None:
                break
            tried.add(table)
            flip_bit(table, OFFSET)
            stops += not scans_all(c)
            if table in engine.tables():
                flip_bit(table, OFFSET)
        assert stops >= 3, f"only {stops} of {len(tried)} tables were met"
        assert scans_all(c)


if __name__ == "__main__":
    main()
