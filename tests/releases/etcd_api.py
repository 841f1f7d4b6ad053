"""What the gateway serves of etcd's API: its gRPC methods, and the answers of its JSON routes."""

import base64
import contextlib
import http.client
import json

import grpc

import cluster

SERVICES = {
    "etcdserverpb.KV": "Range Put DeleteRange Txn Compact",
    "etcdserverpb.Watch": "Watch",
    "etcdserverpb.Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases",
    "etcdserverpb.Cluster": "MemberList",
    "etcdserverpb.Maintenance": "Status Alarm Defragment",
    "etcdserverpb.Auth": "Authenticate",
    "v3lockpb.Lock": "Lock Unlock",
    "v3electionpb.Election": "Campaign Proclaim Resign Leader Observe",
}
KEY = {"key": base64.b64encode(b"etcd").decode()}
PUT = {**KEY, "value": KEY["key"], "lease": 1, "prev_kv": True}
# In this order.
POSTS = (
    ("lease/grant", {"ID": 1, "TTL": 3600}), ("lease/grant", {"ID": 2, "TTL": 3600}),
    ("kv/put", PUT), ("kv/put", PUT), ("kv/range", KEY),
    ("kv/txn", {"success": [{"request_range": KEY}, {"request_put": PUT}]}),
    ("watch", {"create_request": KEY}), ("lease/keepalive", {"ID": 1}),
    ("lease/timetolive", {"ID": 1, "keys": True}), ("kv/lease/timetolive", {"ID": 1}),
    ("lease/leases", {}), ("kv/lease/leases", {}), ("kv/deleterange", {**KEY, "prev_kv": True}),
    ("lease/revoke", {"ID": 1}), ("kv/lease/revoke", {"ID": 2}),
    ("kv/compaction", {"revision": 2**53 - 1}),
    ("auth/authenticate", {"name": "ada", "password": "none"}),
    ("cluster/member/list", {}), ("maintenance/status", {}))


class Gateway:
    def __init__(self):
        self.address, self.json_address = (f"127.0.0.1:{cluster.free_port()}" for _ in range(2))
        self.options = ["--etcd-listen", self.address, "--etcd-http-listen", self.json_address]

    def serves(self, method):
        """The request is malformed, so that every method ends at once and does nothing."""
        with cluster.grpc_channel(self.address) as channel:
            try:
                list(channel.unary_stream(method)(b"\xff", timeout=60, wait_for_ready=True))
            except grpc.RpcError as error:
                assert error.code() != grpc.StatusCode.DEADLINE_EXCEEDED, method
                return error.code() != grpc.StatusCode.UNIMPLEMENTED
        return True

    def methods(self):
        assert not self.serves("/etcdserverpb.KV/Absent")
        return filter(self.serves, (f"/{service}/{name}" for service, names in SERVICES.items()
                                    for name in names.split()))

    def _ask(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.json_address, timeout=60)) as link:
            link.request(method, path, body)
            answer = link.getresponse()
            return path, answer.status, json.loads(answer.readline())

    def answers(self):
        """(path, status, JSON) of each route; of a stream, its first message."""
        yield self._ask("GET", "/version")
        for path, request in POSTS:
            yield self._ask("POST", f"/v3/{path}", json.dumps(request))
