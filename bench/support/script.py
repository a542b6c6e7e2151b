"""Lets a benchmark written in Python answer scripts/bench.py as the compiled ones do."""

import json
import os
import sys
import tempfile
from collections.abc import Callable

QUICK = "VARVE_BENCH_QUICK" in os.environ

Metrics = dict[str, float]


class Skipped(Exception):
    """A peer is missing. The rows that show it are skipped, and the run does not fail."""


def folder() -> "tempfile.TemporaryDirectory[str]":
    """Returns a folder on the disk under test. The runner removes it if the sample is killed."""
    return tempfile.TemporaryDirectory(prefix="sample-", dir=os.environ.get("VARVE_BENCH_DIR"))


def main(sample: Callable[..., Metrics]) -> None:
    """Prints the metrics of `sample("B", "C")` for the contender A/B/C on the command line."""
    if len(sys.argv) < 2 or "/" not in sys.argv[1]:
        sys.exit(f"usage: {sys.argv[0]} CONTENDER; bench/targets.toml lists them")
    contender = sys.argv[1].removeprefix("--benchmark_filter=^").split("/iterations:")[0]
    result: object
    try:
        result = sample(*contender.split("/")[1:])
    except Skipped as reason:
        result = {"error_occurred": True, "error_message": f"skipped: {reason}"}
    print(json.dumps({"benchmarks": [result]}))
