#!/usr/bin/env python3
"""Compares the commands on a log with sqlite3, dd and cp."""

import json
import os
import random
import resource
import shutil
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from support import script

VARVE = os.environ.get("VARVE_BENCH_COMMAND", "varve")
HEADERS = [{"name": "type", "value": "order"},
           {"name": "trace", "value": "0af7651916cd43dd8448eb211c80319c"}]
# These make sqlite3 read each line as one value.
WHOLE_LINES = [".mode ascii", r'.separator "\t" "\n"']
IMPORT = [
    "create temp table line (j)", *WHOLE_LINES, ".import records line",
    "create table log as select j ->> 'key' as key, j ->> 'value' as value, "
    "j -> 'headers' as headers, unixepoch(j ->> 'timestamp') as time from line"]
EXPORT = ("select json_object('offset', rowid, 'timestamp', "
          "strftime('%Y-%m-%dT%H:%M:%fZ', time, 'unixepoch'), 'epoch', 1, 'key', key, "
          "'value', value, 'headers', {}) from log")


@dataclass(frozen=True)
class Shape:
    """Values are JSON text with many quotes, padded with letters or cut to `size` bytes."""
    count: int
    size: int = 100
    headers: bool = False


@dataclass(frozen=True)
class Call:
    words: list[str]
    stdin: str = os.devnull
    times: int = 1


def run(call: Call) -> None:
    if not shutil.which(call.words[0]) and call.words[0] != VARVE:
        raise script.Skipped(f"it needs {call.words[0]}")
    for _ in range(call.times):
        with open(call.stdin, "rb") as stdin:
            subprocess.run(call.words, stdin=stdin, stdout=subprocess.DEVNULL, check=True)


def write_repeated(name: str, shape: Shape, line_of: Callable[[str], str]) -> str:
    generator = random.Random(1)
    distinct = min(shape.count, 1000)
    values = (json.dumps({"user": generator.randrange(10**5), "path": "/api/cart", "status": 200,
                          "ms": generator.randrange(900), "agent": "x" * shape.size},
                         separators=(",", ":"))[:shape.size] for _ in range(distinct))
    block = "".join(line_of(value) + "\n" for value in values)
    Path(name).write_text(block * (shape.count // distinct))
    return name


def lines(shape: Shape) -> str:
    return write_repeated("lines", shape, str)


def records(shape: Shape) -> str:
    """What `varve read --json` prints."""
    return write_repeated("records", shape, lambda value: json.dumps(
        {"offset": 54321, "timestamp": "2024-02-29T12:30:00.250Z", "epoch": 1,
         "key": "key-000000004711" if shape.headers else None, "value": value,
         "headers": HEADERS if shape.headers else []}, separators=(",", ":")))


def import_records(shape: Shape, peer: bool) -> Call:
    name = records(shape)
    if peer:
        return Call(["sqlite3", "db", *IMPORT])
    return Call([VARVE, "append", "log", "--json"], name)


def export_records(shape: Shape, peer: bool) -> Call:
    run(import_records(shape, peer))
    if peer:
        headers = "json(headers)" if shape.headers else "json_array()"
        return Call(["sqlite3", "db", EXPORT.format(headers)])
    return Call([VARVE, "read", "log", "--json"])


def start(shape: Shape, peer: bool) -> Call:
    run(import_records(shape, peer))
    if peer:
        return Call(["sqlite3", "db", "select value from log limit 1"], times=100)
    return Call([VARVE, "read", "log", "--max", "1"], times=100)


def append(shape: Shape, peer: bool) -> Call:
    words = ["dd", "of=copy", "bs=256K", "conv=fsync", "status=none"]
    return Call(words if peer else [VARVE, "append", "log"], lines(shape))


def backup(shape: Shape, peer: bool) -> Call:
    run(Call([VARVE, "append", "log", "--segment-bytes", "16MiB"], lines(shape)))
    if peer:
        return Call(["sh", "-c", "cp -r --reflink=never log copy && sync copy/* copy"])
    return Call([VARVE, "backup", "log", "copy"])


EVENTS = Shape(100_000)
TINY = Shape(500_000, size=8)
LARGE = Shape(100, size=500_000)
WITH_HEADERS = replace(EVENTS, headers=True)
ROWS: dict[str, tuple[Callable[[Shape, bool], Call], Shape]] = {
    "start": (start, EVENTS),
    "append": (append, Shape(1_000_000)),
    "append_tiny": (append, TINY),
    "append_large": (append, LARGE),
    "backup": (backup, Shape(256_000, size=1000)),
    "export": (export_records, EVENTS),
    "export_tiny": (export_records, TINY),
    "export_large": (export_records, LARGE),
    "export_headers": (export_records, WITH_HEADERS),
    "import": (import_records, EVENTS),
    "import_tiny": (import_records, TINY),
    "import_large": (import_records, LARGE),
    "import_headers": (import_records, WITH_HEADERS),
}


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(name: str, who: str) -> script.Metrics:
    """Returns the CPU time and the elapsed time of one call."""
    prepare, shape = ROWS[name]
    if script.QUICK:
        shape = replace(shape, count=shape.count // 4)
    with script.folder() as folder:
        os.chdir(folder)
        call = prepare(shape, {"varve": False, "peer": True}[who])
        subprocess.run(["sync", "--file-system", "."], check=True)
        cpu, began = children_cpu_seconds(), time.monotonic()
        run(call)
        return {"cpu_ms": 1000 * (children_cpu_seconds() - cpu) / call.times,
                "elapsed_ms": 1000 * (time.monotonic() - began) / call.times}


if __name__ == "__main__":
    script.main(measure)
