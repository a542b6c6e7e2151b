"""An idempotent producer's records are stored once while several partitions refuse them."""

import resource
import signal
import unittest

from common import create_topic, make_producer, numbered, read_all, send, values_of
from varve_cluster import FAST_ELECTIONS, Cluster


class Idempotence(unittest.TestCase):
    def test_a_full_disk_does_not_duplicate_a_batch_that_awaits_its_quorum(self):
        cluster = self.enterContext(Cluster(3, FAST_ELECTIONS))
        address = cluster.bootstrap
        create_topic(address, "waiting", config={"min.insync.replicas": "3"}, replicas=3)
        create_topic(address, "full")
        cluster.wait_healthy()
        producer = make_producer(address, enable_idempotence=True, batch_num_messages=1)
        for topic in ("waiting", "full"):
            self.assertEqual(send(producer, topic, [b"before"]), [])
        nodes = {cluster.id_of(node): node for node in cluster.nodes}
        leaders = {row["topic"]: nodes[row["leader"]] for row in cluster.partitions()}
        follower = next(node for node in cluster.nodes if node not in leaders.values())
        probe = make_producer(address, retries=0)
        self.assertEqual(send(probe, "waiting", [b"probe"]), [])  # it now knows the leader

        follower.process.send_signal(signal.SIGSTOP)
        producer.produce("waiting", b"once")
        self.assertEqual(producer.flush(1), 1)
        self.assertEqual(len(send(probe, "waiting", [b"probe"])), 1)  # both have timed out now
        leaders["full"].limit_file_size(400_000)
        values = [b"x" * 900_000, *numbered(4)]
        for value in values:
            producer.produce("full", value)
        self.assertEqual(producer.flush(3), 1 + len(values))
        leaders["full"].limit_file_size(resource.RLIM_INFINITY)
        follower.process.send_signal(signal.SIGCONT)

        self.assertEqual(send(producer, "full", []), [])
        self.assertEqual(values_of(read_all(address, "waiting")).count(b"once"), 1)
        self.assertTrue(values_of(read_all(address, "full")) == [b"before", *values])


if __name__ == "__main__":
    unittest.main()
