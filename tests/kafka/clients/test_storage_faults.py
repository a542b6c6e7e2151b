"""What clients see of a full disk and of a damaged partition."""

import resource
import unittest

from common import create_topic, make_producer, numbered, read_all, send, values_of
from confluent_kafka import KafkaError
from varve_server import Server


class StorageFaults(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server())
        self.address = self.server.address

    def limit_file_size(self, size):
        """varve treats this limit as a full disk."""
        resource.prlimit(self.server.process.pid, resource.RLIMIT_FSIZE,
                         (size, resource.RLIM_INFINITY))

    def test_a_full_disk_is_retried_until_there_is_space(self):
        producer = make_producer(self.address, enable_idempotence=True)
        self.assertEqual(send(producer, "topic", [b"before"]), [])
        self.limit_file_size(200_000)
        large = b"x" * 500_000
        (error,) = send(make_producer(self.address, retries=0), "topic", [large])
        self.assertEqual(error.code(), KafkaError.KAFKA_STORAGE_ERROR)

        producer.produce("topic", large)
        self.assertEqual(producer.flush(0.5), 1)
        self.assertEqual(values_of(read_all(self.address, "topic")), [b"before"])
        self.limit_file_size(resource.RLIM_INFINITY)
        self.assertEqual(send(producer, "topic", [b"after"]), [])
        self.assertEqual(values_of(read_all(self.address, "topic")), [b"before", large, b"after"])

    def test_a_damaged_partition_does_not_stop_the_others(self):
        create_topic(self.address, "topic", 2)
        producer = make_producer(self.address)
        send(producer, "topic", numbered(10), partition=0)
        send(producer, "topic", [b"doomed"], partition=1)
        self.server.stop()
        (folder,) = {path.parent for path in self.server.directory.rglob("*")
                     if path.is_file() and b"doomed" in path.read_bytes()}
        for path in folder.iterdir():
            path.write_bytes(b"\xa5" * path.stat().st_size)
        self.server.start()

        (error,) = send(make_producer(self.address, retries=0), "topic", [b"v"], partition=1)
        self.assertEqual(error.code(), KafkaError.KAFKA_STORAGE_ERROR)
        self.assertEqual(send(producer, "topic", [b"more"], partition=0), [])
        self.assertEqual(values_of(read_all(self.address, "topic")), [*numbered(10), b"more"])


if __name__ == "__main__":
    unittest.main()
