"""A Kafka client that stops halfway. Arguments: ADDRESS ROLE TOPIC NAME.

It prints a line once it is stuck, and ends with its standard input.
"""

import os
import sys

from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer

address, role, topic, name = sys.argv[1:]
config = {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT",
          "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "admin",
          "sasl.password": os.environ["PASSWORD"]}


def open_transaction():
    producer = Producer({**config, "transactional.id": name, "transaction.timeout.ms": 900_000})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce(topic, "uncommitted", partition=0)
    producer.flush()
    return producer


def consume_without_commit():
    consumer = Consumer({**config, "group.id": name, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False})
    consumer.subscribe([topic])
    while not consumer.poll(1):
        pass
    return consumer


def finish_all_but_the_first():
    consumer = ShareConsumer({**config, "group.id": name, "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([topic])
    producer = Producer({**config, "linger.ms": 10_000})
    # The group begins at the end, so only a delivery shows that it has begun.
    while not (jobs := list(consumer.poll(1))):
        for _ in range(5):
            producer.produce(topic, "job")
        producer.flush()
    for job in jobs:
        consumer.acknowledge(job, AcknowledgeType["RELEASE" if job is jobs[0] else "ACCEPT"])
    consumer.commit_sync()
    return consumer


client = {"transaction": open_transaction, "consumer": consume_without_commit,
          "worker": finish_all_but_the_first}[role]()
print("stuck", flush=True)
sys.stdin.read()
os._exit(0)
