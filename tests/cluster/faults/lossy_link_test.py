#!/usr/bin/python3
"""A node that loses a tenth of its packets is named by the status, and loses its leaders. The
packets are really dropped, because how a loss shows depends on the kernel and on socket options."""
# Takes about 15 s.

import shutil
import subprocess
from typing import Any

import cluster
import zones

LOST_PERCENT = 10


def lose_packets(wrapper: list[str], family: str, link: str) -> None:
    """Of those that arrive on the link. A sender would notice a drop on its own way out."""
    rules = (f"add table {family} lossy\n"
             f"add chain {family} lossy loss {{ type filter hook prerouting priority 0; }}\n"
             f'add rule {family} lossy loss iifname "{link}" '
             f"numgen random mod 100 < {LOST_PERCENT} drop\n")
    if subprocess.run([*wrapper, "nft", "-f", "-"], input=rules, text=True).returncode != 0:
        cluster.skip("this kernel's nftables cannot drop packets at random")


def main() -> None:
    if not zones.enter() or not shutil.which("nft"):
        cluster.skip("lossy links cannot be made here (nftables, iproute2, unshare)")
    # The tests' coarse ticks would hide short delays. The time-out is so long that neither a loss
    # nor a busy machine makes the beats pause for one.
    c = cluster.Cluster(nodes=3, ranges=6, clock=cluster.DEFAULT_CLOCK,
                        node_options=["--election-timeout-ms", 1000])
    places = [zones.Zone(number, c.directory) for number in (1, 2, 3)]
    zones.place(c, dict(zip(c.nodes, places)))
    with c:
        c.wait_led()
        victim_id = c.node_id(2)

        def victim() -> Any:
            return next(node for node in c.status()["nodes"] if node["id"] == victim_id)

        def is_shunned() -> bool:
            node = victim()
            return bool(node["unfit"] == "bad-link" and node["leaders"] == 0)

        lose_packets(places[2].wrapper, "ip", "eth0")
        lose_packets([], "bridge", places[2].name)
        # While the machine stalls, all links are late, and the victim's do not stand out.
        cluster.wait_until("the node is unfit and leads nothing", is_shunned, 400)
        findings = [f for f in c.status()["findings"] if f["what"].startswith("is unfit")]
        assert [finding["node"] for finding in findings] == [victim_id], findings


if __name__ == "__main__":
    main()
