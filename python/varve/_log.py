"""Log: a durable sequence of records in a directory."""

import time
from collections.abc import Callable, Mapping
from contextlib import nullcontext
from ctypes import c_uint64
from datetime import timedelta
from typing import Literal, NoReturn

from . import _arguments, _loop, _native
from ._arguments import Data, Milliseconds, StrPath, integer
from ._compaction import Compaction, CompactionReport
from ._cursor import Cursor, Cursors
from ._errors import Code, Error
from ._journal import Journal
from ._native import Handle, lib
from ._reader import Reader
from ._records import Batch, Checkpoint, Headers, Pin, Record, to_batch

Ack = Literal["disk", "os"]


class Log:
    """An open log. Threads may share it, also while one closes it. Do not use it after a fork."""

    def __init__(
        self, directory: StrPath, *,
        journal: Journal | None = None,
        keys: Mapping[int, bytes] | None = None,
        open_timeout_ms: float | timedelta = 0,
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

        `keys` maps ids to secrets of 32 random bytes; the first encrypts new data. A read-only log
        waits up to `open_timeout_ms` for a writer to create it. The other arguments are the
        settings of docs/library/c-api.md, with an underscore for each dot. None keeps a default.
        `untyped` takes them as they are spelled there; type checkers refuse that.
        """
        settings = dict(locals())
        for name in ("self", "directory", "journal", "keys", "open_timeout_ms", "untyped"):
            del settings[name]
        settings.update(untyped)
        options = Handle(lib.varve_options_free)
        lib.varve_options_new(options.pointer)
        if journal is not None:
            journal._add_to(options)
        if keys is not None:
            held = [_native.Key(_arguments.key_id(name), _arguments.data(secret))
                    for name, secret in keys.items()]
            lib.varve_options_set_keys(options, (_native.Key * len(held))(*held), len(held))
        self._log = Handle(lib.varve_close)
        self._cursors = Cursors(self._log, access == "read_only")
        self._journal = journal  # collecting it would close it
        path, lines = _arguments.path(directory), _arguments.settings(settings)
        deadline = _arguments.Deadline(_arguments.milliseconds(open_timeout_ms) / 1000)
        while True:
            wait_ms = deadline.slice_ms()
            try:
                lib.varve_open_with(path, lines, options, self._log.pointer)
                return
            except (FileNotFoundError, Error) as error:
                missing = not isinstance(error, Error) or error.code == Code.NOT_A_LOG
                if not (missing and wait_ms and access == "read_only"):
                    raise
            time.sleep(wait_ms / 1000)

    def close(self) -> None:
        """Makes all records durable and unlocks the log. It may be repeated."""
        lib.varve_shutdown(self._log)

    def __enter__(self) -> "Log":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def append(self, value: Data | None, *, key: Data | None = None, headers: Headers = (),
               timestamp_ms: int | None = None, ack: Ack = "disk", expected_end: int | None = None,
               expected_epoch: int | None = None, timeout: float | None = 0) -> int:
        """Appends one record as append_batch does, and returns its offset."""
        return self.append_batch([Record(value, key, headers, timestamp_ms)], ack=ack,
                                 expected_end=expected_end, expected_epoch=expected_epoch,
                                 timeout=timeout).start

    def append_batch(self, records: Batch, *, ack: Ack = "disk", expected_end: int | None = None,
                     expected_epoch: int | None = None, timeout: float | None = 0) -> range:
        """Appends records or values atomically, and returns their offsets.

        They then survive power loss, or with ack="os" a crash of the process.

        Nothing is appended after Code.CONFLICT (end_offset or epoch is not the expected one), and
        after Code.FULL or Code.NO_SPACE (the log or the disk stayed full for `timeout` seconds;
        None has no limit).

        A mapping raises TypeError.
        """
        options = _arguments.append_options(ack, expected_end, expected_epoch)
        batch, first = to_batch(records), c_uint64()
        deadline = _arguments.Deadline(timeout)
        while True:
            options.room_timeout_ms = deadline.slice_ms()
            try:
                lib.varve_append_with(self._log, batch, len(batch), options, first)
                return range(first.value, first.value + len(batch))
            except Error as error:
                if error.code not in _native.NO_ROOM or not options.room_timeout_ms:
                    raise

    async def append_async(self, value: Data | None, *, key: Data | None = None,
                           headers: Headers = (), timestamp_ms: int | None = None,
                           ack: Ack = "disk", expected_end: int | None = None,
                           expected_epoch: int | None = None, timeout: float | None = 0) -> int:
        """Appends one record as append_batch_async does, and returns its offset."""
        offsets = await self.append_batch_async(
            [Record(value, key, headers, timestamp_ms)], ack=ack, expected_end=expected_end,
            expected_epoch=expected_epoch, timeout=timeout)
        return offsets.start

    async def append_batch_async(self, records: Batch, *, ack: Ack = "disk",
                                 expected_end: int | None = None, expected_epoch: int | None = None,
                                 timeout: float | None = 0) -> range:
        """Like append_batch, but other tasks run meanwhile, and their appends share syncs.

        It always waits while async_bytes_max is reached. A cancelled append may be stored.
        A mapping raises TypeError.
        """
        options = _arguments.append_options(ack, expected_end, expected_epoch)
        batch = to_batch(records)
        first = await _loop.completions().append(self._log, batch, options, timeout)
        return range(first, first + len(batch))

    def sync(self) -> None:
        """Makes every earlier append durable."""
        lib.varve_sync(self._log)

    def read(self, start: int | None = None, *, follow: bool = False,
             durable: bool = False) -> Reader:
        """Iterates from `start`, or from the first record.

        With `follow` it waits for new records until the reader or the log is closed. With `durable`
        it returns only records that survive power loss.
        """
        first = self.start_offset if start is None else integer("start", start)
        handle, flags = Handle(lib.varve_reader_close), _native.READ_DURABLE if durable else 0
        lib.varve_reader_open(self._log, first, flags, handle.pointer)
        return Reader(Cursor(self._cursors, handle, flags), follow)

    def open_reader(self, name: str, *, start: int | None = None, follow: bool = False,
                    durable: bool = False, expire_after_ms: Milliseconds | None = None,
                    ack: Ack = "disk") -> Reader:
        """Like read, but resumes at the last Reader.commit under that name.

        A new name is stored at once, at `start` or at the first record. Its position holds back
        retention and delete_consumed; `expire_after_ms` is as for pin. Raises Code.LOCKED while an
        open reader of any process has the name. With ack="os", commits take no sync, and survive
        only a crash of the process.
        """
        handle = Handle(lib.varve_reader_close)
        flags = _native.READ_DURABLE if durable else _native.READ_ACKNOWLEDGED  # for its waits
        lib.varve_log_open_reader(
            self._log, *_arguments.named_reader(name, start, durable, expire_after_ms, ack),
            handle.pointer)
        return Reader(Cursor(self._cursors, handle, flags), follow)

    def remove_reader(self, name: str) -> None:
        """Durably removes the position, if there is one. Raises Code.LOCKED while it is in use."""
        lib.varve_log_remove_reader(self._log, _arguments.text(name))

    def readers(self) -> dict[str, Pin]:
        """The positions of all named readers, in the order of their names. They are also pins."""
        return self._list(lib.varve_log_readers)

    def __iter__(self) -> Reader:
        return self.read()

    def __aiter__(self) -> Reader:
        return self.read()

    @property
    def start_offset(self) -> int:
        """The offset of the first record."""
        return self._seen(lib.varve_start_offset(self._log))

    @property
    def end_offset(self) -> int:
        """The offset of the next append."""
        return self._seen(lib.varve_end_offset(self._log))

    @property
    def durable_offset(self) -> int:
        """The records below this offset survive power loss."""
        return self._seen(lib.varve_durable_offset(self._log))

    @property
    def epoch(self) -> int:
        """The epoch of new records. It rises after a crash, a suffix truncation or a restore."""
        return self._seen(lib.varve_epoch(self._log))

    def find_time(self, timestamp_ms: int) -> int:
        """The offset of the first record with that timestamp or a later one, or else the end."""
        offset = c_uint64()
        lib.varve_find_time(self._log, _arguments.timestamp(timestamp_ms), offset)
        return self._seen(offset.value)

    def truncate_prefix(self, new_start: int) -> None:
        """Durably removes the records below `new_start`, pinned ones too."""
        lib.varve_truncate_prefix(self._log, integer("new_start", new_start))

    def truncate_suffix(self, new_end: int) -> None:
        """Durably and atomically removes the records from `new_end` on."""
        end = integer("new_end", new_end)
        with self._cursors.truncating():
            lib.varve_truncate_suffix(self._log, end)

    def roll(self) -> int:
        """Seals the active segment. Returns an offset below which all records are sealed."""
        end = c_uint64()
        lib.varve_roll(self._log, end)
        return end.value

    def compact(self, *, dry_run: bool = False) -> CompactionReport:
        """Keeps only the latest record of each key in the sealed segments, at its offset.

        Call roll first to include the newest records. With `dry_run` it only reports.
        """
        report = _native.CompactionReport()
        lib.varve_compact(self._log, _native.COMPACT_DRY_RUN if dry_run else 0, report)
        return CompactionReport(*report)

    def pin(self, name: str, offset: int, *, expire_after_ms: Milliseconds | None = None) -> None:
        """Durably stores a position, from which retention keeps the records.

        It expires once it has not moved for `expire_after_ms`. 0 means never. None keeps the pin's
        time, which is 0 for a new one.
        """
        expiry = _arguments.expiry(expire_after_ms)
        lib.varve_pin_set(self._log, _arguments.text(name), integer("offset", offset), expiry)

    def find_pin(self, name: str) -> int | None:
        """The pin's offset, or None if there is no such pin."""
        offset = c_uint64()
        status = lib.varve_pin_get(self._log, _arguments.text(name), offset)
        return offset.value if status == _native.OK else None

    def unpin(self, name: str) -> None:
        """Durably removes the pin, if there is one.

        Raises Code.LOCKED if it is the position of an open reader.
        """
        lib.varve_pin_remove(self._log, _arguments.text(name))

    def pins(self) -> dict[str, Pin]:
        """All pins, in the order of their names."""
        return self._list(lib.varve_log_pins)

    def checkpoint(self, offset: int, state: Data, *, keep_from: int | None = None) -> None:
        """Atomically stores the state after all records below `offset`, and removes those records.

        Pinned records and those from `keep_from` on stay. If `offset` is above the end, the log
        drops all records and continues there, or raises Code.INVALID_ARGUMENT if any must stay.
        """
        kept = _native.KEEP_NONE if keep_from is None else integer("keep_from", keep_from)
        whole = _arguments.encoded(state)  # refuses None, which would store an empty state
        at = integer("offset", offset)
        with self._cursors.truncating() if at > self.end_offset else nullcontext():
            lib.varve_checkpoint_set(self._log, at, kept, _arguments.data(whole))

    def last_checkpoint(self) -> Checkpoint | None:
        """Reads and verifies the checkpoint, if there is one."""
        handle = Handle(lib.varve_checkpoint_close)
        if lib.varve_checkpoint_open(self._log, handle.pointer) == _native.NOT_FOUND:
            return None
        piece, pieces = _native.BytesView(), []
        while lib.varve_checkpoint_next(handle, piece) == _native.OK:
            pieces.append(piece.copy() or b"")
        return Checkpoint(lib.varve_checkpoint_offset(handle), b"".join(pieces))

    def remove_checkpoint(self) -> None:
        """Durably deletes the checkpoint, if there is one."""
        lib.varve_checkpoint_remove(self._log)

    def key_usage(self, key_id: int) -> int:
        """How many records and checkpoints need the key, plus 1 for values. Reads the whole log."""
        uses = c_uint64()
        lib.varve_key_usage(self._log, _arguments.key_id(key_id), uses)
        return uses.value

    def retire_key(self, key_id: int) -> None:
        """Encrypts what needs the key with the current one. After a crash, call it again."""
        lib.varve_key_retire(self._log, _arguments.key_id(key_id))

    def _seen(self, value: int) -> int:
        """Returns `value`, which may show a truncation, once the readers agree with it."""
        self._cursors.notice_truncation()
        return value

    def _list(self, copy: Callable[..., object]) -> dict[str, Pin]:
        pins = Handle(lib.varve_pins_free)
        copy(self._log, pins.pointer)
        found: dict[str, Pin] = {}
        while pointer := lib.varve_pins_at(pins, len(found)):
            pin = pointer.contents
            name = pin.name.decode(errors="surrogateescape")
            found[name] = Pin(pin.offset, pin.updated_ms, pin.expire_after_ms)
        return found
