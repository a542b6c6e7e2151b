"""A marker to or from a node of $RELEASED arrives during the producer's next transaction."""

import os
import unittest

from common import TIMEOUT, create_topic, make_producer, read_all, send
from network import Network
from varve_cluster import Cluster, json_lines
from varve_server import wait_until

SETTINGS = {"cluster.election_timeout": "1s", "cluster.balance_delay": "1s"}
MARKER = b"R\x01\x07\x00\x00\x00\x01t"  # a routed call of kind 7 for the topic "t"


class LateMarkers(unittest.TestCase):
    def test_a_new_leader_refuses_one_from_an_old_coordinator(self):
        self.start(old_coordinator=True, old_leader=False)
        self.assertEqual(self.run_two_transactions(first_commits=False), [b"second"])
        self.assertEqual(self.run_two_transactions(first_commits=True), [b"second", b"first"])

    def test_a_new_coordinator_fences_an_abort_at_an_old_leader(self):
        self.start(old_coordinator=False, old_leader=True)
        self.assertEqual(self.run_two_transactions(first_commits=False), [b"second"])

    def test_a_new_coordinator_fences_a_commit_at_an_old_leader(self):
        self.start(old_coordinator=False, old_leader=True)
        self.assertEqual(self.run_two_transactions(first_commits=True), [b"first"])

    def test_a_new_follower_reports_the_records_that_two_old_nodes_hide(self):
        self.start(old_coordinator=True, old_leader=True)
        self.assertEqual(self.run_two_transactions(first_commits=False), [])
        wait_until(lambda: self.new.events("marker_conflict"), "the report")
        event, = self.new.events("marker_conflict")
        stored = read_all(self.cluster.bootstrap, "t", isolation_level="read_uncommitted")
        reported = range(event["first_offset"], event["end_offset"])
        self.assertEqual([one.value() for one in stored if one.offset() in reported], [b"second"])

    def start(self, old_coordinator, old_leader):
        """Two nodes run the coordinator's release, so that one restart can move it there."""
        self.network = Network()
        self.cluster = cluster = Cluster(3, SETTINGS, self.network.attach)
        self.new = cluster.nodes[0]
        old = cluster.nodes[1 if old_coordinator else 2:]
        for node in old:
            node.command = os.environ["RELEASED"]
        self.enterContext(cluster)
        create_topic(cluster.bootstrap, "t", 1, replicas=3)
        coordinator = self.move_coordinator(
            [node for node in cluster.nodes if (node in old) == old_coordinator])
        order = sorted(cluster.nodes,
                       key=lambda node: (node is coordinator, (node in old) != old_leader))
        ids = [cluster.id_of(node) for node in order]
        cluster.admin("partition", "reassign", "t", 0, "--to", ",".join(map(str, ids)))
        wait_until(lambda: cluster.partitions("--topic", "t")[0]["leader"] == ids[0],
                   "the leader", pause=0.2)
        self.assertIs(self.coordinator(), coordinator)

    def move_coordinator(self, wanted):
        for _ in range(30):
            if (coordinator := self.coordinator()) in wanted:
                return coordinator
            coordinator.stop()
            coordinator.start()
        self.fail("none of the wanted nodes became the coordinator")

    def coordinator(self):
        self.cluster.wait_healthy()
        rows = json_lines(self.cluster.admin("node", "list", "--json").stdout)
        address, = (row["address"] for row in rows if "coordinator" in row["roles"])
        return next(node for node in self.cluster.nodes if node.peer == address)

    def run_two_transactions(self, first_commits):
        """Returns the committed values."""
        producer = make_producer(self.cluster.bootstrap, transactional_id="id")
        end = {True: producer.commit_transaction, False: producer.abort_transaction}
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        self.assertFalse(send(producer, "t", ["first"]))
        self.network.hold_next(MARKER)
        end[first_commits](TIMEOUT)
        producer.begin_transaction()
        self.assertFalse(send(producer, "t", ["second"]))
        self.network.release()
        end[not first_commits](TIMEOUT)
        messages = read_all(self.cluster.bootstrap, "t", isolation_level="read_committed")
        return [message.value() for message in messages]


if __name__ == "__main__":
    unittest.main()
