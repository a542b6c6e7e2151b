"""The steps of a rolling upgrade from $RELEASED."""

import os
import unittest

from varve_cluster import FAST_ELECTIONS
from varve_server import wait_until
from workload import PARTITIONS

RELEASED = os.environ["RELEASED"]
SETTINGS = {**FAST_ELECTIONS, "cluster.balance_delay": "1s",
            "topics.defaults.remote.storage.enable": "true",
            "topics.defaults.local.retention.bytes": "1"}


class RollingUpgrade(unittest.TestCase):
    """A test sets `cluster` and `workload`."""

    def is_upgraded(self):
        return any("cluster_upgraded" in node.history + node.log() for node in self.cluster.nodes)

    def continue_in_health(self):
        self.workload.wait_for_progress()
        self.cluster.wait_healthy()

    def replace(self, node, command):
        self.workload.abandon_transaction()
        node.stop()
        self.workload.wait_for_progress()
        node.command = command
        node.start()
        self.continue_in_health()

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
            self.workload.abandon_transaction()
            self.workload.wait_for_progress()
            node.kill()
            self.workload.wait_for_progress()
            node.start()
            self.continue_in_health()
