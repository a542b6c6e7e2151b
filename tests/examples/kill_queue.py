#!/usr/bin/env python3
"""Kills both processes of docs/log/queue.md in turn. Usage: kill_queue.py PROGRAM"""

import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LIMIT_BYTES = 1 << 20
JOB_BYTES = 20_000


class Process:
    """Writes to a file, so that it never waits for the test."""

    def __init__(self, program: str, directory: Path, role: str, jobs: list[str]) -> None:
        self.output = directory / f"{role}.out"
        source = directory / f"{role}.in"
        source.write_text("".join(job.ljust(JOB_BYTES) + "\n" for job in jobs))
        with source.open() as stdin, self.output.open("w") as stdout:
            self.process = subprocess.Popen([program, directory / "log", role],
                                            stdin=stdin, stdout=stdout)

    def lines(self) -> list[list[str]]:
        return [line.split() for line in self.output.read_text().split("\n")[:-1]]

    def await_output(self, is_enough: Callable[[list[list[str]]], bool]) -> None:
        deadline = time.monotonic() + 120
        while True:
            running = self.process.poll() is None
            if is_enough(self.lines()):
                return
            assert running, "the program has ended"
            assert time.monotonic() < deadline, "the queue is stuck"
            time.sleep(0.002)

    def await_lines(self, count: int) -> None:
        self.await_output(lambda lines: len(lines) >= count)

    def kill(self) -> list[list[str]]:
        self.process.kill()
        self.process.wait()
        return self.lines()


def run(program: str, directory: Path, started: list[Process]) -> None:
    rng = random.Random(1)
    acknowledged: dict[int, str] = {}
    delivered: dict[int, str] = {}

    def start(role: str, jobs: list[str]) -> Process:
        started.append(Process(program, directory, role, jobs))
        return started[-1]

    def stop(worker: Process) -> None:
        lines = worker.kill()
        for expected, (offset, job) in enumerate(lines, int(lines[0][0]) if lines else 0):
            assert int(offset) == expected <= len(delivered), "a job was skipped"
            assert delivered.setdefault(expected, job) == job

    worker = start("work", [])  # before the log exists
    for attempt in range(12):
        jobs = [f"job-{attempt}-{i}" for i in range(200)]
        producer = start("produce", jobs)
        producer.await_lines(rng.randrange(1, 15))
        stop(worker)
        worker = start("work", [])
        producer.await_lines(rng.randrange(15, 40))
        for job, (_, offset) in zip(jobs, producer.kill()):
            assert acknowledged.setdefault(int(offset), job) == job

    start("produce", ["last"]).await_lines(1)
    worker.await_output(lambda lines: any(job == "last" for _, job in lines))
    second = subprocess.run([program, directory / "log", "work"], capture_output=True, text=True,
                            check=False, timeout=120)
    assert second.returncode == 1 and "is in use" in second.stderr, second
    stop(worker)
    assert acknowledged.items() <= delivered.items(), "an acknowledged job is missing"
    assert len(acknowledged) * JOB_BYTES > 3 * LIMIT_BYTES
    assert not (directory / "log" / f"{0:020}.log").exists(), "consumed jobs were not deleted"


def main() -> None:
    guide = (ROOT / "docs/log/queue.md").read_text().split("```")[1].removeprefix("cpp\n")
    assert (ROOT / "examples/queue.cpp").read_text().endswith(guide), "the guide differs"
    started: list[Process] = []
    with tempfile.TemporaryDirectory() as temporary:
        try:
            run(sys.argv[1], Path(temporary), started)
        finally:
            for process in started:
                process.kill()


if __name__ == "__main__":
    main()
