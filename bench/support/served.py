"""Starts `varve serve` on loopback, and talks to its listeners."""

import contextlib
import http.client
import json
import os
import socket
import struct
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support import script


def require(fine: bool, what: str) -> None:
    if not fine:
        raise SystemExit(what)


class Client:
    """Speaks just enough of each protocol. A fetch neither checks nor parses its records."""

    def __init__(self, ports: dict[str, int], server_pid: int = 0) -> None:
        self.ports, self.server_pid = ports, server_pid
        self.http = http.client.HTTPConnection("127.0.0.1", ports["http"])
        self.kafka = socket.create_connection(("127.0.0.1", ports["kafka"]))
        self.kafka.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.lines = socket.create_connection(("127.0.0.1", ports["json-tcp"])).makefile("rw")
        self.buffer = memoryview(bytearray(2 << 20))

    def post(self, path: str, body: object) -> Any:
        self.http.request("POST", "/v1/topics" + path, json.dumps(body).encode())
        response = self.http.getresponse()
        reply = json.load(response)
        require(response.status < 300, f"{path}: {reply.get('error')}")
        return reply

    def call(self, key: int, version: int, head: bytes, topic: str, tail: bytes) -> memoryview:
        """Sends a Kafka request for partition 0. Returns what follows the partition's error."""
        name = struct.pack(f">ih{len(topic)}sii", 1, len(topic), topic.encode(), 1, 0)
        frame = struct.pack(">hhih", key, version, 0, 0) + head + name + tail
        self.kafka.sendall(struct.pack(">i", len(frame)) + frame)
        size = int.from_bytes(self.kafka.recv(4, socket.MSG_WAITALL))
        self.kafka.recv_into(self.buffer, size, socket.MSG_WAITALL)
        error = bytes(self.buffer[:100]).index(name) + len(name)
        require(size > 0 and not any(self.buffer[error:error + 2]), f"request {key} failed")
        return self.buffer[error + 2:size]

    def produce(self, topic: str, batch: bytes, acks: int = 1) -> None:
        sized = struct.pack(">iq", len(batch), 0) + batch[8:]
        self.call(0, 3, struct.pack(">hhi", -1, acks, 30_000), topic, sized)

    def fetch(self, topic: str) -> Iterator[memoryview]:
        """Yields each batch of the topic. It is valid until the next."""
        offset, end = 0, 1
        while offset < end:
            reply = self.call(1, 4, struct.pack(">iiiib", -1, 0, 1, 1 << 20, 0), topic,
                              struct.pack(">qi", offset, 1 << 20))
            end, at = int.from_bytes(reply[:8]), 24
            while at < len(reply):
                base, size, last = struct.unpack_from(">qi11xi", reply, at)
                yield reply[at:at + 12 + size]
                offset, at = base + last + 1, at + 12 + size

    def search(self, topic: str, query: dict[str, Any]) -> int:
        count, cursor = 0, None
        while True:
            reply = self.post(f"/{topic}/search", {**query, "cursor": cursor})
            count += len(reply["records"])
            if not (cursor := reply["cursor"]):
                return count

    def read_range(self, topic: str, begin: int, end: int) -> int:
        request, count = {"action": "read", "topic": topic, "start_ts": begin, "end_ts": end}, 0
        while True:
            print(json.dumps(request), file=self.lines, flush=True)
            reply = json.loads(self.lines.readline())
            count += len(reply["messages"])
            if not reply["cursor"]:
                return count
            request["cursor"] = reply["cursor"]


@contextlib.contextmanager
def broker() -> Iterator[Client]:
    with script.folder() as root:
        command = [os.environ["VARVE_BENCH_COMMAND"], "serve", f"{root}/data", "--log-format=json"]
        command += [f"--{name}=127.0.0.1:0" for name in ("kafka", "http", "json-tcp")]
        environment = {k: v for k, v in os.environ.items() if not k.startswith("VARVE_")}
        log = Path(root, "log")
        with log.open("w") as out, subprocess.Popen(command, env=environment, stderr=out) as server:
            try:
                while '"ready"' not in (text := log.read_text()):
                    require(server.poll() is None, "the server did not start: " + text)
                    time.sleep(0.01)
                events = [json.loads(line) for line in text.splitlines() if '"listening"' in line]
                ports = {one["listener"]: int(one["address"].split(":")[1]) for one in events}
                yield Client(ports, server.pid)
            finally:
                server.kill()
