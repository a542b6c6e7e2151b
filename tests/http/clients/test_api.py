"""The routes, with valid requests."""

import json
import re
import subprocess
import unittest

import confluent_kafka as confluent
from common import OPENAPI, ROOT, GatewayTest, lines
from varve_cluster import varve
from varve_server import TIMEOUT, wait_until


class Api(GatewayTest):
    def setUp(self):
        self.serve()

    def consumer(self, group):
        consumer = confluent.Consumer({"bootstrap.servers": self.server.address, "group.id": group,
                                       "auto.offset.reset": "earliest", "client.id": "tester",
                                       "enable.auto.commit": False, "fetch.wait.max.ms": 50})
        self.addCleanup(consumer.close)
        return consumer

    def test_the_commands_of_the_guide(self):
        guide = (ROOT / "docs/broker/http.md").read_text()
        commands = re.findall(r"^((?:curl|echo) .*)\n((?:#.*\n)+)", guide, re.MULTILINE)
        self.assertEqual(len(commands), 5)
        for command, shown in commands:
            expected = re.sub(r"^# ?", "", shown, flags=re.MULTILINE)
            command = command.replace("curl", "exec curl -s --noproxy '*'")
            command = command.replace("localhost:8080", self.server.addresses["http"])
            command = command.replace("localhost 9090",
                                      self.server.addresses["json-tcp"].replace(":", " "))
            with subprocess.Popen(command, shell=True, stdout=subprocess.PIPE, text=True) as client:
                printed = "".join(client.stdout.readline() for _ in expected.splitlines())
                if "/events" in command:
                    client.terminate()
            self.assertRegex(printed, "^" + ".*".join(map(re.escape, expected.split("..."))) + "$")

    def test_body_forms(self):
        for body in [b'\xef\xbb\xbf{\n  "value": "a}\\"{"\n}\n',
                     b' [{"value":"b"} , {"value":null}] ',
                     b"[]", b'{"value":"c"}\r\n\r\n{"value":"d"}', iter([b'{"val', b'ue":"e"}'])]:
            self.call("POST", "/v1/topics/t/records", body)
        self.assertEqual(self.values("t"), ['a}"{', "b", None, "c", "d", "e"])
        self.call("POST", "/v1/topics/copy/records", self.page("t")["records"])
        self.assertEqual(self.page("copy") | {"cursor": ""}, self.page("t") | {"cursor": ""})

    def test_a_string_ends_at_its_own_quote(self):
        values = ['"}' * (n % 3) + "x" * n + tail for n in range(40)
                  for tail in ("", '"', "\\", '\\"', "\\\\", '"' * 20, '\\"}' * 9)]
        self.produce("t", values)
        self.assertEqual(self.values("t", "max=1000"), values)

    def test_a_page_counts_records_that_are_not_synced_yet(self):
        for count in range(1, 40):
            self.call("POST", "/v1/topics/t/records?ack=os", {"value": "x"})
            self.assertEqual(self.page("t", "from=0&max=1")["end_offset"], count)

    def test_a_malformed_record_is_reported_before_a_missing_partition(self):
        self.create("old")
        body = [{"value": "a"}, {"value": "b", "partition": 5}, {"value": "c", "partition": 6}]
        for path in ("/v1/topics/old/records", "/v1/topics/new/records"):
            self.refused(404, "unknown_partition", "POST", path, body, field="records[1].partition")
            for query in ("", "?partition=7"):
                self.refused(400, "invalid_record", "POST", path + query, [*body, {}],
                             field="records[3]")

    def test_a_refusal_is_the_same_for_any_size_and_number_of_batches(self):
        self.create("t", 2, {"cleanup.policy": "compact", "max.message.bytes": "30000",
                             "message.timestamp.after.max.ms": "1000"})
        early = {"key": "k", "value": "", "timestamp": 9 * 10**12}
        for code, bad in [("invalid_record", {"value": "no key"}), ("invalid_timestamp", early)]:
            replies = [self.call("POST", "/v1/topics/t/records", status=400, body=[
                {"key": "k", "value": "x" * size, "partition": first}, {**bad, "partition": 0}])
                for size in (1, 20_000) for first in (0, 1)]
            self.assertEqual(replies, [{"error": {**replies[0]["error"], "code": code,
                                                  "field": "records[1]"}}] * 4)
        reply = self.call("POST", "/v1/topics/t/records", {"key": "k", "value": "x" * 40_000},
                          status=413)
        self.assertEqual((list(reply), reply["error"]["field"]), (["error"], "records[0]"))
        self.assertEqual(self.call("GET", "/v1/topics/t")["record_count"], 0)

    def test_pipelining_head_and_continue(self):
        replies = self.raw(b'POST /v1/topics/t/records HTTP/1.1\r\nContent-Length: 13\r\n\r\n'
                           b'{"value":"a"}HEAD / HTTP/1.1\r\n\r\nGET /healthz HTTP/1.0\r\n\r\n')
        self.assertEqual(replies.count(b"HTTP/1.1 200 OK"), 3)
        self.assertNotIn(b"<html", replies)
        connection = self.connect()
        connection.sendall(b"POST /v1/topics/t/records HTTP/1.1\r\nContent-Length: 13\r\n"
                           b"Expect: 100-continue\r\n\r\n")
        self.assertEqual(connection.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
        connection.sendall(b'{"value":"b"}')
        self.assertIn(b"200 OK", connection.recv(1000))

    def test_a_large_body_is_split_and_survives_a_kill(self):
        values = [f"{n:05}" * 2000 for n in range(150)]
        self.assertEqual([one["offset"] for one in self.produce("t", values)], list(range(150)))
        self.server.kill()
        self.server.start()
        read, pages = [], 0
        while len(read) < len(values):
            read += self.values("t", f"from={len(read)}&max=1000")
            pages += 1
        self.assertEqual(read, values)
        self.assertGreater(pages, 2)

    def test_from(self):
        self.call("POST", "/v1/topics/t/records",
                  lines({"value": str(n), "timestamp": n * 1000} for n in range(5)))
        for start, expected in [("start", "01234"), ("end", ""), ("3", "34"), ("5", ""),
                                ("-2", "34"), ("-99", "01234"), ("@1001", "234"), ("@9999", ""),
                                ("%401970-01-01T01:00:03+01:00", "34"), ("1&max=2", "12")]:
            self.assertEqual("".join(self.values("t", "from=" + start)), expected, start)
        page = self.page("t", "from=1&max=2")
        self.assertEqual((page["start_offset"], page["next_offset"], page["end_offset"]), (0, 3, 5))

    def test_a_cursor_is_refused_outside_its_partition(self):
        self.create("t", 2)
        self.produce("t", "abc", 0)
        self.produce("other", "abc")
        cursor = self.page("t", "max=1")["cursor"]
        self.assertEqual(self.values("t", f"cursor={cursor}"), ["b", "c"])
        path = "/v1/topics/{}/partitions/{}/records?cursor={}".format
        self.refused(410, "stream_ended", "GET", path("other", 0, cursor))
        self.refused(400, "invalid_request", "GET", path("t", 1, cursor))
        for bad in ["1", "0:-1", "0:x", "0:1:2:3:4", "0:1:2:2147483648"]:
            self.refused(400, "invalid_request", "GET", path("t", 0, bad))

    def test_an_offset_outside_the_partition_is_refused(self):
        self.produce("t", "abcde")
        varve("topic", "trim", "t", "--before", 2, "-b", self.server.address)
        for route in ["partitions/0/records", "partitions/0/events", "events"]:
            for offset in [0, 1, 6]:
                error = self.call("GET", f"/v1/topics/t/{route}?from={offset}", status=416)["error"]
                self.assertEqual([error[name] for name in ["code", "field", "partition",
                                                           "start_offset", "end_offset"]],
                                 ["offset_out_of_range", "from", 0, 2, 5])
        for start in ["start", "2", "-99", "@0"]:
            self.assertEqual(self.values("t", "from=" + start), list("cde"), start)

    def test_topics(self):
        self.create("t", 3, {"retention.ms": 60000})
        self.refused(409, "topic_already_exists", "POST", "/v1/topics", {"name": "t"})
        self.produce("t", "ab", 2)
        [listed] = self.call("GET", "/v1/topics")["topics"]
        self.assertEqual((listed["partition_count"], listed["record_count"]), (3, 2))
        topic = self.call("GET", "/v1/topics/t")
        self.assertEqual([one["end_offset"] for one in topic["partitions"]], [0, 0, 2])
        self.assertEqual([(c["name"], c["value"]) for c in topic["config"] if not c["is_default"]],
                         [("retention.ms", "60000")])
        self.call("DELETE", "/v1/topics/t", status=204)
        self.refused(404, "unknown_topic", "GET", "/v1/topics/t")

    def test_a_page_can_end_at_an_offset_and_truncate_records(self):
        headers = [{"name": "a", "value": "bcdefg"}, {"name": "h", "value": None}]
        self.call("POST", "/v1/topics/t/records", [
            {"value": "abcd"}, {"key": "abc€", "value": "abcde", "headers": headers},
            {"value": ""}])
        page = self.page("t", "until=2&truncate=4")
        short, cut = page["records"]
        self.assertEqual((short, page["next_offset"]), (self.page("t")["records"][0], 2))
        self.assertEqual((cut["key"], cut["value"], cut["headers"], cut["truncated"]),
                         ("abc", "abcd", [{"name": "a", "value": "bc"}], True))
        page = self.page("t", "from=2&until=1")
        self.assertEqual((page["records"], page["next_offset"]), ([], 2))
        self.refused(400, "invalid_record", "POST", "/v1/topics/t/records", cut)

    def test_a_page_is_full_whatever_the_sizes_of_its_records(self):
        values = [f"{n}" + "x" * size for n, size in enumerate([1, 900, 5, 30_000, 200, 4000] * 4)]
        for value in values:
            self.produce("sizes", [value])
        for start, most in [(0, 1), (0, 2), (1, 3), (2, 10), (5, 18), (20, 100)]:
            page = self.page("sizes", f"from={start}&max={most}")
            self.assertEqual([one["value"] for one in page["records"]], values[start:start + most])
            self.assertEqual(page["next_offset"], min(start + most, len(values)))
        self.assertEqual(self.values("sizes", "max=10&until=5"), values[:5])

    def test_groups_are_shared_with_kafka(self):
        self.produce("t", "abc")
        path = "/v1/groups/a%2Fb%20%C3%A9"
        commit = {"offsets": [{"topic": "t", "partition": 0, "offset": 1, "metadata": "m"}]}
        self.refused(404, "unknown_group", "GET", path)
        self.call("POST", path + "/offsets", commit, status=204)
        self.assertEqual(self.call("GET", path + "/offsets"), commit)
        self.assertEqual(self.call("GET", "/v1/groups")["groups"],
                         [{"name": "a/b é", "state": "Empty", "member_count": 0, "lag": 2}])
        consumer = self.consumer("a/b é")
        consumer.subscribe(["t"])
        self.assertEqual(consumer.poll(TIMEOUT).value(), b"b")
        [member] = self.call("GET", path)["members"]
        self.assertEqual((member["client_id"], member["assignment"]),
                         ("tester", [{"topic": "t", "partition": 0}]))
        self.refused(409, "non_empty_group", "POST", path + "/offsets", commit)
        self.refused(409, "non_empty_group", "DELETE", path)
        consumer.unsubscribe()
        wait_until(lambda: consumer.poll(0) or not self.call("GET", path)["members"], "leaving")
        wait_until(lambda: self.call("GET", path)["state"] == "Empty", "an empty group")
        self.call("DELETE", path, status=204)
        self.assertEqual(self.call("GET", "/v1/groups"), {"groups": []})

    def test_groups_are_listed_in_pages(self):
        self.produce("t", "abc")
        groups = [{"name": f"é{i:03}", "state": "Empty", "member_count": 0, "lag": 3 - i % 3}
                  for i in range(510)]
        for i in range(len(groups)):
            commit = {"offsets": [{"topic": "t", "partition": 0, "offset": i % 3}]}
            self.call("POST", f"/v1/groups/%C3%A9{i:03}/offsets", commit, status=204)
        self.assertEqual(self.call("GET", "/v1/groups"), {"groups": groups})
        first = self.call("GET", "/v1/groups?limit=500")
        self.assertEqual(first["groups"], groups[:500])
        self.assertEqual(self.call("GET", "/v1/groups?limit=10&cursor=" + first["next_cursor"]),
                         {"groups": groups[500:]})
        for query in "limit=0", "cursor=6", "cursor=zz":
            self.call("GET", "/v1/groups?" + query, status=400)

    def test_round_trip_with_kafka(self):
        self.create("t", 7)
        record = {"key": {"base64": "/wA="}, "value": "é\0",
                  "timestamp": "2024-02-29T12:30:00.250Z",
                  "headers": [{"name": "a", "value": {"base64": "gA=="}},
                              {"name": "a", "value": None}]}
        native = (b"\xff\0", "é\0".encode(), 1709209800250, [("a", b"\x80"), ("a", None)])
        [written] = self.call("POST", "/v1/topics/t/records", record)["records"]
        consumer = self.consumer("g")
        consumer.assign([confluent.TopicPartition("t", written["partition"], 0)])
        got = consumer.poll(TIMEOUT)
        self.assertEqual((got.key(), got.value(), got.timestamp()[1], got.headers()), native)

        producer = confluent.Producer({"bootstrap.servers": self.server.address,
                                       "partitioner": "murmur2", "compression.type": "zstd"})
        producer.produce("t", key=native[0], value=native[1], timestamp=native[2],
                         headers=native[3])
        self.assertEqual(producer.flush(TIMEOUT), 0)
        read = self.page("t", partition=written["partition"])["records"]
        self.assertEqual([{key: one[key] for key in record} for one in read], [record, record])

    def test_aborted_records_are_hidden(self):
        producer = confluent.Producer({"bootstrap.servers": self.server.address,
                                       "transactional.id": "x"})
        self.create("t")
        events = self.tail("t/events")
        producer.init_transactions(TIMEOUT)
        for value, end in [("no", producer.abort_transaction),
                           ("yes", producer.commit_transaction)]:
            producer.begin_transaction()
            producer.produce("t", value)
            producer.flush(TIMEOUT)
            end(TIMEOUT)
        self.assertEqual(events.values(1), ["yes"])
        self.assertEqual(self.values("t"), ["yes"])
        self.assertEqual(self.values("t", "isolation=read_uncommitted"), ["no", "yes"])

    def test_console_and_status_routes(self):
        console = ROOT / "src/http/console"
        self.assertEqual(self.call("GET", "/"), (console / "index.html").read_bytes())
        for file in [*console.glob("*.js"), *console.glob("*.css"), *console.glob("*.svg")]:
            self.assertEqual(self.call("GET", "/console/" + file.name), file.read_bytes())
        self.assertIn("javascript", self.open("GET", "/console/main.js").getheader("Content-Type"))
        self.refused(404, "unknown_route", "GET", "/console/..%2Fopenapi.json")
        self.assertEqual(json.dumps(self.call("GET", "/v1/openapi.json")), json.dumps(OPENAPI))
        self.assertEqual(self.call("GET", "/v1/broker")["principal"], "User:ANONYMOUS")
        self.assertEqual(self.call("GET", "/readyz"), self.call("GET", "/healthz"))


class SingleNode(GatewayTest):
    def test_it_is_a_cluster_of_one_that_cannot_move_replicas(self):
        self.serve()
        self.refused(400, "invalid_replication_factor", "POST", "/v1/topics",
                     {"name": "t", "replicas": 3})
        self.call("POST", "/v1/topics", {"name": "t", "replicas": 1, "quorum": "READ_OPTIMIZED"},
                  status=201)
        topic = self.call("GET", "/v1/topics/t")
        self.assertEqual((topic["replicas"], topic["write_quorum"]), (1, 1))
        self.assertEqual(topic["partitions"][0]["replicas"],
                         [{"node": 1, "in_sync": True, "lag": 0}])
        for wrong in [{"quorum": "fast"}, {"quorum": "read-optimized", "write_quorum": 1}]:
            error = self.call("POST", "/v1/topics", {"name": "u", **wrong}, status=400)["error"]
            self.assertEqual(error["field"], "quorum")
        cluster = self.call("GET", "/v1/cluster")
        self.assertEqual((cluster["clustered"], cluster["nodes"][0]["leaders"]), (False, 1))
        self.assertEqual(self.call("GET", "/v1/cluster/partitions")["total"], 0)
        self.refused(409, "not_a_cluster", "POST", "/v1/cluster/rebalance")


if __name__ == "__main__":
    unittest.main()
