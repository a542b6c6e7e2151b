"""Metric: one counter, gauge or histogram of a log."""

from dataclasses import dataclass
from typing import Literal

from . import _native


@dataclass(slots=True)
class Metric:
    """One of the metrics that docs/reference/metrics.md lists."""

    kind: Literal["counter", "gauge", "histogram"]
    help: str
    value: int  # of a histogram: the number of observations
    sum_seconds: float  # of a histogram; otherwise 0
    buckets: dict[float, int]  # of a histogram: how many observations took at most so many seconds


def metrics_of(log: _native.Log, is_writer: bool) -> dict[str, Metric]:
    return {name: Metric(("counter", "gauge", "histogram")[kind], text, value, seconds,
                         dict(zip(bounds, counts)))
            for name, kind, text, value, seconds, bounds, counts in _native.metrics(log, is_writer)}
