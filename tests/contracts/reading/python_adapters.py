"""The columns of the Python package, which reads beside the probe's writer."""

import asyncio
import os
import pickle
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from plain_log import PATIENCE_SECONDS, PlainLog
from probe_adapters import NEVER_WAITS
from situations import END, ENOUGH, ERROR, IN_FOREGROUND, TIMEOUT, WITHOUT_POSITION, Read

sys.path.insert(0, os.environ["PACKAGE"])
import varve  # noqa: E402


class Python(PlainLog):
    """Each read is a new loop, on a new thread or in a new task."""

    not_applicable = WITHOUT_POSITION | IN_FOREGROUND
    uses_asyncio = False

    def __init__(self, case):
        super().__init__(case)
        self.reader = self.refusal = None

    def make_reader(self, start):
        return self.log.read(start or 0)

    def finish(self, record):
        """Is called for each record, and with None after an error."""

    def open(self, start=None):
        if self.reader:
            self.reader.close()
        self.log = varve.Log(self.directory, access="read_only")
        self.case.addCleanup(self.log.close)
        try:
            self.reader = self.make_reader(start)
            self.case.addCleanup(self.reader.close)
        except varve.Error as error:
            self.refusal = Read([], ERROR, str(error))

    def loop(self, count):
        values = []

        def is_last(record):
            values.append(record.value.decode())
            self.finish(record)
            return len(values) == count

        async def loop_async():
            async for record in self.reader:
                if is_last(record):
                    return True
            return False

        try:
            if asyncio.run(loop_async()) if self.uses_asyncio else any(map(is_last, self.reader)):
                return Read(values, ENOUGH)
            return Read(values, END if self.backwards else TIMEOUT)
        except varve.Error as error:
            self.finish(None)
            return Read(values, ERROR, str(error))

    def read_once(self, count):
        with ThreadPoolExecutor(1) as thread:
            return self.refusal or thread.submit(self.loop, count).result()

    def read_in_child(self):
        receiving, sending = os.pipe()
        if (child := os.fork()) == 0:
            try:
                signal.alarm(PATIENCE_SECONDS)
                os.write(sending, pickle.dumps(self.loop(1)))
            finally:
                os._exit(0)
        os.close(sending)
        with os.fdopen(receiving, "rb") as answer:
            os.waitpid(child, 0)
            return pickle.load(answer)

    def close(self):
        self.log.close()


class PythonBackwards(Python):
    backwards = True
    not_applicable = Python.not_applicable | NEVER_WAITS | {
        "starts_before_the_log": "it has no lower limit"}

    def make_reader(self, start):
        return reversed(self.log)


class PythonNamedReader(Python):
    stores_position = holds_records = True
    not_applicable = IN_FOREGROUND

    def make_reader(self, start):
        return self.log.open_reader("worker", start=start, ack="os")

    def finish(self, record):
        try:
            self.reader.commit()
        except varve.Error:
            if record:
                raise

    def move_to(self, offset):
        self.reader.seek(offset)

    def close(self):
        self.reader.close()


class PythonSharedReader(PythonNamedReader):
    def make_reader(self, start):
        return varve.SharedReader(self.log, "worker", start=start, ack="os")

    def finish(self, record):
        if record:
            self.reader.done(record.offset)

    def move_to(self, offset):
        self.reader.skip_to(offset)


def with_asyncio(column):
    return type(f"{column.__name__}Async", (column,), {"uses_asyncio": True})


THREADS = [Python, PythonBackwards, PythonNamedReader, PythonSharedReader]
COLUMNS = [*THREADS, *map(with_asyncio, THREADS)]
