"""Log: a durable sequence of records in a directory."""

import os
from collections.abc import Mapping
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Literal, NoReturn

from . import _arguments, _checkpoint_files, _loop, _native
from ._arguments import Data, Milliseconds, StrPath
from ._checkpoint_files import CheckpointReader, Save
from ._compaction import Compaction, CompactionReport
from ._data import Time
from ._events import Events
from ._journal import Journal
from ._metrics import Metric, metrics_of
from ._reader import Reader
from ._records import Batch, Checkpoint, Headers, Pin, Record, StoredRecord, to_batch

if TYPE_CHECKING:
    import logging

Ack = Literal["disk", "os"]


class Log:
    """An open log. Threads may share it, also while one closes it. Do not use it after a fork."""

    def __init__(
        self, directory: StrPath, *,
        journal: Journal | None = None,
        keys: Mapping[int, bytes] | None = None,
        logger: "logging.Logger | None" = None,
        open_timeout_ms: float | timedelta | None = None,
        access: Literal["read_write", "read_only"] | None = None,
        create: bool | None = None,
        log_bytes_max: int | None = None,
        delete_consumed: bool | None = None,
        drop_oldest: bool | None = None,
        reader_pins: bool | None = None,
        retention_bytes: int | None = None,
        retention_age_ms: Milliseconds | None = None,
        compaction: bool | Compaction | None = None,
        compression: str | None = None,
        key_file: StrPath | None = None,
        sync_every_bytes: int | None = None,
        sync_every_ms: Milliseconds | None = None,
        recovery: Literal["drop_torn_tail", "fail_on_any_damage"] | None = None,
        file_mode: int | None = None,
        first_offset: int | None = None,
        segment_bytes: int | None = None,
        segment_age_ms: Milliseconds | None = None,
        batch_bytes_max: int | None = None,
        keep_batch_ends: bool | None = None,
        keep_settings: bool | None = None,
        index_interval_bytes: int | None = None,
        page_cache_bytes: int | None = None,
        reserve_bytes: int | None = None,
        reuse_segments: bool | None = None,
        backlog_bytes_max: int | None = None,
        async_bytes_max: int | None = None,
        checkpoint_reserve_bytes: int | None = None,
        **untyped: NoReturn,
    ) -> None:
        """Opens the log, creates it if there is none, and recovers it after a crash.

        `keys` maps ids to secrets of 32 random bytes; the first encrypts new data. A writer waits
        up to `open_timeout_ms` for its turn, and a read-only log for a writer to create it. The
        other arguments are the settings of docs/log/c.md, with an underscore for each dot.
        None keeps a default. `compression` works on each append by itself, so it needs batches: a
        small single record is stored uncompressed.
        `untyped` takes them as they are spelled there; type checkers refuse that.

        `logger` gets the events of docs/reference/logging.md, from its present level on and on a
        thread of their own. A record has the attributes `event` (the name) and `fields` (a dict).
        If its handlers fall 4,096 events behind, `events_dropped` reports what they miss.

        Raises Code.LOCKED (another writer has it), Code.CORRUPT, Code.NOT_A_LOG,
        Code.UNSUPPORTED_FORMAT, Code.INVALID_ARGUMENT (a setting), Code.NO_SPACE or OSError.
        """
        settings = dict(locals())
        for name in ("self", "directory", "journal", "keys", "logger", "open_timeout_ms",
                     "untyped"):
            del settings[name]
        settings.update(untyped)
        opening = partial(
            _native.open_log, os.fsencode(directory), _arguments.settings(settings),
            None if journal is None else journal._journal,
            None if keys is None else tuple(keys.items()),
            0 if open_timeout_ms is None else _arguments.milliseconds(open_timeout_ms) / 1000)
        self._is_writer = access != "read_only"
        self._events = Events(logger)
        self._log = self._events.open(opening)

    def close(self) -> None:
        """Makes all records durable and unlocks the log. It may be repeated.

        Raises Code.FAILED, Code.NO_SPACE or OSError. Records that were not yet durable may then be
        lost.
        """
        try:
            _native.close_log(self._log)
        finally:
            self._events.finish()

    def __enter__(self) -> "Log":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "Log":
        return self

    async def __aexit__(self, *_: object) -> None:
        """Closes the log while other tasks run. A cancellation does not stop that."""
        await _loop.close_in_thread(self.close)

    def append(self, value: Data | None, *, key: Data | None = None, headers: Headers = (),
               timestamp_ms: Time | None = None, ack: Ack = "disk", expected_end: int | None = None,
               expected_epoch: int | None = None, timeout: float | None = 0) -> int:
        """Appends one record as append_batch does, and returns its offset.

        Raises the errors of append_batch. After Code.FAILED the outcome is unknown: the record may
        be in the log, so a retry can store it twice.
        """
        return _native.append(self._log, value, key, headers, timestamp_ms, ack, expected_end,
                              expected_epoch, timeout)

    def append_batch(self, records: Batch, *, ack: Ack = "disk", expected_end: int | None = None,
                     expected_epoch: int | None = None, timeout: float | None = 0) -> range:
        """Appends records or values atomically, and returns their offsets.

        They then survive power loss, or with ack="os" a crash of the process.

        The outcome is unknown if it raises Code.FAILED, Code.INTERNAL, MemoryError, OSError with
        ENOMEM, or a signal's exception such as KeyboardInterrupt. The whole batch is in the log or
        none of it, so a retry can store it twice. To find out, reopen the log and read its last
        records.

        Nothing is appended if it raises one of these:

        - Code.CONFLICT: end_offset or epoch is not the expected one.
        - Code.FULL, Code.NO_SPACE: the log or the disk stayed full for `timeout` seconds; None has
          no limit.
        - Code.INVALID_ARGUMENT: the batch is empty, or a record lacks the key for compaction.
        - Code.UNSUPPORTED_FORMAT: the log needs an encryption key.
        - Code.OFFSET_OUT_OF_RANGE: no offsets are left.
        - Code.CORRUPT: a foreign file has the next segment's name.
        - Code.BATCH_TOO_LARGE, Code.READ_ONLY, Code.CLOSED, or another OSError.
        - TypeError, also for a mapping or a table, or ValueError.
        """
        return _native.append_batch(self._log, to_batch(records), ack, expected_end, expected_epoch,
                                    timeout)

    async def append_async(self, value: Data | None, *, key: Data | None = None,
                           headers: Headers = (), timestamp_ms: Time | None = None,
                           ack: Ack = "disk", expected_end: int | None = None,
                           expected_epoch: int | None = None, timeout: float | None = 0) -> int:
        """Appends one record as append_batch_async does, and returns its offset.

        Raises the errors of append_batch. After Code.FAILED the outcome is unknown: the record may
        be in the log, so a retry can store it twice.
        """
        batch = _native.batch((Record(value, key, headers, timestamp_ms),))
        start = partial(_native.start_append, self._log, batch, ack, expected_end, expected_epoch)
        return await _loop.completions().submit(self._log, start, timeout)

    async def append_batch_async(self, records: Batch, *, ack: Ack = "disk",
                                 expected_end: int | None = None, expected_epoch: int | None = None,
                                 timeout: float | None = 0) -> range:
        """Like append_batch, but other tasks run meanwhile, and their appends share syncs.

        It always waits while async_bytes_max is reached. A cancelled append may be stored.

        Raises the errors of append_batch. After Code.FAILED the outcome is unknown: the batch may
        be in the log, so a retry can store it twice.
        """
        batch = to_batch(records)
        start = partial(_native.start_append, self._log, batch, ack, expected_end, expected_epoch)
        first = await _loop.completions().submit(self._log, start, timeout)
        return range(first, first + _native.batch_size(batch))

    def sync(self) -> None:
        """Makes every earlier append durable.

        Raises Code.FAILED (records that were not yet durable may be lost), Code.READ_ONLY or
        Code.CLOSED.
        """
        _native.sync(self._log)

    def read(self, start: int | None = None, *, until: int | None = None, follow: bool = False,
             durable: bool = False, newest_first: bool = False) -> Reader:
        """Iterates from `start`, or from the first record, and stops before the offset `until`.

        With `follow` it waits for new records up to `until`, or until the reader or the log is
        closed. With `durable` it returns only records that survive power loss.

        With `newest_first` it returns the records below `start` in descending order, or all from
        the newest on, down to and including `until`. That reader always continues below its offset,
        and never waits.

        Raises Code.INVALID_ARGUMENT if `until` lies behind `start`, and ValueError for `follow`
        with `newest_first`. A `start` that is out of range is reported by the first read; see
        Reader.poll.
        """
        return _native.read(Reader, self._log, start, until, follow, durable, newest_first)

    def read_one(self, offset: int) -> StoredRecord:
        """Returns the record at exactly that offset. Use read for consecutive records.

        Raises Code.OFFSET_OUT_OF_RANGE (the log does not hold it, also after compaction),
        Code.CORRUPT, Code.UNSUPPORTED_FORMAT (a codec or key is missing), Code.TIMED_OUT (its
        append has waited for its sync for 3 s), Code.FAILED, Code.CLOSED or OSError.
        """
        return _native.read_one(self._log, offset)

    def open_reader(self, name: str, *, start: int | None = None, follow: bool = False,
                    durable: bool = False, expire_after_ms: Milliseconds | None = None,
                    ack: Ack = "disk") -> Reader:
        """Like read, but resumes at the last Reader.commit under that name.

        A new name is stored at once, at `start` or at the first record. Its position holds back
        retention and delete_consumed; `expire_after_ms` is as for pin. With ack="os", commits take
        no sync, and survive only a crash of the process.

        Raises Code.LOCKED while an open reader of any process has the name, Code.CORRUPT if its
        position is damaged, and the errors of pin.
        """
        return _native.open_reader(Reader, self._log, name, start, follow, durable,
                                   _arguments.expiry(expire_after_ms), ack)

    def remove_reader(self, name: str) -> None:
        """Durably removes the position, if there is one.

        Raises Code.LOCKED while it is in use, Code.CORRUPT, and the errors of pin.
        """
        _native.remove_reader(self._log, name)

    def readers(self) -> dict[str, Pin]:
        """The positions of all named readers, in the order of their names. They are also pins.

        Raises Code.CORRUPT, Code.READ_ONLY (the log is a replica), Code.CLOSED or OSError.
        """
        return _by_name(_native.readers(self._log))

    def __iter__(self) -> Reader:
        return self.read()

    def __reversed__(self) -> Reader:
        return self.read(newest_first=True)

    def __aiter__(self) -> Reader:
        return self.read()

    @property
    def start_offset(self) -> int:
        """The offset of the first record."""
        return _native.start_offset(self._log)

    @property
    def end_offset(self) -> int:
        """The offset of the next append."""
        return _native.end_offset(self._log)

    @property
    def durable_offset(self) -> int:
        """The records below this offset survive power loss."""
        return _native.durable_offset(self._log)

    @property
    def epoch(self) -> int:
        """The epoch of new records. It rises after a crash, a truncation or a restore."""
        return _native.epoch(self._log)

    def find_time(self, timestamp_ms: Time) -> int:
        """The offset of the first record with that timestamp or a later one, or else the end.

        It reads the records near that place, so it raises the errors of Reader.poll.
        """
        return _native.find_time(self._log, timestamp_ms)

    def find_append_time(self, append_time_ms: Time) -> int:
        """Like find_time, by StoredRecord.append_time_ms, which the application cannot set.

        Raises the errors of find_time.
        """
        return _native.find_append_time(self._log, append_time_ms)

    def truncate_prefix(self, new_start: int) -> None:
        """Durably removes the records below `new_start`, pinned ones too.

        Raises Code.OFFSET_OUT_OF_RANGE (above the end), Code.INVALID_ARGUMENT (above a checkpoint),
        Code.FAILED, Code.READ_ONLY, Code.CLOSED or OSError.
        """
        _native.truncate_prefix(self._log, new_start)

    def truncate_suffix(self, new_end: int) -> None:
        """Durably and atomically removes the records from `new_end` on.

        Raises Code.OFFSET_OUT_OF_RANGE, Code.INVALID_ARGUMENT (the log is compacted or has a
        checkpoint beyond it), Code.CORRUPT, Code.UNSUPPORTED_FORMAT, Code.NO_SPACE, Code.FAILED,
        Code.READ_ONLY, Code.CLOSED or OSError.
        """
        _native.truncate_suffix(self._log, new_end)

    def roll(self) -> int:
        """Seals the active segment. Returns an offset below which all records are sealed.

        Raises Code.NO_SPACE, Code.FAILED, Code.READ_ONLY, Code.CLOSED or OSError.
        """
        return _native.roll(self._log)

    def compact(self, *, dry_run: bool = False) -> CompactionReport:
        """Keeps only the latest record of each key in the sealed segments, at its offset.

        Call roll first to include the newest records. With `dry_run` it only reports.

        An error loses nothing. Raises Code.INVALID_ARGUMENT (the log is a replica),
        Code.UNSUPPORTED_FORMAT, Code.NO_SPACE, Code.FAILED, Code.READ_ONLY, Code.CLOSED or OSError.
        """
        return CompactionReport(*_native.compact(self._log, dry_run))

    def pin(self, name: str, offset: int, *, expire_after_ms: Milliseconds | None = None) -> None:
        """Durably stores a position, from which retention keeps the records.

        It expires once it has not moved for `expire_after_ms`. 0 means never. None keeps the pin's
        time, which is 0 for a new one.

        Raises Code.INVALID_ARGUMENT (the name, or too many pins), Code.OFFSET_OUT_OF_RANGE,
        Code.TIMED_OUT (the writer of a read-only log is stalled), Code.NO_SPACE, Code.FAILED,
        Code.READ_ONLY, Code.CLOSED or OSError.
        """
        _native.pin(self._log, name, offset, _arguments.expiry(expire_after_ms))

    def find_pin(self, name: str) -> int | None:
        """The pin's offset, or None if there is no such pin.

        Raises Code.CORRUPT, Code.CLOSED or OSError.
        """
        return _native.find_pin(self._log, name)

    def unpin(self, name: str) -> None:
        """Durably removes the pin, if there is one.

        Raises Code.LOCKED (it is the position of an open reader), Code.CORRUPT, Code.FAILED,
        Code.READ_ONLY, Code.CLOSED or OSError.
        """
        _native.unpin(self._log, name)

    def pins(self) -> dict[str, Pin]:
        """All pins, in the order of their names. Raises Code.CORRUPT, Code.CLOSED or OSError."""
        return _by_name(_native.pins(self._log))

    def checkpoint(self, offset: int, state: Data | Save, *, keep_from: int | None = None) -> None:
        """Atomically stores the state after all records below `offset`, and removes those records.

        `state` may be a function that writes it to a binary file, such as
        `lambda file: pickle.dump(state, file)`. If that raises, the log is unchanged.

        Pinned records and those from `keep_from` on stay. If `offset` is above the end, the log
        drops all records and continues there.

        Raises Code.OFFSET_OUT_OF_RANGE, Code.INVALID_ARGUMENT (the log is compacted beyond
        `offset`, or that is above the end while records must stay), Code.UNSUPPORTED_FORMAT (the
        log needs an encryption key), Code.NO_SPACE, Code.READ_ONLY or Code.CLOSED. After
        Code.FAILED or OSError, reopen the log to see the outcome.
        """
        if callable(state):
            _checkpoint_files.save_checkpoint(self._log, offset, state, keep_from)
        else:
            _native.checkpoint(self._log, offset, state, keep_from)

    def last_checkpoint(self) -> Checkpoint | None:
        """Reads and verifies the checkpoint, if there is one.

        Raises Code.CORRUPT, Code.UNSUPPORTED_FORMAT, Code.CLOSED or OSError.
        """
        found = _native.last_checkpoint(self._log)
        return None if found is None else Checkpoint(*found)

    def open_checkpoint(self) -> CheckpointReader | None:
        """Opens the checkpoint as a file, if there is one. Raises the errors of last_checkpoint."""
        return _checkpoint_files.open_checkpoint(self._log)

    def remove_checkpoint(self) -> None:
        """Durably deletes the checkpoint, if there is one.

        Raises Code.NO_SPACE, Code.FAILED, Code.READ_ONLY or Code.CLOSED.
        """
        _native.remove_checkpoint(self._log)

    def backup(self, directory: StrPath, *, time_percent: int | None = None,
               file_mode: int | None = None, share: bool | None = None) -> range:
        """Copies the log to `directory`, and returns the offsets in the copy.

        The copy is a durable, verified log with each record that was appended before the call, and
        with the checkpoint, pins and values. `directory` must be empty, and is created if it is
        missing; its parents are not. This log may be read-only, and its writer may be running.

        The work takes `time_percent` of the time: by default 25 beside a writer, and otherwise 100.
        `share` hard-links sealed segments, so damage to one is then damage to both.

        An error or Ctrl-C leaves no backup. Raises Code.INVALID_ARGUMENT, Code.LOCKED (`directory`
        is in use), Code.CORRUPT (the log or its copy is damaged), Code.NO_SPACE,
        Code.UNSUPPORTED_FORMAT, Code.FAILED, Code.CLOSED or OSError: ENOTEMPTY, or EAGAIN if a
        writer kept replacing segments.
        """
        settings = {"time_percent": time_percent, "file_mode": file_mode, "share": share}
        return _native.backup(self._log, os.fsencode(directory), _arguments.settings(settings))

    def metrics(self) -> dict[str, Metric]:
        """A copy of the metrics, by names such as "varve_records_appended_total".

        Counters start at 0 when the log is opened. A read-only log has only the gauges of its
        state. See prometheus_text for the reply to a scrape.

        Raises Code.CLOSED in a forked child.
        """
        return metrics_of(self._log, self._is_writer)

    def key_usage(self, key_id: int) -> int:
        """How many records and checkpoints need the key, plus 1 for values. Reads the whole log.

        Raises Code.INVALID_ARGUMENT (the log was opened without keys), Code.CORRUPT, Code.CLOSED or
        OSError.
        """
        return _native.key_usage(self._log, key_id)

    def retire_key(self, key_id: int) -> None:
        """Encrypts what needs the key with the current one. After a crash, call it again.

        Raises Code.INVALID_ARGUMENT (the key is current or unknown), Code.CORRUPT,
        Code.UNSUPPORTED_FORMAT, Code.NO_SPACE, Code.FAILED, Code.READ_ONLY, Code.CLOSED or OSError.
        """
        _native.retire_key(self._log, key_id)


def _by_name(pins: list[tuple[str, int, int, int]]) -> dict[str, Pin]:
    return {pin[0]: Pin(*pin[1:]) for pin in pins}
