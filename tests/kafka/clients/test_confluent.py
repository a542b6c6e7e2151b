"""confluent-kafka, the Python binding of librdkafka."""

import time
import unittest

from common import (CODECS, ServerTest, create_topic, make_admin, make_consumer, make_producer,
                    numbered, read_all, results, send, stored_codec, values_of)
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import ConfigResource, NewPartitions, NewTopic
from varve_server import TIMEOUT, wait_until


class Produce(ServerTest):
    def test_every_codec_with_idempotence(self):
        for codec in CODECS:
            with self.subTest(codec):
                producer = make_producer(self.address, compression_codec=codec, linger_ms=100,
                                         enable_idempotence=True, batch_num_messages=100)
                self.assertEqual(send(producer, codec, numbered(1000)), [])
                self.assertEqual(values_of(read_all(self.address, codec)), numbered(1000))
                self.assertEqual(stored_codec(self.address, codec), codec)

    def test_every_acks(self):
        for acks in (0, 1, -1):
            producer = make_producer(self.address, acks=acks)
            self.assertEqual(send(producer, self.name, [b"%d" % acks]), [])
        wait_until(lambda: len(read_all(self.address, self.name)) == 3, "all records")

    def test_offsets_by_time(self):
        producer = make_producer(self.address)
        for timestamp in (1000, 3000, 2000):
            send(producer, self.name, [b"v"], timestamp=timestamp)
        consumer = make_consumer(self.address)
        found = [consumer.offsets_for_times([TopicPartition(self.name, 0, time)], TIMEOUT)[0].offset
                 for time in (0, 1001, 3000, 3001)]
        self.assertEqual(found, [0, 1, 1, -1])

    def test_refused_records(self):
        create_topic(self.address, self.name,
                     config={"max.message.bytes": "1000", "cleanup.policy": "compact"})
        producer = make_producer(self.address)
        (large,) = send(producer, self.name, [b"v" * 2000], key=b"k")
        self.assertEqual(large.code(), KafkaError.MSG_SIZE_TOO_LARGE)
        (keyless,) = send(producer, self.name, [b"v"])
        self.assertEqual(keyless.code(), KafkaError.INVALID_RECORD)


class Groups(ServerTest):
    def join(self, **config):
        consumer = make_consumer(self.address, self.name, **config)
        consumer.subscribe([self.name])
        return consumer

    def wait_for_shares(self, consumers, shares):
        def balanced():
            for consumer in consumers:
                consumer.poll(0.01)
            return [len(consumer.assignment()) for consumer in consumers] == shares
        wait_until(balanced, f"the shares {shares}")

    def test_members_share_partitions(self):
        create_topic(self.address, self.name, 4)
        for strategy in ("range", "cooperative-sticky"):
            with self.subTest(strategy):
                first = self.join(partition_assignment_strategy=strategy)
                self.wait_for_shares([first], [4])
                second = self.join(partition_assignment_strategy=strategy)
                self.wait_for_shares([first, second], [2, 2])
                second.close()
                self.wait_for_shares([first], [4])
                first.close()

    def test_static_member_returns_without_a_rebalance(self):
        create_topic(self.address, self.name, 2)
        config = {"session_timeout_ms": 300_000}
        stays = self.join(group_instance_id="stays", **config)
        returns = self.join(group_instance_id="returns", **config)
        self.wait_for_shares([stays, returns], [1, 1])
        returns.close()
        # `stays` is not polled, so a rebalance could not complete.
        returns = self.join(group_instance_id="returns", **config)
        self.wait_for_shares([returns], [1])
        returns.close()
        stays.close()

    def test_committed_offsets_survive_a_kill(self):
        send(make_producer(self.address), self.name, numbered(5))
        consumer = self.join()
        consumer.commit(consumer.consume(3, TIMEOUT)[-1], asynchronous=False)
        consumer.close()
        self.server.kill()
        self.server.start()
        consumer = self.join()
        self.assertEqual(values_of(consumer.consume(2, TIMEOUT)), numbered(5)[3:])
        consumer.close()


class Transactions(ServerTest):
    def begin(self, *values):
        producer = make_producer(self.address, transactional_id=self.name)
        producer.init_transactions(TIMEOUT)
        producer.list_topics(self.name, TIMEOUT)
        producer.begin_transaction()
        send(producer, self.name, values)
        return producer

    def read(self, isolation="read_committed"):
        return values_of(read_all(self.address, self.name, isolation_level=isolation))

    def test_only_committed_records_are_read(self):
        self.begin(b"aborted").abort_transaction(TIMEOUT)
        producer = self.begin(b"committed")
        self.assertEqual(self.read(), [])
        producer.commit_transaction(TIMEOUT)
        self.assertEqual(self.read(), [b"committed"])
        self.assertEqual(self.read("read_uncommitted"), [b"aborted", b"committed"])

    def test_a_new_producer_fences_the_old_one(self):
        old = self.begin(b"old")
        self.begin(b"new").commit_transaction(TIMEOUT)
        with self.assertRaises(KafkaException) as caught:
            old.commit_transaction(TIMEOUT)
        self.assertEqual(caught.exception.args[0].code(), KafkaError._FENCED)
        self.assertEqual(self.read(), [b"new"])

    def test_one_producer_continues_in_order_after_its_aborts(self):
        consumer = make_consumer(self.address, self.name)
        producer = make_producer(self.address, transactional_id=self.name, batch_num_messages=2)
        producer.init_transactions(TIMEOUT)
        producer.list_topics(self.name, TIMEOUT)
        for offset, commit in enumerate((False, True, False, False, True, True)):
            producer.begin_transaction()
            self.assertEqual(send(producer, self.name, numbered(20)), [])
            producer.send_offsets_to_transaction([TopicPartition(self.name, 0, offset)],
                                                 consumer.consumer_group_metadata(), TIMEOUT)
            (producer.commit_transaction if commit else producer.abort_transaction)(TIMEOUT)
        self.assertEqual(self.read(), numbered(20) * 3)
        self.assertEqual(consumer.committed([TopicPartition(self.name, 0)], TIMEOUT)[0].offset, 5)

    def test_an_abort_without_a_flush_can_be_repeated_until_it_succeeds(self):
        producer = make_producer(self.address, transactional_id=self.name, linger_ms=0,
                                 retry_backoff_ms=5)
        producer.init_transactions(TIMEOUT)
        producer.list_topics(self.name, TIMEOUT)

        def abort():
            try:
                producer.abort_transaction(1)
            except KafkaException as error:
                self.assertTrue(error.args[0].retriable(), error)
                return False
            return True

        # The first batch after an abort is refused. Some pauses end while it is in flight.
        for step, value in enumerate(numbered(12)):
            producer.begin_transaction()
            self.assertEqual(send(producer, self.name, [b"aborted"]), [])
            producer.abort_transaction(TIMEOUT)
            producer.begin_transaction()
            producer.produce(self.name, bytes(900_000))
            time.sleep(0.001 + step * 0.0005)
            wait_until(abort, "the abort")
            producer.begin_transaction()
            self.assertEqual(send(producer, self.name, [value]), [])
            producer.commit_transaction(TIMEOUT)
        self.assertEqual(self.read(), numbered(12))

    def test_offsets_commit_with_the_transaction(self):
        consumer = make_consumer(self.address, self.name)
        for offset, commit in ((1, True), (2, False)):
            producer = self.begin(b"v")
            producer.send_offsets_to_transaction([TopicPartition(self.name, 0, offset)],
                                                 consumer.consumer_group_metadata(), TIMEOUT)
            (producer.commit_transaction if commit else producer.abort_transaction)(TIMEOUT)
            (committed,) = consumer.committed([TopicPartition(self.name, 0)], TIMEOUT)
            self.assertEqual(committed.offset, 1)


class Admin(ServerTest):
    def assert_fails(self, code, futures):
        with self.assertRaises(KafkaException) as caught:
            results(futures)
        self.assertEqual(caught.exception.args[0].code(), code)

    def test_topics(self):
        admin = make_admin(self.address)
        topic = NewTopic(self.name, 2, 1)
        results(admin.create_topics([topic]))
        self.assert_fails(KafkaError.TOPIC_ALREADY_EXISTS, admin.create_topics([topic]))
        results(admin.create_partitions([NewPartitions(self.name, 5)]))
        self.assert_fails(KafkaError.INVALID_PARTITIONS,
                          admin.create_partitions([NewPartitions(self.name, 4)]))
        self.assertEqual(len(admin.list_topics(timeout=TIMEOUT).topics[self.name].partitions), 5)
        results(admin.delete_topics([self.name]))
        self.assertNotIn(self.name, admin.list_topics(timeout=TIMEOUT).topics)
        self.assert_fails(KafkaError.UNKNOWN_TOPIC_OR_PART, admin.delete_topics([self.name]))

    def test_configs(self):
        admin = make_admin(self.address)
        create_topic(self.address, self.name, config={"retention.bytes": "1000000"})

        def alter(config):
            return admin.alter_configs([ConfigResource("topic", self.name, set_config=config)])

        results(alter({"retention.ms": "5000"}))
        self.assert_fails(KafkaError.INVALID_CONFIG, alter({"retention.ms": "soon"}))
        self.assert_fails(KafkaError.INVALID_CONFIG, alter({"no.such.setting": "1"}))
        (config,) = results(admin.describe_configs([ConfigResource("topic", self.name)]))
        self.assertEqual(config["retention.ms"].value, "5000")
        self.assertTrue(config["retention.bytes"].is_default)
        (broker,) = results(admin.describe_configs([ConfigResource("broker", "1")]))
        self.assertEqual(broker["auto.create.topics.enable"].value, "true")


if __name__ == "__main__":
    unittest.main()
