"""Certificates, deleted users and the audit log on every gateway of a node and of a cluster."""

import base64
import contextlib
import http.client
import json
import os
import queue
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

import grpc
from varve_cluster import Cluster, varve
from varve_grpc import Client, pb
from varve_server import TIMEOUT, Server, wait_until

LISTENERS = {f"{name}.listen": "127.0.0.1:0" for name in ("http", "json_tcp", "grpc")}


def setUpModule():
    os.chdir(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    Path("password").write_text("secret")
    authority = ["basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign"]
    leaf = ["basicConstraints=CA:false", "subjectAltName=IP:127.0.0.1"]
    for name, issuer, extensions in [
            ("root", None, authority), ("ca", "root", authority), ("sibling", "root", authority),
            ("old", "ca", leaf), ("new", "ca", leaf), ("admin", "ca", leaf),
            ("stranger", "sibling", leaf)]:
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-nodes", "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem",
             *(word for one in extensions for word in ("-addext", one)),
             *(["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key"] if issuer else [])],
            check=True, capture_output=True)
    Path("stranger.pem").write_bytes(content("stranger.pem") + content("sibling.pem"))


def content(file):
    return Path(file).read_bytes()


def install(name):
    for kind in ("pem", "key"):
        Path(f"server.{kind}").write_bytes(content(f"{name}.{kind}"))


def tls_settings(clients):
    install("old")
    return {**LISTENERS, "tls.certificate": "server.pem", "tls.key": "server.key",
            "tls.authority": "ca.pem", "tls.client_certificates": clients,
            "auth.admin_password_file": "password", "tls.certificate_name": "common_name"}


def context_of(who):
    context = ssl.create_default_context(cafile="ca.pem")
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    context.set_alpn_protocols(["h2"])
    if who:
        context.load_cert_chain(f"{who}.pem", f"{who}.key")
    return context


def connect(address, who=None):
    return context_of(who).wrap_socket(socket.create_connection(address.split(":"), TIMEOUT),
                                       server_hostname="127.0.0.1", suppress_ragged_eofs=False)


def read_to_end(peer):
    """Raises unless the server ends with TLS's closing alert."""
    return b"".join(iter(lambda: peer.recv(65536), b""))


def basic(user):
    return "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()


def https(server, method, path, body=None, who="admin", **headers):
    with contextlib.closing(http.client.HTTPSConnection(
            server.addresses["http"], timeout=TIMEOUT, context=context_of(who))) as peer:
        peer.request(method, path, body and json.dumps(body), headers)
        response = peer.getresponse()
        return response.status, response.read().decode()


def grpc_client(server, who=None, login=None):
    own = [content(f"{who}.key"), content(f"{who}.pem")] if who else []
    return Client(server, login, grpc.ssl_channel_credentials(content("ca.pem"), *own))


def send_kafka(peer, key, version, body):
    peer.sendall(struct.pack(">ihhih", 10 + len(body), key, version, 0, 0) + body)


class Suite:
    """Changes go to the first node, and clients to the last."""

    def admin(self, command, **more):
        return varve(*command.split(), "-b", self.nodes[0].address, "--tls-ca", "ca.pem",
                     "--tls-cert", "admin.pem", "--tls-key", "admin.key", **more)

    def add_user(self, name):
        """It may use the topic of its name."""
        self.admin(f"user create {name} --new-password-file password")
        self.admin(f"acl create --principal {name} --operation all --topic {name}")
        self.assertEqual(https(self.nodes[-1], "POST", "/v1/topics", {"name": name})[0], 201)

    def audited(self, resource):
        events = [one for node in self.nodes for one in node.events("audit")
                  if one["resource"] == resource]
        self.assertEqual({(one["principal"], one["host"], one["outcome"]) for one in events},
                         {("User:admin", "127.0.0.1", "done")})
        return [f"{one['listener']} {one['action']} {one['details']}".strip() for one in events]

    def kafka_login(self, node, user):
        peer = self.enterContext(connect(node.address))
        token = f"\0{user}\0secret".encode()
        for request in [(17, 1, b"\0\5PLAIN"), (36, 0, struct.pack(">i", len(token)) + token)]:
            send_kafka(peer, *request)
            self.assertEqual(peer.recv(4096)[8:10], b"\0\0")
        return peer

    def test_deleting_a_user_ends_its_connections(self):
        self.add_user("bob")
        node = self.nodes[-1]
        idle, spared = self.kafka_login(node, "bob"), self.kafka_login(node, "admin")
        polls = [self.kafka_login(one, "bob") for one in self.nodes]
        for peer in polls:  # Fetch, which waits on the leader
            send_kafka(peer, 1, 4, struct.pack(">iiiibih3siiqi", -1, 30_000, 1, 9999, 0,
                                               1, 3, b"bob", 1, 0, 0, 9999))
        lines = self.enterContext(connect(node.addresses["json-tcp"]))
        lines.sendall(b'{"action":"login","user":"bob","password":"secret"}\n')
        self.assertIn(b"User:bob", lines.recv(4096))
        events = self.enterContext(connect(node.addresses["http"]))
        events.sendall(b"GET /v1/topics/bob/events HTTP/1.1\r\nHost: localhost\r\n"
                       + f"Authorization: {basic('bob')}\r\n\r\n".encode())
        self.assertIn(b" 200 ", events.recv(4096))

        self.admin("user delete bob")
        for one in self.nodes:
            wait_until(lambda: https(one, "GET", "/v1/broker", who=None,
                                     Authorization=basic("bob"))[0] == 401, "the deletion")
        self.admin("user create bob --new-password-file password")
        self.assertLess(https(node, "POST", "/v1/topics/bob/records", {"value": "late"})[0], 300)
        for peer in (idle, lines, *polls):
            self.assertNotIn(b"late", read_to_end(peer))
        self.assertRegex(read_to_end(events), rb"^[^{]*event: failure\n.*the user was deleted")
        send_kafka(spared, 18, 0, b"")
        self.assertEqual(spared.recv(4096)[8:10], b"\0\0")

    def test_a_deleted_user_cannot_keep_a_json_connection_busy(self):
        self.admin("user create busy --new-password-file password")
        node, login = self.nodes[0], b'{"action":"login","user":"busy","password":"secret"}\n'

        def is_refused():
            return https(node, "GET", "/v1/broker", who=None, Authorization=basic("busy"))[0] == 401

        wait_until(lambda: not is_refused(), "the user")
        lines = self.enterContext(connect(node.addresses["json-tcp"]))
        lines.sendall(login)
        self.assertIn(b"User:busy", lines.recv(4096))
        self.admin("user delete busy")
        wait_until(is_refused, "the deletion")
        replies = b""
        with contextlib.suppress(ConnectionError, ssl.SSLError):  # it may have been closed as idle
            lines.sendall(login * 3)
            replies = read_to_end(lines)
        self.assertLessEqual(replies.count(b"\n"), 1)

    def test_grpc_streams_of_a_deleted_user_end(self):
        self.add_user("eve")
        client = self.enterContext(grpc_client(self.nodes[-1], login="eve:secret"))
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        requests.put(pb.ProduceRequest(topic="eve", records=[{"value": b"x"}]))
        writes = client.call("ProduceStream", iter(requests.get, None))
        next(writes)
        reads = client.ConsumeStream(topic="eve")
        next(reads)
        self.admin("user delete eve")
        for stream in (writes, reads):
            self.assertRaises(grpc.RpcError, list, stream)
            self.assertEqual(stream.code(), grpc.StatusCode.UNAUTHENTICATED)

    def test_changes_are_logged_with_their_principal(self):
        self.add_user("log")
        self.admin("topic alter log --partitions 2 --config retention.ms=60000")
        self.assertEqual(https(self.nodes[-1], "POST", "/v1/topics", {"name": "log"})[0], 409)
        https(self.nodes[-1], "DELETE", "/v1/topics/log")
        https(self.nodes[-1], "POST", "/v1/topics/log/records", {"value": "x"})
        self.admin("acl delete --principal log")
        self.admin("user delete log")
        self.assertCountEqual(self.audited("log"), [
            *(f"kafka {verb}_credential SCRAM-SHA-{bits}"
              for verb in ("set", "delete") for bits in (256, 512)),
            *(f"kafka {verb}_acl allow all on literal topic from * to User:log"
              for verb in ("create", "delete")),
            "kafka add_partitions partitions=2", "kafka alter_topic retention.ms=60000",
            "http create_topic", "http delete_topic", "http create_topic automatic"])

    def test_grpc_changes_are_logged(self):
        with grpc_client(self.nodes[-1], "admin") as client:
            client.CreateTopic(topic="g")
            client.CreatePartitions(topic="g", partition_count=2)
            client.AlterTopicConfig(topic="g", remove=["retention.ms"])
            client.DeleteTopic(topic="g")
        self.assertEqual(self.audited("g"), [
            "grpc create_topic", "grpc add_partitions partitions=2",
            "grpc alter_topic -retention.ms", "grpc delete_topic"])

    def test_a_deny_for_a_super_user_gets_a_warning(self):
        deny = "acl create --operation all --topic t --deny --principal "
        self.assertIn("not enforced", self.admin(deny + "admin").stderr)
        self.assertEqual(self.admin(deny + "nobody").stderr,
                         "varve: warning: there is no user 'nobody'; create it, or check the "
                         "spelling\n")

    def test_every_port_serves_a_renewed_certificate(self):
        def served():
            names = set()
            for address in [*self.nodes[-1].addresses.values(), *self.peers]:
                with connect(address, "admin") as peer:
                    names.add(peer.getpeercert()["subject"][0][0][1])
            return names

        self.assertEqual(served(), {"old"})
        earlier = self.kafka_login(self.nodes[-1], "admin")
        install("new")
        wait_until(lambda: served() == {"new"}, "the new certificate", pause=0.3)
        send_kafka(earlier, 18, 0, b"")
        self.assertEqual(earlier.recv(4096)[8:10], b"\0\0")
        expiry = ssl.cert_time_to_seconds(
            self.kafka_login(self.nodes[-1], "admin").getpeercert()["notAfter"])
        sample = f'expiry_timestamp_seconds{{file="{os.getcwd()}/server.pem"}} {expiry}\n'
        wait_until(lambda: sample in https(self.nodes[-1], "GET", "/metrics")[1], "the metric")


class OnOneNode(Suite, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes, cls.peers = [cls.enterClassContext(Server(tls_settings("optional")))], []


class InACluster(Suite, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Cluster(3, {
            **tls_settings("optional"), "cluster.certificate": "server.pem",
            "cluster.key": "server.key", "cluster.authority": "ca.pem"})).nodes
        cls.peers = [node.peer for node in cls.nodes]


class MutualTls(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(tls_settings("required")))

    def test_only_probes_need_no_certificate(self):
        for path, status in [("/healthz", 200), ("/readyz", 200), ("/metrics", 403), ("/", 403)]:
            reply = https(self.server, "GET", path, who=None, Authorization=basic("admin"))
            self.assertEqual(reply[0], status)
            self.assertEqual(https(self.server, "GET", path)[0], 200)
        for listener, who in [("json-tcp", None), ("kafka", None), ("http", "stranger")]:
            with self.assertRaises(OSError), connect(self.server.addresses[listener], who) as peer:
                peer.recv(1)

    def test_grpc_trusts_only_the_intermediate(self):
        self.enterContext(grpc_client(self.server, "admin")).ListTopics()
        for who in ("stranger", None):
            with grpc_client(self.server, who) as client:
                with self.assertRaises(grpc.RpcError) as refused:
                    client.ListTopics()
                self.assertEqual(refused.exception.code(), grpc.StatusCode.UNAVAILABLE)

    def test_commands_check_the_issuer_and_the_name(self):
        port = self.server.address.split(":")[1]
        for group in ("topic", "user"):
            for host, authority in [("127.0.0.1", "sibling.pem"), ("localhost", "ca.pem")]:
                result = varve(group, "list", "-b", f"{host}:{port}", "--tls-ca", authority,
                               "--tls-cert", "admin.pem", "--tls-key", "admin.key", check=False)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn("certificate", result.stderr)

    def test_sighup_reloads(self):
        self.server.process.send_signal(signal.SIGHUP)
        wait_until(lambda: {one["listener"] for one in self.server.events("certificate_reloaded")}
                   == set(self.server.addresses), "a reload of every listener")


class Commands(unittest.TestCase):
    def test_an_open_broker_takes_no_user_or_acl_by_default(self):
        with Server() as server:
            for words, advice in [
                    ("acl create --principal a --operation all --cluster", "auth.acls"),
                    ("user create a --new-password-file password", "auth.mechanisms")]:
                refused = varve(*words.split(), "-b", server.address, check=False)
                self.assertNotEqual(refused.returncode, 0)
                self.assertIn(advice, refused.stderr)
            varve("topic", "list", "-b", server.address)

    def test_a_secured_broker_does_not_start_without_its_settings(self):
        with Server({"auth.admin_password": "secret"}) as server:
            server.stop()
            del server.settings["auth.admin_password"]
            self.assertRaisesRegex(RuntimeError, "--admin-password-file", server.start)
            server.settings["auth.acls"] = "false"
            self.assertRaisesRegex(RuntimeError, "no user exists", server.start)
            server.settings["auth.mechanisms"] = "[]"
            server.start()
            varve("topic", "list", "-b", server.address)

    def test_an_unenforced_acl_gets_a_warning(self):
        with Server({"auth.acls": "false"}) as server:
            made = varve("acl", "create", "--principal", "a", "--operation", "all", "--cluster",
                         "-b", server.address)
            self.assertIn("auth.acls", made.stderr)
            self.assertIn("auth.acls", server.events("security_warning")[0]["advice"])

    def test_a_connection_to_a_node_sends_its_name_but_no_address(self):
        context, names = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
        context.load_cert_chain("old.pem", "old.key")
        context.sni_callback = lambda _, name, __: names.append(name)
        for host in ("localhost", "127.0.0.1"):
            listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
            listener.settimeout(TIMEOUT)
            with subprocess.Popen(
                    [os.environ["VARVE"], "node", "list", f"{host}:{listener.getsockname()[1]}",
                     "--certificate", "admin.pem", "--key", "admin.key", "--authority", "ca.pem"],
                    stderr=subprocess.DEVNULL) as command:
                with contextlib.suppress(OSError):
                    context.wrap_socket(listener.accept()[0], server_side=True).close()
                command.kill()
        self.assertEqual(names, ["localhost", None])


if __name__ == "__main__":
    unittest.main()
