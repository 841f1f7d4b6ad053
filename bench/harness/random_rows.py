"""Loads gigabytes of rows that do not compress, in random order, at little cost to the client.

The first rows are those of `flotilla bench get`, which can therefore read them. Every later write
puts a run of new neighbours behind a random one of those. It stays in one range, yet each write
buffer spans all keys, so the engine compacts as it does for single random rows.
"""
import dataclasses
import itertools
import math
import random
import time
from concurrent.futures import ThreadPoolExecutor

import cluster
import fleet

VALUE_BYTES = 256
RUN_ROWS = 256
RUN_PREFIX = b"kv/%09d/%06x"  # the row that it follows, and its own number
ROW_BYTES = len(RUN_PREFIX % (0, 0)) + 2 + VALUE_BYTES
RUN_BYTES = RUN_ROWS * ROW_BYTES
FIRST_ROWS_PART = 128
WRITERS = 4
DEADLINE_S = 10  # as `flotilla import` has
FAILURES_IN_A_ROW_MAX = 30
STALL_S = 0.5
SAMPLES = 200


def preload(servers: cluster.Cluster, keys: int) -> None:
    """The rows of `flotilla bench get`, in order."""
    fleet.flotilla("bench", "get", "--router", f"127.0.0.1:{servers.nodes[0].port}", "--keys", keys,
                   "--value-bytes", VALUE_BYTES, "--random-values", "--preload-batch", 128,
                   "--clients", 1, "--timeout-ms", 20000, "--count", 1, "--no-verify",
                   timeout_s=120 + keys / 5000)


@dataclasses.dataclass
class Loaded:
    failed_calls: int
    stalled_s: float  # in pauses of more than STALL_S, when no write was acknowledged
    longest_pause_s: float


class RandomRows:
    """The same rows for the same final size. Loading them in key order spares most compactions."""

    def __init__(self, final_bytes: float, in_key_order: bool = False) -> None:
        self.final_runs = math.ceil(final_bytes / RUN_BYTES) if in_key_order else 0
        self.first_rows = math.ceil(final_bytes / ROW_BYTES / FIRST_ROWS_PART)
        self.runs = 0

    def count(self) -> int:
        return self.first_rows + self.runs * RUN_ROWS

    def size_bytes(self) -> int:
        return self.count() * ROW_BYTES

    def _run(self, number: int) -> tuple[bytes, bytes]:
        """The prefix of its keys, and all its values."""
        chance = random.Random(number)
        row = (number * self.first_rows // self.final_runs if self.final_runs
               else chance.randrange(self.first_rows))
        return RUN_PREFIX % (row, number), chance.randbytes(RUN_ROWS * VALUE_BYTES)

    def grow(self, servers: cluster.Cluster, size_bytes: float) -> Loaded:
        """Until there is so much. A write that fails is counted, and repeated."""
        import grpc
        kv, _ = cluster.generated_client(servers.directory)
        # Messages are joined from bytes, because protobuf's objects would take a whole processor.
        blank = bytes(len(RUN_PREFIX % (0, 0)))
        rows = [kv.WriteRequest(operations=[kv.Operation(
            key=blank + b"%02x" % row, put=bytes(VALUE_BYTES))]).SerializeToString()
            for row in range(RUN_ROWS)]
        head = rows[0][:rows[0].index(blank)]
        middles = [row[len(head) + len(blank):-VALUE_BYTES] for row in rows]

        def write(number: int) -> tuple[float, int]:
            prefix, values = self._run(number)
            request = b"".join([head + prefix + middle + values[at:at + VALUE_BYTES]
                                for middle, at in zip(middles, itertools.count(0, VALUE_BYTES))])
            for failures in range(FAILURES_IN_A_ROW_MAX):
                try:
                    send(request, timeout=DEADLINE_S)
                    return time.monotonic(), failures
                except grpc.RpcError as error:
                    reason = error.details()
                    time.sleep(0.1 * failures)
            raise fleet.Failed(f"a write failed {FAILURES_IN_A_ROW_MAX} times: {reason}")

        if self.runs == 0:
            preload(servers, self.first_rows)
        more = max(1, math.ceil((size_bytes - self.size_bytes()) / RUN_BYTES))
        began = time.monotonic()
        with cluster.grpc_channel(f"127.0.0.1:{servers.nodes[0].port}") as channel, \
                ThreadPoolExecutor(WRITERS) as pool:
            send = channel.unary_unary("/flotilla.v1.KeyValue/Write")
            ends, failures = zip(*pool.map(write, range(self.runs, self.runs + more)))
        self.runs += more
        pauses = [end - begin for begin, end in itertools.pairwise([began, *sorted(ends)])]
        return Loaded(sum(failures), sum(pause for pause in pauses if pause > STALL_S), max(pauses))

    def check_sample(self, servers: cluster.Cluster) -> None:
        """Reads some runs back, the last one among them."""
        kv, services = cluster.generated_client(servers.directory)
        with cluster.grpc_channel(servers.router_address) as channel:
            store = services.KeyValueStub(channel)
            for number in [*random.choices(range(self.runs), k=SAMPLES), self.runs - 1]:
                prefix, values = self._run(number)
                request, found = kv.ScanRequest(start=prefix, end=prefix + b"~"), b""
                while True:
                    page = store.Scan(request, timeout=60)
                    found += b"".join(row.value for row in page.rows)
                    if not page.more:
                        break
                    request.page_token = page.next_page_token
                if found != values:
                    raise fleet.Failed(f"the rows under {prefix.decode()} are not as written")
