"""An encrypted, tiered cluster of release 0.2, $RELEASED, is upgraded while clients run."""

import os
import tempfile
import unittest
from pathlib import Path

from java_workload import FEATURES, JavaWorkload
from rolling import RELEASED, SETTINGS, RollingUpgrade
from varve_cluster import Cluster
from varve_server import wait_until


class Upgrade(RollingUpgrade):
    def test_nodes_are_replaced_one_at_a_time(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        store, keys = root / "store", root / "keys"
        store.mkdir()
        keys.touch(0o600)
        keys.write_text(f"1 {os.urandom(32).hex()}\n")
        settings = {**SETTINGS, "tier.url": f"file://{store}", "broker.key_file": str(keys)}
        self.cluster = self.enterContext(
            Cluster(3, settings, lambda node: setattr(node, "command", RELEASED)))
        self.workload = JavaWorkload(self.cluster)
        self.addCleanup(self.workload.close)
        wait_until(lambda: any(store.rglob("source-0*/*")), "an archived segment")

        # A kill leaves records in the journal, which the other release has to replay.
        first = self.cluster.nodes[0]
        for command in (None, RELEASED):
            first.kill()
            first.command = command
            first.start()
            self.continue_in_health()

        for node in self.cluster.nodes:
            self.assertFalse(any(store.rglob("fork_*")))
            self.replace(node, None)
            self.let_each_node_lead()
            self.assertEqual(self.workload.offered_features(), [set(FEATURES)] * 3)
        wait_until(lambda: any(store.rglob("source-0*/history_*/*.segment")), "uploads with heads")
        print(self.workload.check(self))
        for node in self.cluster.nodes:
            self.assertNotRegex(node.history + node.log(), "replica_(damaged|diverged|kept)")


if __name__ == "__main__":
    unittest.main()
