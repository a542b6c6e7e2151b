"""The writing contract for a topic."""

import base64
import datetime
import json
import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import grpc
import varve_grpc
from broker import ENVIRONMENT, HERE, Broker, Topic, situations_of
from table import table
from varve_server import TIMEOUT

rows = situations_of("writing")
Record, Refused = rows.Record, rows.Refused
EPOCH = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)

COPIES_ITS_INPUT = dict.fromkeys(["view_of_a_temporary", "char_array", "object_of_addresses"],
                                 "it gets the bytes over a connection, and no objects")
TYPED_HEADERS = {"headers_in_another_shape": "its headers have one type"}
NO_EXPORT = dict.fromkeys(["export_and_import", "export_after_a_key_has_moved",
                           "export_of_times_until_1970",
                           "export_of_a_header_name_with_a_null_byte"],
                          "it has no format for exports")
ONE_PARTITION = {"export_after_a_key_has_moved": "a page has the records of one partition"}


def to_json(record, form="bytes"):
    def data(content):
        if content is None:
            return None
        return content.decode() if form == "text" else {
            "base64": base64.b64encode(content).decode()}

    # With an offset it is an export, whose number for a time is not checked for its unit.
    return {"key": data(record.key), "value": data(record.value), "timestamp": record.timestamp_ms,
            "headers": [{"name": data(name), "value": data(value)}
                        for name, value in record.headers],
            **({} if record.timestamp_ms is None else {"offset": 0})}


def since_epoch(time, unit):
    return (datetime.datetime.fromisoformat(time) - EPOCH) // datetime.timedelta(**{unit: 1})


def from_json(record):
    def data(content):
        if isinstance(content, dict):
            return base64.b64decode(content["base64"])
        return None if content is None else content.encode()

    time = record["timestamp"]
    return Record(data(record["value"]), data(record["key"]),
                  tuple((data(one["name"]), data(one["value"])) for one in record["headers"]),
                  time if isinstance(time, int) else since_epoch(time, "milliseconds"))


def export_after_a_key_has_moved(case, adapter):
    """A partition is added between two versions of each key, beside a time from the future."""
    source = Topic(adapter.broker)
    meant = [Record(b"late", b"late", (), 1799366400123456789)]
    source.append([to_json(meant[0])])
    for version in range(3):
        records = [Record(b"version %d" % version, b"key %d" % key, (), 1709206200000 + version)
                   for key in range(12)]
        source.append([to_json(record) for record in records])
        meant += records
        adapter.broker.call("POST", f"{source.path}/partitions", {"partitions": version + 2})
    adapter.import_export(source)
    for key in {record.key for record in meant}:
        case.assertEqual([record for record in adapter.stored() if record.key == key],
                         [record for record in meant if record.key == key])


def export_of_times_until_1970(case, adapter):
    """Kafka's clients take 0 for the current time, and -1 for none."""
    meant = [Record(b"version %d" % number, b"key", (), time)
             for number, time in enumerate([0, 0, 1, 0, -1, -5000, 0])]
    adapter.import_export_of(meant)
    case.assertEqual(adapter.stored(), meant)


def export_of_a_header_name_with_a_null_byte(case, adapter):
    meant = [Record(b"value", None, ((b"a\0b", b"1"), (b"\0", b"")), 1709206200000)]
    adapter.import_export_of(meant)
    case.assertEqual(adapter.stored(), meant)


def header_name_with_a_colon(case, adapter):
    lines = {"ce:type=order": (b"ce:type", b"order"), "id=a:b": (b"id", b"a:b"),
             "id:42": (b"id", b"42"), "link:http://a/?b=c": (b"link", b"http://a/?b=c"),
             "signature:YWI=": (b"signature", b"YWI=")}
    adapter.append_with_header_lines(lines)
    case.assertEqual([record.headers for record in adapter.stored()], [tuple(lines.values())])


class TopicWriter(rows.Adapter):
    def __init__(self, case):
        super().__init__(case)
        self.broker = Broker.shared()
        self.topic = Topic(self.broker, {"retention.ms": -1})

    def stored(self):
        return [from_json(record) for record in self.topic.records()]

    def append_with_header_lines(self, lines):
        """`lines` maps each to its name and value, for an interface that takes them separately."""
        self.append(Record(b"value", headers=tuple(lines.values())), self.text_forms[0])

    def import_export_of(self, records):
        source = Topic(self.broker, {"retention.ms": -1})
        self.broker.call("POST", f"{source.path}/partitions", {"partitions": 3})
        source.append([to_json(record) for record in records])
        self.import_export(source)


class Producer(TopicWriter):
    not_applicable = TYPED_HEADERS | NO_EXPORT | {
        "time_from_postgresql": "it takes no text for a time"}
    text_forms = ("string", "string_view", "pointer")
    byte_forms = ("Bytes", "vector", "string")
    call = "append"

    def produce(self, form, *words):
        words = ["x" + word.hex() if isinstance(word, bytes) else "-" if word is None else word
                 for word in words]
        answer = self.broker.ask("produce", self.topic.name, self.call, form, *words)
        if answer != "ok":
            self.case.assertRegex(answer, "^error ")
            raise Refused(answer)

    def append(self, record, form):
        self.produce(form, record.key, record.value, None, *sum(record.headers, ()))

    def append_temporaries(self, values):
        self.produce("temporaries", *values)

    def append_array(self, value):
        self.produce("array", value)

    def append_addresses(self, texts):
        self.produce("addresses")

    def append_at(self, time):
        self.produce("string", None, b"value", 1000 * since_epoch(time, "microseconds"))


class ProducerBatch(Producer):
    call = "append_batch"


class ProducerAsync(Producer):
    call = "append_async"


class ProducerSend(Producer):
    call = "send"


class JsonWriter(TopicWriter):
    """Has a method `send`, which takes JSON Lines."""

    def append(self, record, form):
        self.send(json.dumps(to_json(record, form)).encode())

    def append_with_headers(self, headers):
        self.send(json.dumps({"value": "value", "headers": headers}).encode())

    def append_at(self, time):
        self.send(json.dumps({"value": "value", "timestamp": time}).encode())

    append_at_text = append_at


class Produce(JsonWriter):
    not_applicable = COPIES_ITS_INPUT

    def send(self, lines, *flags):
        ran = self.broker.varve("produce", self.topic.name, "--json", *flags, input=lines,
                                text=False)
        if ran.returncode != 0:
            raise Refused(ran.stderr.decode())

    def append_with_header_lines(self, lines):
        self.send(b'{"value": "value"}', *(f"--header={line}" for line in lines))

    def import_export(self, source):
        self.send(self.broker.varve("consume", source.name, "--json", text=False).stdout)


class Http(JsonWriter):
    not_applicable = COPIES_ITS_INPUT | ONE_PARTITION

    def send(self, lines):
        response = self.broker.request("POST", f"{self.topic.path}/records", lines)
        if response.status != 200:
            raise Refused(response.reply["error"]["message"])

    def import_export(self, source):
        for one in source.partitions():
            page = self.broker.call("GET", f"{source.path}/partitions/{one['partition']}/records")
            if page["records"]:
                self.send(json.dumps(page).encode())


class JsonOverTcp(TopicWriter):
    """Of the headers, it has only `level` and `metadata`. The first stands for the record's."""

    not_applicable = COPIES_ITS_INPUT | NO_EXPORT | {
        "header_name_with_a_colon": "its headers have fixed names",
        "empty_or_absent": "a message and its level are never null",
        "headers_in_another_shape": "it takes no list of headers",
        **dict.fromkeys(["time_from_postgresql", "time_finer_than_a_millisecond"],
                        "a time is a whole number of milliseconds")}
    byte_forms = ()

    def append(self, record, form):
        [(self.header_name, level)] = record.headers
        request = {"action": "write", "topic": self.topic.name, "key": record.key.decode(),
                   "message": record.value.decode(), "level": level.decode()}
        with socket.create_connection(self.broker.json_tcp.split(":"), TIMEOUT) as connection:
            connection.sendall(json.dumps(request).encode() + b"\n")
            with connection.makefile() as replies:
                if "error" in (reply := json.loads(replies.readline())):
                    raise Refused(reply["error"]["message"])

    def stored(self):
        return [record._replace(headers=((self.header_name, dict(record.headers)[b"level"]),))
                for record in super().stored()]


class Grpc(TopicWriter):
    not_applicable = COPIES_ITS_INPUT | TYPED_HEADERS | ONE_PARTITION | dict.fromkeys(
        ["time_from_postgresql", "time_finer_than_a_millisecond"],
        "a time is a whole number of milliseconds")
    odd_header_name = "ý".encode()  # a string of protobuf is UTF-8

    def import_export(self, source):
        with varve_grpc.Client(self.broker) as client:
            for one in source.partitions():
                if records := client.Consume(topic=source.name, partition=one["partition"]).records:
                    client.Produce(topic=self.topic.name, records=records)

    def append(self, record, form):
        headers = [{"name": name.decode(), "value": value} for name, value in record.headers]
        with varve_grpc.Client(self.broker) as client:
            try:
                client.Produce(topic=self.topic.name, records=[
                    {"key": record.key, "value": record.value, "headers": headers}])
            except grpc.RpcError as error:
                raise Refused(error.details()) from error


class Console(Http):
    """Its form produces, and HTTP imports what it exports."""

    not_applicable = COPIES_ITS_INPUT | {
        "empty_or_absent": "its form has no absent value and no empty key",
        "headers_in_another_shape": "its headers are lines of text",
        **dict.fromkeys(["time_from_postgresql", "time_finer_than_a_millisecond"],
                        "its form has no time")}
    byte_forms = ()

    def run(self, action, topic, fields=None):
        # Node.js takes a file named .js for a module only below such a package.json.
        with tempfile.TemporaryDirectory() as modules:
            shutil.copytree(HERE.parents[2] / "src/http/console", modules, dirs_exist_ok=True)
            Path(modules, "package.json").write_text('{"type": "module"}')
            ran = subprocess.run(["node", HERE / "console.mjs", modules,
                                  f"http://{self.broker.http}", action, topic.name], check=False,
                                 input=json.dumps(fields).encode(), capture_output=True,
                                 timeout=TIMEOUT)
        if ran.returncode != 0:
            raise Refused(ran.stderr.decode())
        return ran.stdout

    def submit(self, key, value, lines):
        self.run("produce", self.topic,
                 {"partition": "", "key": key, "value": value, "headers": "\n".join(lines)})

    def append(self, record, form):
        self.submit(record.key.decode(), record.value.decode(),
                    [f"{name.decode()}={value.decode()}" for name, value in record.headers])

    def append_with_header_lines(self, lines):
        self.submit("", "value", lines)

    def import_export(self, source):
        self.send(self.run("export", source))


Writing = table([*rows.SITUATIONS, export_after_a_key_has_moved, export_of_times_until_1970,
                 export_of_a_header_name_with_a_null_byte, header_name_with_a_colon],
                [Producer, ProducerBatch, ProducerAsync, ProducerSend, Produce, Http, JsonOverTcp,
                 Grpc, Console])


class Command(unittest.TestCase):
    def setUp(self):
        self.broker = Broker.shared()
        self.topic = Topic(self.broker, {"retention.ms": -1})

    def test_a_large_export_waits_in_a_temporary_file(self):
        values = [f"{number:02}" * 250_000 for number in range(40)]
        for number, value in enumerate(values):
            if number == 20:
                self.broker.call("POST", f"{self.topic.path}/partitions", {"partitions": 3})
            self.topic.append([{"key": f"key {number % 5}", "value": value, "timestamp": number}])

        def export(folder):
            return subprocess.run(self.broker.command("consume", self.topic.name, "--json"),
                                  capture_output=True, text=True, check=False, timeout=TIMEOUT,
                                  env=ENVIRONMENT | {"TMPDIR": str(folder)})

        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        refused = export(folder / "missing")
        self.assertEqual((refused.returncode, refused.stdout), (3, ""))
        self.assertIn("set TMPDIR", refused.stderr)
        self.assertTrue([json.loads(line)["value"] for line in export(folder).stdout.splitlines()]
                        == values)
        self.assertEqual(list(folder.iterdir()), [])

    def test_records_with_the_timestamp_0_are_placed_and_reported_like_others(self):
        self.broker.call("POST", f"{self.topic.path}/partitions", {"partitions": 3})
        self.topic.configure({"max.message.bytes": 10_000})

        def produce(records, *flags):
            return self.broker.varve("produce", self.topic.name, "--json", *flags,
                                     input="\n".join(map(json.dumps, records)))

        records = [{"key": str(number % 7), "value": str(number), "timestamp": number // 20 % 2}
                   for number in range(60)]
        printed = produce(records[:50]).stdout + produce(records[50:], "--ack=os").stdout
        stored = sorted(self.topic.records(), key=lambda record: int(record["value"]))
        self.assertEqual(printed.splitlines(),
                         ["{partition}\t{offset}".format(**one) for one in stored])
        self.assertEqual(len(stored), len(records))
        self.assertEqual(len({(one["key"], one["partition"]) for one in stored}), 7)
        for more, output, cause in [({"value": "x" * 20_000}, "-\t-\n", "line 1: .*accepts"),
                                    ({"value": "", "partition": 3}, "", "(?i)line 1: .*partition")]:
            refused = produce([{"timestamp": 0, **more}])
            self.assertEqual((refused.returncode, refused.stdout), (3, output))
            self.assertRegex(refused.stderr, cause)


if __name__ == "__main__":
    unittest.main()
