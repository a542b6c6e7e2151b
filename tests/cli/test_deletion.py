"""The plans and dry runs of the commands that can delete, and the values that they refuse."""

import json
import os
import shutil
import unittest
import urllib.error
import urllib.request

import test_client
from varve_cluster import Cluster
from varve_server import TIMEOUT, Server, wait_until

DAY = 86_400_000
OLD_RECORDS = '{"value": "x", "timestamp": "2020-01-01T00:00:00Z"}\n' * 10


class DeletionTest(test_client.CommandTest):
    def rehearse(self, words, plan, state, status=0):
        """The dry run prints the plan and keeps `state()`. The real run prints it too, and acts."""
        before = state()
        dry = self.varve(words + " --dry-run", status=status)
        self.assertRegex(dry.stderr, r"varve: plan \(dry run\): .*" + plan)
        self.assertEqual(state(), before)
        real = self.varve(words)
        self.assertRegex(real.stderr, "varve: plan: .*" + plan)
        wait_until(lambda: state() != before, words)
        return dry.stdout, real.stdout

    def output_of(self, words):
        return lambda: self.varve(words).stdout


class Logs(DeletionTest):
    def setUp(self):
        super().setUp()
        self.log = self.home / "log"
        self.varve(f"append {self.log} --json --segment-bytes 16k", OLD_RECORDS)

    def files(self):
        return {path: path.is_file() and path.read_bytes() for path in self.home.rglob("*")}

    def count(self, flags=""):
        return len(self.varve(f"read {self.log} {flags}").stdout.split())

    def test_a_value_in_doubt_is_refused(self):
        before = self.files()
        for words, advice in [("trim LOG --before -1M", "-1000000"),
                              ("trim LOG --before @-6M", "mo for months"),
                              ("pin set LOG p -1M", "-1000000"),
                              ("pin set LOG p 0 --expire-after 7", "7d"),
                              ("compact LOG --all --delete-retention 7", "7d"),
                              ("compact LOG --all --delete-retention 1M", "mo for months")]:
            self.refused(words.replace("LOG", str(self.log)), advice, 2)
        self.assertEqual(self.files(), before)
        self.assertEqual((self.count("--from -1M"), self.count("--from -1m")), (10, 0))

    def test_a_time_needs_its_zone_outside_utc(self):
        tokyo, utc = {"TZ": "JST-9"}, {"TZ": "UTC"}
        trim, read = f"trim {self.log} --before ", f"read {self.log} --from "
        for words in (trim + "2020-01-01T08:00", trim + "2020-01-02", trim + "today",
                      read + "2020-01-01T08:00"):
            self.assertIn("+0900", self.varve(words, status=2, env=tokyo).stderr)
        self.assertEqual(self.varve(read + "2020-01-01", env=tokyo).stdout, "x\n" * 10)
        self.varve(trim + "2020-01-01T08:00+0900", env=tokyo)
        self.assertEqual(self.count(), 10)
        self.assertNotIn("warning", self.varve(trim + "2020-01-01T08:00", env=utc).stderr)
        self.assertEqual(self.count(), 0)

    def test_trim_and_pins(self):
        self.rehearse(f"trim {self.log} --before -8", "last 8 records: 2 of 10", self.files)
        self.rehearse(f"pin set {self.log} p -1000k --expire-after 6mo", "offset 2.*180 days",
                      self.files)
        self.assertEqual(self.column(f"pin list {self.log}", "expire_after_ms"), [180 * DAY])
        self.refused(f"pin move {self.log} p 11 --dry-run", "from 2 to 10")
        self.rehearse(f"pin move {self.log} p end", "before offset 10", self.files)
        self.rehearse(f"pin remove {self.log} p", "remove pin 'p'", self.files)
        self.refused(f"pin remove {self.log} p --dry-run", "no pin", 2)

    def test_compact(self):
        self.varve(f"append {self.log} --segment-bytes 16k --key-separator =", "k=value\n" * 4000)
        self.rehearse(f"compact {self.log} --delete-retention 1mo", "after 30 days", self.files)
        self.rehearse(f"compact {self.log} --all", "in all segments", self.files)

    def test_salvage(self):
        self.varve(f"salvage {self.log} --dry-run")
        (self.log / "PINS").write_text("not pins")
        dry, _ = self.rehearse(f"salvage {self.log}", "damaged", self.files, status=4)
        self.assertIn("PINS", dry)

    def test_archive(self):
        url = f"file://{self.home}/archive"
        for flags, pin in [("40k", "end"), ("0", "-2500"), ("0 --roll", "end")]:
            self.varve(f"append {self.log} --segment-bytes 16k", ("x" * 20 + "\n") * 4000)
            self.varve(f"pin set {self.log} p {pin}")
            dry, real = map(json.loads, self.rehearse(
                f"archive push {self.log} {url} --json --keep-bytes {flags}", "keep at least",
                self.files))
            self.assertEqual((dry["uploaded"], dry["local"]), (real["uploaded"], real["local"]))
        self.assertEqual(self.column(f"archive prune {url} --yes --dry-run", "deleted"), [False])

    def test_claim(self):
        os.mkdir(f"{self.home}/store")
        self.rehearse(f"archive claim file://{self.home}/store {'1' * 32} --empty",
                      "delete the objects", self.files)

    def test_profile(self):
        self.varve("profile create p --broker 127.0.0.1:1 --user ana")
        self.rehearse("profile alter p --reset user", "remove --user", self.files)
        self.rehearse("profile delete p", "the current one", self.files)


class SingleNode(DeletionTest):
    settings = {"topics.defaults.retention.ms": "12mo", "http.listen": "127.0.0.1:0"}

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(cls.settings))
        cls.address = cls.server.address

    def expect_setting(self, topic, name, value):
        describe = f"topic describe {topic} --all-configs"
        wait_until(lambda: self.column(describe, "configs")[0][name] == str(value), name)

    def test_retention(self):
        self.rehearse("topic create kept --retention 24mo", "720 days",
                      self.output_of("topic list kept"))

        def state():
            return self.column("topic describe kept", "configs")

        self.rehearse("topic alter kept --reset retention.ms", "360 days ago will be", state)
        for flags, value in [("--retention 6mo", 180 * DAY),
                             ("--config retention.ms=2mo", 60 * DAY),
                             ("--retention 1month", 30 * DAY), ("--retention 6m", 360_000),
                             ("--retention 1.5s", 1500)]:
            _, printed = self.rehearse("topic alter kept " + flags, "will be deleted", state)
            self.assertEqual(printed, "altered topic kept\n")
            self.expect_setting("kept", "retention.ms", value)
        self.assertNotIn("deleted", self.varve("topic alter kept --retention forever").stderr)
        self.refused("topic alter kept --config no.such=1 --dry-run", "no.such")

    def test_finished_jobs(self):
        def warns(flags):
            plan = self.varve("topic alter finished --dry-run " + flags).stderr
            return "have finished will be deleted" in plan

        self.varve("topic create finished")
        self.assertTrue(warns("--config delete.finished.jobs=true"))
        self.assertFalse(warns("--config delete.finished.jobs=true --retention forever"))
        self.varve("topic alter finished --config delete.finished.jobs=true --retention forever")
        self.expect_setting("finished", "delete.finished.jobs", "true")
        self.assertTrue(warns("--reset retention.ms"))

    def test_compaction_names_the_records_without_a_key(self):
        self.varve("produce mixed", "a\n")
        self.rehearse("topic alter mixed --compact --partitions 2", "all records without a key",
                      lambda: [self.column("topic describe mixed", "configs"),
                               self.column("topic list mixed", "partitions")])

    def test_a_value_in_doubt_is_refused(self):
        self.varve("produce doubted", "a\n")
        for flags, advice in [("--retention 7", "7d"), ("--retention 6M", "mo for months"),
                              ("--config retention.ms=6M", "mo for months"),
                              ("--retention 0", "forever"), ("--retention-bytes 0", "unlimited")]:
            self.refused("topic alter doubted " + flags, advice, 2)
        self.refused("topic trim doubted --before -1M", "-1000000", 2)
        self.refused("group reset g --topic doubted --to -1M", "-1000000", 2)
        self.refused("search doubted a --from -1M", "mo for months", 2)
        self.assertEqual(self.column("topic describe doubted", "configs"), [{}])

    def test_compaction_keeps_a_retention_of_the_topic_and_starts_none(self):
        both = "compact,delete"
        for number, (first, flags, policy) in enumerate([
                ("--retention 7d", "", both), ("--retention-bytes 1g", "", both),
                ("", "", "compact"), ("--retention forever", "", "compact"),
                ("--retention 7d", "--reset retention.ms", "compact"),
                ("--compact", "--retention 7d", both),
                ("--config cleanup.policy=" + both, "", both),
                ("--retention 7d --config cleanup.policy=compact", "", "compact")]):
            topic = f"policy{number}"
            self.varve(f"topic create {topic} {first}")
            self.varve(f"topic alter {topic} --compact {flags} --config flush.ms=1")
            self.expect_setting(topic, "flush.ms", 1)
            self.expect_setting(topic, "cleanup.policy", policy)
        self.refused("topic alter policy2 --retention 7d", "add --compact")

    def test_records_groups_and_topics(self):
        self.varve("produce old --json", OLD_RECORDS)
        self.assertEqual(self.column("topic trim old --before -1000k", "new_start_offset"), [0])
        self.rehearse("topic trim old --before -4", "6 of 10", self.output_of("consume old"))
        groups = self.output_of("group list")
        self.rehearse("group reset g --topic old --to -1k", "last 1000 offsets", groups)
        _, printed = self.rehearse("group delete g --json", "group 'g'", groups)
        self.assertEqual(json.loads(printed), {"group": "g", "deleted": True})
        self.refused("group delete g --dry-run", "varve group list")
        self.rehearse("topic delete -r ol.", "topic 'old'", self.output_of("topic list old"))

    def test_groups_by_pattern_and_idle_time(self) -> None:
        self.varve("produce prices", "a\n")
        for name in ("cache-1", "cache-2", "old-cache-3"):
            self.varve(f"group reset {name} --topic prices --to start")
        self.varve("queue create cache-jobs")
        groups = self.output_of("group list")
        before = groups()
        kept = self.varve("group delete -r cache-.* --idle 1d").stderr
        self.assertIn("kept 2 groups used more recently", kept)
        self.assertIn("kept 1 group of queues", kept)
        self.assertIn("no group's whole name", self.varve("group delete -r cache --idle 1d").stderr)
        self.refused("group delete -r cache", "no group's whole name")
        self.refused("group delete -r cache-( --idle 1d", "not a regular expression", 2)
        self.refused("group delete cache-1 --idle 7", "7d", 2)
        self.assertEqual(groups(), before)
        _, printed = self.rehearse("group delete -r cache-.* --idle 0 --json", "2 groups", groups)
        self.assertEqual([json.loads(line) for line in printed.splitlines()],
                         [{"group": name, "deleted": True} for name in ("cache-1", "cache-2")])
        self.rehearse("group delete old-cache-3 --idle 1ms", "1 group", groups)
        self.varve("queue delete cache-jobs")

    def test_http_does_not_guess(self):
        self.varve("produce web", "a\n")
        url = f"http://{self.server.addresses['http']}/v1/topics/web"
        wait_until(lambda: self.column(f"topic list web -b {self.server.address}", "topic"), url)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for method, path, body in [("POST", "/config", b'{"config": {"retention.ms": "6M"}}'),
                                   ("POST", "/records", b'{"value": "", "timestamp": 1709209800}'),
                                   ("DELETE", "?dry_run=true", None),
                                   ("DELETE", "?dryRun=All", None)]:
            with self.assertRaises(urllib.error.HTTPError) as refusal:
                direct.open(urllib.request.Request(url + path, body, method=method), None, TIMEOUT)
            with refusal.exception as response:
                self.assertEqual(response.status, 400)
        self.assertEqual(self.column("consume web", "value"), ["a"])


class InCluster(SingleNode):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, cls.settings))
        cls.cluster.wait_healthy()
        cls.server = cls.cluster.nodes[0]
        cls.address = cls.cluster.bootstrap


class Nodes(DeletionTest):
    def test_replicas_and_nodes(self):
        cluster = self.enterContext(Cluster(3))
        self.address, at, last = cluster.bootstrap, cluster.nodes[0].listen, cluster.nodes[2]
        self.varve("topic create t --replicas 3")
        cluster.wait_healthy()

        def replicas():
            return self.column(f"partition list {at} --topic t", "replicas")[0]

        dry, _ = self.rehearse(f"partition replicate {at} t --replicas 2 --wait", "keep 2",
                               replicas)
        self.assertEqual(dry, "would delete 1 replica of t\n")
        kept, dropped = replicas()
        dry, _ = self.rehearse(f"partition reassign {at} t 0 --to {kept} --wait --json",
                               f"nodes {kept}", replicas)
        self.assertEqual(json.loads(dry)["removing"], [dropped])
        self.assertIn("(dry run)", self.varve(f"partition recover {at} --yes --dry-run").stderr)
        self.varve(f"node decommission {at} {last.peer} --wait --dry-run")
        self.assertEqual(self.column(f"node list {at}", "state"), ["active"] * 3)
        self.refused(f"node remove {at} {last.peer} --dry-run", "is up")
        last.stop()
        wait_until(lambda: "down" in self.column(f"node list {at}", "health"), "the node's end")
        self.assertEqual(self.column(f"node remove {at} {last.peer} --force --dry-run", "removed"),
                         [False])
        self.assertEqual(len(self.column(f"node list {at}", "node")), 3)
        copy = shutil.copytree(last.directory, self.home / "node")
        self.rehearse(f"node recover {copy} --yes", "only metadata voter",
                      self.output_of(f"node recover {copy}"))


class Access(DeletionTest):
    def environment(self, **more):
        return super().environment(VARVE_USER="admin", VARVE_PASSWORD="a long secret",
                                   VARVE_NEW_PASSWORD="another secret", **more)

    def test_users_and_acls(self):
        password = self.home / "password"
        password.write_text("a long secret")
        self.address = self.enterContext(Server({}, ["--admin-password-file", password])).address
        self.varve("user create ana")
        for topic in ("orders", "ord --prefix", "*"):
            self.varve("acl create --principal ana --operation read --topic " + topic)
        dry, real = self.rehearse("acl delete --topic orders", "topic 'orders'",
                                  self.output_of("acl list"))
        self.assertEqual(dry, real)
        self.rehearse("user delete ana", "user 'ana'", self.output_of("user list"))


class Settings(DeletionTest):
    def test_a_lone_capital_m_is_refused(self):
        for setting in ("kafka.idle_timeout", "topics.defaults.retention.ms",
                        "topics.defaults.local.retention.ms"):
            self.refused(f"serve {self.home}/data --print-config --set {setting}=6M",
                         "mo for months", 2)

    def test_a_declaration_that_overrides_a_new_topic_fails_its_creation(self):
        self.address = self.enterContext(Server({}, ["--topic", "t:retention.ms=1h"])).address
        self.varve("topic delete t")
        self.refused("topic create t --retention 7d", "retention.ms=3600000 instead of")


if __name__ == "__main__":
    unittest.main()
