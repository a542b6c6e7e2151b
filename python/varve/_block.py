"""Block: records that were read in one call, and are turned into objects one at a time."""

from collections.abc import Iterable
from io import BytesIO
from itertools import islice, repeat
from operator import length_hint
from typing import Any

from . import _native
from ._records import StoredRecord

_allocate = object.__new__


class Block:
    """Taking a record and advancing `offset` are one step, which no thread or signal can split."""

    __slots__ = ("_start", "_offsets", "_untaken", "_timestamps", "_rows", "epoch", "doubted")

    def __init__(self, start: int, view: _native.RecordBlock | None = None) -> None:
        self._start = start
        count = view.count if view else 0
        self.epoch: int = view.epochs[count - 1] if view else 0  # of the last record
        self.doubted = False  # it was discarded because another Log may have removed its records
        self._offsets: list[int] = view.offsets[:count] if view else []
        self._timestamps: list[int] = view.timestamps_ms[:count] if view else []
        self._untaken = iter(self._offsets)
        self._rows: Iterable[tuple[Any, ...]] = ()
        if view:
            self._rows = zip(self._timestamps, self._untaken, _strings(view.keys),
                             _strings(view.values), _headers(view), view.append_times_ms[:count],
                             view.epochs[:count])

    def take(self) -> StoredRecord | None:
        """Returns the next record, if there is one."""
        # A scan spends its time here. Calling StoredRecord() would be slower.
        record = _allocate(StoredRecord)
        for (record.timestamp_ms, record.offset, record.key, record.value, headers,
             record.append_time_ms, record.epoch) in self._rows:
            record.headers = headers or []
            return record
        return None

    def discard(self) -> None:
        """Drops the records that were not taken, and leaves `offset` as it is."""
        self._timestamps.clear()  # zip stops at its first column

    @property
    def has_more(self) -> bool:
        return bool(self._timestamps) and length_hint(self._untaken) > 0

    @property
    def offset(self) -> int:
        """The offset after the last record that was taken."""
        taken = len(self._offsets) - length_hint(self._untaken)
        return self._offsets[taken - 1] + 1 if taken else self._start


def _strings(column: _native.Column) -> Iterable[bytes | None]:
    count, absent_count = column.count, column.absent_count
    if absent_count == count:
        return repeat(None)
    if count == 1:
        return [column.data[:column.size]]
    read, sizes = BytesIO(column.data[:column.size]).read, column.sizes[:count]
    if absent_count:
        return [None if size < 0 else read(size) for size in sizes]
    return map(read, sizes)


def _headers(view: _native.RecordBlock) -> Iterable[list[tuple[str, bytes | None]] | None]:
    if not view.header_names.count:
        return repeat(None)
    names = [(name or b"").decode("utf-8", "surrogateescape")
             for name in _strings(view.header_names)]  # which are never absent
    pairs = zip(names, _strings(view.header_values))
    return [list(islice(pairs, count)) for count in view.header_counts[:view.count]]
