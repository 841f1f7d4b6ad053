#!/usr/bin/python3
"""A restarted node serves clients before it hears the cluster version, and a slow link to placement
makes that last. Meanwhile it refuses no feature for good."""
# Takes about 5 s.

import concurrent.futures

import grpc

import cluster
from proxy import Proxy

RECONNECT_SOON = [("grpc.max_reconnect_backoff_ms", 100), ("grpc.min_reconnect_backoff_ms", 100)]


def insist(method, request):
    """Any failure but UNAVAILABLE fails the test."""
    def is_served():
        try:
            method(request, timeout=30, wait_for_ready=True)
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.UNAVAILABLE, f"{request}: {error}"
            return False
        return True
    cluster.wait_until(f"{request} is served", is_served, 60, 0.005)


def main():
    with cluster.Cluster(nodes=1, ranges=1) as c, \
            cluster.grpc_channel(f"127.0.0.1:{c.nodes[0].port}", RECONNECT_SOON) as channel:
        kv, services = cluster.generated_client(c.directory)
        store, node = services.KeyValueStub(channel), c.nodes[0]
        adds = [kv.Operation(key=b"n", add=kv.Add(delta=1))]
        lease = store.GrantLease(kv.LeaseRequest(ttl_ms=600000), timeout=30).lease.id
        calls = [(store.GetHold, kv.LeaseRequest(id=1)),
                 (store.ReserveHold, kv.LeaseRequest(ttl_ms=600000, on_confirm=adds,
                                                     write=kv.WriteRequest(operations=adds))),
                 (store.Write, kv.WriteRequest(idempotency_key=b"once", operations=adds)),
                 (store.Write, kv.WriteRequest(operations=[kv.Operation(key=b"high", max=1)])),
                 (store.Lock, kv.LockRequest(lease=lease, key=b"lock", wait_ms=1000))]
        link = Proxy(cluster.free_port(), c.placement.port, latency_s=0.15)
        node.kill()
        node.arguments[node.arguments.index("--placement") + 1] = f"127.0.0.1:{link.port}"
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            waiting = [pool.submit(insist, *call) for call in calls]
            node.start()
            for call in waiting:
                call.result()


if __name__ == "__main__":
    main()
