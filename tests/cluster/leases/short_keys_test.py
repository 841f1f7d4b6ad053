#!/usr/bin/python3
"""The prefix of reserved keys crosses no network: neither to a node nor in the log."""

# Takes about 3 s.

import cluster
from cluster import Cluster, run
from metrics import Growth

HOLDS = 20
PREFIX_BYTES = 4096


def main() -> None:
    with Cluster(split_keys="m", clock=cluster.PATIENT_CLOCK) as c:
        def shell(*words: str) -> str:
            code, out, err = run([*words, "--router", c.router_address, "--timeout-ms", "60000"])
            assert code == 0, err
            return str(out).strip()

        shell("put", "seats", "100")
        shell("put", "chairs", "100")
        received = Growth("rpc_stream_bytes_received_total", *c.nodes)
        for number in range(HOLDS):
            counter = "seats" if number % 2 else "chairs"  # in the last range, and outside it
            shell("hold", "confirm", shell("hold", "reserve", "10m", "--add", f"{counter} -1"))
        each = received.so_far() / HOLDS
        print(f"{each:.0f} bytes for each hold")
        assert shell("get", "seats") == shell("get", "chairs") == str(100 - HOLDS // 2)
        # With long keys it is 25 times the prefix. Heartbeats and reports count too.
        assert each < 5 * PREFIX_BYTES, each


if __name__ == "__main__":
    main()
