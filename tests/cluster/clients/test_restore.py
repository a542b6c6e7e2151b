"""A producer that keeps running across a restore cannot commit the rest of its transaction."""

import shutil
import unittest

from common import create_topic, make_producer, read_all, values_of
from confluent_kafka import KafkaException
from varve_cluster import Cluster
from varve_server import TIMEOUT, Server


class Restores:
    def check_transaction_is_not_torn(self, prepare):
        def restore(node):
            shutil.rmtree(node.directory)
            shutil.copytree(node.root / "backup", node.directory)
            prepare(node)

        for topic in ("debit", "credit"):
            create_topic(self.address, topic, replicas=len(self.nodes))
        producer = self.make_producer()
        self.restart(lambda node: shutil.copytree(node.directory, node.root / "backup"))
        producer.begin_transaction()
        producer.produce("debit", b"undone")
        self.assertEqual(producer.flush(TIMEOUT), 0)
        self.restart(restore)
        with self.assertRaisesRegex(KafkaException, "fenced"):
            producer.produce("credit", b"half")
            producer.commit_transaction(TIMEOUT)
        self.assertTrue(any(node.events("restore_noted") for node in self.nodes))

        successor = self.make_producer()
        successor.begin_transaction()
        for topic in ("debit", "credit"):
            successor.produce(topic, b"whole")
        successor.commit_transaction(TIMEOUT)
        for topic in ("debit", "credit"):
            self.assertEqual(values_of(read_all(self.address, topic)), [b"whole"])

    def make_producer(self):
        producer = make_producer(self.address, transactional_id="transfer", retry_backoff_ms=20,
                                 reconnect_backoff_max_ms=200,
                                 topic_metadata_refresh_interval_ms=500)
        producer.init_transactions(TIMEOUT)
        return producer

    def test_copied_files(self):
        self.check_transaction_is_not_torn(lambda node: None)

    def test_named_snapshot(self):
        def prepare(node):
            shutil.rmtree(node.directory / "_stamp")  # a snapshot does not look like a copy
            node.settings["broker.restore_name"] = "monday"

        self.check_transaction_is_not_torn(prepare)


class OneNode(Restores, unittest.TestCase):
    def setUp(self):
        server = self.enterContext(Server())
        self.nodes, self.address = [server], server.address

    def restart(self, while_stopped):
        server, = self.nodes
        server.kill()
        while_stopped(server)
        server.start()


class ThreeNodes(Restores, unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(Cluster())
        self.nodes, self.address, self.restart = cluster.nodes, cluster.bootstrap, cluster.restart


if __name__ == "__main__":
    unittest.main()
