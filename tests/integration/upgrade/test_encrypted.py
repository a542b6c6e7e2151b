"""An encrypted, tiered cluster of $RELEASED is upgraded while clients run."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from java_workload import FEATURES, JavaWorkload
from rolling import RELEASED, SETTINGS, RollingUpgrade
from varve_cluster import Cluster, Node, json_lines, varve
from varve_server import wait_until

AUTO_UPGRADE = "cluster.auto_upgrade"


class EncryptedUpgrade(RollingUpgrade):
    def setUp(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        store, keys = root / "store", root / "keys"
        self.store = store
        store.mkdir()
        keys.touch(0o600)
        keys.write_text(f"1 {os.urandom(32).hex()}\n")
        settings = {**SETTINGS, "tier.url": f"file://{store}", "broker.key_file": str(keys)}
        self.cluster = self.enterContext(
            Cluster(3, settings, lambda node: setattr(node, "command", RELEASED)))
        self.workload = JavaWorkload(self.cluster)
        self.addCleanup(self.workload.close)
        wait_until(lambda: any(store.rglob("source-0*/*")), "an archived segment")

    def recover_across_releases(self) -> None:
        """A kill leaves records in the released journal, which must stay in that format."""
        first = self.cluster.nodes[0]
        for command in (None, RELEASED):
            first.kill()
            first.command = command
            first.start()
            self.continue_in_health()

    def upgrade(self, node: Node) -> None:
        self.replace(node, None)
        self.let_each_node_lead()
        self.assertEqual(self.workload.offered_features(), [set(FEATURES)] * 3)

    def archived(self, pattern: str = "source-0*/**/*.segment") -> set[Path]:
        return set(self.store.rglob(pattern))

    def check(self) -> None:
        print(self.workload.check(self))
        for node in self.cluster.nodes:
            self.assertNotRegex(node.history + node.log(), "replica_(damaged|diverged|kept)")


class From_0_2(EncryptedUpgrade):
    def test_nodes_are_replaced_one_at_a_time(self) -> None:
        self.recover_across_releases()
        for node in self.cluster.nodes:
            self.assertFalse(self.archived("fork_*"))
            self.upgrade(node)
        wait_until(lambda: self.archived("source-0*/history_*/*.segment"), "uploads with heads")
        self.check()


class From_0_3(EncryptedUpgrade):
    def upgrade_and_hold(self, node: Node) -> None:
        node.settings[AUTO_UPGRADE] = "false"
        self.replace(node, None)

    def wait_for_versions(self, asked: Node, new: list[Node]) -> None:
        def is_listed() -> bool:
            rows = json_lines(varve("node", "list", asked.listen, "--json").stdout)
            return {row["address"]: row["version"] == "0.3" for row in rows if row["version"]} == {
                node.peer: node not in new for node in self.cluster.nodes}

        wait_until(is_listed, "the versions", pause=0.2)

    def assert_cannot_finish(self) -> None:
        for asked in self.cluster.nodes:
            self.assertRegex(varve("node", "finish-upgrade", asked.listen, check=False).stderr,
                             "runs (varve 0.3|a release before 0.4)")

    def test_nodes_are_replaced_one_at_a_time_and_can_go_back(self) -> None:
        first, second, third = nodes = self.cluster.nodes
        self.wait_for_versions(first, [])
        self.recover_across_releases()
        for count, node in enumerate(nodes, 1):
            self.assert_cannot_finish()
            self.upgrade_and_hold(node)
            self.wait_for_versions(third, nodes[:count])
            self.let_each_node_lead()
            self.assertEqual(self.workload.offered_features(), [set(FEATURES)] * 3)
        self.assertIn("upgrade-held", varve("health", "--json", "--broker", first.address,
                                            check=False).stdout)

        for node, end in [(first, first.kill), (second, second.stop), (third, third.kill)]:
            end()
            node.command = RELEASED
            del node.settings[AUTO_UPGRADE]
            node.start()
            self.continue_in_health()
        for node in nodes:
            self.upgrade_and_hold(node)
        self.assertFalse(self.is_upgraded())
        self.cluster.admin("node", "finish-upgrade")
        self.assertTrue(self.is_upgraded())
        self.let_each_node_lead()
        before = self.archived()
        wait_until(lambda: self.archived() - before, "uploads by the new release")
        subprocess.run([RELEASED, "node", "list", first.listen], check=True, capture_output=True)
        self.check()


class From_0_4(EncryptedUpgrade):
    def test_nodes_are_replaced_one_at_a_time_and_can_go_back(self) -> None:
        first, second, third = nodes = self.cluster.nodes
        self.recover_across_releases()
        for node in nodes:
            self.upgrade(node)
        before = self.archived()
        wait_until(lambda: self.archived() - before, "uploads by the new release")
        subprocess.run([RELEASED, "node", "list", first.listen], check=True, capture_output=True)

        # The protocol level is the same, so nothing had to be held.
        for node, end in [(first, first.kill), (second, second.stop), (third, third.kill)]:
            end()
            node.command = RELEASED
            node.start()
            self.continue_in_health()
        before = self.archived()
        wait_until(lambda: self.archived() - before, "uploads by the earlier release")
        self.check()


class From_0_5(From_0_4):
    """It has the same protocol level."""


if __name__ == "__main__":
    unittest.main()
