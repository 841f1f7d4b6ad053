#!/usr/bin/python3
"""Installs each client outside the checkout, and runs its example. Called by ./dev clients."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import cluster

ROOT = pathlib.Path(cluster.ROOT)
PACKAGES = ROOT / "build/clients"
GIT_URL = f"git+{ROOT.as_uri()}"
RESERVED = "reserved; the exposure became 250000\n"


class Install(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for example in ROOT.glob("examples/harbor_point.*"):
            shutil.copy(example, self.directory)

    def output_of(self, *command, **variables):
        return subprocess.check_output(command, cwd=self.directory, text=True, timeout=600, env={
            **cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address, "PYTHONPATH": "",
            **variables})

    def check_python(self, package):
        self.output_of(sys.executable, "-m", "venv", "--system-site-packages", "venv")
        self.output_of("venv/bin/pip", "install", "--no-index", "--no-build-isolation", package)
        self.assertIn("Requires: h2, protobuf\n",
                      self.output_of("venv/bin/pip", "show", "flotilla-client"))
        self.assertEqual(self.output_of("venv/bin/python", "harbor_point.py"), RESERVED)
        self.output_of("venv/bin/python", "-m", "mypy", "--strict", "harbor_point.py")

    def check_node(self, package, install=("npm", "install", "--no-audit")):
        (self.directory / "package.json").write_text("{}")
        self.output_of(*install, package, "typescript@5")
        self.output_of("npx", "tsc", "--strict", "--module", "nodenext", "harbor_point.mts")
        self.assertEqual(self.output_of("node", "harbor_point.mjs"), RESERVED)

    def test_the_wheel(self):
        self.check_python(*PACKAGES.glob("*.whl"))

    def test_python_from_git(self):
        self.check_python(f"{GIT_URL}#subdirectory=clients/python")

    def test_the_tarball(self):
        self.check_node(*PACKAGES.glob("*.tgz"))

    def test_node_from_git(self):
        self.check_node(f"{GIT_URL}#path:clients/node", ("npx", "--yes", "pnpm@9", "add"))

    def test_node_from_git_with_a_pnpm_that_asks_before_it_builds(self):
        self.check_node(f"{GIT_URL}#path:clients/node", (
            "npx", "--yes", "pnpm@12", "add", f"--allow-build=flotilla-client@{GIT_URL}",
            "--allow-build=!protobufjs"))

    def test_go(self):
        (self.directory / "src").mkdir()
        self.output_of("protoc", f"-I{ROOT}/rpc/proto", "--go_out=plugins=grpc:src",
                       "flotilla/v1/kv.proto")
        go = {"GO111MODULE": "off", "CGO_ENABLED": "0",
              "GOPATH": f"{self.directory}:/usr/share/gocode"}
        self.output_of("go", "vet", "harbor_point.go", **go)
        self.assertEqual(self.output_of("go", "run", "harbor_point.go", "-router",
                                        self.c.router_address, **go), RESERVED)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
