#!/usr/bin/python3
"""The audit log does not tell of each attempt that finalizing takes."""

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


class FinalizeAudit(unittest.TestCase):
    def test_only_the_last_attempt_is_audited(self):
        with stored.unpacked("48799125") as (servers, _):
            servers.drop_security_options()
            audit = pathlib.Path(servers.path("audit"))
            servers.placement.arguments += ["--audit-log", str(audit)]
            servers.start().wait_led()
            finalize = ["admin", "upgrade", "finalize", "--placement", servers.placement_address]
            cluster.wait_until("it is finalized", lambda: cluster.run(finalize)[0] == 0, 60, 0.2)
            cluster.wait_until("it is audited", lambda: "outcome=ok" in audit.read_text().lower())
            self.assertNotIn("outcome=busy", audit.read_text().lower())


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
