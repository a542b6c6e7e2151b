#!/usr/bin/env python3
"""Kills an example with SIGKILL and checks what it recovers. Usage: lsm_store PROGRAM"""

import json
import random
import subprocess
import sys
import tempfile
from pathlib import Path


def lines_of(*command):
    done = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=300)
    return done.stdout.splitlines()


def lines_until_killed(command, count, stdin=None):
    """Kills the command after `count` lines, and returns all complete lines that it printed."""
    with subprocess.Popen(command, stdin=stdin, stdout=subprocess.PIPE, text=True) as process:
        lines = [process.stdout.readline() for _ in range(count)]
        process.kill()
        lines += process.stdout.readlines()
    complete = [line for line in lines if line.endswith("\n")]
    assert len(complete) >= count, f"the program ended after {len(complete)} lines"
    return complete


def lsm_store(program, directory):
    rng = random.Random(1)
    store = directory / "store"
    stored = []

    def read(begin, end):
        return [json.loads(line) for line in lines_of(program, store, "read", str(begin), str(end))]

    for attempt in range(10):
        entries = [{"timestamp": rng.randrange(-50, 500), "level": rng.choice(["info", "error"]),
                    "message": f"entry {attempt}/{i}", "metadata": {"tags": ["é", i]}}
                   for i in range(600)]
        source = directory / "input"
        source.write_text("".join(json.dumps(entry) + "\n" for entry in entries))
        # Every second kill comes when the memtable is full, so it tends to interrupt a flush.
        count = 200 - len(stored) % 200 if attempt % 2 else rng.randrange(1, 300)
        with source.open() as stdin:
            acknowledged = lines_until_killed([program, store, "write"], count, stdin)
        first = len(stored)
        assert [int(line) for line in acknowledged] == list(range(first, first + len(acknowledged)))

        found = read(-50, 500)
        assert len(found) - first - len(acknowledged) in (0, 1), "an acknowledged entry is missing"
        stored += [{**entry, "sequence": first + i}
                   for i, entry in enumerate(entries[:len(found) - first])]
        in_order = sorted(stored, key=lambda entry: (entry["timestamp"], entry["sequence"]))
        assert found == in_order
        begin, end = sorted(rng.sample(range(-50, 500), 2))
        assert read(begin, end) == [e for e in in_order if begin <= e["timestamp"] < end]

    files = len(list(store.glob("*.sorted")))
    assert 4 <= (len(stored) - 1) // 200 <= files <= len(stored) // 200, (files, len(stored))
    assert not (store / "wal" / f"{0:020}.log").exists(), "the WAL was never trimmed"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        {"lsm_store": lsm_store}[sys.argv[1]](sys.argv[2], Path(temporary))
