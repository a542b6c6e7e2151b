"""Changes of topics, groups and queues, at a node that is neither controller nor coordinator."""

import unittest

import test_changes
import test_queues
from varve_cluster import Cluster
from varve_server import wait_until


class AtAnotherNode:
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Cluster(3, test_changes.SETTINGS)).nodes

    def setUp(self):
        by_id = {}
        for self.server in self.nodes:
            wait_until(lambda: self.open("GET", "/v1/groups").status == 200, "the coordinator")
            view = self.call("GET", "/v1/cluster")
            by_id[view["node"]] = self.server
        self.server = by_id[min(by_id.keys() - {view["controller"], view["coordinator"]})]
        super().setUp()


class ClusterQueues(AtAnotherNode, test_queues.Queues):
    pass


class ClusterChanges(AtAnotherNode, test_changes.Changes):
    def test_another_node_applies_a_preview(self):
        plan = self.preview("latest")
        self.server = next(one for one in self.nodes if one is not self.server)
        wait_until(lambda: self.open("GET", self.topic).status == 200, "the topic")
        self.call("POST", self.group + "/reset", plan, status=204)
        self.assertEqual(self.committed(), [10, 2])


if __name__ == "__main__":
    unittest.main()
