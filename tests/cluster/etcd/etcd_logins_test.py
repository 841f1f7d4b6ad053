#!/usr/bin/python3
"""Logins at the gateway: many at once, and streams that outlive their token."""

# Only in CI: it needs several seconds of processor time.

import base64
import http.client
import json
import os
import pathlib
import queue
import re
import subprocess
import sys
import time
import unittest

import grpc

import cluster
import etcd_stores
import http_port

PASSWORD = "correct horse"
USERS = ("stays", "reader", "blind", "removed", "changed", "revoked", "expired")
INVALID_TOKEN = "etcdserver: invalid auth token"
GO_CLIENT = [("client-api-version", "3.6")]

c = pb = address = json_port = None


def setUpModule():
    global c, pb, address, json_port
    address, json_port = f"127.0.0.1:{cluster.free_port()}", cluster.free_port()
    c = unittest.enterModuleContext(cluster.Cluster(
        nodes=1, ranges=1, secure=True, placement_options=["--token-lifetime-s", 3],
        node_options=["--etcd-listen", address, "--etcd-http-listen", f"127.0.0.1:{json_port}"]))
    subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={c.directory}",
                    "kv.proto"], check=True)
    sys.path.insert(0, c.directory)
    pb = __import__("kv_pb2")
    http_port.trusting(c, "anonymous")
    pathlib.Path(c.path("password")).touch(0o600)
    pathlib.Path(c.path("password")).write_text(PASSWORD)
    for user in USERS:
        c.admin("role", "add", user)
        c.admin("role", "grant", user, "read,write", "app/")
        c.admin("user", "add", user)
        c.admin("user", "grant", user, user)
        c.admin("user", "password", user, "--new-password-file", c.path("password"))
    with cluster.grpc_channel(address, certs=c.certs("anonymous")) as channel:
        last = Client(channel)
        cluster.wait_until("the gateway knows all users",
                           lambda: not last.log_in(USERS[-1]).is_refused(), poll_s=0.1)


def code_of(function, *arguments):
    try:
        function(*arguments)
    except grpc.RpcError as error:
        return error.code().name
    return "OK"


class Stream:
    def __init__(self, client, path, response, metadata=()):
        self.requests = queue.Queue()
        self.responses = client.channel.stream_stream(path, None, response.FromString)(
            iter(self.requests.get, None), timeout=60, metadata=[*client.metadata, *metadata])

    def send(self, request):
        self.requests.put(request.SerializeToString())
        return self

    def watch(self, key):
        return self.send(pb.WatchRequest(create_request={"key": key})).read()

    def read(self):
        return next(self.responses)


class Client:
    def __init__(self, channel):
        self.channel, self.metadata = channel, []

    def begin(self, method, timeout=30, **fields):
        name = method.split("/")[1]
        send = self.channel.unary_unary(
            "/etcdserverpb." + method, None, getattr(pb, name + "Response").FromString)
        return send.future(getattr(pb, name + "Request")(**fields).SerializeToString(),
                           timeout=timeout, metadata=self.metadata)

    def call(self, method, **fields):
        return self.begin(method, **fields).result()

    def begin_login(self, user, password=PASSWORD, timeout=30):
        return self.begin("Auth/Authenticate", timeout, name=user, password=password.encode())

    def log_in(self, user):
        self.metadata = [("token", self.begin_login(user).result().token)]
        return self

    def is_refused(self):
        return self.begin("Maintenance/Status").code() == grpc.StatusCode.UNAUTHENTICATED

    def wait_for_expiry(self):
        cluster.wait_until("the token has expired", self.is_refused, poll_s=0.1)

    def watches(self, metadata=()):
        return Stream(self, "/etcdserverpb.Watch/Watch", pb.WatchResponse, metadata)

    def locks(self):
        return Stream(self, "/v3lockpb.Lock/Lock", pb.LockResponse)


class Streams:
    """A watcher, a keep-alive and a wait for a lock that `holder` takes first."""

    def __init__(self, client, user, holder):
        name = b"app/" + user.encode()
        self.held = holder.call("Lease/LeaseGrant", TTL=600).ID
        holder.locks().send(pb.LockRequest(name=name, lease=self.held)).read()
        self.lease = client.log_in(user).call("Lease/LeaseGrant", TTL=600).ID
        self.watch = client.watches()
        assert not self.watch.watch(b"app/key").canceled
        self.keeper = Stream(client, "/etcdserverpb.Lease/LeaseKeepAlive",
                             pb.LeaseKeepAliveResponse)
        self.renew()
        self.lock = client.locks().send(pb.LockRequest(name=name, lease=self.lease))
        cluster.wait_until("the waiter has its key", lambda: holder.call(
            "Lease/LeaseTimeToLive", ID=self.lease, keys=True).keys)

    def renew(self):
        return self.keeper.send(pb.LeaseKeepAliveRequest(ID=self.lease)).read().TTL

    def ends(self):
        return [code_of(stream.read) for stream in (self.watch, self.keeper, self.lock)]


class Logins(unittest.TestCase):
    def connect(self, certs="anonymous"):
        return Client(self.enterContext(cluster.grpc_channel(address, certs=c.certs(certs))))

    def json_watch(self, client):
        connection = http.client.HTTPSConnection(
            "127.0.0.1", json_port, timeout=30, context=http_port.tls_context(c.certs("anonymous")))
        self.addCleanup(connection.close)
        request = {"create_request": {"key": base64.b64encode(b"app/key").decode()}}
        connection.request("POST", "/v3/watch", json.dumps(request),
                           {"Authorization": client.metadata[0][1]})
        lines = connection.getresponse()
        self.assertTrue(json.loads(lines.readline())["result"]["created"])
        return lines

    def test_streams_outlive_their_token_but_not_their_user(self):
        root = self.connect("root")
        c.issue("revoked", "user:revoked")
        streams = {}
        for user in USERS:
            if user == "expired":
                c.issue(user, "user:" + user, "--lifetime-s", 8)
            client = self.connect(user if user in ("revoked", "expired") else "anonymous")
            streams[user] = Streams(client, user, root)
        client = self.connect().log_in("stays")
        lines, go = self.json_watch(client), client.watches(GO_CLIENT)
        go.watch(b"app/quiet")
        # A stream without its request ends with the token, so the others have been checked too.
        self.assertEqual(code_of(client.locks().read), "UNAVAILABLE")
        self.assertEqual(code_of(client.watches().watch, b"app/key"), "UNAUTHENTICATED")

        stays = streams["stays"]
        refusal = stays.watch.watch(b"app/new")
        self.assertTrue(refusal.created and refusal.canceled)
        self.assertEqual(refusal.cancel_reason,
                         "rpc error: code = Unauthenticated desc = " + INVALID_TOKEN)
        revision = root.call("KV/Put", key=b"app/key").header.revision
        self.assertEqual(len(json.loads(lines.readline())["result"]["events"]), 1)
        for user in USERS[:-1]:
            self.assertEqual(streams[user].watch.read().events[0].kv.mod_revision, revision)
            self.assertEqual(streams[user].renew(), 600)
        root.call("Lease/LeaseRevoke", ID=stays.held)
        self.assertEqual(stays.lock.read().key, b"app/stays/%x" % stays.lease)

        progress = go.watch(b"app/new")
        self.assertEqual((progress.watch_id, progress.created), (-1, False))
        self.assertGreaterEqual(progress.header.revision, revision)
        self.assertEqual(code_of(go.read), "UNAVAILABLE")
        self.take_access_away(streams)

    def take_access_away(self, streams):
        c.admin("role", "revoke", "reader", "write", "app/")
        c.admin("role", "revoke", "blind", "read", "app/")
        c.admin("user", "remove", "removed")
        c.admin("user", "password", "changed", "--new-password-file", c.path("password"))
        c.cert("revoke", c.certs("revoked"))
        pathlib.Path(c.certs("node1"), "ca.crl").write_bytes(
            pathlib.Path(c.path("ca"), "ca.crl").read_bytes())
        for user in ("reader", "blind"):
            self.assertEqual(code_of(streams[user].lock.read), "PERMISSION_DENIED", user)
        self.assertIn("permission denied", streams["blind"].watch.read().cancel_reason)
        code_of(streams["expired"].watch.read)  # the put, unless the certificate expired before it
        for user in ("changed", "revoked", "expired"):
            self.assertEqual(streams[user].ends(), ["UNAVAILABLE"] * 3, user)
        # A removed user has lost its permissions too, and either check may come first.
        removed = streams["removed"]
        with self.assertRaises(grpc.RpcError) as end:
            self.assertIn("permission denied", removed.watch.read().cancel_reason)
            removed.watch.read()
        self.assertEqual(end.exception.code().name, "UNAVAILABLE")
        self.assertEqual(code_of(removed.keeper.read), "UNAVAILABLE")
        self.assertIn(code_of(removed.lock.read), ("UNAVAILABLE", "PERMISSION_DENIED"))

    def test_etcdctl_logs_in_again_for_a_new_watcher(self):
        etcd_stores.need_program("etcdctl", "etcd-client")
        root, out = self.connect("root"), pathlib.Path(c.path("etcdctl.out"))
        first = root.call("KV/Put", key=b"app/old", value=b"one").header.revision
        etcdctl = self.enterContext(subprocess.Popen(
            ["etcdctl", f"--endpoints=https://{address}", f"--cacert={c.certs('root')}/ca.crt",
             f"--user=stays:{PASSWORD}", "--dial-timeout=30s", "watch", "-i"],
            env={"PATH": os.environ["PATH"]}, stdin=subprocess.PIPE, text=True,
            stdout=self.enterContext(out.open("w"))))
        self.addCleanup(etcdctl.kill)

        def printed(word):
            cluster.wait_until(f"etcdctl prints {word}", lambda: word in out.read_text())
        print(f"watch app/old --rev {first}", file=etcdctl.stdin, flush=True)
        printed("one")
        self.connect().log_in("stays").wait_for_expiry()
        root.call("KV/Put", key=b"app/young", value=b"two")
        print(f"watch app/young --rev {first}", file=etcdctl.stdin, flush=True)
        printed("two")
        root.call("KV/Put", key=b"app/old", value=b"three")
        printed("three")
        self.assertEqual(re.findall(r"PUT\n\S+\n(\w+)", out.read_text()), ["one", "two", "three"])

    def test_waiting_serves_right_passwords_and_earns_no_guess(self):
        client = self.connect()
        logins = [client.begin_login("stays") for _ in range(20)]
        self.assertEqual({login.code().name for login in logins}, {"OK"})
        began = time.monotonic()
        guesses = [client.begin_login("stays", "a guess", timeout=2) for _ in range(20)]
        codes = [guess.code().name for guess in guesses]
        self.assertLessEqual(codes.count("INVALID_ARGUMENT"), 5 + time.monotonic() - began)
        self.assertIn("UNAVAILABLE", codes)
        self.assertNotIn("RESOURCE_EXHAUSTED", codes)
        self.assertEqual(client.begin_login("stays").code().name, "OK")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
