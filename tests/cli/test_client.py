"""Record flags, patterns, trimming, following, profiles and causes of errors in the command."""

import json
import os
import resource
import signal
import socket
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

from varve_cluster import Cluster, json_lines
from varve_server import TIMEOUT, Server, wait_until

GOLDEN = Path(__file__).with_name("golden") / "profiles_v1.json"
API_VERSIONS = bytes.fromhex("0000000a00120000000000010000")


class CommandTest(unittest.TestCase):
    address = ""

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def environment(self, **more):
        kept = {k: v for k, v in os.environ.items() if not k.startswith(("VARVE_", "XDG_"))}
        return {**kept, "HOME": str(self.home), "VARVE_BROKER": self.address, **more}

    def varve(self, words, text="", status=0, env=None, **options):
        done = subprocess.run([os.environ["VARVE"], *words.split()], input=text, text=True,
                              capture_output=True, timeout=TIMEOUT,
                              env=self.environment(**(env or {})), **options)
        if status is not None:
            self.assertEqual(done.returncode, status, done.stderr)
        return done

    def column(self, words, name):
        return [row[name] for row in json_lines(self.varve(words + " --json").stdout)]

    def refused(self, words, cause, status=3, **options):
        message = self.varve(words, status=status, **options).stderr
        self.assertIn(cause, message)
        return message


class Follower:
    def __init__(self, test, words):
        folder = Path(tempfile.mkdtemp(dir=test.home))
        self.test, self.out, self.err = test, folder / "out", folder / "err"
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = test.enterContext(subprocess.Popen(
                [os.environ["VARVE"], "consume", "-f", *words.split()], stdout=out, stderr=err,
                env=test.environment()))
        test.addCleanup(self.process.kill)

    def wait_for(self, file, text):
        wait_until(lambda: text in file.read_text() or self.process.poll() is not None, text)
        self.test.assertIn(text, file.read_text(), self.err.read_text())


class SingleNode(CommandTest):
    copies = 1

    @classmethod
    def setUpClass(cls):
        cls.address = cls.enterClassContext(Server()).address

    def test_key_and_header_flags(self):
        self.varve("produce flags -k K --key-separator = -Z -H a=b:c -H a:d= -H e= -H n", "x\ny=\n")
        read = self.varve(r"consume flags --format %o|%k|%V|%h\n").stdout
        self.assertEqual(read, "0|K|1|a=b:c,a=d=,e=,n=NULL\n1|y|-1|a=b:c,a=d=,e=,n=NULL\n")
        self.refused("produce flags -H =x", "no name", 2)
        self.refused("consume flags --format %v --json", "excludes", 2)

    def test_copies_and_settings(self):
        self.refused(f"topic create three --replicas {self.copies + 2}", "replication factor", 3)
        made = self.varve(f"topic create three --replicas {self.copies} "
                          "--config message.timestamp.type=LogAppendTime")
        self.assertEqual(made.stderr, "")
        made = self.varve("topic create default")
        self.assertEqual((made.stdout, made.stderr), ("created topic default\n", ""))
        [configs] = self.column("topic describe three", "configs")
        self.assertEqual(configs["message.timestamp.type"], "LogAppendTime")

    def test_concurrent_changes_of_different_settings_are_all_kept(self):
        wanted = {"retention.ms": "86400000", "retention.bytes": "123456789",
                  "segment.ms": "7200000", "delete.retention.ms": "3600000",
                  "max.message.bytes": "54321", "min.compaction.lag.ms": "1000"}
        self.varve("topic create shared --config message.timestamp.type=LogAppendTime")
        changes = [f"--config {key}={value}" for key, value in wanted.items()]
        with ThreadPoolExecutor(len(changes) + 1) as pool:
            list(pool.map(lambda flags: self.varve("topic alter shared " + flags),
                          [*changes, "--reset message.timestamp.type"]))
        wait_until(lambda: self.column("topic describe shared", "configs") == [wanted], "all")

    def test_a_terminal_is_told_of_a_default_of_one_copy(self):
        screen, terminal = os.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        subprocess.run([os.environ["VARVE"], "topic", "create", "typed"], stdout=terminal,
                       stderr=terminal, env=self.environment(), timeout=TIMEOUT, check=True)
        os.write(terminal, b"<end>")
        shown = b""
        while not shown.endswith(b"<end>"):
            shown += os.read(screen, 4096)
        self.assertEqual(b"keeps 1 copy" in shown, self.copies == 1)

    def test_patterns(self):
        for name in ("p-1", "p-2", "p-2x"):
            self.varve(f"produce {name}", name)
        for command in ("topic delete --dry-run", "topic list", "topic describe", "consume"):
            self.assertEqual(sorted(self.column(command + " -r p-.", "topic")), ["p-1", "p-2"])
        self.assertEqual(sorted(self.column("consume ^p-2 p-1", "value")), ["p-1", "p-2", "p-2x"])
        self.assertEqual(self.column("topic delete no p-1 --dry-run --if-exists", "topic"), ["p-1"])
        self.refused("topic delete no --dry-run", "topic 'no'")
        self.refused("topic delete -r p-", "no topic")
        self.refused("topic delete -r *", "not a regular expression", 2)
        self.assertEqual(self.column("topic delete -r p-.", "topic"), ["p-1", "p-2"])
        wait_until(lambda: self.column("topic list -r p-.*", "topic") == ["p-2x"], "the deletion")

    def test_trim(self):
        self.varve("topic create trim --partitions 2")
        self.varve("produce trim -p 0", "a\nb\nc\nd\n")
        self.varve("produce trim -p 1", "e\n")
        self.refused("topic trim trim --before 4", "partition 1 of trim, which has offsets [0, 1)")
        for flags, starts in [("end --dry-run", [4, 1]), ("2 -p 0", [2]), ("0", [2, 0]),
                              ("2020-01-01", [2, 0]), ("-1", [3, 0])]:
            self.assertEqual(self.column("topic trim trim --before " + flags, "new_start_offset"),
                             starts)
        self.assertEqual(sorted(self.column("consume trim", "value")), ["d", "e"])
        self.varve("topic create table --compact")
        for flags in "end", "end --dry-run":
            self.refused("topic trim table --before " + flags, "cleanup.policy")

    def test_follow(self):
        early = Follower(self, "-r f-.*")
        early.wait_for(early.err, "no topic")
        self.varve("produce f-a", "old\n")
        self.varve("produce f-b", "other\n")
        held = [Follower(self, "f-a f-b"), Follower(self, "f-a f-b -g g")]
        for one in [early, *held]:
            one.wait_for(one.out, "old")
            one.wait_for(one.out, "other")
        for one in held:
            one.process.send_signal(signal.SIGSTOP)
        self.varve("topic delete f-a")
        early.wait_for(early.err, "'f-a' was deleted")
        self.varve("produce f-a", "first\nsecond\n")
        for one in held:
            one.process.send_signal(signal.SIGCONT)
        for one in [early, *held]:
            one.wait_for(one.out, "first\nsecond\n")
            one.wait_for(one.err, "'f-a' was re-created")
        self.varve("produce f-b", "last\n")
        for one in [early, *held]:
            one.wait_for(one.out, "last")
            one.process.terminate()
        for one in [early, *held]:
            self.assertEqual(one.process.wait(TIMEOUT), 0)
        self.assertEqual(held[0].out.read_text().count("other"), 1)


class InCluster(SingleNode):
    copies = 3

    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(3))
        cluster.wait_healthy()
        cls.address = cluster.bootstrap


class MovingLeaders(CommandTest):
    def test_commands_follow_the_leader(self):
        cluster = self.enterContext(Cluster(3, {"cluster.balance_delay": "100ms"}))
        cluster.wait_healthy()
        self.address = cluster.bootstrap
        self.varve("topic create t --partitions 3")
        self.varve("produce t --partition 0", "a\nb\n")
        self.varve("topic trim t --partition 0 --before 1")

        def move_leaders():
            for order in ["1,2,3", "2,3,1", "3,1,2"] * 4:
                for index in range(3):
                    cluster.admin("partition", "reassign", "t", index, "--to", order)
                wait_until(lambda: all(row["leader"] == int(order[0])
                                       for row in cluster.partitions()), "the new leader")

        def repeat(words):
            outputs = set()
            while not moving.done():
                outputs.add(self.varve(words + " --timeout 30s").stdout)
            return outputs

        with ThreadPoolExecutor(4) as pool:
            moving = pool.submit(move_leaders)
            read, trimmed, _ = pool.map(
                repeat, ["consume t", "topic trim t --before start", "topic describe t"])
            moving.result()
        self.assertEqual(read, {"b\n"})
        self.assertEqual(len(trimmed), 1)


class FrozenNode(CommandTest):
    def test_reports_come_from_a_node_that_answers(self):
        cluster = self.enterContext(Cluster(3))
        cluster.wait_healthy()
        self.address = cluster.bootstrap
        self.varve("topic create t")
        cluster.wait_healthy()
        cluster.nodes[0].process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.column("topic list", "replicas"), [3])


class Operations(CommandTest):
    def audited(self, server, action):
        return [(one["resource"], one["details"]) for one in server.events("audit")
                if one["action"] == action]

    def check_quotas(self, server):
        self.varve("quota set --principal User:ana --producer-byte-rate 1MiB/s")
        self.varve("quota set --client-id * --request-percentage 12.5%")
        self.varve("quota delete --principal ana --dry-run")
        self.assertEqual(self.column("quota list --principal ana", "producer_byte_rate"), [1 << 20])
        self.assertEqual(self.audited(server, "alter_quota"),
                         [("user=ana", "producer_byte_rate=1048576"),
                          ("default-client-id", "request_percentage=12.5")])
        self.varve("quota delete --principal ana")
        self.refused("quota delete --principal ana", "has no quotas")
        self.assertEqual(self.column("quota list", "client_id"), ["*"])
        self.varve("quota set --client-id * --request-percentage none")
        self.assertEqual(self.column("quota list", "client_id"), [])

    def test_a_node(self):
        server = self.enterContext(Server())
        self.varve("profile create local --broker " + server.address)
        self.varve("produce t", "a\n")
        self.assertEqual(self.varve("health").stdout, "healthy\n")
        self.assertEqual(self.column("topic describe t", "findings"), [[]])
        self.varve("backup copy", cwd=self.home)
        self.assertEqual(len(self.audited(server, "backup")), 1)
        self.check_quotas(server)
        self.refused("quota set --producer-byte-rate 1M", "--principal", 2)
        self.refused("quota set --principal ana --request-percentage 0", "above 0", 2)

    def test_a_cluster_from_its_start_to_the_loss_of_its_majority(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.close)
        first, *others = cluster.nodes
        self.address = first.address
        first.launch()
        wait_until(lambda: first.events("listening"), "the listener")
        self.assertNotIn("--tls", self.refused("topic list --timeout 1s", "has not joined"))
        for node in others:
            node.launch()
        self.varve("topic create t --timeout 60s")
        wait_until(lambda: self.varve("health", status=None).stdout == "healthy\n", "health",
                   pause=0.2)
        self.check_quotas(first)
        self.varve("partition rebalance " + first.listen)
        self.assertEqual(self.audited(first, "rebalance"), [("", "")])

        def failed_checks():
            found = json_lines(self.varve("health --json --timeout 2s", status=None).stdout)
            return {one["check"] for one in found}

        for node in others:
            node.kill()
        wait_until(lambda: {"unavailable", "down", "no-majority"} <= failed_checks(), "the outage",
                   pause=0.2)
        self.varve("health", status=3)
        self.varve("health --detailed-exit-code", status=6)
        for words in ["topic create u", "quota set --client-id c --request-percentage 1"]:
            self.assertNotIn("--tls", self.refused(words + " --timeout 1s", "majority"))
        first.kill()
        self.varve("health --detailed-exit-code --timeout 1s", status=3)


class Profiles(CommandTest):
    def setUp(self):
        super().setUp()
        self.file = self.home / ".config/varve/profiles.json"

    def test_the_file_is_private_and_has_the_golden_format(self):
        golden = json.loads(GOLDEN.read_text())["profiles"]
        for name, flags in golden.items():
            self.varve(f"profile create {name} " + " ".join(f"--{k}={v}" for k, v in flags.items()),
                       env={"VARVE_PASSWORD": "secret", "VARVE_USER": "other"}, umask=0)
        self.assertEqual(self.file.read_text(), GOLDEN.read_text())
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.file.parent.stat().st_mode & 0o777, 0o700)
        self.assertEqual(self.column("profile list", "flags"), list(golden.values()))
        self.refused("profile create prod --profile local", "exists")
        self.refused("profile alter prod --reset tls-key", "requires --tls-key", 2)
        self.varve("profile alter prod --user bo")
        self.assertNotIn("password-file", self.file.read_text())
        self.varve("profile use local")
        self.assertEqual(self.column("profile list", "current"), [True, False])
        self.varve("profile delete local")
        self.assertEqual(json.loads(self.file.read_text())["current"], "")

    def test_an_unusable_file_is_left_alone(self):
        self.varve("profile create a -b 127.0.0.1:1")
        for text, cause in [('{"version": 2}', "version 2"), ("{", "not a valid"),
                            ('{"version": 1, "current": "", "profiles": {"a": 1}}', "not a valid")]:
            self.file.write_text(text)
            self.refused("profile use --none", cause)
            self.assertEqual(self.file.read_text(), text)
        self.file.write_text(GOLDEN.read_text(), encoding="utf-16")
        self.refused("profile list", "is not UTF-8 text")
        self.file.chmod(0o666)
        self.refused("profile list", "chmod 600")

    def test_precedence(self):
        secured = self.enterContext(Server({"auth.super_users": "ana", "auth.users.ana": "secret"}))
        plain = self.enterContext(Server())
        (self.home / "password").write_text("secret")
        self.varve(f"profile create plain -b {plain.address}")
        self.varve(f"profile create secured -b {secured.address} --user ana "
                   "--password-file password", cwd=self.home)
        self.varve("topic create inside --profile secured")
        elsewhere = {"VARVE_BROKER": plain.address}
        for flags, env, inside in [("", {}, True), (f"-b {plain.address}", {}, False),
                                   ("", elsewhere, False), ("--profile secured", elsewhere, True),
                                   ("", {"VARVE_PROFILE": "plain"}, False)]:
            self.assertEqual("inside" in self.varve("topic list " + flags, env=env).stdout, inside)
        self.refused("topic list --profile typo", "no profile 'typo'", env=elsewhere)


class Causes(CommandTest):
    def serve(self, *arguments):
        server = self.enterContext(Server(*arguments))
        self.address = server.address
        return server

    def test_a_quota_slows_a_transfer_beyond_the_timeout(self):
        self.serve()
        self.varve("topic create slow --partitions 2")
        self.varve("quota set --principal * --producer-byte-rate 400KB --consumer-byte-rate 400KB")
        sent = self.varve("produce slow --timeout 2s", ("x" * 999 + "\n") * 2500)
        self.assertEqual(len(sent.stdout.splitlines()), 2500)
        self.assertEqual(len(self.varve("consume slow --timeout 2s").stdout.splitlines()), 2500)

    def test_password_and_tls_files_in_other_encodings(self):
        self.serve()
        for encoding in ("utf-16", "utf-16-be", "latin-1"):
            (self.home / "wide").write_text("secr\xe9t\r\n", encoding=encoding)
            self.refused("topic list --user ana --password-file wide", "wide is not UTF-8 text", 2,
                         cwd=self.home)
            for flags in ("--tls-ca wide", "--tls-cert wide --tls-key wide"):
                self.refused("topic list " + flags, "PEM", 2, cwd=self.home)

    def test_a_store_outage(self):
        store = self.home / "store"
        store.mkdir()
        server = self.serve({"tier.url": store.as_uri(), "tier.interval": "50ms"})
        self.varve("topic create t --config segment.bytes=16k --config local.retention.bytes=1 "
                   "--config remote.storage.enable=true")
        for _ in range(4):
            self.varve("produce t", "x" * 7000)
        wait_until(lambda: not list(server.directory.glob(f"t-0.*/{0:020}.log")), "local deletion")
        store.rename(self.home / "away")
        store.symlink_to(store)  # every access fails, and no object counts as missing
        follower = Follower(self, "t")
        for flags in ("", "--from 2020-01-01"):
            message = self.refused("consume t --timeout 2s " + flags, "object store")
            self.assertNotIn("advertise", message)
        follower.wait_for(follower.err, "object store")

    def test_a_wrong_advertised_address(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        advertised = f"127.0.0.1:{closed.getsockname()[1]}"
        self.serve({}, ["--advertise", advertised])
        self.varve("topic create t")  # it asks only the given address
        self.assertIn(advertised, self.refused("consume t --timeout 2s", "--advertise"))

    def test_a_broker_that_takes_no_more_connections(self):
        self.serve({"kafka.connections_max": 1})
        taken = self.enterContext(socket.create_connection(tuple(self.address.split(":"))))
        taken.sendall(API_VERSIONS)
        taken.recv(1)
        self.assertNotIn("advertise", self.refused("topic list", "file descriptors"))

    def test_a_command_without_descriptors(self):
        self.serve()
        self.varve("topic create t")
        self.refused("consume t --timeout 1s", "this command has run out of file descriptors",
                     preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (7, 7)))


class ReplacedTopic(CommandTest):
    def test_a_read_does_not_continue_in_the_new_topic(self):
        self.address = self.enterContext(Server()).address
        count = 300_000  # more than the command fetches ahead
        self.varve("produce t", "old\n" * count)
        with subprocess.Popen([os.environ["VARVE"], "consume", "t", "-b", self.address], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as reader:
            reader.stdout.read(1)
            self.varve("topic delete t")
            self.varve("produce t", "new\n" * count)
            printed, message = reader.communicate(timeout=TIMEOUT)
        self.assertEqual((reader.returncode, printed.count("new")), (3, 0), message)
        self.assertRegex(message, "was (deleted|re-created)")


class ManyTopics(CommandTest):
    def test_a_pattern_reads_more_topics_than_one_client_takes(self):
        names = [f"t{number:03}" for number in range(260)]
        server = self.enterContext(Server(arguments=["--http", "127.0.0.1:0"]))
        self.address = server.address
        http = self.enterContext(closing(HTTPConnection(server.addresses["http"], timeout=TIMEOUT)))
        for name in names:
            http.request("POST", f"/v1/topics/{name}/records", json.dumps({"value": name}),
                         {"Content-Type": "application/json"})
            response = http.getresponse()
            self.assertLess(response.status, 300, response.read())
        self.assertEqual(sorted(self.column("consume --regex t(?<n>.*)", "topic")), names)
        self.assertEqual(len(self.column("consume --regex t.* --max 258", "topic")), 258)


if __name__ == "__main__":
    unittest.main()
