"""Appends a record through gRPC, then prints the records that its group has not read yet.

usage: client.py HOST:PORT TOPIC

docs/broker/grpc.md shows how to generate the modules of varve.v1.
"""

import sys

import grpc
from varve.v1 import broker_pb2 as pb, broker_pb2_grpc

GROUP = "example"
TIMEOUT = 30  # seconds


def main(address: str, topic: str) -> None:
    with grpc.insecure_channel(address) as channel:
        broker = broker_pb2_grpc.BrokerStub(channel)
        greeting = pb.Record(key=b"greeting", value=b"hello from Python")
        broker.Produce(pb.ProduceRequest(topic=topic, partition=0, records=[greeting]), TIMEOUT)

        # The stream follows the partition until it is cancelled.
        pages = broker.ConsumeStream(pb.ConsumeRequest(topic=topic, partition=0, group=GROUP))
        for page in pages:
            for record in page.records:
                print(record.offset, record.key.decode(), record.value.decode())
            position = pb.GroupOffset(topic=topic, partition=0, offset=page.next_offset)
            broker.CommitOffsets(pb.CommitOffsetsRequest(group=GROUP, offsets=[position]), TIMEOUT)
            if page.next_offset == page.end_offset:
                break
        pages.cancel()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2])
