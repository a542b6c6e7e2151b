#!/usr/bin/env python3
"""Measures searches and time ranges against `varve serve`. It needs only the command."""

import contextlib
import http.client
import json
import multiprocessing
import os
import random
import socket
import statistics
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from support import script
from support.script import QUICK, Metrics

BATCHES = 2048 if QUICK else 8192
BATCH_RECORDS = 100  # of about 200 bytes
NEEDLE: dict[str, Any] = {"text": '"status":"refunded"'}


def require(fine: bool, what: str) -> None:
    if not fine:
        raise SystemExit(what)


class Client:
    """Speaks just enough of each protocol. A fetch neither checks nor parses its records."""

    def __init__(self, ports: dict[str, int]) -> None:
        self.ports = ports
        self.http = http.client.HTTPConnection("127.0.0.1", ports["http"])
        self.kafka = socket.create_connection(("127.0.0.1", ports["kafka"]))
        self.kafka.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.lines = socket.create_connection(("127.0.0.1", ports["json-tcp"])).makefile("rw")
        self.buffer = memoryview(bytearray(2 << 20))

    def post(self, path: str, body: object) -> Any:
        self.http.request("POST", "/v1/topics" + path, json.dumps(body).encode())
        response = self.http.getresponse()
        reply = json.load(response)
        require(response.status < 300, f"{path}: {reply.get('error')}")
        return reply

    def call(self, key: int, version: int, head: bytes, topic: str, tail: bytes) -> memoryview:
        """Sends a Kafka request for partition 0. Returns what follows the partition's error."""
        name = struct.pack(f">ih{len(topic)}sii", 1, len(topic), topic.encode(), 1, 0)
        frame = struct.pack(">hhih", key, version, 0, 0) + head + name + tail
        self.kafka.sendall(struct.pack(">i", len(frame)) + frame)
        size = int.from_bytes(self.kafka.recv(4, socket.MSG_WAITALL))
        self.kafka.recv_into(self.buffer, size, socket.MSG_WAITALL)
        error = bytes(self.buffer[:100]).index(name) + len(name)
        require(size > 0 and not any(self.buffer[error:error + 2]), f"request {key} failed")
        return self.buffer[error + 2:size]

    def produce(self, topic: str, batch: bytes) -> None:
        sized = struct.pack(">iq", len(batch), 0) + batch[8:]
        self.call(0, 3, struct.pack(">hhi", -1, 1, 30_000), topic, sized)

    def fetch(self, topic: str) -> Iterator[memoryview]:
        """Yields each batch of the topic. It is valid until the next."""
        offset, end = 0, 1
        while offset < end:
            reply = self.call(1, 4, struct.pack(">iiiib", -1, 0, 1, 1 << 20, 0), topic,
                              struct.pack(">qi", offset, 1 << 20))
            end, at = int.from_bytes(reply[:8]), 24
            while at < len(reply):
                base, size, last = struct.unpack_from(">qi11xi", reply, at)
                yield reply[at:at + 12 + size]
                offset, at = base + last + 1, at + 12 + size

    def search(self, topic: str, query: dict[str, Any]) -> int:
        count, cursor = 0, None
        while True:
            reply = self.post(f"/{topic}/search", {**query, "cursor": cursor})
            count += len(reply["records"])
            if not (cursor := reply["cursor"]):
                return count

    def read_range(self, topic: str, begin: int, end: int) -> int:
        request, count = {"action": "read", "topic": topic, "start_ts": begin, "end_ts": end}, 0
        while True:
            print(json.dumps(request), file=self.lines, flush=True)
            reply = json.loads(self.lines.readline())
            count += len(reply["messages"])
            if not reply["cursor"]:
                return count
            request["cursor"] = reply["cursor"]


@contextlib.contextmanager
def broker() -> Iterator[Client]:
    with script.folder() as root:
        command = [os.environ["VARVE_BENCH_COMMAND"], "serve", f"{root}/data", "--log-format=json"]
        command += [f"--{name}=127.0.0.1:0" for name in ("kafka", "http", "json-tcp")]
        environment = {k: v for k, v in os.environ.items() if not k.startswith("VARVE_")}
        log = Path(root, "log")
        with log.open("w") as out, subprocess.Popen(command, env=environment, stderr=out) as server:
            try:
                while '"ready"' not in (text := log.read_text()):
                    require(server.poll() is None, "the server did not start: " + text)
                    time.sleep(0.01)
                events = [json.loads(line) for line in text.splitlines() if '"listening"' in line]
                yield Client({one["listener"]: int(one["address"].split(":")[1]) for one in events})
            finally:
                server.kill()


def fill_orders(client: Client, codec: str) -> None:
    """Repeats 64 different batches, and ends with the only record that has the needle."""
    rng = random.Random(1)

    def order(status: str) -> dict[str, str]:
        value = {"id": rng.randbytes(16).hex(), "customer": rng.randrange(10**6), "status": status,
                 "items": [{"sku": rng.randbytes(4).hex(), "price": rng.randrange(9999)}
                           for _ in range(3)]}
        return {"key": rng.randbytes(6).hex(), "value": json.dumps(value, separators=(",", ":"))}

    client.post("", {"name": "models", "config": {"compression.type": codec}})
    for _ in range(64):
        statuses = rng.choices(("paid", "reserved", "fulfilled"), k=BATCH_RECORDS)
        client.post("/models/records?ack=os", list(map(order, statuses)))
    models = list(map(bytes, client.fetch("models")))
    client.post("", {"name": "orders"})
    for number in range(BATCHES):
        client.produce("orders", models[number % len(models)])
    client.post("/orders/records", order("refunded"))


def median_seconds(work: Callable[[], int], expected: int, times: int) -> float:
    taken = []
    for _ in range(times):
        begin = time.perf_counter()
        require(work() == expected, "a read returned the wrong number of records")
        taken.append(time.perf_counter() - begin)
    return statistics.median(taken)


def rate(client: Client, codec: str) -> Metrics:
    fill_orders(client, codec)
    records = BATCHES * BATCH_RECORDS
    any_case = {**NEEDLE, "ignore_case": True}
    fetch = median_seconds(lambda: sum(1 for _ in client.fetch("orders")), BATCHES + 1, 5)
    return {
        "fetch_per_s": records / fetch,
        "search_per_s": records / median_seconds(lambda: client.search("orders", NEEDLE), 1, 5),
        "any_case_per_s": records / median_seconds(lambda: client.search("orders", any_case), 1, 3),
    }


def search_forever(ports: dict[str, int]) -> None:
    client = Client(ports)
    while client.search("orders", NEEDLE) == 1:
        pass


def latency(client: Client, codec: str) -> Metrics:
    fill_orders(client, codec)
    client.post("/live/records", {"value": "x" * 200})
    batch = bytes(next(client.fetch("live")))

    def produce_paced(name: str) -> Metrics:
        taken = []
        for _ in range(1100):
            time.sleep(0.001)
            begin = time.perf_counter_ns()
            client.produce("live", batch)
            taken.append(time.perf_counter_ns() - begin)
        percentiles = statistics.quantiles(taken[100:], n=100)
        return {f"{name}_p50_ns": percentiles[49], f"{name}_p99_ns": percentiles[98]}

    metrics = produce_paced("alone")
    searcher = multiprocessing.Process(target=search_forever, args=(client.ports,), daemon=True)
    searcher.start()
    metrics |= produce_paced("searched")
    require(searcher.is_alive(), "the search failed")
    searcher.kill()
    searcher.join()
    return metrics


def time_range(client: Client, history: str) -> Metrics:
    """Asks for ten records in the middle of 4 MB times `history`."""
    count, first = 4000 * int(history), time.time_ns() // 10**6 - 100_000
    client.post("", {"name": "t", "config": {"segment.bytes": 1 << 20}})
    for at in range(first, first + count, 100):
        records = [{"value": "x" * 1000, "timestamp": at + i} for i in range(100)]
        client.post("/t/records?ack=os", records)
    os.sync()
    begin = first + count // 2
    query = {"from": begin, "until": begin + 10}
    return {
        "search_ns": 1e9 * median_seconds(lambda: client.search("t", query), 10, 50),
        "read_ns": 1e9 * median_seconds(lambda: client.read_range("t", begin, begin + 10), 10, 50),
    }


def measure(work: str, variant: str) -> Metrics:
    works: dict[str, Callable[[Client, str], Metrics]]
    works = {"rate": rate, "latency": latency, "range": time_range}
    with broker() as client:
        return works[work](client, variant)


if __name__ == "__main__":
    script.main(measure)
