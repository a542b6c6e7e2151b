"""A real Prometheus against `varve serve`."""

import json
import socket
import subprocess
import unittest
from urllib.parse import quote

from common import REFERENCE, Collector, kcat, metrics_page, request
from varve_server import TIMEOUT, Server, wait_until

GROUP = 'a "group" \\ with\nüñí'


class Scrape(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        collector = cls.enterClassContext(Collector())
        cls.server = server = cls.enterClassContext(
            Server({"http.listen": "127.0.0.1:0", "tracing.endpoint": collector.url}))
        kcat(server, "-P", "-t", "orders", text="a\n")
        kcat(server, "-G", GROUP, "-e", "-q", "-X", "auto.offset.reset=earliest", "orders")
        kcat(server, "-P", "-t", "orders", text="b\nc\n")
        request(server.addresses["http"], "GET", "/v1/topics/missing")

        config = server.root / "prometheus.yml"
        config.write_text(json.dumps({
            "global": {"scrape_interval": "2s"},
            "rule_files": [str(REFERENCE / "alerts.yml")],
            "scrape_configs": [{"job_name": "varve",
                                "static_configs": [{"targets": [server.addresses["http"]]}]}]}))
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            cls.address = f"127.0.0.1:{free.getsockname()[1]}"
        cls.process = subprocess.Popen(
            ["prometheus", f"--config.file={config}", f"--web.listen-address={cls.address}",
             f"--storage.tsdb.path={server.root / 'tsdb'}", "--log.level=warn"])
        cls.addClassCleanup(cls.process.wait, TIMEOUT)
        cls.addClassCleanup(cls.process.terminate)

    def query(self, expression):
        """Waits until the expression has a result."""
        def result():
            self.assertIsNone(self.process.poll(), "Prometheus has ended")
            try:
                status, _, body = request(self.address, "GET",
                                          "/api/v1/query?query=" + quote(expression))
            except ConnectionError:
                return None
            self.assertIn(status, (200, 503), body)
            return status == 200 and json.loads(body)["data"]["result"]

        return wait_until(result, expression)

    def test_promtool_accepts_the_page(self):
        subprocess.run(["promtool", "check", "metrics"], input=metrics_page(self.server).encode(),
                       check=True, timeout=TIMEOUT)

    def test_lag_arrives_with_the_name_of_its_group(self):
        [lag] = self.query("varve_group_lag_records")
        self.assertEqual((lag["metric"]["group"], lag["value"][1]), (GROUP, "2"))

    def test_every_query_of_the_dashboard_has_data(self):
        dashboard = json.loads((REFERENCE / "grafana-broker.json").read_text())
        for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
            expression = (target["expr"].replace("$__rate_interval", "5m")
                          .replace("$instance", ".*").replace("$topic", ".*"))
            if "varve_tier_" not in expression and "varve_cluster_" not in expression:
                self.assertTrue(self.query(expression))


if __name__ == "__main__":
    unittest.main()
