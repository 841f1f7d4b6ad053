#!/usr/bin/python3
"""The lead of placement is handed to a member that has just died or paused: writes go on, and
nobody is advised to recover unsafely."""

import json
import os
import sys
import unittest

import cluster
from cluster import Cluster, wait_until


class FailedTransfer(unittest.TestCase):
    def hand_over_to(self, c, hurt, heal):
        """True if the leader told the target to take over, and so gave its lease up. That needs a
        target that was heard within the last 300 ms and has the whole log."""
        leader = c.leading_member()
        target = next(member for member in c.members if member is not leader)
        listed = c.admin("members", "list")["members"]
        target_id = next(m["id"] for m in listed if m["address"].endswith(f":{target.port}"))
        # Otherwise the transfer itself proposes this setting, which the target then lacks.
        c.admin("settings", "set", "keep-lead", target_id)
        wait_until("the target has the whole log", lambda: any(
            m["id"] == target_id and m["behind_entries"] == 0
            for m in c.admin("members", "list")["members"]))
        failures = leader.log().count("placement_transfer_failed")
        with cluster.grpc_channel(f"127.0.0.1:{leader.port}") as channel:
            # The command line would take too long to start.
            channel.unary_unary("/flotilla.v1.Member/List")(b"", timeout=30)  # connects
            hurt(target)
            request = bytes([0x08, target_id])  # TransferLeadRequest {member_id}
            channel.unary_unary("/flotilla.v1.Member/TransferLead")(request, timeout=30)
        wait_until("writes go on", lambda: cluster.run(
            ["put", "key", "value", "--router", c.router_address])[0] == 0)
        status = c.wait_status("placement serves", lambda status: status["serves"])
        self.assertNotIn("unsafe-recover", json.dumps(status))
        heal(target)
        return leader.log().count("placement_transfer_failed") > failures

    def test_writes_go_on(self):
        def pause(member):
            member.pause()
            os.waitpid(member.child.pid, os.WUNTRACED)

        with Cluster(nodes=1, ranges=1, members=3) as c:
            wait_until("a transfer to a dead member fails", lambda: self.hand_over_to(
                c, cluster.Process.kill, cluster.Process.start), 90)
            wait_until("a transfer to a paused member fails", lambda: self.hand_over_to(
                c, pause, cluster.Process.resume), 90)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(0 if unittest.main(verbosity=2, exit=False).result.wasSuccessful() else 1)
