"""A node's health and the check before a stop, as clients and operators see them."""

import contextlib
import signal
import socket
import struct
import unittest

from common import LISTENERS, GatewayTest, basic
from varve_cluster import Cluster, json_lines, varve
from varve_server import Server, wait_until

SETTINGS = {**LISTENERS, "cluster.election_timeout": "500ms",
            "cluster.heartbeat_interval": "50ms"}


class Permissions(GatewayTest):
    def test_an_outage_names_only_the_topics_that_the_caller_may_describe(self):
        cluster = self.enterContext(Cluster(3, {
            **SETTINGS, "auth.users.admin": "admin secret", "auth.users.ann": "ann secret",
            "auth.super_users": "admin"}))
        self.server, self.headers = cluster.nodes[0], basic("admin")
        for topic in ("orders", "salaries"):
            self.create(topic)
        self.call("POST", "/v1/acls", {"acls": [
            {"principal": "ann", "operation": "describe", "resource": "cluster"},
            {"principal": "ann", "operation": "read", "resource": "topic", "name": "orders"}]},
            status=201)
        cluster.nodes[2].kill()
        password = self.server.root / "password"

        def answers(user):
            password.write_text(user + " secret")
            return [*(str(self.call("GET", path, None, basic(user)))
                      for path in ("/v1/findings", "/v1/cluster", "/v1/cluster/partitions")),
                    varve("health", "-b", self.server.address, "--user", user, "--password-file",
                          password, check=False).stdout]

        wait_until(lambda: all("salaries" in one and "orders" in one for one in answers("admin")),
                   "the outage")
        for answer in answers("ann"):
            self.assertIn("orders", answer)
            self.assertNotIn("salaries", answer)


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

    def health(self, *flags):
        return varve("health", "--broker", self.server.address, *flags, check=False)

    def test_a_dead_node_is_one_error(self):
        self.others[0].kill()

        def is_one_error():
            lines = self.health().stdout.splitlines()
            return ([line[:11] for line in lines if line[0] != " "] == ["error: node"]
                    and lines[0].endswith(" s)") and lines[-1].startswith("  resulting error: "))

        wait_until(is_one_error, "one error with its age and consequences")
        cause, *rest = json_lines(self.health("--json").stdout)
        self.assertGreaterEqual(cause["age_ms"], 1000)
        self.assertEqual(rest[0]["caused_by"], {"check": "down", "node": cause["node"]})
        self.assertEqual(self.health("--detailed-exit-code").returncode, 6)

    def advertise(self, node, address):
        node.kill()
        node.settings["kafka.advertise"] = address
        self.cluster.start()

    def test_an_advertised_address_must_lead_to_its_node(self):
        node = self.others[0]
        self.advertise(node, self.server.address)
        wait_until(lambda: f"advertises {self.server.address}, as" in self.health().stdout,
                   "the shared address")
        self.assertEqual(self.open("GET", "/readyz").status, 200)

        self.advertise(node, self.server.address.replace("127.0.0.1", "localhost"))
        wait_until(lambda: f"but node {self.cluster.id_of(self.server)} answers"
                   in self.health().stdout, "another name of that address")

        with Server() as stranger:
            self.advertise(node, stranger.address)
            wait_until(lambda: "another cluster answers" in self.health().stdout, "the stranger")

    def test_a_listener_at_its_limit_is_a_finding_and_stays_ready(self):
        self.server.kill()
        self.server.settings["kafka.connections_max"] = 2
        self.cluster.start()
        wait_until(lambda: self.open("GET", "/readyz").status == 200, "readiness")
        host, port = self.server.address.rsplit(":", 1)
        for _ in range(3):
            client = self.enterContext(socket.create_connection((host, int(port)), timeout=60))
            with contextlib.suppress(OSError):
                client.sendall(struct.pack(">ihhih", 10, 18, 0, 1, 0))  # ApiVersions
                client.recv(4096)
        self.assertIn("limit-reached",
                      [one["check"] for one in self.call("GET", "/v1/findings")["findings"]])
        self.assertEqual(self.open("GET", "/readyz").status, 200)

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
