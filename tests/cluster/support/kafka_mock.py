"""librdkafka's mock cluster, inside this process and on loopback. kcat reads it."""
import ctypes
import json
import subprocess

PRODUCE = 0
NOT_LEADER, TIMED_OUT, TOO_LARGE, NOT_ENOUGH_REPLICAS, DISCONNECT = 6, 7, 10, 19, -195
PARTITIONS = 3


class KafkaMock:
    def __init__(self):
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        self.client = ctypes.c_void_p(library.rd_kafka_new(0, None, None, ctypes.c_size_t(0)))
        self.cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(self.client, 1))
        self.brokers = library.rd_kafka_mock_cluster_bootstraps(self.cluster).decode()

    def close(self):
        self.library.rd_kafka_mock_cluster_destroy(self.cluster)
        self.library.rd_kafka_destroy(self.client)

    def create(self, topic):
        """Returns its URL."""
        assert self.library.rd_kafka_mock_topic_create(
            self.cluster, topic.encode(), PARTITIONS, 1) == 0
        return f"kafka://{self.brokers}/{topic}"

    def fail_next_writes(self, *codes):
        self.library.rd_kafka_mock_push_request_errors_array(
            self.cluster, PRODUCE, ctypes.c_size_t(len(codes)), (ctypes.c_int * len(codes))(*codes))

    def read(self, topic):
        """For each partition, its messages as (key, JSON value)."""
        output = subprocess.check_output(
            ["kcat", "-F", "/dev/null", "-C", "-b", self.brokers, "-t", topic, "-o", "beginning",
             "-e", "-q", "-J", "-X", "fetch.wait.max.ms=10"], timeout=60)
        partitions = [[] for _ in range(PARTITIONS)]
        for message in map(json.loads, output.splitlines()):
            partitions[message["partition"]].append(
                (message["key"], json.loads(message["payload"])))
        return partitions
