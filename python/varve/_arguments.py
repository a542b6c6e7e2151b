"""Converts arguments, and refuses those that ctypes would silently wrap around or cut."""

import math
import operator
import os
import re
import time
from collections.abc import Iterator, Mapping
from ctypes import Array, c_char_p
from typing import Union

from . import _native

Data = Union[bytes, bytearray, memoryview, str]
StrPath = Union[str, os.PathLike[str]]
Setting = Union[int, StrPath, None]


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


def settings(values: Mapping[str, Setting]) -> "Array[c_char_p]":
    lines = []
    for name, value in values.items():
        if value is None:
            continue
        if isinstance(value, os.PathLike):
            value = os.fspath(value)
        elif name == "file_mode" and isinstance(value, int):
            value = f"{value:o}"
        lines.append(path(re.sub(r"^(retention|sync)_", r"\1.", name) + f"={value}"))
    return (c_char_p * (len(lines) + 1))(*lines)


def waits_ms(timeout: float | None) -> Iterator[int]:
    """Splits a timeout in seconds into short waits; only the last is 0. None has no limit."""
    if timeout is not None and not timeout >= 0:
        raise ValueError(f"timeout must be at least 0 seconds, or None for no limit, not {timeout}")
    left = math.inf if timeout is None else timeout
    deadline = time.monotonic() + left
    while left > 0:
        yield math.ceil(min(left * 1000, _native.WAIT_SLICE_MS))
        left = deadline - time.monotonic()
    yield 0
