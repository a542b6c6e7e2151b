"""Converts paths, durations and settings for the compiled module, which checks their values."""

import dataclasses
import math
import os
import re
from collections.abc import Iterator, Mapping
from datetime import timedelta
from typing import TypeVar, Union

Data = Union[bytes, bytearray, memoryview, str]
StrPath = Union[str, os.PathLike[str]]
Milliseconds = Union[int, timedelta]
_Number = TypeVar("_Number", int, float)


def milliseconds(value: _Number | timedelta) -> _Number | int:
    """Rounds up, because 0 turns most settings off."""
    return math.ceil(value / timedelta(milliseconds=1)) if isinstance(value, timedelta) else value


def expiry(value: Milliseconds | None) -> int | None:
    return None if value is None else milliseconds(value)


def settings(values: Mapping[str, object]) -> tuple[bytes, ...]:
    given = {name: value for name, value in values.items() if value is not None}
    return tuple(os.fsencode(f"{name}={value}") for name, value in _setting_texts(given))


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
