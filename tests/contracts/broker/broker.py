"""The broker and the topic behind a cell. Cells share a broker, and each has a topic of its own."""

import atexit
import contextlib
import http.client
import importlib.util
import itertools
import json
import os
import select
import socket
import subprocess
import tempfile
from pathlib import Path

from varve_server import TIMEOUT, start_child

HERE = Path(__file__).resolve().parent
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("VARVE_")}


def situations_of(table):
    """The module with the rows of that table. The three have the same name."""
    spec = importlib.util.spec_from_file_location(table, HERE.parent / table / "situations.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class Broker:
    """Runs probe.cpp. A `wrapper` is a command that gets the directory and the probe's command."""

    _shared = None

    def __init__(self, gated=False, wrapper=()):
        self._temporary = tempfile.TemporaryDirectory(prefix="varve-")
        self.root = Path(self._temporary.name)
        self.directory = self.root / "data"
        self.gate = self.root / "gate"
        self._command = [*wrapper, *([self.root] if wrapper else []), os.environ["PROBE"],
                         self.directory, *([self.gate] if gated else [])]
        self.start()

    @classmethod
    def shared(cls):
        if not cls._shared:
            cls._shared = cls()
            atexit.register(cls._shared.end)
        return cls._shared

    @classmethod
    def private(cls, case, **how):
        broker = cls(**how)
        case.addCleanup(broker.end)
        return broker

    def start(self):
        self.process = start_child(self._command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   text=True)
        self.kafka, self.http, self.json_tcp, self.grpc = self._answer().split()
        self.addresses = {"grpc": self.grpc}

    @contextlib.contextmanager
    def stopped(self):
        """The broker is closed meanwhile. Its process, its Consumer and its ports stay."""
        addresses = self.kafka, self.http, self.json_tcp, self.grpc
        self.do("close")
        with contextlib.ExitStack() as reserved:
            for host, port in (address.split(":") for address in addresses):
                holder = reserved.enter_context(socket.socket())
                holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                holder.bind((host, int(port)))
            yield
            self.do("start", *addresses)

    def kill(self):
        with self.process:
            self.process.kill()

    def end(self):
        self.kill()
        self._temporary.cleanup()

    def _answer(self):
        if not select.select([self.process.stdout], [], [], TIMEOUT)[0]:
            raise TimeoutError("the probe does not answer")
        return self.process.stdout.readline().removesuffix("\n")

    def ask(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        return self._answer()

    def do(self, *words):
        if (answer := self.ask(*words)) != "ok":
            raise RuntimeError(f"{words}: {answer}")

    def command(self, *words):
        return [os.environ["VARVE"], *map(str, words), "--broker", self.kafka]

    def varve(self, *words, text=True, **how):
        return subprocess.run(self.command(*words), capture_output=True, text=text, check=False,
                              timeout=TIMEOUT, env=ENVIRONMENT, **how)

    def connect(self):
        return http.client.HTTPConnection(self.http, timeout=TIMEOUT)

    def request(self, method, path, body=None):
        """Returns the response, with its JSON as `reply`. A `body` of bytes is sent as it is."""
        connection = self.connect()
        try:
            content = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, path, content, {"Content-Type": "application/json"})
            response = connection.getresponse()
            response.reply = json.loads(response.read() or "null")
            return response
        finally:
            connection.close()

    def call(self, method, path, body=None):
        response = self.request(method, path, body)
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.reply}")
        return response.reply


class Topic:
    _numbers = itertools.count()

    def __init__(self, broker, config=None):
        self.broker = broker
        self.name = f"topic{next(self._numbers)}"
        self.path = f"/v1/topics/{self.name}"
        self._config = config
        self.create()

    def create(self):
        self.broker.call("POST", "/v1/topics", {"name": self.name, "config": self._config})

    def configure(self, config):
        self.broker.call("POST", f"{self.path}/config", {"config": config})

    def append(self, records, query=""):
        """Takes records in the form of JSON."""
        self.broker.call("POST", f"{self.path}/records?{query}", records)

    def partitions(self):
        return self.broker.call("GET", self.path)["partitions"]

    def records(self):
        return [record for one in self.partitions() for record in self.broker.call(
            "GET", f"{self.path}/partitions/{one['partition']}/records?max=1000")["records"]]

    def trim(self, offset):
        self.broker.varve("topic", "trim", self.name, "--before", offset).check_returncode()

    def segments(self):
        return sorted(self.broker.directory.glob(f"{self.name}-0.*/0*.log"))
