"""The values that a log takes and returns. Times are milliseconds since 1970 in UTC."""

from collections.abc import Iterable, Mapping
from ctypes import Array
from dataclasses import dataclass
from typing import Optional, Union

from . import _arguments, _native
from ._arguments import Data

Headers = Union[Mapping[str, Optional[Data]], Iterable[tuple[str, Optional[Data]]]]


@dataclass(slots=True)
class Record:
    """A record to append. A str is stored as UTF-8. A key without a value is a tombstone."""

    value: Data | None
    key: Data | None = None
    headers: Headers = ()
    timestamp_ms: int | None = None  # None: the time of the append


@dataclass(slots=True)
class StoredRecord:
    """A copy of a record that was read."""

    offset: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]
    timestamp_ms: int
    append_time_ms: int
    epoch: int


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


def _to_native(record: Record | StoredRecord | Data) -> _native.Record:
    if not isinstance(record, (Record, StoredRecord)):
        return _native.Record(value=_arguments.data(record))
    result = _native.Record(_arguments.data(record.key), _arguments.data(record.value))
    if record.headers:
        pairs = record.headers.items() if isinstance(record.headers, Mapping) else record.headers
        headers = [_native.Header(_arguments.data(name), _arguments.data(value))
                   for name, value in pairs]
        result.headers = (_native.Header * len(headers))(*headers)
        result.header_count = len(headers)
    if record.timestamp_ms is not None:
        result.timestamp_ms = _arguments.timestamp(record.timestamp_ms)
        result.flags = _native.HAS_TIMESTAMP
    return result


def to_batch(records: Batch) -> "Array[_native.Record]":
    if isinstance(records, (str, bytes, bytearray, memoryview)):
        raise TypeError("append_batch takes a list of records; use append for one value")
    if isinstance(records, Mapping):
        raise TypeError("a batch cannot be a mapping, whose values would be dropped; pass "
                        "[varve.Record(value, key) for key, value in mapping.items()]")
    converted = [_to_native(record) for record in records]
    return (_native.Record * len(converted))(*converted)
