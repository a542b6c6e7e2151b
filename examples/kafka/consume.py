"""usage: consume.py BROKER TOPIC GROUP"""

import signal
import sys
from contextlib import closing
from threading import Event

from confluent_kafka import Consumer, KafkaException


def main(broker: str, topic: str, group: str) -> None:
    stop = Event()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: stop.set())
    with closing(Consumer({
        "bootstrap.servers": broker,
        "group.id": group,
        "auto.offset.reset": "earliest",  # where a new group starts
        "enable.auto.commit": False,
    })) as consumer:
        consumer.subscribe([topic])
        while not stop.is_set():
            records = consumer.consume(100, timeout=0.5)
            for record in records:
                if (error := record.error()) is None:
                    value = (record.value() or b"").decode(errors="replace")
                    print(record.partition(), record.offset(), value, flush=True)
                elif error.fatal():
                    sys.exit(error.str())
                else:  # the client tries again
                    print(error.str(), file=sys.stderr)
            try:
                if any(record.error() is None for record in records):
                    consumer.commit(asynchronous=False)
            except KafkaException as failure:
                print(f"records may be repeated: {failure}", file=sys.stderr)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
