"""A checkpoint's state as a binary file, so that it need not fit in memory."""

import io
from collections.abc import Callable
from typing import Any

from . import _native

Save = Callable[[io.RawIOBase], object]


class CheckpointReader(io.BufferedReader):
    """The state of a checkpoint, from Log.open_checkpoint, as a binary file that cannot seek.

    `offset` is the offset to replay from, and `size` the size of the state. It stays readable when
    the checkpoint is replaced or the log is closed. It returns only verified bytes, but any read
    can fail, so use the state only when all of it is read.

    Reads raise Code.CORRUPT, Code.UNSUPPORTED_FORMAT or OSError, and then repeat that.
    """

    offset: int
    size: int


class _Source(io.RawIOBase):
    def __init__(self, state: _native.StateReader) -> None:
        self._state = state

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        with memoryview(buffer).cast("B") as view:
            piece = _native.read_checkpoint(self._state, len(view))
            view[:len(piece)] = piece
        return len(piece)

    def close(self) -> None:
        _native.close_checkpoint(self._state)
        super().close()


class _Sink(io.RawIOBase):
    def __init__(self, state: _native.StateWriter) -> None:
        self._state = state

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        return _native.write_checkpoint(self._state, data)


def open_checkpoint(log: _native.Log) -> CheckpointReader | None:
    if (found := _native.open_checkpoint(log)) is None:
        return None
    reader = CheckpointReader(_Source(found[0]), 64 << 10)
    reader.offset, reader.size = found[1:]
    return reader


def save_checkpoint(log: _native.Log, offset: int, save: Save, keep_from: int | None) -> None:
    _native.save_checkpoint(log, offset, lambda state: save(_Sink(state)), keep_from)
