#!/usr/bin/python3
"""Release 0.3.0 cannot read max and min, so they are refused until its upgrade is finalized.
The audit log does not tell of each attempt that finalizing takes."""

# Takes about 9 s.

import pathlib
import sys
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import stored
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

CALLS = [["write", "--max", "high 1"], ["write", "--min", "low 1", "--idempotency-key", "low"],
         ["hold", "reserve", "1m", "--add", "seats 1", "--max", "high 2"]]


class MaxAndMin(unittest.TestCase):
    def test_they_wait_for_the_finalization(self):
        with stored.unpacked("3931f12e") as (servers, _):
            def run(words):
                return cluster.run([*words, "--router", servers.router_address,
                                    "--timeout-ms", "50000"])

            servers.drop_security_options()
            audit = pathlib.Path(servers.path("audit"))
            servers.placement.arguments += ["--audit-log", str(audit)]
            servers.start().wait_led()
            for words in CALLS:
                code, _, error = run(words)
                self.assertEqual(code, 2, error)
                self.assertIn("max and min need cluster version 7", error)
            finalize = ["admin", "upgrade", "finalize", "--placement", servers.placement_address]
            cluster.wait_until("it is finalized", lambda: cluster.run(finalize)[0] == 0, 60, 0.2)
            cluster.wait_until("all are done", lambda: all(run(words)[0] == 0 for words in CALLS))
            cluster.wait_until("it is audited", lambda: "outcome=ok" in audit.read_text().lower())
            self.assertNotIn("outcome=busy", audit.read_text().lower())


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
