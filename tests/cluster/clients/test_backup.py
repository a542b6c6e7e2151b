"""varve backup, restore, verify and salvage of whole brokers and clusters."""

import shutil
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from common import create_topic, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import TopicPartition
from varve_cluster import Cluster, json_lines, varve
from varve_server import TIMEOUT, Server, wait_until

TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "65536"}


class Transfers:
    """Transaction N writes N to two partitions, and commits N as its group's offset."""

    def __init__(self, address, name):
        self.address, self.name, self.committed = address, name, 0

    def run(self, stop):
        producer = make_producer(self.address, transactional_id=self.name, linger_ms=0,
                                 retry_backoff_ms=20)
        producer.list_topics(self.name, TIMEOUT)
        producer.init_transactions(TIMEOUT)
        consumer = make_consumer(self.address, self.name)
        while not stop.is_set():
            number = self.committed + 1
            producer.begin_transaction()
            for partition in (0, 1):
                producer.produce(self.name, b"%d" % number, partition=partition)
            producer.send_offsets_to_transaction([TopicPartition(self.name, 0, number)],
                                                 consumer.consumer_group_metadata(), TIMEOUT)
            producer.commit_transaction(TIMEOUT)
            self.committed = number
        consumer.close()


class Backups:
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.backup = self.root / "backup"

    def check_transfers(self, address, name, at_least):
        consumer = make_consumer(address, name)
        offset = consumer.committed([TopicPartition(name, 0)], TIMEOUT)[0].offset
        consumer.close()
        self.assertGreaterEqual(offset, at_least)
        found = sorted((int(one.value()), one.partition()) for one in read_all(address, name, 2))
        self.assertEqual(found, [(n, p) for n in range(1, offset + 1) for p in (0, 1)])

    def write(self, address, topic, values):
        producer = make_producer(address, batch_size=8000)
        producer.list_topics(topic, TIMEOUT)
        self.assertEqual(send(producer, topic, values), [])

    def test_busy_encrypted_and_tiered(self):
        keys, store = self.root / "keys", self.root / "store"
        keys.write_text("1 " + "a1" * 32)
        store.mkdir()
        settings = {"broker.key_file": keys, "tier.url": store.as_uri(), "tier.interval": "100ms"}
        nodes = self.open(settings)
        address = nodes[0].address
        loads = [Transfers(address, f"transfers{n}") for n in range(2)]
        for load in loads:
            create_topic(address, load.name, 2, replicas=len(nodes))
        create_topic(address, "tiered", 1, TIERED, replicas=len(nodes))
        values = [b"SECRET %06d" % n + b"." * 1000 for n in range(400)]
        self.write(address, "tiered", values[:200])
        wait_until(lambda: len(list(store.rglob("*.segment"))) >= 2, "uploads")
        if len(nodes) == 1:  # a replica keeps its records for ten more seconds
            wait_until(lambda: not any(nodes[0].directory.glob("tiered-0*/" + "0" * 20 + ".log")),
                       "local retention")
        everyone = ",".join(node.address for node in reversed(nodes))
        for node in nodes[2:]:
            node.stop()

        stop = threading.Event()
        with ThreadPoolExecutor(len(loads)) as pool:
            running = [pool.submit(load.run, stop) for load in loads]
            try:
                wait_until(lambda: all(load.committed > 2 for load in loads), "commits")
                before = [load.committed for load in loads]
                varve("backup", "--broker", everyone, self.backup, "--full-speed")
            finally:
                stop.set()
            for one in running:
                one.result()
        self.write(address, "tiered", [b"undone" * 170] * 200)
        wait_until(lambda: len(list(store.rglob("*.segment"))) >= 6, "later uploads")
        for node in nodes[:2]:
            node.kill()
        self.assertEqual(subprocess.run(["grep", "-rq", "SECRET", self.backup]).returncode, 1)
        varve("verify", self.backup)

        address = self.restore(settings, "--key-file", keys)
        for load, at_least in zip(loads, before):
            self.check_transfers(address, load.name, at_least)
        self.write(address, "tiered", values[200:])
        self.assertEqual(values_of(read_all(address, "tiered")), values)

    def test_incremental_with_archived_records(self):
        keys, store = self.root / "keys", self.root / "store"
        keys.write_text("1 " + "a1" * 32)
        store.mkdir()
        settings = {"broker.key_file": keys, "tier.url": store.as_uri(), "tier.interval": "100ms"}
        nodes = self.open(settings)
        address = nodes[0].address
        create_topic(address, "tiered", 1, TIERED, replicas=len(nodes))
        values = [b"SECRET %06d" % n + b"." * 1000 for n in range(1000)]
        self.write(address, "tiered", values[:990])
        wait_until(lambda: not any(any(node.directory.glob("tiered-0*/" + "0" * 20 + ".log"))
                                   for node in nodes), "local retention")
        previous = self.root / "previous"
        command = ["backup", "-b", address, "--full-speed", "--json"]
        full = json_lines(varve(*command, previous).stdout)[0]
        self.write(address, "tiered", values[990:])
        delta = json_lines(varve(*command, self.backup, "--previous", previous).stdout)[0]
        self.assertLess(delta["bytes_received"], full["bytes_received"] / 4)
        self.assertEqual(subprocess.run(["grep", "-rq", "SECRET", self.backup]).returncode, 1)
        for node in nodes:
            node.kill()
        refused = varve(*command, nodes[0].directory, self.root / "third", check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, "the running (broker|cluster)")
        shutil.rmtree(previous)
        shutil.rmtree(store)
        store.mkdir()
        address = self.restore(settings, "--key-file", keys)
        self.assertEqual(values_of(read_all(address, "tiered")), values)

    def test_users_and_acls(self):
        password = self.root / "password"
        password.write_text("a long password")
        settings = {"auth.mechanisms": "SCRAM-SHA-256", "auth.admin_password_file": password}
        nodes = self.open(settings)

        def run_as(user, node, *command, check=True):
            return varve(*command, "-b", node.address, "--user", user, "--password-file", password,
                         check=check)

        run_as("admin", nodes[0], "user", "create", "ann", "--new-password-file", password)
        backup = ["backup", nodes[0].directory, self.backup, "--full-speed"]
        self.assertIn("ClusterAction", run_as("ann", nodes[0], *backup, check=False).stderr)
        run_as("admin", nodes[0], "acl", "create", "--principal", "ann", "--cluster",
               "--operation", "cluster-action")
        run_as("ann", nodes[0], *backup)
        copy = Server(settings)
        varve("restore", self.backup, copy.directory)
        run_as("ann", self.enterContext(copy), "backup", self.root / "second", "--full-speed")

    def damage(self):
        node = self.open({})[0]
        for value in ("first", "second", "third"):
            varve("produce", "t", "-b", node.address, text=value + "\n")
        segment = wait_until(lambda: next((one for one in node.directory.glob("t-0*/*.log")
                                           if b"third" in one.read_bytes()), None), "the replica")
        varve("verify", node.directory)
        self.assertEqual(varve("salvage", node.directory, check=False).returncode, 5)
        node.stop()
        segment.write_bytes(segment.read_bytes().replace(b"second", b"broken"))
        result = varve("verify", node.directory, "--json", check=False)
        self.assertEqual(result.returncode, 4)
        self.assertEqual([row["folder"] for row in json_lines(result.stdout) if row["damage"]],
                         [segment.parent.name])
        return node, segment


class OneNode(Backups, unittest.TestCase):
    def open(self, settings):
        return [self.enterContext(Server(settings))]

    def restore(self, settings, *_):
        server = Server(settings)
        varve("restore", self.backup, server.directory)
        return self.enterContext(server).address

    def test_salvage(self):
        node, segment = self.damage()
        self.assertEqual(varve("backup", node.directory, self.backup, check=False).returncode, 4)
        self.assertIn("2 records kept", varve("salvage", node.directory).stdout)
        self.assertEqual(values_of(read_all(node.start().address, "t")), [b"first", b"third"])
        node.stop()
        shutil.rmtree(segment.parent)
        self.assertEqual(varve("verify", node.directory, check=False).returncode, 4)
        self.assertIn("missing", varve("salvage", node.directory).stdout)
        varve("verify", node.directory)

    def test_killed_broker(self):
        node = self.open({})[0]
        producer = make_producer(node.address, linger_ms=0)
        values = [b"%d" % n for n in range(10)]
        for value in values:  # these go through the journal
            self.assertEqual(send(producer, "t", [value]), [])
        node.kill()
        varve("backup", node.directory, self.backup)
        self.assertEqual(values_of(read_all(self.restore({}), "t")), values)


class ThreeNodes(Backups, unittest.TestCase):
    def open(self, settings):
        return self.enterContext(Cluster(settings=settings)).nodes

    def restore(self, settings, *key):
        cluster = Cluster(1, settings)
        first = cluster.nodes[0]
        command = ["restore", self.backup, first.directory, "--cluster", first.peer]
        self.assertIn("no key was given", varve(*command, check=False).stderr)
        varve(*command, *key)
        self.enterContext(cluster)
        cluster.add_node()
        cluster.add_node()
        cluster.wait_healthy()
        self.assertEqual({len(row["replicas"]) for row in cluster.partitions()}, {3})
        return cluster.bootstrap

    def test_salvage(self):
        node, segment = self.damage()
        varve("salvage", node.directory)
        self.assertIn(b"broken", segment.read_bytes())
        saved = node.directory / f"_salvaged.{segment.parent.name}"
        self.assertEqual(varve("read", saved).stdout, "first\nthird\n")


if __name__ == "__main__":
    unittest.main()
