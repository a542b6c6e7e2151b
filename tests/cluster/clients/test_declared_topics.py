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

    def test_a_raised_retention_applies_before_the_old_one_runs(self):
        with Cluster() as cluster:
            def consume(topic):
                return varve("consume", topic, "-b", cluster.bootstrap, check=False)

            def is_empty(topic):
                done = consume(topic)
                return done.returncode == 0 and done.stdout == ""

            def expire_and_declare(node):
                # As after a long stop, the records have expired by the rule that is stored.
                node.settings["topics.defaults.retention.ms"] = 1
                # Three nodes can never create `wide`, so they never store the raised retention.
                node.settings["topics.declared"] = "kept:retention.ms=7d;wide:1:5"

            for topic in ("kept", "other"):
                varve("produce", topic, "-b", cluster.bootstrap, text="v\n")
            cluster.kill(expire_and_declare)
            for node in cluster.nodes:
                node.launch()
            wait_until(lambda: is_empty("other"), "the expiry of the undeclared topic")
            cluster.restart(lambda node: node.settings.update(
                {"topics.declared": "kept:retention.ms=7d"}))
            self.assertEqual(consume("kept").stdout, "v\n")


if __name__ == "__main__":
    unittest.main()
