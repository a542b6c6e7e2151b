"""Traces of `varve serve`, received by a mock collector."""

import os
import socket
import subprocess
import tempfile
import time
import unittest

from common import PARENT, TRACE, Collector, attributes, kcat, traceparent
from varve_server import TIMEOUT, Server, wait_until


def produce(server, topic, header=None):
    headers = ["-H", f"traceparent={header}"] if header else []
    kcat(server, "-P", "-t", topic, *headers, text="x\n")


class Tracing(unittest.TestCase):
    def start(self, replies=(), **settings):
        self.collector = self.enterContext(Collector(replies))
        settings = {"interval": "10ms", "shutdown_timeout": "1m", **settings}
        self.server = self.enterContext(
            Server({f"tracing.{key}": value for key, value in settings.items()},
                   ["--otlp", self.collector.url]))

    def test_produce_and_fetch_continue_the_trace_of_a_record(self):
        self.start(**{"service_name": "orders-broker", "headers.x-api-key": "secret"})
        produce(self.server, "orders", traceparent())
        kcat(self.server, "-C", "-t", "orders", "-e", "-q", "-X", "fetch.wait.max.ms=10")
        self.server.stop()

        spans = self.collector.spans()  # without the fetch that found no records
        self.assertEqual([span["name"] for span in spans], ["produce orders", "consume orders"])
        self.assertNotEqual(spans[0]["spanId"], spans[1]["spanId"])
        for span in spans:
            self.assertEqual((span["traceId"], span["parentSpanId"]), (TRACE, PARENT))
            self.assertRegex(span["spanId"], "^[0-9a-f]{16}$")
            self.assertEqual(span["kind"], 2)
            self.assertNotIn("status", span)
            self.assertIsInstance(span["startTimeUnixNano"], str)
            self.assertLessEqual(int(span["startTimeUnixNano"]), int(span["endTimeUnixNano"]))
            self.assertEqual(len(span["endTimeUnixNano"]), len(str(time.time_ns())))
            found = attributes(span)
            self.assertEqual(found["messaging.destination.name"], {"stringValue": "orders"})
            self.assertEqual(found["varve.gateway"], {"stringValue": "kafka"})
            self.assertRegex(found["varve.request.bytes"]["intValue"], "^[1-9]")

        path, headers, body, _ = self.collector.requests[0]
        self.assertEqual(path, "/v1/traces")
        self.assertEqual(headers["Content-Type"], "application/json")
        self.assertEqual(headers["X-Api-Key"], "secret")
        self.assertEqual(attributes(body["resourceSpans"][0]["resource"])["service.name"],
                         {"stringValue": "orders-broker"})

    def test_an_invalid_traceparent_starts_a_new_trace(self):
        self.start()
        valid = traceparent()
        headers = [None, "junk", valid.upper(), valid + "-more", "ff" + valid[2:], valid[:-1],
                   traceparent("0" * 32), valid.replace(PARENT, "0" * 16)]
        for header in headers:
            produce(self.server, "t", header)
        self.server.stop()
        spans = self.collector.spans()
        self.assertEqual(len({span["traceId"] for span in spans} - {TRACE}), len(headers))
        for span in spans:
            self.assertRegex(span["traceId"], "^[0-9a-f]{32}$")
            self.assertNotIn("parentSpanId", span)

    def test_the_parent_decides_about_sampling(self):
        self.start(sample_percent=0)
        produce(self.server, "none")
        produce(self.server, "unsampled", traceparent(flags="02"))
        produce(self.server, "sampled", traceparent(flags="03"))
        produce(self.server, "future", "01" + traceparent()[2:] + "-more")
        self.server.stop()
        self.assertEqual([span["name"] for span in self.collector.spans()],
                         ["produce sampled", "produce future"])

    def test_a_failed_request_has_an_error_status(self):
        self.start()
        produce(self.server, "t")
        kcat(self.server, "-C", "-t", "t", "-o", "99", "-e", "-q", "-X", "fetch.wait.max.ms=10")
        span = self.collector.span("consume")
        self.assertEqual(span["status"], {"code": 2})
        self.assertEqual(attributes(span)["error.type"], {"stringValue": "1"})  # out of range

    def test_queued_spans_are_sent_at_shutdown(self):
        self.start(interval="1h")
        produce(self.server, "t")
        self.assertEqual(self.collector.requests, [])
        self.server.stop()
        self.assertEqual(len(self.collector.spans()), 1)

    def test_only_retryable_statuses_are_retried(self):
        self.start([(400, ""), (503, ""), (429, "")])
        produce(self.server, "lost")
        wait_until(lambda: self.server.events("trace_export_failed"), "the warning")
        produce(self.server, "kept")
        self.collector.span("produce kept")
        self.assertEqual([one[3] for one in self.collector.requests], [400, 503, 429, 200])
        self.assertEqual(len(self.collector.spans()), 1)
        self.assertIn("400", self.server.events("trace_export_failed")[0]["error"])

    def test_a_silent_collector_holds_up_neither_requests_nor_shutdown(self):
        self.start([(None, "")], timeout="1h", shutdown_timeout="50ms", queue_spans_max=2)
        produce(self.server, "t")
        wait_until(lambda: self.collector.requests, "the export")
        for _ in range(4):
            produce(self.server, "t", traceparent())
        self.server.stop()
        self.assertEqual(len(self.collector.requests), 1)

    def test_an_absent_collector_does_not_hold_up_shutdown(self):
        with socket.socket() as reserved:
            reserved.bind(("127.0.0.1", 0))
            settings = {"tracing.endpoint": f"http://127.0.0.1:{reserved.getsockname()[1]}",
                        "tracing.interval": "10ms", "tracing.shutdown_timeout": "1h"}
            with Server(settings) as server:
                produce(server, "t")
                wait_until(lambda: server.events("trace_export_failed"), "the warning")

    def test_bad_settings_are_refused_without_showing_secrets(self):
        for setting in ["endpoint=127.0.0.1:1", "endpoint=ftp://127.0.0.1:1",
                        "endpoint=http://me:secret@127.0.0.1:1", "headers.a=secret\nb: c",
                        "sample_percent=101"]:
            with self.subTest(setting), tempfile.TemporaryDirectory() as root:
                result = subprocess.run(
                    [os.environ["VARVE"], "serve", f"{root}/data", "--kafka", "127.0.0.1:0",
                     "--set", f"tracing.{setting}"],
                    capture_output=True, text=True, timeout=TIMEOUT)
                self.assertEqual(result.returncode, 2)
                self.assertIn("tracing." + setting.split("=")[0].split(".")[0], result.stderr)
                self.assertNotIn("secret", result.stderr)
                self.assertEqual(os.listdir(root), [])


if __name__ == "__main__":
    unittest.main()
