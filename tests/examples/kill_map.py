#!/usr/bin/env python3
"""Runs the program of the map's guide as that shows, and through kills. Usage: PROGRAM"""

import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/log/map.md").read_text(encoding="utf-8")


def check_guide(program: Path, directory: Path) -> None:
    blocks = dict(re.findall(r"^```(\w+)\n(.*?)^```$", GUIDE, re.DOTALL | re.MULTILINE))
    source = (ROOT / "examples/durable_map.cpp").read_text(encoding="utf-8")
    assert blocks["cpp"] == source[source.index("#include"):], "the guide has another program"
    (directory / "durable_map").symlink_to(program)
    output = subprocess.check_output(blocks["sh"], shell=True, cwd=directory, text=True)
    assert output == blocks["text"], output


def check_kills(program: Path, log: Path) -> None:
    """A kill loses no count that was printed, and adds at most the one that it interrupts."""
    rng = random.Random(1)
    printed = 0
    for _ in range(10):
        with subprocess.Popen([program, log], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as process:
            assert process.stdin and process.stdout
            print("count n\n" * 200, end="", file=process.stdin, flush=True)
            counts = [int(process.stdout.readline()) for _ in range(rng.randrange(1, 20))]
            process.kill()
            counts += map(int, process.stdout)
        assert counts[0] in (printed + 1, printed + 2), (printed, counts)
        assert counts == list(range(counts[0], counts[-1] + 1)), counts
        printed = counts[-1]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        check_guide(Path(sys.argv[1]).resolve(), Path(folder))
        check_kills(Path(sys.argv[1]), Path(folder) / "counts")
