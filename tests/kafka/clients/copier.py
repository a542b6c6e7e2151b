"""Copies the topic "source" to "target" exactly once. Prints a line after each transaction.

It exits on any error, and relies on being started again. With $ABORT_EVERY, it also writes
"aborted" in a transaction that it aborts, once in so many transactions. $COPY_RECORDS is the most
records in one transaction.
"""

import itertools
import os
import sys

from common import make_consumer, make_producer
from confluent_kafka import TopicPartition
from varve_server import TIMEOUT


def copy(address):
    # A backlog must not become a batch that a small segment cannot hold.
    producer = make_producer(address, transactional_id="copier", linger_ms=0, retry_backoff_ms=20,
                             batch_size=32_000)
    producer.init_transactions(TIMEOUT)  # aborts what a predecessor left open
    producer.list_topics("target", TIMEOUT)
    consumer = make_consumer(address, "copier", group_instance_id="copier")
    consumer.subscribe(["source"])
    aborts = itertools.cycle(range(int(os.environ.get("ABORT_EVERY", 1))))
    batch = int(os.environ.get("COPY_RECORDS", 10))
    while True:
        messages = [message for message in consumer.consume(batch, 0.05) if not message.error()]
        if not messages:
            continue
        if next(aborts) == 1:
            producer.begin_transaction()
            for message in messages[:10]:
                producer.produce("target", b"aborted", partition=message.partition())
            producer.flush(TIMEOUT)
            producer.abort_transaction(TIMEOUT)
        producer.begin_transaction()
        for message in messages:
            producer.produce("target", message.value(), partition=message.partition())
        ends = {message.partition(): message.offset() + 1 for message in messages}
        offsets = [TopicPartition("source", index, end) for index, end in ends.items()]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT)
        producer.commit_transaction(TIMEOUT)
        print("committed", flush=True)


if __name__ == "__main__":
    copy(sys.argv[1])
