"""What all readers of a topic have in common: the data, and a position that the client keeps."""

import abc
import os
import queue
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait

from broker import ENVIRONMENT, Broker, Topic, situations_of
from varve_server import TIMEOUT, wait_until

rows = situations_of("reading")
RECORD = "record"
NOTHING = (rows.TIMEOUT, "")

ONE_POSITION = {"stored_position_wins_over_start": "it takes no position besides its start"}
REMOTE = {"inherited": "the handle is a connection of another process or library"}

# These situations harm the whole broker.
PRIVATE = {"last_segment_lost": {}, "closed": {}, "suffix_truncated": {},
           "append_waits_for_its_sync": {"gated": True}}


class TopicReader(rows.Adapter, abc.ABC):
    def __init__(self, case):
        super().__init__(case)
        self.situation = case.id().rpartition(".test_")[2].partition("__")[0]
        how = PRIVATE.get(self.situation)
        self.broker = Broker.shared() if how is None else Broker.private(case, **how)
        self.topic = Topic(self.broker, {"segment.bytes": 16384})
        self.position = None  # after the last record that was read
        self.last_read = self.last_written = None
        self.is_closed = False
        self.pending = None

    @abc.abstractmethod
    def poll(self, count):
        """Returns (RECORD, value), (ERROR, text), or NOTHING after a short time. The caller wants
        `count` more records."""

    def disconnect(self):
        """Drops the connection, and the records that it has fetched."""

    def append(self, texts):
        for begin in range(0, len(texts), 100):
            self.topic.append([{"value": text} for text in texts[begin:begin + 100]])
        self.last_written = texts[-1]

    def append_unsynced(self, text):
        self.topic.append([{"value": text}], "ack=os")
        self.last_written = text

    def begin_append(self, text):
        """A broker may hold up a read until the sync has ended, as it does a search for the end.
        So the earlier records are read before, and the next read goes on in the background."""
        self.open()
        self.earlier = self.read(rows.ALL)
        self.open = lambda: None
        pool = self.case.enterContext(ThreadPoolExecutor())
        self.broker.gate.touch()
        self.case.addCleanup(self.broker.gate.unlink, missing_ok=True)
        self.last_written = text
        self.appended = pool.submit(self.append, [text])
        wait_until(lambda: self.broker.gate.read_text()
                   and text.encode() in self.topic.segments()[-1].read_bytes(), "the sync")
        self.pending = pool.submit(self._read, 1)

    def finish_append(self):
        self.broker.gate.unlink()
        self.appended.result()

    def trim(self, offset):
        self.topic.trim(offset)

    def expire(self):
        self.topic.configure({"retention.ms": 1})
        wait_until(lambda: self.topic.partitions()[0]["start_offset"] == rows.RECORDS, "retention")
        return rows.RECORDS

    def damage(self, offset):
        stored = rows.value(offset).encode()
        [path] = [path for path in self.topic.segments() if stored in path.read_bytes()]
        with path.open("r+b") as file:
            file.seek(file.read().index(stored))
            file.write(b"#")

    def lose_last_segment(self):
        self.broker.do("close")  # a kill might come before the manifest lists that segment
        self.broker.kill()
        last = [path for path in self.topic.segments() if b"old-" in path.read_bytes()][-1]
        last.unlink()
        self.broker.start()
        return int(last.stem)

    def truncate(self, offset):
        """Salvage leaves a lost partition empty. The records that stay are appended again."""
        with self.broker.stopped():
            shutil.rmtree(self.topic.segments()[0].parent)
            subprocess.run([os.environ["VARVE"], "salvage", self.broker.directory], check=True,
                           capture_output=True, timeout=TIMEOUT, env=ENVIRONMENT)
        self.append(rows.values(0, offset))

    def replace(self):
        self.broker.call("DELETE", self.topic.path)
        self.topic.create()

    def open(self, start=None):
        self.case.addCleanup(self.disconnect)
        self.position = start

    def reopen(self, start=None):
        self.disconnect()

    def move_to(self, offset):
        self.disconnect()
        self.position = offset

    def accept_truncation(self):
        self.move_to(0)

    def close(self):
        self.broker.do("close")
        self.is_closed = True

    def read(self, count):
        if not self.pending:
            return self._read(count)
        if self.broker.gate.exists() and not wait([self.pending], timeout=0.5).done:
            return self.earlier
        return self.pending.result()

    def _read(self, count):
        found, deadline = [], time.monotonic() + TIMEOUT
        while len(found) < count:
            kind, text = self.poll(count - len(found))
            if kind == RECORD:
                found.append(text)
                self.last_read, self.position = text, int(text.split("-")[1]) + 1
            elif kind != rows.TIMEOUT:
                return rows.Read(found, kind, text)
            elif time.monotonic() > deadline or (self.last_read == self.last_written
                                                 and not self.is_closed):
                return rows.Read(found, rows.TIMEOUT)
        return rows.Read(found, rows.ENOUGH)


class PageReader(TopicReader):
    """Makes a request for each page."""

    page = ()

    @abc.abstractmethod
    def fetch(self, count):
        """Returns the next results of poll(), with at most `count` records."""

    def poll(self, count):
        self.page = self.page or self.fetch(count)
        return self.page.pop(0) if self.page else NOTHING


class StreamReader(TopicReader):
    """Has records pushed to it. After an error it connects again, as a client would."""

    arrivals = None
    reconnects_itself = False

    @abc.abstractmethod
    def connect(self):
        """Returns an iterator over results of poll(), and a function that ends it."""

    def poll(self, count):
        if not self.arrivals:
            results, self.cancel = self.connect()
            self.arrivals = queue.Queue()
            self.thread = threading.Thread(target=self._receive, args=[results, self.arrivals])
            self.thread.start()
        try:
            kind, text = self.arrivals.get(timeout=0.05)
        except queue.Empty:
            return NOTHING
        if kind != RECORD:
            self.error = text
            self.disconnect()
        return kind, text

    @staticmethod
    def _receive(results, arrivals):
        for result in results:
            arrivals.put(result)
        arrivals.put((rows.END, ""))

    def truncate(self, offset):
        if not self.reconnects_itself:
            self.disconnect()  # or the lost connection would be the error
        super().truncate(offset)

    def disconnect(self):
        if self.arrivals:
            self.cancel()
            self.thread.join()
        self.arrivals = None

    def await_end(self):
        return self.read(rows.ALL)
