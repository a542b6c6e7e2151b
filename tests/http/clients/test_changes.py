"""Changes of topics and groups, with their previews. A cluster runs this suite too."""

import json
import os
import subprocess
import unittest

from common import LISTENERS, GatewayTest, basic
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka import KafkaAdminClient
from kafka.admin import ACL, ACLOperation, ACLPermissionType, ResourcePattern, ResourceType
from varve_server import TIMEOUT, Server, wait_until

SETTINGS = {**LISTENERS, "auth.users.admin": "admin secret", "auth.users.alice": "alice secret",
            "auth.super_users": "admin"}


class Changes(GatewayTest):
    """Each test has a topic and a group, which are named after it."""

    headers = basic("admin")

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(SETTINGS))

    def setUp(self):
        self.name = self.id().split(".")[-1]
        self.topic, self.group = f"/v1/topics/{self.name}", f"/v1/groups/{self.name}"
        self.fill()

    def fill(self):
        self.create(self.name, 2)
        self.call("POST", self.topic + "/records?partition=0",
                  [{"value": str(i), "timestamp": 1000 * i} for i in range(10)])
        self.produce(self.name, ["a", "b"], 1)
        self.commit(4)

    def commit(self, offset, topic=None):
        self.call("POST", self.group + "/offsets",
                  {"offsets": [{"topic": topic or self.name, "partition": 0, "offset": offset}]},
                  status=204)

    def committed(self):
        return [one["offset"] for one in self.call("GET", self.group + "/offsets")["offsets"]]

    def preview(self, to, **rest):
        return self.call("POST", self.group + "/reset/preview", {"to": to, **rest})

    def alter(self, config, **rest):
        self.call("POST", self.topic + "/config", {"config": config, **rest}, status=204)

    def config(self):
        return {one["name"]: one["value"] for one in self.call("GET", self.topic)["config"]
                if not one["is_default"]}

    def assert_audit(self, action, *details, servers=None):
        def logged():
            return [(one["principal"], one["details"]) for server in servers or [self.server]
                    for one in server.events("audit")
                    if (one["action"], one["resource"]) == (action, self.name)]
        wait_until(lambda: len(logged()) >= len(details), "the audit events")
        self.assertEqual(logged(), [("User:admin", one) for one in details])

    def client(self, kind, settings):
        return kind({"bootstrap.servers": self.server.address, "sasl.mechanism": "PLAIN",
                     "security.protocol": "SASL_PLAINTEXT", "sasl.username": "admin",
                     "sasl.password": "admin secret", **settings})

    def admin(self):
        admin = KafkaAdminClient(bootstrap_servers=self.server.address, api_version=(2, 5, 0),
                                 security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
                                 sasl_plain_username="admin", sasl_plain_password="admin secret")
        self.addCleanup(admin.close)
        return admin

    def test_settings_and_partitions(self):
        path, config = self.topic + "/config", {"retention.ms": 3600000}
        preview = self.call("POST", path + "/preview", {"config": config})
        self.assertEqual(preview["changes"], [{"name": "retention.ms", "old_value": "-1",
                                               "value": "3600000", "is_default": False}])
        self.assertEqual(preview["warnings"],
                         ["Records appended more than 1 hour ago will be deleted."])
        self.assertEqual(self.config(), {})
        body = {"config": config, "revision": preview["revision"]}
        self.refused(409, "stale_preview", "POST", path, {**body, "config": {"retention.ms": 1}})
        self.alter(**body)
        self.alter({"preallocate": True})
        self.assertEqual(self.config(), {"retention.ms": "3600000", "preallocate": "true"})
        self.alter({"retention.ms": None})
        self.refused(409, "stale_preview", "POST", path, body)
        self.assertEqual(self.config(), {"preallocate": "true"})
        self.assert_audit("alter_topic", "retention.ms=3600000", "preallocate=true",
                          "-retention.ms")

        grow = ("POST", self.topic + "/partitions", {"partitions": 3})
        self.call(*grow, status=204)
        self.refused(400, "invalid_partitions", *grow, field="partitions")
        self.assertEqual(self.produce(self.name, ["c"], 2), [{"partition": 2, "offset": 0}])
        self.assert_audit("add_partitions", "partitions=3")

    def test_a_request_with_a_topic_id_reaches_no_other_topic(self):
        config = {"config": {"retention.ms": 1}}
        requests = [("GET", "", None), ("POST", "/records", {"value": "a"}),
                    ("POST", "/config/preview", config), ("POST", "/config", config),
                    ("POST", "/partitions", {"partitions": 3}), ("DELETE", "", None)]
        query = "?topic_id=" + self.call("GET", self.topic)["id"]
        self.call("POST", self.topic + "/records" + query, {"value": "a"})
        self.call("DELETE", self.topic + query, status=204)
        for method, path, body in requests:
            self.refused(404, "unknown_topic", method, self.topic + path + query, body)
        self.create(self.name, 2)
        for method, path, body in requests:
            self.refused(410, "topic_replaced", method, self.topic + path + query, body)
        topic = self.call("GET", self.topic)
        self.assertEqual((topic["record_count"], topic["partition_count"], self.config()),
                         (0, 2, {}))

    def test_bad_input(self):
        for path in [self.topic + "/config", self.topic + "/config/preview"]:
            for config in [{"retention.ms": "soon"}, {"unknown": None}, {"write.quorum": 9}]:
                self.refused(400, "invalid_config", "POST", path, {"config": config})
            for config in [None, {}, [1], {"retention.ms": []}]:
                self.refused(400, "invalid_request", "POST", path, {"config": config})
        path, own = self.group + "/reset/preview", {"to": "latest", "topic": self.name}
        for field, body in [("to", {"to": "start"}), ("offset", {"to": "offset", "offset": -1}),
                            ("offset", {**own, "offset": 1}), ("shift", {"to": "shift"}),
                            ("time", {"to": "time", "time": "noon"}),
                            ("partitions", {"to": "latest", "partitions": [0]}),
                            ("partitions", {**own, "partitions": []}),
                            ("partitions", {**own, "partitions": ["0"]}),
                            ("shift", {**own, "to": "shift", "shift": 1, "partitions": [1]})]:
            self.refused(400, "invalid_request", "POST", path, body, field=field)
        self.refused(404, "unknown_partition", "POST", path, {**own, "partitions": [2]})
        self.refused(404, "unknown_topic", "POST", path, {**own, "topic": "none"})
        self.refused(400, "invalid_request", "POST", "/v1/groups/none/reset/preview",
                     {"to": "latest"}, field="topic")
        plan = self.preview("latest")
        for wrong in [{"revision": None}, {"offsets": []}, {"offsets": plan["offsets"] * 2}]:
            self.refused(400, "invalid_request", "POST", self.group + "/reset", {**plan, **wrong})

    def test_a_reset_applies_its_preview(self):
        for to, value, expected in [
                ("earliest", None, [0, 0]), ("latest", None, [10, 2]), ("offset", 7, [7, 2]),
                ("time", 2500, [3, 0]), ("time", "1970-01-01T00:00:05Z", [5, 0]),
                ("time", "1969-12-31T23:59:59.999Z", [0, 0]), ("time", "9999-01-01", [10, 2]),
                ("shift", -3, [1]), ("shift", -2**63, [0]), ("shift", 2**63 - 1, [10])]:
            plan = self.preview(to, **({to: value} if value else {}))
            self.assertEqual([one["offset"] for one in plan["offsets"]], expected, (to, value))
        self.assertEqual(self.preview("latest", topic=self.name, partitions=[1])["offsets"],
                         [{"topic": self.name, "partition": 1, "old_offset": None, "offset": 2,
                           "start_offset": 0, "end_offset": 2}])
        plan = self.preview("latest")
        self.assertEqual(self.committed(), [4])
        self.produce(self.name, ["late"])
        self.call("POST", self.group + "/reset", plan, status=204)
        self.assertEqual(self.committed(), [10, 2])

        consumer = self.client(Consumer, {"group.id": self.name, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        self.create("uncommitted")
        self.assertEqual(self.call("GET", "/v1/topics/uncommitted/groups"), {"groups": []})
        consumer.subscribe([self.name, "uncommitted"])
        self.assertEqual(consumer.poll(TIMEOUT).value(), b"late")
        for topic, lag in [(self.name, 1), ("uncommitted", 0)]:
            [one] = wait_until(lambda: self.call("GET", f"/v1/topics/{topic}/groups")["groups"],
                               "the assignment")
            self.assertEqual((one["name"], one["member_count"], one["lag"]), (self.name, 1, lag))
        self.refused(409, "non_empty_group", "POST", self.group + "/reset",
                     self.preview("earliest"))
        self.assert_audit("reset_group", f"{self.name}/0=10 {self.name}/1=2")

    def test_a_stale_reset_is_refused(self):
        stale = (409, "stale_preview", "POST", self.group + "/reset")
        plan = self.preview("earliest")
        self.refused(*stale, {**plan, "offsets": self.preview("latest")["offsets"]})
        self.commit(5)
        self.refused(*stale, plan)
        self.call("DELETE", self.topic, status=204)
        self.fill()
        self.refused(*stale, plan)
        plan = self.preview("earliest")
        self.alter({"retention.ms": 1})
        wait_until(lambda: self.preview("earliest")["offsets"][0]["offset"], "retention", pause=0.1)
        self.assertIn("has been deleted", self.refused(*stale, plan))
        self.assertEqual(self.committed(), [4])

    def test_an_open_transaction_blocks_a_reset(self):
        plan = self.preview("earliest")
        consumer = self.client(Consumer, {"group.id": self.name})
        self.addCleanup(consumer.close)
        producer = self.client(Producer, {"transactional.id": self.name})
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        producer.send_offsets_to_transaction([TopicPartition(self.name, 0, 9)],
                                             consumer.consumer_group_metadata(), TIMEOUT)
        self.refused(503, "unstable_offset_commit", "POST", self.group + "/reset", plan)
        producer.abort_transaction(TIMEOUT)

    def test_a_deletion_checks_its_revision(self):
        def deletion():
            return "DELETE", f"{self.group}?revision={self.call('GET', self.group)['revision']}"
        request = deletion()
        self.commit(5)
        self.refused(409, "stale_preview", *request)
        self.refused(400, "invalid_request", "DELETE", self.group + "?revision=", field="revision")
        request = deletion()
        self.produce(self.name, ["late"])
        self.call(*request, status=204)
        self.refused(404, "unknown_group", *request)
        self.commit(6)
        self.admin().delete_consumer_groups([self.name])
        self.assert_audit("delete_group", "", "", servers=getattr(self, "nodes", None))

    def command(self, *words, user="admin", status=0):
        done = subprocess.run(
            [os.environ["VARVE"], *words, "-b", self.server.address, "--timeout", "60s"], text=True,
            capture_output=True, timeout=TIMEOUT,
            env={**os.environ, "VARVE_USER": user, "VARVE_PASSWORD": user + " secret"})
        self.assertEqual(done.returncode, status, done.stderr)
        return done

    def test_lag_before_a_commit(self):
        consumer = self.client(Consumer, {"group.id": self.name, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.subscribe([self.name])
        self.assertIsNone(consumer.poll(TIMEOUT).error())
        offsets = self.call("GET", self.group)["offsets"]
        self.assertEqual([(one["offset"], one["lag"]) for one in offsets], [(4, 6), (-1, 2)])

    def open_transaction(self):
        producer = self.client(Producer, {"transactional.id": self.name,
                                          "transaction.timeout.ms": 900_000})
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        producer.produce(self.name, b"open", partition=1)
        self.assertEqual(producer.flush(TIMEOUT), 0)
        self.produce(self.name, ["late"], 1)

    def assert_aborted(self):
        wait_until(lambda: not self.call("GET", "/v1/transactions")["transactions"], "the abort")
        read = self.command("consume", self.name, "-p", "1")
        self.assertEqual((read.stdout, read.stderr), ("a\nb\nlate\n", ""))
        self.assert_audit("abort_transaction", "")

    def test_abort_over_http(self):
        self.open_transaction()
        [listed] = self.call("GET", "/v1/transactions")["transactions"]
        self.assertEqual(listed["partitions"],
                         [{"topic": self.name, "partition": 1, "first_offset": 2, "held_back": 2}])
        self.assertEqual(self.call("GET", self.topic)["partitions"][1]["held_back"], 2)
        self.assertEqual(self.call("GET", "/v1/transactions", None, basic("alice")),
                         {"transactions": []})
        abort = f"/v1/transactions/{self.name}/abort?start_time_ms="
        self.refused(404, "unknown_transaction", "POST", "/v1/transactions/other/abort")
        self.refused(400, "invalid_request", "POST", abort)
        self.refused(409, "invalid_txn_state", "POST", abort + "1")
        self.call("POST", abort + str(listed["start_time_ms"]), status=204)
        self.assert_aborted()

    def test_abort_with_the_command(self):
        self.open_transaction()
        self.assertIn("holds back 2 offsets", self.command("consume", self.name).stderr)
        self.command("transaction", "abort", self.name, "--dry-run")
        self.command("transaction", "abort", self.name, user="alice", status=3)
        listed = json.loads(self.command("transaction", "list", "--json").stdout)
        self.assertEqual((listed["topics"], listed["held_back"]), ([self.name], 2))
        self.command("transaction", "abort", self.name)
        self.assert_aborted()

    def test_acls(self):
        admin = self.admin()

        def needs(operation, kind, *request, then):
            self.refused(403, "access_denied", *request)
            admin.create_acls([ACL("User:alice", "*", ACLOperation[operation],
                                   ACLPermissionType.ALLOW,
                                   ResourcePattern(ResourceType[kind], self.name))])
            wait_until(lambda: self.open(*request).status == then, operation)

        self.produce("hidden", ["a"])
        self.commit(0, "hidden")
        self.headers = basic("alice")
        consumers = ("GET", self.topic + "/groups")
        needs("DESCRIBE", "TOPIC", *consumers, then=200)
        self.assertEqual(self.call(*consumers), {"groups": []})
        preview = ("POST", self.group + "/reset/preview")
        needs("DESCRIBE", "GROUP", *preview, {"to": "latest"}, then=200)
        self.refused(403, "access_denied", *preview, {"to": "latest", "topic": "hidden"})
        self.assertEqual([one["lag"] for one in self.call(*consumers)["groups"]], [8])
        plan = self.preview("latest")
        self.assertEqual({one["topic"] for one in plan["offsets"]}, {self.name})
        needs("READ", "GROUP", "POST", self.group + "/reset", {}, then=400)
        needs("READ", "TOPIC", "POST", self.group + "/reset", plan, then=204)
        needs("ALTER", "TOPIC", "POST", self.topic + "/partitions", {"partitions": 3}, then=204)
        needs("ALTER_CONFIGS", "TOPIC", "POST", self.topic + "/config",
              {"config": {"retention.ms": None}}, then=204)
        needs("DELETE", "GROUP", "DELETE", self.group, then=204)


if __name__ == "__main__":
    unittest.main()
