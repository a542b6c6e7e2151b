"""Metrics in the text format that Prometheus scrapes."""

from collections.abc import Mapping

from . import _native
from ._log import Log


def prometheus_text(logs: Mapping[str, Log]) -> str:
    """The reply to a scrape, in the text format of version 0.0.4. A key becomes the label "log".

    Pass all logs of a scrape in one call, because texts cannot be joined. If every log is
    read-only, there are only the gauges of their state.

    Raises the errors of Log.metrics.
    """
    named = dict(logs)  # another thread may change the mapping
    return _native.prometheus_text(tuple((name, log._log) for name, log in named.items()),
                                   any(log._is_writer for log in named.values()))
