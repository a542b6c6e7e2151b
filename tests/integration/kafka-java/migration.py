"""Follows the guide to moving from Kafka. suite.py sets `target`, `kafka` and `directory`."""

import os
import re
import shlex
import subprocess
import time
import unittest
from pathlib import Path

from common import (create_topic, make_admin, make_consumer, make_producer, read_all, results, send,
                    values_of)
from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import ConfigResource
from jvm import JAVA, TOOLS
from varve_cluster import varve
from varve_server import TIMEOUT, wait_until

PAGE = Path(__file__).resolve().parents[3] / "docs/broker/kafka.md"
GUIDE = PAGE.read_text().split("\n## Moving from Kafka\n")[1]
SERVE, PROPERTIES, MIRROR, USERS, COMPARE, DESCRIBE = re.findall(r"(?s)```\w+\n(.*?)```", GUIDE)
DAY_MS = 86_400_000


def contents(address, topic, partitions):
    messages = sorted(read_all(address, topic, partitions), key=lambda one: one.partition())
    return [(one.partition(), one.key(), one.value(), one.headers(), one.timestamp())
            for one in messages]


def set_config(address, topic, config):
    admin = make_admin(address)
    results(admin.alter_configs([ConfigResource("topic", topic, config)]))


class Migration(unittest.TestCase):
    # The guide adds the retention with a restart, and the target has it from the start.
    settings = dict(re.findall(r"--set (\S+)=(\S+)", SERVE)
                    + re.findall(r"`--set (topics\.\S+)=(\w+)`", GUIDE))

    def setUp(self):
        self.old, self.new = self.kafka.running().bootstrap, self.target.bootstrap
        # Both targets share the Kafka broker.
        admin = make_admin(self.old)
        left = {"orders", "prices", "history"} & set(admin.list_topics(timeout=TIMEOUT).topics)
        if left:
            results(admin.delete_topics(list(left), operation_timeout=TIMEOUT))
        mirror = ["-cp", os.environ["MIRROR_CLASSPATH"],
                  "org.apache.kafka.connect.mirror.MirrorMaker"]
        scripts = {name: [*JAVA, main] for name, main in TOOLS.items()}
        scripts["connect-mirror-maker.sh"] = [*JAVA, *mirror]
        scripts["varve"] = [os.path.abspath(os.environ["VARVE"])]
        for name, command in scripts.items():
            (self.directory / name).write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
            (self.directory / name).chmod(0o755)

    def with_addresses(self, block):
        addresses = {"9092": self.old, "19092": self.new}
        return re.sub(r"127\.0\.0\.1:(\d+)", lambda match: addresses[match[1]], block)

    def launch(self, block, output):
        environment = {**os.environ, "PATH": f"{self.directory}:{os.environ['PATH']}",
                       "PASSWORD": "secret"}
        process = subprocess.Popen(["bash", "-ec", self.with_addresses(block)], cwd=self.directory,
                                   env=environment, stdout=output, stderr=subprocess.STDOUT,
                                   text=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def shell(self, block):
        return self.launch(block, subprocess.PIPE).communicate(timeout=TIMEOUT)[0]

    def setting(self, topic, key):
        admin = make_admin(self.new)
        try:
            return results(admin.describe_configs([ConfigResource("topic", topic)]))[0][key].value
        except KafkaException:
            return None

    def fill_kafka(self):
        create_topic(self.old, "orders", 2, {"min.insync.replicas": "1"})
        create_topic(self.old, "prices", 1, {"cleanup.policy": "compact"})
        create_topic(self.old, "history", 1, {"retention.ms": "-1", "segment.ms": "1000"})
        producer = make_producer(self.old, compression_type="zstd")
        for key, value in ((b"tea", b"2"), (b"coffee", None)):
            self.assertEqual(send(producer, "prices", [value], key=key), [])
        month_ago = int(time.time() * 1000) - 30 * DAY_MS
        self.assertEqual(send(producer, "history", [b"old"], timestamp=month_ago), [])
        self.write_orders(range(100))
        for group in ("billing", "behind"):
            self.commit(group, read_all(self.old, "orders", 2))

    def write_orders(self, numbers):
        producer = make_producer(self.old, transactional_id="shop")
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        self.assertEqual(send(producer, "orders", [b"aborted"]), [])
        producer.abort_transaction(TIMEOUT)
        producer.begin_transaction()
        for number in numbers:
            producer.produce("orders", b"%d" % number, b"key", number % 2, headers={"by": "shop"})
        producer.commit_transaction(TIMEOUT)
        wait_until(lambda: len(read_all(self.old, "orders", 2)) == numbers.stop, "the commit")

    def commit(self, group, messages):
        ends = {one.partition(): one.offset() + 1 for one in messages}
        consumer = make_consumer(self.old, group)
        consumer.commit(offsets=[TopicPartition("orders", *end) for end in ends.items()],
                        asynchronous=False)
        consumer.close()

    def unread(self, group):
        """The values that the group would read from varve."""
        consumer = make_consumer(self.new, group)
        starts = consumer.committed([TopicPartition("orders", index) for index in (0, 1)], TIMEOUT)
        consumer.close()
        return {int(one.value()) for one in read_all(self.new, "orders", 2)
                if one.offset() >= starts[one.partition()].offset}

    def wait_for_copy(self):
        wait_until(lambda: self.shell(COMPARE) == "same\n", "the copy", pause=2)

    def test_guide(self):
        self.fill_kafka()
        self.assertNotIn("same", self.shell(COMPARE))
        (self.directory / "mirror.properties").write_text(self.with_addresses(PROPERTIES))
        log = self.enterContext((self.directory / "mirror.log").open("w"))
        mirror = self.launch("exec " + MIRROR, log)
        self.assertNotRegex(self.shell(USERS), "Exception|Error")
        self.assertIn("shop", varve("user", "list", "-b", self.new).stdout)
        self.assertIn("User:shop", varve("acl", "list", "-b", self.new).stdout)
        self.wait_for_copy()

        self.target.kill_next_node()
        set_config(self.old, "orders", {"retention.ms": str(3 * DAY_MS)})
        self.write_orders(range(100, 200))
        self.commit("billing", read_all(self.old, "orders", 2))
        self.wait_for_copy()
        for topic, partitions in (("orders", 2), ("prices", 1), ("history", 1)):
            self.assertEqual(contents(self.new, topic, partitions),
                             contents(self.old, topic, partitions))
        wait_until(lambda: not self.unread("billing"), "the group's offsets", pause=2)
        self.assertLessEqual(set(range(100, 200)), self.unread("behind"))
        self.assertRegex(self.shell(DESCRIBE), r"billing +orders +0 +\d+ +\d+ +0 ")
        self.assertEqual(self.setting("prices", "cleanup.policy"), "compact")
        wait_until(lambda: self.setting("orders", "retention.ms") == str(3 * DAY_MS),
                   "the changed setting", pause=1)
        mirror.terminate()
        mirror.wait(TIMEOUT)

        varve("produce", "orders", "-b", self.new, text="200\n")
        resumed = varve("consume", "orders", "--group", "billing", "-b", self.new)
        self.assertEqual(resumed.stdout, "200\n")
        self.check_retention()

    def check_retention(self):
        """The record is a month old, though varve appended it a moment ago."""
        self.assertEqual(send(make_producer(self.new), "history", [b"new"]), [])
        set_config(self.new, "history", {"segment.ms": "1000"})  # back to the default retention
        wait_until(lambda: values_of(read_all(self.new, "history")) == [b"new"], "retention",
                   pause=2)
