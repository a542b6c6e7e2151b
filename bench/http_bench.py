#!/usr/bin/env python3
"""Measures the server's CPU time for each record over HTTP and JSON, beside Redis and Kafka's
protocol. Every write is durable."""

import contextlib
import json
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator

from support import script
from support.script import QUICK, Metrics
from support.served import broker, require

# JSON, so it needs escapes.
VALUE = json.dumps({"user": 4711, "path": "/api/cart", "status": 200, "agent": "Mozilla/5.0"},
                   separators=(",", ":")).ljust(100, "x")
STORED_BATCH = 100
# The records of one request, and the number of requests.
SHAPES = {"read": (1000, 100), "read_one": (1, 3000), "write": (200, 200), "post_batch": (500, 200)}


class Line:
    """A connection whose replies are read as lines and as counted bytes."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb", 1 << 18)

    def http(self, method: str, path: str, body: str = "") -> bytes:
        self.socket.sendall(f"{method} /v1/topics/t/{path} HTTP/1.1\r\nHost: localhost\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        head = b"".join(iter(lambda: self.input.readline().removesuffix(b"\r\n"), b""))
        require(head.startswith(b"HTTP/1.1 200"), f"{method} {path} failed")
        return bytes(self.input.read(int(re.findall(rb"Content-Length: (\d+)", head)[0])))

    def redis(self, command: str, times: int = 1) -> int:
        """Sends the command that often at once. Returns the number of strings in the replies."""
        words = command.split()
        request = f"*{len(words)}\r\n" + "".join(f"${len(one)}\r\n{one}\r\n" for one in words)
        self.socket.sendall(request.encode() * times)
        strings = 0
        while times > 0:
            line = self.input.readline()
            require(line[:1] in (b"*", b"$"), f"Redis answered {line!r}")
            if line.startswith(b"*"):
                times += int(line[1:]) - 1
            else:
                self.input.read(int(line[1:]) + 2)
                times, strings = times - 1, strings + 1
        return strings


@contextlib.contextmanager
def redis() -> Iterator[tuple[Line, int]]:
    """Yields a connection and the process id."""
    # Debian's redis-server is a link to this program, in a package that also starts a service.
    program = shutil.which("redis-check-rdb")
    if program is None:
        raise script.Skipped("it needs redis-tools")
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
               "--appendonly", "yes", "--appendfsync", "always",
               "--auto-aof-rewrite-percentage", "0"]
    with script.folder() as root, subprocess.Popen(command, executable=program, cwd=root,
                                                   stdout=subprocess.PIPE) as server:
        try:
            require(any(b"Ready to accept" in line for line in server.stdout or ()),
                    "Redis did not start")
            yield Line(port), server.pid
        finally:
            server.kill()


def timed(pid: int, records: int, requests: int, request: Callable[[int], int]) -> Metrics:
    """`request` gets the offset of its first record, and returns the number of records."""
    clock = ~pid << 3 | 2  # as clock_getcpuclockid()
    request(0)
    begin = time.clock_gettime_ns(clock)
    done = sum(map(request, range(0, records * requests, records)))
    taken = time.clock_gettime_ns(clock) - begin
    require(done == records * requests, "records are missing")
    return {"cpu_ns": taken / done}


def measure_redis(row: str, records: int, requests: int) -> Metrics:
    with redis() as (line, pid):
        if row == "write":
            return timed(pid, records, requests,
                         lambda _: line.redis(f"XADD t * value {VALUE}", records))
        for _ in range(records * requests // STORED_BATCH):
            line.redis(f"XADD t 1-* value {VALUE}", STORED_BATCH)
        return timed(pid, records, requests,
                     lambda offset: line.redis(f"XRANGE t 1-{offset} + COUNT {records}") // 3)


def measure_varve(row: str, who: str, records: int, requests: int) -> Metrics:
    with broker() as client:
        http, lines = Line(client.ports["http"]), Line(client.ports["json-tcp"])
        body = json.dumps([{"value": VALUE}] * records)
        message = {"action": "write", "topic": "t", "message": VALUE, "level": "info"}
        messages = f"{json.dumps(message)}\n".encode() * records
        if row.startswith("read"):
            for _ in range(records * requests // STORED_BATCH):
                client.post("/t/records", [{"value": VALUE}] * STORED_BATCH)
        else:
            http.http("POST", "records", body)
        batch = bytes(next(client.fetch("t")))

        def read(offset: int) -> int:
            page = http.http("GET", f"partitions/0/records?from={offset}&max={records}")
            return page.count(b'{"offset":')

        def write(_: int) -> int:
            lines.socket.sendall(messages)
            return sum(b'"ok"' in lines.input.readline() for _ in range(records))

        def post(_: int) -> int:
            return http.http("POST", "records", body).count(b'"offset":')

        def produce(_: int) -> int:
            client.produce("t", batch, acks=-1)
            return records

        works: dict[str, Callable[[int], int]]
        works = {"read": read, "read_one": read, "write": write, "post_batch": post}
        request = produce if who == "kafka" else works[row]
        return timed(client.server_pid, records, requests, request)


def measure(row: str, who: str) -> Metrics:
    records, requests = SHAPES[row]
    requests //= 5 if QUICK else 1
    if who == "redis":
        return measure_redis(row, records, requests)
    return measure_varve(row, who, records, requests)


if __name__ == "__main__":
    script.main(measure)
