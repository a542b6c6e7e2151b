"""The gRPC listener of `varve serve`, with Python's gRPC client."""

import os
import queue
import socket
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import grpc
from varve_grpc import GENERATED, ROOT, Client, pb
from varve_server import TIMEOUT, Server, wait_until


def numbered(count):
    return [{"value": b"%d" % number} for number in range(count)]


def offsets(page):
    return [record.offset for record in page.records]


class GrpcTest(unittest.TestCase):
    def serve(self, settings=None):
        return self.enterContext(Server(settings, ["--grpc", "127.0.0.1:0"]))

    def connect(self, server, **options):
        return self.enterContext(Client(server, **options))

    def assert_status(self, code, field, call, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **fields)
        error = caught.exception
        named = dict(error.trailing_metadata() or ()).get("varve-field")
        self.assertEqual((error.code().name, named), (code, field), error.details())
        if field:
            self.assertTrue(error.details().startswith(field + ": "), error.details())


class Records(GrpcTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server({}, ["--grpc", "127.0.0.1:0"]))
        cls.client = cls.enterClassContext(Client(cls.server))

    def setUp(self):
        self.topic = self.id().rsplit(".", 1)[1]

    def ends(self):
        return [one.end_offset for one in self.client.DescribeTopic(topic=self.topic).partitions]

    def test_absent_and_empty_fields_stay_distinct(self):
        headers = [{"name": "a", "value": b"\xff"}, {"name": "a"}, {"name": "é", "value": b""}]
        records = [pb.Record(key=b"\0\xff", value=b"", headers=headers, timestamp_ms=0),
                   pb.Record(key=b"", timestamp_ms=7, offset=1)]
        self.assertEqual(offsets(self.client.Produce(topic=self.topic, records=records)), [0, 1])
        page = self.client.Consume(topic=self.topic)
        self.assertEqual(list(page.records), records)
        self.assertEqual((page.next_offset, page.start_offset, page.end_offset), (2, 0, 2))

    def test_each_record_is_where_the_response_says(self):
        self.client.CreateTopic(topic=self.topic, partition_count=3)
        keys = [b"key %d" % number for number in range(20)]
        stored = self.client.Produce(topic=self.topic, records=[{"key": k} for k in keys]).records
        self.assertEqual({one.partition for one in stored}, {0, 1, 2})
        for key, one in zip(keys, stored, strict=True):
            page = self.client.Consume(topic=self.topic, partition=one.partition, offset=one.offset)
            self.assertEqual(page.records[0].key, key)

    def test_positions_and_page_limits(self):
        self.client.Produce(topic=self.topic, records=[{"timestamp_ms": t} for t in (10, 20, 30)])
        for fields, expected, after in [
                ({"offset": 1}, [1, 2], 3), ({"timestamp_ms": 21}, [2], 3),
                ({"timestamp_ms": 31}, [], 3), ({"edge": "EDGE_END", "wait_ms": 20}, [], 3),
                ({"max_records": 2}, [0, 1], 2), ({"max_bytes": 1}, [0], 1)]:
            page = self.client.Consume(topic=self.topic, **fields)
            self.assertEqual((offsets(page), page.next_offset), (expected, after), fields)
        for code, field, value in [("OUT_OF_RANGE", "offset", 4), ("NOT_FOUND", "partition", 1),
                                   ("INVALID_ARGUMENT", "offset", -1),
                                   ("INVALID_ARGUMENT", "max_records", -1),
                                   ("INVALID_ARGUMENT", "wait_ms", 60_001)]:
            self.assert_status(code, field, self.client.Consume, topic=self.topic, **{field: value})

    def test_a_page_is_full_whatever_the_sizes_of_its_records(self):
        for size in [1, 900, 5, 30_000, 200, 4000] * 4:
            self.client.Produce(topic=self.topic, records=[{"value": b"x" * size}])
        for fields, begin, end in [({"max_records": 2}, 0, 2), ({"max_records": 10}, 2, 12),
                                   ({"max_records": 100}, 20, 24),
                                   ({"max_records": 4, "max_bytes": 20_000}, 0, 3)]:
            page = self.client.Consume(topic=self.topic, offset=begin, **fields)
            self.assertEqual((offsets(page), page.next_offset), (list(range(begin, end)), end))

    def test_a_refused_request_appends_nothing(self):
        self.client.CreateTopic(topic=self.topic, partition_count=3,
                                config={"cleanup.policy": "compact", "max.message.bytes": "2000"})
        good = [{"key": b"%d" % number} for number in range(9)]
        for field, fields in [
                ("records", {"records": []}), ("ack", {"records": good, "ack": 9}),
                ("records[9]", {"records": [*good, {"value": b"no key"}]}),
                ("records[9]", {"records": [*good, {"value": b"no key"}], "partition": 0}),
                ("records", {"records": [*good, {"key": b"k", "value": bytes(3000)}]}),
                ("partition", {"records": good, "producer": {"producer_id": 1}})]:
            self.assert_status("INVALID_ARGUMENT", field, self.client.Produce, topic=self.topic,
                               **fields)
        self.assertEqual(self.ends(), [0, 0, 0])

    def test_a_refused_request_creates_no_topic(self):
        produce = self.client.Produce
        self.assert_status("NOT_FOUND", "partition", produce, topic=self.topic, partition=5,
                           records=numbered(1))
        self.assert_status("INVALID_ARGUMENT", "topic", produce, topic="a/b", records=numbered(1))
        self.assert_status("RESOURCE_EXHAUSTED", None, produce, topic=self.topic,
                           records=[{"value": bytes(5 << 20)}])
        malformed = self.client.channel.unary_unary("/varve.v1.Broker/Produce")
        self.assert_status("INVALID_ARGUMENT", None, malformed, b"\x0a\x7f", timeout=TIMEOUT)
        self.assert_status("NOT_FOUND", "topic", self.client.Consume, topic=self.topic)

    def test_a_repeated_request_is_appended_once(self):
        producer = self.client.InitProducer().producer_id

        def produce(sequence):
            return offsets(self.client.Produce(
                topic=self.topic, partition=0, records=numbered(2),
                producer={"producer_id": producer, "sequence": sequence}))

        self.assertEqual([produce(0), produce(0), produce(2)], [[0, 1], [0, 1], [2, 3]])
        self.assert_status("FAILED_PRECONDITION", "producer.sequence", produce, 9)
        self.assertEqual(self.ends(), [4])

    def test_a_produce_stream_ends_at_its_first_error(self):
        requests = [pb.ProduceRequest(topic=self.topic, records=numbered(n)) for n in (1, 2, 0, 1)]
        responses = self.client.call("ProduceStream", iter(requests[:2]))
        self.assertEqual([offsets(one) for one in responses], [[0], [1, 2]])
        responses = self.client.call("ProduceStream", iter(requests[2:]))
        self.assert_status("INVALID_ARGUMENT", "records", next, responses)
        self.assertEqual(self.ends(), [3])

    def test_streams_follow_a_partition_without_a_thread_each(self):
        self.client.Produce(topic=self.topic, records=numbered(1))
        streams = [self.client.ConsumeStream(topic=self.topic, edge="EDGE_END") for _ in range(200)]
        self.assertEqual({next(stream).next_offset for stream in streams}, {1})
        self.assertLess(len(os.listdir(f"/proc/{self.server.process.pid}/task")), 200)
        self.client.Produce(topic=self.topic, records=numbered(2))
        for stream in streams:
            self.assertEqual(offsets(next(stream)), [1, 2])
        self.client.DeleteTopic(topic=self.topic)
        for stream in streams:
            self.assert_status("NOT_FOUND", "topic", next, stream)

    def test_a_group_continues_at_its_committed_offset(self):
        self.client.Produce(topic=self.topic, records=numbered(3))
        self.assertEqual(offsets(self.client.Consume(topic=self.topic, group="g")), [0, 1, 2])
        offset = pb.GroupOffset(topic=self.topic, offset=2, metadata="note")
        self.client.CommitOffsets(group="g", offsets=[offset])
        self.assert_status("NOT_FOUND", "offsets[1].partition", self.client.CommitOffsets,
                           group="g",
                           offsets=[{"topic": self.topic}, {"topic": self.topic, "partition": 1}])
        self.assertEqual(list(self.client.FetchOffsets(group="g").offsets), [offset])
        self.assertEqual(offsets(self.client.Consume(topic=self.topic, group="g")), [2])
        self.client.CommitOffsets(group="g", offsets=[{"topic": self.topic, "offset": 99}])
        self.assert_status("OUT_OF_RANGE", "group", self.client.Consume, topic=self.topic,
                           group="g")
        self.assert_status("OUT_OF_RANGE", "group", self.client.Consume, topic=self.topic,
                           group="g", offset=1)
        self.client.CommitOffsets(group="g", offsets=[{"topic": self.topic, "offset": 1}])
        self.assertEqual(offsets(self.client.Consume(topic=self.topic, group="g")), [1, 2])

    def test_topic_administration(self):
        client, topic = self.client, self.topic
        self.assert_status("INVALID_ARGUMENT", "config", client.CreateTopic, topic=topic,
                           config={"retention.ms": "soon"})
        self.assertEqual(client.CreateTopic(topic=topic).partition_count, 1)
        self.assert_status("ALREADY_EXISTS", "topic", client.CreateTopic, topic=topic)
        client.CreatePartitions(topic=topic, partition_count=2)
        self.assert_status("INVALID_ARGUMENT", "partition_count", client.CreatePartitions,
                           topic=topic, partition_count=1)
        client.AlterTopicConfig(topic=topic, config={"retention.ms": "60000"})
        self.assertEqual(client.DescribeTopic(topic=topic).config["retention.ms"], "60000")
        self.assertIn(pb.TopicSummary(name=topic, partition_count=2), client.ListTopics().topics)
        client.DeleteTopic(topic=topic)
        self.assert_status("NOT_FOUND", "topic", client.DeleteTopic, topic=topic)

    def test_servers_and_health(self):
        self.assertEqual([one.address for one in self.client.GetServers().servers],
                         [self.server.addresses["grpc"]])
        check = self.client.channel.unary_unary("/grpc.health.v1.Health/Check")
        self.assertEqual(check(b"\x0a\x0fvarve.v1.Broker", timeout=TIMEOUT), b"\x08\x01")  # SERVING

    def test_the_python_example(self):
        environment = {"PYTHONPATH": GENERATED}  # and no proxy variables
        command = [sys.executable, "-B", ROOT / "examples/grpc/client.py",
                   self.server.addresses["grpc"], self.topic]
        for offset in range(2):
            output = subprocess.check_output(command, env=environment, text=True, timeout=TIMEOUT)
            self.assertEqual(output, f"{offset} greeting hello from Python\n")


class Archive(GrpcTest):
    def test_a_page_of_archived_records_takes_several_fetches(self):
        usage = subprocess.check_output([os.environ["VARVE"], "serve", "--help"])
        if b"--tier-restore" not in usage:
            self.skipTest("built without tiering")
        store = self.enterContext(tempfile.TemporaryDirectory())
        server = self.serve({"tier.url": store, "tier.interval": "20ms"})
        client = self.connect(server)
        client.CreateTopic(topic="t", config={
            "remote.storage.enable": "true", "local.retention.bytes": "1",
            "segment.bytes": "16384"})
        for _ in range(12):  # three to a segment
            client.Produce(topic="t", records=[{"value": bytes(4500)}])
        wait_until(lambda: len(list(server.directory.glob("t-0*/[0-9]*.log"))) in (1, 2),
                   "local retention")
        self.assertEqual(offsets(client.Consume(topic="t", offset=0, max_records=2)), [0, 1])
        offset = 1
        while offset < 12:
            page = client.Consume(topic="t", offset=offset, max_records=4)
            self.assertIn(len(page.records), range(1, 5))
            self.assertEqual(offsets(page), list(range(offset, page.next_offset)))
            offset = page.next_offset


class Limits(GrpcTest):
    def test_calls(self):
        client = self.connect(self.serve({"grpc.calls_max": 3}))
        client.CreateTopic(topic="t")
        streams = []

        def open_stream():
            streams.append(client.ConsumeStream(topic="t"))
            return succeeds(lambda: next(streams[-1]))

        for _ in range(3):
            wait_until(open_stream, "a stream")
        self.assert_status("RESOURCE_EXHAUSTED", None, client.ListTopics)
        streams[-1].cancel()
        wait_until(lambda: succeeds(client.ListTopics), "room for a call")

    def test_connections(self):
        server = self.serve({"grpc.connections_max": 1})
        with Client(server) as first:
            first.ListTopics()
            self.assert_status("UNAVAILABLE", None, self.connect(server).ListTopics)
            wait_until(lambda: server.events("grpc_connection_refused"), "the event")
            check = self.connect(server).channel.unary_unary("/grpc.health.v1.Health/Check")
            self.assertEqual(check(b"", timeout=TIMEOUT), b"\x08\x01")  # SERVING
        wait_until(lambda: succeeds(self.connect(server).ListTopics), "room for a connection")

    def test_rate(self):
        client = self.connect(self.serve({"grpc.requests_per_second_max": 1}))
        wait_until(lambda: not succeeds(client.ListTopics), "a refusal")
        wait_until(lambda: succeeds(client.ListTopics), "a success")

    def test_a_silent_client_is_dropped(self):
        server = self.serve({"grpc.login_timeout": "2s", "grpc.transfer_timeout": "100ms"})
        with socket.create_connection(server.addresses["grpc"].split(":"), TIMEOUT) as peer:
            nothing = queue.Queue()
            call = self.connect(server).channel.stream_unary("/varve.v1.Broker/Produce")
            pending = call.future(iter(nothing.get, None))
            self.assert_status("CANCELLED", None, pending.result, TIMEOUT)
            nothing.put(None)
            while peer.recv(1024):
                pass

    def test_a_stalled_reader_holds_one_page_and_loses_nothing(self):
        server = self.serve()
        writer = self.connect(server)
        for _ in range(40):
            writer.Produce(topic="t", records=[{"value": bytes(900_000)}], ack="ACK_OS")
        writer.Produce(topic="t", records=numbered(1))

        def resident_mib():
            status = Path(f"/proc/{server.process.pid}/status").read_text()
            return int(status.split("RssAnon:")[1].split()[0]) >> 10

        before = resident_mib()
        reader = self.connect(server, options=[("grpc.http2.bdp_probe", 0)])
        streams = [reader.ConsumeStream(topic="t") for _ in range(10)]
        seen = [offsets(next(stream)) for stream in streams][0]
        while len(seen) < 41:
            seen += offsets(next(streams[0]))
        self.assertEqual(seen, list(range(41)))
        self.assertLess(resident_mib() - before, 100)  # nine streams have 300 MiB unread

    def test_pages_are_small_until_the_response_memory_is_free_again(self):
        server = self.serve({"grpc.response_memory_bytes": 500_000})
        client = self.connect(server)
        for _ in range(20):
            client.Produce(topic="large", records=[{"value": bytes(900_000)}], ack="ACK_OS")
        for _ in range(50):
            client.Produce(topic="small", records=[{"value": bytes(1000)}], ack="ACK_OS")

        def page_size():
            return len(client.Consume(topic="small").records)

        self.assertEqual(page_size(), 50)
        reader = self.connect(server, options=[("grpc.http2.bdp_probe", 0)])
        stalled = reader.ConsumeStream(topic="large")
        wait_until(lambda: 0 < page_size() < 50, "a small page")
        stalled.cancel()
        wait_until(lambda: page_size() == 50, "a whole page")

    def test_requests_beyond_the_request_memory_succeed_when_repeated_in_turn(self):
        server = self.serve({"grpc.request_bytes_max": 1 << 20,
                             "grpc.request_memory_bytes": 4 << 20})
        self.connect(server).CreateTopic(topic="t")
        keys = {b"%d" % number for number in range(40)}

        def produce(key):
            try:
                with Client(server) as client:
                    client.Produce(topic="t", records=[{"key": key, "value": bytes(900_000)}])
                return True
            except grpc.RpcError as error:
                self.assertIn(error.code().name, ("RESOURCE_EXHAUSTED", "UNAVAILABLE", "CANCELLED"))
                return False

        with ThreadPoolExecutor(len(keys)) as threads:
            outcomes = dict(zip(keys, threads.map(produce, keys), strict=True))
        for refused in (key for key in keys if not outcomes[key]):
            wait_until(partial(produce, refused), "room for a request")
        client = self.connect(server)
        end = client.DescribeTopic(topic="t").partitions[0].end_offset
        stored = {client.Consume(topic="t", offset=at).records[0].key for at in range(end)}
        self.assertEqual(stored, keys)

    def test_stopping_ends_streams_and_keeps_records(self):
        server = self.serve()
        client = self.connect(server)
        requests = queue.Queue()
        requests.put(pb.ProduceRequest(topic="t", records=numbered(2)))
        producing = client.call("ProduceStream", iter(requests.get, None))
        next(producing)
        consuming = client.ConsumeStream(topic="t")
        next(consuming)
        server.stop()
        for stream in (producing, consuming):
            self.assert_status("UNAVAILABLE", None, next, stream)
        requests.put(None)
        self.assertEqual(offsets(self.connect(server.start()).Consume(topic="t")), [0, 1])


def succeeds(call):
    try:
        call()
        return True
    except grpc.RpcError as error:
        if error.code().name not in ("RESOURCE_EXHAUSTED", "UNAVAILABLE"):
            raise
        return False


class Security(GrpcTest):
    def test_logins_and_acls(self):
        server = self.serve({"auth.users.admin": "a:b", "auth.users.alice": "secret",
                             "auth.super_users": "admin"})
        for login in (None, "alice:wrong", "nobody:secret", "alice"):
            self.assert_status("UNAUTHENTICATED", "authorization",
                               self.connect(server, login=login).GetServers)
        admin, alice = (self.connect(server, login=one) for one in ("admin:a:b", "alice:secret"))
        admin.Produce(topic="t", records=numbered(1))
        for method in ("Produce", "Consume", "CreateTopic", "DeleteTopic", "DescribeTopic",
                       "AlterTopicConfig", "CreatePartitions"):
            for topic in ("t", "missing"):
                self.assert_status("PERMISSION_DENIED", "topic", getattr(alice, method),
                                   topic=topic)
        self.assert_status("PERMISSION_DENIED", "topic", next, alice.ConsumeStream(topic="t"))
        self.assert_status("PERMISSION_DENIED", "group", alice.CommitOffsets, group="g")
        self.assert_status("PERMISSION_DENIED", "group", alice.FetchOffsets, group="g")
        self.assert_status("PERMISSION_DENIED", None, alice.InitProducer)
        self.assertEqual(list(alice.ListTopics().topics), [])

        def change(action, operation, topic):
            subprocess.run([os.environ["VARVE"], "acl", action, "--principal", "User:alice",
                            "--operation", operation, "--topic", topic], check=True,
                           timeout=TIMEOUT,
                           env={"VARVE_BROKER": server.address, "VARVE_USER": "admin",
                                "VARVE_PASSWORD": "a:b"}, stdout=subprocess.DEVNULL)

        change("create", "write", "new")
        self.assert_status("PERMISSION_DENIED", "topic", alice.Produce, topic="new",
                           records=numbered(1))
        change("create", "create", "new")
        self.assertEqual(offsets(alice.Produce(topic="new", records=numbered(1))), [0])
        change("create", "read", "t")
        self.assertEqual(dict(alice.DescribeTopic(topic="t").config), {})
        stream = alice.ConsumeStream(topic="t")
        self.assertEqual(offsets(next(stream)), [0])
        change("delete", "read", "t")
        admin.Produce(topic="t", records=numbered(1))
        self.assert_status("PERMISSION_DENIED", "topic", next, stream)
        self.assertNotIn("secret", server.log())

    def test_the_certificate_is_the_principal(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        signed = ["-CA", "ca.pem", "-CAkey", "ca.key"]
        for name, subject, more in [
                ("ca", "ca", []), ("forged", "admin", []), ("admin", "admin", signed),
                ("server", "server", [*signed, "-addext", "subjectAltName=IP:127.0.0.1"])]:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                            "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={subject}",
                            "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
                           cwd=folder, check=True, capture_output=True)
        for mode, anonymous in [("required", ("UNAVAILABLE", None)),
                                ("optional", ("PERMISSION_DENIED", "topic"))]:
            server = self.serve({"tls.certificate": folder / "server.pem",
                                 "tls.key": folder / "server.key",
                                 "tls.authority": folder / "ca.pem",
                                 "tls.client_certificates": mode, "auth.super_users": "CN=admin"})

            def create(*files):
                pems = [(folder / file).read_bytes() for file in ("ca.pem", *files)]
                client = self.connect(server, credentials=grpc.ssl_channel_credentials(*pems))
                return client.CreateTopic(topic="t").partition_count

            self.assert_status(*anonymous, create)
            self.assert_status("UNAVAILABLE", None, create, "forged.key", "forged.pem")
            self.assert_status("UNAVAILABLE", None, self.connect(server).ListTopics)
            self.assertEqual(create("admin.key", "admin.pem"), 1)


if __name__ == "__main__":
    unittest.main()
