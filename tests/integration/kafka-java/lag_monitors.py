"""Readers of __consumer_offsets. suite.py sets `name`, `target`, `directory` and `jvm`."""

import json
import socket
import subprocess
import unittest
import urllib.request

from common import create_topic, make_consumer, make_producer, read_all, send
from confluent_kafka import KafkaException, TopicPartition
from jvm import TOOLS
from varve_cluster import free_address
from varve_server import TIMEOUT, wait_until

BURROW = """
[general]
pidfile = "burrow.pid"
[zookeeper]
servers = ["127.0.0.1:{zookeeper}"]
root-path = "/"
[httpserver.default]
address = "{http}"
[client-profile.test]
kafka-version = "2.0.0"
[cluster.test]
class-name = "kafka"
servers = {servers}
client-profile = "test"
topic-refresh = 2
offset-refresh = 1
[consumer.test]
class-name = "kafka"
cluster = "test"
servers = {servers}
client-profile = "test"
"""


class LagMonitors(unittest.TestCase):
    def setUp(self):
        create_topic(self.target.bootstrap, self.name, replicas=self.target.nodes)
        self.assertEqual(send(make_producer(self.target.bootstrap), self.name, [b"v"] * 10), [])

    def join(self, **config):
        self.member = make_consumer(self.target.bootstrap, self.name, client_id="worker", **config)
        self.addCleanup(self.member.close)
        self.member.subscribe([self.name])
        wait_until(lambda: self.member.poll(0.1) and self.member.assignment(), "an assignment")

    def commit(self, offset):
        self.member.poll(0)
        try:
            return self.member.commit(offsets=[TopicPartition(self.name, 0, offset)],
                                      asynchronous=False)
        except KafkaException:
            return None

    def formatted(self, formatter):
        """The last key and value of this test's group."""
        count = len(read_all(self.target.bootstrap, "__consumer_offsets"))
        self.jvm.send(tool=TOOLS["kafka-console-consumer.sh"], input="", arguments=[
            "--bootstrap-server", self.target.bootstrap, "--topic", "__consumer_offsets",
            "--from-beginning", "--max-messages", str(count),
            "--formatter", f"org.apache.kafka.tools.consumer.{formatter}MessageFormatter"])
        result = self.jvm.receive(TIMEOUT)
        self.assertEqual(result["status"], 0, result["output"])
        records = [json.JSONDecoder().raw_decode('{"key"' + rest)[0]
                   for rest in result["output"].split('{"key"')[1:]]
        *_, last = (one for one in records if one["key"]["data"]["group"] == self.name)
        return last["key"]["data"], last["value"]["data"]

    def check_formatters(self, **config):
        self.join(**config)
        wait_until(lambda: self.commit(7), "a commit")
        key, value = self.formatted("Offsets")
        self.assertEqual((key["topic"], key["partition"], value["offset"]), (self.name, 0, 7))
        [member] = self.formatted("GroupMetadata")[1]["members"]
        self.assertEqual(member["clientId"], "worker")
        self.assertEqual(member.get("groupInstanceId"), config.get("group_instance_id"))

    def test_formatters(self):
        self.check_formatters()

    def test_formatters_with_static_member(self):
        self.check_formatters(group_instance_id="first")

    def start_burrow(self):
        # It needs an address for ZooKeeper, but no answer while its root path is "/".
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.http = free_address()
        (self.directory / "burrow.toml").write_text(BURROW.format(
            zookeeper=silent.getsockname()[1], http=self.http,
            servers=json.dumps(self.target.bootstrap.split(","))))
        log = self.enterContext((self.directory / "burrow.log").open("w"))
        self.burrow = self.enterContext(subprocess.Popen(
            ["Burrow", "--config-dir", "."], cwd=self.directory, stdout=log, stderr=log))
        self.addCleanup(self.burrow.kill)

    def burrow_partition(self):
        self.assertIsNone(self.burrow.poll(), "Burrow has ended; see burrow.log")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{self.http}/v3/kafka/test/consumer/{self.name}",
                             timeout=TIMEOUT) as response:
                return json.load(response)["topics"][self.name][0]
        except (OSError, LookupError):
            return {}

    def await_lag(self, lag):
        wait_until(lambda: self.commit(10 - lag)
                   and self.burrow_partition().get("current-lag") == lag,
                   f"a lag of {lag} in Burrow", pause=0.5)

    def test_burrow_follows_a_group_through_kills(self):
        if self.target.name == "kafka":
            self.skipTest("Kafka 4 lacks ListOffsets version 0")
        self.start_burrow()
        self.join()
        self.await_lag(7)
        for kills in range(self.target.nodes):
            self.target.kill_next_node()
            self.await_lag(6 - kills)
        self.assertEqual(self.burrow_partition()["owner"], "/127.0.0.1")
