"""For a log that stores the entries of a consensus library."""

from ctypes import c_size_t, create_string_buffer

from . import _arguments, _loop, _native
from ._arguments import Data
from ._log import Log
from ._native import lib


def store_value(log: Log, name: str, value: Data | None) -> None:
    """Durably replaces a small value, such as a vote, usually with one sync. None removes it.

    After a crash the log has the earlier value or the new one. All values of a log may take 1 MiB
    together. They are independent of its records, and are encrypted if the log has keys.
    """
    lib.varve_value_store(log._log, _arguments.text(name), _arguments.data(value))


def load_value(log: Log, name: str) -> bytes | None:
    """The value, or None if there is none."""
    size = c_size_t(256)
    while True:
        buffer = create_string_buffer(size.value)
        status = lib.varve_value_load(log._log, _arguments.text(name), buffer, len(buffer), size)
        if status == _native.NOT_FOUND:
            return None
        if size.value <= len(buffer):
            return buffer.raw[:size.value]


async def sync_async(log: Log) -> None:
    """Like Log.sync, but other tasks run meanwhile, and concurrent calls share a sync."""
    await _loop.completions().sync(log._log)


def restart_at(log: Log, offset: int) -> None:
    """Durably and atomically removes all records. The next append gets `offset`, which may be any.

    Pins above it move to it. Raises Code.INVALID_ARGUMENT if there is a checkpoint elsewhere.
    """
    at = _arguments.integer("offset", offset)
    with log._cursors.truncating():
        lib.varve_restart_at(log._log, at)
