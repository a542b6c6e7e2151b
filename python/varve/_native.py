"""The declarations of varve/c.h, for ctypes."""

import ctypes
import os
from collections.abc import Callable
from ctypes import (POINTER, Structure, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64,
                    c_void_p)
from pathlib import Path
from typing import Any

from ._errors import Code, Error

OK, END, NOT_FOUND = 0, 1000, 1001
ACKS = {"disk": 0, "os": 1}
KEEP_NONE = FROM_START = 2**64 - 1
KEEP_EXPIRY = -1
HAS_TIMESTAMP = 1
READ_DURABLE, READ_ACKNOWLEDGED, COMMIT_OS = 1, 4, 256
EXPECT_END, EXPECT_EPOCH = 1, 2
COMPACT_DRY_RUN = 1
NO_ROOM = (Code.FULL, Code.NO_SPACE)

# Python runs signal handlers only between calls, so no call waits for longer than this.
WAIT_SLICE_MS = 50


class Bytes(Structure):
    """Passed to the library. ctypes keeps the object that `data` points to alive."""

    _fields_ = [("data", c_char_p), ("size", c_size_t)]


class BytesView(Structure):
    """Borrowed from the library."""

    _fields_ = [("data", c_void_p), ("size", c_size_t)]

    def copy(self) -> bytes | None:
        return None if self.data is None else ctypes.string_at(self.data, self.size)


class Header(Structure):
    _fields_ = [("name", Bytes), ("value", Bytes)]


class Record(Structure):
    _fields_ = [("key", Bytes), ("value", Bytes), ("headers", POINTER(Header)),
                ("header_count", c_size_t), ("timestamp_ms", c_int64), ("flags", c_uint64)]


class HeaderView(Structure):
    _fields_ = [("name", BytesView), ("value", BytesView)]


class RecordView(Structure):
    _fields_ = [("offset", c_uint64), ("key", BytesView), ("value", BytesView),
                ("headers", POINTER(HeaderView)), ("header_count", c_size_t),
                ("timestamp_ms", c_int64), ("append_time_ms", c_int64), ("epoch", c_uint32)]


class Column(Structure):
    _fields_ = [("data", POINTER(ctypes.c_char)), ("size", c_size_t), ("sizes", POINTER(c_int64)),
                ("count", c_size_t), ("absent_count", c_size_t)]


class RecordBlock(Structure):
    _fields_ = [("count", c_size_t), ("offsets", POINTER(c_uint64)),
                ("timestamps_ms", POINTER(c_int64)), ("append_times_ms", POINTER(c_int64)),
                ("epochs", POINTER(c_uint32)), ("header_counts", POINTER(c_size_t)),
                ("keys", Column), ("values", Column), ("header_names", Column),
                ("header_values", Column)]


class AppendOptions(Structure):
    _fields_ = [("flags", c_uint64), ("expected_end", c_uint64), ("expected_epoch", c_uint32),
                ("ack", ctypes.c_int32), ("room_timeout_ms", c_int64)]


class Pin(Structure):
    _fields_ = [("name", c_char_p), ("offset", c_uint64), ("updated_ms", c_int64),
                ("expire_after_ms", c_int64)]


class Key(Structure):
    _fields_ = [("id", c_uint32), ("secret", Bytes)]


class Completion(Structure):
    _fields_ = [("tag", c_uint64), ("first_offset", c_uint64), ("status", c_int)]


CompactionReport = c_uint64 * 8

# The result and the arguments of each function. A result of c_int is a status.
# None may take a callback: see _loop.py.
_FUNCTIONS: dict[str, list[Any]] = {
    "last_error": [c_char_p],
    "last_error_damaged_offsets": [c_int, POINTER(c_uint64), POINTER(c_uint64)],
    "last_error_available_offsets": [c_int, POINTER(c_uint64), POINTER(c_uint64)],
    "last_error_actual_end": [c_int, POINTER(c_uint64)],
    "version": [c_char_p],
    "options_new": [c_int, POINTER(c_void_p)],
    "options_free": [None, c_void_p],
    "options_set_keys": [c_int, c_void_p, POINTER(Key), c_size_t],
    "options_set_journal": [c_int, c_void_p, c_void_p],
    "open_with": [c_int, c_char_p, POINTER(c_char_p), c_void_p, POINTER(c_void_p)],
    "shutdown": [c_int, c_void_p],
    "close": [None, c_void_p],  # only frees; shutdown reports the errors
    "append_with": [c_int, c_void_p, POINTER(Record), c_size_t, POINTER(AppendOptions),
                    POINTER(c_uint64)],
    "epoch": [c_uint32, c_void_p],
    "key_usage": [c_int, c_void_p, c_uint32, POINTER(c_uint64)],
    "key_retire": [c_int, c_void_p, c_uint32],
    "sync": [c_int, c_void_p],
    "start_offset": [c_uint64, c_void_p],
    "end_offset": [c_uint64, c_void_p],
    "durable_offset": [c_uint64, c_void_p],
    "find_time": [c_int, c_void_p, c_int64, POINTER(c_uint64)],
    "truncate_prefix": [c_int, c_void_p, c_uint64],
    "truncate_suffix": [c_int, c_void_p, c_uint64],
    "roll": [c_int, c_void_p, POINTER(c_uint64)],
    "compact": [c_int, c_void_p, c_uint32, POINTER(c_uint64)],
    "reader_open": [c_int, c_void_p, c_uint64, c_uint32, POINTER(c_void_p)],
    "reader_close": [None, c_void_p],
    "reader_next_block": [c_int, c_void_p, c_size_t, c_size_t, POINTER(POINTER(RecordBlock))],
    "wait_readable": [c_int, c_void_p, c_uint64, c_uint32, c_int64],
    "reader_seek": [c_int, c_void_p, c_uint64],
    "reader_offset": [c_uint64, c_void_p],
    "reader_commit_at": [c_int, c_void_p, c_uint64],
    "reader_dropped": [c_uint64, c_void_p],
    "shared_reader_open": [c_int, c_void_p, c_char_p, c_uint64, c_uint32, c_int64,
                           POINTER(c_void_p)],
    "shared_reader_close": [None, c_void_p],
    "shared_reader_take": [c_int, c_void_p, c_int64, POINTER(POINTER(RecordView))],
    "shared_reader_done": [c_int, c_void_p, c_uint64],
    "shared_reader_stop": [None, c_void_p],
    "shared_reader_dropped": [c_uint64, c_void_p],
    "job_free": [None, POINTER(RecordView)],
    "completions_watch_shared_reader": [c_int, c_void_p, c_uint64, c_void_p, POINTER(c_void_p)],
    "log_open_reader": [c_int, c_void_p, c_char_p, c_uint64, c_uint32, c_int64, POINTER(c_void_p)],
    "log_remove_reader": [c_int, c_void_p, c_char_p],
    "log_readers": [c_int, c_void_p, POINTER(c_void_p)],
    "pin_set": [c_int, c_void_p, c_char_p, c_uint64, c_int64],
    "pin_get": [c_int, c_void_p, c_char_p, POINTER(c_uint64)],
    "pin_remove": [c_int, c_void_p, c_char_p],
    "log_pins": [c_int, c_void_p, POINTER(c_void_p)],
    "pins_at": [POINTER(Pin), c_void_p, c_size_t],
    "pins_free": [None, c_void_p],
    "checkpoint_set": [c_int, c_void_p, c_uint64, c_uint64, Bytes],
    "checkpoint_remove": [c_int, c_void_p],
    "checkpoint_open": [c_int, c_void_p, POINTER(c_void_p)],
    "checkpoint_close": [None, c_void_p],
    "checkpoint_offset": [c_uint64, c_void_p],
    "checkpoint_next": [c_int, c_void_p, POINTER(BytesView)],
    "replay_start": [c_uint64, c_void_p],
    "checkpoint_due": [ctypes.c_uint, c_void_p, c_uint64],  # not a status
    "value_store": [c_int, c_void_p, c_char_p, Bytes],
    "value_load": [c_int, c_void_p, c_char_p, c_void_p, c_size_t, POINTER(c_size_t)],
    "restart_at": [c_int, c_void_p, c_uint64],
    "completions_sync": [c_int, c_void_p, c_uint64, c_void_p],
    "completions_open": [c_int, POINTER(c_void_p), POINTER(c_int)],
    "completions_close": [None, c_void_p],
    "completions_append": [c_int, c_void_p, c_uint64, c_void_p, POINTER(Record), c_size_t,
                           POINTER(AppendOptions)],
    "completions_watch_reader": [c_int, c_void_p, c_uint64, c_void_p, POINTER(c_void_p)],
    "completions_watch_room": [c_int, c_void_p, c_uint64, c_void_p, POINTER(c_void_p)],
    "completions_next": [c_int, c_void_p, POINTER(Completion)],
    "watch_close": [None, c_void_p],
    "journal_open": [c_int, c_char_p, POINTER(c_char_p), c_void_p, POINTER(c_void_p)],
    "journal_close": [c_int, c_void_p],
    "journal_write_back": [c_int, c_void_p],
    "journal_uses_direct_io": [ctypes.c_uint, c_void_p],  # not a status
    "journal_release_missing": [c_int, c_void_p, c_char_p],
    "restore_sigbus_handler": [c_int],
}


def _checked(status: int, *_: object) -> int:
    if status in (OK, END, NOT_FOUND):
        return status
    raise last_error(status)


def last_error(status: int) -> Error | OSError:
    message = lib.varve_last_error().decode(errors="replace")
    if status < 0:
        return OSError(-status, message)
    error = Error(status, message)
    begin, end = c_uint64(), c_uint64()
    if lib.varve_last_error_damaged_offsets(begin, end) == OK:
        error.damaged_offsets = range(begin.value, end.value)
    if lib.varve_last_error_available_offsets(begin, end) == OK:
        error.available_offsets = range(begin.value, end.value)
    if lib.varve_last_error_actual_end(end) == OK:
        error.actual_end = end.value
    return error


def _load() -> ctypes.CDLL:
    path = os.environ.get("VARVE_C_LIBRARY") or str(Path(__file__).with_name("libvarve_python.so"))
    try:
        library = ctypes.CDLL(path)
        for name, (result, *arguments) in _FUNCTIONS.items():
            function = getattr(library, f"varve_{name}")
            function.restype, function.argtypes = result, arguments
            if result is c_int:
                function.errcheck = _checked
    except (OSError, AttributeError) as error:
        raise ImportError(f"cannot load varve's library: {error}; install the package with pip, or "
                          "set VARVE_C_LIBRARY to a libvarve_c.so.1 of this release") from error
    return library


lib = _load()


class Handle:
    """Owns a pointer. A call keeps its arguments alive, so no collection frees one in use."""

    _getpid = staticmethod(os.getpid)  # globals may be gone when the interpreter exits

    def __init__(self, free: Callable[[c_void_p], object]) -> None:
        self.pointer = self._as_parameter_ = c_void_p()
        self._free = free
        self._owner = self._getpid()

    @property
    def inherited(self) -> bool:
        """Whether this process is a forked child of its owner."""
        return self._owner != self._getpid()

    def free(self) -> None:
        """Frees it now. No other thread may be using it."""
        if self.pointer and not self.inherited:
            try:
                self._free(self.pointer)
            finally:
                self.pointer.value = None

    __del__ = free
