"""Listeners, tokens and quotas together. tests/cluster/clients runs the same on three nodes."""

import struct
import subprocess
import tempfile
import unittest

from common import create_topic, exchange, kcat, make_producer, read_all, send
from mock_issuer import Issuer
from varve_server import TIMEOUT, Server, wait_until

OUTSIDE = "kafka.listeners.outside."


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def call(address, key, body):
    """Version 0 of an API that Debian's clients lack. Returns what follows the throttle time."""
    return exchange(address, struct.pack(">hhih", key, 0, 0, -1) + body)[8:]


def certificate(folder, name, subject):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-utf8", "-subj",
                    subject, "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout",
                    f"{name}.key", "-out", f"{name}.pem"],
                   cwd=folder, check=True, capture_output=True)
    return f"{folder}/{name}.pem", f"{folder}/{name}.key"


class SharedBroker(unittest.TestCase):
    def deploy(self, settings):
        """Returns the nodes, and a function that starts them again."""
        server = self.enterContext(Server(settings))
        return [server], server.start

    def set_producer_rate(self, address, user, rate):
        """Returns the encoded quota."""
        one = struct.pack(">i", 1)
        entity = one + string("user") + string(user)
        quota = one + entity + one + string("producer_byte_rate") + struct.pack(">d", rate)
        self.assertEqual(call(address, 49, quota + bytes(2))[4:6], bytes(2))
        return quota

    def test_inside_and_outside_clients_share_a_broker(self):
        issuer = self.enterContext(Issuer())
        pem, key = certificate(self.enterContext(tempfile.TemporaryDirectory()), "node", "/CN=node")
        nodes, restart = self.deploy({
            **issuer.settings, "auth.mechanisms": "[]", OUTSIDE + "listen": "127.0.0.1:0",
            OUTSIDE + "advertise": "localhost", OUTSIDE + "auth.mechanisms": "OAUTHBEARER",
            OUTSIDE + "tls.certificate": pem, OUTSIDE + "tls.key": key})
        quota = self.set_producer_rate(nodes[0].address, "alice", 500)
        for node in nodes:
            node.kill()
        restart()
        for node in nodes:
            wait_until(lambda: call(node.address, 48, bytes(5)).endswith(quota), "the quota")

        login = {"security.protocol": "SASL_SSL", "ssl.ca.location": pem,
                 "broker.address.family": "v4", **issuer.client_settings}
        for listener, host, config in [("kafka", "127.0.0.1", {}), ("outside", "localhost", login)]:
            throttles = []
            producer = make_producer(nodes[-1].addresses[listener], **config,
                                     throttle_cb=throttles.append)
            producer.poll(0)  # asks for the token
            expected = {(host, int(node.addresses[listener].split(":")[1])) for node in nodes}
            wait_until(lambda: expected == {
                (broker.host, broker.port)
                for broker in producer.list_topics("t", TIMEOUT).brokers.values()}, "all nodes")
            self.assertEqual(send(producer, "t", [b"x" * 20_000]), [])
            producer.poll(0)
            self.assertEqual(bool(throttles), listener == "outside")
        self.assertEqual(len(read_all(nodes[0].addresses["outside"], "t", **login)), 2)

    def test_producers_that_share_a_quota_are_answered_before_they_wait(self):
        nodes, _ = self.deploy({})
        address = nodes[0].address
        quota = self.set_producer_rate(address, "ANONYMOUS", 10)
        for node in nodes:
            wait_until(lambda: call(node.address, 48, bytes(5)).endswith(quota), "the quota")
        create_topic(address, "t")
        self.assertEqual(read_all(address, "t"), [])  # it has a leader, so no request is repeated
        throttles = []
        producers = [make_producer(address, throttle_cb=throttles.append) for _ in range(4)]
        for producer in producers:
            self.assertEqual(send(producer, "t", [b"x" * 20_000]), [])  # half an hour's worth
            producer.poll(0)
        self.assertEqual(sum(one.throttle_time > 0 for one in throttles), 4)
        self.assertEqual(len(read_all(address, "t")), 4)


class Subjects(unittest.TestCase):
    def test_a_principal_can_have_the_form_of_kafka(self):
        pem, key = certificate(self.enterContext(tempfile.TemporaryDirectory()), "both",
                               "/DC=org/street=1 #2/O= Käse, a=b /OU=x+UID=7/serialNumber=42"
                               "/CN=alice/emailAddress=a@b.c")
        server = self.enterContext(Server({
            "tls.certificate": pem, "tls.key": key, "tls.authority": pem, "auth.acls": "true",
            "tls.client_certificates": "required", "tls.certificate_name": "java_subject"}))
        kcat(server.address, "-L", "-t", "t", config={
            "security.protocol": "SSL", "ssl.ca.location": pem, "ssl.certificate.location": pem,
            "ssl.key.location": key})
        denials = wait_until(lambda: server.events("kafka_access_denied"), "the event")
        self.assertEqual(denials[0]["principal"],  # X500Principal.getName() of Java 17
                         r"User:1.2.840.113549.1.9.1=#16056140622e63,CN=alice,2.5.4.5=#13023432,"
                         r"OU=x+UID=7,O=\ Käse\, a\=b\ ,STREET=1 \#2,DC=org")


if __name__ == "__main__":
    unittest.main()
