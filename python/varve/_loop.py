"""Waits on an asyncio loop.

No thread of the library calls Python, because an interpreter that exits would end that thread. The
library queues results instead, and the loop watches one descriptor for them.
"""

import itertools
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Union
from weakref import WeakValueDictionary

from . import _native
from ._errors import Code, Error

if TYPE_CHECKING:
    import asyncio

# An error is a result, so that asyncio does not log one that a cancelled task left behind.
_Result = Union[int, Exception]
_Start = Callable[[_native.Completions, int], object]  # of an operation, with a tag
_Work = Callable[[int], object]
_Group = list[tuple[int, "asyncio.Future[_Result]"]]

_NO_ROOM = (Code.FULL, Code.NO_SPACE)
_QUEUE_RETRY_SECONDS = 0.05

# A loop owns its Completions through add_reader, until it is closed.
_by_loop: "WeakValueDictionary[int, Completions]" = WeakValueDictionary()


def _finish(future: "asyncio.Future[_Result]", result: _Result = 0) -> None:
    if not future.done():
        future.set_result(result)


def _checked(result: _Result) -> int:
    if isinstance(result, Exception):
        raise result
    return result


class Completions:
    """The pending waits of one loop, for all logs."""

    def __init__(self, loop: "asyncio.AbstractEventLoop") -> None:
        self._queue = _native.open_completions()
        self._loop = loop
        self._tags = itertools.count()
        self._waits: dict[int, "asyncio.Future[_Result]"] = {}
        self._groups: dict[_Work, _Group] = {}
        self._in_queue_lines = 0  # tasks
        # A line exists for as long as a task is in it.
        self._queue_lines: "WeakValueDictionary[_native.Log, asyncio.Lock]" = WeakValueDictionary()
        self._room_lines: "WeakValueDictionary[_native.Log, asyncio.Lock]" = WeakValueDictionary()
        loop.add_reader(_native.descriptor_of(self._queue), self._deliver)

    async def watch(self, start: _Start, seconds: float | None) -> None:
        """Waits for the watch that `start` returns, for up to `seconds`."""
        tag = next(self._tags)
        future = self._waits[tag] = self._loop.create_future()
        timer = None if seconds is None else self._loop.call_later(seconds, _finish, future)
        try:
            watch = start(self._queue, tag)
            try:
                _checked(await future)
            finally:
                del watch  # which cancels it, also if a traceback keeps this frame
        finally:
            del self._waits[tag]
            if timer:
                timer.cancel()

    async def submit(self, log: _native.Log, start: _Start, timeout: float | None = 0) -> int:
        """Starts an append or a sync, and returns its result.

        It tries again for up to `timeout` seconds while there is no room.
        """
        deadline = _native.deadline(timeout)
        while True:
            tag = next(self._tags)
            future = self._waits[tag] = self._loop.create_future()
            try:
                if self._in_queue_lines or not self._try(start, tag):
                    await self._start_in_line(log, start, tag)
                return _checked(await future)
            except Error as error:
                if error.code not in _NO_ROOM or _native.seconds_left(deadline) == 0:
                    raise
            finally:
                del self._waits[tag]
            await self._room_in_line(log, _native.seconds_left(deadline))

    async def in_thread_together(self, work: _Work, number: int) -> None:
        """Calls `work(number)` on the executor, also if the caller is cancelled.

        The calls of one turn of the loop share a thread, which begins with the highest number.
        """
        if work not in self._groups:
            self._groups[work] = []
            self._loop.call_soon(self._start_group, work)
        future = self._loop.create_future()
        self._groups[work].append((number, future))
        _checked(await future)

    def _start_group(self, work: _Work) -> None:
        group = sorted(self._groups.pop(work), key=lambda call: call[0], reverse=True)
        errors: dict[int, Exception] = {}

        def run() -> None:
            for index, (number, _) in enumerate(group):
                try:
                    work(number)
                except Exception as error:
                    errors[index] = error

        def finish(ran: "asyncio.Future[None]") -> None:
            for index, (_, future) in enumerate(group):
                if ran.cancelled():
                    future.cancel()
                _finish(future, errors.get(index, 0))

        try:
            self._loop.run_in_executor(None, run).add_done_callback(finish)
        except RuntimeError as error:  # the executor is shut down, or has no thread
            for _, future in group:
                _finish(future, error)

    def _try(self, start: _Start, tag: int) -> bool:
        """Returns False if the log's queue is full."""
        try:
            start(self._queue, tag)
        except BlockingIOError:
            return False
        return True

    async def _start_in_line(self, log: _native.Log, start: _Start, tag: int) -> None:
        """While the log's queue is full, appends wait in line, so that they keep their order."""
        import asyncio
        self._in_queue_lines += 1
        try:
            async with self._queue_lines.setdefault(log, asyncio.Lock()):
                while not self._try(start, tag):
                    # Limited, because it also waits for a full log, which the caller may not.
                    await self.watch(partial(_native.watch_room, log), _QUEUE_RETRY_SECONDS)
        finally:
            self._in_queue_lines -= 1

    async def _room_in_line(self, log: _native.Log, seconds: float | None) -> None:
        """Only the first in line watches, or each freed segment would make all of them try."""
        import asyncio
        line = self._room_lines.setdefault(log, asyncio.Lock())

        async def wait() -> None:
            async with line:
                with suppress(Error):  # the next append reports it
                    await self.watch(partial(_native.watch_room, log), None)

        waiting = asyncio.create_task(wait())
        try:
            if (await asyncio.wait([waiting], timeout=seconds))[0]:
                waiting.result()
        finally:
            waiting.cancel()

    def _deliver(self) -> None:
        try:
            results = _native.take_completions(self._queue)
        except OSError as error:  # it is unknown whose result was dropped
            results = [(tag, error) for tag in self._waits]
        for tag, result in results:
            if (future := self._waits.get(tag)) is not None:
                _finish(future, result)


# asyncio is imported late, because that takes longer than importing all of varve.
def completions() -> Completions:
    """Those of the running loop."""
    import asyncio
    loop = asyncio.get_running_loop()
    found = _by_loop.get(id(loop))
    if found is None:
        found = _by_loop[id(loop)] = Completions(loop)
    return found


def run_other_tasks() -> Awaitable[None]:
    import asyncio
    return asyncio.sleep(0)


async def in_thread(work: Callable[[], object]) -> None:
    import asyncio
    await asyncio.to_thread(work)


async def close_in_thread(close: Callable[[], object]) -> None:
    """Not on the loop's executor, whose threads may all be waiting for this very close."""
    import asyncio
    from concurrent.futures import ThreadPoolExecutor
    executor = ThreadPoolExecutor(1, "varve-close")
    try:
        closing = asyncio.wrap_future(executor.submit(close))
    except RuntimeError:  # no thread starts, or the interpreter is exiting
        close()
        return
    finally:
        executor.shutdown(wait=False)
    await asyncio.shield(closing)
