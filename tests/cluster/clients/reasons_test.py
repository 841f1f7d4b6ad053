#!/usr/bin/python3
"""Servers send reasons, and clients go by them instead of the text."""

# Takes about 5 s.

import concurrent.futures
import sys
import time
import unittest

import grpc

from cluster import Cluster, need_binary, wait_until
from drivers import DRIVERS, ROOT, Driver

sys.path.insert(0, str(ROOT / "clients/python"))
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

Code = grpc.StatusCode
REASON, PAUSE = "flotilla-reason", "flotilla-retry-after-us"
RELEASED = "overloaded; this attempt changed nothing; retry with the same request id"
REWORDED = "too much to do"


class Clients(unittest.TestCase):
    """A scripted server fails the first attempt, and ends the call by rejecting the second. The
    client then says whether the first may have written."""

    def setUp(self):
        self.arrivals = []
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [
            grpc.method_handlers_generic_handler("flotilla.v1.KeyValue", {
                "ReserveHold": grpc.unary_unary_rpc_method_handler(self.unary),
                "Pipe": grpc.stream_stream_rpc_method_handler(
                    self.pipe, kv.PipeRequest.FromString, kv.PipeResponse.SerializeToString)})],
            options=[("grpc.http2.max_ping_strikes", 0)])
        address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(server.stop, None)
        self.drivers = [self.enterContext(Driver(language, address)) for language in DRIVERS]

    def next_failure(self):
        self.arrivals.append(time.monotonic())
        return self.failure if len(self.arrivals) == 1 else (Code.INVALID_ARGUMENT, "enough", {})

    def unary(self, _, context):
        code, text, trailers = self.next_failure()
        context.set_trailing_metadata(tuple(trailers.items()))
        context.abort(code, text)

    def pipe(self, requests, context):
        context.send_initial_metadata((("flotilla-protocol", "2"),))
        for call in (call for request in requests for call in request.calls):
            code, text, fields = self.next_failure()
            yield kv.PipeResponse(
                replies=[kv.PipeReply(id=call.id, code=code.value[0], text=text, **fields)])

    def expect(self, command, outcome, *failure, pause_s=0):
        for driver in self.drivers:
            with self.subTest(language=driver.language, failure=failure):
                self.failure, self.arrivals = failure, []
                driver.expect(command, outcome)
                first, second = self.arrivals
                self.assertGreaterEqual(second - first, pause_s)

    def test_a_unary_call(self):
        for outcome, text, trailers in [
                ("not-done", REWORDED, {REASON: "NOT_WRITTEN"}),
                ("not-done", REWORDED, {REASON: "NOT_WRITTEN", PAUSE: "soon"}),
                ("unknown", REWORDED, {}),
                ("unknown", RELEASED, {REASON: "OTHER"}),
                ("unknown", RELEASED, {REASON: "OF_A_LATER_RELEASE"})]:
            self.expect("hold k 1000", outcome, Code.UNAVAILABLE, text, trailers)
        self.expect("hold k 1000", "not-done", Code.RESOURCE_EXHAUSTED, REWORDED,
                    {REASON: "NOT_WRITTEN", PAUSE: "310000"}, pause_s=0.3)

    def test_a_call_in_a_pipe(self):
        self.expect("put k v", "unknown", Code.UNKNOWN, RELEASED, {"reason": kv.REASON_OTHER})
        self.expect("put k v", "unknown", Code.UNKNOWN, RELEASED, {"reason": 99})
        self.expect("put k v", "not-done", Code.RESOURCE_EXHAUSTED, REWORDED,
                    {"reason": kv.REASON_NOT_WRITTEN, "retry_after_us": 310000}, pause_s=0.3)


class Servers(unittest.TestCase):
    def reason(self, method, request):
        try:
            self.channel.unary_unary(method)(request.SerializeToString(), timeout=60)
        except grpc.RpcError as error:
            return dict(error.trailing_metadata())[REASON]
        return None

    def test_a_router_names_its_reasons(self):
        c = self.enterContext(Cluster(nodes=1, ranges=1, secure=False, node_options=[
            "--retention-s", 1, "--testing-short-retention"]))
        self.channel = self.enterContext(grpc.insecure_channel(c.router_address))
        get, put = "/flotilla.v1.KeyValue/Get", "/flotilla.v1.KeyValue/Put"
        future = kv.GetRequest(key=b"k", at=1 << 62)
        self.assertEqual(self.reason(get, future), "FUTURE")
        self.assertEqual(self.reason(put, kv.PutRequest(key=b"k" * 5000)), "NOT_WRITTEN")
        self.assertEqual(self.reason("/etcdserverpb.KV/Range", future), "WRONG_PORT")
        pipe = self.channel.stream_stream("/flotilla.v1.KeyValue/Pipe")
        answer, = pipe(iter([kv.PipeRequest(calls=[kv.PipeCall(get=future)]).SerializeToString()]))
        self.assertEqual(kv.PipeResponse.FromString(answer).replies[0].reason, kv.REASON_FUTURE)
        wait_until("the history is gone", lambda: not self.reason(put, kv.PutRequest(key=b"k"))
                   and self.reason(get, kv.GetRequest(key=b"k", at=1)) == "COMPACTED")


if __name__ == "__main__":
    need_binary()
    unittest.main(verbosity=2)
