"""Commits: the order of a reader's commits."""

import itertools
import threading
from functools import partial

from . import _loop, _native
from ._errors import Code, Error


class Commits:
    """Commits take effect in the order in which they start, whichever thread stores them."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._numbers = itertools.count(1)
        self._started: list[tuple[int, int]] = []  # numbers and offsets, in any order
        self._stored = 0  # the number of the last one that was stored

    def commit(self, reader: _native.Cursor, offset: int) -> None:
        with self._lock:  # so that no other thread's commit replaces it
            if self._started:
                self._store(reader, self._start(reader, offset))
            else:
                _native.reader_commit(reader, offset)

    async def commit_async(self, reader: _native.Cursor, offset: int) -> None:
        await _loop.in_thread(partial(self._store, reader, self._start(reader, offset)))

    def _start(self, reader: _native.Cursor, offset: int) -> int:
        """Takes no lock, so that an event loop does not wait for a running commit."""
        offset, reached = _native.checked_offset(offset, "offset"), _native.reader_offset(reader)
        if offset > reached:  # or it would replace the earlier commits, and fail them
            raise Error(Code.INVALID_ARGUMENT,
                        f"cannot commit offset {offset}: the reader is only at {reached}")
        self._started.append((number := next(self._numbers), offset))
        return number

    def _store(self, reader: _native.Cursor, number: int) -> None:
        """Threads get here in any order, so each stores the newest commit in place of its own."""
        with self._lock:
            if number > self._stored:
                started = self._started[:]
                newest, offset = max(started)
                _native.reader_commit(reader, offset)
                self._stored = newest
                del self._started[:len(started)]
