#!/usr/bin/python3
"""Compares the CPU time of the Python package's scans, reads and appends with that of its peers.

It runs under the system's Python, which sees Debian's module lmdb.
"""

import asyncio
import importlib.util
import os
import random
import sqlite3
import sys
import time
from collections.abc import Callable, Coroutine, Iterable
from contextlib import ExitStack, closing
from dataclasses import dataclass
from typing import Any

import varve
from support import script

KEY = b"key-000000004711"
HEADERS = {"type": "order", "trace": "0af7651916cd43dd8448eb211c80319c"}
BATCH = 1000
INSERT = "insert into log (key, value, type, trace) values (?, ?, ?, ?)"

# The timed part of a sample. It returns how many records it has handled.
Work = Callable[[], int]


class Sample:
    """Makes the stores of one sample in a folder of its own."""

    def __init__(self, cleanup: ExitStack, count: int, value_bytes: int) -> None:
        self.count = count
        self.value = random.Random(1).randbytes(value_bytes)
        self.row = (KEY, self.value, *HEADERS.values())
        self._cleanup = cleanup
        self._path = cleanup.enter_context(script.folder()) + "/data"

    def log(self, filled: bool = False, headers: bool = False) -> varve.Log:
        log = self._cleanup.enter_context(varve.Log(self._path))
        record = varve.Record(self.value, KEY, HEADERS) if headers else varve.Record(self.value)
        step = max(1, 20_000 // len(self.value))
        for first in range(0, self.count if filled else 0, step):
            log.append_batch([record] * min(step, self.count - first), ack="os")
        log.sync()
        return log

    def lmdb(self, filled: bool = False) -> Any:
        if not importlib.util.find_spec("lmdb"):
            raise script.Skipped("it needs the module lmdb")
        db = self._cleanup.enter_context(importlib.import_module("lmdb").open(
            self._path, map_size=4 << 30, sync=False, writemap=True))
        with db.begin(write=True) as transaction:
            for number in range(self.count if filled else 0):
                transaction.put(number.to_bytes(8, "big"), self.value, append=True)
        return db

    def sqlite(self, filled: bool = False) -> sqlite3.Connection:
        db = self._cleanup.enter_context(closing(sqlite3.connect(self._path)))
        db.executescript("pragma journal_mode=wal; pragma synchronous=off;"
                         "create table log (id integer primary key, key, value, type, trace)")
        with db:
            db.executemany(INSERT, [self.row] * (self.count if filled else 0))
        return db

    def file(self) -> int:
        file = self._cleanup.enter_context(open(self._path, "wb"))
        return file.fileno()

    def offsets(self) -> list[int]:
        return random.Random(2).choices(range(self.count), k=self.count)

    def records_in(self, sizes: Iterable[int]) -> int:
        return sum(sizes) // len(self.value)


def append(sample: Sample) -> Work:
    log, value = sample.log(), sample.value

    def work() -> int:
        for _ in range(sample.count):
            log.append(value, ack="os")
        return int(log.end_offset)
    return work


def append_lmdb(sample: Sample) -> Work:
    db, value = sample.lmdb(), sample.value

    def work() -> int:
        for number in range(sample.count):
            with db.begin(write=True) as transaction:
                transaction.put(number.to_bytes(8, "big"), value, append=True)
        return int(db.stat()["entries"])
    return work


def batches(sample: Sample) -> Work:
    log, value = sample.log(), sample.value
    return lambda: sum(
        len(log.append_batch([varve.Record(value, KEY, HEADERS) for _ in range(BATCH)], ack="os"))
        for _ in range(sample.count // BATCH))


def batches_sqlite(sample: Sample) -> Work:
    db = sample.sqlite()

    def work() -> int:
        for _ in range(sample.count // BATCH):
            with db:
                db.executemany(INSERT, [sample.row] * BATCH)
        return db.total_changes
    return work


def scan(sample: Sample) -> Work:
    log = sample.log(filled=True)
    return lambda: sample.records_in(len(record.value or b"") for record in log)


def scan_lmdb(sample: Sample) -> Work:
    db = sample.lmdb(filled=True)
    return lambda: sample.records_in(len(value or b"") for _, value in db.begin().cursor())


def scan_headers(sample: Sample) -> Work:
    log = sample.log(filled=True, headers=True)
    return lambda: sum(len(record.headers) == len(HEADERS) for record in log)


def scan_sqlite(sample: Sample) -> Work:
    db = sample.sqlite(filled=True)
    return lambda: sample.records_in(len(row[2]) for row in db.execute("select * from log"))


def read_first(sample: Sample) -> Work:
    log, offsets = sample.log(filled=True), sample.offsets()
    return lambda: sample.records_in(len(next(log.read(at)).value or b"") for at in offsets)


def read_one(sample: Sample) -> Work:
    log, offsets = sample.log(filled=True), sample.offsets()
    return lambda: sample.records_in(len(log.read_one(at).value or b"") for at in offsets)


def read_lmdb(sample: Sample) -> Work:
    db, offsets = sample.lmdb(filled=True), sample.offsets()
    return lambda: sample.records_in(len(db.begin().get(at.to_bytes(8, "big"))) for at in offsets)


def in_tasks(count: int, task: Callable[[], Coroutine[Any, Any, int]]) -> Work:
    async def gather() -> int:
        return sum(await asyncio.gather(*(task() for _ in range(count))))
    return lambda: asyncio.run(gather())


def pool(sample: Sample) -> Work:
    jobs = varve.SharedReader(sample.log(filled=True), "pool", ack="os")

    async def task() -> int:
        done = 0
        async for job in jobs:
            await jobs.done_async(job.offset)
            done += 1
        return done
    return in_tasks(16, task)


def pool_by_hand(sample: Sample) -> Work:
    """An asyncio.Queue, and one write of the position for each job."""
    jobs: asyncio.Queue[int] = asyncio.Queue()
    file = sample.file()
    for number in range(sample.count):
        jobs.put_nowait(number)

    async def task() -> int:
        done = 0
        while not jobs.empty():
            job = await jobs.get()
            await asyncio.sleep(0)
            os.pwrite(file, job.to_bytes(8, "big"), 0)
            done += 1
        return done
    return in_tasks(16, task)


def durable_tasks(sample: Sample) -> Work:
    log = sample.log()

    async def task() -> int:
        return len([await log.append_async(sample.value) for _ in range(sample.count // 64)])
    return in_tasks(64, task)


def durable_tasks_by_hand(sample: Sample) -> Work:
    """A future for each record, and one write and one sync for all that wait."""
    file = sample.file()
    waiting: list[tuple[bytes, asyncio.Future[None]]] = []
    flushers: list[asyncio.Task[None]] = []

    async def flush() -> None:
        while group := waiting[:]:
            waiting.clear()
            os.write(file, b"".join(value for value, _ in group))
            await asyncio.to_thread(os.fdatasync, file)
            for _, future in group:
                future.set_result(None)
        flushers.clear()

    async def task() -> int:
        loop = asyncio.get_running_loop()
        for _ in range(sample.count // 64):
            waiting.append((sample.value, future := loop.create_future()))
            if not flushers:
                flushers.append(loop.create_task(flush()))
            await future
        return sample.count // 64
    return in_tasks(64, task)


@dataclass(frozen=True)
class Row:
    varve: Callable[[Sample], Work]
    peer: Callable[[Sample], Work]
    count: int
    value_bytes: int = 100


ROWS = {
    "append": Row(append, append_lmdb, 100_000),
    "batch_headers": Row(batches, batches_sqlite, 50_000),
    "scan": Row(scan, scan_lmdb, 300_000),
    "scan_1kb": Row(scan, scan_lmdb, 30_000, value_bytes=1000),
    "scan_100kb": Row(scan, scan_lmdb, 300, value_bytes=100_000),
    "scan_headers": Row(scan_headers, scan_sqlite, 50_000),
    "point_read": Row(read_first, read_lmdb, 100_000),
    "read_one": Row(read_one, read_lmdb, 100_000),
    "pool_async": Row(pool, pool_by_hand, 10_000),
    "append_async": Row(durable_tasks, durable_tasks_by_hand, 9600),
}


def measure(name: str, who: str) -> script.Metrics:
    """Returns the CPU time of all threads for one record."""
    row = ROWS[name]
    prepare = {"varve": row.varve, "peer": row.peer}[who]
    with ExitStack() as cleanup:
        work = prepare(Sample(cleanup, row.count, row.value_bytes))
        start = time.process_time_ns()
        handled = work()
        elapsed = time.process_time_ns() - start
    if handled != row.count:
        sys.exit(f"{prepare.__name__} has handled {handled} of {row.count} records")
    return {"cpu_ns": elapsed / row.count}


if __name__ == "__main__":
    script.main(measure)
