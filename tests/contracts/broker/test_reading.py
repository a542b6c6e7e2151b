"""The reading contract for a topic."""

import contextlib
import http.client
import json
import re
import shlex
import socket
import subprocess
import time
import unittest

import confluent_kafka
import grpc
import varve_grpc
from broker import ENVIRONMENT
from table import table
from topic_reader import (ANY_READER, NOTHING, RECORD, REMOTE, WITHOUT_GROUP, PageReader,
                          StreamReader, TopicReader, rows)
from varve_server import TIMEOUT, start_child

ERROR = rows.ERROR


class InGroup:
    """A group can begin only at either end, so another first position is a commit. The starting
    point of a second opening is the end."""

    stores_position = True
    from_end = False

    def open(self, start=None):
        if start is not None:
            committer = confluent_kafka.Consumer({"bootstrap.servers": self.broker.kafka,
                                                  "group.id": self.topic.name})
            committer.commit(offsets=[confluent_kafka.TopicPartition(self.topic.name, 0, start)],
                             asynchronous=False)
            committer.close()
        super().open()

    def reopen(self, start=None):
        self.from_end = start is not None
        super().reopen()


class Consumer(TopicReader):
    not_applicable = ANY_READER | WITHOUT_GROUP | rows.IN_FOREGROUND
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

    def read_in_child(self):
        kind, _, text = self.broker.ask("next_in_child").partition(" ")
        return rows.Read([text] if kind == RECORD else [], kind, text)


class ConsumerInEventLoop(Consumer):
    call = "try_next"

    def poll(self, count):
        if (result := super().poll(count)) == NOTHING:
            time.sleep(0.01)
        return result


class ConsumerInGroup(InGroup, Consumer):
    not_applicable = ANY_READER | rows.IN_FOREGROUND

    def connect(self):
        self.broker.do("open", self.topic.name, "latest" if self.from_end else "earliest",
                       self.topic.name)

    def _read(self, count):
        read = super()._read(count)
        if not self.is_closed:
            self.broker.do("commit")
        return read


class Consume(PageReader):
    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE | rows.IN_FOREGROUND | {
        "log_replaced": "each run is a new reader; tests/cli replaces a topic during a run"}

    def flags(self):
        return [] if self.position is None else ["--from", self.position]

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
    not_applicable = ANY_READER | REMOTE | rows.IN_FOREGROUND

    def flags(self):
        return ["--group", self.topic.name, "--from", "end" if self.from_end else "start"]

    def move_to(self, offset):
        advice = re.search(r"run 'varve ([^']*)'", self.error)
        self.case.assertTrue(advice, self.error)
        self.broker.varve(*shlex.split(advice[1])).check_returncode()


class ConsumeFollowing(StreamReader):
    """It waits for a repair or a restart, and says so on standard error."""

    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE
    flags = Consume.flags

    def connect(self):
        process = start_child(self.broker.command("consume", self.topic.name, "-f", *self.flags()),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=ENVIRONMENT)

        def results():
            with process:
                for line in process.stdout:
                    if not line.startswith("varve: "):
                        yield RECORD, line.strip()
                    elif not re.search("waiting for a new one|reading it from its start", line):
                        yield ERROR, line

        return results(), process.kill


class Http(PageReader):
    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE | rows.IN_FOREGROUND
    topic_id = None

    def fetch(self, count):
        query = f"max={count}&from={'start' if self.position is None else self.position}"
        if self.topic_id:
            query += f"&topic_id={self.topic_id}"
        try:
            response = self.broker.request("GET", f"{self.topic.path}/partitions/0/records?{query}")
        except ConnectionError as error:
            return [(ERROR, str(error))]
        if response.status != 200:
            self.error = response.reply["error"]["message"]
            return [(ERROR, self.error)]
        self.topic_id = response.getheader("Varve-Topic-Id")
        return [(RECORD, record["value"]) for record in response.reply["records"]]

    def move_to(self, offset):
        self.case.assertRegex(self.error, f"from=(start|{offset})")
        super().move_to(offset)


class Events(StreamReader):
    """Only the event `end` ends a stream. EventSource takes a closed connection for an error."""

    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE

    def connect(self):
        connection = self.broker.connect()
        headers = {} if self.position is None else {"Last-Event-ID": f"0:{self.position}"}
        try:
            connection.request("GET", f"{self.topic.path}/events?from=start", headers=headers)
        except ConnectionError as error:
            return [(ERROR, str(error))], connection.close
        own = connection.sock.dup()

        def results():
            with contextlib.closing(connection), connection.getresponse() as response:
                with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                    for line in response:
                        data = json.loads(line[6:]) if line.startswith(b"data: ") else {}
                        if "error" in data:
                            yield ERROR, data["error"]["message"]
                        elif "value" in data:
                            yield RECORD, data["value"]
                        elif line == b"event: end\n":
                            return
            yield ERROR, "the connection was lost"

        def cancel():
            with own, contextlib.suppress(OSError):
                own.shutdown(socket.SHUT_RDWR)

        return results(), cancel


class JsonOverTcp(PageReader):
    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE | rows.IN_FOREGROUND | {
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


class GrpcCalls:
    def open(self, start=None):
        self.client = self.case.enterContext(varve_grpc.Client(self.broker))
        self.topic_id = ""
        super().open(start)

    def request(self):
        return {"topic": self.topic.name, "offset": self.position, "topic_id": self.topic_id}

    def results(self, pages):
        try:
            for page in pages():
                self.topic_id = page.topic_id
                yield from ((RECORD, record.value.decode()) for record in page.records)
        except grpc.RpcError as error:
            self.error = error.details()
            yield ERROR, self.error


class Grpc(GrpcCalls, PageReader):
    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE | rows.IN_FOREGROUND

    def fetch(self, count):
        return list(self.results(
            lambda: [self.client.Consume(max_records=count, wait_ms=20, **self.request())]))


class GrpcInGroup(Grpc):
    not_applicable = ANY_READER | REMOTE | rows.IN_FOREGROUND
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
    not_applicable = ANY_READER | WITHOUT_GROUP | REMOTE

    def connect(self):
        pages = self.client.ConsumeStream(**self.request())
        return self.results(lambda: pages), pages.cancel


Reading = table(rows.SITUATIONS, [
    Consumer, ConsumerInEventLoop, ConsumerInGroup, Consume, ConsumeInGroup, ConsumeFollowing,
    Http, Events, JsonOverTcp, Grpc, GrpcInGroup, GrpcStream])

if __name__ == "__main__":
    unittest.main()
