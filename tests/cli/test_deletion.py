"""The plans, dry runs and questions of the commands that can delete."""

import json
import os
import select
import shutil
import subprocess
import unittest
import urllib.error
import urllib.request

import test_client
from varve_cluster import Cluster
from varve_server import TIMEOUT, Server, wait_until

DAY = 86_400_000
OLD_RECORDS = '{"value": "x", "timestamp": "2020-01-01T00:00:00Z"}\n' * 10
QUESTION = "Enter to cancel] "
PROMPT = "ready> "


class Terminal:
    """A process that has a pseudo-terminal as its controlling terminal."""

    def __init__(self, test, *command):
        self.screen, terminal = os.openpty()
        environment = test.environment(PS1=PROMPT, TERM="dumb", HISTFILE="")
        environment.pop("SUDO_COMMAND", None)
        self.process = test.enterContext(subprocess.Popen(
            ["setsid", "--ctty", *command], stdin=terminal, stdout=terminal, stderr=terminal,
            env=environment))
        test.addCleanup(self.process.kill)
        test.addCleanup(os.close, terminal)
        test.addCleanup(os.close, self.screen)

    def type(self, keys, until=PROMPT):
        """Returns the output up to the next prompt, which must be `until`."""
        os.write(self.screen, keys.encode())
        shown = ""
        while not shown.endswith((PROMPT, QUESTION, "[y/N] ", until)):
            assert select.select([self.screen], [], [], TIMEOUT)[0], shown
            shown += os.read(self.screen, 4096).decode()
        assert shown.endswith(until), shown
        return shown


class DeletionTest(test_client.CommandTest):
    def shell(self):
        terminal = Terminal(self, "bash", "--norc", "--noediting", "-i")
        terminal.type("")
        return terminal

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
        self.trim = f"$VARVE trim {self.log} --before"

    def files(self):
        return {path: path.is_file() and path.read_bytes() for path in self.home.rglob("*")}

    def count(self, flags=""):
        return len(self.varve(f"read {self.log} {flags}").stdout.split())

    def test_a_script_keeps_a_million(self):
        said = self.varve(f"trim {self.log} --before -1M").stderr
        self.assertIn("warning: --before '-1M' is read as the last 1000000 records", said)
        self.assertEqual((self.count("--from -1M"), self.count("--from -1m")), (10, 0))

    def test_a_user_chooses_a_reading(self):
        shell = self.shell()
        self.assertIn("c) 1 minute ago", shell.type(f"{self.trim} -1M\n", QUESTION))
        shell.type("y\n", QUESTION)
        self.assertIn("0 of 10 offsets", shell.type("a\n"))
        self.assertEqual(self.count(), 10)
        shell.type(f"{self.trim} -1M\n", QUESTION)
        shell.type("C\n")
        self.assertEqual(self.count(), 0)

    def test_a_question_without_an_answer_changes_nothing(self):
        shell = self.shell()
        for keys, status in [("\n", 2), ("\x04", 2), ("\x03", 130)]:
            shell.type(f"{self.trim} -1m\na\n", QUESTION)  # with a line that was typed ahead
            shell.type(keys)
            self.assertIn(f"status {status}", shell.type("echo status $?\n"))
        self.assertEqual(self.count(), 10)

    def test_clear_values_and_invalid_commands_get_no_question(self):
        shell = self.shell()
        self.assertIn("Usage", shell.type(f"{self.trim} -1M --help\n"))
        self.assertIn("unknown flag", shell.type(f"{self.trim} -1M --dryrun\n"))
        self.assertIn("7 of 10 offsets", shell.type(f"{self.trim} -3\n"))

    def test_a_script_on_a_terminal_gets_no_question(self):
        shell = self.shell()
        trim = f"{self.trim} -1M"
        (self.home / "script").write_text(trim + "\n")
        for line in ["sh ~/script", "bash ~/script", f"{trim} </dev/null", f"{trim} | cat",
                     f"echo $({trim})", f"{trim} & wait"]:
            self.assertIn("forgot offsets [0, 0)", shell.type(line + "\n"))
        self.assertIn("as 30 minutes ago", shell.type(f"SUDO_COMMAND=varve {self.trim} -30m\n"))
        self.assertEqual(self.count(), 0)

    def test_a_remote_terminal_may_run_a_script_and_is_not_asked(self):
        trim = [os.environ["VARVE"], "trim", self.log, "--before"]
        self.assertEqual(Terminal(self, *trim, "-1M").process.wait(TIMEOUT), 0)
        self.assertEqual(self.count(), 10)
        self.assertEqual(Terminal(self, *trim, "-1m").process.wait(TIMEOUT), 0)

    def test_trim_and_pins(self):
        self.rehearse(f"trim {self.log} --before -8", "last 8 records: 2 of 10", self.files)
        self.rehearse(f"pin set {self.log} p -1M --expire-after 6M", "offset 2.*180 days",
                      self.files)
        self.assertEqual(self.column(f"pin list {self.log}", "expire_after_ms"), [180 * DAY])
        self.refused(f"pin move {self.log} p 11 --dry-run", "from 2 to 10")
        self.rehearse(f"pin move {self.log} p end", "before offset 10", self.files)
        self.rehearse(f"pin remove {self.log} p", "remove pin 'p'", self.files)
        self.refused(f"pin remove {self.log} p --dry-run", "no pin", 2)

    def test_compact(self):
        self.varve(f"append {self.log} --segment-bytes 16k --key-separator =", "k=value\n" * 4000)
        self.rehearse(f"compact {self.log} --delete-retention 1M", "after 30 days", self.files)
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
    settings = {"topics.defaults.retention.ms": "12M", "http.listen": "127.0.0.1:0"}

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(cls.settings))
        cls.address = cls.server.address

    def expect_setting(self, topic, name, value):
        describe = f"topic describe {topic} --all-configs"
        wait_until(lambda: self.column(describe, "configs")[0][name] == str(value), name)

    def test_retention(self):
        self.rehearse("topic create kept --retention 24M", "720 days",
                      self.output_of("topic list kept"))
        state = self.output_of("topic describe kept")
        self.rehearse("topic alter kept --reset retention.ms", "360 days ago will be", state)
        for flags, value in [("--retention 6M", 180 * DAY), ("--config retention.ms=2M", 60 * DAY),
                             ("--retention 1month", 30 * DAY), ("--retention 6m", 360_000),
                             ("--retention 1.5", 1500)]:
            _, printed = self.rehearse("topic alter kept " + flags, "will be deleted", state)
            self.assertEqual(printed, "altered topic kept\n")
            self.expect_setting("kept", "retention.ms", value)
        self.assertNotIn("deleted", self.varve("topic alter kept --retention forever").stderr)
        self.refused("topic alter kept --config no.such=1 --dry-run", "no.such")
        self.assertIn("360 days", self.server.events("ambiguous_setting")[0]["reading"])

    def test_compaction_names_the_records_without_a_key(self):
        self.varve("produce mixed", "a\n")
        self.rehearse("topic alter mixed --compact --partitions 2", "all records without a key",
                      lambda: [self.column("topic describe mixed", "configs"),
                               self.column("topic list mixed", "partitions")])

    def test_questions(self):
        self.varve("produce asked", "a\n")
        shell = self.shell()
        for flags, value in [("--retention 6m", 180 * DAY), ("--retention 7", 7 * DAY),
                             ("--config retention.ms=6M", 360_000), ("--retention 0", -1)]:
            shell.type(f"$VARVE topic alter asked {flags}\n", QUESTION)
            shell.type("b\n")
            self.expect_setting("asked", "retention.ms", value)
        for answer, policy in [("\n", "delete"), ("y\n", "compact")]:
            shell.type("$VARVE topic alter asked --compact\n", "[y/N] ")
            shell.type(answer)
            self.expect_setting("asked", "cleanup.policy", policy)

    def test_records_groups_and_topics(self):
        self.varve("produce old --json", OLD_RECORDS)
        self.assertEqual(self.column("topic trim old --before -1M", "new_start_offset"), [0])
        self.assertIn("read as 30 days ago", self.varve("search old x --from -1M").stderr)
        self.rehearse("topic trim old --before -4", "6 of 10", self.output_of("consume old"))
        groups = self.output_of("group list")
        self.rehearse("group reset g --topic old --to -1k", "last 1000 records", groups)
        _, printed = self.rehearse("group delete g --json", "group 'g'", groups)
        self.assertEqual(json.loads(printed), {"group": "g", "deleted": True})
        self.refused("group delete g --dry-run", "varve group list")
        self.rehearse("topic delete -r ol.", "topic 'old'", self.output_of("topic list old"))

    def test_http_does_not_guess(self):
        self.varve("produce web", "a\n")
        url = f"http://{self.server.addresses['http']}/v1/topics/web"
        wait_until(lambda: self.column(f"topic list web -b {self.server.address}", "topic"), url)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for method, path, body in [("POST", "/config", b'{"config": {"retention.ms": "6M"}}'),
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
    def test_only_a_retention_is_read_as_months(self):
        done = self.varve(f"serve {self.home}/data --print-config --set kafka.idle_timeout=10M "
                          "--set transactions.id_expiration=2mo",
                          env={"VARVE_GROUPS_OFFSET_RETENTION": "6M",
                               "VARVE_TRANSACTIONS_ID_EXPIRATION": "1M"})
        settings = json.loads(done.stdout)
        for key, value, warned in [("groups.offset_retention", "180d", True),
                                   ("kafka.idle_timeout", "10m", True),
                                   ("transactions.id_expiration", "60d", False)]:
            self.assertEqual((settings[key], key in done.stderr), (value, warned))


if __name__ == "__main__":
    unittest.main()
