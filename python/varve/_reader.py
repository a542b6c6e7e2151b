"""Reader: an iterator over a log."""

import threading
from ctypes import POINTER

from . import _arguments, _native
from ._errors import Code, Error
from ._native import Handle, lib
from ._records import StoredRecord, from_native


class Reader:
    """A cursor from Log.read. After an iteration has caught up, another returns the newer records.

    Any thread or signal handler may close it. After Code.CORRUPT it continues behind the damage.
    """

    def __init__(self, log: Handle, start: int, follow: bool, durable: bool) -> None:
        handle = Handle(lib.varve_reader_close)
        lib.varve_reader_open(log, start, _native.READ_DURABLE if durable else 0, handle.pointer)
        # The log stays open while it is read, unless the application closes it.
        self._handles: tuple[Handle, Handle] | None = (handle, log)
        self._timeout = None if follow else 0
        self._offset = start
        self._lock = threading.RLock()

    @property
    def offset(self) -> int:
        """The offset to resume at. It remains available after close."""
        return self._offset

    def seek(self, offset: int) -> None:
        """Moves the reader, so that it reads `offset` next."""
        with self._lock:
            lib.varve_reader_seek(self._handle(), _arguments.integer("offset", offset))
            self._offset = offset

    def poll(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next record, or None after `timeout` seconds; a timeout of None has no limit.

        Raises Code.CLOSED if the reader is closed, or would wait for a closed log.
        """
        for wait_ms in _arguments.waits_ms(timeout):
            with self._lock:
                if record := self._read(wait_ms):
                    return record
        return None

    def close(self) -> None:
        """Releases the reader, and ends its iteration."""
        self._handles = None

    def __iter__(self) -> "Reader":
        return self

    def __next__(self) -> StoredRecord:
        try:
            if record := self.poll(self._timeout):
                return record
        except Error as error:
            if error.code != Code.CLOSED:
                raise
        raise StopIteration

    def __enter__(self) -> "Reader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _handle(self) -> Handle:
        if handles := self._handles:
            return handles[0]
        raise Error(Code.CLOSED, "the reader is closed")

    def _read(self, wait_ms: int) -> StoredRecord | None:
        handle = self._handle()
        view = POINTER(_native.RecordView)()
        try:
            lib.varve_reader_next(handle, wait_ms, view)
            return from_native(view[0]) if view else None
        except BaseException:
            if view:  # Ctrl-C and a record arrived during the same wait
                lib.varve_reader_seek(handle, view[0].offset)
            raise
        finally:
            self._offset = lib.varve_reader_offset(handle)
