#!/usr/bin/python3
"""A loaded cluster with several workers and loop threads in each node, whose ranges split and lose
their leaders. Its main use is under the thread sanitizer, where ./dev test --ci runs it too."""

# Takes about 15 s.
# Loads the machine: sanitized servers cannot keep up with its rate.

import base64
import concurrent.futures
import contextlib
import http.client
import json

import cluster
from cluster import Cluster, wait_until

THREADS = 3


def answers(port, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as link:
        link.request("POST" if body else "GET", path, body and json.dumps(body))
        response = link.getresponse()
        response.read()
        return response.status == 200


def use_http(ports):
    """The threads behind both HTTP ports meet those of the load."""
    monitoring, etcd = ports
    key = base64.b64encode(b"etcd/%d" % etcd).decode()
    wait_until("metrics are served", lambda: answers(monitoring, "/metrics"), 60)
    for call, body in (("lease/grant", {"TTL": 1}), ("kv/put", {"key": key, "value": key}),
                       ("kv/range", {"key": key})):
        wait_until(f"{call} is served", lambda: answers(etcd, f"/v3/{call}", body), 60)


def main():
    c = Cluster(ranges=2 * THREADS, loops=THREADS, node_options=["--workers", THREADS],
                clock=cluster.DEFAULT_CLOCK, secure=False)
    ports = [(cluster.free_port(), cluster.free_port()) for _ in c.nodes]
    for node, (monitoring, etcd) in zip(c.nodes, ports):
        node.arguments += ["--http-listen", f"127.0.0.1:{monitoring}",
                           "--etcd-listen", f"127.0.0.1:{cluster.free_port()}",
                           "--etcd-http-listen", f"127.0.0.1:{etcd}"]
    with c, concurrent.futures.ThreadPoolExecutor() as pool:
        servers = [f"127.0.0.1:{server.port}" for server in (c.router, *c.nodes)]
        load = cluster.Process("load", c.directory, [
            "bench", "counterparties", "--router", ",".join(servers), "--issuers", c.issuers,
            "--clients", len(servers) * THREADS, "--in-flight", 4, *cluster.paced(200),
            "--duration-s", 600]).launch()
        cluster.wait_served(load)
        list(pool.map(use_http, 2 * ports))
        c.admin("range", "split", "--key", "issuer/MUNI-77/c")
        cluster.wait_served(load)
        leader = c.nodes[c.leader_of("issuer/MUNI-77/")[1]]
        leader.kill()
        cluster.wait_served(load)
        leader.start(60)
        cluster.wait_served(load)
        print(c.end_load(load))
        for process in reversed(c.processes()):
            assert process.stop(60) == 0, process.tail()


if __name__ == "__main__":
    main()
