"""Runs several `varve serve` processes as one cluster, on loopback.

    with Cluster(3) as cluster:
        produce(cluster.bootstrap)
        cluster.nodes[0].kill()

The command is $VARVE. If the block or a test in it fails, the ends of the nodes' logs are printed.

As a program, it runs its arguments with the addresses of three nodes in $VARVE_BROKER.
"""

import atexit
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from contextlib import ExitStack
from pathlib import Path

from varve_server import TIMEOUT, Server, wait_until

FAST_ELECTIONS = {"cluster.election_timeout": "400ms", "cluster.heartbeat_interval": "40ms"}

_reservations = ExitStack()
atexit.register(_reservations.close)


def reserve(port):
    """Whether the port is unused and now reserved against other tests, until this process ends."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0varve-test-port-{port}")
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
    except OSError:
        reservation.close()
        return False
    _reservations.enter_context(reservation)
    return True


def free_address(count=1):
    """The first of `count` ports. They are below those of outgoing connections, so they stay free
    during a restart."""
    ranges = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text()
    end = max(int(ranges.split()[0]), 20_000)
    while True:
        first = random.SystemRandom().randrange(10_000, end - count)
        if all(map(reserve, range(first, first + count))):
            return f"127.0.0.1:{first}"


def varve(*arguments, check=True, text=None):
    result = subprocess.run([os.environ["VARVE"], *map(str, arguments)], input=text, text=True,
                            capture_output=True, timeout=2 * TIMEOUT)
    if check and result.returncode != 0:
        raise AssertionError(f"varve {arguments} failed:\n{result.stderr}")
    return result


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


def count_failed_tests():
    """enterContext() does not pass a failure to __exit__(), and unittest has no public way to get
    the result of the current run."""
    return sum(len(result.failures) + len(result.errors) for result in unittest.signals._results)


class Node(Server):
    """`peer` is the address by which the other nodes know it."""

    def __init__(self, settings=None):
        super().__init__(settings)
        self.addresses = {"kafka": free_address()}
        self.listen = self.peer = free_address()
        self.history = ""  # the logs of earlier runs

    def configure(self, *flags):
        self.arguments = ["--cluster", self.listen, "--cluster-advertise", self.peer, *flags]
        return self

    def launch(self):
        if self._log.exists():
            self.history += self.log()
        super().launch()

    def wipe(self):
        for entry in self.directory.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


class Cluster:
    """`prepare(node)` is called before a node is configured and started for the first time."""

    def __init__(self, size=3, settings=None, prepare=lambda node: None, admin_flags=()):
        self.settings = settings
        self.prepare = prepare
        self.admin_flags = list(admin_flags)
        self.nodes = []
        for _ in range(size):
            self.make_node()
        for node in self.nodes:
            node.configure("--peers", ",".join(one.peer for one in self.nodes))

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.nodes)

    def running(self):
        return [node for node in self.nodes if node.process]

    def make_node(self):
        self.nodes.append(Node(self.settings))
        self.prepare(self.nodes[-1])
        return self.nodes[-1]

    def start(self):
        stopped = [node for node in self.nodes if not node.process]
        for node in stopped:
            node.launch()
        for node in stopped:
            if not node.wait_ready():
                raise RuntimeError("varve serve did not start:\n" + node.log())

    def restart(self, while_stopped):
        """Kills all nodes, calls `while_stopped(node)` for each, and starts them again."""
        self.kill(while_stopped)
        self.start()
        self.wait_healthy()

    def kill(self, then):
        for node in self.running():
            node.kill()
        for node in self.nodes:
            then(node)

    def add_node(self):
        seed = self.running()[0].peer
        return self.make_node().configure("--join", seed).start()

    def admin(self, group, command, *arguments, check=True):
        """Runs `varve GROUP COMMAND` against the running nodes."""
        addresses = ",".join(node.listen for node in self.running())
        return varve(group, command, addresses, *arguments, *self.admin_flags, check=check)

    def id_of(self, node):
        rows = json_lines(self.admin("node", "list", "--json").stdout)
        return next(row["node"] for row in rows if row["address"] == node.peer)

    def partitions(self, *arguments):
        return json_lines(self.admin("partition", "list", "--json", *arguments).stdout)

    def wait_healthy(self):
        """Until every log, the cluster's own too, has a leader and all its replicas in sync."""
        def is_healthy():
            time.sleep(0.2)
            result = self.admin("partition", "list", "--json", "--internal", check=False)
            self.last_seen = result.stderr + result.stdout
            return result.returncode == 0 and all(
                row["leader"] is not None and not row["adding"] and not row["removing"]
                and sorted(row["in_sync"]) == sorted(row["replicas"])
                for row in json_lines(result.stdout))

        try:
            # Reports can be a few seconds older than a fault.
            wait_until(lambda: all(is_healthy() for _ in range(3)), "a healthy cluster")
        except TimeoutError as error:
            raise TimeoutError(f"{error}:\n{self.last_seen}") from None

    def close(self, failed=False):
        for node in self.running():
            node.process.send_signal(signal.SIGCONT)
            node.process.kill()
            node.process.wait()
            node.process = None
        for node in self.nodes:
            if failed and node._log.exists():
                lines = (node.history + node.log()).splitlines()[-int(os.getenv("LOG_LINES", 40)):]
                print(f"--- node {node.peer}", *lines, sep="\n", file=sys.stderr)
            node.close()

    def __enter__(self):
        self._failed_before = count_failed_tests()
        try:
            self.start()
        except BaseException:
            self.close(failed=True)
            raise
        return self

    def __exit__(self, kind, *_):
        self.close(failed=kind is not None or count_failed_tests() > self._failed_before)


if __name__ == "__main__":
    with Cluster(3) as running:
        subprocess.run(sys.argv[1:], env={**os.environ, "VARVE_BROKER": running.bootstrap},
                       check=True)
