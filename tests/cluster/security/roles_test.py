#!/usr/bin/python3
"""Every method of real processes is called by every kind of caller; then strangers press on."""

# Takes about 35 s.
# Only in CI: it needs several seconds of processor time.

import contextlib
import os
import pathlib
import re
import resource
import shutil
import socket
import ssl
import sys
import threading
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import Growth

try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")

ADMINS = {"root", "chief"}
MONITORS = ADMINS | {"watcher"}
USERS = MONITORS | {"tenant"}
ROUTERS = {"router", "node1", "node-named-root"}
NODES = ROUTERS - {"router"}
KNOWN = USERS | ROUTERS | {"placement"}
EVERYONE = KNOWN | {"anonymous", "never-added"}

# By method, or else by service. A method of the protos that is not found here fails the test.
ALLOWED = {
    "Activity/End": ADMINS,
    "Activity/List": MONITORS,
    "Auth/Login": EVERYONE,
    "Health": KNOWN,
    "KeyValue": USERS,
    "KeyValue/Role": EVERYONE,
    "Ledger": USERS,
    "Member/Join": {"placement"},
    "Member/List": KNOWN,
    "Member/Raft": {"placement"},
    "Member/Remove": ADMINS,
    "Member/TransferLead": ADMINS,
    "Metrics/Read": MONITORS,
    "Node/Lag": NODES,
    "Node/Maintain": ADMINS,
    "Node/Raft": NODES,
    "Node/Relay": ROUTERS,
    "Node/Requests": ROUTERS | USERS,
    "Node/Snapshot": NODES,
    "Node/Status": MONITORS,
    "Node/TakeActivity": {"placement"},
    "NodeConsole/Forward": {"placement"},
    "NodeConsole/Read": {"placement"},
    "Placement/Admin": USERS,
    "Placement/BeginChange": KNOWN,
    "Placement/Console": MONITORS,
    "Placement/Control": ROUTERS | MONITORS,
    "Placement/CreateJoinToken": ADMINS,
    "Placement/ForwardConsole": {"placement"},
    "Placement/ForwardLogin": ROUTERS,
    "Placement/GetPolicy": ROUTERS,
    "Placement/GetRanges": ROUTERS | MONITORS,
    "Placement/Heartbeat": NODES,
    "Placement/IssueCertificate": EVERYONE,
    "Placement/RegisterNode": NODES,
    "Placement/ReportGateway": ROUTERS,
    "Placement/ReportRouter": ROUTERS,
    "Placement/Status": MONITORS,
    "Placement/Timestamps": NODES | ADMINS,
    "ServerReflection": KNOWN,
}
REFUSALS = ("UNAUTHENTICATED", "PERMISSION_DENIED")
LOGIN = "/flotilla.v1.Auth/Login"
METRICS = "/flotilla.v1.Metrics/Read"


def methods():
    """(path, who may call it) of all our protos."""
    for proto in pathlib.Path(cluster.ROOT, "rpc", "proto").glob("*/**/v1*/*.proto"):
        text = proto.read_text()
        package = re.search(r"^package (.*);", text, re.M).group(1)
        for service, body in re.findall(r"^service (\w+) {(.*?)^}", text, re.M | re.S):
            for name in re.findall(r"^ +rpc (\w+)", body, re.M):
                allowed = ALLOWED.get(f"{service}/{name}") or ALLOWED[service]
                yield f"/{package}.{service}/{name}", allowed


def code_of(channel, path, requests=(b"\xff",), **options):
    """The default request is no message: who is admitted changes nothing."""
    call = channel.stream_stream(path)(iter(requests), timeout=30, wait_for_ready=True, **options)
    with contextlib.suppress(grpc.RpcError):
        list(call)
    return call.code().name


class Roles(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.c = cls.enterClassContext(Cluster(nodes=2, ranges=1, secure=True))
        os.mkdir(c.certs("anonymous"))
        shutil.copy(os.path.join(c.certs("root"), "ca.crt"), c.certs("anonymous"))

    def channel(self, process, caller):
        return self.enterContext(cluster.grpc_channel(
            f"127.0.0.1:{process.port}", [("grpc.use_local_subchannel_pool", 1)], self.c.certs(caller)))

    def metric(self, process, name):
        text = self.channel(process, "root").unary_unary(METRICS)(b"", timeout=30, wait_for_ready=True)
        return int(re.search(rb"%s (\d+)" % name.encode(), text).group(1))

    def silence(self):
        """Requests of which none comes until the test ends."""
        ended = threading.Event()
        self.addCleanup(ended.set)
        return iter(ended.wait, True)

    def add_user(self, name, permissions, prefix):
        self.c.issue(name, f"user:{name}")
        self.c.admin("user", "add", name)
        self.c.admin("role", "add", name)
        self.c.admin("role", "grant", name, permissions, prefix)
        self.c.admin("user", "grant", name, name)

    def test_every_method_by_every_role(self):
        c = self.c
        c.issue("node-named-root", "node:root")
        c.issue("never-added", "user:never-added")
        self.add_user("tenant", "read,write,admin", "t/")
        self.add_user("chief", "admin", "")
        self.add_user("watcher", "monitor", "")
        served = set()
        for process in (c.placement, c.nodes[1], c.router):
            channels = {caller: self.channel(process, caller) for caller in EVERYONE}
            wait_until("the users are known", lambda: code_of(channels["watcher"], METRICS, [b""]) == "OK")
            denied, refusals = Growth("rpc_access_denied_total", process), 0
            for path, allowed in methods():
                codes = {caller: code_of(channel, path) for caller, channel in channels.items()}
                admitted = {caller for caller, code in codes.items() if code not in REFUSALS}
                refusals += len(EVERYONE - admitted)
                if codes["root"] == "UNIMPLEMENTED":
                    allowed = KNOWN
                else:
                    served.add(path)
                self.assertEqual(admitted, allowed, (process.name, path, codes))
            self.assertEqual(denied.wait(refusals), refusals)
            self.assertIn(process.log().count("rpc_access_denied"), range(1, refusals // 4))
        self.assertEqual(served, {path for path, _ in methods()})

    def test_a_node_cannot_speak_for_another(self):
        c = self.c
        cluster_id = int(c.status()["cluster_id"], 16)
        second = c.nodes[c.index_of(2)]
        claim = [("flotilla-protocol", "2"), ("flotilla-cluster", str(cluster_id)), ("flotilla-node", "1")]
        impostor = self.channel(second, second.name)
        wait_until("it is refused for good", lambda: code_of(
            impostor, "/flotilla.v1.Node/Raft", metadata=claim) == "PERMISSION_DENIED", 10)
        of_node_1 = b"\x09" + cluster_id.to_bytes(8, "little") + b"\x10\x01"
        heartbeat = self.channel(c.placement, second.name).unary_unary("/flotilla.v1.Placement/Heartbeat")
        self.assertIn(b"is not node 1's", heartbeat(of_node_1, timeout=30))
        code, _, err = cluster.run(["node", "--data-dir", c.path("impostor"), "--listen", "127.0.0.1:0",
                                    "--name", "another", "--placement", c.placement_address,
                                    "--certs-dir", c.certs(second.name)], 20)
        self.assertNotEqual(code, 0)
        self.assertIn("is not this node's", err)

    def test_a_stream_ends_with_its_certificate(self):
        self.c.issue("brief", "user:root", "--lifetime-s", 5)
        channel = self.channel(self.c.router, "brief")
        watch = channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=30)
        next(watch)
        self.assertRaisesRegex(grpc.RpcError, "has expired", next, watch)
        self.assertEqual(code_of(channel, METRICS), "UNAUTHENTICATED")

    def test_a_stream_ends_with_the_revocation_of_its_certificate(self):
        certs = self.c.issue("stolen", "user:root")
        channel = self.channel(self.c.router, "stolen")
        watch = channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=30)
        next(watch)
        self.c.cert("revoke", certs)
        shutil.copy(self.c.path("ca/ca.crl"), self.c.certs("router"))
        self.assertRaisesRegex(grpc.RpcError, "is revoked", list, watch)
        self.assertEqual(code_of(channel, METRICS), "UNAUTHENTICATED")

    def test_a_stranger_is_refused_before_its_request(self):
        channel = self.channel(self.c.router, "anonymous")
        self.assertEqual(code_of(channel, METRICS, self.silence()), "UNAUTHENTICATED")
        self.assertEqual(code_of(channel, METRICS, metadata=[("authorization", "Bearer x")]), "UNAUTHENTICATED")

    def test_nothing_is_decompressed(self):
        channel = self.channel(self.c.router, "anonymous")
        self.assertEqual(code_of(channel, LOGIN, [bytes(1 << 20)], compression=grpc.Compression.Gzip),
                         "UNIMPLEMENTED")

    def test_calls_without_a_request_make_room(self):
        channel = self.channel(self.c.router, "anonymous")
        crowd = [self.channel(self.c.router, "anonymous").stream_stream(LOGIN) for _ in range(4)]
        calls = [call(self.silence()) for call in 65 * crowd]
        wait_until("the oldest have ended", lambda: sum(call.done() for call in calls) == 4, 15)
        self.assertEqual(code_of(channel, LOGIN), "INVALID_ARGUMENT")

    def connect(self, process):
        """A stranger's connection that has finished the handshakes of TLS and HTTP/2."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(["h2"])
        tls = self.enterContext(context.wrap_socket(socket.create_connection(("127.0.0.1", process.port), 30)))
        tls.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4" + bytes(5))
        return tls

    def test_a_stranger_that_sends_much_is_cut_off(self):
        placement = self.c.placement
        closed = Growth("rpc_unauthenticated_closed_total", placement)
        of_unknown_type = (16000).to_bytes(3, "big") + b"\xee" + bytes(5 + 16000)  # HTTP/2 skips it
        with self.assertRaises(OSError):
            self.connect(placement).sendall(1000 * of_unknown_type)
        wait_until("it is closed", lambda: "has sent too much" in placement.log(), 15)
        self.assertEqual(closed.wait(), 1)

    def test_strangers_leave_descriptors_to_users(self):
        router = self.c.router
        resource.prlimit(router.child.pid, resource.RLIMIT_NOFILE, (256, 256))
        watch = self.channel(router, "root").unary_stream("/grpc.health.v1.Health/Watch")(b"")
        next(watch)
        for _ in range(120):
            self.connect(router)
        self.assertEqual(self.metric(router, "rpc_connections_refused_total"), 0)
        self.assertFalse(watch.done())


if __name__ == "__main__":
    sys.exit(not unittest.main(exit=False, verbosity=2).result.wasSuccessful())
