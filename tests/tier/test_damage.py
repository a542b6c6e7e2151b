"""What `varve serve` and `varve consume` say about damage, on one node and in a cluster."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from common import LISTENERS, GatewayTest
from varve_cluster import Cluster, varve
from varve_server import Server, wait_until

VALUES = [f"entry-{number:03}" + "." * 1000 for number in range(60)]


class SingleNode(GatewayTest):
    def launch(self, settings):
        self.nodes = [self.enterContext(Server(settings))]

    def prepare(self, config):
        """Damages entry 5 of partition 0. Its leader is the first node, and `server` the last."""
        self.store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.launch({**LISTENERS, "tier.url": self.store.as_uri(), "tier.interval": "50ms"})
        self.server = self.nodes[-1]
        self.call("POST", "/v1/topics", status=201, body={
            "name": "ledger", "partitions": 2, "replicas": 1,
            "config": {"segment.bytes": 16384, **config}})
        self.place()
        self.produce("ledger", ["other"], partition=1)
        for value in VALUES:
            self.produce("ledger", [value])
        files = self.nodes[0].directory.glob("ledger-0.*/0*.log")
        if config:
            first = next(self.nodes[0].directory.glob("ledger-0.*")) / f"{0:020}.log"
            wait_until(lambda: not first.exists(), "local deletion")
            files = self.store.rglob("*.segment")
        for path in files:
            if (at := path.read_bytes().find(b"entry-005")) >= 0:
                with path.open("r+b") as file:
                    file.seek(at)
                    file.write(b"E")

    def place(self):
        pass

    def consume(self, *flags):
        return varve("consume", "ledger", "-b", self.server.address, *flags, check=False)

    def check_reports(self, place, words):
        expected = f"offsets [5, 6) are {words}"
        read = self.consume()
        self.assertEqual(read.returncode, 4)
        self.assertEqual(sorted(read.stdout.split()), VALUES[:5] + ["other"])
        self.assertIn(f"partition 0 of topic 'ledger': {expected}", read.stderr)
        self.assertIn("--partition 0 --from 6", read.stderr)
        self.assertEqual(self.consume("--partition", 0, "--from", 6).stdout.split(), VALUES[6:])
        self.assertEqual(self.consume("--partition", 0, "--until", 5).returncode, 0)

        [event] = self.nodes[0].events("records_damaged")
        fields = ("level", "topic", "partition", "begin", "end", "place")
        self.assertEqual([event[key] for key in fields], ["error", "ledger", 0, 5, 6, place])
        topic = self.call("GET", "/v1/topics/ledger")
        self.assertEqual([one.get("damage") for one in topic["partitions"]], [[expected], None])
        self.assertEqual(self.call("GET", "/v1/topics")["topics"][0]["partitions_damaged"], 1)
        self.assertIn(expected, self.refused(503, "storage_error", "GET",
                                             "/v1/topics/ledger/partitions/0/records?from=5"))
        self.server = self.nodes[0]
        metrics = self.call("GET", "/metrics").decode().splitlines()
        self.assertIn("varve_broker_partitions_damaged 1", metrics)
        labels = 'topic="ledger",partition="0",begin="5",end="6"'
        self.assertIn(f"varve_partition_damaged_records{{{labels}}} 1", metrics)

    def test_a_batch(self):
        self.prepare({})
        self.check_reports("disk", "damaged on disk")
        in_group = self.consume("--group", "g")
        self.assertEqual(in_group.returncode, 4)
        self.assertIn("varve group reset", in_group.stderr)
        # The group now stands at the damage, and has no record to learn that from.
        again = self.consume("--group", "g")
        self.assertEqual((again.returncode, again.stdout), (4, ""))
        self.assertNotIn("reading stopped", again.stderr)
        with subprocess.Popen([os.environ["VARVE"], "consume", "ledger", "-b", self.server.address,
                               "--follow"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                              text=True) as following:
            try:
                self.assertIn("warning: cannot read partition 0", following.stderr.readline())
                self.assertIsNone(following.poll())
            finally:
                following.kill()

    def test_an_object(self):
        self.prepare({"remote.storage.enable": True, "local.retention.bytes": 1})
        self.check_reports("archive", "damaged or missing in the archive")


class InCluster(SingleNode):
    def launch(self, settings):
        self.cluster = self.enterContext(Cluster(3, settings))
        self.nodes = self.cluster.nodes
        self.cluster.wait_healthy()

    def place(self):
        self.cluster.admin("partition", "reassign", "ledger", 0, "--to",
                           self.cluster.id_of(self.nodes[0]), "--wait")
        self.cluster.wait_healthy()


if __name__ == "__main__":
    unittest.main()
