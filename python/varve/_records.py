"""The values that a log takes and returns. Times are milliseconds since 1970 in UTC."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from typing import Any, Optional, TypeVar, Union, cast

from . import _native
from ._arguments import Data

Headers = Union[Mapping[str, Optional[Data]], Iterable[tuple[str, Optional[Data]]]]
_Class = TypeVar("_Class", bound=type)


def _compiled(declared: _Class) -> _Class:
    """Returns the compiled type of stored records, with the methods of that dataclass."""
    members = {**vars(declared), "__annotations__": declared.__annotations__}
    for name in members.keys() - {"__dict__", "__weakref__"}:
        setattr(_native.StoredRecord, name, members[name])
    return cast(_Class, _native.StoredRecord)


@dataclass(slots=True)
class Record:
    """A record to append. A str is stored as UTF-8. A key without a value is a tombstone."""

    value: Data | None
    key: Data | None = None
    headers: Headers = ()
    timestamp_ms: int | None = None  # None: the time of the append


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
    if type(records) is not list:  # which needs no check, and is the usual batch
        if isinstance(records, (str, bytes, bytearray, memoryview)):
            raise TypeError("append_batch takes a list of records; use append for one value")
        if isinstance(records, Mapping):
            raise TypeError("a batch cannot be a mapping, whose values would be dropped; pass "
                            "[varve.Record(value, key) for key, value in mapping.items()]")
    return _native.batch(records)


def _header_pairs(headers: Headers) -> Iterable[Any]:
    return headers.items() if isinstance(headers, Mapping) else headers or ()


_native.set_record_class(Record, _header_pairs)
