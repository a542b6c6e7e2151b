"""A log, a broker and a cluster lose nothing that they have acknowledged when their power is cut.

$CUTS is the number of cuts of each. $SEED selects the records, the nodes and the delays.
"""

import os
import random
import shutil
import sys
import tempfile
import time
import unittest
from pathlib import Path

import witnesses
from loop_disk import LoopDisk
from plain_log import SEGMENT_BYTES, PlainLog
from varve_cluster import FAST_ELECTIONS, Cluster, Node
from varve_server import TIMEOUT, wait_until

CUTS = int(os.environ.get("CUTS", 50))
SEED = int(os.environ.get("SEED", 1))


class PowerCuts(unittest.TestCase):
    def setUp(self):
        self.chance = random.Random(SEED)
        self.disks = {}
        self.clients = []
        self.reused_at_cuts = 0

    def test_broker(self):
        self.endure([Node()])

    def test_broker_with_fast_commit(self):
        self.endure([Node()], witnesses.large_writers, fast_commit=True)

    def test_cluster(self):
        self.endure(Cluster(3, FAST_ELECTIONS).nodes)

    def test_broker_on_reused_files(self):
        self.endure_reuse([Node()])

    def test_cluster_on_reused_files(self):
        self.endure_reuse(Cluster(3, FAST_ELECTIONS).nodes)

    def endure_reuse(self, nodes):
        for node in nodes:
            node.settings["disk.reuse_segments"] = "true"
        self.endure(nodes, witnesses.trimmed_writers)
        print(f"{self.reused_at_cuts} active segments were reused files at a cut")
        self.assertGreater(self.reused_at_cuts, 0)

    def endure(self, nodes, make_clients=witnesses.mixed_clients, fast_commit=False):
        for node in nodes:
            self.install(node, fast_commit)
        began = time.monotonic()
        try:
            self.start(nodes)
            address = ",".join(node.address for node in nodes)
            self.start_clients(make_clients(address, len(nodes), SEED))
            self.cut_repeatedly(nodes)
            self.check_clients()
        except BaseException:
            for node in nodes:
                lines = (node.history + node.log()).splitlines()[-int(os.getenv("LOG_LINES", 40)):]
                print(f"--- SEED={SEED}, node {node.address}", *lines, sep="\n", file=sys.stderr)
            raise
        counts = ", ".join(f"{one.promises} {type(one).__name__.lower()}" for one in self.clients)
        print(f"SEED={SEED}: {CUTS} cuts in {time.monotonic() - began:.0f} s kept {counts}")

    def install(self, node, fast_commit):
        self.addCleanup(node.close)
        disk = self.disks[node] = LoopDisk(node.root, fast_commit=fast_commit)
        self.addCleanup(disk.unmount)
        disk.mount()
        node.directory = disk.path / "data"
        self.addCleanup(lambda: node.process and node.kill())

    def start(self, nodes):
        for node in nodes:
            node.launch()
        for node in nodes:
            self.assertTrue(node.wait_ready(), "a node did not start")

    def start_clients(self, clients):
        self.clients = clients
        for client in self.clients:
            self.addCleanup(setattr, client, "stopping", True)
            client.start()

    def wait_for_progress(self, clients):
        for client, before in [(one, one.progress()) for one in clients]:
            wait_until(lambda: client.progress() > before, f"more {type(client).__name__}")

    def cut_repeatedly(self, nodes):
        proven = attempts = 0
        while proven < CUTS:
            # librdkafka takes seconds to find a coordinator again, so some cuts do not wait for it.
            self.wait_for_progress(self.clients[:1] if attempts % 3 else self.clients)
            time.sleep(self.chance.uniform(0, 0.3))
            count = len(nodes) if self.chance.random() < 0.7 else self.chance.randint(1, len(nodes))
            victims = self.chance.sample(nodes, count)
            # Another program's sync(2) can save a canary. Such a cut does not count.
            proven += self.cut(victims)
            attempts += 1
            self.assertLessEqual(attempts - proven, 2, "the cuts do not drop unsynced data")
            if self.chance.random() < 0.2:  # once more, during the recovery
                for node in victims:
                    node.launch()
                time.sleep(self.chance.uniform(0.02, 0.3))
                self.cut(victims)
            self.start(victims)
        self.wait_for_progress(self.clients)

    def cut(self, nodes):
        """Returns whether every disk has lost its canary."""
        # The processes go first: none may acknowledge anything once its disk has stopped.
        for node in nodes:
            node.process.kill()
        for node in nodes:
            chance = random.Random(self.chance.random())  # the number of files varies
            if chance.random() < 0.3:
                node.process.wait()
                self.disks[node].write_back_some(chance)
            self.reused_at_cuts += self.disks[node].count_reused()
            self.disks[node].cut()
        for node in nodes:
            node.kill()
            self.check_log(node)
            self.disks[node].unmount()
        return all([self.disks[node].mount() for node in nodes])

    def check_log(self, node):
        """Other replicas would repair a loss, and hide it from the clients."""
        self.assertEqual(node.events("replica_damaged") + node.events("partition_offline"), [])

    def check_clients(self):
        for client in self.clients:
            client.stopping = True
        for client in self.clients:
            client.join(TIMEOUT)
            self.assertFalse(client.is_alive(), f"{type(client).__name__} did not finish")
            client.progress()
        for client in self.clients:
            client.check()
        for node in self.disks:
            self.check_log(node)


class PlainLogCuts(unittest.TestCase):
    """A broker's partitions get no zeros in their next segment, but a plain log does."""

    CUTS_PER_LOG = 4

    def setUp(self):
        self.chance = random.Random(SEED)
        self.with_zeros = self.in_zeros = 0

    def test_zeros_on_ext4(self):
        self.endure()

    def test_zeros_with_fast_commit(self):
        self.endure(fast_commit=True)

    def test_zeros_on_xfs(self):
        self.endure(xfs=True)

    def endure(self, **file_system):
        disk = LoopDisk(Path(self.enterContext(tempfile.TemporaryDirectory())), **file_system)
        self.addCleanup(disk.unmount)
        disk.mount()
        proven = attempts = 0
        while proven < CUTS:
            if attempts % self.CUTS_PER_LOG == 0:
                log = PlainLog(disk.path / f"log-{attempts}")
                self.addCleanup(log.kill)
            proven += self.write_and_cut(log, disk)
            attempts += 1
            self.assertLessEqual(attempts - proven, 2, "the cuts do not drop unsynced data")
            log.check()
            if attempts % self.CUTS_PER_LOG == 0:
                shutil.rmtree(log.directory)
        print(f"SEED={SEED}: of {attempts} cuts, {self.with_zeros} met zeros in the spare, "
              f"and {self.in_zeros} a log that had rolled into zeros")
        self.assertGreater(self.with_zeros, 0)
        self.assertGreater(self.in_zeros, 0)

    def write_and_cut(self, log, disk):
        """Returns whether the disk has lost its canary."""
        size = self.chance.choice([2000, 8000, 24_000])

        def line():
            return self.chance.randbytes(self.chance.randint(size // 4, size)).hex().encode()

        log.start()
        log.append(line())
        segments = log.count_segments()
        # Too little to fill a segment, so the log rolls only to reach its zeros.
        left = self.chance.randint(1 << 20, SEGMENT_BYTES // 3)
        ends_at_roll = self.chance.random() < 0.3  # its first sync must commit the zeros' blocks
        while left > 0 and not (ends_at_roll and log.count_segments() > segments):
            log.append(line())
            left -= len(log.lines[-1])
        self.with_zeros += log.has_zeros()
        self.in_zeros += log.count_segments() > segments
        if self.chance.random() < 0.5:
            log.send(line())
        # The writer still runs, so that the cut can interrupt its zeros. No later answer counts.
        disk.cut()
        log.kill()
        disk.unmount()
        return disk.mount()


if __name__ == "__main__":
    unittest.main()
