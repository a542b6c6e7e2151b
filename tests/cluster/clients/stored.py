"""What the brokers in ../golden/stored hold, and how to run them.

tests/integration/upgrade/make_golden fills them with the releases, and test_stored.py opens them.
What is written here must never change for a release that has its archives.
"""

import json
import os
import socket
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from common import OVERRIDES
from varve_cluster import FAST_ELECTIONS, Cluster, varve
from varve_server import Server, wait_until

GOLDEN = Path(__file__).resolve().parent.parent / "golden/stored"
HOST = "127.86.0.1"  # a node's address is stored, so it is one that no other test uses
ADMIN_PASSWORD, USER_PASSWORD = "admin-secret", "billing-secret"
JOBS = 16  # those at odd offsets have failed once, and the others are finished


@dataclass
class Stored:
    """`kind` is stopped or killed for a single broker, and cluster or level-1 for three nodes, of
    which the first was stopped and the others were killed."""

    release: str
    kind: str

    @property
    def archive(self):
        return GOLDEN / f"{self.release}-{self.kind}.tar.xz"

    @property
    def is_cluster(self):
        return self.kind in ("cluster", "level-1")

    def has(self, release):
        """Whether it used what that release has added."""
        known = "0.1" if self.kind == "level-1" else self.release
        return list(map(int, known.split("."))) >= list(map(int, release.split(".")))


def orders(partition, begin=0, end=12):
    return [{"key": f"k{n % 5}", "value": f"order {partition}/{n}",
             "timestamp": f"2020-01-01T00:00:{n:02}.000Z",
             "headers": [{"name": "n", "value": str(n)}]} for n in range(begin, end)]


def history(begin=0, end=20):
    """About a segment for every seven records."""
    return [b"%04d" % n + b"." * 1500 for n in range(begin, end)]


def reserve_addresses():
    """Returns a socket that keeps other builds' tests from HOST until it is closed."""
    def attempt():
        lock = socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0varve-test-host-{HOST}")
            return lock
        except OSError:
            return lock.close()

    return wait_until(attempt, f"other tests to leave {HOST}", timeout=600)


class Site:
    """The nodes of `stored`, not started, with their directories and their store in `root`."""

    def __init__(self, stored, root):
        self.root, self.store = root, root / "store"
        settings = {"tier.url": self.store.as_uri(), "tier.interval": "100ms",
                    "auth.admin_password": ADMIN_PASSWORD, "auth.acls": "true"}
        if stored.is_cluster and stored.has("0.2"):
            settings["broker.key_file"] = root / "keys"
        self.cluster = Cluster(3, {**settings, **FAST_ELECTIONS}) if stored.is_cluster else None
        self.nodes = self.cluster.nodes if self.cluster else [Server(settings)]
        peers = [f"{HOST}:{port}" for port in (9741, 9742, 9743)]
        for index, node in enumerate(self.nodes):
            node.directory = root / f"node-{index + 1}"
            node.addresses = {"kafka": f"{HOST}:{9751 + index}"}
            if self.cluster:
                node.listen = node.peer = peers[index]
                node.configure("--peers", ",".join(peers))

    def running(self):
        return [node for node in self.nodes if node.process]

    @property
    def address(self):
        return ",".join(node.address for node in self.running())

    def start(self, nodes=None):
        for node in nodes or self.nodes:
            node.launch()
        for node in nodes or self.nodes:
            assert node.wait_ready(), node.log()

    def varve(self, command, *arguments, **options):
        return varve(*command.split(), "--broker", self.address, *arguments, **options)

    def produce(self, topic, partition, records):
        lines = "".join(json.dumps(record) + "\n" for record in records)
        self.varve("produce", topic, "--partition", partition, "--json", text=lines)

    def local_starts(self, topic):
        """For each running node, the offset of the first segment on its disk."""
        return [min((int(one.stem) for one in node.directory.glob(f"{topic}-0*/0*.log")), default=0)
                for node in self.running()]


@contextmanager
def site_of(stored):
    """All clients log in as the administrator. A failure prints the ends of the logs."""
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256",
             "sasl.username": "admin", "sasl.password": ADMIN_PASSWORD}
    with ExitStack() as stack:
        stack.enter_context(closing(reserve_addresses()))
        stack.enter_context(mock.patch.dict(OVERRIDES, login))
        stack.enter_context(mock.patch.dict(os.environ, VARVE_USER="admin",
                                            VARVE_PASSWORD=ADMIN_PASSWORD))
        site = Site(stored, Path(stack.enter_context(TemporaryDirectory(prefix="varve-"))))
        for node in site.nodes:
            stack.callback(node.close)
        try:
            yield site
        except BaseException as error:
            for node in (node for node in site.nodes if node._log.exists()):
                error.add_note("\n".join([f"--- {node.address}", *node.log().splitlines()[-25:]]))
            raise
