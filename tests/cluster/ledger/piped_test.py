#!/usr/bin/python3
"""A transfer that comes through a pipe is served as one that comes alone."""

# Takes about 8 s.

import asyncio
import itertools
import json
import pathlib
import queue
import sys
import unittest
from collections.abc import Iterator
from typing import Any

import grpc

import cluster
from lock_wait import locked
from metrics import Growth, metric

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla.v1 import kv_pb2 as kv, ledger_pb2 as pb  # noqa: E402

LEDGER = "/flotilla.v1.Ledger/"
TRANSFER = LEDGER + "Transfer"
INVALID, DENIED, BUSY = 3, 7, 8  # gRPC's codes
CLIENT_CALLS_MAX = 7168
PASSWORD = "correct horse battery"


def transfer(id: str, ledger: str = "shop", credit: str = "1", key: bytes = b"") -> bytes:
    legs = [pb.Leg(account="bank", amount="-1"), pb.Leg(account="ada", amount=credit)]
    operations = [kv.Operation(key=key, put=b"")] if key else []
    new = pb.NewTransfer(id=id, legs=legs, operations=operations)
    return bytes(pb.TransferRequest(ledger=ledger, transfer=new).SerializeToString())


class Pipe:
    def __init__(self, channel: Any) -> None:
        self.ids = itertools.count()
        self.unsent: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        self.stream = channel.stream_stream("/flotilla.v1.KeyValue/Pipe")(
            iter(self.unsent.get, None), timeout=120)
        self.replies: Iterator[Any] = (reply for message in self.stream
                                       for reply in kv.PipeResponse.FromString(message).replies)

    def send(self, *requests: bytes, method: str = TRANSFER, timeout_us: int = 60_000_000) -> None:
        calls = [kv.PipeCall(id=next(self.ids), timeout_us=timeout_us,
                             unary=kv.UnaryCall(method=method, request=request))
                 for request in requests]
        self.unsent.put(kv.PipeRequest(calls=calls).SerializeToString())

    def ask(self, request: bytes, **options: Any) -> Any:
        self.send(request, **options)
        return next(self.replies)

    def close(self) -> None:
        self.stream.cancel()
        self.unsent.put(None)


class Piped(unittest.TestCase):
    servers: Any

    @classmethod
    def setUpClass(cls) -> None:
        c = cls.servers = cluster.Cluster(nodes=1, ranges=1, secure=True)
        c.router.arguments += ["--audit-log", c.path("audit")]
        cls.enterClassContext(c)
        c.issue("till", "user:till")
        for words in ("user add till", "role add till", "user grant till till",
                      "role grant till write order", "role grant till ledger @ledger:shop/"):
            c.admin(*words.split())
        with cluster.grpc_channel(c.router_address) as root:
            for account in "bank", "ada", "bob":
                request = pb.OpenAccountRequest(ledger="shop", id=account, currency="EUR",
                                                floor="none")
                root.unary_unary(LEDGER + "OpenAccount")(request.SerializeToString(), timeout=60)

    def setUp(self) -> None:
        self.channel = self.enterContext(
            cluster.grpc_channel(self.servers.router_address, certs=self.servers.certs("till")))
        cluster.wait_until("the till may pay", lambda: self.alone(transfer("first"))[0] == 0)
        self.pipe = Pipe(self.channel)
        self.addCleanup(self.pipe.close)
        self.node = f"127.0.0.1:{self.servers.nodes[0].port}"

    def alone(self, request: bytes) -> tuple[int, str, bytes]:
        try:
            return 0, "", self.channel.unary_unary(TRANSFER)(request, timeout=60)
        except grpc.RpcError as error:
            return error.code().value[0], error.details(), b""

    def refusals(self) -> list[tuple[str, str, str]]:
        lines = pathlib.Path(self.servers.path("audit")).read_text().split("\n")[:-1]
        return [(each["principal"], each["action"], each["address"])
                for each in map(json.loads, lines) if each["kind"] == "refusal"]

    def test_answers_are_the_same(self) -> None:
        made = pb.TransferResponse.FromString(self.pipe.ask(transfer("new")).unary)
        self.assertEqual((made.result, made.transfer.user), (pb.LEDGER_RESULT_DONE, "till"))
        for code, request in ((0, transfer("new")), (INVALID, transfer("odd", credit="2")),
                              (INVALID, transfer("odd", credit="\\ü\n")), (INVALID, b"\xff"),
                              (INVALID, transfer("newer") + b"\x78\x01"), (INVALID, b""),
                              (DENIED, transfer("foreign", ledger="bank")),
                              (DENIED, transfer("beyond", key=b"secret"))):
            with self.subTest(request):
                reply = self.pipe.ask(request)
                self.assertEqual((reply.code, reply.text, reply.unary), self.alone(request))
                self.assertEqual(reply.code, code)
        cluster.wait_until("four denials are audited alike",
                           lambda: len(last := self.refusals()[-4:]) == 4 and len(set(last)) == 1)
        self.assertEqual(self.refusals()[-1][:2], ("user:till", TRANSFER))

    def test_only_listed_methods_are_taken(self) -> None:
        listed = dict(self.pipe.stream.initial_metadata())["flotilla-methods"]
        self.assertEqual(listed.split(","), [TRANSFER, LEDGER + "VoidTransfer"])
        for method in "", listed, TRANSFER[:-1], TRANSFER + "Batch", "/flotilla.v1.KeyValue/Pipe":
            self.assertIn("call this method directly", self.pipe.ask(b"", method=method).text)

    def test_a_call_ends_at_its_own_deadline(self) -> None:
        with locked(self.node, "order-1"):
            self.pipe.send(transfer("patient", key=b"order-1"))
            late = self.pipe.ask(transfer("late", key=b"order-1"), timeout_us=200_000)
        patient = next(self.pipe.replies)
        self.assertEqual((late.id, patient.code), (1, 0), patient.text)
        self.assertNotIn(late.code, (0, INVALID, DENIED))

    def test_the_users_rate_limit_holds(self) -> None:
        def refusal() -> Any:
            reply = self.pipe.ask(transfer("first"), timeout_us=200_000)
            return reply.code == BUSY and reply

        self.servers.admin("user", "limit", "till", "--requests-per-s", "1")
        self.addCleanup(self.servers.admin, "user", "limit", "till")
        reply = cluster.wait_until("a transfer is over the limit", refusal)
        self.assertIn("this user is over its limit", reply.text)
        self.assertGreater(reply.retry_after_us, 0)

    def test_a_client_pays_on_when_its_token_ends(self) -> None:
        c, ids = self.servers, itertools.count()
        pathlib.Path(c.path("password")).touch(0o600)
        pathlib.Path(c.path("password")).write_text(PASSWORD)

        def end_tokens() -> None:
            c.admin("user", "password", "till", "--new-password-file", c.path("password"))

        async def pay_until_a_pipe_opens(books: Any) -> None:
            pipes = Growth("rpc_server_streams_total", c.router)
            while pipes.so_far() == 0:
                await asyncio.gather(*(books.transfer(f"paid-{next(ids)}", {"bank": -1, "bob": 1})
                                       for _ in range(8)))

        async def scene() -> None:
            async with flotilla.AsyncClient(c.router_address, certs_dir=c.certs("till"),
                                            user="till", password=PASSWORD, timeout=120) as db:
                books = db.ledger("shop")
                await pay_until_a_pipe_opens(books)
                end_tokens()
                await pay_until_a_pipe_opens(books)
                self.assertEqual((await books.account("bob")).posted, next(ids))

        self.pipe.stream.initial_metadata()  # so that this pipe is counted already
        end_tokens()
        asyncio.run(asyncio.wait_for(scene(), 120))

    def test_calls_count_against_the_servers_bound(self) -> None:
        self.servers.nodes[0].pause()
        try:
            self.pipe.send(*[transfer("first")] * (CLIENT_CALLS_MAX + 1))
            reply = next(self.pipe.replies)
            self.servers.router.kill()  # which spares the node the work
        finally:
            self.servers.nodes[0].resume()
        self.servers.router.start()
        self.assertEqual((reply.id, reply.code, reply.reason),
                         (CLIENT_CALLS_MAX, BUSY, kv.REASON_NOT_WRITTEN), reply.text)

    def test_a_call_may_outlive_its_pipe_and_its_server(self) -> None:
        router = self.servers.router
        with locked(self.node, "order-2"):
            self.pipe.send(transfer("waits", key=b"order-2"), transfer("passes"))
            self.assertEqual(next(self.pipe.replies).id, 1)
            self.pipe.close()
            self.assertEqual(metric(router, "rpc_server_calls_open"), 2)  # with this question
            self.assertEqual(router.stop(), 0)
        router.start()


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
