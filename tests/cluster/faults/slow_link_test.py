#!/usr/bin/python3
"""A write that occupies its leader's link for a second goes to each follower once. A lost packet is
repeated before followers give their leader up.

That heartbeats overtake such a write is checked in virtual time, by tests/range/lanes/."""

import os
import re
import shutil
import socket
import subprocess

import cluster
import zones
from cluster import Cluster

MIB = 1 << 20
WRITE_MIB = 4
TCP_RTO_MIN_US = 45


def sent_bytes(places):
    with open("/proc/net/dev", encoding="ascii") as lines:
        received = {line.split(":")[0].strip(): line.split(":")[-1].split() for line in lines}
    return sum(int(received[place.name][0]) for place in places)


def write_over_slow_links(c, places):
    kv, services = cluster.generated_client(c.directory)
    store = services.KeyValueStub(cluster.grpc_channel(c.router_address))
    store.Put(kv.PutRequest(key=b"large", value=b"the router knows the leader"), timeout=30)
    for place in places:
        subprocess.run([*place.wrapper, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate",
                        "36mbit", "burst", "128k", "latency", "50ms"], check=True)
    values = {b"large/%d" % i: os.urandom(MIB) for i in range(WRITE_MIB)}
    operations = [kv.Operation(key=key, put=value)
                  for key, value in values.items()]
    sent = sent_bytes(places)
    store.Write(kv.WriteRequest(request_id=b"large", operations=operations), timeout=30)
    assert sent_bytes(places) - sent < 2.9 * WRITE_MIB * MIB, sent_bytes(places) - sent
    assert store.Get(kv.GetRequest(key=b"large/3"), timeout=30).value == values[b"large/3"]


def check_retransmissions(node, place):
    """Of connections that it has accepted, and of those that it has dialled."""
    with socket.socket() as probe:
        try:
            probe.getsockopt(socket.IPPROTO_TCP, TCP_RTO_MIN_US)
        except OSError:
            return  # before Linux 6.15

    def both_are_quick():
        listed = subprocess.check_output([*place.wrapper, "ss", "-tin", "state", "established"],
                                         text=True)
        rows = re.findall(r"^\d+ +\d+ +(\S+) .*\n.* rto:(\d+) ", listed, re.MULTILINE)
        quick = [address for address, rto in rows if int(rto) < 200]
        return {address.endswith(f":{node.port}") for address in quick} == {True, False}
    # The other two can elect leaders before this node has answered anybody.
    cluster.wait_until("both kinds of connections retransmit early", both_are_quick)


def main():
    if not zones.enter() or not shutil.which("tc"):
        cluster.skip("links of a limited speed cannot be made here (iproute2, unshare)")
    c = Cluster(nodes=3, ranges=6, clock=cluster.PATIENT_CLOCK)
    places = [zones.Zone(number, c.directory) for number in (1, 2, 3)]
    zones.place(c, dict(zip(c.nodes, places)))
    with c:
        c.wait_led()
        check_retransmissions(c.nodes[0], places[0])
        write_over_slow_links(c, places)


if __name__ == "__main__":
    main()
