"""An encrypted, tiered cluster of the last release, $RELEASED, is upgraded while clients run."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from java_workload import FEATURES, JavaWorkload
from varve_cluster import FAST_ELECTIONS, Cluster, json_lines, varve
from varve_server import wait_until
from workload import PARTITIONS

RELEASED = os.environ["RELEASED"]
AUTO_UPGRADE = "cluster.auto_upgrade"
SETTINGS = {**FAST_ELECTIONS, "cluster.balance_delay": "1s", "tier.interval": "200ms",
            "topics.defaults.remote.storage.enable": "true",
            "topics.defaults.local.retention.bytes": "1"}


class RollingUpgrade(unittest.TestCase):
    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.store, keys = root / "store", root / "keys"
        self.store.mkdir()
        keys.touch(0o600)
        keys.write_text(f"1 {os.urandom(32).hex()}\n")
        settings = {**SETTINGS, "tier.url": self.store.as_uri(), "broker.key_file": str(keys)}
        self.cluster = self.enterContext(
            Cluster(3, settings, lambda node: setattr(node, "command", RELEASED)))
        self.workload = JavaWorkload(self.cluster)
        self.addCleanup(self.workload.close)

    def is_upgraded(self):
        return any("cluster_upgraded" in node.history + node.log() for node in self.cluster.nodes)

    def wait_for_uploads(self):
        def archived():
            return set(self.store.rglob("source-0*/**/*.segment"))

        before = archived()
        wait_until(lambda: archived() - before, "uploads")

    def wait_for_versions(self, asked):
        new = varve("--version").stdout.split()[1]

        def is_listed():
            rows = json_lines(varve("node", "list", asked.listen, "--json").stdout)
            return {row["address"]: row["version"] == new for row in rows if row["version"]} == {
                node.peer: node.command is None for node in self.cluster.nodes}

        wait_until(is_listed, "the versions", pause=0.2)

    def replace(self, node, command, end):
        """`command` is None for the new release, and `end` stops or kills the node."""
        self.workload.abandon_transaction()
        end()
        self.workload.wait_for_progress()
        node.command = command
        node.start()
        self.workload.wait_for_progress()
        self.cluster.wait_healthy()

    def let_each_node_lead(self):
        """The controller and the coordinator move when their node is killed."""
        ids = [self.cluster.id_of(node) for node in self.cluster.nodes]
        for turn, node in enumerate(self.cluster.nodes):
            order = ",".join(map(str, ids[turn:] + ids[:turn]))
            for index in range(PARTITIONS):
                self.cluster.admin("partition", "reassign", "target", index, "--to", order)
            wait_until(lambda: all(row["leader"] == ids[turn]
                                   for row in self.cluster.partitions("--topic", "target")),
                       "the new leader", pause=0.2)
            self.workload.wait_for_progress()
            self.replace(node, node.command, node.kill)
        self.assertEqual(self.workload.offered_features(), [set(FEATURES)] * 3)

    def upgrade_and_hold(self):
        first, second, third = nodes = self.cluster.nodes
        for node, end in [(first, first.kill), (second, second.stop), (third, third.stop)]:
            for asked in nodes:
                refusal = varve("node", "finish-upgrade", asked.listen, check=False)
                self.assertFalse(self.is_upgraded(), refusal)
            node.settings[AUTO_UPGRADE] = "false"
            self.replace(node, None, end)
            self.wait_for_versions(third)
            self.let_each_node_lead()
        self.wait_for_uploads()
        health = varve("health", "--json", "--broker", first.address, check=False)
        self.assertIn("upgrade-held", health.stdout)

    def check_refusal(self, node, words):
        node.command = RELEASED
        node.launch()
        self.assertFalse(node.wait_ready())
        self.assertRegex(node.log(), words)

    def go_back(self):
        """The last release cannot read a directory of the new one, so each node is rebuilt."""
        for node in self.cluster.nodes:
            del node.settings[AUTO_UPGRADE]
            self.replace(node, RELEASED, lambda: (node.stop(), node.wipe()))
        self.wait_for_uploads()
        self.assertFalse(self.is_upgraded())

    def finish(self):
        """The first node holds the level, which otherwise would rise with the last one."""
        first = self.cluster.nodes[0]
        first.settings[AUTO_UPGRADE] = "false"
        for node in self.cluster.nodes:
            self.replace(node, None, node.stop)
        self.assertFalse(self.is_upgraded())
        self.cluster.admin("node", "finish-upgrade")
        self.assertTrue(self.is_upgraded())
        self.let_each_node_lead()
        self.wait_for_uploads()
        subprocess.run([RELEASED, "node", "list", first.listen], check=True, capture_output=True)

    def check_no_way_back(self):
        node = self.cluster.nodes[2]
        node.stop()
        self.check_refusal(node, "unsupported format")
        self.replace(node, None, lambda: None)
        node.stop()
        node.wipe()
        # From the controller or from its own metadata, whichever comes first.
        self.check_refusal(node, "the cluster has been upgraded|use a newer version")
        self.replace(node, None, lambda: None)

    def test_nodes_are_replaced_one_at_a_time_and_can_go_back_while_the_level_is_held(self):
        self.wait_for_uploads()
        self.upgrade_and_hold()
        self.go_back()
        self.finish()
        self.check_no_way_back()
        print(self.workload.check(self))
        for node in self.cluster.nodes:
            self.assertNotRegex(node.history + node.log(), "replica_(damaged|diverged|kept)")


if __name__ == "__main__":
    unittest.main()
