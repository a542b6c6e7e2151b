"""Server-sent events: resuming, failures, many clients and slow clients."""

import json
import resource
import unittest

from common import Events, GatewayTest, lines
from kafka import KafkaAdminClient
from kafka.admin import NewPartitions
from varve_server import wait_until


class Tailing(GatewayTest):
    def test_resuming_after_every_event(self):
        self.serve()
        self.create("t", 3)
        self.produce("t", ["old"])
        last_id = self.tail("t/events").last_id
        self.assertEqual(last_id, "0:1,1:0,2:0")
        for partition, values in enumerate(["abc", "de", "f"]):
            self.produce("t", values, partition)
        self.server.stop()
        self.server.start()
        seen = []
        for _ in range(6):
            events = self.tail("t/events?from=start", {"Last-Event-ID": last_id})
            seen += events.values(1)
            last_id = events.last_id
        self.assertEqual((sorted(seen), last_id), (list("abcdef"), "0:4,1:2,2:1"))
        self.assertEqual(self.tail("t/partitions/1/events?from=-1").values(1), ["e"])

    def test_a_stream_that_does_not_follow_ends_after_a_page_of_each_partition(self):
        def poll(last_id):
            events = self.tail("t/events?follow=false", {"Last-Event-ID": last_id})
            values = []
            while "more" not in (data := events.next()):
                values.append(data["value"][0])
            self.assertRaises(EOFError, events.block)
            return values, data["more"], events.last_id

        self.serve()
        self.create("t", 2)
        self.assertEqual(poll(""), ([], False, "0:0,1:0"))
        for letter in "ab":
            self.produce("t", [letter * 600_000], 0)
        self.produce("t", "c", 1)
        self.assertEqual(poll("0:0,1:0"), (["a", "c"], True, "0:1,1:1"))
        self.assertEqual(poll("0:1,1:1"), (["b"], False, "0:2,1:1"))
        self.assertEqual(poll("0:2,1:1"), ([], False, "0:2,1:1"))
        self.refused(400, "invalid_request", "GET", "/v1/topics/t/events?follow=no")

    def test_a_stream_does_not_resume_in_a_recreated_topic(self):
        self.serve()
        self.produce("t", ["old"])
        path = "t/events?topic_id=" + self.call("GET", "/v1/topics/t")["id"]
        resume = {"Last-Event-ID": self.tail(path).last_id}
        self.call("DELETE", "/v1/topics/t", status=204)
        self.produce("t", ["first", "second"])
        self.refused(410, "stream_ended", "GET", "/v1/topics/" + path, None, resume)

    def test_headers_show_that_a_stream_resumed_in_another_topic(self):
        def described(headers, query=""):
            reply = self.tail("t/events" + query, headers).response
            return reply.getheader("Varve-Topic-Id"), reply.getheader("Varve-Resume")

        self.serve()
        self.produce("t", "a")
        old = self.call("GET", "/v1/topics/t")["id"]
        self.assertEqual(described({}), (old, None))
        self.call("DELETE", "/v1/topics/t", status=204)
        self.produce("t", "bc")
        new = self.call("GET", "/v1/topics/t")["id"]
        self.assertNotEqual(new, old)
        self.assertEqual(described({"Last-Event-ID": "0:1"}), (new, "unverified"))
        self.assertEqual(described({"Last-Event-ID": "0:1"}, "?topic_id=" + new), (new, None))

    def test_only_a_browser_gets_the_unverified_event(self):
        def first_block(headers, query=""):
            return Events(self.open("GET", "/v1/topics/t/events" + query, None, headers)).block()

        self.serve()
        self.produce("t", "ab")
        topic_id = self.call("GET", "/v1/topics/t")["id"]
        browser = {"Accept": "text/event-stream", "Cache-Control": "no-cache",
                   "User-Agent": "Mozilla/5.0"}
        bare = {**browser, "Last-Event-ID": "0:1"}
        event = first_block(bare)
        self.assertEqual((event["id"], event["event"], json.loads(event["data"])["topic_id"]),
                         ("0:1", "unverified", topic_id))
        self.assertEqual(first_block(bare, "?topic_id=" + topic_id), {"id": "0:1"})
        self.assertEqual(first_block({**bare, "User-Agent": "curl/8"}), {"id": "0:1"})
        self.assertEqual(first_block(browser), {"id": "0:2"})
        tagged = self.tail("t/events", browser).block()["id"]
        self.assertEqual(first_block({**browser, "Last-Event-ID": tagged}), {"id": "0:2"})

    def test_event_source_resumes_only_in_its_own_topic(self):
        def reconnect(events):
            return self.tail("t/events", {"Last-Event-ID": events.last_id})

        self.serve()
        self.produce("t", "a")
        events = self.tail("t/events?from=start", {"Accept": "text/event-stream"})
        self.assertEqual((events.values(1), events.last_id), (["a"], "0:1"))
        self.assertEqual(list(events.block()), ["id"])
        self.produce("t", "b")
        self.server.stop()
        self.server.start()
        events = reconnect(events)
        self.assertEqual((events.values(1), events.last_id), (["b"], "0:2"))
        events.block()
        self.call("DELETE", "/v1/topics/t", status=204)
        self.produce("t", "xyz")
        events = reconnect(events)
        failure = events.next()
        self.assertIs(failure["retry"], False)
        self.assertIn("created again", failure["error"]["message"])
        self.assertRaises(EOFError, events.next)
        self.refused(410, "stream_ended", "GET", "/v1/topics/t/events", None,
                     {"Last-Event-ID": events.last_id})

    def test_backlog_then_live_records_in_order(self):
        self.serve()
        self.create("t", 3)
        written = [[], [], []]

        def write(size):
            for partition, values in enumerate(written):
                more = [f"{partition} {len(values) + n}\n" * size for n in range(30)]
                self.produce("t", more, partition)
                values += more

        write(4000)
        events = self.tail("t/events?from=start")
        write(1)
        write(10)
        read = [[], [], []]
        for _ in range(270):
            record = events.next()
            read[record["partition"]].append(record["value"])
        self.assertEqual(read, written)

    def test_new_partitions_are_followed(self):
        self.serve()
        self.create("t")
        events = self.tail("t/events")
        admin = KafkaAdminClient(bootstrap_servers=self.server.address)
        self.addCleanup(admin.close)
        admin.create_partitions({"t": NewPartitions(2)})
        self.produce("t", "b", 1)
        self.produce("t", "a", 0)
        self.assertEqual(sorted(events.values(2)), ["a", "b"])

    def test_failures_and_stopping_end_the_stream(self):
        self.serve()
        self.create("t")
        self.create("u")
        ahead = self.tail("t/events", {"Last-Event-ID": "0:5"})
        self.assertEqual(ahead.next()["error"]["code"], "offset_out_of_range")
        deleted, stopped = self.tail("t/events"), self.tail("u/events")
        self.call("DELETE", "/v1/topics/t", status=204)
        self.assertEqual(deleted.next()["error"]["code"], "unknown_topic")
        self.assertRaises(EOFError, deleted.next)
        self.server.stop()
        self.assertRaises(EOFError, stopped.next)

    def test_a_stream_that_retention_has_passed_says_so_once(self):
        self.serve()
        self.create("t", 1, {"segment.bytes": 16384, "retention.bytes": 1})
        for _ in range(8):
            self.produce("t", ["x" * 6000])
        wait_until(lambda: self.call("GET", "/v1/topics/t")["partitions"][0]["start_offset"] > 1,
                   "retention")
        events = self.tail("t/events", {"Last-Event-ID": "0:1"})
        failure = events.next()
        self.assertIs(failure["retry"], False)
        self.assertRegex(failure["error"]["message"], r"partition 0: retention .* offsets \[1, ")
        self.refused(410, "stream_ended", "GET", "/v1/topics/t/events", None,
                     {"Last-Event-ID": events.last_id})

    def test_absolute_targets(self):
        self.serve()
        self.produce("t", "ab")
        url = "HTTP://localhost:1/v1/topics/t/events?from=1"
        response = self.open("GET", url, None, {"Host": "ignored.example"})
        self.assertEqual(Events(response).values(1), ["b"])
        for target, status in [("http://localhost", 200), ("https://[::1]?a=/b", 200),
                               ("http://other.example/v1/topics", 403), ("http:///v1/topics", 400),
                               ("http://localhost:x@other.example/v1/topics", 400)]:
            self.assertEqual(self.open("GET", target, None, {"Host": "localhost"}).status, status)

    def test_a_thousand_clients(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.serve()
        self.produce("t", ["first"])
        threads, memory = self.usage()
        clients = [self.tail("t/events") for _ in range(1000)]
        values = ["a", "b" * 50_000, "c"]
        for value in values:
            self.produce("t", [value])
        for events in clients:
            self.assertEqual(events.values(3), values)
        threads_after, memory_after = self.usage()
        print(f"\n1,000 clients: {threads} -> {threads_after} threads, "
              f"{memory:.1f} -> {memory_after:.1f} MiB")
        self.assertLessEqual(threads_after, threads)
        self.assertTrue(memory_after - memory < 64 or self.uses_sanitizer())

    def test_slow_readers_cost_bounded_memory(self):
        self.serve({"http.response_memory_bytes": "1MiB"})
        self.create("t")
        # More than the kernel's socket buffers take.
        values = [f"{n:02}" * 100_000 for n in range(30)]
        self.call("POST", "/v1/topics/t/records", lines({"value": value} for value in values))
        _, memory = self.usage()
        for offset in range(8):
            self.tail(f"t/events?from={offset}", receive_buffer=4096)
        wait_until(lambda: self.server.events("http_connection_dropped"), "a stalled reader")
        self.assertTrue(self.usage()[1] - memory < 24 or self.uses_sanitizer())
        self.assertEqual(self.values("t", "from=29"), values[-1:])


if __name__ == "__main__":
    unittest.main()
