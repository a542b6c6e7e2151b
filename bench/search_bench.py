#!/usr/bin/env python3
"""Measures searches and time ranges against `varve serve`. It needs only the command."""

import json
import multiprocessing
import os
import random
import statistics
import time
from collections.abc import Callable
from typing import Any

from support import script
from support.script import QUICK, Metrics
from support.served import Client, broker, require

BATCHES = 2048 if QUICK else 8192
BATCH_RECORDS = 100  # of about 200 bytes
NEEDLE: dict[str, Any] = {"text": '"status":"refunded"'}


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
