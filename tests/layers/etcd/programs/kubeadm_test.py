#!/usr/bin/python3
"""kubeadm's preflight accepts the gateways as an external etcd, with and without TLS.

kubeadm cannot run that check alone, and the others judge the machine. So it makes a dry run, in a
network of its own and without a PATH, and only that check's findings count."""

import http.server
import json
import os
import subprocess
import sys
import threading
import unittest

import cluster
import etcd_stores

KUBEADM = etcd_stores.conda_program("kubernetes", "kubeadm")
ISOLATED = ["unshare", "--map-root-user", "--net", "sh", "-c",
            'ip link set lo up && exec "$@"', "-"]


def findings(directory, **external):
    """What the preflight has against the external etcd."""
    version = subprocess.check_output([KUBEADM, "version", "-o", "short"], text=True).strip()
    config = directory / "kubeadm.yaml"
    config.write_text("\n---\n".join(
        json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", **part}) for part in (
            # kubeadm refuses to advertise a loopback address. Nothing connects to this one.
            {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": "203.0.113.1"},
             "nodeRegistration": {"name": "localhost", "criSocket": f"unix://{directory}/absent"}},
            {"kind": "ClusterConfiguration", "kubernetesVersion": version,
             "certificatesDir": str(directory), "etcd": {"external": external}})))
    done = subprocess.run(
        [KUBEADM, "init", "phase", "preflight", "--dry-run", "--config", config,
         "--ignore-preflight-errors=all"], capture_output=True, text=True, timeout=300, check=False,
        env={"PATH": "", "KUBEADM_INIT_DRYRUN_DIR": str(directory)})
    assert done.returncode == 0, done.stderr
    return [line.strip() for line in done.stderr.splitlines() if "WARNING ExternalEtcd" in line]


class AncientEtcd(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"etcdserver": "2.0.0", "etcdcluster": "2.0.0"}')


class Preflight(unittest.TestCase):
    def test_plaintext(self):
        with etcd_stores.start([]) as store:
            with http.server.HTTPServer(("127.0.0.1", 0), AncientEtcd) as control:
                threading.Thread(target=control.serve_forever, daemon=True).start()
                found = findings(store.directory,
                                 endpoints=[f"http://127.0.0.1:{control.server_port}"])
                control.shutdown()
            self.assertIn("Current version: 2.0.0", "".join(found), "the check does not run")
            found = findings(store.directory, endpoints=[f"http://{at}" for at in store.endpoints])
            if not store.flotilla:  # Debian's etcd answers, but is too old for kubeadm
                found = [line for line in found if "Current version: 3." not in line]
            self.assertEqual(found, [])

    def test_client_certificate(self):
        with etcd_stores.start([], secure=True) as store:
            if not store.flotilla:
                self.skipTest("etcd's members run without TLS")
            certs = store.flotilla.certs("root")
            self.assertEqual([], findings(
                store.directory, endpoints=[f"https://{at}" for at in store.endpoints],
                caFile=f"{certs}/ca.crt", certFile=f"{certs}/tls.crt", keyFile=f"{certs}/tls.key"))


if __name__ == "__main__":
    if not KUBEADM:
        cluster.skip("kubeadm is not installed; ./dev etcd-test fetches it with micromamba")
    if not os.environ.get("KUBEADM_TEST_ISOLATED"):
        if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
            cluster.skip("a network namespace cannot be made here (iproute2, unshare)")
        os.execvpe(ISOLATED[0], [*ISOLATED, sys.executable, *sys.argv],
                   os.environ | {"KUBEADM_TEST_ISOLATED": "1"})
    unittest.main()
