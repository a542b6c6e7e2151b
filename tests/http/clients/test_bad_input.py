"""Invalid HTTP requests and the limits."""

import unittest

from common import GatewayTest
from varve_server import wait_until

RECORDS = "/v1/topics/t/records"


class BadInput(GatewayTest):
    def test_a_malformed_body_appends_and_creates_nothing(self):
        self.serve()
        for bad, field in [(b"", ""), (b"text", ""), (b'{"value":', ""), (b'{"key":"a"}', ""),
                           (b'{"value":01}', ""), (b'{"value":"","colour":1}', ""),
                           (b'{"value":"","timestamp":"noon"}', ".timestamp"),
                           (b'{"value":"\xff"}', ""), (b'{"value":{"base64":"!"}}', ".value"),
                           (b'{"value":' + b"[" * 100_000 + b"}", "")]:
            with self.subTest(bad[:40]):
                self.refused(400, "invalid_record", "POST", RECORDS, bad,
                             field="records[0]" + field)
                self.refused(400, "invalid_record", "POST", RECORDS, b'[{"value":""},' + bad + b"]",
                             field="records[1]" + field)
        self.refused(400, "invalid_record", "POST", RECORDS, b'[{"value":""}')
        self.refused(400, "invalid_json", "POST", RECORDS, b'[{"value":""}] x')
        self.refused(404, "unknown_partition", "POST", RECORDS + "?partition=9", {"value": ""})
        self.refused(413, "message_too_large", "POST", RECORDS, {"value": "x" * 1_100_000})
        self.assertEqual(self.call("GET", "/v1/topics"), {"topics": []})

    def test_one_unacceptable_record_refuses_all_partitions(self):
        self.serve()
        self.create("t", 8, {"cleanup.policy": "compact", "max.message.bytes": 1000,
                             "message.timestamp.before.max.ms": 3_600_000})
        good = [{"key": str(n), "value": "v"} for n in range(40)]
        for status, code, bad in [(400, "invalid_record", {"value": "no key"}),
                                  (400, "invalid_timestamp", {**good[0], "timestamp": 5}),
                                  (413, "message_too_large", {"key": "k", "value": "x" * 1000})]:
            self.refused(status, code, "POST", RECORDS, [*good, bad, *good], field="records[40]")
        self.assertEqual(self.call("GET", "/v1/topics/t")["record_count"], 0)
        placed = self.call("POST", RECORDS, good)["records"]
        self.assertGreater(len({one["partition"] for one in placed}), 1)
        for record, at in zip(good, placed):
            [read] = self.page("t", f"from={at['offset']}&max=1", at["partition"])["records"]
            self.assertEqual(read["key"], record["key"])

    def test_errors_name_the_field(self):
        self.serve({"topics.auto_create": "false"})
        self.create("t")
        for query in ["from=soon", "max=0", "max=x", "isolation=x", "form=1", "from=1&from=2"]:
            path = "/v1/topics/t/partitions/0/records?" + query
            self.refused(400, "invalid_request", "GET", path, field=query.split("=")[0])
        for body, code, field in [({}, "invalid_request", "name"),
                                  ({"name": "../x"}, "invalid_topic", "name"),
                                  ({"name": "a", "partitions": 0}, "invalid_request", "partitions"),
                                  ({"name": "a", "config": {"x": 1}}, "invalid_config", "config")]:
            self.refused(400, code, "POST", "/v1/topics", body, field=field)
        self.refused(400, "invalid_json", "POST", "/v1/topics", b"[" * 100_000)
        self.refused(404, "unknown_partition", "POST", RECORDS + "?partition=1", {"value": ""})
        self.refused(404, "unknown_topic", "POST", "/v1/topics/other/records", {"value": ""})
        self.refused(404, "unknown_topic", "GET", "/v1/topics/%FF%0A")
        self.refused(400, "invalid_request", "GET", "/v1/topics/%F")
        self.refused(405, "method_not_allowed", "PUT", "/v1/topics")
        self.refused(415, "unsupported_encoding", "POST", RECORDS, b"",
                     {"Content-Encoding": "gzip"})
        self.refused(400, "invalid_request", "GET", "/v1/topics/t/events", None,
                     {"Last-Event-ID": "7"}, field="Last-Event-ID")
        offsets = [{"topic": "t", "partition": n, "offset": 0} for n in range(2)]
        self.refused(404, "unknown_partition", "POST", "/v1/groups/g/offsets", {"offsets": offsets},
                     field="offsets[1].partition")
        self.assertEqual(self.call("GET", "/v1/groups/g/offsets"), {"offsets": []})

    def test_sizes_and_framing(self):
        self.serve({"http.request_bytes_max": "4KiB"})
        post = b"POST /v1/topics/t/records HTTP/1.1\r\n"
        chunked = post + b"Transfer-Encoding: chunked\r\n\r\n"
        for status, request in [
                (413, post + b"Content-Length: 4097\r\n\r\n"),
                (413, chunked + (b"800\r\n" + b" " * 2048 + b"\r\n") * 3),
                (431, post + b"A: " + b"a" * 40_000), (431, post + b"A: a\r\n" * 8000 + b"\r\n"),
                (431, chunked + b"1;" + b"a" * 40_000), (400, b"\x16\x03\x01\r\n\r\n"),
                (400, post + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n"),
                (400, post + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"),
                (404, b"POST /x HTTP/1.1\r\nContent-Length: 25\r\n\r\n"
                      b"GET /healthz HTTP/1.1\r\n\r\n")]:
            with self.subTest(request[:90]):
                reply = self.raw(request)
                self.assertTrue(reply.startswith(b"HTTP/1.1 %d " % status), reply)
                self.assertNotIn(b"200 OK", reply)
        self.assertEqual(self.raw(post + b'Content-Length: 99\r\n\r\n{"value":""}'), b"")
        self.assertEqual(self.call("GET", "/v1/topics"), {"topics": []})

    def test_slow_requests_are_closed(self):
        self.serve({f"{listener}.{name}_timeout": "200ms" for listener in ("http", "json_tcp")
                    for name in ("login", "transfer", "idle")})
        for listener, start in [("http", b""), ("http", b"GET / HT"), ("json-tcp", b"{"),
                                ("http", b"POST /v1/topics HTTP/1.1\r\nContent-Length: 9\r\n\r\n")]:
            connection = self.connect(listener)
            connection.sendall(start)
            self.assertEqual(connection.recv(100), b"")

    def test_rate(self):
        self.serve({"http.requests_per_second_max": 1})
        wait_until(lambda: self.open("GET", "/v1/broker").status == 429, "a refusal")
        self.call("GET", "/healthz")
        wait_until(lambda: self.open("GET", "/v1/broker").status == 200, "recovery")

    def test_connections(self):
        self.serve({"http.connections_max": 2})
        self.create("t")
        events = self.tail("t/events")
        self.assertIn("too many connections", self.refused(503, "busy", "GET", "/v1/topics"))
        for _ in range(20):
            self.connect()  # sends nothing
        self.call("GET", "/healthz")
        self.call("GET", "/readyz")
        self.talk({"action": "write", "topic": "t", "message": "still served"})
        self.assertEqual(events.values(1), ["still served"])

    def test_request_memory(self):
        self.serve({"http.request_bytes_max": "1MiB", "http.request_memory_bytes": "1MiB"})
        upload = self.connect()
        upload.sendall(b"POST /v1/topics HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n")
        upload.sendall(b" " * 900_000)

        def status():
            return self.open("POST", RECORDS, b" " * 500_000 + b'{"value":""}').status

        upload.settimeout(0)
        # Whichever of the two large requests meets the limit is refused.
        wait_until(lambda: status() == 503 or self.has_input(upload), "a refusal")
        self.call("POST", RECORDS, {"value": "small"})
        upload.close()
        wait_until(lambda: status() == 200, "the memory to be released")

    def has_input(self, connection):
        try:
            return b" 503 " in connection.recv(100)
        except BlockingIOError:
            return False


if __name__ == "__main__":
    unittest.main()
