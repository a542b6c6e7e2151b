"""Brokers and clusters that earlier releases have stored open whole, and go on working."""

import os
import re
import shutil
import subprocess
import unittest
from contextlib import contextmanager
from unittest import mock

from common import TIMEOUT, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import TopicPartition
from stored import GOLDEN, JOBS, USER_PASSWORD, Stored, history, orders, site_of
from varve_cluster import json_lines, varve
from varve_server import wait_until

FLOOR, LATEST = 5, 6  # protocol levels
HELD = {"cluster.auto_upgrade": "false"}
RELEASES = sorted({one.name.split("-")[0] for one in GOLDEN.glob("*.tar.xz")})


def renew_stamp(directory):
    """Makes an unpacked directory count as the original, and not as a copy."""
    for stamp in list(directory.glob("_stamp/*")):
        created = subprocess.check_output(["stat", "--format=%.3W", stamp], text=True)
        if millis := int(re.sub(r"\D", "", created)):
            stamp.rename(stamp.with_name(f"1-{millis}"))
        else:
            stamp.unlink()


class EarlierReleases(unittest.TestCase):
    maxDiff = None

    @contextmanager
    def opened(self, release, kind, settings=None, absent=None):
        """Checks all data when the block ends. The node with the index `absent` stays down."""
        self.stored = Stored(release, kind)
        with site_of(self.stored) as self.site:
            shutil.unpack_archive(self.stored.archive, self.site.root)
            for node in self.site.nodes:
                node.settings.update(settings or {})
                renew_stamp(node.directory)
            self.site.start([node for n, node in enumerate(self.site.nodes) if n != absent])
            yield
            self.check_orders()
            self.check_user()
            self.check_transactions()
            if self.stored.has("0.2"):
                self.check_jobs()
            self.check_history()
            if self.site.cluster:
                self.wait_for_level(LATEST if absent is None and settings != HELD else FLOOR)
            for node in self.site.running():
                self.assertNotRegex(node.log(), "replica_(damaged|diverged|kept)|group_rewound|"
                                                "orphan_transaction|tier_history_forked")

    def events(self, name):
        return [event for node in self.site.running() for event in node.events(name)]

    def wait_for_level(self, level):
        wait_until(lambda: f"protocol level {level}" in self.site.cluster.admin(
            "node", "list", check=False).stdout, f"level {level}", pause=0.2)

    def consume(self, topic, *flags):
        return self.site.varve("consume", topic, *flags).stdout.splitlines()

    def committed(self):
        consumer = make_consumer(self.site.address, "billing")
        found = consumer.committed([TopicPartition("orders", n) for n in (0, 1)], TIMEOUT)
        consumer.close()
        return [one.offset for one in found]

    def check_orders(self):
        site = self.site
        topic, = json_lines(site.varve("topic describe", "orders", "--json").stdout)
        self.assertEqual(topic["configs"], {"retention.ms": "-1"})
        for partition in (0, 1):
            site.produce("orders", partition, orders(partition, 12, 14))
        read = json_lines(site.varve("consume", "orders", "--json").stdout)
        for partition in (0, 1):
            expected = [{"offset": n, **one} for n, one in enumerate(orders(partition, 0, 14))]
            self.assertEqual([{name: one[name] for name in expected[0]}
                              for one in read if one["partition"] == partition], expected)

    def check_user(self):
        acl, = json_lines(self.site.varve("acl list", "--json").stdout)
        self.assertLessEqual({"User:billing", "orders", "read", "allow"}, set(acl.values()))
        with mock.patch.dict(os.environ, VARVE_USER="billing", VARVE_PASSWORD=USER_PASSWORD):
            self.assertEqual(len(self.consume("orders")), 28)
            self.assertRegex(self.site.varve("consume", "payments", check=False).stderr,
                             "(?i)authoriz|allow")

    def check_transactions(self):
        """The successor of the stored producer aborts its transaction, if no timeout has."""
        producer = make_producer(self.site.address, transactional_id="payer")
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        self.assertEqual(send(producer, "payments", [b"new"]), [])
        producer.commit_transaction(TIMEOUT)
        wait_until(lambda: "new" in self.consume("payments"), "the commit")
        self.assertEqual(self.consume("payments"), ["committed", "new"])
        self.assertEqual(self.consume("payments", "--uncommitted"),
                         ["committed", "aborted", "open", "new"])
        self.assertEqual(self.committed(), [5, 7])

    def check_jobs(self):
        self.site.produce("jobs", 0, [{"value": "new"}])
        done = self.site.varve("queue work", "jobs", "--", "sh", "-c",
                               'echo "$VARVE_JOB_OFFSET $VARVE_JOB_DELIVERY"')
        self.assertCountEqual(done.stdout.splitlines(),
                              [f"{n} 2" for n in range(1, JOBS, 2)] + [f"{JOBS} 1"])

    def check_history(self):
        site = self.site
        self.assertTrue(all(site.local_starts("history")))
        self.assertEqual(values_of(read_all(site.address, "history")), history())
        producer = make_producer(site.address, enable_idempotence=True, batch_size=3000)
        self.assertEqual(send(producer, "history", history(20, 50)), [])
        wait_until(lambda: min(site.local_starts("history")) > 20, "uploads and local deletion")
        read = read_all(site.address, "history")
        self.assertEqual([(one.offset(), one.value()) for one in read],
                         list(enumerate(history(0, 50))))

    def test_single_brokers(self):
        for release in RELEASES:
            for kind in ("stopped", "killed"):
                with self.subTest(release=release, kind=kind), self.opened(release, kind):
                    self.assertEqual(self.events("restore_noted"), [])

    def test_clusters(self):
        for release in RELEASES:
            with self.subTest(release=release), self.opened(release, "cluster"):
                self.site.cluster.wait_healthy()
                self.assertEqual(self.events("restore_noted"), [])

    def test_a_held_level(self):
        with self.opened("0.4", "level-1", HELD):
            self.site.cluster.wait_healthy()

    def test_a_held_level_and_a_node_that_never_returns(self):
        with self.opened("0.3", "cluster", HELD, absent=2):
            self.assertEqual(self.events("restore_noted"), [])

    def test_a_node_of_the_first_release_that_never_returns(self):
        with self.opened("0.1", "cluster", absent=0):
            self.assertEqual(self.events("restore_noted"), [])

    def test_a_named_restore_of_the_first_release(self):
        with self.opened("0.1", "cluster", {"broker.restore_name": "monday"}):
            wait_until(lambda: self.events("restore_noted"), "the restore")
            claim = wait_until(lambda: self.events("tier_unclaimed"), "the claim's id")[-1]
            varve("archive", "claim", self.site.store.as_uri(), claim["claim_id"])


if __name__ == "__main__":
    unittest.main()
