#!/usr/bin/python3
"""The port of --etcd-listen: its leases, locks and users, its refusals and its end."""

import json
import os
import pathlib
import queue
import subprocess
import sys
import tempfile
import time
import unittest

import grpc

import cluster
from metrics import metric

pb = None


def setUpModule():
    global pb
    directory = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={directory}",
                    "kv.proto"], check=True)
    sys.path.insert(0, directory)
    pb = __import__("kv_pb2")


def call(channel, method, token=None, **fields):
    name = method.split("/")[1]
    request = getattr(pb, name + "Request")(**fields).SerializeToString()
    answer = channel.unary_unary("/etcdserverpb." + method)(
        request, timeout=120, metadata=[("token", token)] if token else [])
    return getattr(pb, name + "Response").FromString(answer)


def keep_alive(channel, ids, metadata=()):
    return channel.stream_stream(
        "/etcdserverpb.Lease/LeaseKeepAlive", pb.LeaseKeepAliveRequest.SerializeToString,
        pb.LeaseKeepAliveResponse.FromString)(
            (pb.LeaseKeepAliveRequest(ID=one) for one in ids), timeout=60, metadata=metadata)


def begin(channel, method, **fields):
    """The future of a call to the service Lock or Election."""
    service = "v3lockpb.Lock" if method in ("Lock", "Unlock") else "v3electionpb.Election"
    response = getattr(pb, method + "Response", pb.HeaderResponse)
    return channel.unary_unary(f"/{service}/{method}", None, response.FromString).future(
        getattr(pb, method + "Request")(**fields).SerializeToString(), timeout=60)


def refusal(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}"
    return ""


def free_address():
    return f"127.0.0.1:{cluster.free_port()}"


class Plaintext(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node, cls.router = free_address(), free_address()
        cls.cluster = cls.enterClassContext(cluster.Cluster(
            nodes=1, ranges=1, secure=False, router_options=["--etcd-listen", cls.router],
            node_options=["--etcd-listen", cls.node,
                          "--etcd-advertise", f"{cls.node},{cls.router}"]))
        cls.channel = cls.enterClassContext(cluster.grpc_channel(cls.node))

    def call(self, method, **fields):
        return call(self.channel, method, **fields)

    def test_status_names_a_listed_member_and_a_current_revision(self):
        members = self.call("Cluster/MemberList").members
        self.assertEqual([member.clientURLs[0] for member in members],
                         [f"http://{self.node}", f"http://{self.router}"])
        written = self.call("Lease/LeaseGrant", TTL=600).header.revision
        status = self.call("Maintenance/Status")
        self.assertEqual((status.version, status.leader), ("3.5.24", members[0].ID))
        self.assertTrue(1 < written <= status.header.revision < 2**53)

    def test_a_lease_is_granted_once_and_revoked_once(self):
        self.assertEqual(self.call("Lease/LeaseGrant", ID=7, TTL=600).TTL, 600)
        self.assertEqual(refusal(self.call, "Lease/LeaseGrant", ID=7, TTL=600),
                         "FAILED_PRECONDITION etcdserver: lease already exists")
        self.assertIn(7, [lease.ID for lease in self.call("Lease/LeaseLeases").leases])
        self.assertEqual(self.call("Lease/LeaseTimeToLive", ID=7).grantedTTL, 600)
        self.call("Lease/LeaseRevoke", ID=7)
        for missing in (7, 0, -1):
            self.assertEqual(self.call("Lease/LeaseTimeToLive", ID=missing).TTL, -1)
            self.assertEqual(refusal(self.call, "Lease/LeaseRevoke", ID=missing),
                             "NOT_FOUND etcdserver: requested lease not found")

    def test_the_time_to_live_has_bounds(self):
        self.assertEqual(self.call("Lease/LeaseGrant", TTL=-5).TTL, 2)
        self.assertEqual(refusal(self.call, "Lease/LeaseGrant", TTL=2**63 - 1),
                         "OUT_OF_RANGE etcdserver: too large lease TTL")

    def test_every_keep_alive_is_answered_before_the_stream_ends(self):
        self.call("Lease/LeaseGrant", ID=8, TTL=600)
        answers = keep_alive(self.channel, [8, 9] * 100)
        self.assertEqual(sorted((one.ID, one.TTL) for one in answers),
                         [(8, 600)] * 100 + [(9, 0)] * 100)

    def test_a_stream_and_its_short_lease_outlast_a_renewal_that_fails(self):
        node, ids = self.cluster.nodes[0], queue.Queue()
        answers = keep_alive(self.enterContext(cluster.grpc_channel(self.router)),
                             iter(ids.get, None))
        self.addCleanup(ids.put, None)
        lease = self.call("Lease/LeaseGrant", TTL=3).ID
        noted = metric(node, "range_renewals_noted_total")
        ids.put(lease)
        self.assertEqual(next(answers).TTL, 3)
        self.assertEqual(metric(node, "range_renewals_noted_total"), noted + 1)
        node.pause()
        ids.put(lease)
        time.sleep(3.8)  # longer than the lease, and than the gateway waits for one attempt
        node.resume()
        self.assertEqual(next(answers).TTL, 3)

    def grant(self):
        return self.call("Lease/LeaseGrant", TTL=600).ID

    def keys_of(self, lease):
        return list(self.call("Lease/LeaseTimeToLive", ID=lease, keys=True).keys)

    def enter(self, method, lease, **fields):
        future = begin(self.channel, method, lease=lease, **fields)
        cluster.wait_until("the contender has its key", lambda: self.keys_of(lease))
        return future

    def test_a_lock_goes_in_order_to_those_who_still_wait(self):
        leases = sorted((self.grant() for _ in range(5)), reverse=True)
        holder, quitter, expired, second, third = (
            self.enter("Lock", lease, name=b"lock") for lease in leases)
        self.assertEqual(holder.result().key, b"lock/%x" % leases[0])
        self.assertTrue(quitter.cancel())
        cluster.wait_until("the key is withdrawn", lambda: not self.keys_of(leases[1]), 10)
        self.call("Lease/LeaseRevoke", ID=leases[2])
        self.assertEqual(refusal(expired.result), "UNKNOWN mutex: session is expired")
        for successor in (second, third):
            freed = begin(self.channel, "Unlock", key=holder.result().key).result()
            self.assertGreaterEqual(successor.result().header.revision, freed.header.revision)
            holder = successor
        for name, lease, text in ((b"lock", leases[2], "lease not found"),
                                  (b"lock", 0, "needs a lease"),
                                  (b"\xff" * 4096, leases[0], "INVALID_ARGUMENT")):
            self.assertIn(text, refusal(begin(self.channel, "Lock", name=name, lease=lease).result))

    def test_a_contender_that_has_called_twice_can_give_up(self):
        self.enter("Lock", self.grant(), name=b"twice").result()
        lease = self.grant()
        key = b"twice/%x" % lease
        self.call("KV/Put", key=key, lease=lease)  # as a gateway that has died left it
        waiter = begin(self.channel, "Lock", name=b"twice", lease=lease)
        self.assertRaises(grpc.FutureTimeoutError, waiter.result, 2)
        self.assertTrue(waiter.cancel())
        cluster.wait_until("the key is withdrawn", lambda: not self.keys_of(lease), 10)

    def test_an_election_is_observed_and_fences_the_former_leader(self):
        def ask(method, **fields):
            return begin(self.channel, method, **fields).result()
        self.assertEqual(refusal(ask, "Leader", name=b"vote"), "UNKNOWN election: no leader")
        seen = self.channel.unary_stream(
            "/v3electionpb.Election/Observe", pb.LeaderRequest.SerializeToString,
            pb.LeaderResponse.FromString)(pb.LeaderRequest(name=b"vote"), timeout=60)
        self.addCleanup(seen.cancel)
        first = self.enter("Campaign", self.grant(), name=b"vote", value=b"a").result().leader
        second = self.enter("Campaign", self.grant(), name=b"vote", value=b"b")
        self.assertEqual(next(seen).kv.value, b"a")
        ask("Proclaim", leader=first, value=b"again")
        self.assertEqual(next(seen).kv.value, b"again")
        values = [b"%d" % number for number in range(20)]
        for proclaimed in [begin(self.channel, "Proclaim", leader=first, value=v) for v in values]:
            proclaimed.result()
        self.assertCountEqual([next(seen).kv.value for _ in values], values)
        ask("Resign", leader=first)
        self.assertEqual(next(seen).kv.value, b"b")
        self.assertEqual(ask("Leader", name=b"vote").kv.create_revision, second.result().leader.rev)
        self.assertEqual(refusal(ask, "Proclaim", leader=first), "UNKNOWN election: not leader")
        self.assertIn("must be provided", refusal(ask, "Resign"))

    def test_unknown_fields_pass_but_bad_requests_do_not(self):
        status = self.channel.unary_unary("/etcdserverpb.Maintenance/Status")
        self.assertEqual(refusal(status, b"\x78\x01"), "")
        self.assertIn("INVALID_ARGUMENT", refusal(status, b"\xff"))
        self.assertEqual(refusal(status, bytes(3 << 20)),
                         "INVALID_ARGUMENT etcdserver: request is too large")
        for path in ("/etcdserverpb.Auth/UserAdd", "/flotilla.v1.Node/Status"):
            self.assertIn("UNIMPLEMENTED", refusal(self.channel.unary_unary(path), b""))
        self.assertEqual(refusal(self.call, "Auth/Authenticate", name="ada"),
                         "FAILED_PRECONDITION etcdserver: authentication is not enabled")

    def test_a_taken_port_and_plaintext_for_the_network_are_refused(self):
        # Both name a port that is taken, so nothing is opened even if the check is missing.
        for host, text in (("127.0.0.1", "another process"), ("0.0.0.0", "whole network")):
            code, _, errors = cluster.run([
                "router", "--insecure", "--listen", "127.0.0.1:0",
                "--placement", self.cluster.placement_address,
                "--etcd-listen", self.node.replace("127.0.0.1", host)])
            self.assertGreater(code, 0)
            self.assertIn(text, errors)
            self.assertIn("--etcd-listen", errors)

    def test_a_stop_sends_streams_elsewhere(self):
        ids = queue.Queue()
        self.addCleanup(ids.put, None)
        ids.put(9)
        answers = keep_alive(self.enterContext(cluster.grpc_channel(self.router)),
                             iter(ids.get, None))
        self.assertEqual(next(answers).ID, 9)
        self.addCleanup(self.cluster.router.start)
        self.assertEqual(self.cluster.router.stop(), 0)
        self.assertIn("UNAVAILABLE", refusal(next, answers))
        self.assertNotIn("rpc_drain_incomplete", self.cluster.router.log())


class Users(unittest.TestCase):
    def test_certificates_and_logins_name_the_user(self):
        address = free_address()
        c = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=True,
                                              node_options=["--etcd-listen", address]))
        password = pathlib.Path(c.path("password"))
        password.touch(0o600)
        password.write_text("correct horse")
        c.admin("role", "add", "app")
        c.admin("role", "grant", "app", "read,write", "app/")
        for user in ("ada", "bob"):
            c.admin("user", "add", user)
            c.admin("user", "grant", user, "app")
        c.admin("user", "password", "ada", "--new-password-file", password)
        os.makedirs(c.certs("anonymous"), exist_ok=True)
        authority = pathlib.Path(c.certs("anonymous"), "ca.crt")
        authority.write_bytes(pathlib.Path(c.certs("root"), "ca.crt").read_bytes())
        root = self.enterContext(cluster.grpc_channel(address))
        guest = self.enterContext(cluster.grpc_channel(address, certs=c.certs("anonymous")))

        self.assertEqual(refusal(call, guest, "Lease/LeaseGrant"),
                         "INVALID_ARGUMENT etcdserver: user name is empty")
        self.assertEqual(refusal(call, guest, "Auth/Authenticate", name="ada", password=b"no"),
                         "INVALID_ARGUMENT etcdserver: authentication failed, "
                         "invalid user ID or password")
        token = call(guest, "Auth/Authenticate", name="ada", password=b"correct horse").token
        cluster.wait_until("the gateway knows ada",
                           lambda: not refusal(call, guest, "Maintenance/Status", token))
        call(root, "Lease/LeaseGrant", ID=1, TTL=600)
        call(guest, "Lease/LeaseGrant", token, ID=2, TTL=600)
        listed = subprocess.run(
            ["etcdctl", f"--endpoints=https://{address}", f"--cacert={authority}", "-w=json",
             "--user=ada:correct horse", "--dial-timeout=30s", "--command-timeout=30s",
             "lease", "timetolive", "2"],
            env={"PATH": os.environ["PATH"]}, stdout=subprocess.PIPE, check=True)
        self.assertEqual(json.loads(listed.stdout)["granted-ttl"], 600)

        ids = queue.Queue()
        self.addCleanup(ids.put, None)
        ids.put(2)
        renewals = keep_alive(guest, iter(ids.get, None), [("token", token)])
        self.assertEqual(next(renewals).TTL, 600)
        c.admin("user", "remove", "ada")
        self.assertIn("UNAVAILABLE", refusal(next, renewals))  # so clientv3 would log in again
        self.assertEqual(cluster.wait_until("the token is void", lambda: refusal(
            call, guest, "Maintenance/Status", token)),
            "UNAUTHENTICATED etcdserver: invalid auth token")
        bob = self.enterContext(cluster.grpc_channel(address, certs=c.issue("bob", "user:bob")))
        for foreign in 1, 2:
            self.assertEqual(refusal(call, bob, "Lease/LeaseRevoke", ID=foreign),
                             "PERMISSION_DENIED etcdserver: permission denied")
        own, other = (call(bob, "Lease/LeaseGrant", TTL=600).ID for _ in range(2))
        self.assertIn("denied", refusal(begin(bob, "Lock", name=b"foreign", lease=own).result))
        begin(bob, "Lock", name=b"app/lock", lease=own).result()
        waiter = begin(bob, "Lock", name=b"app/lock", lease=other)
        cluster.wait_until("the waiter has its key",
                           lambda: call(bob, "Lease/LeaseTimeToLive", ID=other, keys=True).keys)
        self.assertEqual(c.nodes[0].stop(), 0)
        self.assertIn("UNAVAILABLE", refusal(waiter.result))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
