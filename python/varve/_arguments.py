"""Converts arguments, and refuses those that ctypes would silently wrap around or cut."""

import dataclasses
import math
import operator
import os
import re
import time
from collections.abc import Iterator, Mapping
from ctypes import Array, c_char_p
from datetime import timedelta
from typing import TypeVar, Union

from . import _native

Data = Union[bytes, bytearray, memoryview, str]
StrPath = Union[str, os.PathLike[str]]
Milliseconds = Union[int, timedelta]
_Number = TypeVar("_Number", int, float)


def integer(name: str, value: int, low: int = 0, high: int = 2**64 - 1) -> int:
    number = operator.index(value)
    if not low <= number <= high:
        raise ValueError(f"{name} must be from {low} to {high}, not {number}")
    return number


def timestamp(value: int) -> int:
    return integer("timestamp_ms", value, -2**63, 2**63 - 1)


def key_id(value: int) -> int:
    return integer("a key id", value, high=2**32 - 1)


def append_options(ack: str, end: int | None, epoch: int | None) -> _native.AppendOptions:
    if ack not in _native.ACKS:
        raise ValueError(f"ack must be 'disk' or 'os', not {ack!r}")
    options = _native.AppendOptions(ack=_native.ACKS[ack])
    if end is not None:
        options.flags |= _native.EXPECT_END
        options.expected_end = integer("expected_end", end)
    if epoch is not None:
        options.flags |= _native.EXPECT_EPOCH
        options.expected_epoch = integer("expected_epoch", epoch, high=2**32 - 1)
    return options


def encoded(value: Data) -> bytes:
    if isinstance(value, str):
        return value.encode(errors="surrogateescape")
    return value if isinstance(value, bytes) else memoryview(value).tobytes()


def data(value: Data | None) -> _native.Bytes:
    if value is None:
        return _native.Bytes()
    raw = encoded(value)
    return _native.Bytes(raw, len(raw))


def text(value: str | bytes) -> bytes:
    raw = encoded(value)
    if b"\0" in raw:
        raise ValueError(f"{value!r} must not contain a null character")
    return raw


def path(value: StrPath) -> bytes:
    return text(os.fsencode(value))


def milliseconds(value: _Number | timedelta) -> _Number | int:
    """Rounds up, because 0 turns most settings off."""
    return math.ceil(value / timedelta(milliseconds=1)) if isinstance(value, timedelta) else value


def expiry(value: Milliseconds | None) -> int:
    if value is None:
        return _native.KEEP_EXPIRY
    return integer("expire_after_ms", milliseconds(value), high=2**63 - 1)


def named_reader(name: str, start: int | None, durable: bool, expire_after_ms: Milliseconds | None,
                 ack: str) -> tuple[bytes, int, int, int]:
    """The arguments of varve_log_open_reader between the log and the result."""
    if ack not in _native.ACKS:
        raise ValueError(f"ack must be 'disk' or 'os', not {ack!r}")
    first = (_native.FROM_START if start is None
             else integer("start", start, high=_native.FROM_START - 1))
    flags = (_native.READ_DURABLE if durable else 0) | (_native.COMMIT_OS if ack == "os" else 0)
    return text(name), first, flags, expiry(expire_after_ms)


def settings(values: Mapping[str, object]) -> "Array[c_char_p]":
    lines = [path(f"{name}={value}") for name, value in _setting_texts(values)]
    return (c_char_p * (len(lines) + 1))(*lines)


def _setting_texts(values: Mapping[str, object]) -> Iterator[tuple[str, object]]:
    for name, value in values.items():
        name = re.sub(r"^(retention|sync|compaction)_", r"\1.", name)
        if dataclasses.is_dataclass(value):
            yield name, True
            fields = dataclasses.asdict(value).items()
            yield from _setting_texts({f"{name}.{field}": held for field, held in fields})
        elif isinstance(value, os.PathLike):
            yield name, os.fspath(value)
        elif isinstance(value, timedelta) and name.endswith("_ms"):
            yield name, milliseconds(value)
        elif name == "file_mode" and isinstance(value, int):
            yield name, f"{value:o}"
        elif value is not None:
            yield name, value


class Deadline:
    """The end of a timeout in seconds. None has no limit."""

    def __init__(self, timeout: float | None) -> None:
        if timeout is not None and not timeout >= 0:
            raise ValueError("timeout must be at least 0 seconds, or None for no limit, "
                             f"not {timeout}")
        self._end = None if timeout is None or timeout == math.inf else time.monotonic() + timeout

    def seconds_left(self) -> float | None:
        return None if self._end is None else max(self._end - time.monotonic(), 0)

    def slice_ms(self) -> int:
        """How long the next call may wait; 0 once the time is over."""
        left = self.seconds_left()
        return math.ceil(min(math.inf if left is None else left * 1000, _native.WAIT_SLICE_MS))
