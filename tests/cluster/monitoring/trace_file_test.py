#!/usr/bin/python3
"""--trace-file on real processes: slow requests are there as OTLP JSON, with the times of their log lines."""

import json
import pathlib
import re
import shlex
import time
import unittest

from cluster import Cluster, run, wait_until


def attributes_of(item):
    return {a["key"]: next(iter(a["value"].values())) for a in item["attributes"]}


def traces_in(path):
    """(the resource's attributes, {name: span}) for each line."""
    for line in pathlib.Path(path).read_text().split("\n")[:-1]:
        (of_resource,) = json.loads(line)["resourceSpans"]
        (of_scope,) = of_resource["scopeSpans"]
        yield attributes_of(of_resource["resource"]), {span["name"]: span for span in of_scope["spans"]}


def interval_s(span):
    return int(span["startTimeUnixNano"]) / 1e9, int(span["endTimeUnixNano"]) / 1e9


class TraceFile(unittest.TestCase):
    def check_shape(self, spans, root_name, began_s):
        root = spans[root_name]
        self.assertRegex(root["traceId"], "^[0-9a-f]{32}$")
        self.assertEqual(len({span["spanId"] for span in spans.values()}), len(spans))
        self.assertTrue(began_s < interval_s(root)[0] < interval_s(root)[1] < time.time())
        for span in spans.values():
            self.assertRegex(span["spanId"], "^[0-9a-f]{16}$")
            self.assertEqual(span["traceId"], root["traceId"])
            self.assertEqual(span.get("parentSpanId"), None if span is root else root["spanId"])

    def check_against_the_log(self, process, spans, root_name):
        attributes = attributes_of(spans[root_name])
        line = re.search(f"{root_name} .* call={attributes['call']} .*", process.log()).group()
        logged = dict(word.split("=", 1) for word in shlex.split(line)[1:])
        self.assertLessEqual(attributes.items(), logged.items())
        for name, span in spans.items():
            duration_ns = int(span["endTimeUnixNano"]) - int(span["startTimeUnixNano"])
            self.assertEqual(duration_ns, 1000 * int(logged["total_us" if name == root_name else f"{name}_us"]))

    def test_slow_requests_are_written_with_their_stages(self):
        began_s = time.time()
        c = Cluster(nodes=1, ranges=1, node_options=["--slow-ms", 1], router_options=["--slow-ms", 1])
        expected = ((c.nodes[0], "flotilla-node", "slow_write", "quorum"),
                    (c.router, "flotilla-router", "slow_call", "retry"))
        for process, *_ in expected:
            process.arguments += ["--trace-file", c.path(f"traces/{process.name}")]

        def traced(process, root_name):
            self.assertEqual(run(["put", "secret-key", "v" * 100000, "--router", c.router_address])[0], 0)
            return [trace for trace in traces_in(c.path(f"traces/{process.name}")) if root_name in trace[1]]
        with c:
            for process, service, root_name, stage in expected:
                resource, spans = wait_until("a write takes a millisecond", lambda: traced(process, root_name))[0]
                self.assertEqual((resource["service.name"], resource["process.pid"]), (service, str(process.child.pid)))
                self.assertIn(stage, spans)
                self.check_shape(spans, root_name, began_s)
                self.check_against_the_log(process, spans, root_name)
                if process is c.router:
                    caller = attributes_of(spans[root_name])
                    self.assertEqual(caller["client"], "flotilla put")
                    self.assertEqual(caller.get("user"), "root" if c.secure else None)
                    self.assertRegex(caller["address"], r"^127\.0\.0\.1:\d+$")
                self.assertNotIn("secret", pathlib.Path(c.path(f"traces/{process.name}")).read_text())
            self.assertEqual([process.stop() for process in (c.router, c.nodes[0])], [0, 0])

    def test_a_file_that_cannot_be_written_stops_the_start(self):
        code, _, err = run(["router", "--listen", "127.0.0.1:0", "--trace-file", "/"], 20)
        self.assertNotEqual(code, 0)
        self.assertIn("(--trace-file)", err)


if __name__ == "__main__":
    unittest.main()
