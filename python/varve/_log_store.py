"""For a log that stores the entries of a consensus library."""

from functools import partial

from . import _loop, _native
from ._arguments import Data
from ._log import Log


def store_value(log: Log, name: str | bytes, value: Data | None) -> None:
    """Durably replaces a small value, such as a vote, usually with one sync. None removes it.

    After a crash the log has the earlier value or the new one. All values of a log may take 1 MiB
    together. They are independent of its records, and are encrypted if the log has keys.

    Raises Code.INVALID_ARGUMENT (the name or the size), Code.NO_SPACE, Code.READ_ONLY, and the
    errors of load_value. After Code.NO_SPACE, Code.FAILED or OSError, the next open finds either
    value.
    """
    _native.store_value(log._log, name, value)


def load_value(log: Log, name: str | bytes) -> bytes | None:
    """The value, or None if there is none.

    Raises Code.CORRUPT, Code.UNSUPPORTED_FORMAT (a key is missing), Code.FAILED, Code.CLOSED or
    OSError.
    """
    return _native.load_value(log._log, name)


async def sync_async(log: Log) -> None:
    """Like Log.sync, but other tasks run meanwhile, and concurrent calls share a sync.

    Raises the errors of Log.sync, or OSError if no thread starts.
    """
    await _loop.completions().submit(log._log, partial(_native.start_sync, log._log))


def restart_at(log: Log, offset: int) -> None:
    """Durably and atomically removes all records. The next append gets `offset`, which may be any.

    Pins above it move to it.

    Raises Code.INVALID_ARGUMENT (there is a checkpoint elsewhere), Code.OFFSET_OUT_OF_RANGE (above
    2**63), Code.NO_SPACE, Code.FAILED, Code.READ_ONLY, Code.CLOSED or OSError.
    """
    _native.restart_at(log._log, offset)
