#!/usr/bin/python3
"""A node that has missed less than its range holds catches up from the log."""

# Takes about 10 s.
# Only in CI: it needs several seconds of processor time.

import shutil
import tempfile

import cluster
from metrics import metric

VALUE_BYTES = 1 << 19
MISSED_PUTS = 80  # more than the default of --log-bytes-kept


def main() -> None:
    disk = shutil.disk_usage(tempfile.gettempdir())
    if disk.free < disk.total / 10 + (2 << 30):
        cluster.skip("the disk has no room for long logs")
    with cluster.Cluster(ranges=1) as c:
        kv, services = cluster.generated_client(c.directory)
        with cluster.grpc_channel(c.router_address) as channel:
            store = services.KeyValueStub(channel)
            for number in range(20 + MISSED_PUTS):
                if number == 20:
                    c.nodes[2].stop()
                    c.wait_led(except_node=c.node_id(2))
                store.Put(kv.PutRequest(key=b"row/%d" % number, value=bytes(VALUE_BYTES),
                                        request_id=b"%016d" % number), timeout=60)
        c.nodes[2].start()
        cluster.wait_until("all replicas agree", lambda: cluster.run(
            ["admin", "check", "--placement", c.placement_address], 120)[0] == 0, 120)
        assert metric(c.nodes[2], "range_snapshots_installed_total") == 0


if __name__ == "__main__":
    main()
