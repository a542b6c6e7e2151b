"""Helpers that the tests with real Kafka clients share."""

import os
import socket
import struct
import subprocess
import sys
import unittest
from pathlib import Path

import confluent_kafka as confluent
from confluent_kafka.admin import AdminClient, NewTopic
from varve_server import TIMEOUT, Server, start_child, wait_until

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
OVERRIDES = {}  # librdkafka settings for every client of the process, such as its login


def kcat(address, *arguments, text="", config=None, check=True):
    command = ["kcat", "-b", address, *arguments]
    for key, value in (config or {}).items():
        command += ["-X", f"{key}={value}"]
    result = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT)
    if check and result.returncode != 0:
        raise AssertionError(f"{command} failed:\n{result.stderr}")
    return result


def client_config(address, config):
    """Keyword arguments name librdkafka's settings, with `_` in place of `.`."""
    return {"bootstrap.servers": address, "log_level": 2, "reconnect.backoff.max.ms": 200,
            **{key if key.endswith("_cb") else key.replace("_", "."): value
               for key, value in config.items()}, **OVERRIDES}


def make_producer(address, **config):
    return confluent.Producer(client_config(address, config))


def make_consumer(address, group="reader", **config):
    defaults = {"group_id": group, "auto_offset_reset": "earliest", "enable_auto_commit": False,
                "fetch_wait_max_ms": 50, "heartbeat_interval_ms": 100}
    return confluent.Consumer(client_config(address, {**defaults, **config}))


def make_admin(address, **config):
    return AdminClient(client_config(address, config))


def results(futures):
    return [future.result(TIMEOUT) for future in futures.values()]


def create_topic(address, name, partitions=1, config=None, replicas=1):
    admin = make_admin(address)
    results(admin.create_topics([NewTopic(name, partitions, replicas, config=config or {})]))


def send(producer, topic, values, **fields):
    """Produces and flushes. Returns the delivery errors."""
    errors = []
    for value in values:
        producer.produce(topic, value, on_delivery=lambda e, _: e and errors.append(e), **fields)
    if producer.flush(TIMEOUT) != 0:
        raise TimeoutError("records were not delivered")
    return errors


def read_all(address, topic, partitions=1, **config):
    """The messages of a topic, up to the end of each partition."""
    consumer = make_consumer(address, enable_partition_eof=True, **config)
    consumer.assign([confluent.TopicPartition(topic, index, confluent.OFFSET_BEGINNING)
                     for index in range(partitions)])
    messages, ended = [], set()

    def reached_end():
        for message in consumer.consume(10_000, 0.05):
            if not message.error():
                messages.append(message)
            elif message.error().code() == confluent.KafkaError._PARTITION_EOF:
                ended.add(message.partition())
            else:
                raise confluent.KafkaException(message.error())
        return len(ended) == partitions

    try:
        wait_until(reached_end, f"the end of {topic}")
    finally:
        consumer.close()
    return messages


def exchange(address, request):
    """Sends one encoded request on a new connection. Neither it nor the response has its size."""
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, port), TIMEOUT) as peer, peer.makefile("rb") as stream:
        peer.sendall(struct.pack(">i", len(request)) + request)
        return stream.read(struct.unpack(">i", stream.read(4))[0])


def stored_codec(address, topic):
    """The codec of the first batch of a topic. Clients fall back to none without saying so."""
    name = topic.encode()
    request = (struct.pack(">hhihiiiibih", 1, 4, 0, -1, -1, 0, 0, 1, 0, 1, len(name)) + name
               + struct.pack(">iiqi", 1, 0, 0, 1))  # Fetch version 4
    before_batch, attributes = 48 + len(name), 22
    return CODECS[exchange(address, request)[before_batch + attributes] & 7]


def values_of(messages):
    return [message.value() for message in messages]


def numbered(count):
    """Values that compress well."""
    return [b"record %06d " % number + b"." * 50 for number in range(count)]


class Copier:
    """Keeps copier.py running."""

    def __init__(self, address, directory, **environment):
        self.command = [sys.executable, "-B", Path(__file__).with_name("copier.py"), address]
        self.output = directory / "copier.out"
        self.output.touch()
        self.environment = {**os.environ, **environment}
        self.process = None

    def commits(self):
        if self.process is None or self.process.poll() is not None:
            with self.output.open("a") as output:
                self.process = start_child(self.command, stdout=output, env=self.environment)
        return self.output.read_text().count("\n")

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


class ServerTest(unittest.TestCase):
    """The tests of a class share one server. Each has its own name for topics and groups."""

    settings = {}

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(cls.settings))
        cls.address = cls.server.address

    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1]
