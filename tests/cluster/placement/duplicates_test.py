#!/usr/bin/python3
"""A command's request reaches placement again after a later command, and changes nothing."""

import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

import cluster
import placement_control
from cluster import Cluster, need_binary, run

try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")

PATIENCE_S = 60


class Recorder:
    """A proxy before placement, which keeps the requests that it has passed on."""

    def __init__(self, target: str) -> None:
        self.channel = cluster.grpc_channel(target)
        self.requests: list[tuple[str, bytes]] = []
        self.instead_of_answer: Callable[[], object] | None = None  # to the next call of Admin
        self.address = f"127.0.0.1:{cluster.free_port()}"
        self.server = grpc.server(ThreadPoolExecutor(2), handlers=[self])
        self.server.add_insecure_port(self.address)
        self.server.start()

    def send(self, method: str, request: bytes) -> bytes:
        return bytes(self.channel.unary_unary(method)(request, PATIENCE_S, wait_for_ready=True))

    def service(self, details: Any) -> Any:
        def forward(request: bytes, context: Any) -> bytes:
            self.requests.append((details.method, request))
            try:
                answer = self.send(details.method, request)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())
            if self.instead_of_answer and details.method.endswith("/Admin"):
                action, self.instead_of_answer = self.instead_of_answer, None
                action()
                context.abort(grpc.StatusCode.UNAVAILABLE, "the answer is lost")
            return answer
        return grpc.unary_unary_rpc_method_handler(forward)

    def close(self) -> None:
        self.server.stop(None).wait()
        self.channel.close()


class Duplicates(unittest.TestCase):
    def setUp(self) -> None:
        self.servers = self.enterContext(Cluster(nodes=1, ranges=1, secure=False))
        self.proxy = Recorder(self.servers.placement_address)
        self.addCleanup(self.proxy.close)

    def through_proxy(self, command: str) -> None:
        addresses = f"{self.proxy.address},{self.servers.placement_address}"
        code, _, err = run(["admin", *command.split(), "--placement", addresses])
        self.assertEqual(code, 0, err)

    def state(self) -> list[object]:
        admin = self.servers.admin
        values = {each["key"]: each["value"] for each in admin("settings", "get")["settings"]}
        return [values, admin("user", "list"),
                [hold["name"] for hold in admin("holds", "list")["holds"]]]

    def acquire_hold(self) -> None:
        request = placement_control.request(placement_control.ACQUIRE, "feed/orders")
        self.proxy.send("/flotilla.v1.Placement/Control", request)

    def test_late_requests_undo_nothing_even_after_a_crash(self) -> None:
        for first, later in [("settings set moves 7", "settings set moves 8"),
                             ("user add ada", "user remove ada"),
                             ("members transfer-leader --member 1", "settings set keep-lead 0")]:
            self.through_proxy(first)
            self.servers.admin(*later.split())
        self.acquire_hold()
        self.through_proxy("holds drop feed/orders --yes")
        self.acquire_hold()
        self.servers.placement.kill()
        self.servers.placement.start()
        before = self.state()
        self.assertLessEqual({"Admin", "Control", "TransferLead"},
                             {method.split("/")[-1] for method, _ in self.proxy.requests})
        for method, request in self.proxy.requests:
            self.proxy.send(method, request)
        self.assertEqual(self.state(), before)

    def test_a_retry_after_a_lost_answer_undoes_nothing(self) -> None:
        before = self.state()
        self.proxy.instead_of_answer = lambda: self.servers.admin("user", "remove", "ada")
        self.through_proxy("user add ada --timeout-ms 60000")
        self.assertEqual(self.state(), before)


if __name__ == "__main__":
    need_binary()
    unittest.main()
