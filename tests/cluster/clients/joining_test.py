#!/usr/bin/python3
"""The clients and the load generator send concurrent transfers through a pipe, if they may."""

# Takes about 20 s.
# Only in CI: it starts many programs.

import asyncio
import concurrent.futures
import contextlib
import itertools
import subprocess
import sys
import unittest
from collections.abc import Iterator
from typing import Any

import grpc

import cluster
from go_programs import go_program
from lock_wait import locked
from metrics import Growth

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

PAYERS = {"python": [sys.executable, "-B", f"{cluster.ROOT}/tests/clients/python/payers.py"],
          "node": ["node", f"{cluster.ROOT}/tests/clients/node/payers.mjs"],
          "go": [str(go_program("tests/clients/go/payers"))]}
PROGRAMS = (*PAYERS, "bench")
LEGS = {"bank": -1, "ada": 1}
numbers = itertools.count()


class Relay(grpc.GenericRpcHandler):  # type: ignore[misc]
    """A proxy with one habit. "older": it drops the header that lists methods. "mute": it holds a
    pipe's headers back. "refusing": it takes no pipe. "cutting": it ends the first pipe that has
    answers with a final code, in their place."""

    def __init__(self, channel: Any, habit: str) -> None:
        self.channel, self.habit = channel, habit
        self.pipes = self.piped = self.cuts = 0

    def service(self, details: Any) -> Any:
        def forward(request: bytes, context: Any) -> Any:
            try:
                return self.channel.unary_unary(details.method)(request, timeout=120)
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata())
                return context.abort(error.code(), error.details())

        if details.method.endswith("/Pipe"):
            return grpc.stream_stream_rpc_method_handler(self.pipe)
        return grpc.unary_unary_rpc_method_handler(forward)

    def counted(self, requests: Iterator[bytes]) -> Iterator[bytes]:
        with contextlib.suppress(grpc.RpcError):  # the client has left
            for request in requests:
                self.piped += request.count(b"/flotilla.v1.Ledger/")
                yield request

    def pipe(self, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        self.pipes += 1
        if self.habit == "refusing":
            context.abort(grpc.StatusCode.UNIMPLEMENTED, "no streams here")
        call = self.channel.stream_stream("/flotilla.v1.KeyValue/Pipe")(self.counted(requests))
        if not context.add_callback(call.cancel):
            call.cancel()
        if self.habit != "mute":
            dropped = "flotilla-methods" if self.habit == "older" else ""
            context.send_initial_metadata(
                [header for header in call.initial_metadata() if header.key != dropped])
        with contextlib.suppress(grpc.RpcError):  # the client sees the stream end
            for answer in call:
                if self.habit == "cutting" and self.piped > 0 and self.cuts == 0:
                    self.cuts += 1
                    context.abort(grpc.StatusCode.INVALID_ARGUMENT, "about another call")
                yield answer


class Joining(unittest.TestCase):
    servers: Any
    db: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=120))

    @contextlib.contextmanager
    def relay(self, habit: str) -> Iterator[tuple[str, Relay]]:
        with cluster.grpc_channel(self.servers.router_address) as channel:
            relay = Relay(channel, habit)
            server = grpc.server(concurrent.futures.ThreadPoolExecutor(24), handlers=[relay],
                                 options=[("grpc.http2.max_ping_strikes", 0)])
            port = server.add_insecure_port("127.0.0.1:0")
            server.start()
            try:
                yield f"127.0.0.1:{port}", relay
            finally:
                server.stop(0).wait()

    def new_ledger(self) -> str:
        name = f"books-{next(numbers)}"
        self.db.ledger(name).open("bank", "EUR", floor=None)
        self.db.ledger(name).open("ada", "EUR")
        return name

    def bench(self, address: str, callers: int, rounds: int, *words: str) -> None:
        code, _, errors = cluster.run(
            ["bench", "payments", "--form", "transfer", "--router", address, "--accounts", 8,
             "--clients", callers, "--in-flight", 1, "--connections", 1, "--duration-s", 0,
             "--count", callers * rounds, "--timeout-ms", 60000, "--settle-s", 120, *words], 300)
        self.assertEqual(code, 0, errors)
        self.assertIn(f"verified {callers * rounds} payments", errors)

    def pay(self, program: str, address: str, callers: int, rounds: int) -> None:
        if program == "bench":
            self.bench(address, callers, rounds)
            return
        name = self.new_ledger()
        subprocess.run([*PAYERS[program], name, str(callers), str(rounds)], check=True, timeout=240,
                       env={**cluster.environment(), "FLOTILLA_ROUTER": address,
                            "PYTHONPATH": f"{cluster.ROOT}/clients/python"})
        bank = self.db.ledger(name).account("bank")
        self.assertEqual((bank.posted, bank.held), (-callers * rounds, 0))

    def test_64_callers_make_few_calls(self) -> None:
        for program in PROGRAMS:
            with self.subTest(program):
                calls = Growth("rpc_server_calls_total", self.servers.router)
                self.pay(program, self.servers.router_address, 64, 20)
                self.assertLessEqual(calls.so_far(), 0.1 * 64 * 20)

    def test_the_load_generator_can_send_single_calls(self) -> None:
        calls = Growth("rpc_server_calls_total", self.servers.router)
        self.bench(self.servers.router_address, 8, 25, "--unary")
        self.assertGreaterEqual(calls.so_far(), 8 * 25)

    def test_a_lone_caller_opens_no_pipe(self) -> None:
        for program in PAYERS:
            with self.subTest(program), self.relay("mute") as (address, relay):
                self.pay(program, address, 1, 2)
                self.assertEqual(relay.pipes, 0)

    def test_calls_go_alone_unless_the_server_lists_their_method(self) -> None:
        cases = [("older", "bench"), *itertools.product(("older", "mute", "refusing"), PAYERS)]
        for habit, program in cases:
            with self.subTest(program, habit=habit), self.relay(habit) as (address, relay):
                self.pay(program, address, 4, 3)
                self.assertGreater(relay.pipes, 0)
                self.assertEqual(relay.piped, 0)

    def test_the_end_of_a_pipe_is_no_answer(self) -> None:
        for program in PROGRAMS:
            with self.subTest(program), self.relay("cutting") as (address, relay):
                self.pay(program, address, 4, 10)
                self.assertEqual(relay.cuts, 1)

    def test_one_that_waits_or_is_cancelled_delays_no_other(self) -> None:
        async def scene(name: str) -> None:
            async with flotilla.AsyncClient(self.servers.router_address, timeout=120) as db:
                books = db.ledger(name)
                await asyncio.gather(*(books.transfer(f"early-{i}", LEGS) for i in range(8)))
                with locked(self.servers.router_address, "order"):
                    waiting, cancelled = (asyncio.ensure_future(
                        books.transfer(id, LEGS, also=[flotilla.put("order", id)])) for id in "wc")
                    await books.transfer("beside", LEGS)
                    cancelled.cancel()
                    await books.transfer("later", LEGS)
                    self.assertFalse(waiting.done())
                self.assertEqual((await waiting).id, "w")

        asyncio.run(scene(self.new_ledger()))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
