#!/usr/bin/python3
"""Which replies have a hint, what it shows, and that the load generator follows it."""

# Takes about 6 s.

import concurrent.futures
import json
import sys
import time
import unittest

import cluster
from cluster import Cluster, wait_until
from leading import STEADY, lead
from metrics import Growth

HINTS_PER_S = 10  # for one range and pipe
GETS = 3000
c = kv = services = None


def address(process):
    return f"127.0.0.1:{process.port}"


def get(key, **options):
    return kv.PipeCall(get=kv.GetRequest(key=key, **options))


def put(key):
    return kv.PipeCall(put=kv.PutRequest(key=key, value=b"1"))


def pipe(process, calls, wanted="all", user="root"):
    """The replies of one pipe, and the server's headers."""
    with cluster.grpc_channel(address(process), certs=c.certs(user)) as channel:
        stream = services.KeyValueStub(channel).Pipe(
            iter([kv.PipeRequest(calls=calls)]), timeout=30,
            metadata=[("flotilla-hints", wanted)] if wanted else [])
        return ([reply for message in stream for reply in message.replies],
                dict(stream.initial_metadata()))


def hint(process, call, **options):
    """Of the second of two pipes: a router knows where a node serves once it has been there."""
    pipe(process, [call], **options)
    [reply], _ = pipe(process, [call], **options)
    assert reply.code == 0, reply
    return reply.hint if reply.HasField("hint") else None


def add_user(name, permissions, prefix):
    c.issue(name, f"user:{name}")
    c.admin("role", "add", name)
    c.admin("role", "grant", name, permissions, prefix)
    c.admin("user", "add", name)
    c.admin("user", "grant", name, name)
    for node in c.nodes:
        wait_until("the node knows the user", lambda: cluster.run(
            ["put", prefix, "1", "--router", address(node), "--certs-dir", c.certs(name)])[0] == 0)


class Hints(unittest.TestCase):
    """The nodes lead the keys up to h/secret, those up to q/secret, and the rest. The last one
    advertises an address."""

    def test_a_forwarded_call_is_told_its_range_and_its_leader(self):
        _, headers = pipe(c.nodes[1], [])
        expected = kv.Hint(start=b"h/secret", end=b"q/secret",
                           node_id=int(headers["flotilla-node"]),
                           cluster_id=int(headers["flotilla-cluster"]))
        across = kv.WriteRequest(operations=[{"key": b"a", "put": b"1"},
                                             {"key": b"i", "insert": b"1"}])
        for call in (get(b"k"), put(b"k"), kv.PipeCall(scan=kv.ScanRequest(start=b"k")),
                     kv.PipeCall(write=across)):
            self.assertEqual(hint(c.nodes[0], call), expected)

    def test_the_last_range_ends_nowhere_although_it_holds_the_reserved_keys(self):
        told = hint(c.nodes[0], get(b"z"))
        self.assertEqual((told.start, told.end, told.address),
                         (b"q/secret", b"", address(c.nodes[2])))

    def test_a_call_that_could_not_use_a_hint_gets_none(self):
        self.assertIsNone(hint(c.nodes[1], get(b"k")))
        self.assertIsNone(hint(c.nodes[0], get(b"z"), wanted=None))
        self.assertIsNone(hint(c.nodes[0], get(b"z", mode=kv.READ_MODE_STALE)))
        for process, wanted in (c.nodes[0], "advertised"), (c.router, "all"):
            self.assertIsNone(hint(process, get(b"k"), wanted=wanted))
            self.assertIsNotNone(hint(process, get(b"z"), wanted=wanted))

    def test_a_client_that_ignores_its_hints_gets_few(self):
        began = time.monotonic()
        replies, _ = pipe(c.nodes[0], [get(b"k")] * 500)
        most = 2 + (time.monotonic() - began) * HINTS_PER_S
        self.assertTrue(1 <= sum(reply.HasField("hint") for reply in replies) <= most)

    def test_a_pipe_whose_calls_wait_hears_that_its_server_does_other_writes(self):
        c.nodes[1].pause()
        self.addCleanup(c.nodes[1].resume)
        with cluster.grpc_channel(address(c.nodes[0]), certs=c.certs("root")) as channel:
            stub = services.KeyValueStub(channel)
            stream = stub.Pipe(iter([kv.PipeRequest(calls=[put(b"k")])]), timeout=30,
                               metadata=[("flotilla-hints", "all")])
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                first = pool.submit(next, stream)
                while not first.done():
                    stub.Put(kv.PutRequest(key=b"a", value=b"1"), timeout=30)
        self.assertEqual(first.result(), kv.PipeResponse(serving=True))

    def test_a_user_sees_no_bound_beyond_the_readable_prefix(self):
        add_user("narrow", "read,write", "k/")
        add_user("wide", "read,write", "q/")
        add_user("blind", "write", "k/")
        for user, key, span in (("narrow", b"k/1", (b"k/", b"k0")),
                                ("wide", b"q/1", (b"q/", b"q/secret")),
                                ("wide", b"q/z", (b"q/secret", b"q0"))):
            told = hint(c.nodes[0], put(key), user=user)
            self.assertEqual((told.start, told.end), span)
        self.assertIsNone(hint(c.nodes[0], put(b"k/1"), user="blind"))
        [denied], _ = pipe(c.nodes[0], [get(b"z")], user="narrow")
        self.assertTrue(denied.code and not denied.HasField("hint"))

    def test_the_load_generator_goes_to_the_leader_unless_told_not_to(self):
        def answered_by_the_first_node(*options):
            answered = Growth("rpc_client_messages_sent_total", c.nodes[0])
            code, out, error = cluster.run(
                ["bench", "get", "--router", ",".join(map(address, c.nodes)), "--keys", 10,
                 "--in-flight", 1, "--count", GETS, "--duration-s", 0, "--no-verify",
                 *options])
            self.assertEqual((code, json.loads(out)["acked"]), (0, GETS), error)
            return answered.so_far()
        for options in ["--clients", 1], ["--clients", 3], ["--clients", 3, "--leaders", "own"]:
            self.assertLess(answered_by_the_first_node(*options), GETS / 6, options)
        self.assertGreaterEqual(
            answered_by_the_first_node("--clients", 1, "--leaders", "off"), GETS)

    def test_a_node_shows_the_address_that_it_advertises(self):
        def status(node, *options):
            return cluster.run(["admin", "status", "--node", address(node),
                                "--certs-dir", c.certs("root"), *options])[1]
        self.assertIn(f"advertises {address(c.nodes[2])} to clients", status(c.nodes[2]))
        for node, expected in (c.nodes[0], None), (c.nodes[2], address(c.nodes[2])):
            [shown] = json.loads(status(node, "--json"))["nodes"]
            self.assertEqual(shown["advertise_client"], expected)

    def test_an_address_that_clients_cannot_use_is_refused(self):
        for options, why in ((["--advertise-client", "0.0.0.0:7101"], "wildcard"),
                             (["--advertise-client", "a:7101", "--no-serve-clients"], "leave out")):
            code, _, error = cluster.run(["node", "--data-dir", c.path("unused"), *options])
            self.assertNotEqual(code, 0)
            self.assertIn(why, error)


def main():
    global c, kv, services
    c = Cluster(split_keys="h/secret,q/secret", node_options=STEADY, secure=True)
    kv, services = cluster.generated_client(c.directory)
    c.nodes[2].arguments += ["--advertise-client", address(c.nodes[2])]
    with c:
        for index, key in enumerate("akz"):
            lead(c, key, index)
        return not unittest.main(verbosity=2, exit=False).result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
