"""Nodes start on copies that were taken before, during or after the upgrade from $RELEASED."""

import os
import shutil
import unittest

from common import TIMEOUT, create_topic, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import KafkaException, TopicPartition
from losses import back_up, restore
from varve_cluster import Cluster, Node
from varve_server import wait_until

RELEASED = os.environ["RELEASED"]


def move(node):
    back_up(node)
    restore(node)


class OldCopies(unittest.TestCase):
    def test_a_copy_from_before_the_upgrade(self):
        self.check_restore(3, self.restore_upgraded)

    def test_a_copy_from_during_the_upgrade(self):
        self.check_restore(1, self.restore_upgraded)

    def test_a_formerly_old_node_that_is_elected_learns_of_the_restore(self):
        def restore_all():
            old, *upgraded = self.cluster.nodes
            old.command = None
            for node in upgraded:
                node.settings["cluster.election_timeout"] = "3s"
            self.cluster.restart(restore)
            self.assertFalse(any(node.events("restore_unknown") for node in self.cluster.nodes))

        self.check_restore(1, restore_all)

    def test_an_old_node_that_starts_first_is_not_elected(self):
        def restore_all():
            old, second, third = self.cluster.nodes
            self.cluster.kill(restore)
            second.settings["cluster.election_timeout"] = "3s"  # so the old node campaigns first
            old.launch()
            second.launch()
            wait_until(lambda: old.events("ready") or "0.1 do not count" in second.log(), "a vote")
            self.assertFalse(old.events("ready"))
            third.start()
            self.assertTrue(second.wait_ready())
            self.check_refused_until_upgraded(old)

        self.check_restore(1, restore_all)

    def test_an_old_node_that_starts_last_is_refused(self):
        def restore_all():
            old, *upgraded = self.cluster.nodes
            self.cluster.kill(restore)
            for _ in range(2):  # the second start is not on a copy
                self.cluster.kill(lambda node: None)
                for node in upgraded:
                    node.launch()
                self.assertTrue(all(node.wait_ready() for node in upgraded))
                self.make_producer(transactional_id="other").init_transactions(TIMEOUT)
            old.launch()
            self.check_refused_until_upgraded(old)

        self.check_restore(1, restore_all)

    def test_no_old_node_starts_on_a_copy_from_after_the_upgrade(self):
        self.start_cluster(old_nodes=0)
        for node in self.cluster.nodes:
            node.stop()
        for node in self.cluster.nodes:
            move(node)
            node.command = RELEASED
            node.launch()
        wait_until(lambda: any(node.events("ready") or node.process.poll() is not None
                               for node in self.cluster.nodes), "a refusal")
        self.assertFalse(any(node.events("ready") for node in self.cluster.nodes))
        self.assertIn("use a newer version", "".join(node.log() for node in self.cluster.nodes))

    def test_an_old_node_refuses_a_named_restore(self):
        node = Node({"broker.restore_name": "monday"})
        self.addCleanup(node.close)
        node.command = RELEASED
        node.configure("--peers", node.peer).launch()
        self.assertFalse(node.wait_ready())
        self.assertIn("restore_name", node.log())

    def test_a_majority_of_old_nodes_is_reported(self):
        self.start_cluster(old_nodes=2)
        self.cluster.restart(move)
        self.assertTrue(self.cluster.nodes[2].events("restore_unguarded"))

    def test_a_moved_node_forms_a_majority_with_a_running_old_one(self):
        address = self.start_cluster(old_nodes=1)
        _, moved, absent = self.cluster.nodes
        create_topic(address, "t", replicas=3)
        self.cluster.wait_healthy()
        moved.stop()
        absent.kill()
        move(moved)
        moved.start()
        self.assertEqual(send(self.make_producer(), "t", [b"accepted"]), [])

    def test_a_moved_cluster_without_its_stamps_keeps_its_old_node(self):
        def move_without_stamp(node):
            move(node)
            shutil.rmtree(node.directory / "_stamp", ignore_errors=True)

        self.start_cluster(old_nodes=1)
        self.cluster.restart(move_without_stamp)
        self.assertTrue(self.cluster.nodes[0].events("ready"))

    def start_cluster(self, old_nodes):
        self.cluster = Cluster()
        for node in self.cluster.nodes[:old_nodes]:
            node.command = RELEASED
        return self.enterContext(self.cluster).bootstrap

    def restore_upgraded(self):
        for node in self.cluster.nodes:
            node.command = None
            node.settings["broker.restore_name"] = "monday"
        self.cluster.restart(restore)

    def check_refused_until_upgraded(self, old):
        self.assertFalse(old.wait_ready())
        self.assertFalse(old.events("node_ready"))
        self.assertRegex(old.log(), "started on restored data|use a newer version")
        old.command = None
        old.start()
        self.cluster.wait_healthy()

    def check_restore(self, old_nodes, restore_all):
        address = self.start_cluster(old_nodes)
        create_topic(address, "t", replicas=3)
        transactional = self.make_producer(transactional_id="id")
        transactional.init_transactions(TIMEOUT)
        self.assertEqual(send(self.make_producer(), "t", [b"copied"]), [])
        self.commit(1)
        self.cluster.restart(back_up)

        create_topic(address, "undone", replicas=3)
        survivor = self.make_producer()  # the copy does not know that its id is taken
        self.assertEqual(send(survivor, "undone", [b"undone"]), [])
        transactional.begin_transaction()
        self.assertEqual(send(transactional, "t", [b"undone"] * 2), [])
        self.commit(3)
        restore_all()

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


if __name__ == "__main__":
    unittest.main()
