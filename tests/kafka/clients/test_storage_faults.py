"""What clients see of a full disk and of a damaged partition."""

import json
import resource
import unittest

from common import create_topic, make_producer, numbered, read_all, send, values_of
from confluent_kafka import KafkaError
from varve_server import Server, wait_until


class StorageFaults(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server())
        self.address = self.server.address

    def test_a_full_disk_is_retried_until_there_is_space(self):
        producer = make_producer(self.address, enable_idempotence=True)
        self.assertEqual(send(producer, "topic", [b"before"]), [])
        self.server.limit_file_size(200_000)
        large = b"x" * 500_000
        (error,) = send(make_producer(self.address, retries=0), "topic", [large])
        self.assertEqual(error.code(), KafkaError.KAFKA_STORAGE_ERROR)

        producer.produce("topic", large)
        self.assertEqual(producer.flush(0.5), 1)
        self.assertEqual(values_of(read_all(self.address, "topic")), [b"before"])
        self.server.limit_file_size(resource.RLIM_INFINITY)
        self.assertEqual(send(producer, "topic", [b"after"]), [])
        self.assertEqual(values_of(read_all(self.address, "topic")), [b"before", large, b"after"])

    def test_batches_behind_a_refused_one_are_retried_in_the_same_epoch(self):
        """In a new epoch, a batch that was stored but not acknowledged would be stored again."""
        reports = []
        producer = make_producer(self.address, enable_idempotence=True, batch_num_messages=1,
                                 statistics_interval_ms=50, stats_cb=reports.append)
        self.assertEqual(send(producer, "topic", [b"before"]), [])
        self.server.limit_file_size(200_000)
        values = [b"x" * 500_000, *numbered(8)]
        for value in values:
            producer.produce("topic", value)
        self.assertEqual(producer.flush(1), len(values))
        self.server.limit_file_size(resource.RLIM_INFINITY)
        self.assertEqual(send(producer, "topic", []), [])
        self.assertEqual(values_of(read_all(self.address, "topic")), [b"before", *values])
        producer.poll(0)
        reports.clear()
        wait_until(lambda: producer.poll(0.05) and reports, "the producer's statistics")
        self.assertEqual(json.loads(reports[-1])["eos"]["producer_epoch"], 0)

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
