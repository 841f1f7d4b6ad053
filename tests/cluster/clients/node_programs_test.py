#!/usr/bin/python3
"""The client of clients/node in real programs: bundled, aborted, in crowds, and sent away."""

# Takes about 15 s.
# Only in CI: it needs esbuild.

import pathlib
import subprocess
import sys
import unittest

import cluster
from cluster import wait_until

ROOT = pathlib.Path(cluster.ROOT)
PROGRAM = f"""import {{ Client }} from "{ROOT}/clients/node";
const db = new Client();
db.put("bundled", "1").then(async ({{ version }}) => {{
  const error = await db.get("").catch((each) => each);
  console.log((await db.get("bundled")).version === version, version > 2n ** 53n, error.name);
}}).finally(() => db.close());"""
BANNER = ("import { createRequire } from 'node:module'; "
          "const require = createRequire(import.meta.url);")


class Programs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def output_of(self, *command, text=None):
        done = subprocess.run(
            command, cwd=self.c.directory, input=text, capture_output=True, text=True, timeout=240,
            check=False, env={**cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_calls(self):
        self.output_of("node", ROOT / "tests/clients/node/programs.mjs")

    def test_connections(self):
        self.output_of("node", ROOT / "tests/clients/node/moving.mjs")

    def test_a_ping_needs_a_login_and_no_permission(self):
        with cluster.Cluster(nodes=1, ranges=1, secure=True) as c:
            password = pathlib.Path(c.path("password"))
            password.touch(0o600)
            password.write_text("correct horse")
            c.admin("user", "add", "guest")
            c.admin("user", "password", "guest", "--new-password-file", password)
            program = f"""const {{ Client }} = require("{ROOT}/clients/node");
                const db = new Client("{c.router_address}",
                  {{ certsDir: "{c.path('ca')}", user: "guest", password: process.argv[1] }});
                db.ping().then(() => "served", (error) => error.name).then(console.log)
                  .finally(() => db.close());"""
            wait_until("the guest is served", lambda: self.output_of(
                "node", "-e", program, "correct horse") == "served\n")
            self.assertEqual(self.output_of("node", "-e", program, "wrong"), "Denied\n")

    def test_a_handshake_with_a_frozen_server_does_not_outlive_the_client(self):
        with cluster.Cluster(nodes=1, ranges=1, secure=True) as c:
            program = f"""const {{ Client }} = require("{ROOT}/clients/node");
                const db = new Client("{c.router_address},127.0.0.1:{c.nodes[0].port}");
                db.put("k", "v", {{ timeoutMs: 60000 }}).finally(() => db.close())
                  .then(() => console.log("done"));"""
            c.router.pause()
            self.assertEqual(self.output_of("node", "-e", program), "done\n")
            c.router.resume()

    def test_bundles(self):
        for name, *flags in (("bundle.cjs", "--minify"),
                             ("bundle.mjs", "--format=esm", f"--banner:js={BANNER}")):
            self.output_of("esbuild", "--bundle", "--platform=node", f"--outfile={name}", *flags,
                           text=PROGRAM)
            self.assertEqual(self.output_of("node", name), "true true Invalid\n")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
