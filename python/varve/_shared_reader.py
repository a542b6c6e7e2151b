"""SharedReader: one named reader for a pool of threads or tasks."""

from functools import partial

from . import _arguments, _loop, _native
from ._arguments import Milliseconds
from ._errors import Code, Error
from ._log import Ack, Log
from ._records import StoredRecord


class SharedReader:
    """Gives each record to one thread or task, as a job, through `for` or `async for`.

    The stored position is the first job that is not done, so that job and all later ones are
    delivered again when the name is next opened. The pool stays before damaged or deleted records,
    and raises their error until skip_to passes them.

    `stop` ends all iterations. Closing it or its log ends a running iteration with `follow`. Any
    other iteration raises Code.CLOSED then, as does every one in a forked child.
    """

    def __init__(self, log: Log, name: str, *, start: int | None = None, follow: bool = False,
                 durable: bool = False, expire_after_ms: Milliseconds | None = None,
                 ack: Ack = "disk") -> None:
        """The arguments are those of Log.open_reader. Raises the errors of Log.open_reader."""
        self._pool = _native.open_pool(log._log, name, start, durable,
                                       _arguments.expiry(expire_after_ms), ack)
        self._log = log  # collecting it would close it
        self._timeout = None if follow else 0
        self._commits_sync = ack == "disk"
        self._stopped = False
        self._has_begun = False  # an iteration, while it and its log were open

    def take(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next job, or None after `timeout` seconds; a timeout of None has no limit.

        Raises Code.CLOSED after stop or the last job of a closed log, and the errors of
        Reader.poll and Reader.commit.
        """
        return _native.pool_take(self._pool, timeout)

    async def take_async(self, timeout: float | None = 0) -> StoredRecord | None:
        """Like take, but other tasks run while it waits. A cancellation loses no job.

        Raises the errors of take.
        """
        deadline = _native.deadline(timeout)
        await _loop.run_other_tasks()
        while not (job := self.take()):
            if (seconds := _native.seconds_left(deadline)) == 0:
                break
            await _loop.completions().watch(partial(_native.pool_watch, self._pool), seconds)
        return job

    def done(self, offset: int) -> None:
        """Marks the job at `offset` as done, and commits if it was the first unfinished one.

        Raises Code.INVALID_ARGUMENT (the job was not taken, or is done already), and the errors of
        Reader.commit. If the commit fails, the job counts as done, and a later call repeats the
        commit.
        """
        _native.pool_done(self._pool, offset)

    async def done_async(self, offset: int) -> None:
        """Like done, but syncs on the loop's executor. A cancellation does not stop it.

        With ack="os" it commits on the loop's thread, which then syncs once for each segment.

        Raises the errors of done.
        """
        if self._commits_sync:
            # From the highest offset down, only the last call moves the position and syncs.
            job = _native.checked_offset(offset, "offset")
            await _loop.completions().in_thread_together(self.done, job)
        else:
            self.done(offset)

    def skip_to(self, offset: int) -> None:
        """Gives up the records below `offset` that were not taken yet, if there are any.

        To accept a loss, pass the error's `damaged_offsets.stop` or `available_offsets.start`.
        Every worker that got the error may do so. The next take or done commits the new position.

        Raises Code.OFFSET_OUT_OF_RANGE (`offset` is above the end, or the suffix was truncated) or
        Code.CLOSED.
        """
        _native.pool_skip_to(self._pool, offset)

    @property
    def dropped(self) -> int:
        """As Reader.dropped."""
        return _native.pool_dropped(self._pool)

    def stop(self) -> None:
        """Ends all iterations and waits. Jobs that were taken can still be marked as done.

        Raises no error.
        """
        self._stopped = True
        _native.pool_stop(self._pool)

    def close(self) -> None:
        """Ends all waits, and releases its name once running calls return. Raises no error."""
        _native.pool_close(self._pool)

    def __iter__(self) -> "SharedReader":
        self._begin_iteration()
        return self

    def __next__(self) -> StoredRecord:
        if not self._has_begun:
            self._begin_iteration()
        try:
            if job := self.take(self._timeout):
                return job
        except Error as error:
            if not self._ends_iteration(error):
                raise
        raise StopIteration

    def __aiter__(self) -> "SharedReader":
        self._begin_iteration()
        return self

    async def __anext__(self) -> StoredRecord:
        if not self._has_begun:
            self._begin_iteration()
        try:
            if job := await self.take_async(self._timeout):
                return job
        except Error as error:
            if not self._ends_iteration(error):
                raise
        raise StopAsyncIteration

    def __enter__(self) -> "SharedReader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "SharedReader":
        return self

    async def __aexit__(self, *_: object) -> None:
        """Closes the pool while other tasks run. A cancellation does not stop that."""
        await _loop.close_in_thread(self.close)

    def _begin_iteration(self) -> None:
        if not self._stopped:
            _native.pool_check_open(self._pool, self._log._log)
            self._has_begun = True

    def _ends_iteration(self, error: Error) -> bool:
        is_wanted = self._stopped or self._timeout is None
        return is_wanted and error.code == Code.CLOSED and _native.pool_is_here(self._pool)
