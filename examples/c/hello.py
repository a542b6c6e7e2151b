#!/usr/bin/env python3
"""Appends the arguments to a log through ctypes, then prints all of its records.

usage: hello.py DIRECTORY [VALUE..]

VARVE_C_LIBRARY names the library if the dynamic linker does not find it.
"""

import os
import sys
from ctypes import (CDLL, POINTER, Structure, byref, c_char_p, c_int, c_int64, c_size_t, c_uint32,
                    c_uint64, c_void_p, cast, string_at)

ACK_DISK = 0
END = 1000


class Bytes(Structure):
    _fields_ = [("data", c_void_p), ("size", c_size_t)]


class Record(Structure):
    _fields_ = [("key", Bytes), ("value", Bytes), ("headers", c_void_p), ("header_count", c_size_t),
                ("timestamp_ms", c_int64), ("flags", c_uint64)]


class RecordView(Structure):  # The library allocates it, so the first fields are enough.
    _fields_ = [("offset", c_uint64), ("key", Bytes), ("value", Bytes)]


lib = CDLL(os.environ.get("VARVE_C_LIBRARY", "libvarve_c.so.1"))
lib.varve_last_error.restype = c_char_p
lib.varve_open.argtypes = [c_char_p, POINTER(c_char_p), POINTER(c_void_p)]
lib.varve_close.argtypes = [c_void_p]
lib.varve_append.argtypes = [c_void_p, POINTER(Record), c_size_t, c_int, POINTER(c_uint64)]
lib.varve_start_offset.argtypes = [c_void_p]
lib.varve_start_offset.restype = c_uint64
lib.varve_reader_open.argtypes = [c_void_p, c_uint64, c_uint32, POINTER(c_void_p)]
lib.varve_reader_next.argtypes = [c_void_p, c_int64, POINTER(POINTER(RecordView))]
lib.varve_reader_close.argtypes = [c_void_p]
lib.varve_reader_close.restype = None


def check(status: int) -> int:
    if status not in (0, END):
        sys.exit(lib.varve_last_error().decode(errors="replace"))
    return status


def main(directory: bytes, *values: bytes) -> None:
    log, reader, view = c_void_p(), c_void_p(), POINTER(RecordView)()
    check(lib.varve_open(directory, None, byref(log)))
    for value in values:
        record = Record(value=Bytes(cast(c_char_p(value), c_void_p), len(value)))
        check(lib.varve_append(log, byref(record), 1, ACK_DISK, None))

    check(lib.varve_reader_open(log, lib.varve_start_offset(log), 0, byref(reader)))
    while check(lib.varve_reader_next(reader, 0, byref(view))) != END:
        stored = string_at(view.contents.value.data, view.contents.value.size)
        print(view.contents.offset, stored.decode(errors="replace"))
    lib.varve_reader_close(reader)
    check(lib.varve_close(log))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*map(os.fsencode, sys.argv[1:]))
