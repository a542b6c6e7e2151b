"""Brokers with a key file store no plain text, on one node and in a cluster."""

import json
import subprocess
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from common import create_topic, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import TopicPartition
from varve_cluster import Cluster, varve
from varve_server import TIMEOUT, Server, wait_until

FIRST, SECOND = "1 " + "a1" * 32, "2 " + "b2" * 32
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "65536"}
COMPACTED = {"cleanup.policy": "compact", "segment.bytes": "65536"}


class Encryption:
    def setUp(self):
        self.shared = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.keys = self.shared / "keys"
        self.keys.write_text(FIRST)
        (self.shared / "store").mkdir()
        self.open({"broker.key_file": self.keys, "tier.url": (self.shared / "store").as_uri(),
                   "tier.interval": "100ms"})

    def stop(self):
        for node in self.nodes:
            node.stop()

    def write(self, topic, first, count):
        values = [b"SECRET %06d" % n + b"." * 1000 for n in range(first, first + count)]
        producer = make_producer(self.address, batch_size=8000)
        self.assertEqual(send(producer, topic, values, key=b"SECRET key",
                              headers={"SECRET name": b"SECRET header"}), [])
        return values

    def assert_refuses_other_keys(self, node):
        for text, words in [(SECOND, "key 1 is missing"), ("1 " + "c3" * 32, "not the secret"),
                            (None, "no key was given")]:
            self.keys.write_text(text or FIRST)
            node.settings["broker.key_file"] = self.keys if text else ""
            with self.assertRaisesRegex(RuntimeError, words):
                node.start()
            self.assertNotIn("damaged", node.log())
        node.settings["broker.key_file"] = self.keys

    def test_nothing_is_stored_in_plain_text(self):
        create_topic(self.address, "tiered", 1, TIERED, replicas=len(self.nodes))
        create_topic(self.address, "compacted", 1, COMPACTED, replicas=len(self.nodes))
        values = self.write("tiered", 0, 200)
        latest = self.write("compacted", 0, 200)[-1]
        consumer = make_consumer(self.address, "SECRET group")
        consumer.commit(offsets=[TopicPartition("tiered", 0, 7)], asynchronous=False)
        consumer.close()
        self.stop()
        self.keys.write_text(f"{SECOND}\n{FIRST}\n")
        self.start()
        values += self.write("tiered", 200, 200)

        wait_until(lambda: not any(any(node.directory.glob("tiered-0*/" + "0" * 20 + ".log"))
                                   for node in self.nodes), "the first segment to be archived")
        self.assertEqual(values_of(read_all(self.address, "tiered")), values)
        # Few consumers, because librdkafka can abort in a race when one is closed.
        wait_until(lambda: len(read_all(self.address, "compacted")) < 200, "compaction", pause=2)
        self.assertEqual(values_of(read_all(self.address, "compacted"))[-1], latest)
        consumer = make_consumer(self.address, "SECRET group")
        self.assertEqual(consumer.committed([TopicPartition("tiered", 0)], TIMEOUT)[0].offset, 7)
        consumer.close()
        self.stop()
        folders = [self.shared, *(node.directory for node in self.nodes)]
        found = subprocess.run(["grep", "-rl", "SECRET", *folders], capture_output=True, text=True)
        self.assertEqual((found.returncode, found.stdout), (1, ""))

    def test_a_missing_or_wrong_key_stops_the_start(self):
        create_topic(self.address, "plain", replicas=len(self.nodes))
        values = self.write("plain", 0, 3)
        self.stop()
        node = self.nodes[0]
        folder = next(node.directory.glob("plain-0*"))
        self.assertIn("no key was given", varve("read", folder, check=False).stderr)
        self.assertIn("SECRET 000000", varve("read", folder, "--key-file", self.keys).stdout)
        self.assert_refuses_other_keys(node)
        self.start()
        self.assertEqual(values_of(read_all(self.address, "plain")), values)


class OneNode(Encryption, unittest.TestCase):
    def open(self, settings):
        server = self.enterContext(Server(settings))
        self.nodes, self.address, self.start = [server], server.address, server.start

    def test_import_and_recovery_take_the_keys(self):
        create_topic(self.address, "plain")
        self.write("plain", 0, 3)
        consumer = make_consumer(self.address, "SECRET group")
        consumer.commit(offsets=[TopicPartition("plain", 0, 2)], asynchronous=False)
        consumer.close()
        self.stop()
        directory = self.nodes[0].directory
        for command in (["import", directory, "127.0.0.1:7400"], ["recover", directory]):
            self.assertIn("no key was given", varve("node", *command, "--yes", check=False).stderr)
            varve("node", *command, "--yes", "--key-file", self.keys)
        self.assertEqual(subprocess.run(["grep", "-rq", "SECRET", directory]).returncode, 1)

    def test_a_rebuild_needs_the_keys_of_the_archive(self):
        create_topic(self.address, "tiered", 1, TIERED)
        values = self.write("tiered", 0, 200)
        wait_until(lambda: any(self.shared.rglob("*.segment")), "an upload")
        self.stop()
        folder = next(self.nodes[0].directory.glob("tiered-0*"))
        archive = next(self.shared.rglob("partitions/*"))
        for command in (["info", folder], ["archive", "list", archive.as_uri()]):
            [key] = json.loads(varve(*command, "--json").stdout)["keys"]
            self.assertRegex(varve(*command).stdout, f"key +1, check {key['check']}")

        rebuilt = self.enterContext(closing(Server(self.nodes[0].settings, ["--tier-restore"])))
        self.assert_refuses_other_keys(rebuilt)
        expired = {path: path.read_bytes() for path in archive.rglob("*.segment")}
        for path in expired:
            path.unlink()
        rebuilt.settings["broker.key_file"] = ""
        self.assertRaisesRegex(RuntimeError, "no key was given", rebuilt.start)
        for path, contents in expired.items():
            path.write_bytes(contents)
        next(archive.glob("key_*")).unlink()  # as release 0.2 wrote it
        self.assert_refuses_other_keys(rebuilt)
        rebuilt.start()
        self.assertEqual(values_of(read_all(rebuilt.address, "tiered"))[0], values[0])

    def test_commands_delete_nothing_without_the_keys(self):
        keys, url = ["--key-file", self.keys], (self.shared / "archive").as_uri()
        for name in ("first", "second"):
            line = '{"value": "%s", "timestamp": "2024-02-29T12:00:00Z"}\n' % name
            varve("append", self.shared / name, "--json", *keys, text=3 * line)
        log = self.shared / "second"
        varve("archive", "push", self.shared / "first", url, "--roll", *keys)
        push = ["archive", "push", log, url, "--roll", "--keep-bytes", "1"]
        for command, words in [(push, "no key was given"), (push + keys, "differ"),
                               (["trim", log, "--before", "-1"], "no key was given")]:
            self.assertIn(words, varve(*command, check=False).stderr)
        self.assertEqual(varve("read", log, *keys).stdout, 3 * "second\n")


class ThreeNodes(Encryption, unittest.TestCase):
    def open(self, settings):
        self.cluster = self.enterContext(Cluster(3, settings))
        self.nodes, self.address = self.cluster.nodes, self.cluster.bootstrap

    def start(self):
        self.cluster.start()
        self.cluster.wait_healthy()

    def test_an_early_key_is_refused_and_a_rotation_succeeds(self):
        create_topic(self.address, "plain", replicas=3)
        values = self.write("plain", 0, 3)
        self.nodes[2].stop()
        self.keys.write_text(f"{SECOND}\n{FIRST}\n")
        with self.assertRaisesRegex(RuntimeError, "key 2 is missing.*until every node"):
            self.nodes[2].start()
        values += self.write("plain", 3, 3)
        self.keys.write_text(FIRST)
        self.start()
        for text in (f"{FIRST}\n{SECOND}\n", f"{SECOND}\n{FIRST}\n"):
            self.keys.write_text(text)
            for node in self.nodes:
                node.stop()
                self.start()
                values += self.write("plain", len(values), 3)
        self.assertEqual(values_of(read_all(self.address, "plain")), values)

    def test_the_majority_starts_without_a_node_that_has_an_early_key(self):
        self.stop()
        early, keys = self.nodes[0], self.shared / "early"
        keys.write_text(f"{SECOND}\n{FIRST}\n")
        early.settings["broker.key_file"] = keys
        early.launch()
        self.cluster.start()
        self.assertFalse(early.wait_ready())
        create_topic(self.address, "plain", replicas=2)
        self.write("plain", 0, 3)

    def test_a_node_with_other_keys_does_not_join(self):
        node = self.cluster.make_node().configure("--join", self.nodes[0].peer)
        self.assert_refuses_other_keys(node)
        self.start()


if __name__ == "__main__":
    unittest.main()
