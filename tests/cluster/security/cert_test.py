#!/usr/bin/python3
"""`flotilla cert` on files, held against the openssl tool in both directions."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster


def openssl(line, check=True):
    done = subprocess.run(["openssl", *line.split()], capture_output=True, text=True, check=False)
    assert done.returncode == 0 or not check, done.stderr
    return done.stdout + done.stderr


def foreign_ca(directory):
    os.mkdir(directory, 0o700)
    openssl(f"req -x509 -newkey rsa:2048 -noenc -subj /CN=Elsewhere -days 400 "
            f"-keyout {directory}/ca.key -out {directory}/ca.crt")


def foreign_certificate(ca, directory, names):
    """As docs/reference/security.md has it."""
    os.makedirs(directory, 0o700, exist_ok=True)
    shutil.copy(f"{ca}/ca.crt", directory)
    openssl(f"req -x509 -CA {ca}/ca.crt -CAkey {ca}/ca.key -days 365 -subj /CN=any -noenc "
            f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -addext basicConstraints=CA:FALSE "
            f"-addext subjectAltName={names} -keyout {directory}/tls.key -out {directory}/tls.crt")


class Cert(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.enterContext(tempfile.TemporaryDirectory(prefix="flotilla-cert-test-")))
        self.cert("create-ca --ca-dir ca")

    def cert(self, line, expected=0):
        code, out, err = cluster.run(["cert", *line.split()])
        self.assertEqual(code, expected, out + err)
        return out + err

    def show(self, path):
        return json.loads(self.cert(f"show {path} --json"))

    def test_openssl_verifies_ours(self):
        self.cert("create-node node:db1 --ca-dir ca --certs-dir a/db1 --hosts db1.example,192.0.2.1")
        self.cert("create-client ada --ca-dir ca --certs-dir ada --lifetime-s 600")
        verify = "verify -x509_strict -CAfile ada/ca.crt -purpose"
        openssl(f"{verify} sslserver -verify_hostname db1.example -verify_ip 192.0.2.1 a/db1/tls.crt")
        openssl(f"{verify} sslclient a/db1/tls.crt ada/tls.crt")
        self.assertIn("purpose", openssl(f"{verify} sslserver ada/tls.crt", check=False))
        self.assertIn("CA:FALSE", openssl("x509 -in ada/tls.crt -noout -text"))
        self.assertLessEqual(self.show("ada")["not_after_s"], time.time() + 600)
        for path in "ca", "ca/ca.key", "a/db1", "a/db1/tls.key":
            self.assertEqual(os.stat(path).st_mode & 0o077, 0, path)

    def test_revocations_at_once_all_count(self):
        self.cert("create-client ada --ca-dir ca --certs-dir ada")
        self.assertEqual(self.show("ada")["state"], "current")
        with ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda which: self.cert(f"revoke {which} --ca-dir ca"),
                          ["ada", "ada/tls.crt", "01", "02", "0a:ff", "ff"]))
        self.assertEqual(openssl("crl -in ca/ca.crl -noout -text").count("Serial Number"), 5)
        self.assertIn("certificate revoked", openssl(
            "verify -CAfile ca/ca.crt -crl_check -CRLfile ca/ca.crl ada/tls.crt", check=False))
        shutil.copy("ca/ca.crl", "ada")
        self.assertEqual(self.show("ada")["state"], "revoked")

    def test_mistakes_destroy_nothing(self):
        self.cert("create-client ada --ca-dir ca --certs-dir ada")
        self.cert("create-ca --ca-dir other")
        def files():
            return {path: path.read_bytes() for path in pathlib.Path().glob("*/*")}
        before = files()
        for line, code, text in [
                ("create-ca --ca-dir ca", 1, "already"),
                ("create-client bob --ca-dir ca --certs-dir ada", 1, "belongs to user:ada"),
                ("create-client ada --ca-dir other --certs-dir ada", 2, "another authority"),
                ("create-node user:root --ca-dir ca --certs-dir x", 2, "must be placement"),
                ("create-node router --ca-dir ca --certs-dir x --hosts a,URI:placement:", 2, "DNS name"),
                ("create-node router --ca-dir none --certs-dir x", 1, "create-ca"),
                ("revoke ada --ca-dir other", 1, "another authority"),
                ("revoke bob --ca-dir ca", 2, "not a serial number")]:
            self.assertIn(text, self.cert(line, code))
        os.chmod("ca/ca.key", 0o644)
        self.assertIn("chmod 600", self.cert("revoke ada --ca-dir ca", 2))
        self.assertEqual(files(), before)

    def test_exactly_one_uri_names_the_principal(self):
        for names, principal in [("URI:spiffe://a/b,URI:node:3,DNS:router", "node:3"),
                                 ("URI:user:ada,URI:user:root", "anonymous"),
                                 ("DNS:placement", "anonymous")]:
            foreign_certificate("ca", "x", names)
            shown = self.show("x")
            self.assertEqual(shown["principal"], principal)
            self.assertEqual(f"serial={shown['serial']}\n", openssl("x509 -in x/tls.crt -noout -serial"))

    def test_a_cluster_on_certificates_made_elsewhere(self):
        foreign_ca("pki")
        c = cluster.Cluster(nodes=1, ranges=1, secure=True)
        for name, uri in ("placement", "placement:"), ("router", "router:"), ("node1", "node:1"), ("root", "user:root"):
            foreign_certificate("pki", c.certs(name), f"URI:{uri}")
        self.cert("create-client root --ca-dir pki --certs-dir ours")
        with c:
            for certs in c.certs("root"), "ours":
                code, _, err = cluster.run(["put", "k", "v", "--router", c.router_address, "--certs-dir", certs])
                self.assertEqual(code, 0, err)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
