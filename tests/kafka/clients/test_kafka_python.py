"""kafka-python, which uses old versions of the APIs."""

import re
import unittest
from pathlib import Path

from common import CODECS, ServerTest, numbered, read_all, stored_codec, values_of
from kafka import (KafkaAdminClient, KafkaClient, KafkaConsumer, KafkaProducer, TopicPartition,
                   errors)
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from varve_server import TIMEOUT, wait_until


class KafkaPython(ServerTest):
    def client(self, kind, *topics, **config):
        client = kind(*topics, bootstrap_servers=self.address, **config)
        self.addCleanup(client.close)
        return client

    def consumer(self, topic, **config):
        return self.client(KafkaConsumer, topic, auto_offset_reset="earliest", fetch_max_wait_ms=50,
                           enable_auto_commit=False, consumer_timeout_ms=TIMEOUT * 1000, **config)

    def produce(self, topic, values, **config):
        producer = self.client(KafkaProducer, acks="all", linger_ms=100, **config)
        futures = [producer.send(topic, value, headers=[("by", b"python")]) for value in values]
        return [future.get(TIMEOUT).offset for future in futures]

    def test_every_codec(self):
        for codec in CODECS:
            with self.subTest(codec):
                offsets = self.produce(codec, numbered(100),
                                       compression_type=None if codec == "none" else codec)
                self.assertEqual(offsets, list(range(100)))
                self.assertEqual(stored_codec(self.address, codec), codec)
                consumer = self.consumer(codec)
                records = [next(consumer) for _ in offsets]
                self.assertEqual([record.value for record in records], numbered(100))
                self.assertEqual(records[0].headers, [("by", b"python")])
                self.assertEqual(values_of(read_all(self.address, codec)), numbered(100))

    def test_group(self):
        self.produce(self.name, numbered(5))
        first = self.consumer(self.name, group_id=self.name, client_id="first")
        self.assertEqual([next(first).offset for _ in range(3)], [0, 1, 2])
        first.commit()

        admin = self.client(KafkaAdminClient)
        self.assertIn((self.name, "consumer"), admin.list_consumer_groups())
        (group,) = admin.describe_consumer_groups([self.name])
        self.assertEqual((group.state, group.members[0].client_id), ("Stable", "first"))
        offsets = admin.list_consumer_group_offsets(self.name)
        self.assertEqual(offsets[TopicPartition(self.name, 0)].offset, 3)

        first.close()
        self.assertEqual(next(self.consumer(self.name, group_id=self.name)).offset, 3)

    def test_admin(self):
        admin = self.client(KafkaAdminClient)
        topic = NewTopic(self.name, 2, 1, topic_configs={"retention.ms": "1000"})
        admin.create_topics([topic])
        self.assertRaises(errors.TopicAlreadyExistsError, admin.create_topics, [topic])
        admin.create_partitions({self.name: NewPartitions(3)})
        self.assertEqual(len(admin.describe_topics([self.name])[0]["partitions"]), 3)

        admin.alter_configs([ConfigResource("topic", self.name, {"retention.ms": "2000"})])
        (response,) = admin.describe_configs(
            [ConfigResource("topic", self.name, {"retention.ms": None})])
        self.assertEqual([entry[:2] for entry in response.resources[0][4]],
                         [("retention.ms", "2000")])
        admin.delete_topics([self.name])
        wait_until(lambda: self.name not in admin.list_topics(), "the deletion")

    def test_the_manual_lists_the_advertised_apis(self):
        manual = Path(__file__).resolve().parents[3] / "docs/reference/kafka-compatibility.md"
        rows = re.findall(r"^\| (\d+) \| \w+ \| (\d+)(?:–(\d+))? \|",
                          manual.read_text(encoding="utf-8"), re.MULTILINE)
        listed = {int(key): (int(first), int(last or first)) for key, first, last in rows}
        listed[0] = (0, listed[0][1])  # Produce is advertised from version 0
        client = self.client(KafkaClient)
        client.check_version(timeout=TIMEOUT)
        self.assertEqual(client.get_api_versions(), listed)


if __name__ == "__main__":
    unittest.main()
