"""Faults lose, duplicate and expose nothing while real Kafka clients run.

$FAULTS is the number of faults and $SEED selects them; $KINDS restricts them, as in "kill,pause".
The kinds are shuffled in rounds, so each occurs equally often. $LOG_LINES is how much of each
node's log a failure prints.
"""

import os
import random
import signal
import time
import unittest

import disks
from losses import Losses
from network import Network
from varve_cluster import FAST_ELECTIONS, Cluster
from workload import PARTITIONS, Workload

KINDS = ["kill", "pause", "partition", "full_disk", "wipe", "reassign", "restart", "late_calls",
         "truncate", "lost_folder", "bad_manifest", "old_copy", "restore_all"]


class Faults(Losses):
    """Each kind begins a fault, lets the clients meet it, and ends it."""

    def __init__(self, cluster, network, workload, chance):
        self.cluster, self.network, self.workload, self.chance = cluster, network, workload, chance

    def endure(self):
        time.sleep(self.chance.uniform(0.1, 2))

    def kill(self, node):
        everyone = self.chance.random() < 0.2
        for one in self.cluster.nodes if everyone else [node]:
            one.kill()
        if not everyone:
            self.workload.wait_for_progress()
        self.cluster.start()

    def restart(self, node):
        node.stop()
        self.endure()
        node.start()

    def pause(self, node):
        node.process.send_signal(signal.SIGSTOP)
        self.endure()
        node.process.send_signal(signal.SIGCONT)

    def partition(self, node):
        """Clients still reach the node, which may believe that it leads."""
        others = [one for one in self.cluster.nodes if one is not node]
        cut_off = self.chance.sample(others, self.chance.choice([1, len(others), len(others)]))
        self.network.cut(node, cut_off, both_ways=self.chance.random() < 0.7)
        self.endure()
        self.endure()
        self.network.heal()

    def late_calls(self, node):
        self.network.chance = random.Random(self.chance.random())
        self.reassign(node)
        for _ in range(5):
            self.workload.wait_for_progress()
        self.network.chance = None
        assert self.network.late_calls
        while self.network.late_calls:
            self.network.late_calls.pop().join()

    def full_disk(self, node):
        with disks.full(node) as fill:
            for _ in range(3):
                fill()
                self.endure()
            self.workload.wait_for_progress()

    def wipe(self, node):
        self.cluster.wait_healthy()
        node.kill()
        node.wipe()
        self.endure()
        node.start()

    def reassign(self, node):
        ids = [self.cluster.id_of(one) for one in self.cluster.nodes]
        for topic in ("source", "target", "state"):
            index = self.chance.randrange(1 if topic == "state" else PARTITIONS)
            replicas = ",".join(map(str, self.chance.sample(ids, 3)))
            self.cluster.admin("partition", "reassign", topic, index, "--to", replicas)
        if self.chance.random() < 0.5:
            time.sleep(self.chance.uniform(0, 0.5))
            node.kill()
            node.start()


class SeededFaults(unittest.TestCase):
    owns_mounts = False
    workload_class = Workload

    def schedule(self, chance):
        kinds = os.environ.get("KINDS", ",".join(KINDS)).split(",")
        if not self.owns_mounts and "full_disk" in kinds:
            print("full_disk is left out: this system allows no mount namespace")
            kinds.remove("full_disk")
        count = int(os.environ.get("FAULTS", 2 if "VARVE_TEST_BRIEF" in os.environ else len(kinds)))
        return [kind for _ in range(count) for kind in chance.sample(kinds, len(kinds))][:count]

    def test_clients_keep_their_guarantees(self):
        chance = random.Random(int(os.environ.get("SEED", 1)))
        schedule = self.schedule(chance)
        network = Network()

        def prepare(node):
            network.attach(node)
            if self.owns_mounts:
                disks.mount(node)

        with Cluster(4, FAST_ELECTIONS, prepare) as cluster:
            workload = self.workload_class(cluster)
            try:
                self.inject(schedule, Faults(cluster, network, workload, chance))
                print(f"{len(schedule)} faults: {workload.check(self)}")
            finally:
                workload.close()
                for node in cluster.nodes if self.owns_mounts else []:
                    disks.unmount(node)

    def inject(self, schedule, faults):
        cluster, workload = faults.cluster, faults.workload
        workload.wait_for_progress()
        for number, kind in enumerate(schedule, 1):
            node = faults.chance.choice(cluster.nodes)
            if faults.chance.random() < 0.25:
                workload.abandon_transaction()
            print(f"{time.strftime('%T')} fault {number}: {kind} at {node.peer}", flush=True)
            getattr(faults, kind)(node)
            workload.wait_for_progress()
            cluster.wait_healthy()
            for one in cluster.nodes:
                self.assertIsNone(one.process.poll(), f"{one.peer} ended by itself")
                self.assertEqual(one.events("replica_kept"), [])


if __name__ == "__main__":
    SeededFaults.owns_mounts = disks.enter_mount_namespace()
    unittest.main()
