"""Kafka clients that work through the cuts, and remember what they were promised."""

import collections
import random
import threading
import time
import zlib

from common import create_topic, make_consumer, make_producer, read_all, send
from confluent_kafka import OFFSET_BEGINNING, OFFSET_INVALID, KafkaException, TopicPartition
from varve_server import TIMEOUT

PARTITIONS = {"keyed": 24, "bulk": 1, "ledger": 4, "idle": 8}
LARGE_PARTITIONS = {"large": 4}
IDLE_RECORDS = 200
QUICK = {"reconnect_backoff_ms": 20, "reconnect_backoff_max_ms": 50,
         "topic_metadata_refresh_interval_ms": 200, "metadata_max_age_ms": 900_000,
         "topic_metadata_refresh_fast_interval_ms": 50, "socket_nagle_disable": True}
PRODUCER = {**QUICK, "retry_backoff_ms": 20, "linger_ms": 1, "batch_size": 32_000}


def create_topics(address, replicas, topics=PARTITIONS):
    for topic in topics:
        segment_bytes = 2 << 20 if topic == "bulk" else 64 << 10
        create_topic(address, topic, PARTITIONS[topic], {"segment.bytes": str(segment_bytes)},
                     replicas)
    # Groups commit offsets of these records. A broker rewinds offsets beyond a partition's end.
    producer = make_producer(address, enable_idempotence=True, **PRODUCER)
    for index in range(PARTITIONS["idle"]):
        assert not send(producer, "idle", [b"idle"] * IDLE_RECORDS, partition=index)


def mixed_clients(address, replicas, seed):
    create_topics(address, replicas)
    return [Records(address, seed), Reads(address), Commits(address), Transactions(address)]


def large_writers(address, replicas, seed):
    partitions = LARGE_PARTITIONS["large"]
    create_topic(address, "large", partitions, {}, replicas)
    return [LargeRecords(address, seed, index) for index in range(partitions)]


def trimmed_writers(address, replicas, seed):
    config = {"segment.bytes": str(256 << 10), "retention.bytes": str(2 << 20)}
    create_topic(address, "trimmed", 2, config, replicas)
    return [TrimmedRecords(address, seed, index) for index in range(2)]


def identity(message):
    return (message.topic(), message.partition(), message.offset(), message.key(),
            zlib.crc32(message.value()))


def stored(address, topic):
    return read_all(address, topic, {**PARTITIONS, **LARGE_PARTITIONS}[topic], check_crcs=True)


def assert_none(items, what):
    assert not items, f"{len(items)} {what}, such as {sorted(items)[:5]}"


class Witness(threading.Thread):
    """Repeats step() until it is stopped. Then check() compares the broker with its promises."""

    pause = 0  # seconds between steps

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address = address
        self.stopping = False
        self.promises = 0
        self.error = None

    def run(self):
        try:
            while not self.stopping:
                self.step()
                time.sleep(self.pause)
        except Exception as error:
            self.error = error

    def progress(self):
        if self.error:
            raise self.error
        return self.promises


class Records(Witness):
    """Keyed records, and a few that are large enough to be synced in their own file."""

    TOPICS = ("keyed", "bulk")

    def __init__(self, address, seed):
        super().__init__(address)
        self.chance = random.Random(seed)
        self.producer = make_producer(address, enable_idempotence=True, message_timeout_ms=0,
                                      **PRODUCER)
        self.acknowledged = set()

    def delivered(self, error, message):
        assert not error, error
        self.acknowledged.add(identity(message))
        self.promises += 1

    def step(self):
        for _ in range(10 if len(self.producer) < 200 else 0):
            topic, size = ("bulk", 600_000) if self.chance.random() < 0.001 else ("keyed", 800)
            self.producer.produce(topic, self.chance.randbytes(self.chance.randint(1, size)),
                                  self.chance.randbytes(8), on_delivery=self.delivered)
        self.producer.poll(0)
        time.sleep(0.005)

    def stored(self):
        return {identity(one) for name in self.TOPICS for one in stored(self.address, name)}

    def check(self):
        assert self.producer.flush(TIMEOUT) == 0, "records were not delivered"
        found = self.stored()
        assert_none(self.acknowledged - found, "acknowledged records are lost")
        assert_none(found - self.acknowledged, "records are duplicates or were never sent")


class LargeRecords(Records):
    """Fills new blocks of the journal or, above 128 KiB, of the partition's own file.

    Its segments rarely roll, because the sync of a directory ends a series of fast commits.
    """

    TOPICS = ("large",)

    def __init__(self, address, seed, partition):
        super().__init__(address, seed)
        self.partition = partition
        self.value = self.chance.randbytes(40_000 if partition % 2 else 140_000)

    def step(self):
        if len(self.producer) == 0:
            self.producer.produce("large", self.value, self.chance.randbytes(8), self.partition,
                                  on_delivery=self.delivered)
        self.producer.poll(0.01)

    def stored(self):
        return {one for one in super().stored() if one[1] == self.partition}


class TrimmedRecords(Records):
    """Overwrites reused segments, and reads its records back before retention deletes them."""

    BATCH = 30

    def __init__(self, address, seed, partition):
        super().__init__(address, seed + partition)
        self.partition = partition
        self.consumer = make_consumer(address, auto_offset_reset="error", check_crcs=True,
                                      fetch_error_backoff_ms=20, fetch_wait_max_ms=10, **QUICK)
        self.recent = collections.deque(maxlen=2 * self.BATCH)

    def delivered(self, error, message):
        assert not error, error
        self.recent.append(identity(message))

    def step(self):
        for _ in range(self.BATCH):
            value = self.chance.randbytes(self.chance.randint(1, 30_000))
            self.producer.produce("trimmed", value, self.chance.randbytes(8), self.partition,
                                  on_delivery=self.delivered)
            while len(self.producer) > 0:
                self.producer.poll(0.001)
        self.check()
        self.promises += 1

    def check(self):
        self.consumer.assign([TopicPartition("trimmed", self.partition, self.recent[0][2])])
        for wanted in self.recent:
            message = self.consumer.poll(TIMEOUT)
            assert message is not None and not message.error(), f"{wanted} is lost"
            assert identity(message) == wanted, f"{wanted} reads as {identity(message)}"


class Reads(Witness):
    """What a consumer has seen stays, even if its producer had no acknowledgement yet."""

    TOPICS = ("keyed", "ledger")

    def __init__(self, address):
        super().__init__(address)
        self.consumer = make_consumer(address, auto_offset_reset="error", check_crcs=True,
                                      fetch_error_backoff_ms=20, **QUICK)
        self.consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING)
                              for topic in self.TOPICS for index in range(PARTITIONS[topic])])
        self.seen = set()

    def step(self):
        for message in self.consumer.consume(1000, 0.05):
            assert not message.error(), message.error()
            self.seen.add(identity(message))
            self.promises += 1

    def check(self):
        self.consumer.close()
        found = {identity(one) for topic in self.TOPICS for one in stored(self.address, topic)}
        assert_none(self.seen - found, "records that were read are lost")


class GroupOffsets:
    """Commits go round the partitions. Each is read back before a later one can hide its loss."""

    def __init__(self, address, group):
        self.consumer = make_consumer(address, group, coordinator_query_interval_ms=100, **QUICK)
        # By partition: the last acknowledged offset, and those that were sent after it.
        self.possible = [[OFFSET_INVALID] for _ in range(PARTITIONS["idle"])]
        self.number = 0

    def next(self):
        turn, index = divmod(self.number + 1, len(self.possible))
        self.check([index])
        self.number += 1
        self.possible[index].append(1 + turn % IDLE_RECORDS)
        return [TopicPartition("idle", index, self.possible[index][-1])]

    def note_acknowledged(self):
        del self.possible[self.number % len(self.possible)][:-1]

    def check(self, indexes=range(PARTITIONS["idle"])):
        asked = [TopicPartition("idle", index) for index in indexes]
        for found in succeeded(self.consumer.committed(asked, TIMEOUT)):
            possible = self.possible[found.partition]
            assert found.offset in possible, f"the commit of {possible[0]} is lost: {found}"


def succeeded(partitions):
    for one in partitions:
        if one.error:
            raise KafkaException(one.error)
    return partitions


class Commits(Witness):
    def __init__(self, address):
        super().__init__(address)
        self.offsets = GroupOffsets(address, "plain")

    def step(self):
        time.sleep(0.005)
        try:
            succeeded(self.offsets.consumer.commit(offsets=self.offsets.next(), asynchronous=False))
        except KafkaException:
            return  # nothing was promised
        self.offsets.note_acknowledged()
        self.promises += 1

    def check(self):
        self.offsets.check()
        self.offsets.consumer.close()


class Transactions(Witness):
    """Each writes its number to all partitions, and commits an offset. Every fifth is aborted."""

    def __init__(self, address):
        super().__init__(address)
        self.offsets = GroupOffsets(address, "transactional")
        self.producer = make_producer(address, transactional_id="ledger", **PRODUCER)
        self.producer.init_transactions(TIMEOUT)
        self.producer.list_topics("ledger", TIMEOUT)
        self.committed = []

    def step(self):
        try:
            offsets = self.offsets.next()
        except KafkaException:
            return time.sleep(0.02)
        self.producer.begin_transaction()
        try:
            if self.write(self.offsets.number, offsets):
                return
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
        self.insist(self.producer.abort_transaction)

    def write(self, number, offsets):
        """Returns whether it has committed."""
        for index in range(PARTITIONS["ledger"]):
            self.producer.produce("ledger", b"%500d" % number, partition=index)
        self.insist(self.producer.send_offsets_to_transaction, offsets,
                    self.offsets.consumer.consumer_group_metadata())
        if number % 5 == 0:
            self.producer.flush(TIMEOUT)
            return False
        self.insist(self.producer.commit_transaction)
        self.committed.append(number)
        self.offsets.note_acknowledged()
        self.promises += 1
        return True

    @staticmethod
    def insist(call, *arguments):
        while True:
            try:
                return call(*arguments, TIMEOUT)
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise
                time.sleep(0.02)

    def check(self):
        # A successor starts only when the last transaction has all its markers.
        make_producer(self.address, transactional_id="ledger").init_transactions(TIMEOUT)
        self.offsets.check()
        self.offsets.consumer.close()
        found = collections.Counter((int(one.value()), one.partition())
                                    for one in stored(self.address, "ledger"))
        promised = collections.Counter((number, index) for number in self.committed
                                       for index in range(PARTITIONS["ledger"]))
        assert_none(promised - found, "committed records are lost")
        assert_none(found - promised, "aborted or duplicate records are visible")
