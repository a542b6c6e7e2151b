"""usage: work.py BROKER TOPIC QUEUE"""

import gzip
import re
import signal
import sys
from pathlib import Path
from threading import Event

from confluent_kafka import AcknowledgeType, Message, ShareConsumer


def compress(job: Message) -> AcknowledgeType:
    name = (job.value() or b"").decode(errors="replace")
    if not re.fullmatch(r"\w[\w.-]*", name, re.ASCII):
        print(f"{name}: invalid name", flush=True)
        return AcknowledgeType.REJECT
    try:
        Path("archive", f"{name}.gz").write_bytes(gzip.compress(Path("uploads", name).read_bytes()))
    except OSError as error:
        print(f"{name}: delivery {job.delivery_count()} failed: {error.strerror}", flush=True)
        return AcknowledgeType.RELEASE
    print(f"{name}: compressed", flush=True)
    return AcknowledgeType.ACCEPT


def main(broker: str, topic: str, queue: str) -> None:
    stop = Event()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: stop.set())
    with ShareConsumer({
        "bootstrap.servers": broker,
        "group.id": queue,
        "share.acknowledgement.mode": "explicit",
        "max.poll.records": 1,
    }) as worker:
        worker.subscribe([topic])
        while not stop.is_set():
            for job in worker.poll(0.5):
                if (error := job.error()) is None:
                    worker.acknowledge(job, compress(job))
                else:
                    print(error.str(), file=sys.stderr)
            for failure in worker.commit_sync().values():
                if failure is not None:
                    print(f"jobs may be repeated: {failure}", file=sys.stderr)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
