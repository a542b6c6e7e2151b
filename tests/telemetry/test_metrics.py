"""/metrics of `varve serve`, and traces of its HTTP requests."""

import json
import re
import unittest

from common import (PARENT, REFERENCE, TRACE, Collector, kcat, metric_names, metrics_page, request,
                    scrape, traceparent)
from varve_server import Server, wait_until

HTTP = {"http.listen": "127.0.0.1:0"}


def post(server, topic, body='{"value":"x"}', **headers):
    path = f"/v1/topics/{topic}/records"
    return request(server.addresses["http"], "POST", path, body, headers)[0]


def total(values, *parts):
    return sum(value for series, value in values.items() if all(part in series for part in parts))


class Metrics(unittest.TestCase):
    def test_topics_groups_and_gateways(self):
        with Server(HTTP) as server:
            kcat(server, "-P", "-t", "orders", text="a\nb\nc\n")
            kcat(server, "-G", "billing", "-e", "-q", "-X", "auto.offset.reset=earliest", "orders")
            self.assertEqual([post(server, "orders") // 100 for _ in range(2)], [2, 2])
            self.assertEqual(post(server, "orders", "{"), 400)
            values = scrape(server)
            self.assertEqual(values["varve_broker_records_in_total"], 5)
            self.assertEqual(values['varve_topic_records_in_total{topic="orders"}'], 5)
            self.assertGreater(values['varve_topic_size_bytes{topic="orders"}'], 0)
            self.assertEqual(values['varve_group_lag_records{group="billing",topic="orders"}'], 2)
            self.assertEqual(total(values, "requests_total", '"http"', '"produce"'), 3)
            self.assertEqual(total(values, "errors_total", '"http"', 'code="400"'), 1)
            self.assertGreater(total(values, "response_bytes_total", '"kafka"', '"consume"'), 0)
            self.assertGreater(values["varve_kafka_connections_accepted_total"], 1)

            server.stop()
            values = scrape(server.start())
            self.assertEqual(values["varve_broker_records_in_total"], 0)
            self.assertEqual(values['varve_group_lag_records{group="billing",topic="orders"}'], 2)

    def test_reading_metrics_needs_permission(self):
        users = {"auth.admin_password": "admin-secret", "auth.users.eve": "eve-secret"}
        with Server({**HTTP, **users}) as server:
            statuses = [request(server.addresses["http"], "GET", "/metrics", login=login)[0]
                        for login in (None, "eve:eve-secret", "admin:admin-secret")]
            self.assertEqual(statuses, [401, 403, 200])

    def test_http_requests_continue_a_trace_and_losses_are_counted(self):
        partial = json.dumps({"partialSuccess": {"rejectedSpans": "1"}})
        with Collector([(200, "{}"), (200, partial), (None, "")]) as collector:
            tracing = {"tracing.endpoint": collector.url + "/own/path", "tracing.interval": "10ms",
                       "tracing.queue_spans_max": 4, "tracing.timeout": "1h"}
            with Server({**HTTP, **tracing}) as server:
                post(server, "t", traceparent=traceparent())
                request(server.addresses["http"], "GET", "/v1/topics/t/partitions/0/records",
                        headers={"traceparent": traceparent()})
                for name in ("produce t", "consume t"):
                    span = collector.span(name)
                    self.assertEqual((span["traceId"], span["parentSpanId"]), (TRACE, PARENT))
                self.assertEqual(collector.requests[0][0], "/own/path")

                post(server, "t")
                wait_until(lambda: len(collector.requests) == 3, "the export that hangs")
                for headers in [{}] * 5 + [{"traceparent": traceparent()}] * 3:
                    post(server, "t", **headers)
                values = scrape(server)
                self.assertEqual(values["varve_tracing_spans_exported_total"], 1)
                self.assertEqual(values["varve_tracing_spans_queued"], 4)
                self.assertEqual(values["varve_tracing_spans_dropped_total"], 1 + 3 + 1)

    def test_an_idle_broker_shows_its_failed_disk(self):
        def health():
            body = request(server.addresses["http"], "GET", "/v1/cluster")[2]
            return json.loads(body)["nodes"][0]["health"]

        with Server(HTTP) as server:
            (server.directory / "_probe/sync").mkdir(parents=True)  # so it cannot be written
            wait_until(lambda: total(scrape(server), "findings", "disk-failed") == 1, "the probe")
            self.assertEqual(health(), "disk-failed")
            (server.directory / "_probe/sync").rmdir()
            wait_until(lambda: scrape(server)["varve_health_errors"] == 0, "the next probe")
            self.assertEqual(health(), "up")

    def test_the_manual_the_dashboard_and_the_alerts_match_the_server(self):
        with Collector() as mock, Server({**HTTP, "tracing.endpoint": mock.url}) as server:
            served = dict(re.findall(r"^# TYPE varve_(\w+) (\w+)$", metrics_page(server), re.M))
        manual = (REFERENCE / "metrics.md").read_text().split("## Broker metrics")[1]
        documented = re.findall(r"^\| `(\w+)` \| (counter|gauge|histogram) ", manual, re.M)
        # tests/cluster compares the metrics of a cluster with the manual.
        self.assertEqual({name: kind for name, kind in documented
                          if not name.startswith("cluster_")}, served)
        for name in ("grafana-broker.json", "alerts.yml"):
            used = {one[len("varve_"):] for one in metric_names((REFERENCE / name).read_text())}
            self.assertEqual({one for one in used - dict(documented).keys()
                              if not one.startswith("tier_")}, set())


if __name__ == "__main__":
    unittest.main()
