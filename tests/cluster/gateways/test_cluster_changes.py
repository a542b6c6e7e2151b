"""Changes of topics, groups and queues, at a node that is neither controller nor coordinator."""

import os
import signal
import unittest

import test_changes
import test_queues
from varve_cluster import Cluster
from varve_server import TIMEOUT, wait_until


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


class ClusterWorker(AtAnotherNode, test_queues.QueueTest):
    def test_a_job_is_finished_while_the_only_given_node_is_down(self):
        self.varve("queue create NAME --lock 1h")
        self.produce(self.name, ["a"])
        worker = self.start("queue work NAME", "sh", "-c",
                            'trap "exit 0" USR1; echo $$; for _ in $(seq 6000); do sleep .1; done')
        job = int(worker.stdout.readline())
        self.server.stop()
        os.kill(job, signal.SIGUSR1)
        self.assertEqual((worker.wait(TIMEOUT), worker.stdout.read()), (0, ""))
        self.server = next(one for one in self.nodes if one is not self.server)
        self.assertEqual(self.jobs(), [0, 0, 0, 0])


class ClusterChanges(AtAnotherNode, test_changes.Changes):
    def test_another_node_applies_a_preview(self):
        plan = self.preview("latest")
        self.server = next(one for one in self.nodes if one is not self.server)
        wait_until(lambda: self.open("GET", self.topic).status == 200, "the topic")
        self.call("POST", self.group + "/reset", plan, status=204)
        self.assertEqual(self.committed(), [10, 2])


if __name__ == "__main__":
    unittest.main()
