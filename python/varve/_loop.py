"""Waits on an asyncio loop.

The library never calls Python: an interpreter that exits ends the calling thread, and C++ then
aborts. It queues results instead, and the loop watches one descriptor for them.
"""

import itertools
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from ctypes import Array, c_int
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary, WeakValueDictionary

from . import _arguments, _native
from ._errors import Error
from ._native import Handle, lib

if TYPE_CHECKING:
    import asyncio

# A loop owns its Completions through add_reader, until it is closed.
_by_loop: "WeakValueDictionary[int, Completions]" = WeakValueDictionary()


class Wait:
    """One pending completion."""

    def __init__(self, loop: "asyncio.AbstractEventLoop", tag: int) -> None:
        self.tag = tag
        self.watch = Handle(lib.varve_watch_close)
        self._loop = loop
        # An error is a result, so that asyncio does not log one that a cancelled task left behind.
        self._future: "asyncio.Future[int | Exception]" = loop.create_future()

    def finish(self, result: int | Exception = 0) -> None:
        if not self._future.done():
            self._future.set_result(result)

    def wake(self) -> None:
        """Finishes it from any thread or signal handler."""
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self.finish)

    async def result(self, seconds: float | None = None) -> int:
        """Returns the first offset of an append. It is 0 for a watch, and after `seconds`."""
        timer = None if seconds is None else self._loop.call_later(seconds, self.finish)
        try:
            result = await self._future
        finally:
            if timer:
                timer.cancel()
        if isinstance(result, Exception):
            raise result
        return result


class Completions:
    """The pending waits of one loop, for all logs."""

    def __init__(self, loop: "asyncio.AbstractEventLoop") -> None:
        self.handle = Handle(lib.varve_completions_close)
        self._loop = loop
        self._tags = itertools.count()
        self._waits: dict[int, Wait] = {}
        self._turns: "WeakKeyDictionary[Handle, asyncio.Lock]" = WeakKeyDictionary()
        self._lines: "WeakKeyDictionary[Handle, asyncio.Lock]" = WeakKeyDictionary()
        descriptor = c_int()
        lib.varve_completions_open(self.handle.pointer, descriptor)
        loop.add_reader(descriptor.value, self._deliver)

    @contextmanager
    def expect(self) -> Iterator[Wait]:
        """The caller starts an operation with the tag. A result after the block is dropped."""
        wait = Wait(self._loop, next(self._tags))
        self._waits[wait.tag] = wait
        try:
            yield wait
        finally:
            del self._waits[wait.tag]
            wait.watch.free()

    async def append(self, log: Handle, batch: "Array[_native.Record]",
                     options: _native.AppendOptions, timeout: float | None) -> int:
        """Returns the first offset. Waits for up to `timeout` seconds while there is no room."""
        deadline = _arguments.Deadline(timeout)
        while True:
            try:
                with self.expect() as wait:
                    await self._submit(log, lambda: lib.varve_completions_append(
                        self.handle, wait.tag, log, batch, len(batch), options))
                    return await wait.result()
            except Error as error:
                if error.code not in _native.NO_ROOM or deadline.seconds_left() == 0:
                    raise
            await self._room_in_line(log, deadline.seconds_left())

    async def sync(self, log: Handle) -> None:
        with self.expect() as wait:
            await self._submit(log, lambda: lib.varve_completions_sync(self.handle, wait.tag, log))
            await wait.result()

    async def _room_in_line(self, log: Handle, seconds: float | None) -> None:
        """Only the first in line watches, or each freed segment would make all of them try."""
        import asyncio
        line = self._lines.setdefault(log, asyncio.Lock())

        async def wait() -> None:
            async with line:
                with suppress(Error):  # the next append reports it
                    await self._room(log, None)

        waiting = asyncio.create_task(wait())
        try:
            if (await asyncio.wait([waiting], timeout=seconds))[0]:
                waiting.result()
        finally:
            waiting.cancel()

    async def _submit(self, log: Handle, start: Callable[[], object]) -> None:
        """While the log's queue is full, appends wait in line, so that they keep their order."""
        import asyncio
        if log not in self._turns:
            self._turns[log] = asyncio.Lock()
        async with self._turns[log]:
            while True:
                with suppress(BlockingIOError):
                    start()
                    return
                # Limited, because the watch also waits for a full log, which the caller may not.
                await self._room(log, _native.WAIT_SLICE_MS / 1000)

    async def _room(self, log: Handle, seconds: float | None) -> None:
        with self.expect() as wait:
            lib.varve_completions_watch_room(self.handle, wait.tag, log, wait.watch.pointer)
            await wait.result(seconds)

    def _deliver(self) -> None:
        done = _native.Completion()
        while True:
            try:
                if lib.varve_completions_next(self.handle, done) == _native.END:
                    return
            except OSError as error:  # it is unknown whose result was dropped
                for waiting in self._waits.values():
                    waiting.finish(error)
                continue
            if wait := self._waits.get(done.tag):
                wait.finish(_native.last_error(done.status) if done.status else done.first_offset)


# asyncio is imported late, because that takes longer than importing all of varve.
def completions() -> Completions:
    """Those of the running loop."""
    import asyncio
    loop = asyncio.get_running_loop()
    found = _by_loop.get(id(loop))
    if found is None:
        found = _by_loop[id(loop)] = Completions(loop)
    return found


async def run_other_tasks() -> None:
    import asyncio
    await asyncio.sleep(0)


async def in_thread(work: Callable[[], object]) -> None:
    import asyncio
    await asyncio.to_thread(work)


async def in_thread_shielded(work: Callable[[], object]) -> None:
    """The work is done also if the caller is cancelled before it has started."""
    import asyncio
    await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, work))
