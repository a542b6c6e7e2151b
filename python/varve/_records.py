"""The values that a log takes and returns. Times are milliseconds since 1970 in UTC."""

import json
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, fields
from typing import Any, Optional, TypeVar, Union, cast

from . import _export, _native
from ._arguments import Data
from ._data import Time

Headers = Union[Mapping[str, Optional[Data]], Iterable[tuple[Data, Optional[Data]]],
                Iterable[Mapping[str, Optional[Data]]]]
_Class = TypeVar("_Class", bound=type)


def _compiled(declared: _Class) -> _Class:
    """Returns the compiled type of stored records, with the methods of that dataclass."""
    members = {**vars(declared), "__annotations__": declared.__annotations__}
    for name in members.keys() - {"__dict__", "__weakref__"}:
        setattr(_native.StoredRecord, name, members[name])
    return cast(_Class, _native.StoredRecord)


@dataclass(slots=True)
class Record:
    """A record to append. A str is stored as UTF-8. A key without a value is a tombstone.

    `headers` maps names to values, or lists them as pairs or as {"name": ..., "value": ...}.
    `timestamp_ms` may be a datetime with a time zone. Fractions of a millisecond are cut off.
    """

    value: Data | None
    key: Data | None = None
    headers: Headers = ()
    timestamp_ms: Time | None = None  # None: the time of the append

    @classmethod
    def from_json(cls, line: str | bytes) -> "Record":
        """The record in one line of `varve read --json`. Raises ValueError for other text."""
        printed = json.loads(line)
        try:
            headers = [(_export.data_of(header["name"]) or "", _export.data_of(header["value"]))
                       for header in printed["headers"]]
            return cls(_export.data_of(printed["value"]), _export.data_of(printed["key"]), headers,
                       _export.time_of(printed["timestamp"]))
        except (KeyError, TypeError) as error:
            raise ValueError("expected a line of `varve read --json`, with a key, a value, a "
                             "timestamp, and headers that have a name and a value") from error


@_compiled
@dataclass
class StoredRecord:
    """A copy of a record that was read."""

    offset: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]
    timestamp_ms: int
    append_time_ms: int
    epoch: int

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), tuple(getattr(self, field.name) for field in fields(self))


@dataclass(slots=True)
class Checkpoint:
    """The application's state after all records below `offset`."""

    offset: int
    state: bytes


@dataclass(slots=True)
class Pin:
    """A durable offset from which retention keeps the records."""

    offset: int
    updated_ms: int
    expire_after_ms: int  # 0: never


Batch = Iterable[Union[Record, StoredRecord, Data]]


def to_batch(records: Batch) -> _native.Batch:
    if type(records) not in (list, tuple):  # which need no check, and are the usual batches
        if isinstance(records, str) or _holds_bytes(records):
            raise TypeError("append_batch takes a list of records; use append for one value")
        if hasattr(records, "columns"):
            raise TypeError("a batch cannot be a table, which iterates over its columns; pass a "
                            "str, bytes or a varve.Record for each row")
        if hasattr(records, "keys") and getattr(records, "ndim", None) != 1:  # a pandas.Series
            raise TypeError("a batch cannot be a mapping, whose values would be dropped; pass "
                            "[varve.Record(value, key) for key, value in mapping.items()]")
    return _native.batch(records)


def _holds_bytes(records: Any) -> bool:
    try:
        view = memoryview(records)
    except (TypeError, ValueError, BufferError):
        return False
    return view.ndim == 1 and view.format[-1] in "Bbc"


def _header_pairs(headers: Headers) -> Iterable[Any]:
    return headers.items() if isinstance(headers, Mapping) else headers or ()


def _header_pair(header: object) -> tuple[object, ...]:
    if isinstance(header, Mapping) and header.keys() == {"name", "value"}:
        return header["name"], header["value"]
    # These would iterate over letters or keys, or in any order.
    if isinstance(header, Iterable) and not isinstance(header, (str, bytes, Mapping, Set)):
        return tuple(header)
    raise TypeError('a header must be (name, value) or {"name": ..., "value": ...}, not '
                    f"{header!r}")


_native.set_record_class(Record, _header_pairs, _header_pair)
