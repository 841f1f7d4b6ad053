#!/usr/bin/python3
"""Transfers with escrow between few accounts, at their limits, while the router and a leader are
killed; and what an operator sees of those who wait."""

import json
import signal
import sys

import cluster
from cluster import Cluster, wait_until
from lock_wait import locked


def flotilla(*arguments):
    code, out, error = cluster.run(list(arguments))
    assert code == 0, out + error
    return out


def main():
    with Cluster(nodes=3, ranges=4, issuers=4) as c:
        def waits():
            told = flotilla("admin", "contention", "--json", "--placement", c.placement_address)
            return json.loads(told)["waits"]

        def rows():
            return flotilla("scan", "--router", c.router_address, "--prefix", "issuer/", "--at", "now").splitlines()

        def goes_on():
            """Every snapshot adds up to nothing."""
            c.wait_new_keys(100, bench)
            balances = [int(row.split()[1]) for row in rows() if "/exposure" in row]
            assert sum(balances) == 0 and max(map(abs, balances)) <= 300, balances

        def bank(name, *options):
            return c.bench("bank", "--issuers", 4, "--limit", 300, "--duration-s", 600, "--clients", 4,
                           "--in-flight", 4, *options, name=name)

        def end(load):
            load.child.send_signal(signal.SIGINT)  # ends the run, settles, verifies
            assert load.wait(60) == 0, load.tail(40)
            print(load.tail(6))

        assert waits() == []
        # Transfers in groups wait for each other too seldom to be seen, so an account is held.
        held = "issuer/MUNI-77/bench/exposure"
        with locked(c.router_address, held):
            crowd = bank("crowd")
            wait = wait_until("a transfer waits for the lock", lambda: [
                each for each in waits() if each["key"] == held])[0]
        assert wait["holder"] != wait["waiter"], wait
        c.wait_new_keys(100, crowd)
        end(crowd)

        bench = bank("bursts", "--rate", 64, "--burst", 16, "--ledger", c.path("ledger"))
        for process in c.router, c.nodes[c.leader_of("issuer/MUNI-77/")[1]]:
            goes_on()
            process.kill()
            process.start()
        goes_on()
        end(bench)
        flotilla("bench", "verify", "--router", c.router_address, "--ledger", c.path("ledger"))
        out = flotilla("write", "--router", c.router_address, "--json",
                       "--add", "a 5 max 9 escrow", "--add", "z 7")
        assert json.loads(out)["numbers"] == [7], out


if __name__ == "__main__":
    sys.exit(main())
