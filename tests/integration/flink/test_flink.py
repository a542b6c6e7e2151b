"""Flink copies topics exactly once while it or the brokers are killed."""

import itertools
import sys
import tempfile
import unittest
from collections import Counter
from pathlib import Path

from common import make_producer
from flink import Flink, Job
from varve_cluster import Cluster, count_failed_tests, free_address
from varve_server import TIMEOUT, Server, wait_until

REFUSED_COMMIT = "Unable to commit transaction"  # Flink logs this and goes on


def setUpModule():
    global flink
    flink = Flink(Path(unittest.enterModuleContext(tempfile.TemporaryDirectory())))
    unittest.addModuleCleanup(flink.close)


class OneNode(unittest.TestCase):
    def deploy(self, settings=None):
        server = Server(settings)
        server.addresses = {"kafka": free_address()}
        self.nodes = [self.enterContext(server)]

    def restart_brokers(self):
        self.nodes[0].kill()
        self.nodes[0].start()

    def setUp(self):
        flink.log.write_text("")
        self.failed_before = count_failed_tests()

    def tearDown(self):
        if count_failed_tests() > self.failed_before:
            flink.close()
            lines = [line for line in flink.log.read_text().splitlines()
                     if not line.startswith("\t")]
            print(*lines[-60:], sep="\n", file=sys.stderr)

    def start_job(self, name, **options):
        job = Job(flink, ",".join(node.address for node in self.nodes), name, **options)
        job.call("start")
        self.assertEqual(flink.listening_hosts(), {"127.0.0.1"})
        return job

    def finish(self, job, repeated=()):
        """The job still works, has copied each record once, and leaves no transaction open."""
        job.write()
        job.call("stop")
        self.assertEqual(job.transactions("Ongoing"), set())
        job.wait_for(job.fed)
        self.assertEqual(job.output(), Counter([*job.fed, *repeated]))

    def test_a_job_outlives_its_brokers(self):
        self.deploy()
        jobs = [self.start_job(naming.lower(), naming=naming, interval="500 ms")
                for naming in ("INCREMENTING", "POOLING")]
        for node in itertools.islice(itertools.cycle(self.nodes), 3):
            for job in jobs:
                job.wait_for(job.feed())
            for job in jobs:
                job.feed()
            node.kill()
            node.start()
        for job in jobs:
            self.finish(job)

    def test_a_killed_job_ends_its_transactions_after_a_broker_restart(self):
        """Four jobs share one kill, because Flink is slow to start. Each loses a subtask."""
        self.deploy()
        stateless, pending = self.start_job("stateless"), self.start_job("pending")
        jobs = [stateless, pending, self.start_job("incrementing"),
                self.start_job("pooling", naming="POOLING")]
        states, committed = {}, {}
        for job in jobs:
            committed[job] = job.write()
            states[job] = job.call("checkpoint")
            job.wait_for(committed[job])
            job.write()
        states[stateless] = None
        states[pending] = pending.call("savepoint")  # which leaves its commit to the recovery
        pending.write()

        flink.close()
        self.restart_brokers()
        for job in jobs:
            with self.subTest(job.name):
                self.assertEqual(len(job.transactions("Ongoing")), 4 if job is pending else 2)
                job.call("start", restore=states[job], parallelism=1)
                self.finish(job, repeated=committed[job] if job is stateless else ())
        self.assertEqual(flink.log.read_text().count(REFUSED_COMMIT), 0)

    def test_a_savepoint_is_restored_after_its_ids_were_evicted(self):
        self.deploy({"transactions.ids_max": 20})
        job = self.start_job("sink", timeout_ms=20_000)
        job.write()
        savepoint = job.call("stop")
        wait_until(lambda: len(job.transactions("CompleteCommit")) == 2, "the commits")
        numbers = itertools.count()

        def push_out():
            make_producer(job.bootstrap, transactional_id=f"sink-9-{next(numbers)}",
                          transaction_timeout_ms=2000).init_transactions(TIMEOUT)
            return not job.transactions("CompleteCommit")

        wait_until(push_out, "the eviction", pause=0.5)
        job.call("start", restore=savepoint)
        self.finish(job)
        self.assertIn(REFUSED_COMMIT, flink.log.read_text())


class ThreeNodes(OneNode):
    def deploy(self, settings=None):
        self.cluster = self.enterContext(Cluster(3, settings))
        self.nodes = self.cluster.nodes

    def restart_brokers(self):
        self.cluster.restart(lambda node: None)
