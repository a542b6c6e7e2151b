"""Kafka clients that keep working during faults, and the checks of what they were promised.

An idempotent producer writes "source" and the compacted topic "state". A transactional copier
copies "source" to "target" and aborts some transactions. A read_committed consumer reads "target".
"""

import collections
import threading
import time

from common import Copier, create_topic, make_consumer, make_producer, read_all
from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition
from varve_server import TIMEOUT, wait_until

PARTITIONS = 3
KEYS = 20
ISOLATIONS = ("read_committed", "read_uncommitted")
SMALL_SEGMENTS = {"segment.bytes": "65536"}
BATCH_BYTES = 32_000  # the backlog of an outage must not become a batch that no segment holds
COMPACTED = {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.compaction.lag.ms": "20000"}
QUICK = {"topic_metadata_refresh_interval_ms": 1000, "topic_metadata_refresh_fast_interval_ms": 50}


def positions(messages):
    return sorted((one.partition(), one.offset(), one.value()) for one in messages)


def acknowledged_positions(messages):
    """As positions(), for delivery reports in their order. librdkafka reports no offset for a batch
    that it takes as stored because the next one succeeded. Such a batch is just before that one."""
    rows, following = [], {}
    for one in reversed(messages):
        offset = following[one.partition()] - 1 if one.offset() is None else one.offset()
        following[one.partition()] = offset
        rows.append((one.partition(), offset, one.value()))
    return sorted(rows)


def assert_same_records(test, rows, expected, message):
    """Compares results of positions(). A failure shows the first and last that differ."""
    def lacking(some, others):
        short = [(index, offset, value.rstrip(b"."))
                 for index, offset, value in (collections.Counter(some)
                                              - collections.Counter(others))]
        return f"{len(short)}: {short[:5]} to {short[-5:]}"

    test.assertTrue(rows == expected, f"{message}\nmissing {lacking(expected, rows)}\n"
                                      f"unexpected {lacking(rows, expected)}")


def values_by_partition(rows):
    return [[value for partition, _, value in rows if partition == index]
            for index in range(PARTITIONS)]


class Workload:
    def __init__(self, cluster):
        self.address = cluster.bootstrap
        for topic in ("source", "target"):
            create_topic(self.address, topic, PARTITIONS, SMALL_SEGMENTS, replicas=3)
        create_topic(self.address, "state", 1, COMPACTED, replicas=3)
        self.copier = Copier(self.address, cluster.nodes[0].root, ABORT_EVERY="4",
                             COPY_RECORDS="500")
        self.acknowledged = collections.defaultdict(list)  # messages by topic
        self.progress = collections.Counter()  # acknowledgements by partition of "source"
        self.followed = []
        self.errors = []
        self.abandoned = 0
        self.writing = self.following = True
        self.threads = [threading.Thread(target=self._guarded, args=(work,), daemon=True)
                        for work in (self._write, self._follow)]
        for thread in self.threads:
            thread.start()

    def _guarded(self, work):
        try:
            work()
        except Exception as error:
            self.errors.append(error)

    def _delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.topic()].append(message)
            self.progress[message.topic(), message.partition()] += 1

    def _write(self):
        producer = make_producer(self.address, enable_idempotence=True, message_timeout_ms=0,
                                 batch_size=BATCH_BYTES, **QUICK)
        number = 0
        while self.writing:
            if len(producer) < 2000:
                for index in range(PARTITIONS):
                    producer.produce("source", b"%d:%d" % (index, number) + b"." * 200,
                                     partition=index, on_delivery=self._delivered)
                producer.produce("state", b"%d" % number + b"." * 200, b"%d" % (number % KEYS),
                                 on_delivery=self._delivered)
                number += 1
            producer.poll(0)
            time.sleep(0.04)
        if producer.flush(TIMEOUT) != 0:
            raise TimeoutError("records were not delivered")

    def _follow(self):
        consumer = make_consumer(self.address, auto_offset_reset="error", **QUICK)
        consumer.assign([TopicPartition("target", index, OFFSET_BEGINNING)
                         for index in range(PARTITIONS)])
        while self.following:
            for message in consumer.consume(1000, 0.1):
                if message.error():
                    self.errors.append(message.error())
                else:
                    self.followed.append(message)
        consumer.close()

    def abandon_transaction(self):
        """Leaves a transaction open, which only its timeout can end."""
        self.abandoned += 1
        producer = make_producer(self.address, transactional_id=f"abandoned-{self.abandoned}",
                                 transaction_timeout_ms=3000, **QUICK)
        try:
            producer.init_transactions(TIMEOUT)
            producer.list_topics("target", TIMEOUT)
            producer.begin_transaction()
            for index in range(PARTITIONS):
                producer.produce("target", b"aborted", partition=index)
            producer.flush(TIMEOUT)
        except KafkaException:
            pass  # it timed out first

    def wait_for_progress(self):
        """Until each partition has acknowledged a record, and a transaction has committed."""
        before, commits = self.progress.copy(), self.copier.commits()

        def has_advanced():
            assert not self.errors, self.errors
            return (self.copier.commits() > commits
                    and len(self.progress - before) == PARTITIONS + 1)

        try:
            wait_until(has_advanced, "the clients to make progress")
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {self.copier.commits() - commits} transactions, "
                               f"records {dict(self.progress - before)}") from None

    def check(self, test):
        self.writing = False
        self.threads[0].join()
        test.assertEqual(self.errors, [])
        source = positions(read_all(self.address, "source", PARTITIONS))
        assert_same_records(test, source, acknowledged_positions(self.acknowledged["source"]),
                            "'source' is not exactly the acknowledged records at their offsets")
        for values in values_by_partition(source):
            numbers = [int(value.rstrip(b".").split(b":")[1]) for value in values]
            test.assertTrue(numbers == list(range(len(numbers))), "records are out of order")
        self._check_compacted(test)

        def has_copied():
            self.copier.commits()
            return self.errors or len(self.followed) >= len(source)

        try:
            wait_until(has_copied, "the end of the copy")
        except TimeoutError as error:
            raise TimeoutError(f"{error}:\n{self._describe_copy(source)}") from None
        wait_until(self._has_no_open_transaction, "all transactions to end")
        test.assertEqual(self.errors, [])
        target = positions(read_all(self.address, "target", PARTITIONS))
        test.assertNotIn(b"aborted", {value for _, _, value in target})
        test.assertTrue(values_by_partition(target) == values_by_partition(source),
                        "'target' is not an exact copy of 'source'")
        assert_same_records(test, positions(self.followed), target,
                            "the consumer read something other than the committed records")
        written = read_all(self.address, "target", PARTITIONS, isolation_level="read_uncommitted")
        test.assertGreater(len(written), len(target))
        return f"{len(source)} records copied, {len(written) - len(target)} aborted"

    def _check_compacted(self, test):
        stored = read_all(self.address, "state")
        acknowledged = self.acknowledged["state"]
        test.assertLessEqual(set(positions(stored)), set(acknowledged_positions(acknowledged)))
        test.assertEqual({one.key(): one.value() for one in stored},
                         {one.key(): one.value() for one in acknowledged})

    def _describe_copy(self, source):
        """Shows whether records were not copied, not committed or not read, and which ones."""
        views = {"the consumer": self.followed}
        for isolation in ISOLATIONS:
            views[isolation] = read_all(self.address, "target", PARTITIONS,
                                        isolation_level=isolation)
        lines = [f"'source' ends at {[len(values) for values in values_by_partition(source)]}",
                 f"stable and end offsets of 'target': {self._target_ends()}"]
        for name, messages in views.items():
            seen = {one.value() for one in messages}
            missing = [(index, offset) for index, offset, value in source if value not in seen]
            lines.append(f"{name} lacks {len(missing)} records of 'source': "
                         f"{missing[:5]} to {missing[-5:]}")
        return "\n".join(lines)

    def _has_no_open_transaction(self):
        try:
            stable, end = self._target_ends()
        except KafkaException as error:  # librdkafka does not retry this request
            if error.args[0].code() != KafkaError.NOT_LEADER_FOR_PARTITION:
                raise
            return False
        return stable == end

    def _target_ends(self):
        ends = []
        for isolation in ISOLATIONS:
            consumer = make_consumer(self.address, isolation_level=isolation)
            ends.append([consumer.get_watermark_offsets(TopicPartition("target", index), TIMEOUT)[1]
                         for index in range(PARTITIONS)])
            consumer.close()
        return ends

    def close(self):
        self.writing = self.following = False
        self.copier.kill()
        self.threads[1].join(TIMEOUT)
