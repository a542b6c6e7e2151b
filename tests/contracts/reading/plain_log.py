"""The data of the reading contract as a plain log, which the probe writes."""

import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from situations import ALL, TIMEOUT, Adapter, Read, value

PATIENCE_SECONDS = 60
MEMORY = "/dev/shm"  # no cell needs a disk, and their syncs would take most of the time


class Probe:
    def __init__(self, case, directory):
        self.process = subprocess.Popen([os.environ["PROBE"], directory], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        case.addCleanup(self.kill)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()

    def ask(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        values = []
        while True:
            kind, _, text = self.process.stdout.readline().rstrip("\n").partition(" ")
            if kind != "record":
                return Read(values, kind, text)
            values.append(text)

    def do(self, *words):
        answer = self.ask(*words)
        if answer.stop != "ok":
            raise RuntimeError(f"{words[0]}: {answer}")
        return answer.text


def flip_byte(files, offset):
    for file in files:
        if (at := file.read_bytes().find(value(offset).encode())) >= 0:
            with file.open("r+b") as stored:
                stored.seek(at + 20)
                stored.write(b"?")
            return
    raise RuntimeError(f"no file has the record at {offset}")


class PlainLog(Adapter):
    """A subclass adds the reader, with `read_once` in place of `read`."""

    in_writer = False  # the reader is in the writer's process

    def __init__(self, case):
        super().__init__(case)
        folder = tempfile.TemporaryDirectory(dir=MEMORY if os.access(MEMORY, os.W_OK) else None)
        case.addCleanup(folder.cleanup)
        self.directory = Path(folder.name) / "log"
        self.writer = Probe(case, self.directory)
        self.writer.do("write")
        self.newest = None  # the value of the last acknowledged record
        self.last_read = None

    def segments(self):
        return sorted(self.directory.glob("0*.log"))

    def append(self, texts):
        self.writer.do("append", *texts)
        self.newest = texts[-1]

    def roll(self):
        self.writer.do("roll")

    def append_unsynced(self, text):
        self.writer.do("append_unsynced", text)
        self.newest = text

    def begin_append(self, text):
        self.writer.do("begin_append", text)
        self.waiting = text

    def finish_append(self):
        self.writer.do("finish_append")
        self.newest = self.waiting

    def trim(self, offset):
        self.writer.do("trim", offset)

    def expire(self):
        return int(self.writer.do("expire"))

    def damage(self, offset):
        flip_byte(self.segments(), offset)

    def stop_writer(self, kill):
        self.writer.do("tick" if kill else "close_writer")
        self.writer.kill()
        self.writer = None

    def lose_last_segment(self):
        self.stop_writer(kill=True)
        last = self.segments()[-1]
        last.unlink()
        return int(last.stem)

    def truncate(self, offset):
        self.writer.do("truncate", offset)

    def replace(self):
        self.writer.do("close_writer")
        shutil.rmtree(self.directory)
        self.writer.do("write")

    def reopen(self, start=None):
        self.open(start)

    def expect_error(self):
        """From now on, a timeout is not the last word."""
        self.newest = "an error"

    def read_once(self, count):
        """As `read`, but a record may be late for it."""
        raise NotImplementedError

    def read(self, count=ALL):
        values, deadline = [], time.monotonic() + PATIENCE_SECONDS
        while True:
            read = self.read_once(count - len(values))
            values += read.values
            self.last_read = values[-1] if values else self.last_read
            if read.stop != TIMEOUT or self.last_read == self.newest or time.monotonic() > deadline:
                return read._replace(values=values)
