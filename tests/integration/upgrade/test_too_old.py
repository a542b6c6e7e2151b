"""A new node waits beside running nodes of $RELEASED, whose protocol level is below the floor."""

import os
import unittest
from unittest import mock

from varve_cluster import FAST_ELECTIONS, Cluster
from varve_server import wait_until
from workload import Workload

NEW, RELEASED = os.environ["VARVE"], os.environ["RELEASED"]


class TooOld(unittest.TestCase):
    def check_that_it_waits(self, node):
        node.command = NEW
        node.launch()
        reason = wait_until(lambda: node.events("node_waiting"), "the advice")[0]["reason"]
        self.assertRegex(reason, "runs an earlier release.*start them all with this release")
        self.workload.wait_for_progress()
        self.assertEqual(node.events("ready"), [])
        node.stop()
        node.command = None

    def test_the_old_nodes_keep_serving_until_all_start_with_the_new_release(self):
        self.enterContext(mock.patch.dict(os.environ, VARVE=RELEASED))
        cluster = self.enterContext(Cluster(3, FAST_ELECTIONS))
        self.workload = Workload(cluster)
        self.addCleanup(self.workload.close)
        self.workload.wait_for_progress()
        first, _, third = cluster.nodes

        self.check_that_it_waits(cluster.make_node().configure("--join", first.peer))
        cluster.nodes.pop().close()
        third.stop()
        self.check_that_it_waits(third)
        third.start()  # the new release has left its directory as it was
        cluster.wait_healthy()
        self.workload.wait_for_progress()

        for node in cluster.nodes:
            node.stop()
        os.environ["VARVE"] = NEW
        cluster.start()
        cluster.wait_healthy()
        self.workload.wait_for_progress()
        print(self.workload.check(self))


if __name__ == "__main__":
    unittest.main()
