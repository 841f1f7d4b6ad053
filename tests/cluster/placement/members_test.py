#!/usr/bin/python3
"""Three members of placement: one is killed, frozen, lost, removed, and the cluster goes on.
The benchmarks `placement members` and `waits` bound the gap between writes."""

# Only in CI: it needs several seconds of processor time.

import json
import shutil
import sys
import threading
import time
import unittest

import cluster
from cluster import Cluster, wait_until

WRITE_PAUSE_S = 0.03
WRITES = 120  # they outlast the window of timestamps

kv = services = grpc = c = None


def members(command, *options):
    return cluster.run(["admin", "members", command, *options, "--placement", c.placement_address])


def listed():
    code, out, _ = members("list", "--json")
    return json.loads(out) if code == 0 else None


def voters():
    """The ids of those that vote, once the leading member says so."""
    found = listed()
    if not found or not found["serves"]:
        return None
    return {m["id"] for m in found["members"] if m["role"] == "voter" and m["alive"]}


def wait_voters(count, timeout_s=30):
    return wait_until(f"{count} members vote", lambda: len(voters() or ()) == count and voters(), timeout_s)


def leading():
    """(id, process) of the member that leads."""
    found = wait_until("a member leads", lambda: (lambda f: f and f["serves"] and f)(listed()))
    address = next(m["address"] for m in found["members"] if m["leads"])
    return found["leader"], next(m for m in c.members if address.endswith(f":{m.port}"))


class Writer(threading.Thread):
    """Writes one key after the other, in two ranges by turns, and notes what it was told. A range
    keeps its own versions in order; what keeps them in order over two is placement's clock."""

    def __init__(self, pause_s):
        super().__init__(daemon=True)
        self.pause_s = pause_s
        self.stub = services.KeyValueStub(cluster.grpc_channel(c.router_address))
        self.written = []  # (key, version)
        self.ended = False

    def run(self):
        number = 0
        while not self.ended:
            time.sleep(self.pause_s)
            number += 1
            key = f"{'az'[number % 2]}{number:08}".encode()
            while not self.ended:
                try:
                    answer = self.stub.Put(kv.PutRequest(key=key, value=key, request_id=key), timeout=5)
                except grpc.RpcError:
                    continue  # the request id makes it one write
                self.written.append((key, answer.version))
                break

    def finish(self, test):
        """Everything is there, and no version went back."""
        self.ended = True
        self.join()
        test.assertGreater(len(self.written), 100)
        for (_, before), (key, version) in zip(self.written, self.written[1:]):
            test.assertGreater(version, before, key)
        for at in range(0, len(self.written), 1000):
            keys = [key for key, _ in self.written[at:at + 1000]]
            answer = self.stub.BatchGet(kv.BatchGetRequest(keys=keys), timeout=20)
            test.assertEqual([result.value for result in answer.results], keys)


class Members(unittest.TestCase):
    def setUp(self):
        for process in c.processes():
            if not process.running():
                process.child = None
                process.start()
        wait_voters(3)
        c.wait_led()

    def during_load(self, trouble):
        """Writes go on while `trouble` befalls the leading member."""
        load = c.bench("hot-issuer", *cluster.paced(100), "--duration-s", 600, "--clients", 2)
        writer = Writer(WRITE_PAUSE_S)
        writer.start()
        wait_until("it writes", lambda: len(writer.written) > 10)
        before, process = leading()
        trouble(process)
        wait_until("another leads", lambda: leading()[0] != before)
        enough = max(WRITES, len(writer.written) + 10)
        wait_until("it writes on", lambda: len(writer.written) > enough, 120, 0.1)
        writer.finish(self)
        c.end_load(load)

    def test_leader_is_killed(self):
        self.during_load(lambda leader: leader.kill())

    def test_leader_is_frozen(self):
        """Its connections stay open, and it believes that it leads when it wakes up."""
        frozen = []

        def freeze(leader):
            leader.pause()
            frozen.append(leader)

        self.during_load(freeze)
        writer = Writer(0)
        writer.start()
        frozen[0].resume()
        wait_voters(3)
        wait_until("it writes", lambda: len(writer.written) > 101)
        writer.finish(self)

    def test_leader_is_stopped(self):
        """It hands over first: nobody waits for an election."""
        self.during_load(lambda leader: self.assertEqual(leader.stop(), 0))

    def test_restarted_member_does_not_dial_itself(self):
        """It would warn for ever of a second process on its data directory."""
        _, process = leading()
        self.assertEqual(process.stop(), 0)
        process.start()
        wait_voters(3)
        c.wait_led()
        self.assertNotIn("and so is this process", process.log())

    def test_lost_member_is_replaced(self):
        """An empty directory at the old address takes the place of the one that was lost."""
        before = voters()
        leader, _ = leading()
        lost = next(m for m in listed()["members"] if m["id"] != leader and m["id"] != 1)
        process = next(m for m in c.members if lost["address"].endswith(f":{m.port}"))
        process.kill()
        shutil.rmtree(c.path(process.name))
        process.start()
        after = wait_until("the newcomer votes", lambda: (lambda v: v and len(v) == 3 and v != before and v)(voters()))
        self.assertNotIn(lost["id"], after)
        wait_until("nothing is left of the lost one", lambda: len(listed()["members"]) == 3)

    def test_leader_is_handed_over_and_removed(self):
        before, _ = leading()
        other = next(iter(voters() - {before}))
        code, out, err = members("transfer-leader", "--member", other)
        self.assertEqual(code, 0, err)
        self.assertRegex(out, rf"(?m)^member {other} .*leads")
        address = next(m["address"] for m in listed()["members"] if m["id"] == before)
        process = next(m for m in c.members if address.endswith(f":{m.port}"))
        code, _, err = members("remove", "--yes", "--member", before)
        self.assertEqual(code, 0, err)
        self.assertEqual(process.wait(), 1)
        self.assertIn("has been removed", process.tail())
        shutil.rmtree(c.path(process.name))
        # Whoever founded the cluster comes back as any other does.
        process.arguments = ["placement", "--data-dir", c.path(process.name), "--listen", address,
                             "--join", c.placement_address, *c.tls_options(process.name, "placement"),
                             *c.placement_options]
        process.start()
        wait_voters(3)

    def test_nonsense_is_refused(self):
        self.assertIn("no placement member 99", members("remove", "--yes", "--member", 99)[2])
        self.assertIn("does not vote", members("transfer-leader", "--member", 99)[2])


def main():
    global c, kv, services, grpc
    with Cluster(nodes=3, split_keys="m", members=3) as c_:
        c = c_
        kv, services = cluster.generated_client(c.directory)
        import grpc as grpc_
        grpc = grpc_
        return 0 if unittest.main(verbosity=2, exit=False).result.wasSuccessful() else 1


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
