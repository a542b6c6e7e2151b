"""usage: produce.py BROKER TOPIC KEY VALUE..."""

import sys

from confluent_kafka import KafkaError, Message, Producer


def main(broker: str, topic: str, key: str, *values: str) -> None:
    producer = Producer({
        "bootstrap.servers": broker,
        "enable.idempotence": True,  # acks=all, and a retry makes no duplicate
        "partitioner": "murmur2_random",  # the same partition for a key as Java's client
        "delivery.timeout.ms": 30_000,
    })
    failures = []

    def report(error: KafkaError | None, record: Message) -> None:
        if error is None:
            print(f"stored in partition {record.partition()} at offset {record.offset()}")
        else:
            failures.append(error.str())

    for value in values:
        producer.produce(topic, key=key, value=value, on_delivery=report)
    producer.flush()
    if failures:
        sys.exit(f"{len(failures)} of {len(values)} not acknowledged: {failures[0]}")


if __name__ == "__main__":
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    main(*sys.argv[1:])
