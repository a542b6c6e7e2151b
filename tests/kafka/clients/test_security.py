"""TLS, mutual TLS, SASL and ACLs with real clients."""

import subprocess
import tempfile
import unittest

from common import kcat, make_producer, read_all, send, values_of
from confluent_kafka import KafkaError, KafkaException
from kafka import KafkaAdminClient, KafkaProducer
from kafka.admin import (ACL, ACLFilter, ACLOperation, ACLPermissionType, ResourcePattern,
                         ResourcePatternFilter, ResourceType)
from varve_server import TIMEOUT, Server, wait_until

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
USERS = {"auth.users.admin": "admin secret", "auth.users.alice": "alice secret",
         "auth.super_users": "admin"}


def sasl(user, mechanism="SCRAM-SHA-256", protocol="SASL_PLAINTEXT"):
    return {"security.protocol": protocol, "sasl.mechanism": mechanism, "sasl.username": user,
            "sasl.password": f"{user} secret"}


def python_sasl(user, mechanism="SCRAM-SHA-256"):
    return {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": mechanism,
            "sasl_plain_username": user, "sasl_plain_password": f"{user} secret"}


class SecurityTest(unittest.TestCase):
    def assert_round_trip(self, server, topic, config):
        values = [b"small", b"large" * 100_000]
        self.assertEqual(send(make_producer(server.address, **config), topic, values), [])
        self.assertEqual(values_of(read_all(server.address, topic, **config)), values)

    def assert_refused(self, server, config, event, reason=""):
        """Starts a client, and waits until the server has logged why it refused it."""
        def count():
            return sum(reason in one["reason"] for one in server.events(event))

        before = count()
        producer = make_producer(server.address, **config)
        producer.produce("refused", b"value")
        wait_until(lambda: count() > before, f"{event} {reason}")
        self.assertEqual(producer.flush(0), 1)


class Sasl(SecurityTest):
    def setUp(self):
        self.server = self.enterContext(Server(USERS))

    def test_every_mechanism_with_handshake_version_1(self):
        for mechanism in MECHANISMS:
            with self.subTest(mechanism):
                self.assert_round_trip(self.server, mechanism, sasl("admin", mechanism))
                wrong = {**sasl("admin", mechanism), "sasl.password": "alice secret"}
                self.assert_refused(self.server, wrong, "kafka_login_failed")
        self.assertNotIn("secret", self.server.log())

    def test_every_mechanism_with_handshake_version_0(self):
        for offset, mechanism in enumerate(MECHANISMS):
            with self.subTest(mechanism):
                producer = KafkaProducer(bootstrap_servers=self.server.address,
                                         **python_sasl("admin", mechanism))
                self.addCleanup(producer.close)
                self.assertEqual(producer.send("topic", b"v").get(TIMEOUT).offset, offset)

    def test_a_client_without_sasl_is_refused(self):
        self.assert_refused(self.server, {}, "kafka_connection_dropped", "before login")

    def test_acls_apply_at_once_and_survive_a_kill(self):
        address = self.server.address
        kcat(address, "-P", "-t", "orders", text="first\n", config=sasl("admin"))

        def write():
            producer = make_producer(address, **sasl("alice"))
            return [error.code() for error in send(producer, "orders", [b"second"])]

        def administer(action):
            admin = KafkaAdminClient(bootstrap_servers=address, **python_sasl("admin"))
            try:
                return action(admin)
            finally:
                admin.close()

        self.assertEqual(write(), [KafkaError.TOPIC_AUTHORIZATION_FAILED])
        acl = ACL("User:alice", "*", ACLOperation.WRITE, ACLPermissionType.ALLOW,
                  ResourcePattern(ResourceType.TOPIC, "orders"))
        self.assertEqual(administer(lambda admin: admin.create_acls([acl]))["succeeded"], [acl])
        self.assertEqual(write(), [])
        with self.assertRaisesRegex(KafkaException, "AUTHORIZATION_FAILED"):
            read_all(address, "orders", **sasl("alice"))

        self.server.kill()
        self.server.start()
        self.assertEqual(write(), [])
        resources = ResourcePatternFilter(ResourceType.ANY, None, acl.resource_pattern.pattern_type)
        selection = ACLFilter("User:alice", None, ACLOperation.ANY, ACLPermissionType.ANY,
                              resources)
        self.assertEqual(administer(lambda admin: admin.describe_acls(selection))[0], [acl])
        administer(lambda admin: admin.delete_acls([selection]))
        self.assertEqual(write(), [KafkaError.TOPIC_AUTHORIZATION_FAILED])


class Tls(SecurityTest):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        signed = ["-CA", "ca.pem", "-CAkey", "ca.key"]
        for name, more in [("ca", []), ("stranger", []), ("admin", signed), ("alice", signed),
                           ("server", [*signed, "-addext", "subjectAltName=IP:127.0.0.1"])]:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                            "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj",
                            f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
                           cwd=cls.folder, check=True, capture_output=True)

    def serve(self, settings):
        return self.enterContext(Server({"tls.certificate": f"{self.folder}/server.pem",
                                         "tls.key": f"{self.folder}/server.key", **settings}))

    def client(self, name=None):
        config = {"security.protocol": "SSL", "ssl.ca.location": f"{self.folder}/ca.pem"}
        if name:
            config["ssl.certificate.location"] = f"{self.folder}/{name}.pem"
            config["ssl.key.location"] = f"{self.folder}/{name}.key"
        return config

    def test_sasl_over_tls(self):
        server = self.serve(USERS)
        self.assert_round_trip(server, "t", {**self.client(), **sasl("admin", "PLAIN", "SASL_SSL")})
        self.assert_refused(server, sasl("admin"), "kafka_connection_refused", "TLS")

    def test_the_certificate_is_the_principal(self):
        server = self.serve({"tls.authority": f"{self.folder}/ca.pem",
                             "tls.client_certificates": "required", "auth.super_users": "CN=admin"})
        self.assert_round_trip(server, "t", self.client("admin"))
        (error,) = send(make_producer(server.address, **self.client("alice")), "t", [b"v"])
        self.assertEqual(error.code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
        denials = wait_until(lambda: server.events("kafka_access_denied"), "the event")
        self.assertEqual(denials[0]["principal"], "User:CN=alice")
        for name in (None, "stranger"):
            self.assert_refused(server, self.client(name), "kafka_connection_refused", "TLS")


if __name__ == "__main__":
    unittest.main()
