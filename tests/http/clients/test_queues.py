"""Queues over HTTP and in the command, with ACLs and audit. A cluster runs this suite too."""

import json
import os
import signal
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from common import GatewayTest, basic
from test_changes import SETTINGS
from varve_cluster import json_lines
from varve_server import TIMEOUT, Server, wait_until

BACKOFF, LETTERS = "share.redelivery.backoff.ms", "errors.deadletterqueue.topic.name"
REJECT = ("sh", "-c", "exit 65")


class QueueTest(GatewayTest):
    """Each test has a queue, a topic and a dead-letter topic, which are named after it."""

    headers = basic("admin")

    def setUp(self):
        self.name = self.id().split(".")[-1]
        self.dead, self.queue = self.name + "-dead", "/v1/queues/" + self.name

    def start(self, words, *command, user="admin", **variables):
        login = {"VARVE_USER": user, "VARVE_PASSWORD": user + " secret",
                 "VARVE_BROKER": self.server.address}
        arguments = [*words.replace("NAME", self.name).split(), "--timeout", "1min"]
        process = self.enterContext(subprocess.Popen(
            [os.environ["VARVE"], *arguments, *(("--", *command) if command else ())], text=True,
            env={**os.environ, **login, **variables}, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def varve(self, words, *command, status=0, **options):
        """Returns the output, or after a failure the errors."""
        process = self.start(words, *command, **options)
        output, errors = process.communicate(timeout=TIMEOUT)
        self.assertEqual(process.returncode, status, errors)
        return errors if status else output

    def jobs(self):
        queue = self.call("GET", self.queue)
        return [queue[state] for state in ("ready", "running", "delayed", "dead")]

    def with_dead_letters(self, values):
        self.varve("queue create NAME --dead-letters NAME-dead")
        self.produce(self.name, values)
        self.varve("queue work NAME", *REJECT)

    def add_letters(self, count, topic=None, group=None):
        origin = {"topic": topic or self.name, "group": group or self.name}
        headers = [{"name": "__dlq.errors." + key, "value": text} for key, text in origin.items()]
        self.call("POST", f"/v1/topics/{self.dead}/records",
                  [{"value": str(i), "headers": headers} for i in range(count)])

    def audited(self):
        return [(one["action"], one["details"]) for one in self.server.events("audit")
                if one["resource"] == self.name and one["action"] != "create_acl"]


class Queues(QueueTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(SETTINGS))

    def test_jobs_are_counted_by_state(self):
        body = {"name": self.name, "config": {BACKOFF: 3600000, LETTERS: self.dead}}
        self.assertEqual(self.call("POST", "/v1/queues", body, status=201)["created_topics"],
                         [self.name, self.dead])
        self.refused(409, "queue_exists", "POST", "/v1/queues", body)
        self.produce(self.name, ["0", "1", "1", "65", "65", "65", *["wait"] * 5])
        self.varve("queue work NAME --max 6", "sh", "-c", 'exit "$(cat)"')
        worker = self.start("queue work NAME", "sh", "-c",
                            "echo $$; exec sleep 600 >/dev/null 2>&1")
        job = int(worker.stdout.readline())
        wait_until(lambda: self.call("GET", self.queue)["uncopied"] == 0, "the copies")
        self.assertEqual(self.jobs(), [4, 1, 2, 3])
        [row] = [one for one in json_lines(self.varve("queue list --json"))
                 if one["queue"] == self.name]
        row["name"] = row.pop("queue")
        self.assertIn(row, self.call("GET", "/v1/queues")["queues"])
        self.refused(409, "non_empty_group", "DELETE", self.queue)
        worker.terminate()
        os.kill(job, signal.SIGTERM)
        self.assertEqual(worker.wait(TIMEOUT), -signal.SIGTERM)
        self.assertEqual(self.jobs(), [5, 0, 2, 3])
        self.assertIn("cannot run", self.varve("queue work NAME", "./missing", status=3))
        self.assertEqual(self.varve("queue work NAME --max 1", "printenv", "VARVE_JOB_DELIVERY"),
                         "1\n")

    def test_a_job_does_not_get_the_variables_of_the_portable_launcher(self):
        self.varve("queue create NAME")
        self.produce(self.name, ["job"])
        seen = self.varve("queue work NAME", "sh", "-c", "echo $OWN $ADDED $PORTABLE_VARVE_ADDED",
                          OWN="own", ADDED="added", PORTABLE_VARVE_ADDED=":ADDED:")
        self.assertEqual(seen, "own\n")

    def warnings(self, words, *command):
        process = self.start(words, *command)
        output, errors = process.communicate(timeout=TIMEOUT)
        self.assertEqual(process.returncode, 0, errors)
        return output, errors

    def test_doubtful_flags_are_refused(self):
        for flags, advice in (("--backoff 1000", "1000ms"), ("--lock 30", "30s"),
                              ("--dead-letters none", "--no-dead-letters")):
            self.assertIn(advice, self.varve("queue create NAME " + flags, status=2))
        self.call("GET", self.queue, status=404)

    def test_a_command_gets_its_words_unchanged(self):
        self.varve("queue create NAME")
        words = "-f --max 1 1 [a,b] {} %% ++ -- queue list -h --version".split()
        for flags in ("--max 1", "--max 1 --", f"--max=1 -fb {self.server.address}"):
            self.produce(self.name, ["a"])
            seen = self.varve(f"queue work NAME {flags} printf <%s> " + " ".join(words), "")
            self.assertEqual(seen, "".join(
                f"<{word}>" for word in [*words, "--timeout", "1min", "--", ""]))

    def test_a_line_of_text_gets_its_line_break(self):
        self.varve("queue create NAME")
        jobs = ["\u00e9\tb", "", "a\n", "a\nb", "\x08a", {"base64": "/w=="}]
        for flag, sizes in (("", "5 1 2 3 2 1"), ("--raw", "4 0 2 3 2 1"),
                            ("--newline", "5 1 2 4 3 2")):
            self.produce(self.name, jobs)
            output, errors = self.warnings("queue work NAME " + flag, "wc", "-c")
            self.assertEqual((output.split(), errors), (sizes.split(), ""))

    def test_a_job_gets_secrets_only_on_request(self):
        self.varve("queue create NAME")
        secrets = {"VARVE_" + name: "a secret" for name in (
            "NEW_PASSWORD", "AUTH_ADMIN_PASSWORD", "AUTH_USERS_ANA", "TRACING_HEADERS_KEY")}
        for flag, count in (("", 0), ("--keep-password", 5)):
            self.produce(self.name, ["a"])
            seen = self.varve("queue work NAME " + flag, "env", **secrets)
            self.assertEqual((seen.count(" secret\n"), "VARVE_USER=admin" in seen), (count, True))

    def test_a_worker_says_when_a_job_ends_for_good(self):
        self.varve("queue create NAME --deliveries 2 --no-dead-letters")
        self.produce(self.name, ["1", "65", "0"])
        _, errors = self.warnings("queue work NAME", "sh", "-c", 'exit "$(cat)"')
        self.assertEqual((errors.count("exit code"), errors.count("is dropped")), (3, 2))
        self.varve("queue alter NAME --reset " + LETTERS)
        self.produce(self.name, ["a"])
        _, errors = self.warnings("queue work NAME", *REJECT)
        self.assertEqual(("becomes a dead letter" in errors, "dropped" in errors), (True, False))

    def test_a_queue_keeps_failed_jobs_by_default(self):
        created = self.call("POST", "/v1/queues", {"name": self.name}, status=201)
        self.assertEqual(created["created_topics"], [self.name, self.dead])
        config = {one["name"]: one["value"] for one in self.call("GET", self.queue)["config"]}
        self.assertEqual((config[BACKOFF], config["share.retention.hold.enable"]), ("1000", "true"))
        self.call("POST", self.queue + "/config", {"config": {"share.delivery.count.limit": 2}})
        self.produce(self.name, ["1", "65"])
        self.varve("queue work NAME", "sh", "-c", 'exit "$(cat)"')
        self.assertEqual(self.jobs(), [0, 0, 0, 2])

    def test_the_disk_names_a_queue_to_those_who_may_see_it(self):
        self.create(self.name, 1, {"segment.bytes": 16384, "retention.bytes": 1})
        self.varve("queue create NAME")
        for _ in range(10):
            self.produce(self.name, ["x" * 5000])
        self.varve("acl create --principal alice --operation describe --topic NAME")
        self.varve("acl create --principal alice --operation describe --cluster")

        def owners(user):
            holds = self.call("GET", "/v1/disk", None, basic(user))["holds"]
            return [one["owner"] or "" for one in holds
                    if (one["kind"], one["topic"]) == ("queue", self.name)]

        wait_until(lambda: (owners("admin"), owners("alice")) == ([self.name], [""]), "the hold")
        plan = self.start("queue delete NAME --dry-run").communicate(timeout=TIMEOUT)[1]
        self.assertRegex(plan, r"its topics keep \d{5,} bytes on this node")
        self.varve("queue delete NAME")
        wait_until(lambda: not owners("admin"), "the end of the hold")

    def test_start_and_settings(self):
        self.create(self.name, 2)
        self.call("POST", f"/v1/topics/{self.name}/records?partition=1",
                  [{"value": "v", "timestamp": 1000 * i} for i in range(5)])
        for start, ready in (({"start": "latest"}, 0), ({"start": "time", "time": 3000}, 2)):
            self.call("POST", "/v1/queues", {"name": self.name, **start}, status=201)
            self.assertEqual(self.jobs()[0], ready)
            self.call("DELETE", self.queue, status=204)
        self.refused(404, "unknown_queue", "GET", self.queue)
        self.varve("queue create NAME --backoff 1s --deliveries 3")
        self.varve("queue create NAME --if-not-exists --from end")
        self.varve("queue alter NAME --lock 1min --reset " + BACKOFF)
        self.call("POST", self.queue + "/config", {"config": {LETTERS: self.dead}})
        queue = json.loads(self.varve("queue describe NAME --json"))
        self.assertEqual((queue["ready"], queue["configs"]), (5, {
            "share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
            "share.delivery.count.limit": "3", "share.record.lock.duration.ms": "60000",
            LETTERS: self.dead}))
        self.assertEqual(self.audited()[-4:], [
            ("delete_queue", ""),
            ("create_queue",
             f"topics={self.name} start=earliest share.delivery.count.limit=3 {BACKOFF}=1000 "
             f"{LETTERS}={self.dead}"),
            ("alter_queue", f"-{BACKOFF} share.record.lock.duration.ms=60000"),
            ("alter_queue", f"{LETTERS}={self.dead}")])

    def test_a_queue_keeps_its_topics_and_settings(self):
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(self.varve, ["queue create NAME --backoff 1s --if-not-exists"] * 3))
        self.varve("queue alter NAME --topic NAME-more")
        self.varve("topic delete NAME")
        wait_until(lambda: self.open("GET", "/v1/topics/" + self.name).status == 404,
                   "the deletion at this node")
        self.produce(self.name, ["a"])
        self.produce(self.name + "-more", ["b"])
        wait_until(lambda: self.jobs() == [2, 0, 0, 0], "the new topics")
        self.assertEqual(sorted(self.varve("queue work NAME", "cat").split()), ["a", "b"])
        self.refused(409, "group_in_use", "DELETE", "/v1/groups/" + self.name)
        self.assertIn("delete the queue first", self.varve("group delete NAME", status=3))
        self.assertIn(BACKOFF, self.varve("queue describe NAME"))

    def test_resent_letters_stay_resent(self):
        self.with_dead_letters("ab")
        self.call("POST", self.queue + "/resend")
        group = "/v1/groups/__resend." + self.name
        self.refused(409, "group_in_use", "DELETE", group)
        self.assertIn("delete the queue first", self.varve("group delete __resend.NAME", status=3))
        self.assertEqual(self.jobs(), [2, 0, 0, 0])
        self.assertNotIn("__resend." + self.name, self.varve("group list"))
        self.call("DELETE", self.queue, status=204)
        self.call("DELETE", group, status=204)

    def test_the_lag_counts_partitions_that_no_worker_has_read(self):
        self.varve("queue create NAME")
        self.call("POST", f"/v1/topics/{self.name}/partitions", {"partitions": 2}, status=204)
        self.call("POST", f"/v1/topics/{self.name}/records?partition=1", [{"value": "a"}] * 3)
        self.assertEqual(self.jobs()[0], 3)
        self.assertEqual(self.call("GET", "/v1/groups/" + self.name)["lag"], 3)
        wait_until(lambda: json.loads(self.varve("group describe NAME --json"))["lag"] == 3,
                   "the new partition on the command's node")

    def test_a_mistake_creates_nothing(self):
        for body in ({"config": {BACKOFF: -1}}, {"config": {"no": 1}}, {"topics": ["a b"]},
                     {"config": {LETTERS: self.name}}, {"topics": []}, {"start": "soon"},
                     {"time": 1}, {"name": "__resend.a"}, {"name": ""}, {"name": ".."}):
            self.call("POST", "/v1/queues", {"name": self.name, **body}, status=400)
        self.call("GET", "/v1/topics/" + self.name, status=404)
        self.assertIn("no queue", self.varve("queue alter NAME --backoff 1s", status=3))
        self.create(self.name)
        self.varve("group reset NAME --topic NAME --to start")
        for words in ("create", "delete"):
            self.assertIn("is a consumer group", self.varve(f"queue {words} NAME", status=3))

    def test_a_reset_keeps_a_queue(self):
        group = "/v1/groups/" + self.name
        self.varve("queue create NAME")
        self.produce(self.name, ["a", "b", "c"])

        def reset_over_http(target):
            plan = self.call("POST", group + "/reset/preview", {"topic": self.name, **target})
            self.call("POST", group + "/reset", plan, status=204)

        for reset in (lambda: self.varve("group reset NAME --topic NAME --to 1"),
                      lambda: reset_over_http({"to": "offset", "offset": 1})):
            reset()
            self.assertEqual(self.varve("queue work NAME", "cat"), "b\nc\n")
        reset_over_http({"to": "shift", "shift": -1})
        self.assertEqual(self.varve("queue work NAME", "cat"), "c\n")
        self.assertEqual(self.audited()[-1], ("reset_group", f"{self.name}/0=2"))

    def test_a_letter_returns_once_as_it_was(self):
        self.create(self.name, 2)
        self.varve("queue create NAME --dead-letters NAME-dead")
        job = {"key": "k", "value": "v", "headers": [{"name": "h", "value": "x"}]}
        self.call("POST", f"/v1/topics/{self.name}/records?partition=1", [job, job])
        self.varve("queue work NAME", *REJECT)
        step = self.call("POST", self.queue + "/resend", {"max": 1})
        self.assertEqual(step, {"resent": 1, "skipped": 0, "remaining": 1, "ends": [2]})
        self.varve("queue work NAME", *REJECT)
        step = self.call("POST", self.queue + "/resend", {"ends": step["ends"]})
        self.assertEqual((step["resent"], step["remaining"], self.jobs()), (1, 0, [1, 0, 0, 1]))
        records = self.page(self.name, partition=1)["records"]
        self.assertEqual([one["offset"] for one in records], [0, 1])
        again = self.page(self.dead)["records"][-1]
        self.assertEqual([again["key"], again["value"], again["headers"][0]],
                         ["k", "v", *job["headers"]])
        self.assertEqual(self.audited()[-1],
                         ("resend_dead_letters",
                          f"from={self.dead} to={self.name} resent=1 skipped=0"))
        self.varve("queue delete NAME")
        self.varve("queue create NAME --dead-letters NAME-dead --from end")
        self.assertEqual(self.jobs(), [0, 0, 0, 1])

    def test_concurrent_resends_share_many_letters(self):
        self.varve("queue create NAME --dead-letters NAME-dead")
        self.add_letters(600)
        self.add_letters(2, group="another")
        with ThreadPoolExecutor(2) as pool:
            done = json_lines("".join(pool.map(self.varve, ["queue resend NAME --json"] * 2)))
        self.assertEqual([sum(one[key] for one in done) for key in ("resent", "skipped")], [600, 2])
        self.assertEqual(self.jobs(), [600, 0, 0, 0])

    def test_a_refused_letter_is_kept_unless_it_is_skipped(self):
        self.with_dead_letters(["x" * 9000, "small"])
        self.varve("topic alter NAME --config segment.bytes=16384")
        self.create(self.name + "-other")
        self.add_letters(1, topic=self.name + "-other")
        for _ in range(6):  # more often than a job is delivered
            self.call("POST", self.queue + "/resend", status=400)
        self.assertEqual(self.jobs(), [1, 0, 0, 2])
        self.varve("topic alter NAME --reset segment.bytes")
        self.assertIn("not from a topic that the queue", self.varve("queue resend NAME", status=3))
        self.assertEqual(self.varve("queue resend NAME --skip-refused"),
                         "resent 0 dead letters, skipped 1\n")
        self.assertEqual((self.jobs(), self.values(self.name + "-other")), ([2, 0, 0, 0], []))

    def test_a_long_job_keeps_its_lock(self):
        self.varve("queue create NAME --lock 2s")
        self.produce(self.name, ["x" * 500000])  # more than a pipe holds
        self.varve("queue work NAME --max 1", "sh", "-c",
                   '[ "$(sleep 3; wc -c)" -eq 500001 -a "$0" = "" -a "$1" = "[a,b]" ]', "", "[a,b]")
        self.assertEqual(self.jobs(), [0, 0, 0, 0])

    def test_each_permission_is_needed(self):
        alice = basic("alice")

        def grant_in_turn(words, request, *permissions):
            for permission in permissions:
                self.assertIn("needs an ACL", self.varve(words, status=3, user="alice"))
                self.call(*request, alice, status=403)
                self.varve("acl create --principal alice --operation " + permission)

        self.assertEqual(self.call("GET", "/v1/queues", None, alice)["queues"], [])
        grant_in_turn("queue create NAME", ("POST", "/v1/queues", {"name": self.name}),
                      "alter-configs --group NAME", "read --group NAME", "read --topic NAME",
                      "write --topic NAME-dead", "create --topic NAME", "create --topic NAME-dead")
        self.varve("queue create NAME --dead-letters NAME-dead", user="alice")
        self.produce(self.name, ["a"])
        self.varve("queue work NAME", *REJECT, user="alice")
        grant_in_turn("queue resend NAME", ("POST", self.queue + "/resend", {}),
                      "read --topic NAME-dead", "write --topic NAME")
        self.assertEqual(self.varve("queue resend NAME", user="alice"), "resent 1 dead letter\n")
        self.varve("acl create --principal alice --deny --operation all --topic NAME "
                   "--topic NAME-dead")
        queue = self.call("GET", self.queue, None, alice)
        self.assertEqual([queue[key] for key in ("topics", "dead_letter_topic", "dead", "ready")],
                         [[], None, None, None])
        grant_in_turn("queue delete NAME", ("DELETE", self.queue, None), "delete --group NAME")
        self.varve("queue delete NAME", user="alice")
        self.call("GET", self.queue, status=404)


class Faults(QueueTest):
    def setUp(self):
        super().setUp()
        self.serve(SETTINGS)

    def test_a_worker_and_the_resent_letters_outlast_a_kill(self):
        self.with_dead_letters(["a\n", "b\n"])
        worker = self.start("queue work NAME --follow", "cat")
        self.varve("queue resend NAME --max 1")
        self.assertEqual(worker.stdout.readline(), "a\n")
        wait_until(lambda: self.jobs() == [0, 0, 0, 1], "the acknowledgement")
        self.server.kill()
        self.server.start()
        self.assertEqual(self.varve("queue resend NAME"), "resent 1 dead letter\n")
        self.assertEqual(worker.stdout.readline(), "b\n")

    def test_a_running_job_outlasts_a_restart(self):
        self.varve("queue create NAME --lock 1h")
        self.produce(self.name, ["a"])
        worker = self.start("queue work NAME", "sh", "-c",
                            'trap "exit 0" USR1; echo $$; for _ in $(seq 6000); do sleep .1; done')
        job = int(worker.stdout.readline())
        self.server.stop()
        self.server.start()
        jobs = self.jobs()
        os.kill(job, signal.SIGUSR1)
        self.assertEqual(jobs, [0, 1, 0, 0])
        self.assertEqual((worker.wait(TIMEOUT), worker.stdout.read()), (0, ""))
        self.assertEqual(self.jobs(), [0, 0, 0, 0])

    def test_a_worker_does_not_bring_back_a_deleted_queue(self):
        self.varve("queue create NAME")
        self.produce(self.name, ["a\n"])
        worker = self.start("queue work NAME --follow", "cat")
        self.assertEqual(worker.stdout.readline(), "a\n")
        worker.send_signal(signal.SIGSTOP)
        self.server.kill()
        self.server.start()
        self.varve("queue delete NAME")
        worker.send_signal(signal.SIGCONT)
        self.assertEqual((worker.wait(TIMEOUT), worker.stdout.read()), (3, ""))
        self.call("GET", self.queue, status=404)

    def test_a_resend_continues_after_kills(self):
        self.varve("queue create NAME --dead-letters NAME-dead")
        self.add_letters(3000)
        resend = self.start("queue resend NAME")
        for jobs in (1, 1000):
            wait_until(lambda: self.jobs()[0] >= jobs, "some jobs")
            self.server.kill()
            self.server.start()
        self.assertEqual(resend.wait(TIMEOUT), 0)
        self.assertEqual(self.jobs()[3], 0)
        self.server.stop()  # only a worker gets resent jobs from the broker
        [log] = self.server.directory.glob(self.name + "-0.*")
        stored = subprocess.check_output([os.environ["VARVE"], "read", log, "--json"], text=True)
        self.assertEqual({one["value"] for one in json_lines(stored)},
                         {str(i) for i in range(3000)})

    def test_a_full_disk_loses_no_letter(self):
        self.with_dead_letters(["x" * 900000] * 3)
        self.server.limit_file_size(3 << 20)
        self.call("POST", self.queue + "/resend", status=503)
        self.server.kill()
        self.server.start()
        self.varve("queue resend NAME")
        ready, _, _, dead = self.jobs()
        self.assertEqual((ready >= 3, dead), (True, 0))


if __name__ == "__main__":
    unittest.main()
