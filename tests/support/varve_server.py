"""Runs `varve serve` for a test, on a free loopback port and in a temporary directory.

    with Server({"topics.default_partitions": 3}) as server:
        produce(server.address)
        server.kill()
        server.start()  # the same port and the same data

The command is $VARVE. As a program, this file runs a command against such a server, whose address
is in $VARVE_BROKER:

    varve_server.py [KEY=VALUE..] -- COMMAND..
"""

import json
import os
import resource
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TIMEOUT = 120  # seconds; generous, because the machine may be busy

# Tests should not wait for the delays that suit production.
FAST_GROUPS = {"groups.initial_rebalance_delay": "0", "groups.session_timeout_min": "1s"}

# Linux sends the parent-death signal when the starting thread ends, so one thread starts all.
_starter = ThreadPoolExecutor(1)


def start_child(command, **options):
    """Like Popen, but the process is killed when this one ends. After a crash of the test, it would
    otherwise keep the test's output open, and CTest would wait for its timeout."""
    command = ["setpriv", "--pdeathsig", "KILL", *command]
    return _starter.submit(subprocess.Popen, command, **options).result()


def wait_until(condition, what, timeout=TIMEOUT, pause=0.02):
    """Returns the first true result of `condition()`, or raises TimeoutError."""
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout} s for {what}")
        time.sleep(pause)
    return result


class Server:
    """`settings` maps configuration keys to values. `arguments` are more flags."""

    def __init__(self, settings=None, arguments=()):
        self.settings = {**FAST_GROUPS, **(settings or {})}
        self.arguments = list(arguments)
        self.command = None  # instead of $VARVE
        self._temporary = tempfile.TemporaryDirectory(prefix="varve-")
        self.root = Path(self._temporary.name)
        self.directory = self.root / "data"
        self.addresses = {}  # by listener, such as "kafka"
        self.process = None
        self._log = self.root / "server.log"

    @property
    def address(self):
        """The HOST:PORT of the Kafka listener."""
        return self.addresses["kafka"]

    def start(self):
        """Returns once the server is ready. After a restart, the Kafka port is the same."""
        # A client's outgoing connection can hold the old port for a moment.
        attempts = 20 if self.addresses else 1
        for _ in range(attempts):
            if self._try_start():
                return self
            if "in use" not in self.log():
                break
            time.sleep(0.25)
        raise RuntimeError("varve serve did not start:\n" + self.log())

    def _try_start(self):
        self.launch()
        return self.wait_ready()

    def launch(self):
        """Starts the process without waiting for it."""
        command = [self.command or os.environ["VARVE"], "serve", self.directory,
                   "--log-format", "json", "--kafka", self.addresses.get("kafka", "127.0.0.1:0"),
                   *self.arguments]
        for key, value in self.settings.items():
            command += ["--set", f"{key}={value}"]
        environment = {k: v for k, v in os.environ.items() if not k.startswith("VARVE_")}
        with self._log.open("w") as log:
            self.process = start_child(command, env=environment, stderr=log)

    def wait_ready(self):
        """Returns False if the process ends first."""
        wait_until(lambda: self.events("ready") or self.process.poll() is not None, "the server")
        if self.process.poll() is not None:
            self.process = None
            return False
        self.addresses = {one["listener"]: one["address"] for one in self.events("listening")}
        return True

    def kill(self):
        """Ends the server with SIGKILL. Raises if it had already ended."""
        self._end(signal.SIGKILL, -signal.SIGKILL)

    def stop(self):
        """Ends the server with SIGTERM. Raises unless it exits with status 0."""
        self._end(signal.SIGTERM, 0)

    def limit_file_size(self, size):
        """varve treats this limit, in bytes, as a full disk."""
        resource.prlimit(self.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))

    def _end(self, signal_number, expected):
        process, self.process = self.process, None
        process.send_signal(signal_number)
        try:
            status = process.wait(TIMEOUT)
        finally:
            process.kill()
        if status != expected:
            raise RuntimeError(f"varve serve ended with status {status}:\n{self.log()[-4000:]}")

    def log(self):
        """What the server has logged since its last start."""
        return self._log.read_text(errors="replace")

    def events(self, name):
        """The logged events of that name, as dictionaries."""
        lines = self.log().split("\n")[:-1]
        events = (json.loads(line) for line in lines if line.startswith("{"))
        return [event for event in events if event.get("event") == name]

    def close(self):
        """Stops the server and deletes its data."""
        try:
            if self.process:
                self.stop()
        finally:
            self._temporary.cleanup()

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.close()


def main(arguments):
    split = arguments.index("--")
    with Server(dict(setting.split("=", 1) for setting in arguments[:split])) as server:
        return subprocess.call(arguments[split + 1:],
                               env={**os.environ, "VARVE_BROKER": server.address})


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
