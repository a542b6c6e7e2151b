#!/usr/bin/env python3
"""Compares the CPU time of a scan with that of sqlite3, for the same keys and values."""

import argparse
import importlib.util
import os
import random
import sqlite3
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import varve

# The sizes of a key and a value, and the number of records.
SHAPES = [(16, 100, 100_000), (0, 100, 100_000), (16, 1000, 30_000), (16, 100_000, 300)]


def load(folder: Path) -> Any:
    spec = importlib.util.spec_from_file_location("baseline", folder / "varve/__init__.py")
    assert spec and spec.loader
    module = sys.modules["baseline"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def fill(folder: str, key_bytes: int, value_bytes: int, count: int) -> None:
    data = random.Random(1).randbytes
    rows = [(data(key_bytes) or None, data(value_bytes)) for _ in range(count)]
    step = 100_000 // value_bytes
    with varve.Log(f"{folder}/log") as log:
        for first in range(0, count, step):
            log.append_batch([varve.Record(value, key) for key, value in rows[first:first + step]],
                             ack="os")
    with closing(sqlite3.connect(f"{folder}/db")) as db, db:
        db.execute("create table records (id integer primary key, key blob, value blob)")
        db.executemany("insert into records (key, value) values (?, ?)", rows)


def scan_sqlite(folder: str) -> int:
    with closing(sqlite3.connect(f"{folder}/db")) as db:
        return sum(len(row[2]) for row in db.execute("select id, key, value from records"))


def scan_log(package: Any, folder: str) -> int:
    with package.Log(f"{folder}/log", access="read_only") as log:
        return sum(len(record.value) for record in log)


def cpu_seconds(scan: Callable[[], int], expected_bytes: int) -> float:
    start = time.process_time()
    if scan() != expected_bytes:
        sys.exit("a scan missed records")
    return time.process_time() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", type=Path, help="the python folder of another release")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    scans: dict[str, Callable[[str], int]] = {"sqlite3": scan_sqlite,
                                              "varve": partial(scan_log, varve)}
    if options.baseline:
        os.environ.setdefault("VARVE_C_LIBRARY",
                              str(Path(varve.__file__).with_name("libvarve_python.so")))
        scans["baseline"] = partial(scan_log, load(options.baseline))
    for key_bytes, value_bytes, count in SHAPES:
        with tempfile.TemporaryDirectory() as folder:
            fill(folder, key_bytes, value_bytes, count)
            rounds = [[cpu_seconds(partial(scan, folder), count * value_bytes)
                       for scan in scans.values()] for _ in range(options.rounds)]
        medians = [statistics.median(times) for times in zip(*rounds)]
        print(f"key {key_bytes} B, value {value_bytes} B:",
              ", ".join(f"{name} {seconds / count * 1e9:.0f} ns ({seconds / medians[0]:.2f})"
                        for name, seconds in zip(scans, medians)))


if __name__ == "__main__":
    main()
