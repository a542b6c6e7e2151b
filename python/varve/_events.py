"""Passes the events of a log or a journal to a logging.Logger.

The library queues them, because none of its threads calls Python. A daemon thread takes them.
"""

import sys
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from . import _native
from ._wording import in_python_terms

if TYPE_CHECKING:
    from logging import Logger

_LEVELS = _DEBUG, _INFO, _WARNING, _ERROR = 10, 20, 30, 40  # of logging, which is slow to import
_FINISH_SECONDS = 5  # limited, because the closing thread may hold a lock that a handler needs
_Handle = TypeVar("_Handle")


class Events:
    """Does nothing without a logger. The thread also ends when the log or journal is collected."""

    def __init__(self, logger: "Logger | None") -> None:
        self._queue: _native.Events | None = None
        if logger is not None:
            lowest = sum(level < logger.getEffectiveLevel() for level in _LEVELS[:-1])
            self._queue = _native.open_events(lowest)
            self._thread = threading.Thread(target=_deliver, args=(self._queue, logger),
                                            name="varve-events", daemon=True)
            self._thread.start()

    def open(self, opening: Callable[[_native.Events | None], _Handle]) -> _Handle:
        try:
            return opening(self._queue)
        except BaseException:
            self.finish()
            raise

    def finish(self) -> None:
        """Waits until the logger has the events so far. Later ones are dropped."""
        if self._queue is not None:
            _native.end_events(self._queue)
            if self._thread is not threading.current_thread():
                self._thread.join(_FINISH_SECONDS)


def _deliver(queue: _native.Events, logger: "Logger") -> None:
    while True:
        events, dropped = _native.take_events(queue)
        if not events:
            return
        for level, name, fields in events:
            _log(logger, _LEVELS[level], name, dict(fields))
        if dropped:
            _log(logger, _WARNING, "events_dropped", {"count": dropped})


def _log(logger: "Logger", level: int, name: str, fields: dict[str, int | float | str]) -> None:
    if isinstance(error := fields.get("error"), str):
        fields["error"] = in_python_terms(error)
    text = " ".join(f"{field}={value!r}" for field, value in fields.items())
    try:
        logger.log(level, "%s %s", name, text, extra={"event": name, "fields": fields})
    except Exception as raised:  # by a filter or a handler; it must not cost the later events
        sys.excepthook(type(raised), raised, raised.__traceback__)
