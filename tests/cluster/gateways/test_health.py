"""A node's health and the check before a stop, as clients and operators see them."""

import signal
import socket
import struct
import unittest

from common import LISTENERS, GatewayTest
from varve_cluster import Cluster, json_lines, varve
from varve_server import wait_until

SETTINGS = {**LISTENERS, "cluster.election_timeout": "500ms",
            "cluster.heartbeat_interval": "50ms"}


class Health(GatewayTest):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3, SETTINGS))
        self.cluster.wait_healthy()
        self.server, *self.others = self.cluster.nodes
        self.await_health("up")

    def own_row(self):
        rows = json_lines(varve("node", "list", self.server.listen, "--json").stdout)
        return next(row for row in rows if row["address"] == self.server.peer)

    def await_health(self, state):
        wait_until(lambda: self.own_row()["health"] == state, state)

    def can_stop(self, node, *flags):
        return self.cluster.admin("node", "can-stop", node.peer, *flags, check=False)

    def test_a_cut_off_node_names_the_others_and_disconnects(self):
        for node in self.others:
            node.process.send_signal(signal.SIGSTOP)
            self.addCleanup(node.process.send_signal, signal.SIGCONT)
        self.await_health("cut-off")
        self.assertIn("1 of the 3 voters", self.own_row()["health_reason"])
        self.assertIn("cut-off", self.refused(503, "broker_not_available", "GET", "/readyz"))
        self.assertIn(b'varve_cluster_node_health{state="cut-off"} 1', self.call("GET", "/metrics"))
        self.assertIn(b'varve_health_findings{check="cut-off",severity="error"} 1',
                      self.call("GET", "/metrics"))
        self.assertLessEqual({"cut-off", "down", "unavailable"},
                             {one["check"] for one in self.call("GET", "/v1/findings")["findings"]})

        host, port = self.server.addresses["kafka"].rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=60) as client:
            client.sendall(struct.pack(">ihhihi", 14, 3, 1, 7, 0, 0))  # Metadata, of no topic
            with client.makefile("rb") as replies:
                _, correlation, brokers = struct.unpack_from(">iii", replies.read())
        self.assertEqual((correlation, brokers), (7, 3))

        for node in self.others:
            node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.open("GET", "/readyz").status == 200, "readiness")

    def test_only_one_node_of_three_can_stop(self):
        self.assertEqual(self.can_stop(self.server, "--wait-for", "60s").returncode, 0)
        self.others[0].kill()
        self.assertIn("is needed by 2 partitions", self.can_stop(self.server).stderr)
        self.assertEqual(self.can_stop(self.server).returncode, 3)
        self.assertEqual(self.can_stop(self.server, "--detailed-exit-code").returncode, 6)
        self.assertEqual(self.can_stop(self.others[0], "--wait-for", "60s").returncode, 0)
        self.others[1].kill()
        self.await_health("no-majority")


if __name__ == "__main__":
    unittest.main()
