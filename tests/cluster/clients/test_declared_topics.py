"""All nodes of a cluster declare the same topics at once."""

import unittest

from varve_cluster import Cluster, varve
from varve_server import wait_until


class DeclaredTopics(unittest.TestCase):
    def test_each_is_created_once_with_its_replicas(self):
        with Cluster(settings={"topics.declared": "a:2,b:1:1"}) as cluster:
            self.assertEqual([(row["topic"], len(row["replicas"])) for row in cluster.partitions()],
                             [("a", 3), ("a", 3), ("b", 1)])
            varve("topic", "delete", "b", "-b", cluster.bootstrap)
            varve("topic", "create", "b", "--replicas", "3", "-b", cluster.bootstrap)
            wait_until(lambda: [len(row["replicas"]) for row in cluster.partitions()] == [3, 3, 1],
                       "the declared replicas")

    def test_a_restart_lowers_no_quorum(self):
        declared = "q:1:write.quorum=1;m:1:min.insync.replicas=1"
        with Cluster(settings={"topics.declared": declared}) as cluster:
            varve("topic", "alter", "q", "--write-quorum", 2, "-b", cluster.bootstrap)
            varve("topic", "alter", "m", "--config", "min.insync.replicas=2",
                  "-b", cluster.bootstrap)
            cluster.restart(lambda node: None)
            for node in cluster.nodes:
                self.assertEqual(node.events("declared_topic_changed"), [])
            health = varve("health", "-b", cluster.bootstrap, check=False).stdout
            self.assertIn("has write.quorum=2", health)
            self.assertIn("has min.insync.replicas=2", health)


if __name__ == "__main__":
    unittest.main()
