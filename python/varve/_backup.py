"""Restores and verifies logs that need not be open."""

import os

from . import _arguments, _native
from ._arguments import StrPath
from ._verify import Damage, VerifyReport


def restore_backup(backup: StrPath, directory: StrPath, *, file_mode: int | None = None) -> range:
    """Makes `directory` a log with the contents of `backup`, and returns its offsets.

    It verifies every byte of both. The other arguments are as for Log.backup.

    An error or Ctrl-C leaves no log. Raises Code.INVALID_ARGUMENT, Code.NOT_A_LOG, Code.LOCKED
    (`directory` is in use), Code.CORRUPT, Code.NO_SPACE, Code.UNSUPPORTED_FORMAT or OSError, with
    ENOTEMPTY if `directory` is not empty.
    """
    return _native.restore_backup(os.fsencode(backup), os.fsencode(directory),
                                  _arguments.settings({"file_mode": file_mode}))


def verify(directory: StrPath) -> VerifyReport:
    """Checks every byte of a log, a backup or a journal, and returns only if it is intact.

    It changes nothing, needs no key or codec, and works while a writer is running.

    Raises Code.CORRUPT, whose `report` lists all damage if the check could be finished,
    Code.NOT_A_LOG, Code.UNSUPPORTED_FORMAT or OSError.
    """
    error, damage, fields = _native.verify(os.fsencode(directory))
    report = VerifyReport(*fields, [Damage(*one) for one in damage])
    if error is None:
        return report
    error.report = report
    raise error
