"""One broker on loopback, with those rules of Apache Kafka that librdkafka's mock lacks.

- A partition accepts any sequence number from a producer that it does not know.
- The topic's size limit applies to a whole batch.
- A request for a missing topic creates it, unless the client forbids that.

It offers SCRAM and PLAIN, and refuses every login.
"""
import io
import itertools
import json
import socketserver
import struct
import threading
import time

from kafka_mock import NOT_LEADER, PRODUCE, TOO_LARGE

FETCH, METADATA, JOIN_GROUP, HANDSHAKE, API_VERSIONS, NEW_PRODUCER, LOGIN = 1, 3, 11, 17, 18, 22, 36
UNKNOWN_TOPIC, OUT_OF_ORDER, LOGIN_REFUSED = 3, 45, 58
# librdkafka infers the record format from FETCH, and support for SASL from JOIN_GROUP.
VERSIONS = [(PRODUCE, 3, 3), (FETCH, 4, 4), (METADATA, 4, 4), (JOIN_GROUP, 0, 0), (HANDSHAKE, 0, 1),
            (API_VERSIONS, 0, 3), (NEW_PRODUCER, 0, 0), (LOGIN, 0, 0)]
TOPIC = "changes"
PRODUCER_OFFSET = 43  # in a batch


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


class Fields(io.BytesIO):
    def unpack(self, layout):
        return struct.unpack(layout, self.read(struct.calcsize(layout)))

    def skip_string(self):
        self.read(max(0, *self.unpack(">h")))

    def varint(self):
        digits = self.read(1)
        while digits[-1] & 128:
            digits += self.read(1)
        zigzag = sum((digit & 127) << 7 * i for i, digit in enumerate(digits))
        return (zigzag >> 1) ^ -(zigzag & 1)

    def record_value(self):
        record = Fields(self.read(self.varint()))
        for _ in "attributes", "timestamp", "offset":
            record.varint()
        record.read(record.varint())  # the key
        return record.read(record.varint())


class Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        try:
            while size := int.from_bytes(self.rfile.read(4)):
                body = self.rfile.read(size)
                if len(body) < size:
                    return
                request = Fields(body)
                kind, _, correlation = request.unpack(">hhi")
                request.skip_string()
                with self.server.lock:
                    reply = self.server.answer(kind, request)
                self.wfile.write(struct.pack(">ii", len(reply) + 4, correlation) + reply)
        except ConnectionError:
            pass  # a failed producer does not wait for its replies


class Broker(socketserver.ThreadingTCPServer):
    """The messages of all the topic's partitions are in `lines`, and share their offsets."""
    daemon_threads = True

    def __init__(self, host="127.0.0.1"):
        super().__init__((host, 0), Connection)
        self.url = f"kafka://{host}:{self.server_address[1]}/{TOPIC}"
        self.advertised, self.has_topic = self.server_address, True
        self.cluster_id, self.limit, self.partitions = "first", 1 << 20, 1
        self.stumbles_at = None  # the batch, from 1, that it refuses while it forgets all producers
        self.lines, self.next_sequences = [], {}
        self.batches, self.producers = itertools.count(1), itertools.count(1)
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, args=[0.05]).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def answer(self, kind, request):
        if kind == API_VERSIONS:
            rows = b"".join(struct.pack(">hhhx", *row) for row in VERSIONS)
            return struct.pack(">hb", 0, len(VERSIONS) + 1) + rows + bytes(5)
        if kind == METADATA:
            asked = request.read()
            self.has_topic |= string(TOPIC) in asked and asked[-1] == 1
            return bytes(4) + self.metadata()
        if kind == NEW_PRODUCER:
            return struct.pack(">ihqh", 0, 0, next(self.producers), 0)
        if kind == HANDSHAKE:
            return struct.pack(">hi", 0, 2) + string("SCRAM-SHA-512") + string("PLAIN")
        if kind == LOGIN:
            return struct.pack(">h", LOGIN_REFUSED) + string("invalid credentials") + bytes(4)
        assert kind == PRODUCE, kind
        request.skip_string()
        request.unpack(">hii")  # acks, timeout, count of topics
        request.skip_string()
        _, partition, _ = request.unpack(">iii")  # count of partitions, partition, size
        offset = len(self.lines)
        error = self.append(partition, request.read())
        return (struct.pack(">i", 1) + string(TOPIC)
                + struct.pack(">iihqqi", 1, partition, error, offset, -1, 0))

    def metadata(self):
        host, port = self.advertised
        one = broker_id = struct.pack(">i", 1)
        broker = broker_id + string(host) + struct.pack(">ih", port, -1)
        holders = broker_id + 2 * (one + broker_id)  # leader, replicas, those in sync
        topic = bytes(2) + string(TOPIC) + struct.pack(">xi", self.partitions)
        topic += b"".join(struct.pack(">hi", 0, i) + holders for i in range(self.partitions))
        if not self.has_topic:
            topic = struct.pack(">h", UNKNOWN_TOPIC) + string(TOPIC) + bytes(5)
        return one + broker + string(self.cluster_id) + broker_id + one + topic

    def append(self, partition, batch):
        if next(self.batches) == self.stumbles_at:
            self.next_sequences.clear()
            time.sleep(0.1)  # a slow refusal, so that the next batch is under way
            return NOT_LEADER
        if len(batch) > self.limit:
            return TOO_LARGE
        fields = Fields(batch[PRODUCER_OFFSET:])
        producer, epoch, sequence, count = fields.unpack(">qhii")
        if self.next_sequences.get((partition, producer, epoch), sequence) != sequence:
            return OUT_OF_ORDER
        self.next_sequences[partition, producer, epoch] = sequence + count
        self.lines += [json.loads(fields.record_value()) for _ in range(count)]
        return 0
