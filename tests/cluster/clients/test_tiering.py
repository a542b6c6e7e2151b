"""A tiered topic in a cluster of `varve serve` processes, with a directory as the object store."""

import os
import tempfile
import unittest
from pathlib import Path

from common import create_topic, make_producer, read_all, send, values_of
from test_operations import topic_command
from varve_cluster import FAST_ELECTIONS, Cluster
from varve_server import wait_until

TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "65536"}


def size_of(folder):
    total = 0
    # Unlike rglob, os.walk skips a folder that is deleted meanwhile.
    for path in (Path(parent, name) for parent, _, names in os.walk(folder) for name in names):
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            continue
    return total


class TieredCluster(unittest.TestCase):
    command = None  # of the nodes, instead of $VARVE

    def setUp(self):
        self.store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        settings = {**FAST_ELECTIONS, "tier.url": self.store.as_uri(), "tier.interval": "100ms",
                    "tier.deletion_delay": "0"}
        self.cluster = self.enterContext(Cluster(
            3, settings, prepare=lambda node: setattr(node, "command", self.command)))
        self.values = []

    def write(self):
        """Adds about ten segments, and waits until the store has most of them."""
        values = [b"%06d" % (len(self.values) + n) + b"." * 2000 for n in range(300)]
        producer = make_producer(self.cluster.bootstrap, enable_idempotence=True, batch_size=8000)
        self.assertEqual(send(producer, "history", values), [])
        self.values += values
        wait_until(lambda: size_of(self.store) > 2000 * (len(self.values) - 100), "uploads")

    def has_first_segment(self, node):
        return any(node.directory.glob("history-0*/" + "0" * 20 + ".log"))

    def leader(self):
        number = wait_until(lambda: self.cluster.partitions("--topic", "history")[0]["leader"],
                            "a leader")
        return next(node for node in self.cluster.running() if self.cluster.id_of(node) == number)


class Tiering(TieredCluster):
    def test_history_outlives_its_leader_and_is_deleted_with_the_topic(self):
        cluster = self.cluster
        create_topic(cluster.bootstrap, "history", 1, TIERED, replicas=3)
        producer = make_producer(cluster.bootstrap)
        self.values = [b"first"]
        self.assertEqual(send(producer, "history", self.values), [])
        wait_until(lambda: all(map(self.has_first_segment, cluster.nodes)), "three replicas")
        self.write()
        wait_until(lambda: not any(map(self.has_first_segment, cluster.nodes)), "local deletion")

        lost = self.leader()
        number = cluster.id_of(lost)
        lost.kill()
        self.write()
        self.assertEqual(values_of(read_all(cluster.bootstrap, "history")), self.values)

        # A replica that never had the history on its disk reads it from the store.
        added = cluster.id_of(cluster.add_node())
        wait_until(lambda: cluster.admin("node", "remove", number, "--wait",
                                         check=False).returncode == 0, "the removal")
        cluster.admin("partition", "reassign", "history", 0, "--to", added, "--wait")
        self.assertIs(self.leader(), cluster.nodes[-1])
        self.assertEqual(values_of(read_all(cluster.bootstrap, "history")), self.values)

        topic_command(cluster, "delete", "history")
        wait_until(lambda: size_of(self.store) < 10_000, "the deletion of the objects")


if __name__ == "__main__":
    unittest.main()
