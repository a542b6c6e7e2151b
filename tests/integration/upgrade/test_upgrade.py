"""A cluster of release 0.1, $RELEASED, is upgraded one node at a time while clients run."""

import random
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

from common import create_topic, exchange
from java_workload import FEATURES, JavaWorkload
from network import Network
from rolling import RELEASED, SETTINGS, RollingUpgrade
from varve_cluster import FAST_ELECTIONS, Cluster, varve
from varve_server import wait_until
from workload import Workload

# ConsumerGroupHeartbeat, ShareGroupHeartbeat and ShareFetch.
NEW_APIS = {68, 76, 78}


def new_apis(node):
    response = exchange(node.address, struct.pack(">hhih", 18, 0, 0, -1))  # ApiVersions
    return NEW_APIS & {key for key, _, _ in struct.iter_unpack(">hhh", response[10:])}


class Upgrade(RollingUpgrade):
    def test_nodes_are_replaced_one_at_a_time(self):
        store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        settings = {**SETTINGS, "tier.url": f"file://{store}"}
        self.cluster = self.enterContext(
            Cluster(3, settings, lambda node: setattr(node, "command", RELEASED)))
        self.workload = JavaWorkload(self.cluster, "classic")
        self.addCleanup(self.workload.close)
        first, second, third = self.cluster.nodes
        wait_until(lambda: any(store.rglob("source-0*/*")), "an archived segment")

        self.replace(first, None)
        self.replace(first, RELEASED)  # possible until the last node is replaced
        for node in (first, second):
            self.replace(node, None)
            self.let_each_node_lead()
        self.assertFalse(self.is_upgraded())
        self.assertEqual(self.workload.offered_features(), [set()] * 3)
        self.assertEqual([new_apis(node) for node in self.cluster.nodes], [set()] * 3)

        self.replace(third, None)
        wait_until(self.is_upgraded, "the new protocol level")
        wait_until(lambda: all(new_apis(node) == NEW_APIS for node in self.cluster.nodes),
                   "the new APIs")
        self.assertEqual(self.workload.offered_features(), [set(FEATURES)] * 3)
        self.workload.use_new_protocols()
        self.let_each_node_lead()
        subprocess.run([RELEASED, "node", "list", first.listen], check=True, capture_output=True)

        third.stop()
        third.command = RELEASED
        third.launch()
        self.assertFalse(third.wait_ready())
        # From the controller or from its own metadata, whichever comes first.
        self.assertRegex(third.log(), "the cluster has been upgraded|use a newer version")
        third.command = None
        third.start()
        self.continue_in_health()
        print(self.workload.check(self))
        for node in self.cluster.nodes:
            self.assertNotRegex(node.history + node.log(), "replica_(damaged|diverged)")

    def test_late_calls_do_no_harm_once_the_last_old_node_has_stopped(self):
        network = Network()
        self.cluster = Cluster(3, FAST_ELECTIONS, network.attach)
        old = self.cluster.nodes[2]
        old.command = RELEASED
        self.enterContext(self.cluster)
        workload = Workload(self.cluster)
        self.addCleanup(workload.close)
        workload.wait_for_progress()
        old.stop()

        network.chance = random.Random(1)
        for _ in range(60):
            workload.wait_for_progress()
        network.chance = None
        self.assertTrue(network.late_calls)
        for call in network.late_calls:
            call.join()
        print(workload.check(self))
        self.assertFalse(self.is_upgraded())

    def test_an_old_node_is_obeyed_without_a_confirmation(self):
        self.cluster = cluster = Cluster(3, FAST_ELECTIONS)
        new, _, old = cluster.nodes
        old.command = RELEASED
        self.enterContext(cluster)
        returning, other, leader = map(cluster.id_of, cluster.nodes)
        create_topic(cluster.bootstrap, "t", 1, replicas=3)
        old.stop()  # so that a new node is the controller
        old.start()

        def move(*ids):
            varve("partition", "reassign", old.listen, "t", 0, "--to", ",".join(map(str, ids)))

        def is_on_old_node():
            row, = cluster.partitions("--topic", "t")
            return row["replicas"] == [leader] == [row["leader"]] and not row["removing"]

        cluster.wait_healthy()
        new.stop()
        move(leader)
        wait_until(is_on_old_node, "the move", pause=0.2)
        move(leader, returning, other)
        new.start()
        cluster.wait_healthy()
        self.assertTrue(new.events("replica_discarded"))


if __name__ == "__main__":
    unittest.main()
