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


if __name__ == "__main__":
    unittest.main()
