"""Journal: one sync for the appends to many logs."""

import os
from functools import partial
from typing import TYPE_CHECKING, NoReturn

from . import _arguments, _loop, _native
from ._arguments import Milliseconds, StrPath
from ._events import Events

if TYPE_CHECKING:
    import logging


class Journal:
    """Pass it to each Log. After a crash a log needs its journal, so keep the two together.

    Threads may share it. The settings are those of a journal in docs/log/c.md.
    """

    def __init__(self, directory: StrPath, *, write_back_bytes: int | None = None,
                 write_back_age_ms: Milliseconds | None = None, flush_bytes_max: int | None = None,
                 file_mode: int | None = None, direct_io: bool | None = None,
                 logger: "logging.Logger | None" = None, **untyped: NoReturn) -> None:
        """Opens the journal in a directory of its own, which is created if it is missing.

        `logger` is as for a Log.

        Raises the errors of Log.__init__; Code.INVALID_ARGUMENT also if the directory holds a log.
        """
        settings = {"write_back_bytes": write_back_bytes, "write_back_age_ms": write_back_age_ms,
                    "flush_bytes_max": flush_bytes_max, "file_mode": file_mode,
                    "direct_io": direct_io, **untyped}
        opening = partial(_native.open_journal, os.fsencode(directory),
                          _arguments.settings(settings))
        self._events = Events(logger)
        self._journal = self._events.open(opening)

    @property
    def uses_direct_io(self) -> bool:
        """Whether shared syncs use direct I/O. False until a log depends on the journal."""
        return _native.uses_direct_io(self._journal)

    def write_back(self) -> None:
        """Syncs the files of the open logs, and deletes their entries from the journal.

        Raises Code.NO_SPACE, Code.FAILED, Code.CLOSED or OSError.
        """
        _native.write_back(self._journal)

    def release_missing(self, directory: StrPath) -> None:
        """Drops the entries of a log that was deleted after a crash. A moved log loses records.

        Raises Code.INVALID_ARGUMENT (no such log is missing), and the errors of write_back.
        """
        _native.release_missing(self._journal, os.fsencode(directory))

    def close(self) -> None:
        """Closes the journal. Its open logs then sync their own files.

        Raises the errors of Log.close.
        """
        try:
            _native.close_journal(self._journal)
        finally:
            self._events.finish()

    def __enter__(self) -> "Journal":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "Journal":
        return self

    async def __aexit__(self, *_: object) -> None:
        """Closes the journal while other tasks run. A cancellation does not stop that."""
        await _loop.close_in_thread(self.close)
