#!/usr/bin/python3
"""The C, Python, Node and Go clients give nothing to a server that their ca.crl revokes."""

# Takes about 20 s.

import json
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import cluster
from certificates import address_of, distribute
from cluster import wait_until
from drivers import DRIVERS, ROOT, Driver, each

sys.path.insert(0, str(ROOT / "clients/python"))
from flotilla._revocations import parse_lists  # noqa: E402

NEW_KEY = "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"
PASSWORD = "correct horse"
# It prints the number of revoked certificates in each text.
NODE_PARSER = f"""
const {{ parseLists }} = require("{ROOT}/clients/node/dist/revocations.js");
const texts = JSON.parse(require("fs").readFileSync(0));
console.log(JSON.stringify(texts.map((text) => parseLists(text).size)));"""


def openssl(*arguments, **options):
    return subprocess.run(["openssl", *arguments], check=True, text=True, capture_output=True,
                          **options).stdout


def list_of(authority, *serials):
    """As another PKI may write it: of version 1, and out of date."""
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "index").write_text("".join(
            f"R\t400101000000Z\t200101000000Z\t{serial}\tunknown\t/CN={serial}\n"
            for serial in serials))
        pathlib.Path(folder, "config").write_text("[own]\ndatabase=index\ndefault_md=sha256\n")
        return openssl("ca", "-gencrl", "-config", "config", "-name", "own",
                       "-cert", authority / "ca.crt", "-keyfile", authority / "ca.key",
                       "-crl_lastupdate", "200101000000Z", "-crl_nextupdate", "200102000000Z",
                       cwd=folder)


class Revocation(unittest.TestCase):
    """The router's certificate has the serial 0B, from an intermediate authority with the serial
    0A. No server gets a list, so the router goes on serving."""

    @classmethod
    def setUpClass(cls):
        cls.c = c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=True))
        cls.root, cls.middle = pathlib.Path(c.path("root")), pathlib.Path(c.path("middle"))
        cls.root.mkdir()
        cls.middle.mkdir()
        openssl("req", "-x509", *NEW_KEY, "-subj", "/CN=Root", "-keyout", "ca.key",
                "-out", "ca.crt", cwd=cls.root)
        distribute(c, "ca.crt", "ca", "root")
        openssl("req", "-x509", "-CA", cls.root / "ca.crt", "-CAkey", cls.root / "ca.key", *NEW_KEY,
                "-subj", "/O=Zoë/CN=Middle", "-utf8", "-set_serial", "0x0A",
                "-keyout", "ca.key", "-out", "ca.crt", cwd=cls.middle)
        c.router.kill()
        own = pathlib.Path(c.certs(c.router.name))
        leaf = openssl("req", "-x509", "-CA", "ca.crt", "-CAkey", "ca.key", *NEW_KEY,
                       "-subj", "/CN=router", "-set_serial", "0x0B", "-keyout", own / "tls.key",
                       "-addext", "basicConstraints=CA:FALSE",
                       "-addext", "subjectAltName=URI:router:,IP:127.0.0.1", cwd=cls.middle)
        (own / "tls.crt").write_text(leaf + (cls.middle / "ca.crt").read_text())
        c.router.start()
        password = pathlib.Path(c.path("password"))
        password.touch(0o600)
        password.write_text(PASSWORD)
        c.admin("user", "password", "root", "--new-password-file", password)
        wait_until("the router knows the password", lambda: cluster.run(
            ["get", "k", "--router", c.router_address, "--user", "root",
             "--password-file", password])[0] in (0, 1), 60)

    def setUp(self):
        self.certs = pathlib.Path(shutil.copytree(self.c.certs("root"), self.c.path(self.id())))

    def put_lists(self, *lists):
        (self.certs / "fresh").write_text("".join(lists))
        (self.certs / "fresh").rename(self.certs / "ca.crl")

    def drivers(self, addresses, timeout_ms, user="", password="", languages=DRIVERS):
        return [self.enterContext(Driver(language, addresses, timeout_ms,
                                         (self.certs, user, password)))
                for language in languages]

    def wait_refused(self, drivers, why):
        """A call's time may be over before it has a connection, and so before it knows why."""
        def is_refused(driver):
            answer = driver.ask("put secret 1")
            self.assertRegex(answer, "^not-done")
            return why in answer

        each(lambda driver: wait_until(f"{driver.language} tells why",
                                       lambda: is_refused(driver), 60), drivers)

    def test_a_revoked_server_gets_no_password_and_no_data(self):
        with (self.certs / "ca.crt").open("a") as authorities:
            authorities.write((self.middle / "ca.crt").read_text())
        self.put_lists(list_of(self.root, "01"), list_of(self.middle, "02", "0B"))
        self.wait_refused(self.drivers(self.c.router_address, 1000), "revoked")
        # C logs in while it connects, so its driver would not start.
        self.wait_refused(self.drivers(self.c.router_address, 1000, "root", PASSWORD,
                                       DRIVERS.keys() - {"c"}), "revoked")
        both = f"{self.c.router_address},{address_of(self.c.nodes[0])}"
        each(lambda driver: driver.expect("put k 1"), self.drivers(both, 30000))

    def test_an_open_connection_ends_when_its_authority_is_revoked(self):
        self.put_lists(list_of(self.root, "0B"))  # another authority's certificate
        drivers = self.drivers(self.c.router_address, 1000)
        each(lambda driver: wait_until(f"{driver.language} is served",
                                       lambda: driver.ask("put k 1").startswith("ok"), 60), drivers)
        self.put_lists(list_of(self.root, "0A"))
        each(lambda driver: wait_until(f"{driver.language} has hung up",
                                       lambda: "revoked" in driver.ask("get k"), 60), drivers)
        self.wait_refused(drivers, "revoked")

    def test_the_first_call_after_a_rest_heeds_a_new_list(self):
        """The C library runs only during its calls."""
        calls = "hold rested/{} 60000", "put rested/{} 1"
        drivers = self.drivers(self.c.router_address, 2000, languages=["c"] * len(calls))
        each(lambda driver, call: wait_until(
            "it is served", lambda: driver.ask(call.format(1))[:2] == "ok", 60), drivers, calls)
        self.put_lists(list_of(self.root, "0A"))
        time.sleep(1.1)  # the files are due to be read again
        each(lambda driver, call: driver.ask(call.format(2)), drivers, calls)
        with Driver("c", self.c.router_address) as trusting:
            self.assertEqual(trusting.ask("get rested/2"), "ok")

    def test_an_unreadable_list_stops_new_connections(self):
        """C refuses to start with one."""
        drivers = self.drivers(self.c.router_address, 1000, languages=DRIVERS.keys() - {"c"})
        self.put_lists(list_of(self.root, "01"), list_of(self.root, "0A")[:-40])
        self.wait_refused(drivers, "ca.crl is unreadable")

    def test_our_own_parsers_find_every_serial(self):
        draw, sizes = random.Random(1), [0, 1, 3, 3000]
        serials = [[f"{draw.randrange(0x10, 0x100):X}{draw.randbytes(draw.randrange(4, 19)).hex()}"
                    for _ in range(size)] for size in sizes]
        texts = [list_of(self.middle, *some) for some in serials]
        for text, some in zip(texts, serials):
            self.assertEqual({serial for _, serial in parse_lists(text.encode())},
                             {int(serial, 16) for serial in some})
        self.assertEqual(json.loads(subprocess.check_output(
            ["node", "-e", NODE_PARSER], text=True, input=json.dumps(texts))), sizes)

    def test_our_own_parsers_survive_their_corpus_and_a_short_run_of_their_fuzzer(self):
        with tempfile.TemporaryDirectory() as grown:
            subprocess.run([ROOT / "tests/fuzz/fuzz_client_lists.py", "-seed=1", "-runs=2000",
                            f"-artifact_prefix={grown}/", grown,
                            ROOT / "tests/fuzz/corpus/client_lists"],
                           check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
