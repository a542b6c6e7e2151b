"""A tiered topic in a cluster of `varve serve` processes, with a directory as the object store."""

import os
import shutil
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
        settings = {**FAST_ELECTIONS, "tier.url": self.store.as_uri(), "tier.interval": "100ms"}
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


@unittest.skipUnless("RELEASED" in os.environ, "needs the command of the last release")
class Upgrade(TieredCluster):
    command = os.environ.get("RELEASED")

    def upgrade(self, node):
        node.stop()
        node.command = None
        self.cluster.start()
        self.cluster.wait_healthy()

    def lead(self, node):
        ids = [self.cluster.id_of(one) for one in sorted(self.cluster.nodes,
                                                         key=lambda other: other is not node)]
        self.cluster.admin("partition", "reassign", "history", 0, "--to", ",".join(map(str, ids)))
        wait_until(lambda: self.leader() is node, "the leader")

    def has_new_keys(self):
        return any(self.store.rglob("check_*")) or any(self.store.rglob("history_*"))

    def check_all_leaders(self):
        for node in self.cluster.nodes:
            self.lead(node)
            self.assertEqual(values_of(read_all(self.cluster.bootstrap, "history")), self.values)

    def test_old_and_new_nodes_share_the_store(self):
        nodes = self.cluster.nodes
        create_topic(self.cluster.bootstrap, "history", 1, TIERED, replicas=3)
        self.write()
        for upgraded in nodes[:2]:
            self.upgrade(upgraded)
            for leader in (upgraded, nodes[2]):
                self.lead(leader)
                self.write()
        wait_until(lambda: not any(map(self.has_first_segment, nodes)), "local deletion")
        self.check_all_leaders()
        self.assertFalse(self.has_new_keys())
        self.upgrade(nodes[2])
        wait_until(lambda: self.write() or self.has_new_keys(), "the first head")
        self.check_all_leaders()
        for node in nodes:
            self.assertEqual(node.events("tier_history_forked") + node.events("tier_failed"), [])

    def test_a_restored_cluster_forks_once_all_nodes_are_upgraded(self):
        cluster = self.cluster
        create_topic(cluster.bootstrap, "history", 1, TIERED, replicas=3)
        self.write()
        cluster.wait_healthy()
        backed_up = list(self.values)
        for node in cluster.nodes:
            node.stop()
            shutil.copytree(node.directory, node.root / "backup")
        cluster.start()
        self.write()
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.directory)
            (node.root / "backup").rename(node.directory)
            node.command = None if node is not cluster.nodes[2] else self.command
        cluster.start()
        self.lead(cluster.nodes[0])
        wait_until(lambda: cluster.nodes[0].events("tier_failed"), "the refusal to upload")
        self.assertFalse(self.has_new_keys())
        self.upgrade(cluster.nodes[2])
        wait_until(lambda: any(self.store.rglob("fork_*")), "the fork")
        self.values = backed_up + [b"new"]
        self.assertEqual(send(make_producer(cluster.bootstrap), "history", [b"new"]), [])
        self.write()
        self.check_all_leaders()

    def test_a_history_that_the_release_has_hidden_comes_back(self):
        cluster = self.cluster

        def restart(default):
            for node in cluster.nodes:
                node.stop()
                node.settings["topics.defaults.remote.storage.enable"] = default
            cluster.start()

        config = {name: value for name, value in TIERED.items() if name != "remote.storage.enable"}
        create_topic(cluster.bootstrap, "history", 1, config, replicas=3)
        restart("true")
        self.write()
        wait_until(lambda: not any(map(self.has_first_segment, cluster.nodes)), "local deletion")
        restart("false")
        self.assertLess(len(read_all(cluster.bootstrap, "history")), len(self.values))
        for node in cluster.nodes:
            self.upgrade(node)
        self.check_all_leaders()
        self.write()


if __name__ == "__main__":
    unittest.main()
