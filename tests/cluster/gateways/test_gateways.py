"""HTTP, gRPC and metrics at nodes that do not lead, and across a fail-over."""

import re
import unittest

from common import LISTENERS, ROOT, Events, GatewayTest
from varve_cluster import Cluster, Node, free_address
from varve_grpc import Client, grpc, pb
from varve_server import wait_until

SETTINGS = {**LISTENERS, "grpc.listen": "127.0.0.1:0", "cluster.election_timeout": "500ms",
            "cluster.heartbeat_interval": "50ms"}


class Gateways(GatewayTest):
    """Requests go to `self.server`."""

    def start(self):
        self.cluster = self.enterContext(Cluster(3, SETTINGS))
        self.nodes = {}
        for self.server in self.cluster.nodes:
            wait_until(lambda: self.open("GET", "/readyz").status == 200, "readiness")
            self.nodes[self.overview()["node"]] = self.server
        self.cluster.wait_healthy()

    def overview(self):
        return self.call("GET", "/v1/cluster")

    def leader(self, topic):
        self.cluster.wait_healthy()
        return self.call("GET", f"/v1/topics/{topic}")["partitions"][0]["leader"]

    def avoid(self, node):
        self.server = next(one for key, one in self.nodes.items() if key != node and one.process)

    def metrics(self):
        page = self.call("GET", "/metrics").decode()
        samples = re.findall(r"^varve_(\S+) (\S+)$", page, re.M)
        return {name: float(value) for name, value in samples}

    def test_a_node_is_not_ready_before_it_has_joined(self):
        self.server = Node({**SETTINGS, "http.listen": free_address()})
        self.addCleanup(self.server.close)
        self.server.configure("--peers", f"{self.server.peer},{free_address()},{free_address()}")
        self.server.launch()
        wait_until(lambda: any(one["listener"] == "http"
                               for one in self.server.events("listening")), "the listener")
        self.server.addresses["http"] = self.server.settings["http.listen"]
        self.call("GET", "/healthz")
        self.assertIn("not joined", self.refused(503, "broker_not_available", "GET", "/readyz"))
        self.assertEqual(self.metrics()["cluster_ready"], 0)
        response = self.open("GET", "/v1/topics/t/events", None, {"Last-Event-ID": "0:3"})
        self.assertEqual((response.status, Events(response).next()["retry"]), (200, True))

    def test_http_at_a_follower_and_across_a_fail_over(self):
        self.start()
        self.create("t")
        leader = self.leader("t")
        self.avoid(leader)
        self.produce("t", ["a"])
        self.call("POST", "/v1/groups/g/offsets",
                  {"offsets": [{"topic": "t", "partition": 0, "offset": 1}]}, status=204)
        events = self.tail("t/events?from=start")
        self.assertEqual(events.values(1), ["a"])

        self.nodes[leader].kill()
        self.assertEqual(self.produce("t", ["b"]), [{"partition": 0, "offset": 1}])
        self.assertEqual(events.values(1), ["b"])
        self.assertEqual(self.values("t"), ["a", "b"])
        self.assertEqual(self.call("GET", "/v1/groups/g/offsets")["offsets"][0]["offset"], 1)
        self.assertEqual([(one["name"], one["lag"])
                          for one in self.call("GET", "/v1/groups")["groups"]], [("g", 1)])

        wait_until(lambda: self.metrics()["cluster_nodes_down"] == 1, "the dead node")
        wait_until(lambda: self.overview()["partitions_under_replicated"] == 1, "the replica")
        [listed] = self.call("GET", "/v1/cluster/partitions")["partitions"]
        self.assertEqual(set(listed["replicas"]) - set(listed["in_sync"]), {leader})
        metrics = self.metrics()
        self.assertEqual(metrics["cluster_partitions_under_replicated"], 1)
        self.assertEqual(metrics['topic_partitions_offline{topic="t"}'], 0)
        manual = (ROOT / "docs/reference/metrics.md").read_text()
        self.assertEqual({name.split("{")[0] for name in metrics if name.startswith("cluster_")},
                         set(re.findall(r"^\| `(cluster_\w+)` \| (?:gauge|counter)", manual, re.M)))

    def test_grpc_at_a_follower_and_across_a_fail_over(self):
        self.start()
        with Client(self.server) as client:
            client.CreateTopic(topic="t")
            client.CreateTopic(topic="all", replicas=3, quorum=pb.QUORUM_READ_OPTIMIZED)
            described = client.DescribeTopic(topic="all")
            self.assertEqual((described.replicas, described.write_quorum, described.read_quorum),
                             (3, 3, 1))
            self.assertEqual({one.node for one in described.partitions[0].replicas},
                             set(self.nodes))
            with self.assertRaises(grpc.RpcError) as refused:
                client.CreateTopic(topic="many", replicas=4)
            self.assertEqual(refused.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
            wait_until(lambda: {one.id: one.address for one in client.GetServers().servers}
                       == {key: one.addresses["grpc"] for key, one in self.nodes.items()}, "all")
        leader = self.leader("t")
        self.avoid(leader)
        with Client(self.server) as client:
            producer = pb.ProducerSequence(producer_id=client.InitProducer().producer_id)
            once = dict(topic="t", partition=0, records=[pb.Record(value=b"a")], producer=producer)
            client.Produce(**once)
            pages = client.ConsumeStream(topic="t")
            self.assertEqual([one.value for one in next(pages).records], [b"a"])

            self.nodes[leader].kill()
            self.assertEqual(client.Produce(**once).records[0].offset, 0)
            stored = client.Produce(topic="t", records=[pb.Record(value=b"b")])
            self.assertEqual(stored.records[0].offset, 1)
            self.assertEqual([one.value for one in next(pages).records], [b"b"])
            pages.cancel()

    def test_administration(self):
        self.start()
        self.refused(400, "invalid_replication_factor", "POST", "/v1/topics",
                     {"name": "t", "replicas": 4}, field="replicas")
        self.refused(400, "invalid_config", "POST", "/v1/topics", {"name": "t", "write_quorum": 4})
        self.call("POST", "/v1/topics", {"name": "t", "replicas": 2, "quorum": "write-optimized"},
                  status=201)
        self.produce("t", ["a"])
        topic = self.call("GET", "/v1/topics/t")
        self.assertEqual([topic[key] for key in ("replicas", "write_quorum", "read_quorum")],
                         [2, 1, 2])

        def replicas():
            return [one["node"]
                    for one in self.call("GET", "/v1/topics/t")["partitions"][0]["replicas"]]

        move = {"topic": "t", "partition": 0}
        route = "POST", "/v1/cluster/reassignments"
        self.refused(400, "invalid_replica_assignment", *route, {**move, "replicas": [1, 9]})
        self.refused(400, "invalid_request", *route, {**move, "replicas": ["1"]}, field="replicas")
        self.refused(404, "unknown_node", "POST", "/v1/cluster/nodes/9/decommission")
        [leaving] = set(self.nodes) - set(replicas())
        wanted = [leaving, replicas()[0]]
        self.call(*route, {**move, "replicas": wanted}, status=202)
        wait_until(lambda: replicas() == wanted and not self.overview()["partitions_moving"], "it")

        self.avoid(leaving)
        self.cluster.add_node()
        self.call("DELETE", f"/v1/cluster/nodes/{leaving}", status=409)
        self.call("POST", f"/v1/cluster/nodes/{leaving}/decommission", status=202)
        wait_until(lambda: [(one["state"], one["replicas"]) for one in self.overview()["nodes"]
                            if one["id"] == leaving] == [("decommissioned", 0)], "the drain")
        self.nodes[leaving].stop()
        self.call("DELETE", f"/v1/cluster/nodes/{leaving}", status=204)
        self.call("POST", "/v1/cluster/rebalance", status=202)
        self.assertEqual(len(self.overview()["nodes"]), 3)
        self.assertEqual(self.values("t"), ["a"])


if __name__ == "__main__":
    unittest.main()
