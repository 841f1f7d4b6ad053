#!/usr/bin/python3
"""A ledger needs cluster version 8, and says so until the upgrade is finalized. So do the console's
views of data, and erasures."""

# Takes about 9 s.

import sys
import unittest

import cluster
import http_port
import zones
from ledger_rows import prove

sys.path += [f"{cluster.ROOT}/tests/releases", f"{cluster.ROOT}/clients/python"]
try:
    import flotilla
    import stored
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

LEGS = {"world": -1, "ada": 1}


class EarlyLedger(unittest.TestCase):
    def test_it_waits_for_the_finalization(self) -> None:
        with stored.unpacked("72be4605") as (servers, _):
            servers.drop_security_options()
            servers.placement.arguments += http_port.LISTEN
            servers.start().wait_led()
            db = self.enterContext(flotilla.Client(servers.router_address, timeout=60,
                                                   certs_dir=servers.certs("root")))
            shop = db.ledger("shop")
            for call in (lambda: shop.open("ada", "EUR"), lambda: shop.transfer("fund", LEGS),
                         lambda: shop.batch([flotilla.NewTransfer("fund", LEGS)]),
                         lambda: shop.look_up("fund")):
                self.assertRaisesRegex(flotilla.Invalid, "cluster version 8.*finalize", call)
            self.assertEqual(list(db.scan("@ledger:")), [])

            def keys() -> http_port.Answer:
                return http_port.get(servers.placement, "/api/v1/keys", servers.certs("root"))
            self.assertRegex(keys().text, "cluster version 8.*finalize")
            code, _, err = cluster.run(["admin", "erase", "--prefix", "ada/",
                                        "--placement", servers.placement_address])
            self.assertEqual(code, 1)
            self.assertRegex(err, "cluster version 8.*finalize")
            finalize = ["admin", "upgrade", "finalize", "--placement", servers.placement_address]
            cluster.wait_until("it is finalized", lambda: cluster.run(finalize)[0] == 0, 60, 0.2)

            def fund() -> bool:
                try:
                    shop.open("world", "EUR", floor=None)
                    shop.open("ada", "EUR")
                    return not shop.transfer("fund", LEGS).replayed
                except flotilla.Invalid:  # a server has yet to hear of it
                    return False
            cluster.wait_until("the ledger is served", fund)
            cluster.wait_until("the console shows data", lambda: keys().status == 200, 60, 0.2)
            prove(servers, "shop")


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
