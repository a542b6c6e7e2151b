"""A mock OTLP collector, a scraper and clients, all on loopback."""

import base64
import http.client
import http.server
import json
import os
import re
import subprocess
import threading
from pathlib import Path

from varve_server import TIMEOUT, wait_until

REFERENCE = Path(__file__).resolve().parents[2] / "docs/reference"
TRACE = "7c1e5b0a9d3f42e8b6a4c2d0f1e39a57"
PARENT = "3d9a41c7e5b20f68"

os.environ["no_proxy"] = "*"  # the server must reach the collector directly


def traceparent(trace=TRACE, flags="01"):
    return f"00-{trace}-{PARENT}-{flags}"


def kcat(server, *arguments, text=""):
    return subprocess.run(["kcat", "-b", server.address, *arguments], input=text, text=True,
                          stdout=subprocess.PIPE, timeout=TIMEOUT, check=True).stdout


def request(address, method, path, body=None, headers=None, login=None):
    """Returns the status, the headers and the body."""
    headers = {"Content-Type": "application/json", **(headers or {})}
    if login:
        headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()
    finally:
        connection.close()


def metrics_page(server):
    status, _, page = request(server.addresses["http"], "GET", "/metrics")
    assert status == 200, page
    return page


def scrape(server):
    """Maps each series, as it is written, to its value."""
    samples = [line.rsplit(" ", 1) for line in metrics_page(server).splitlines() if line[0] != "#"]
    values = {series: float(value) for series, value in samples}
    assert len(values) == len(samples), "a series is repeated"
    return values


def metric_names(text):
    return {re.sub("_(bucket|sum|count)$", "", name) for name in re.findall(r"varve_\w+", text)}


def attributes(owner):
    return {one["key"]: one["value"] for one in owner["attributes"]}


class Collector(http.server.ThreadingHTTPServer):
    """Returns `replies`, pairs of status and body, and then 200. A status of None never replies."""

    def __init__(self, replies=()):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.replies = list(replies)
        self.requests = []  # path, headers, JSON, status
        self.closing = threading.Event()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.closing.set()
        self.shutdown()
        self.server_close()

    def spans(self):
        return [span for _, _, body, status in list(self.requests) if status == 200
                for span in body["resourceSpans"][0]["scopeSpans"][0]["spans"]]

    def span(self, name):
        """Waits for a span of that name."""
        return wait_until(lambda: [one for one in self.spans() if one["name"] == name], name)[0]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, reply = self.server.replies.pop(0) if self.server.replies else (200, "{}")
        self.server.requests.append((self.path, self.headers, body, status))
        if status is None:
            self.server.closing.wait()
            self.close_connection = True
            return
        self.send_response(status)
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply.encode())

    def log_message(self, *_):
        pass
