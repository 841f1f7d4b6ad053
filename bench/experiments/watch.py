#!/usr/bin/python3
"""What do watches cost, and how soon do they hear of a write?

Measures the time from a put to its event beside transactions, next to etcd's; the processor time of
a put beside 10,000 idle watches; the lag of progress over idle ranges; ordered watches over 1, 16
and 256 ranges; and what stalled-clients measures. Takes a few minutes."""

import argparse
import contextlib
import multiprocessing
import os
import random
import statistics
import sys
import tempfile
import time
from multiprocessing.connection import Connection
from typing import Any, Callable, Iterator

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import measure  # noqa: E402
import stalled_clients  # noqa: E402
import systems  # noqa: E402
from experiment import positive, say  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

WATCH_METHOD = "/flotilla.v1.KeyValue/Watch"
VALUE_BYTES = 256
PAUSE_S = 0.005  # between an event and the next put
TRANSACTIONS_PER_S = 50
LOAD_KEYS = 100_000  # of `flotilla bench put`, which names them kv/000000000 and so on
WATCHES_PER_CONNECTION = 1000
IDLE_COST_MAX = 1.2
PROGRESS_LAG_MS_MAX = 200.0
PROGRESS_SAMPLES = 20  # in a round
QUIET_S = 1.0  # after which an idle range has gone quiet
STREAM_S_MAX = 1800  # no stream outlives this, so a lost event ends the run


def field(number: int, content: bytes) -> bytes:
    """A protobuf field of bytes, or of a message."""
    length, rest = b"", len(content)
    while rest > 127:
        length += bytes([rest & 127 | 128])
        rest >>= 7
    return bytes([number << 3 | 2]) + length + bytes([rest]) + content


def connect(port: int) -> Any:
    """A channel that shares its connection with no other."""
    return cluster.grpc_channel(f"127.0.0.1:{port}", [("grpc.use_local_subchannel_pool", 1)])


class Client:
    """One connection, which sends and receives encoded messages. Both systems are measured by this
    same code. Their puts have the key in field 1 and the value in field 2."""

    def __init__(self, port: int, put_method: str):
        self.channel = connect(port)
        self.put = self.channel.unary_unary(put_method)

    def close(self) -> None:
        self.channel.close()

    def put_to_event_ms(self, stream: Any, key: bytes, count: int) -> float:
        """The median time from sending a put until the stream has its value."""
        delays = []
        for _ in range(count):
            value = os.urandom(VALUE_BYTES)
            request = field(1, key) + field(2, value)
            began = time.perf_counter()
            put = self.put.future(request, timeout=30)
            while value not in next(stream):
                pass
            delays.append((time.perf_counter() - began) * 1000)
            put.result()
            time.sleep(PAUSE_S)
        return statistics.median(delays)


class EtcdClient(Client):
    def __init__(self, port: int):
        super().__init__(port, "/etcdserverpb.KV/Put")

    def watch(self, start: bytes, end: bytes) -> Any:
        """Its first message says that it has begun."""
        create = field(1, field(1, start) + field(2, end))
        method = self.channel.stream_stream("/etcdserverpb.Watch/Watch")
        return method(iter([create]), timeout=STREAM_S_MAX)


class FlotillaClient(Client):
    def __init__(self, port: int, messages: Any):
        super().__init__(port, "/flotilla.v1.KeyValue/Put")
        self.kv = messages

    def watch(self, start: bytes, end: bytes, **options: bool) -> Any:
        """Its first message says that it has begun."""
        request = self.kv.WatchRequest(intervals=[self.kv.Interval(start=start, end=end)],
                                       **options)
        method = self.channel.unary_stream(WATCH_METHOD)
        return method(request.SerializeToString(), timeout=STREAM_S_MAX)

    def write(self, operations: list[Any]) -> int:
        """Returns the version."""
        request = self.kv.WriteRequest(request_id=os.urandom(16), operations=operations)
        method = self.channel.unary_unary("/flotilla.v1.KeyValue/Write")
        answer = self.kv.WriteResponse.FromString(method(request.SerializeToString(), timeout=30))
        assert answer.version, answer
        return int(answer.version)

    def now(self, key: bytes) -> int:
        """A new timestamp of the oracle, by a snapshot read of the key."""
        request = self.kv.GetRequest(key=key, mode=self.kv.READ_MODE_SNAPSHOT)
        method = self.channel.unary_unary("/flotilla.v1.KeyValue/Get")
        answer = self.kv.GetResponse.FromString(method(request.SerializeToString(), timeout=30))
        return int(answer.as_of)

    def progress_lag_ms(self, stream: Any, unwatched_key: bytes) -> float:
        """From a moment of chance until the stream's progress has reached that moment."""
        time.sleep(random.uniform(0, PROGRESS_LAG_MS_MAX / 1000))
        now, began = self.now(unwatched_key), time.perf_counter()
        while self.kv.WatchResponse.FromString(next(stream)).progress < now:
            pass
        return (time.perf_counter() - began) * 1000

    def fill(self, keys: list[bytes]) -> None:
        for first in range(0, len(keys), 1000):
            self.write([self.kv.Operation(key=key, put=os.urandom(VALUE_BYTES))
                        for key in keys[first:first + 1000]])


class Run:
    def __init__(self, options: argparse.Namespace, directory: str):
        self.options, self.directory = options, directory
        self.rounds = range(options.rounds)
        self.kv = cluster.generated_client(directory)[0]

    def system(self, kind: Any, cuts: str = "") -> Any:
        return systems.started(kind, self.directory, cuts)

    def client(self, port: int) -> "contextlib.closing[FlotillaClient]":
        return contextlib.closing(FlotillaClient(port, self.kv))


def begun(stream: Any) -> Any:
    next(stream)
    return stream


@contextlib.contextmanager
def transactions(system: Any) -> Iterator[None]:
    """Writes of two keys, one in each range, none of them watched."""
    load = system.cluster.bench("put", "--keys", LOAD_KEYS, "--pair-distance", LOAD_KEYS // 2,
                                "--random-values", "--rate", TRANSACTIONS_PER_S, "--clients", 1,
                                "--duration-s", STREAM_S_MAX, "--no-verify")
    try:
        system.cluster.wait_written(50_000)
        yield
        assert load.running(), load.tail()
    finally:
        load.kill()


def put_to_event(run: Run) -> list[Figure]:
    """Each client talks to the leader. Flotilla's watch covers many keys, in a range that takes
    part in transactions; etcd has nothing else to do."""
    keys = [b"a/%09d" % i for i in range(run.options.watched_keys)]
    pairs = []
    with contextlib.ExitStack() as stack:
        etcd = stack.enter_context(run.system(systems.Etcd))
        own = stack.enter_context(
            run.system(systems.Flotilla, systems.cuts("put", 2, keys=LOAD_KEYS)))
        etcd_port = etcd.client_ports()[etcd.members.index(etcd.leader())]
        etcd_client = stack.enter_context(contextlib.closing(EtcdClient(etcd_port)))
        client = stack.enter_context(run.client(own.leader("a/").port))
        client.fill(keys)
        etcd_stream = begun(etcd_client.watch(b"a/", b"a0"))
        stream = begun(client.watch(b"a/", b"a0"))
        for _ in run.rounds:
            etcd_ms = etcd_client.put_to_event_ms(etcd_stream, keys[0], run.options.puts)
            with transactions(own):
                own_ms = client.put_to_event_ms(stream, keys[0], run.options.puts)
            say(f"put to event: {own_ms:.2f} ms, etcd {etcd_ms:.2f} ms")
            pairs.append((own_ms, etcd_ms))
    own_ms, etcd_ms, ratio = medians(pairs)
    return [Figure("put_to_event", "put to event beside transactions, against etcd's when quiet",
                   ratio, at_most(1), f"{own_ms:.2f} ms against {etcd_ms:.2f}",
                   {"ratio": ratio, "ms": own_ms, "etcd_ms": etcd_ms})]


def medians(pairs: list[tuple[float, float]]) -> tuple[float, float, float]:
    """Of the first figures, of the second ones, and of their ratios."""
    return (statistics.median(a for a, _ in pairs), statistics.median(b for _, b in pairs),
            statistics.median(a / b for a, b in pairs))


def hold_watches(connections: list[tuple[int, list[bytes]]], parent: Connection) -> None:
    """Sends each port its encoded requests. Tells the parent how many of the watches have ended:
    when all have begun, and then whenever it asks."""
    channels, streams = [], list[Any]()
    for port, requests in connections:
        channels.append(connect(port))
        method = channels[-1].unary_stream(WATCH_METHOD)
        streams += map(begun, [method(request, timeout=STREAM_S_MAX) for request in requests])
    with contextlib.suppress(EOFError, BrokenPipeError):
        while True:
            parent.send(sum(not stream.is_active() for stream in streams))
            parent.recv()
    os._exit(1)  # the parent has died


@contextlib.contextmanager
def held_idle_watches(run: Run, system: Any) -> Iterator[None]:
    """Each is a stream of its own, on a key that lies between those of the load. They are spread
    over the nodes and the router. A process of their own holds them, and is killed in the end:
    Python's Channel.close waits for every stream, without a deadline."""
    ports = [*system.client_ports(), system.cluster.router.port]
    count = run.options.idle_watches
    keys = [b"kv/%09d+" % (i * LOAD_KEYS // count) for i in range(count)]
    requests = [run.kv.WatchRequest(intervals=[run.kv.Interval(start=key, end=key + b"\0")])
                .SerializeToString() for key in keys]
    connections = [(ports[number % len(ports)], requests[first:first + WATCHES_PER_CONNECTION])
                   for number, first in enumerate(range(0, count, WATCHES_PER_CONNECTION))]
    context = multiprocessing.get_context("spawn")  # gRPC does not survive a fork
    near, far = context.Pipe()
    holder = context.Process(target=hold_watches, args=(connections, far))
    holder.start()
    try:
        far.close()
        near.recv()
        yield
        near.send(None)
        ended = near.recv()
        assert ended == 0, f"{ended} watches ended during the run"
    finally:
        holder.kill()
        holder.join()


def put_cost_us(run: Run, system: Any) -> float:
    """Processor time of all servers for one pipelined put."""
    options = ["--keys", LOAD_KEYS, "--random-values", "--no-verify", "--no-spread", "--clients", 4,
               "--in-flight", 256, "--warm-up-s", 1, "--duration-s", run.options.seconds]
    figures = measure.run_load(system, "put", options, run.options.seconds + 60)
    return float(figures["server_cpu_us"])


def idle_watches(run: Run) -> list[Figure]:
    """Two clusters of one range take turns, so that the watches stay open and grow old."""
    pairs = []
    with contextlib.ExitStack() as stack:
        watched = stack.enter_context(run.system(systems.Flotilla))
        plain = stack.enter_context(run.system(systems.Flotilla))
        stack.enter_context(held_idle_watches(run, watched))
        for _ in run.rounds:
            none_us = put_cost_us(run, plain)
            with_us = put_cost_us(run, watched)
            say(f"a put: {with_us:.1f} us with idle watches, {none_us:.1f} us with none")
            pairs.append((with_us, none_us))
    with_us, none_us, ratio = medians(pairs)
    return [Figure("idle_watches",
                   f"a put's cost with {run.options.idle_watches:,} idle watches against none",
                   ratio, at_most(IDLE_COST_MAX), f"{with_us:.1f} µs against {none_us:.1f}",
                   {"ratio": ratio, "us": with_us, "none_us": none_us})]


@contextlib.contextmanager
def idle_ranges(run: Run, count: int) -> Iterator[FlotillaClient]:
    """A cluster with so many ranges in [o/, p), and one behind them."""
    cuts = ",".join([*(f"o/{i:05}" for i in range(1, count)), "p"])
    with run.system(systems.Flotilla, cuts) as system:
        with run.client(system.leader("o/").port) as client:
            time.sleep(QUIET_S)
            yield client


def ordered(run: Run) -> list[Figure]:
    """The puts go to the first range. An ordered watch must hear from all the others before it
    tells of one; a plain watch of the same keys need not."""
    rows = []
    for count in run.options.ranges:
        pairs = []
        with idle_ranges(run, count) as client:
            for _ in run.rounds:
                delays = []
                for in_order in (True, False):
                    stream = begun(client.watch(b"o/", b"p", ordered=in_order))
                    delays.append(client.put_to_event_ms(stream, b"o/", run.options.puts))
                    stream.cancel()
                say(f"{count} ranges: {delays[0]:.2f} ms ordered, {delays[1]:.2f} ms plain")
                pairs.append((delays[0], delays[1]))
        ordered_ms, plain_ms, ratio = medians(pairs)
        rows.append(Figure(f"ordered_{count}",
                           f"put to event, ordered against plain; ranges watched: {count}",
                           ratio, remark=f"{ordered_ms:.2f} ms against {plain_ms:.2f}",
                           details={"ratio": ratio, "ms": ordered_ms, "plain_ms": plain_ms}))
    return rows


def progress(run: Run) -> list[Figure]:
    count, longest = max(run.options.ranges), []
    with idle_ranges(run, count) as client:
        stream = begun(client.watch(b"o/", b"p"))
        time.sleep(QUIET_S)
        for _ in run.rounds:
            longest.append(max(client.progress_lag_ms(stream, b"p")
                               for _ in range(PROGRESS_SAMPLES)))
            say(f"progress trails by {longest[-1]:.0f} ms at most")
    lag_ms = statistics.median(longest)
    return [Figure("progress", f"longest lag of progress over {count} idle ranges, ms", lag_ms,
                   at_most(PROGRESS_LAG_MS_MAX), details={"ms": lag_ms})]


def stalled(run: Run) -> list[Figure]:
    setting = stalled_clients.Setting(watchers=run.options.stalled_watchers,
                                      scans=run.options.scans)
    return stalled_clients.measure(setting, run.directory).judged()


GROUPS: dict[str, Callable[[Run], list[Figure]]] = {
    "stalled": stalled,
    "event": put_to_event, "idle": idle_watches, "progress": progress, "ordered": ordered}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench watch", description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--groups", nargs="+", choices=GROUPS, default=list(GROUPS), help="of rows")
    parser.add_argument("--rounds", type=positive, default=3, help="of each measurement")
    parser.add_argument("--puts", type=positive, default=200, help="that are timed in a round")
    parser.add_argument("--watched-keys", type=positive, default=100_000,
                        help="beside transactions")
    parser.add_argument("--idle-watches", type=positive, default=10_000, help="beside the load")
    parser.add_argument("--ranges", type=positive, nargs="+", default=[1, 16, 256],
                        help="of ordered watches; progress is measured over the most")
    parser.add_argument("--stalled-watchers", type=positive, default=4000, help="that do not read")
    parser.add_argument("--scans", type=positive, default=600, help="at once, beside those")
    parser.add_argument("--seconds", type=positive, default=16,
                        help="of the load in a round; an idle watch is renewed once in 16")
    parser.add_argument("--directory", type=systems.disk_directory, default=f"{ROOT}/build",
                        help="for the data")
    return parser.parse_args()


def main() -> int:
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # children run other programs at once
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="watch-", dir=options.directory) as directory:
        run = Run(options, directory)
        rows = [row for name in options.groups for row in GROUPS[name](run)]
    return report(rows)


if __name__ == "__main__":
    experiment.run(main)
