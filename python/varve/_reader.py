"""Reader: an iterator over a log."""

from collections.abc import Coroutine
from typing import Any

from . import _arguments, _loop
from ._cursor import Cursor
from ._errors import Code, Error
from ._records import StoredRecord


class Reader:
    """A cursor from Log.read or Log.open_reader, for `for` and `async for`.

    After an iteration has caught up, another returns the newer records. After Code.CORRUPT it
    continues behind the damage. A timeout or a cancellation skips no record. Any thread or signal
    handler may close it.
    """

    def __init__(self, cursor: Cursor, follow: bool) -> None:
        self._cursor = cursor
        self._timeout = None if follow else 0

    @property
    def offset(self) -> int:
        """The offset to resume at. It remains available after close."""
        return self._cursor.block.offset

    @property
    def dropped(self) -> int:
        """How many records this named reader has skipped, because drop_oldest had deleted them."""
        return self._cursor.dropped()

    def seek(self, offset: int) -> None:
        """Moves the reader, so that it reads `offset` next."""
        self._cursor.seek(_arguments.integer("offset", offset))

    def poll(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next record, or None after `timeout` seconds; a timeout of None has no limit.

        Raises Code.CLOSED if the reader is closed, or would wait for a closed log.
        """
        deadline = _arguments.Deadline(timeout)
        while not (record := self._cursor.block.take()):
            if not self._cursor.fill():
                if not (wait_ms := deadline.slice_ms()):
                    break
                self._cursor.wait(wait_ms)
        return record

    async def poll_async(self, timeout: float | None = 0) -> StoredRecord | None:
        """Like poll, but other tasks run while it waits."""
        deadline = _arguments.Deadline(timeout)
        # No await follows take(), so a cancellation cannot lose the record.
        while not (record := self._cursor.block.take()):
            await _loop.run_other_tasks()
            if not self._cursor.fill():
                if (seconds := deadline.seconds_left()) == 0:
                    break
                await self._cursor.wait_async(seconds)
        return record

    def commit(self, offset: int | None = None) -> None:
        """Stores the position of a reader from Log.open_reader. Any thread may call it.

        The position is after the last record that the reader has returned, so after Code.CORRUPT it
        is before the damage. If records finish later than they are read, pass the offset of the
        first unfinished one.
        """
        cursor = self._cursor
        cursor.commit(cursor.finished if offset is None else _arguments.integer("offset", offset))

    def commit_async(self, offset: int | None = None) -> Coroutine[Any, Any, None]:
        """Like commit, but syncs on the loop's executor. A cancelled commit may be stored.

        It stores the position at this call, also if it is awaited after further reads. Commits
        take effect in the order in which they start, and those that wait share one sync.
        """
        return self._cursor.commit_async(self._cursor.finished if offset is None else offset)

    def close(self) -> None:
        """Releases the reader and its name, and ends its iteration. It does not commit."""
        self._cursor.close()

    def __iter__(self) -> "Reader":
        return self

    def __next__(self) -> StoredRecord:
        try:
            if record := self._cursor.block.take() or self.poll(self._timeout):
                return record
        except Error as error:
            if error.code != Code.CLOSED:
                raise
        raise StopIteration

    def __aiter__(self) -> "Reader":
        return self

    async def __anext__(self) -> StoredRecord:
        try:
            if record := self._cursor.block.take() or await self.poll_async(self._timeout):
                return record
        except Error as error:
            if error.code != Code.CLOSED:
                raise
        raise StopAsyncIteration

    def __enter__(self) -> "Reader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
