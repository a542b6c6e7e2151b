"""KeyIndex: the latest record of each key."""

from collections.abc import Callable, Iterator

from . import _native
from ._arguments import Data
from ._errors import Code, Error
from ._log import Ack, Log
from ._records import Batch, Record, StoredRecord, to_batch


class KeyIndex:
    """An index in memory, of about 30 bytes a key. With it, a compacted log is a durable map.

    Each call first reads on to the log's end, so the first one reads the whole log; in an event
    loop, make that call with asyncio.to_thread. A key is absent if its last record is a tombstone,
    or was deleted by retention or a trim. Threads may share the index, and it works on a read-only
    log beside a writer.
    """

    def __init__(self, log: Log) -> None:
        """Reads nothing yet. Raises no error."""
        self._index = _native.open_key_index(log._log)
        self._log = log  # collecting it would close it

    def find(self, key: Data) -> StoredRecord | None:
        """Returns the latest record of the key, or None if the key is absent.

        Raises Code.CORRUPT if that record is damaged, or later ones are. That lasts until the key
        is written again, or the damage is trimmed or salvaged. Also raises Code.TIMED_OUT (an
        append that has returned still waits for an earlier one's sync), Code.UNSUPPORTED_FORMAT,
        Code.FAILED, Code.CLOSED (also in a forked child), or another OSError.
        """
        return _native.find_latest(self._index, key)

    def records(self) -> Iterator[StoredRecord]:
        """Yields the latest record of each key, the least recently written first.

        The loop may change the log. Keys that are added meanwhile are left out. Raises
        Code.OFFSET_OUT_OF_RANGE if the suffix is truncated meanwhile, and the errors of find.
        """
        listing = _native.list_latest(self._index)
        while (record := _native.next_latest(self._index, listing)) is not None:
            yield record

    def append_if(self, key: Data, latest: StoredRecord | None, records: Batch, *,
                  ack: Ack = "disk", timeout: float | None = 0) -> range:
        """Appends the batch if find(key) would still return `latest`, and returns its offsets.

        The check is atomic with the append, and appends of other keys do not fail it. It waits for
        up to `timeout` seconds while the log or its disk is full; None has no limit.

        Raises Code.CONFLICT (the key has changed), Code.TIMED_OUT (other appends have overtaken
        this one for 10 s), and the errors of find and Log.append_batch.
        """
        offset, epoch = (None, 0) if latest is None else (latest.offset, latest.epoch)
        return _native.append_if_latest(self._index, key, offset, epoch, to_batch(records), ack,
                                        timeout)

    def update(self, key: Data, change: Callable[[bytes | None], Data | None], *,
               ack: Ack = "disk", timeout: float | None = 0) -> int:
        """Replaces the key's value atomically with `change(value)`, and returns the new offset.

        None stands for an absent key, so returning it deletes the key. `change` is called again if
        the key has changed meanwhile. `timeout` limits the wait for room of all attempts together.

        Raises the errors of `change`, and those of append_if but Code.CONFLICT.
        """
        deadline = _native.deadline(timeout)
        while True:
            latest = self.find(key)
            record = Record(change(None if latest is None else latest.value), key=key)
            try:
                return self.append_if(key, latest, [record], ack=ack,
                                      timeout=_native.seconds_left(deadline)).start
            except Error as error:
                if error.code != Code.CONFLICT:
                    raise

    def close(self) -> None:
        """Frees its memory once running calls return. Raises no error."""
        _native.close_key_index(self._index)

    def __enter__(self) -> "KeyIndex":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "KeyIndex":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
