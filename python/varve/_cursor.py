"""Cursor: a reader of the library, and the block that it has read ahead."""

import itertools
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from ctypes import POINTER
from functools import partial
from typing import Concatenate, ParamSpec, TypeVar
from weakref import WeakSet

from . import _arguments, _loop, _native
from ._block import Block
from ._errors import Code, Error
from ._native import Handle, lib

# Blocks grow to these limits, so that reading a few records does not pay for many.
_COUNT_MAX = 1024
_BYTES_MAX = 64 << 10
_BlockPointer = POINTER(_native.RecordBlock)
_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")


class Cursors:
    """The cursors of one log."""

    def __init__(self, log: Handle, read_only: bool) -> None:
        self.log = log  # it stays open while it is read, unless the application closes it
        self.truncations = 0  # that are running
        self._read_only = read_only
        self._epoch: int | None = None
        self._lock = threading.RLock()
        self._all: "WeakSet[Cursor]" = WeakSet()

    def add(self, cursor: "Cursor") -> None:
        self.notice_truncation()
        with self._lock:
            self._all.add(cursor)

    def notice_truncation(self) -> None:
        """Follows each call that can show a read-only log's caller that its writer truncated it."""
        if self._read_only and (epoch := lib.varve_epoch(self.log)) != self._epoch:
            with self._lock:
                for block in [cursor.block for cursor in self._all]:
                    if block.has_more:
                        block.doubted = True
                        block.discard()
                self._epoch = epoch

    @contextmanager
    def truncating(self) -> Iterator[None]:
        """No cursor is ahead meanwhile, so none returns a record that has been removed."""
        with self._lock:
            self.truncations += 1
        try:
            with self._lock:
                cursors = list(self._all)
            for cursor in cursors:
                cursor.give_back()
            yield
        finally:
            with self._lock:
                self.truncations -= 1


def _uses_handle(method: Callable[Concatenate["Cursor", _Arguments], _Result]
                 ) -> Callable[Concatenate["Cursor", _Arguments], _Result]:
    """Takes the lock. If a signal handler closes the cursor meanwhile, frees it afterwards."""
    def call(self: "Cursor", /, *args: _Arguments.args, **kwargs: _Arguments.kwargs) -> _Result:
        with self._lock:
            self._calls += 1
            try:
                return method(self, *args, **kwargs)
            finally:
                self._calls -= 1
                if self._cursors is None:
                    self.block.discard()
                    if not self._calls:
                        self._handle.free()
    return call


class Cursor:
    """Its position is block.offset. The library's reader may be further.

    Any thread may call it. No call holds the lock while it waits for records.
    """

    _exiting = staticmethod(sys.is_finalizing)  # globals may be gone by then

    def __init__(self, cursors: Cursors, handle: Handle, flags: int) -> None:
        self.block = Block(lib.varve_reader_offset(handle))
        self._cursors: Cursors | None = cursors  # None once it is closed
        self._handle = handle
        self._flags = flags
        self._count = 1  # of the next block
        self._damaged_from: int | None = None  # if the last read has passed damage
        self._lock = threading.RLock()
        self._calls = 0  # that use the handle
        self._waits: set[_loop.Wait] = set()
        self._commit_numbers = itertools.count(1)
        self._started_commits: list[tuple[int, int]] = []  # numbers and offsets, in any order
        self._stored_commit = 0  # the number of the last one that was stored
        cursors.add(self)

    @_uses_handle
    def fill(self) -> bool:
        """Reads a block unless it has records. Returns False if it has caught up."""
        cursors = self._open()
        if self.block.has_more:
            return True
        try:
            if self.block.doubted:
                self._resolve_doubt(cursors.log)
            return self._read(1 if cursors.truncations else self._count)
        finally:
            cursors.notice_truncation()  # which may also concern the new block

    def _read(self, count: int) -> bool:
        start, view = self._rewind(), _BlockPointer()
        self._count, self._damaged_from = 1, None
        try:
            lib.varve_reader_next_block(self._handle, count, _BYTES_MAX, view)
        except Error as error:
            if error.code == Code.CORRUPT:
                self._damaged_from = start
            self.block = Block(lib.varve_reader_offset(self._handle))  # behind any damage
            raise
        if view:
            self.block = Block(start, view[0])
            self._count = min(count * 4, _COUNT_MAX)
            return True
        if (end := lib.varve_reader_offset(self._handle)) != start:  # offsets without records
            self.block = Block(end)
        self._count = count
        return False

    def wait(self, wait_ms: int) -> None:
        """Returns when fill() is worth another try, or after that time."""
        log = self._open().log
        try:
            lib.varve_wait_readable(log, self.block.offset, self._flags, wait_ms)
        except Error:
            if not self.fill():  # which knows better, such as after a seek on another thread
                raise

    async def wait_async(self, seconds: float | None) -> None:
        """The same on the running loop."""
        completions = _loop.completions()
        with completions.expect() as wait:
            self._waits.add(wait)
            try:
                self._watch(completions, wait)
                await wait.result(seconds)
            finally:
                self._waits.discard(wait)

    @_uses_handle
    def seek(self, offset: int) -> None:
        self._open()
        self.block.discard()
        lib.varve_reader_seek(self._handle, offset)
        self.block, self._count, self._damaged_from = Block(offset), 1, None
        self._wake()

    @property
    def finished(self) -> int:
        """What a commit stores by default. It passes damage only once the caller has read on."""
        damaged_from = self._damaged_from
        return self.block.offset if damaged_from is None else damaged_from

    def commit(self, offset: int) -> None:
        with self._lock:  # so that no other thread's commit replaces it
            self._store(self._start_commit(offset))

    async def commit_async(self, offset: int) -> None:
        number = self._start_commit(_arguments.integer("offset", offset))
        await _loop.in_thread(partial(self._store, number))

    @_uses_handle
    def dropped(self) -> int:
        self._open()
        return int(lib.varve_reader_dropped(self._handle))

    def _start_commit(self, offset: int) -> int:
        """Takes no lock, so that an event loop does not wait for a running commit."""
        self._open()
        if offset > self.block.offset:  # the library would accept what was read ahead
            raise Error(Code.INVALID_ARGUMENT,
                        f"cannot commit offset {offset}: the reader is only at {self.block.offset}")
        self._started_commits.append((number := next(self._commit_numbers), offset))
        return number

    @_uses_handle
    def _store(self, number: int) -> None:
        """Threads get here in any order, so each stores the newest commit in place of its own."""
        self._open()
        if number > self._stored_commit:
            started = self._started_commits[:]
            newest, offset = max(started)
            lib.varve_reader_commit_at(self._handle, offset)
            self._stored_commit = newest
            del self._started_commits[:len(started)]

    @_uses_handle
    def give_back(self) -> None:
        """Moves the library's reader back to the position."""
        if self._cursors:
            self.block.discard()
            self._rewind()

    def close(self) -> None:
        self._cursors = None
        self.block.discard()
        # An exit or a fork can end a thread that holds the lock.
        if not self._exiting() and not self._handle.inherited:
            self._release()

    @_uses_handle
    def _release(self) -> None:
        self._wake()

    @_uses_handle
    def _watch(self, completions: _loop.Completions, wait: _loop.Wait) -> None:
        self._open()
        if self.block.has_more or self.block.doubted:  # another thread has read
            wait.finish()
        else:
            self._rewind()
            lib.varve_completions_watch_reader(completions.handle, wait.tag, self._handle,
                                               wait.watch.pointer)

    def _resolve_doubt(self, log: Handle) -> None:
        """Raises if the log was truncated below the position, and otherwise goes back there."""
        epoch = lib.varve_epoch(log)
        if not self._has_survived(log):
            try:
                # It is further on, so it reports the truncation, and repeats that until a seek.
                lib.varve_reader_next_block(self._handle, 1, _BYTES_MAX, _BlockPointer())
            except Error as error:
                if error.code == Code.OFFSET_OUT_OF_RANGE and error.available_offsets is None:
                    raise
        offset = self._rewind()
        # That seek also made the library's reader forget a truncation since the first check.
        if lib.varve_epoch(log) != epoch and not self._has_survived(log):
            raise Error(Code.OFFSET_OUT_OF_RANGE, "the log was truncated below the reader's "
                                                  f"offset {offset}; seek to continue")
        self.block = Block(offset)

    def _has_survived(self, log: Handle) -> bool:
        """Whether the log is known to have the records before the position that were read.

        Records that are appended after a truncation have a higher epoch.
        """
        if not (offset := self.block.offset):
            return True
        probe, view = Handle(lib.varve_reader_close), _BlockPointer()
        lib.varve_reader_open(log, max(offset - 1, lib.varve_start_offset(log)), 0, probe.pointer)
        with suppress(Error):
            lib.varve_reader_next_block(probe, 1, _BYTES_MAX, view)
        return bool(view) and view[0].epochs[0] <= self.block.epoch

    def _rewind(self) -> int:
        """Also undoes a read whose block was lost to Ctrl-C."""
        offset = self.block.offset
        if lib.varve_reader_offset(self._handle) != offset:
            lib.varve_reader_seek(self._handle, offset)
        return offset

    def _open(self) -> Cursors:
        if cursors := self._cursors:
            return cursors
        raise Error(Code.CLOSED, "the reader is closed")

    def _wake(self) -> None:
        for wait in self._waits.copy():
            wait.wake()
