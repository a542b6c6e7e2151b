"""SharedReader: one named reader for a pool of threads or tasks."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from ctypes import POINTER
from functools import partial

from . import _arguments, _loop, _native
from ._arguments import Milliseconds
from ._errors import Code, Error
from ._log import Ack, Log
from ._native import Handle, lib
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
        """The arguments are those of Log.open_reader."""
        self._log = log  # collecting it would close it
        self._timeout = None if follow else 0
        self._handle = Handle(lib.varve_shared_reader_close)
        self._lock = threading.RLock()
        self._calls = 0  # that use the handle
        self._stopped = self._closed = False
        self._waits: set[_loop.Wait] = set()
        self._damage: tuple[Error, set[object]] | None = None  # and the tasks that have got it
        lib.varve_shared_reader_open(
            log._log, *_arguments.named_reader(name, start, durable, expire_after_ms, ack),
            self._handle.pointer)

    def take(self, timeout: float | None = 0) -> StoredRecord | None:
        """Returns the next job, or None after `timeout` seconds; a timeout of None has no limit.

        Raises Code.CLOSED after stop, or if it would wait for a closed log.
        """
        deadline = _arguments.Deadline(timeout)
        while True:
            wait_ms = deadline.slice_ms()
            if (job := self._take(wait_ms)) or not wait_ms:
                return job

    async def take_async(self, timeout: float | None = 0) -> StoredRecord | None:
        """Like take, but other tasks run while it waits. A cancellation loses no job."""
        deadline, completions = _arguments.Deadline(timeout), _loop.completions()
        await _loop.run_other_tasks()
        while True:
            with completions.expect() as wait:
                self._waits.add(wait)  # first, so that no stop is missed
                try:
                    if (job := self._take_in_task()) or (seconds := deadline.seconds_left()) == 0:
                        return job
                    with self._use() as handle:
                        lib.varve_completions_watch_shared_reader(completions.handle, wait.tag,
                                                                  handle, wait.watch.pointer)
                    await wait.result(seconds)
                finally:
                    self._waits.discard(wait)

    def done(self, offset: int) -> None:
        """Marks the job at `offset` as done, and commits if it was the first unfinished one.

        If the commit fails, the job counts as done, and a later call repeats the commit.
        """
        with self._use() as handle:
            lib.varve_shared_reader_done(handle, _arguments.integer("offset", offset))

    async def done_async(self, offset: int) -> None:
        """Like done, but commits on the loop's executor. A cancellation does not stop it."""
        await _loop.in_thread_shielded(partial(self.done, offset))

    @property
    def dropped(self) -> int:
        """As Reader.dropped."""
        with self._use() as handle:
            return int(lib.varve_shared_reader_dropped(handle))

    def stop(self) -> None:
        """Ends all iterations and waits. Jobs that were taken can still be marked as done."""
        self._stopped = True
        with self._use(if_closed=True) as handle:
            lib.varve_shared_reader_stop(handle)
        for wait in self._waits.copy():
            wait.wake()

    def close(self) -> None:
        """Stops it, and releases its name once running calls have returned."""
        self._closed = True
        self.stop()

    def __iter__(self) -> "SharedReader":
        return self

    def __next__(self) -> StoredRecord:
        with _until_closed():
            if job := self.take(self._timeout):
                return job
        raise StopIteration

    def __aiter__(self) -> "SharedReader":
        return self

    async def __anext__(self) -> StoredRecord:
        with _until_closed():
            if job := await self.take_async(self._timeout):
                return job
        raise StopAsyncIteration

    def __enter__(self) -> "SharedReader":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _take_in_task(self) -> StoredRecord | None:
        """The library tells callers apart by their threads, but the tasks of a loop share one."""
        import asyncio
        task = asyncio.current_task()
        if (damage := self._damage) and task not in damage[1] and not self._stopped:
            damage[1].add(task)
            raise damage[0]
        self._damage = None
        try:
            return self._take(0)
        except Error as error:
            if error.damaged_offsets is not None:
                self._damage = error, {task}
            raise

    def _take(self, wait_ms: int) -> StoredRecord | None:
        job = POINTER(_native.RecordView)()
        try:
            with self._use() as handle:
                lib.varve_shared_reader_take(handle, wait_ms, job)
            return _copy(job[0]) if job else None
        finally:
            lib.varve_job_free(job)

    @contextmanager
    def _use(self, if_closed: bool = False) -> Iterator[Handle]:
        """The last call after close frees the handle."""
        with self._lock:
            self._calls += 1
        try:
            if self._closed and not if_closed:
                raise Error(Code.CLOSED, "the reader is closed")
            yield self._handle
        finally:
            with self._lock:
                self._calls -= 1
                if self._closed and not self._calls:
                    self._handle.free()


@contextmanager
def _until_closed() -> Iterator[None]:
    try:
        yield
    except Error as error:
        if error.code != Code.CLOSED:
            raise


def _copy(view: _native.RecordView) -> StoredRecord:
    headers = [((header.name.copy() or b"").decode("utf-8", "surrogateescape"), header.value.copy())
               for header in view.headers[:view.header_count]]
    return StoredRecord(view.offset, view.key.copy(), view.value.copy(), headers, view.timestamp_ms,
                        view.append_time_ms, view.epoch)
