#!/usr/bin/python3
"""Rows that a node answers from memory, under its permit, follow writes and changes of leader. Such
reads count as heat, and are refused, limited and audited like any other."""

# Takes about 15 s.

import json
import pathlib
import sys
import time
import unittest

import grpc

import cluster
from cluster import Cluster, wait_until
from leading import STEADY, lead
from metrics import Growth

PERMITTED = "range_reads_permitted_total"
c = kv = services = None


def connect(user, server):
    return services.KeyValueStub(
        cluster.grpc_channel(f"127.0.0.1:{server.port}", certs=c.certs(user)))


def get(store, key):
    return store.Get(kv.GetRequest(key=key), timeout=30).value


def put(key, value):
    connect("root", c.router).Put(kv.PutRequest(key=key, value=value), timeout=30)


def refusal(action):
    try:
        action()
    except grpc.RpcError as error:
        return error.code()
    return None


def until_permitted(read):
    """Returns the answer of a burst of reads that a permit has served. A permit ends in a pause."""
    def burst():
        first, *others = [read() for _ in range(20)]
        assert all(other == first for other in others)
        return permitted.so_far() and first
    permitted = Growth(PERMITTED, *c.nodes)
    return wait_until("a permit answers", burst)


def add_user(name, prefix):
    c.issue(name, "user:" + name)
    c.admin("user", "add", name)
    c.admin("role", "add", name)
    c.admin("user", "grant", name, name)
    c.admin("role", "grant", name, "read", prefix)
    c.wait_granted(name, prefix)


class PermittedReads(unittest.TestCase):
    def test_they_follow_writes_under_one_leader_and_the_next(self):
        def read(store):
            batch = store.BatchGet(kv.BatchGetRequest(keys=[b"a/1", b"z/1"]), timeout=30)
            return [get(store, b"a/1"), *(result.value for result in batch.results)]
        for turn, leader in enumerate([0, 0, 1, 0]):
            lead(c, "a/", leader)
            value = b"%d" % turn
            put(b"a/1", value)
            put(b"z/1", value)
            for server in c.router, c.nodes[leader]:
                store = connect("root", server)
                self.assertEqual(read(store), [value] * 3)
                self.assertEqual(until_permitted(lambda: read(store)), [value] * 3)

    def test_a_permission_is_needed_and_its_loss_is_audited(self):
        lead(c, "b/", 0)
        put(b"b/1", b"secret")
        add_user("ada", "b/")
        root, ada = connect("root", c.nodes[0]), connect("ada", c.nodes[0])
        until_permitted(lambda: get(ada, b"b/1"))
        c.admin("role", "revoke", "ada", "read", "b/")
        wait_until("she is refused", lambda: refusal(lambda: get(ada, b"b/1")))
        until_permitted(lambda: get(root, b"b/1"))
        self.assertEqual(refusal(lambda: get(ada, b"b/1")), grpc.StatusCode.PERMISSION_DENIED)
        wanted = {"kind": "refusal", "principal": "user:ada"}
        wait_until("it is audited", lambda: any(
            wanted.items() <= json.loads(line).items()
            for line in pathlib.Path(c.path("node.audit")).read_text().split("\n")[:-1]))

    def test_a_limit_holds(self):
        lead(c, "c/", 0)
        put(b"c/1", b"1")
        add_user("bob", "c/")
        bob = connect("bob", c.nodes[0])
        until_permitted(lambda: get(bob, b"c/1"))
        c.admin("user", "limit", "bob", "--requests-per-s", 5)

        def crowd_is_refused():
            calls = [bob.Get.future(kv.GetRequest(key=b"c/1"), timeout=30) for _ in range(50)]
            return grpc.StatusCode.RESOURCE_EXHAUSTED in [call.code() for call in calls]
        wait_until("it is limited", crowd_is_refused)

    def test_they_are_heat(self):
        put(b"warm/row/1", b"1")
        store = connect("root", c.router)
        until_permitted(lambda: get(store, b"warm/row/1"))

        def is_hot():
            until = time.monotonic() + 0.5
            while time.monotonic() < until:
                get(store, b"warm/row/1")
            return any(one["key"] == "warm/row/1" and one["per_s"] > 20
                       for one in c.admin("hot")["keys"]["reads"])
        wait_until("the key is hot", is_hot, 60)


def main():
    global c, kv, services
    c = Cluster(split_keys="m", secure=True, node_options=STEADY)
    c.nodes[0].arguments += ["--audit-log", c.path("node.audit")]
    with c:
        kv, services = cluster.generated_client(c.directory)
        return not unittest.main(exit=False).result.wasSuccessful()


if __name__ == "__main__":
    sys.exit(main())
