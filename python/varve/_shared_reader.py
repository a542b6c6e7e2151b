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
    delivered again when the name is next opened. Each thread or task gets Code.CORRUPT at damage,
    and the position stays before it. One that then asks for the next job skips it for all.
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
        self._damage: tuple[Error, set[object]] | None = None  # and the tasks that have got it

    def take(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next job, or None after `timeout` seconds; a timeout of None has no limit.

        Raises Code.CLOSED after stop or if it would wait for a closed log, and the errors of
        Reader.poll and Reader.commit.
        """
        return _native.pool_take(self._pool, timeout)

    async def take_async(self, timeout: float | None = 0) -> StoredRecord | None:
        """Like take, but other tasks run while it waits. A cancellation loses no job.

        Raises the errors of take.
        """
        deadline = _native.deadline(timeout)
        await _loop.run_other_tasks()
        while not (job := self._take_in_task()):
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
        """Stops it, and releases its name once running calls have returned. Raises no error."""
        self._stopped = True
        _native.pool_close(self._pool)

    def __iter__(self) -> "SharedReader":
        return self

    def __next__(self) -> StoredRecord:
        try:
            if job := self.take(self._timeout):
                return job
        except Error as error:
            if error.code != Code.CLOSED:
                raise
        raise StopIteration

    def __aiter__(self) -> "SharedReader":
        return self

    async def __anext__(self) -> StoredRecord:
        try:
            if job := await self.take_async(self._timeout):
                return job
        except Error as error:
            if error.code != Code.CLOSED:
                raise
        raise StopAsyncIteration

    def __enter__(self) -> "SharedReader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _take_in_task(self) -> StoredRecord | None:
        """The library tells callers apart by their threads, but the tasks of a loop share one."""
        if (damage := self._damage) and not self._stopped:
            if (task := _loop.current_task()) not in damage[1]:
                damage[1].add(task)
                raise damage[0]
        self._damage = None
        try:
            return self.take()
        except Error as error:
            if error.damaged_offsets is not None:
                self._damage = error, {_loop.current_task()}
            raise
