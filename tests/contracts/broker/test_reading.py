"""The reading contract for a topic."""

import contextlib
import http.client
import json
import re
import shlex
import signal
import socket
import subprocess
import time
import unittest

import confluent_kafka
import grpc
import varve_grpc
from broker import ENVIRONMENT
from table import table
from topic_reader import (NOTHING, ONE_POSITION, RECORD, REMOTE, PageReader, StreamReader,
                          TopicReader, rows)
from varve_server import TIMEOUT, start_child

ERROR = rows.ERROR


def suffix_truncated(case, adapter):
    """Also, the reader can go on as the error says, and then misses none of the new records."""
    rows.suffix_truncated(case, adapter)
    if "old" in adapter.last_read:
        adapter.accept_truncation()
        rows.check_caught_up(case, adapter, adapter.read(rows.ALL),
                             rows.values(0, 20) + rows.values(20, rows.RECORDS + 50, "new"))


class WithCursor:
    """It sends back the last cursor that it has got, which comes before its starting point."""

    cursor = None

    def reopen(self, start=None):
        super().reopen()
        self.position = self.position if start is None else start

    def move_to(self, offset):
        super().move_to(offset)
        self.cursor = None


class InGroup:
    """A group can begin only at either end, so another first position is a commit. The starting
    point of a second opening is the end."""

    stores_position = True
    from_end = False

    @property
    def group(self):
        return f'{self.topic.name} "group"'  # a suggested command must quote it

    def open(self, start=None):
        if start is not None:
            committer = confluent_kafka.Consumer({"bootstrap.servers": self.broker.kafka,
                                                  "group.id": self.group})
            committer.commit(offsets=[confluent_kafka.TopicPartition(self.topic.name, 0, start)],
                             asynchronous=False)
            committer.close()
        super().open()

    def reopen(self, start=None):
        self.from_end = start is not None
        super().reopen()


class Consumer(TopicReader):
    not_applicable = ONE_POSITION | rows.IN_FOREGROUND
    call = "next"

    def open(self, start=None):
        super().open(start)
        self.connect()

    def connect(self):
        self.broker.do("open", self.topic.name, "earliest")
        if self.position is not None:
            self.broker.do("seek", self.position)

    def disconnect(self):
        self.broker.do("leave")

    def reopen(self, start=None):
        self.connect()

    def poll(self, count):
        kind, _, text = self.broker.ask(self.call).partition(" ")
        if kind == ERROR:
            self.error = text
        return kind, text

    def move_to(self, offset):
        self.case.assertIn("resume_points()", self.error)
        self.broker.do("resume")

    def truncate(self, offset):
        super().truncate(offset)
        self.is_closed = True

    def accept_truncation(self):
        """Salvage needs a closed broker, whose consumers fail. A group has been moved back."""
        self.case.assertIn("closed", self.error)
        self.position, self.is_closed = None, False
        self.connect()

    def read_in_child(self):
        kind, _, text = self.broker.ask("next_in_child").partition(" ")
        return rows.Read([text] if kind == RECORD else [], kind, text)


class ConsumerInEventLoop(Consumer):
    not_applicable = ONE_POSITION
    call = "try_next"

    def await_end(self):
        self.call = "watch"
        return self.read(rows.ALL)

    def poll(self, count):
        if (result := super().poll(count)) == NOTHING:
            time.sleep(0.01)
        return result


class ConsumerInGroup(InGroup, Consumer):
    not_applicable = rows.IN_FOREGROUND

    @property
    def group(self):
        return self.topic.name  # the probe takes words

    def connect(self):
        self.broker.do("open", self.topic.name, "latest" if self.from_end else "earliest",
                       self.group)

    def _read(self, count):
        read = super()._read(count)
        if not self.is_closed:
            self.broker.do("commit")
        return read


class Consume(PageReader):
    """Each page is a run. A run without a group knows nothing of the last one, so where the records
    change, one run waits for the reader of its output meanwhile."""

    not_applicable = ONE_POSITION | REMOTE | rows.IN_FOREGROUND
    run = None

    def flags(self):
        return [] if self.position is None else ["--from", self.position]

    def open(self, start=None):
        super().open(start)
        if not self.stores_position and self.situation in ("suffix_truncated", "log_replaced"):
            # Far fewer of these lines than are left fit into the pipe and the buffers.
            wide = "%v" + " " * 20000 + "\\n"
            self.run = self.case.enterContext(start_child(
                self.broker.command("consume", self.topic.name, "--format", wide),
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=ENVIRONMENT))
            self.case.addCleanup(self.run.kill)

    @property
    def bounded(self):
        return self.run is not None

    def poll(self, count):
        if not self.run:
            return super().poll(count)
        if line := self.run.stdout.readline():
            self.error = line
            return (ERROR, line) if line.startswith("varve: ") else (RECORD, line.strip())
        return rows.END, ""

    def replace(self):
        super().replace()
        time.sleep(0.2)  # the run looks for changes only so often

    def accept_truncation(self):
        self.run = None
        self.position = 0

    def fetch(self, count):
        ran = self.broker.varve("consume", self.topic.name, "--max", count, *self.flags())
        page = [(RECORD, line) for line in ran.stdout.split()]
        if ran.returncode != 0:
            self.error = ran.stderr
            return page + [(ERROR, ran.stderr)]
        return page + [NOTHING] * (len(page) < count)

    def move_to(self, offset):
        self.case.assertRegex(self.error, rf"--from {offset}|\[{offset}, .*give another offset")
        super().move_to(offset)


class ConsumeInGroup(InGroup, Consume):
    not_applicable = REMOTE | rows.IN_FOREGROUND

    def flags(self):
        return ["--group", self.group, "--from", "end" if self.from_end else "start"]

    def move_to(self, offset):
        advice = re.search(r"run 'varve ([^']*)'", self.error)
        self.case.assertTrue(advice, self.error)
        self.broker.varve(*shlex.split(advice[1])).check_returncode()


class ConsumeFollowing(StreamReader):
    """It waits for a repair or a restart, and says so on standard error."""

    not_applicable = ONE_POSITION | REMOTE
    flags = Consume.flags
    reconnects_itself = True

    def truncate(self, offset):
        """It does not get to see the partition while that is short."""
        self.process.send_signal(signal.SIGSTOP)
        super().truncate(offset)

    def read(self, count):
        if self.arrivals:
            self.process.send_signal(signal.SIGCONT)
        return super().read(count)

    def accept_truncation(self):
        self.case.assertIn("--from 0", self.error)
        self.move_to(0)

    def connect(self):
        self.process = process = start_child(
            self.broker.command("consume", self.topic.name, "-f", *self.flags()),
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=ENVIRONMENT)

        goes_on = "waiting for a new one|reading it from its start"
        if self.situation == "suffix_truncated":
            goes_on += "|trying again"

        def results():
            with process:
                for line in process.stdout:
                    if not line.startswith("varve: "):
                        yield RECORD, line.strip()
                    elif not re.search(goes_on, line):
                        yield ERROR, line

        return results(), process.kill


class Http(WithCursor, PageReader):
    not_applicable = REMOTE | rows.IN_FOREGROUND

    def fetch(self, count):
        query = f"max={count}&from={'start' if self.position is None else self.position}"
        if self.cursor:
            query += f"&cursor={self.cursor}"
        try:
            response = self.broker.request("GET", f"{self.topic.path}/partitions/0/records?{query}")
        except ConnectionError as error:
            return [(ERROR, str(error))]
        if response.status != 200:
            self.error = response.reply["error"]["message"]
            return [(ERROR, self.error)]
        self.cursor = response.reply["cursor"]
        return [(RECORD, record["value"]) for record in response.reply["records"]]

    def move_to(self, offset):
        self.case.assertRegex(self.error, f"from=(start|{offset})")
        super().move_to(offset)


class Events(WithCursor, StreamReader):
    """Only the event `end` ends a stream. EventSource takes a closed connection for an error."""

    not_applicable = REMOTE

    def __init__(self, case):
        super().__init__(case)
        self.ids = {}  # after each value

    def poll(self, count):
        kind, text = super().poll(count)
        if kind == RECORD:
            self.cursor = self.ids[text]
        return kind, text

    def accept_truncation(self):
        self.case.assertIn("from=0", self.error)
        self.move_to(0)

    def connect(self):
        connection = self.broker.connect()
        headers = {"Accept": "text/event-stream", "Last-Event-ID": self.cursor or ""}
        start = "start" if self.position is None else self.position
        try:
            connection.request("GET", f"{self.topic.path}/events?from={start}", headers=headers)
        except ConnectionError as error:
            return [(ERROR, str(error))], connection.close
        own = connection.sock.dup()

        def results():
            with contextlib.closing(connection), connection.getresponse() as response:
                with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                    if response.status != 200:
                        yield ERROR, json.load(response)["error"]["message"]
                    value = None
                    for line in response:
                        data = json.loads(line[6:]) if line.startswith(b"data: ") else {}
                        if "error" in data:
                            yield ERROR, data["error"]["message"]
                        elif "value" in data:
                            value = data["value"]
                        elif value and line.startswith(b"id: "):  # the one to resume with
                            self.ids[value] = line[4:].decode().strip()
                            yield RECORD, value
                            value = None
                        elif line == b"event: end\n":
                            return
            yield ERROR, "the connection was lost"

        def cancel():
            with own, contextlib.suppress(OSError):
                own.shutdown(socket.SHUT_RDWR)

        return results(), cancel


class JsonOverTcp(PageReader):
    not_applicable = ONE_POSITION | REMOTE | rows.IN_FOREGROUND | {
        "nothing_arrives": "a read is a query that ends with the data, and never waits"}
    cursor = None

    def fetch(self, count):
        # The last reply has no cursor, and the first request none for another start.
        cursor = self.cursor or (None if self.position is None else f"0:{self.position}")
        request = {"action": "read", "topic": self.topic.name, "max": count, "cursor": cursor}
        try:
            with socket.create_connection(self.broker.json_tcp.split(":"), TIMEOUT) as connection:
                connection.sendall(json.dumps(request).encode() + b"\n")
                with connection.makefile() as replies:
                    reply = json.loads(replies.readline())
        except ConnectionError as error:
            return [(ERROR, str(error))]
        if "error" in reply:
            self.error = reply["error"]["message"]
            return [(ERROR, self.error)]
        self.cursor = reply["cursor"]
        return [(RECORD, message["message"]) for message in reply["messages"]]

    def move_to(self, offset):
        advice = re.search(r'send the cursor "(.*)"', self.error)
        self.case.assertTrue(advice, self.error)
        self.cursor = advice[1]


class GrpcCalls(WithCursor):
    def open(self, start=None):
        self.client = self.case.enterContext(varve_grpc.Client(self.broker))
        self.cursors = {}  # after the last value of each page
        super().open(start)

    def request(self):
        return {"topic": self.topic.name, "offset": self.position, "cursor": self.cursor}

    def poll(self, count):
        kind, text = super().poll(count)
        if kind == RECORD:
            self.cursor = self.cursors.get(text)
        return kind, text

    def truncate(self, offset):
        """The old channel could fail a call for its lost connection."""
        super().truncate(offset)
        self.client = self.case.enterContext(varve_grpc.Client(self.broker))

    def accept_truncation(self):
        self.case.assertIn("read from offset 0", self.error)
        self.move_to(0)

    def results(self, pages):
        try:
            for page in pages():
                values = [record.value.decode() for record in page.records]
                self.cursors.update(dict.fromkeys(values[-1:], page.cursor))
                yield from ((RECORD, value) for value in values)
        except grpc.RpcError as error:
            self.error = error.details()
            yield ERROR, self.error


class Grpc(GrpcCalls, PageReader):
    not_applicable = REMOTE | rows.IN_FOREGROUND

    def fetch(self, count):
        return list(self.results(
            lambda: [self.client.Consume(max_records=count, wait_ms=20, **self.request())]))


class GrpcInGroup(Grpc):
    stores_position = True

    def open(self, start=None):
        super().open()
        self.start = start

    def reopen(self, start=None):
        self.start = start

    def request(self):
        return {"topic": self.topic.name, "offset": self.start, "group": self.topic.name}

    def fetch(self, count):
        page = super().fetch(count)
        if page and page[-1][0] == RECORD:
            self.commit(int(page[-1][1].split("-")[1]) + 1)
        return page

    def commit(self, offset):
        self.client.CommitOffsets(group=self.topic.name,
                                  offsets=[{"topic": self.topic.name, "offset": offset}])

    def move_to(self, offset):
        self.case.assertIn("CommitOffsets", self.error)
        self.commit(offset)


class GrpcStream(GrpcCalls, StreamReader):
    not_applicable = REMOTE

    def connect(self):
        # These situations resume after a number of records, where a page must end.
        resumes = self.situation in ("suffix_truncated", "stored_position_wins_over_start")
        pages = self.client.ConsumeStream(max_records=int(resumes), **self.request())
        return self.results(lambda: pages), pages.cancel


SITUATIONS = [suffix_truncated if one is rows.suffix_truncated else one for one in rows.SITUATIONS]
Reading = table(SITUATIONS, [
    Consumer, ConsumerInEventLoop, ConsumerInGroup, Consume, ConsumeInGroup, ConsumeFollowing,
    Http, Events, JsonOverTcp, Grpc, GrpcInGroup, GrpcStream])

if __name__ == "__main__":
    unittest.main()
