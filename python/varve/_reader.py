"""Reader: an iterator over a log."""

from collections.abc import Coroutine
from functools import partial
from typing import Any

from . import _loop, _native
from ._commits import Commits
from ._errors import Code, Error
from ._records import StoredRecord


class Reader(_native.Cursor):
    """A cursor from Log.read or Log.open_reader, for `for` and `async for`.

    After an iteration has caught up, another returns the newer records. After Code.CORRUPT a named
    reader stays before the damage until seek, and any other continues behind it. A timeout or a
    cancellation skips no record. Threads may share it, and each record goes to one of them.

    Any thread or signal handler may close it. Closing it or its log ends a running iteration with
    `follow`. Any other iteration raises Code.CLOSED then, as does every read in a forked child.
    """

    @property
    def offset(self) -> int:
        """The offset to resume at. It remains available after close."""
        return _native.reader_offset(self)

    @property
    def dropped(self) -> int:
        """How many records this named reader has skipped, because drop_oldest had deleted them."""
        return _native.reader_dropped(self)

    @property
    def at_end(self) -> bool:
        """Whether no record is left to come, which tells the end from a timeout.

        That is when the reader is at its `until`, or has read newest first to the start.
        """
        return _native.reader_at_end(self)

    @property
    def at_batch_end(self) -> bool:
        """Whether the record that was just returned is known to end an append.

        The records up to it then split no atomic batch. Small appends are told apart only if the
        writer has `keep_batch_ends`.
        """
        return _native.reader_at_batch_end(self)

    def seek(self, offset: int) -> None:
        """Moves the reader, so that it reads `offset` next.

        Raises Code.CLOSED if the reader is closed. The next read reports an offset that is out of
        range.
        """
        _native.reader_seek(self, offset)

    def poll(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next record, or None after `timeout` seconds; a timeout of None has no limit.

        It returns None at once if the reader is at_end.

        Raises Code.CORRUPT (a named reader must seek to continue), Code.OFFSET_OUT_OF_RANGE (seek
        to continue), Code.UNSUPPORTED_FORMAT (a codec or key is missing), Code.CLOSED (the reader
        is closed, or has read all of a closed log), Code.FAILED (no more records can come),
        Code.TIMED_OUT (a record that you had counted before opening the reader has waited for its
        sync for 3 s; call again) or OSError.
        """
        return _native.reader_poll(self, timeout)

    async def poll_async(self, timeout: float | None = 0) -> StoredRecord | None:
        """Like poll, but other tasks run while it waits. Raises the errors of poll."""
        deadline = _native.deadline(timeout)
        # No await follows a read, so a cancellation cannot lose the record.
        record = _native.reader_continue_turn(self)
        while record is None:
            await _loop.run_other_tasks()
            if (record := _native.reader_begin_turn(self)) is None:
                if (seconds := _native.seconds_left(deadline)) == 0:
                    break
                if not _native.reader_may_wait(self):
                    break
                await _loop.completions().watch(partial(_native.reader_watch, self), seconds)
        return record

    def commit(self, offset: int | None = None) -> None:
        """Stores the position of a reader from Log.open_reader. Any thread may call it.

        The position is the reader's `offset`. If records finish later than they are read, pass the
        offset of the first unfinished one.

        Raises Code.INVALID_ARGUMENT (the reader has no name, or has not reached `offset`),
        Code.OFFSET_OUT_OF_RANGE, Code.CLOSED, Code.FAILED or OSError. After the last two,
        either position may be stored.
        """
        self._commits().commit(self, self.offset if offset is None else offset)

    def commit_async(self, offset: int | None = None) -> Coroutine[Any, Any, None]:
        """Like commit, but syncs on the loop's executor. A cancelled commit may be stored.

        It stores the position at this call, also if it is awaited after further reads. Commits
        take effect in the order in which they start, and those that wait share one sync.

        Raises the errors of commit.
        """
        return self._commits().commit_async(self, self.offset if offset is None else offset)

    def close(self) -> None:
        """Releases the reader and its name. It does not commit.

        Raises no error.
        """
        _native.reader_close(self)

    def __aiter__(self) -> "Reader":
        _native.reader_begin_iteration(self)
        return self

    async def __anext__(self) -> StoredRecord:
        try:
            if record := _native.reader_continue_turn(self):
                return record
            if _native.reader_follows(self) and not _native.reader_is_ended_by_close(self):
                _native.reader_begin_iteration(self)
            if record := await self.poll_async(None if _native.reader_follows(self) else 0):
                return record
        except Error as error:
            if error.code != Code.CLOSED or not _native.reader_is_ended_by_close(self):
                raise
        raise StopAsyncIteration

    def __enter__(self) -> "Reader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "Reader":
        return self

    async def __aexit__(self, *_: object) -> None:
        """Closes the reader while other tasks run. A cancellation does not stop that."""
        await _loop.close_in_thread(self.close)

    def _commits(self) -> Commits:
        """Made at the first use, because most readers never commit."""
        state: dict[str, Commits] = vars(self)
        return state.get("_order") or state.setdefault("_order", Commits())
