"""Upgraded nodes start on copies that were taken before or during the upgrade from $RELEASED."""

import os
import unittest

from common import TIMEOUT, create_topic, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import KafkaException, TopicPartition
from losses import back_up, restore
from varve_cluster import Cluster


class OldCopies(unittest.TestCase):
    def test_a_copy_from_before_the_upgrade(self):
        self.check_restore(old_nodes=3)

    def test_a_copy_from_during_the_upgrade(self):
        self.check_restore(old_nodes=1)

    def check_restore(self, old_nodes):
        self.cluster = Cluster()
        for node in self.cluster.nodes[:old_nodes]:
            node.command = os.environ["RELEASED"]
        address = self.enterContext(self.cluster).bootstrap
        create_topic(address, "t", replicas=3)
        transactional = self.make_producer(transactional_id="id")
        transactional.init_transactions(TIMEOUT)
        self.assertEqual(send(self.make_producer(), "t", [b"copied"]), [])
        self.commit(1)
        self.restart(back_up)

        create_topic(address, "undone", replicas=3)
        survivor = self.make_producer()  # the copy does not know that its id is taken
        self.assertEqual(send(survivor, "undone", [b"undone"]), [])
        transactional.begin_transaction()
        self.assertEqual(send(transactional, "t", [b"undone"] * 2), [])
        self.commit(3)
        for node in self.cluster.nodes:
            node.command = None
            node.settings["broker.restore_name"] = "monday"
        self.restart(restore)

        # With one producer id, the second of these would count as a duplicate.
        self.assertEqual(send(self.make_producer(), "t", [b"newcomer"]), [])
        self.assertEqual(send(survivor, "t", [b"survivor"]), [])
        self.assertEqual(values_of(read_all(address, "t")), [b"copied", b"newcomer", b"survivor"])
        with self.assertRaisesRegex(KafkaException, "fenced"):
            transactional.commit_transaction(TIMEOUT)
        consumer = make_consumer(address)
        self.addCleanup(consumer.close)
        self.assertEqual(consumer.committed([TopicPartition("t", 0)], TIMEOUT)[0].offset, 1)

    def make_producer(self, **config):
        return make_producer(self.cluster.bootstrap, enable_idempotence=True,
                             topic_metadata_refresh_interval_ms=500, **config)

    def commit(self, offset):
        consumer = make_consumer(self.cluster.bootstrap)
        consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)
        consumer.close()

    def restart(self, while_stopped):
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            while_stopped(node)
        self.cluster.start()
        self.cluster.wait_healthy()


if __name__ == "__main__":
    unittest.main()
