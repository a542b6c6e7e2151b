#!/usr/bin/env python3
"""Runs the programs of two guides through kills, damage and a full disk.

Usage: kill_stores.py write_ahead_log|raft_store kills|full PROGRAM
"""

import contextlib
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SKIPPED = 77


def run(program, log, lines, kill_after=None):
    """Returns the complete lines of its output, its errors and its status."""
    with tempfile.TemporaryFile("w+") as source:
        source.write("".join(line + "\n" for line in lines))
        source.seek(0)
        with subprocess.Popen([program, log], stdin=source, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as process:
            output = "".join(process.stdout.readline() for _ in range(kill_after or 0))
            if kill_after:
                process.kill()
            output += process.stdout.read()
            return output.split("\n")[:-1], process.stderr.read(), process.wait()


def fill(folder):
    with contextlib.suppress(OSError), open(folder / "ballast", "wb", buffering=0) as ballast:
        while ballast.write(bytes(4096)):
            pass


def damage(log, marker):
    found = [file for file in log.glob("0*.log") if marker in file.read_bytes()]
    assert found
    for file in found:
        file.write_bytes(file.read_bytes().replace(marker, marker.upper()))


class Table:
    def __init__(self, program, folder):
        self.program, self.log = program, folder / "log"
        self.expected, self.count = {}, 0

    def write(self, count, kill_after=None):
        """Returns the errors. The first write without an acknowledgement may be stored."""
        writes = [(f"key{n % 40}", f"value{n}.".ljust(20_000, "x"))
                  for n in range(self.count, self.count + count)]
        self.count += count
        lines, errors, _ = run(self.program, self.log, map(" ".join, writes), kill_after)
        stored = sum(line.startswith("stored ") for line in lines)
        self.expected.update(writes[:stored])
        found, _ = self.read()
        assert found in (self.expected, self.expected | dict(writes[stored:stored + 1]))
        self.expected = found
        return errors

    def read(self):
        lines, errors, status = run(self.program, self.log, [])
        assert status == 0, errors
        return dict(line.split("=") for line in lines), errors

    def kills(self, rng):
        for _ in range(12):
            assert not self.write(300, rng.randrange(1, 250))
        assert list(self.log.glob("*.checkpoint")), "no checkpoint was due"
        run(self.program, self.log, ["before 1", "lost damaged", "after 1"])
        damage(self.log, b"damaged")
        lines, errors, status = run(self.program, self.log, [])
        assert status == 1 and "are lost" in errors and not lines

    def full(self, rng):
        """It writes the disk's size several times, and reports what another program takes."""
        for _ in range(6):
            assert not self.write(300, rng.randrange(150, 300))
        for _ in range(3):
            fill(self.log.parent)
            errors = self.write(300)
            assert not errors or "space" in errors, errors
            (self.log.parent / "ballast").unlink()
            assert not self.write(300)


class Store:
    def __init__(self, program, folder):
        self.program, self.log = program, folder / "log"
        self.first, self.terms, self.vote, self.term = 1, [], "", 1

    def status(self):
        last = self.terms[-1] if self.terms else 0
        return f"{self.first} {self.first + len(self.terms)} {last} {self.vote}"

    def plan(self, rng, kind):
        """Returns a command, and each state that it passes through."""
        self.term += 1
        index, states = rng.randint(self.first, self.first + len(self.terms)), []
        if kind == "vote":
            self.vote = f"term{self.term}"
            command = f"vote {self.vote}"
        elif kind == "compact":
            self.first, self.terms = index, self.terms[index - self.first:]
            command = f"compact {index - 1}"
        elif kind == "restart":
            self.first, self.terms = rng.randint(1, index + 9), []
            command = f"restart {self.first}"
        else:
            if kind == "overwrite":
                self.terms = self.terms[:index - self.first]
                states.append((self.first, self.terms, self.vote))
                kind += f" {index}"
            self.terms = [*self.terms, self.term]
            command = f"{kind} {self.term} {'x' * 20_000}"
        return command, [*states, (self.first, self.terms, self.vote)]

    def write(self, rng, kinds, kill_after=None):
        start = [(self.first, self.terms, self.vote)]
        commands, states = zip(*(self.plan(rng, kind) for kind in kinds))
        lines, errors, _ = run(self.program, self.log, commands, kill_after)
        found, problem, status = run(self.program, self.log, ["status"])
        assert status == 0, problem
        for state in sum([start, *states][len(lines):len(lines) + 2], []):
            self.first, self.terms, self.vote = state
            if [self.status()] == found:
                return errors
        raise AssertionError(f"{found} after {lines[-1:]}")

    def kills(self, rng):
        kinds = ["append"] * 8 + ["vote", "vote", "overwrite", "compact", "restart"]
        for _ in range(25):
            assert not self.write(rng, rng.choices(kinds, k=60), rng.randrange(1, 30))

    def full(self, rng):
        for way_out in ("restart", "compact", "restart"):
            assert "space" in self.write(rng, ["vote"] + ["append"] * 500)
            fill(self.log.parent)
            assert not self.write(rng, ["vote", way_out, "vote", "append"])
            (self.log.parent / "ballast").unlink()


def main():
    name, test, program = sys.argv[1:4]
    page = {"write_ahead_log": "docs/log/write-ahead-log.md",
            "raft_store": "docs/library/raft-store.md"}[name]
    guide = (ROOT / page).read_text().split("```")[1]
    assert (ROOT / f"examples/{name}.cpp").read_text().endswith(guide.removeprefix("cpp\n"))
    subject = {"write_ahead_log": Table, "raft_store": Store}[name]
    if len(sys.argv) == 5:  # in its own mount namespace
        if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=8m", "disk", sys.argv[4]]):
            return SKIPPED
        return subject(program, Path(sys.argv[4])).full(random.Random(1))
    with tempfile.TemporaryDirectory() as folder:
        if test == "kills":
            return subject(program, Path(folder)).kills(random.Random(1))
        if os.system("unshare -rm true 2>/dev/null"):
            return SKIPPED
        return subprocess.call(["unshare", "-rm", sys.executable, *sys.argv, folder])


if __name__ == "__main__":
    sys.exit(main())
