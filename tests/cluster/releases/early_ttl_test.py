#!/usr/bin/python3
"""Before cluster version 10 only a lone put has a ttl. Its repeat is a replay afterwards too."""

# Takes about 12 s.

import sys
import unittest

import cluster
import zones
from drivers import Driver

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import stored
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

LANGUAGES = "python", "node", "go"  # C had no such put


class EarlyTtl(unittest.TestCase):
    def test_a_repeat_across_the_finalization_is_a_replay(self) -> None:
        with stored.unpacked("1651f303") as (servers, _):
            def run(*words: str) -> tuple[int, str, str]:
                code, out, error = cluster.run([*words, "--router", servers.router_address,
                                                "--timeout-ms", "50000"])
                return code, out, error

            def put_all() -> list[str]:
                """Returns the versions."""
                code, out, error = run("put", "shell", "v", "--ttl", "1h", "--request-id", "shell")
                self.assertEqual(code, 0, error)
                return [out.split()[-1], *(driver.expect(f"expire {name} 3600000 {name}")
                                           for name, driver in drivers.items())]

            servers.drop_security_options()
            servers.start().wait_led()
            drivers = {name: self.enterContext(Driver(name, servers.router_address))
                       for name in LANGUAGES}
            versions = put_all()
            write = "write", "--ttl", "1h", "--put", "row v", "--put", "index v"
            code, _, error = run(*write)
            self.assertEqual(code, 2, error)
            self.assertIn("with a ttl need cluster version 10", error)
            finalize = ["admin", "upgrade", "finalize", "--placement", servers.placement_address]
            cluster.wait_until("it is finalized", lambda: cluster.run(finalize)[0] == 0, 60, 0.2)
            cluster.wait_until("a write takes a ttl", lambda: run(*write)[0] == 0, 60, 0.2)
            self.assertEqual(put_all(), versions)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
