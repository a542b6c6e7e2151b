#!/usr/bin/env python3
"""Runs the program of a guide through kills, damage and a full disk.

Usage: fault_readers.py outbox|worker_pool PROGRAM QUEUE_PROGRAM
"""

import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from kill_examples import lines_of, lines_until_killed

ROOT = Path(__file__).resolve().parents[2]
Lines = list[tuple[int, str]]
Process = subprocess.Popen[str]


def parsed(lines: Iterable[str]) -> Lines:
    return [(int(line.split()[0]), line.split()[1]) for line in lines if line.endswith("\n")]


@contextmanager
def running(*command: str | Path, jobs: Iterable[str] = ()) -> Iterator[Process]:
    """Kills it at the end, or after two minutes, which ends a read that is stuck."""
    with tempfile.TemporaryFile("w+") as source:
        source.writelines(job + "\n" for job in jobs)
        source.seek(0)
        with subprocess.Popen(command, stdin=source, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as process:
            timer = threading.Timer(120, process.kill)
            timer.start()
            try:
                yield process
            finally:
                timer.cancel()
                process.kill()


def read_until(process: Process, is_enough: Callable[[Lines], bool]) -> Lines:
    assert process.stdout and process.stderr
    lines: Lines = []
    while not is_enough(lines):
        line = process.stdout.readline()
        assert line, f"the program has ended: {process.stderr.read()}"
        lines += parsed([line])
    return lines


def finish(*command: str | Path, status: int = 0) -> tuple[Lines, str]:
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == status, done.stderr
    return parsed(done.stdout.splitlines(keepends=True)), done.stderr


def damage(log: Path, find: Callable[[bytes], int]) -> None:
    segment = min(log.glob("0*.log"))
    data = bytearray(segment.read_bytes())
    data[find(bytes(data))] ^= 1
    segment.write_bytes(data)


def fill(directory: Path, left_bytes: int = 0) -> Path:
    ballast = directory / "ballast"
    with ballast.open("ab") as file:
        file.write(bytes(max(shutil.disk_usage(directory).free - left_bytes, 0)))
    return ballast


def pool_kills(pool: str, queue: str, directory: Path) -> None:
    rng, log = random.Random(1), directory / "log"
    jobs = [f"job-{i}".ljust(4000) for i in range(700)]  # nearly three times the log's limit
    handled: dict[int, str] = {}
    resumed_at = 0

    def is_enough(new: Lines) -> bool:
        is_complete = len(handled.keys() | dict(new).keys()) == len(jobs)
        return bool(new) and (is_complete or rng.random() < 0.03)

    with running(queue, log, "produce", jobs=jobs):
        while len(handled) < len(jobs):
            with running(pool, log) as workers:
                lines = read_until(workers, is_enough)
                workers.kill()
                lines += parsed(workers.stdout or ())
            assert len(dict(lines)) == len(lines), "a job went to two workers"
            resumed_at = min(lines)[0]
            handled.update(lines)
    assert handled == {offset: job.strip() for offset, job in enumerate(jobs)}
    assert resumed_at > 0 and not (log / f"{0:020}.log").exists()


def pool_damage(pool: str, queue: str, directory: Path) -> None:
    """The queue's own worker must stop there too."""
    log = directory / "log"
    with running(queue, log, "produce", jobs=[f"job-{i}".ljust(5000) for i in range(40)]) as writer:
        assert writer.wait() == 0
    damage(log, lambda data: data.index(b"job-5 "))
    for command in ([pool, log], [queue, log, "work"]) * 2:
        lines, errors = finish(*command, status=1)
        assert "[5, 6) are lost" in errors and all(offset < 5 for offset, _ in lines)


def pool_full_disk(pool: str, queue: str, directory: Path) -> None:
    log = directory / "log"
    with running(queue, log, "produce", jobs=["first"]) as writer, running(pool, log) as workers:
        read_until(workers, bool)
        assert writer.wait() == 0
    fill(directory, 500_000)  # less than the log's limit
    jobs = [f"job-{i}".ljust(5000) for i in range(1, 400)]
    with running(queue, log, "produce", jobs=jobs) as writer:
        assert writer.stdout and all(writer.stdout.readline() for _ in range(30))
        fill(directory)
        with running(pool, log) as workers:
            read_until(workers, lambda new: dict(new).keys() >= set(range(1, 400)))
        assert writer.wait() == 0


def check_placed(lines: Lines) -> None:
    for offset, sold in lines:
        assert int(sold) == sum(1 + earlier % 3 for earlier in range(offset + 1)), "wrong state"


def outbox_kills(outbox: str, _: str, directory: Path) -> None:
    rng, log = random.Random(1), directory / "log"
    placed = delivered = 0
    for attempt in range(8):
        # Every second kill tends to interrupt a checkpoint.
        count = 500 - placed % 500 if attempt % 2 else rng.randrange(200, 400)
        lines = parsed(lines_until_killed([outbox, log, "place", "100000"], count))
        check_placed(lines)
        assert lines[0][0] in (placed, placed + 1), "an acknowledged order is missing"
        placed = lines[-1][0] + 1
        relayed = parsed(lines_until_killed([outbox, log, "relay", "100000"], rng.randrange(1, 99)))
        first = relayed[0][0]
        assert delivered - 100 <= first <= delivered, "the relay lost its position"
        assert relayed == [(at, str(1 + at % 3)) for at in range(first, first + len(relayed))]
        delivered = max(delivered, relayed[-1][0] + 1)
        if attempt % 2:  # so that the next round has orders to relay
            placed = finish(outbox, log, "place", "100")[0][-1][0] + 1
    placed = finish(outbox, log, "place", "1")[0][-1][0] + 1
    rest = [offset for offset, _ in finish(outbox, log, "relay", "100000")[0]]
    assert rest[0] <= delivered and rest == list(range(rest[0], placed))
    assert lines_of(outbox, log, "relay", "1") == []
    check_placed(finish(outbox, log, "place", "1")[0])
    assert not (log / f"{0:020}.log").exists(), "delivered orders were not deleted"


def outbox_damage(outbox: str, _: str, directory: Path) -> None:
    log = directory / "log"
    finish(outbox, log, "place", "300")
    copy = shutil.copytree(log, directory / "copy")
    (first,) = lines_of(outbox, copy, "relay", "1")
    assert re.fullmatch(r"0 1 id=[1-9][0-9]*-0", first)
    damage(log, lambda data: 8000)
    delivered: list[int] = []
    for _start in range(2):
        relayed, errors = finish(outbox, log, "relay", "300", status=1)
        assert "are lost" in errors and 0 < len(relayed) < 300
        # The second run resumes at the first one's last commit, and stops at the same place.
        delivered = delivered or list(range(len(relayed)))
        assert [offset for offset, _ in relayed] == delivered[-len(relayed):]
        placed, errors = finish(outbox, log, "place", "1", status=1)
        assert "are lost" in errors and not placed


def outbox_full_disk(outbox: str, _: str, directory: Path) -> None:
    log = directory / "log"
    finish(outbox, log, "place", "1")
    fill(directory, 600_000)
    delivered = 0
    for _round in range(2):
        placed, errors = finish(outbox, log, "place", "1000000", status=1)
        assert len(placed) > 1000 and "space" in errors, (len(placed), errors)
        check_placed(placed[::500] + placed[-1:])
        fill(directory)
        relayed = [offset for offset, _ in finish(outbox, log, "relay", "1000000")[0]]
        assert relayed == list(range(delivered, placed[-1][0] + 1))
        delivered += len(relayed)


def main() -> None:
    name, program, queue, *small_disk = sys.argv[1:]
    kills, damaged, full_disk = {"outbox": (outbox_kills, outbox_damage, outbox_full_disk),
                                 "worker_pool": (pool_kills, pool_damage, pool_full_disk)}[name]
    if small_disk:
        full_disk(program, queue, Path(small_disk[0]))
        return
    if name == "worker_pool":  # the manual only links to the outbox
        after_link = (ROOT / "docs/log/queue.md").read_text().split(f"examples/{name}.cpp)")[1]
        guide = after_link.split("```")[1].removeprefix("cpp\n")
        assert (ROOT / f"examples/{name}.cpp").read_text().endswith(guide), "the guide differs"
    for check in (kills, damaged):
        with tempfile.TemporaryDirectory() as temporary:
            check(program, queue, Path(temporary))
    with tempfile.TemporaryDirectory() as temporary:
        mounted = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=3m disk "$0" && exec "$@"',
                   temporary]
        if shutil.which("unshare") and subprocess.call([*mounted, "true"]) == 0:
            subprocess.run([*mounted, sys.executable, "-B", *sys.argv, temporary], check=True)
        else:
            print("the full disk was skipped: it needs a mount namespace")


if __name__ == "__main__":
    main()
