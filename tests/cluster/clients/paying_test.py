#!/usr/bin/python3
"""Holds and idempotency keys through clients/python and clients/node, and both clients against a
server that has neither these nor the line of a lock."""

# Takes about 10 s.

import concurrent.futures
import contextlib
import itertools
import subprocess
import sys
import unittest

import grpc

import cluster

TESTS = f"{cluster.ROOT}/tests/clients"


@contextlib.contextmanager
def older_server(router_address):
    """Yields the address of a proxy that lacks Lock. It ends any call or pipe that carries the
    idempotency key "too-new", as a server does at a field that it does not know."""

    def known(requests, context):
        for request in requests:
            if b"too-new" in request:
                context.abort(grpc.StatusCode.INVALID_ARGUMENT, "an unknown field")
            yield request

    class Proxy(grpc.GenericRpcHandler):
        def service(self, details):
            def forward(requests, context):
                requests, is_pipe = known(requests, context), details.method.endswith("/Pipe")
                first = [] if is_pipe else [next(requests)]
                call = channel.stream_stream(details.method)(itertools.chain(first, requests))
                context.add_callback(call.cancel)
                if is_pipe:  # the shell waits for these headers
                    context.send_initial_metadata(call.initial_metadata())
                with contextlib.suppress(grpc.RpcError):  # the client sees the stream end
                    yield from call

            lacks = details.method.endswith("/Lock")
            return None if lacks else grpc.stream_stream_rpc_method_handler(forward)

    with cluster.grpc_channel(router_address) as channel:
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(16), handlers=[Proxy()],
                             options=[("grpc.http2.max_ping_strikes", 0)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            yield f"127.0.0.1:{port}"
        finally:
            server.stop(0).wait()


class Payments(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="z", secure=False))
        cls.older = cls.enterClassContext(older_server(cls.c.router_address))

    def passes(self, *command):
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=240, check=False,
            env={**cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address,
                 "FLOTILLA_BIN": cluster.BIN, "OLDER_ADDRESS": self.older,
                 "PYTHONPATH": f"{cluster.ROOT}/clients/python"})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_python(self):
        self.passes(sys.executable, "-B", f"{TESTS}/python/payments.py")

    def test_node(self):
        self.passes("node", f"{TESTS}/node/payments.mjs")

    def test_the_shell_takes_a_lock_without_the_line(self):
        self.passes(cluster.BIN, "lock", "shell", "--router", self.older, "true")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
