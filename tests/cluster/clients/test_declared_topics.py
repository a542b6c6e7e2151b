"""All nodes of a cluster declare the same topics at once."""

import unittest

from varve_cluster import Cluster


class DeclaredTopics(unittest.TestCase):
    def test_each_is_created_once_with_its_replicas(self):
        with Cluster(settings={"topics.declared": "a:2,b:1:1"}) as cluster:
            self.assertEqual([(row["topic"], len(row["replicas"])) for row in cluster.partitions()],
                             [("a", 3), ("a", 3), ("b", 1)])


if __name__ == "__main__":
    unittest.main()
