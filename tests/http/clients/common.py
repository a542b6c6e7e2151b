"""Clients of the HTTP and JSON listeners. Every JSON response is checked against openapi.json."""

import base64
import http.client
import json
import re
import socket
import unittest
from pathlib import Path

import jsonschema
from varve_server import TIMEOUT, Server

ROOT = Path(__file__).resolve().parents[3]
OPENAPI = json.loads((ROOT / "src/http/openapi.json").read_text())
LISTENERS = {"http.listen": "127.0.0.1:0", "json_tcp.listen": "127.0.0.1:0"}


def check_response(method, path, status, body):
    response = OPENAPI["components"]["responses"]["Error"]
    if status < 400:
        [operation] = [item[method.lower()] for pattern, item in OPENAPI["paths"].items()
                       if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", pattern), path.split("?")[0])]
        response = operation["responses"][str(status)]
    schema = response["content"]["application/json"]["schema"]
    jsonschema.Draft202012Validator({**schema, "components": OPENAPI["components"]}).validate(body)


def basic(user, password=None):
    pair = f"{user}:{password or user + ' secret'}"
    return {"Authorization": "Basic " + base64.b64encode(pair.encode()).decode()}


def lines(items):
    return "".join(json.dumps(item) + "\n" for item in items).encode()


class Events:
    """Reads a stream of server-sent events as a browser does."""

    def __init__(self, response):
        self.response = response
        self.last_id = None

    def block(self):
        fields = {}
        while (line := self.response.readline()) != b"\n":
            if not line:
                raise EOFError
            name, _, value = line.decode().rstrip("\n").partition(": ")
            fields[name] = value
        self.last_id = fields.get("id", self.last_id)
        return fields

    def next(self):
        while "data" not in (fields := self.block()):
            pass
        data = json.loads(fields["data"])
        assert ("error" in data) == (fields.get("event") == "failure")
        return data

    def values(self, count):
        return [self.next()["value"] for _ in range(count)]


class GatewayTest(unittest.TestCase):
    tls = None  # an ssl.SSLContext
    headers = {}  # of every request

    def serve(self, settings=None):
        self.server = self.enterContext(Server({**LISTENERS, **(settings or {})}))

    def connect(self, listener="http", receive_buffer=None):
        host, port = self.server.addresses[listener].split(":")
        plain = self.enterContext(socket.socket())
        plain.settimeout(TIMEOUT)
        if receive_buffer:
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        plain.connect((host, int(port)))
        if self.tls:
            return self.enterContext(self.tls.wrap_socket(plain, server_hostname=host))
        return plain

    def open(self, method, path, body=None, headers=None, receive_buffer=None):
        connection = http.client.HTTPConnection(self.server.addresses["http"])
        connection.sock = self.connect(receive_buffer=receive_buffer)
        if isinstance(body, (dict, list)):
            body = json.dumps(body).encode()
        connection.request(method, path, body, {**self.headers, **(headers or {})})
        return self.enterContext(connection.getresponse())

    def call(self, method, path, body=None, headers=None, status=200):
        response = self.open(method, path, body, headers)
        content = response.read()
        self.assertEqual(response.status, status, content[:500])
        if response.getheader("Content-Type") != "application/json":
            return content
        check_response(method, path, status, reply := json.loads(content))
        return reply

    def refused(self, status, code, *request, field=None):
        error = self.call(*request, status=status)["error"]
        self.assertEqual(error["code"], code, error)
        if field:
            self.assertEqual(error["field"], field, error)
        return error["message"]

    def create(self, name, partitions=1, config=None):
        self.call("POST", "/v1/topics", {"name": name, "partitions": partitions, "config": config},
                  status=201)

    def produce(self, topic, values, partition=0):
        return self.call("POST", f"/v1/topics/{topic}/records?partition={partition}",
                         lines({"value": value} for value in values))["records"]

    def page(self, topic, query="", partition=0):
        return self.call("GET", f"/v1/topics/{topic}/partitions/{partition}/records?{query}")

    def values(self, topic, query="", partition=0):
        return [record["value"] for record in self.page(topic, query, partition)["records"]]

    def tail(self, path, headers=None, receive_buffer=None):
        response = self.open("GET", "/v1/topics/" + path, None, headers, receive_buffer)
        self.assertEqual((response.status, response.getheader("Content-Type")),
                         (200, "text/event-stream"))
        events = Events(response)
        events.block()
        return events

    def raw(self, data, listener="http"):
        """Sends bytes, closes that direction, and returns all that the server sends."""
        connection = self.connect(listener)
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as replies:
            return replies.read()

    def talk(self, *requests):
        """Sends requests to the JSON listener. Returns the replies until it closes."""
        connection = self.connect("json-tcp")
        connection.sendall(lines(requests))
        with connection.makefile("rb") as replies:
            return [json.loads(line) for _ in requests if (line := replies.readline())]

    def usage(self):
        """The server's threads, and its anonymous memory in MiB.

        The log's own pools are not counted: they grow when the disk is slow, up to fixed limits.
        """
        process = Path(f"/proc/{self.server.process.pid}")
        names = [path.read_text().strip() for path in process.glob("task/*/comm")]
        threads = sum(name not in ("varve-ahead", "varve-record") for name in names)
        memory = int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])
        return threads, memory / 1024

    def uses_sanitizer(self):
        """Sanitizers multiply the memory of a process."""
        return b"san_init" in Path(f"/proc/{self.server.process.pid}/exe").read_bytes()
