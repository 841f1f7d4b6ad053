#!/usr/bin/python3
"""The own tests of the Python and Node clients, and the programs that the manual prints."""

# Takes about 40 s.
# Only in CI: it needs ten seconds of processor time or more.

import concurrent.futures
import contextlib
import itertools
import pathlib
import re
import subprocess
import sys
import time
import unittest

import cluster

ROOT = pathlib.Path(cluster.ROOT)
PYTHON = [sys.executable, "-B"]
TYPESCRIPT_PAGES = {"manual": "docs/clients.md", "guide": "clients/node/README.md"}


def blocks(page, language):
    return re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.DOTALL)


@contextlib.contextmanager
def slow_server(directory):
    """Yields the address of a stand-in, whose watches catch up in silence for a second. It serves
    leases, and answers no call of a pipe."""
    kv, services = cluster.generated_client(directory, "kv")
    import grpc

    class Slow(services.KeyValueServicer):
        def Watch(self, request, context):
            time.sleep(1)
            yield kv.WatchResponse(events=[kv.Event(key=b"late", version=2)], progress=2)

        def Pipe(self, requests, context):
            for _ in requests:
                pass
            yield kv.PipeResponse()

        def GrantLease(self, request, context):
            return kv.LeaseResponse(lease=kv.Lease(id=1))

        RenewLease = GrantLease

    server = grpc.server(concurrent.futures.ThreadPoolExecutor(16),
                         options=[("grpc.http2.max_ping_strikes", 0)])
    services.add_KeyValueServicer_to_server(Slow(), server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        server.stop(0).wait()


@contextlib.contextmanager
def busy_leader(directory):
    """Yields the address of a stand-in for a node. It answers every put with version 1, and with a
    hint to a second one. That one answers with version 2. It lets a put of "busy" wait for three
    times a client's patience, and says meanwhile that it serves others. If a stall makes it silent,
    a client is right to ask the first one too, which then leaves the answer to the second."""
    kv, services = cluster.generated_client(directory, "kv")
    import grpc

    spoke_at = []  # the second one, since its last quick answer

    def was_silent():
        return any(b - a > 0.4 for a, b in itertools.pairwise([*spoke_at, time.monotonic()]))

    class Node(services.KeyValueServicer):
        def __init__(self, number, hint=None):
            self.number, self.hint = number, hint

        def Pipe(self, requests, context):
            context.send_initial_metadata(
                (("flotilla-cluster", "1"), ("flotilla-node", str(self.number))))
            for call in (call for request in requests for call in request.calls):
                is_busy = call.write.operations[0].key == b"busy"
                if not self.hint:
                    for _ in range(30 if is_busy else 0):
                        yield kv.PipeResponse(serving=True)
                        spoke_at.append(time.monotonic())
                        time.sleep(0.05)
                    if not is_busy:
                        spoke_at[:] = [time.monotonic()]
                elif is_busy and was_silent():
                    continue
                yield kv.PipeResponse(replies=[kv.PipeReply(
                    id=call.id, write=kv.WriteResponse(version=self.number), hint=self.hint)])

    with contextlib.ExitStack() as stack:
        def serve(node):
            server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
            services.add_KeyValueServicer_to_server(node, server)
            port = server.add_insecure_port("127.0.0.1:0")
            server.start()
            stack.callback(lambda: server.stop(0).wait())
            return f"127.0.0.1:{port}"

        yield serve(Node(1, kv.Hint(cluster_id=1, node_id=2, address=serve(Node(2)))))


class Bindings(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(
            cluster.Cluster(nodes=1, ranges=1))
        cls.directory = pathlib.Path(cls.c.directory)
        cls.slow_address = cls.enterClassContext(slow_server(cls.c.directory))
        cls.busy_address = cls.enterClassContext(busy_leader(cls.c.directory))
        (cls.directory / "node_modules").mkdir()
        (cls.directory / "node_modules/flotilla-client").symlink_to(ROOT / "clients/node")

    def run_quietly(self, *command, quiet=True):
        path = f"{self.directory}/generated:{ROOT}/clients/python"
        done = subprocess.run(
            command, cwd=self.directory, capture_output=True, text=True, timeout=240, check=False,
            env={**cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address,
                 "PYTHONPATH": path, "PLACEMENT_ADDRESS": self.c.placement_address,
                 "SLOW_ADDRESS": self.slow_address, "BUSY_ADDRESS": self.busy_address})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertFalse(quiet and done.stderr, done.stderr)
        return done.stdout

    def run_typescript(self, page):
        """The compiler is slow to start, so its first run takes the programs of all pages."""
        if not (self.directory / f"{page}.mjs").exists():
            for name, path in TYPESCRIPT_PAGES.items():
                (self.directory / f"{name}.mts").write_text("".join(blocks(path, "ts")))
            self.run_quietly(ROOT / "clients/node/node_modules/.bin/tsc", "--strict",
                             "--skipLibCheck", "--noEmitOnError", "--module", "node16",
                             "--target", "es2022", *(f"{name}.mts" for name in TYPESCRIPT_PAGES))
        return self.run_quietly("node", f"{page}.mjs")

    def test_python(self):
        self.run_quietly(*PYTHON, ROOT / "tests/clients/python/calls.py", quiet=False)

    def test_node(self):
        self.run_quietly("node", ROOT / "tests/clients/node/calls.mjs", quiet=False)

    def test_the_readme_reserves_once_in_ten_lines(self):
        python, _ = blocks("README.md", "python")
        (typescript,) = blocks("docs/clients.md", "ts")
        for text, suffix in (python, "py"), (typescript, "mts"):
            self.assertEqual(text, (ROOT / f"examples/harbor_point.{suffix}").read_text())
            self.assertLessEqual(text.count("\n"), 10)
        for output in self.run_quietly(*PYTHON, "-c", python), self.run_typescript("manual"):
            self.assertEqual(output, "reserved; the exposure became 250000\n")

    def test_tls_against_a_plaintext_server_is_explained(self):
        certs = self.c.path("slip")
        self.c.cert("create-ca", ca="slip-ca")
        self.c.cert("create-client", "root", "--certs-dir", certs, ca="slip-ca")
        python = f"""import flotilla
try:
    flotilla.Client("{self.slow_address}", certs_dir="{certs}", timeout=3).get("k")
except flotilla.Unavailable as error:
    print(error)"""
        javascript = f"""import {{ Client }} from "flotilla-client";
const db = new Client("{self.slow_address}", {{ certsDir: "{certs}", timeoutMs: 3000 }});
await db.get("k").catch((error) => console.log(String(error))).finally(() => db.close());"""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            runs = (pool.submit(self.run_quietly, *PYTHON, "-c", python, quiet=False),
                    pool.submit(self.run_quietly, "node", "--input-type=module", "-e", javascript))
        for run in runs:
            self.assertIn("the server does not use TLS", run.result())

    def test_the_guides_run(self):
        *blocking, for_asyncio = blocks("clients/python/README.md", "python")
        self.assertIn("ada", self.run_quietly(*PYTHON, "-c", "".join(blocking)))
        self.assertIn("100", self.run_quietly(*PYTHON, "-c", for_asyncio))
        self.assertIn("ada", self.run_typescript("guide"))

    def test_the_package_has_the_present_protos_and_hides_no_generated_stubs(self):
        for name in "kv", "auth", "ledger":
            messages, _ = cluster.generated_client(self.c.directory, name)
            packaged = self.run_quietly(*PYTHON, "-c", f"""if True:
                from flotilla.v1 import {name}_pb2 as messages, {name}_pb2_grpc
                assert "clients/python" in messages.__file__
                print(messages.DESCRIPTOR.serialized_pb.hex())""")
            self.assertTrue(bytes.fromhex(packaged) == messages.DESCRIPTOR.serialized_pb,
                            "a proto has changed; run ./dev clients --generate")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
