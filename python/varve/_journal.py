"""Journal: one sync for the appends to many logs."""

import threading
from typing import NoReturn

from . import _arguments
from ._arguments import Milliseconds, StrPath
from ._errors import Code, Error
from ._native import Handle, lib


class Journal:
    """Pass it to each Log. After a crash a log needs its journal, so keep the two together.

    Threads may share it. The settings are those of a journal in docs/library/c-api.md.
    """

    def __init__(self, directory: StrPath, *, write_back_bytes: int | None = None,
                 write_back_age_ms: Milliseconds | None = None, flush_bytes_max: int | None = None,
                 file_mode: int | None = None, direct_io: bool | None = None,
                 **untyped: NoReturn) -> None:
        settings = {"write_back_bytes": write_back_bytes, "write_back_age_ms": write_back_age_ms,
                    "flush_bytes_max": flush_bytes_max, "file_mode": file_mode,
                    "direct_io": direct_io, **untyped}
        self._lock = threading.RLock()
        self._journal = Handle(lib.varve_journal_close)
        lib.varve_journal_open(_arguments.path(directory), _arguments.settings(settings), None,
                               self._journal.pointer)

    @property
    def uses_direct_io(self) -> bool:
        """Whether shared syncs use direct I/O. False until a log depends on the journal."""
        with self._lock:
            return bool(lib.varve_journal_uses_direct_io(self._handle()))

    def write_back(self) -> None:
        """Syncs the files of the open logs, and deletes their entries from the journal."""
        with self._lock:
            lib.varve_journal_write_back(self._handle())

    def release_missing(self, directory: StrPath) -> None:
        """Drops the entries of a log that was deleted after a crash. A moved log loses records."""
        with self._lock:
            lib.varve_journal_release_missing(self._handle(), _arguments.path(directory))

    def close(self) -> None:
        """Closes the journal. Its open logs then sync their own files."""
        with self._lock:
            self._journal.free()

    def __enter__(self) -> "Journal":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _add_to(self, options: Handle) -> None:
        with self._lock:
            lib.varve_options_set_journal(options, self._handle())

    def _handle(self) -> Handle:
        if not self._journal.pointer:
            raise Error(Code.CLOSED, "the journal is closed")
        return self._journal
