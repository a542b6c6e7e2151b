"""Log: a durable sequence of records in a directory."""

import threading
import time
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from ctypes import c_uint64
from typing import Any, Literal

from . import _arguments, _native
from ._arguments import Data, Setting, StrPath, integer
from ._errors import Code, Error
from ._journal import Journal
from ._native import Handle, lib
from ._reader import Reader
from ._records import Checkpoint, Headers, Pin, Record, StoredRecord, to_native

Ack = Literal["disk", "os"]


class Log:
    """An open log. Threads may share it, also while one closes it. Do not use it after a fork."""

    def __init__(self, directory: StrPath, *, journal: Journal | None = None,
                 keys: Mapping[int, bytes] | None = None, open_timeout_ms: float = 0,
                 **settings: Setting) -> None:
        """Opens the log, creates it if there is none, and recovers it after a crash.

        `keys` maps ids to secrets of 32 random bytes; the first encrypts new data. `settings` are
        those of docs/library/c-api.md, with an underscore for each dot. A read-only log waits up to
        `open_timeout_ms` for a writer to create it.
        """
        options = Handle(lib.varve_options_free)
        lib.varve_options_new(options.pointer)
        if journal is not None:
            journal._add_to(options)
        if keys is not None:
            held = [_native.Key(_arguments.key_id(name), _arguments.data(secret))
                    for name, secret in keys.items()]
            lib.varve_options_set_keys(options, (_native.Key * len(held))(*held), len(held))
        self._log = Handle(lib.varve_close)
        self._journal = journal  # collecting it would close it
        path, lines = _arguments.path(directory), _arguments.settings(settings)
        for wait_ms in _arguments.waits_ms(open_timeout_ms / 1000):
            try:
                lib.varve_open_with(path, lines, options, self._log.pointer)
                return
            except (FileNotFoundError, Error) as error:
                missing = not isinstance(error, Error) or error.code == Code.NOT_A_LOG
                if not (missing and wait_ms and settings.get("access") == "read_only"):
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

    def append_batch(self, records: Iterable[Record | StoredRecord | Data], *,
                     ack: Ack = "disk", expected_end: int | None = None,
                     expected_epoch: int | None = None, timeout: float | None = 0) -> range:
        """Appends records or values atomically, and returns their offsets.

        They then survive power loss, or with ack="os" a crash of the process.

        Nothing is appended after Code.CONFLICT (end_offset or epoch is not the expected one) and
        Code.FULL (the log stayed at log_bytes_max for `timeout` seconds; None has no limit).
        """
        if isinstance(records, (str, bytes, bytearray, memoryview)):
            raise TypeError("append_batch takes a list of records; use append for one value")
        options = _arguments.append_options(ack, expected_end, expected_epoch)
        converted = [to_native(record) for record in records]
        batch = (_native.Record * len(converted))(*converted)
        first = c_uint64()
        for wait_ms in _arguments.waits_ms(timeout):
            options.room_timeout_ms = wait_ms
            try:
                lib.varve_append_with(self._log, batch, len(batch), options, first)
                break
            except Error as error:
                if error.code != Code.FULL or not wait_ms:
                    raise
        return range(first.value, first.value + len(batch))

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
        return Reader(self._log, first, follow, durable)

    def __iter__(self) -> Reader:
        return self.read()

    @property
    def start_offset(self) -> int:
        """The offset of the first record."""
        return int(lib.varve_start_offset(self._log))

    @property
    def end_offset(self) -> int:
        """The offset of the next append."""
        return int(lib.varve_end_offset(self._log))

    @property
    def durable_offset(self) -> int:
        """The records below this offset survive power loss."""
        return int(lib.varve_durable_offset(self._log))

    @property
    def epoch(self) -> int:
        """The epoch of new records. It rises after a crash or a suffix truncation."""
        return int(lib.varve_epoch(self._log))

    def find_time(self, timestamp_ms: int) -> int:
        """The offset of the first record with that timestamp or a later one, or else the end."""
        offset = c_uint64()
        lib.varve_find_time(self._log, _arguments.timestamp(timestamp_ms), offset)
        return offset.value

    def truncate_prefix(self, new_start: int) -> None:
        """Durably removes the records below `new_start`, pinned ones too."""
        lib.varve_truncate_prefix(self._log, integer("new_start", new_start))

    def truncate_suffix(self, new_end: int) -> None:
        """Durably and atomically removes the records from `new_end` on."""
        lib.varve_truncate_suffix(self._log, integer("new_end", new_end))

    def pin(self, name: str, offset: int, *, expire_after_ms: int | None = None) -> None:
        """Durably stores a position, from which retention keeps the records.

        It expires once it has not moved for `expire_after_ms`. 0 means never. None keeps the pin's
        time, which is 0 for a new one.
        """
        expiry = (_native.KEEP_EXPIRY if expire_after_ms is None
                  else integer("expire_after_ms", expire_after_ms, high=2**63 - 1))
        lib.varve_pin_set(self._log, _arguments.text(name), integer("offset", offset), expiry)

    def find_pin(self, name: str) -> int | None:
        """The pin's offset, or None if there is no such pin."""
        offset = c_uint64()
        status = lib.varve_pin_get(self._log, _arguments.text(name), offset)
        return offset.value if status == _native.OK else None

    def unpin(self, name: str) -> None:
        """Durably removes the pin, if there is one."""
        lib.varve_pin_remove(self._log, _arguments.text(name))

    def pins(self) -> dict[str, Pin]:
        """All pins, in the order of their names."""
        found = {}

        def visit(_: object, pointer: Any) -> None:
            pin = pointer.contents
            name = pin.name.decode(errors="surrogateescape")
            found[name] = Pin(pin.offset, pin.updated_ms, pin.expire_after_ms)

        def visit_all() -> None:
            lib.varve_pin_list(self._log, _native.PinVisitor(visit), None)

        # On the main thread, ctypes would drop a KeyboardInterrupt in the callback, and a pin too.
        # Once that thread has ended, Python refuses to start a worker.
        main = threading.main_thread()
        if threading.current_thread() is main and main.is_alive():
            with ThreadPoolExecutor(1) as worker:
                worker.submit(visit_all).result()
        else:
            visit_all()
        return found

    def checkpoint(self, offset: int, state: Data, *, keep_from: int | None = None) -> None:
        """Atomically stores the state after all records below `offset`, and removes those records.

        Pinned records and those from `keep_from` on stay. If `offset` is above the end, the log
        drops all records and continues there.
        """
        kept = _native.KEEP_NONE if keep_from is None else integer("keep_from", keep_from)
        whole = _arguments.encoded(state)  # refuses None, which would store an empty state
        lib.varve_checkpoint_set(self._log, integer("offset", offset), kept, _arguments.data(whole))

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
        """How many stored records and checkpoints need the key. Reads the whole log."""
        uses = c_uint64()
        lib.varve_key_usage(self._log, _arguments.key_id(key_id), uses)
        return uses.value

    def retire_key(self, key_id: int) -> None:
        """Encrypts what needs the key with the current one. After a crash, call it again."""
        lib.varve_key_retire(self._log, _arguments.key_id(key_id))
