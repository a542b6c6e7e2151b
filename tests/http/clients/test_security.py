"""Logins, ACLs, TLS, and the Host and Origin checks."""

import re
import ssl
import subprocess
import tempfile
import unittest

from common import OPENAPI, GatewayTest, basic
from kafka import KafkaAdminClient
from kafka.admin import ACL, ACLOperation, ACLPermissionType, ResourcePattern, ResourceType

USERS = {"auth.users.admin": "admin secret", "auth.users.alice": "alice secret",
         "auth.super_users": "admin"}
ALICE = {"action": "login", "user": "alice", "password": "alice secret"}
WRITE = {"action": "write", "topic": "t", "message": "m"}
COMMIT = {"offsets": [{"topic": "t", "partition": 0, "offset": 0}]}
PUBLIC = {"get_health": 200, "get_readiness": 200, "get_console": 200, "get_console_file": 200,
          "get_session": 200, "create_session": 400, "delete_session": 200}


def every_route():
    names = {"topic": "t", "partition": "0", "group": "g", "file": "main.js", "node": "1",
             "user": "alice", "transaction": "x", "queue": "g"}
    for pattern, item in OPENAPI["paths"].items():
        for method, operation in item.items():
            path = re.sub(r"\{(\w+)\}", lambda found: names[found[1]], pattern)
            yield operation["operationId"], method.upper(), path


class Access(GatewayTest):
    headers = basic("admin")

    def setUp(self):
        self.serve(USERS)
        self.produce("t", ["first"])

    def grant(self, operation, name, kind=ResourceType.TOPIC, permission=ACLPermissionType.ALLOW):
        admin = KafkaAdminClient(bootstrap_servers=self.server.address,
                                 security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
                                 sasl_plain_username="admin", sasl_plain_password="admin secret")
        self.addCleanup(admin.close)
        acl = ACL("User:alice", "*", operation, permission, ResourcePattern(kind, name))
        self.assertEqual(admin.create_acls([acl])["succeeded"], [acl])

    def test_every_route_but_the_probes_and_the_login_form_needs_a_login(self):
        self.headers = {}
        for name, method, path in every_route():
            self.call(method, path, status=PUBLIC.get(name, 401))
        self.assertIn("Basic", self.open("GET", "/v1/broker").getheader("WWW-Authenticate"))
        for wrong in [basic("admin", "wrong"), basic("nobody"), {"Authorization": "Basic !"}]:
            self.refused(401, "unauthenticated", "GET", "/v1/broker", None, wrong)
        self.assertNotIn("secret", self.server.log())

    def test_a_login_lasts_one_request(self):
        login = basic("admin")["Authorization"].encode()
        replies = self.raw(b"GET /v1/broker HTTP/1.1\r\nAuthorization: " + login + b"\r\n\r\n"
                           b"GET /v1/broker HTTP/1.1\r\n\r\n")
        self.assertEqual(re.findall(rb"HTTP/1.1 (\d+)", replies), [b"200", b"401"])

    def test_a_user_without_acls_is_denied_everything(self):
        self.call("POST", "/v1/groups/g/offsets", COMMIT, status=204)
        self.headers = basic("alice")
        harmless = {*PUBLIC, "get_broker", "get_openapi", "list_topics", "list_groups",
                    "list_transactions", "list_queues"}
        for name, method, path in every_route():
            if name not in harmless:
                body = {"name": "new"} if method == "POST" else None
                self.refused(403, "access_denied", method, path, body)
        self.assertEqual(self.call("GET", "/v1/topics"), {"topics": []})
        self.assertEqual(self.call("GET", "/v1/groups"), {"groups": []})
        replies = self.talk(ALICE, WRITE, {"action": "read", "topic": "t"})
        self.assertEqual([one["error"]["code"] for one in replies[1:]], ["access_denied"] * 2)

    def test_holds_name_only_the_topics_that_a_user_may_describe(self):
        def topics():
            disk = self.call("GET", "/v1/disk", None, basic("alice"))
            return [one["topic"] for one in disk["holds"]]

        self.grant(ACLOperation.DESCRIBE, "kafka-cluster", ResourceType.CLUSTER)
        self.assertEqual(set(topics()), {None})
        self.grant(ACLOperation.DESCRIBE, "t")
        self.assertIn("t", topics())

    def test_acls_apply_at_once(self):
        self.headers = basic("alice")
        self.grant(ACLOperation.WRITE, "*")
        self.produce("t", ["second"])
        self.assertEqual(self.talk(ALICE, WRITE)[1]["offset"], 2)
        self.assertEqual(self.call("GET", "/v1/topics/t")["config"], [])
        self.assertIn("Create", self.refused(403, "access_denied", "POST", "/v1/topics/new/records",
                                             {"value": ""}))
        self.assertIn("Create", self.talk(ALICE, {**WRITE, "topic": "new"})[1]["error"]["message"])
        self.grant(ACLOperation.CREATE, "new")
        self.produce("new", ["a"])

        self.grant(ACLOperation.READ, "g", ResourceType.GROUP)
        self.refused(403, "access_denied", "POST", "/v1/groups/g/offsets", COMMIT)
        self.grant(ACLOperation.READ, "t")
        self.call("POST", "/v1/groups/g/offsets", COMMIT, status=204)
        events = self.tail("t/events")
        self.grant(ACLOperation.READ, "t", permission=ACLPermissionType.DENY)
        self.produce("t", ["hidden"])
        self.assertEqual(events.next()["error"]["code"], "access_denied")

    def test_json_without_a_valid_login_is_closed(self):
        for first in [WRITE, {**ALICE, "password": "wrong"}]:
            admin = {**ALICE, "user": "admin", "password": "admin secret"}
            [reply] = self.talk(first, admin, WRITE)
            self.assertEqual(reply["error"]["code"], "unauthenticated")
        self.assertEqual(self.values("t"), ["first"])


class Browsers(GatewayTest):
    def test_host(self):
        self.serve({"http.hosts": "Logs.Example"})
        for host in ["localhost:1", "127.0.0.1", "[::1]:80", "logs.example:443"]:
            self.call("GET", "/v1/topics", None, {"Host": host})
        for host in ["other.example", "127.0.0.1.other.example:80", "localhost.other.example"]:
            self.refused(403, "unknown_host", "GET", "/v1/topics", None, {"Host": host})

    def test_origin(self):
        self.serve({"http.origins": "https://app.example/"})
        post = ("POST", "/v1/topics/t/records", {"value": "a"})
        for origin in ["https://other.example", "null", "http://127.0.0.1:1"]:
            self.refused(403, "foreign_origin", *post, {"Origin": origin})
            self.refused(403, "foreign_origin", "OPTIONS", post[1], None, {"Origin": origin})
        self.refused(403, "foreign_origin", "GET", "/v1/topics", None,
                     {"Sec-Fetch-Site": "cross-site"})
        self.call("GET", "/", None, {"Sec-Fetch-Site": "cross-site"})
        self.call(*post, {"Origin": "http://" + self.server.addresses["http"]})
        for request in [post, ("OPTIONS", post[1], None)]:
            response = self.open(*request, {"Origin": "https://app.example"})
            self.assertEqual(response.getheader("Access-Control-Allow-Origin"),
                             "https://app.example")
        self.assertEqual(self.values("t"), ["a", "a"])


class Tls(GatewayTest):
    def test_certificates_and_passwords(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        signed = ["-CA", "ca.pem", "-CAkey", "ca.key"]
        signed += ["-addext", "basicConstraints=CA:FALSE"]
        # From 3.13 on, Python refuses a CA that does not state its key usage.
        for name, more in [("ca", ["-addext", "keyUsage=keyCertSign"]), ("admin", signed),
                           ("server", [*signed, "-addext", "subjectAltName=IP:127.0.0.1"])]:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                            f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
                           cwd=folder, check=True, capture_output=True)
        self.serve({**USERS, "tls.certificate": f"{folder}/server.pem",
                    "tls.key": f"{folder}/server.key", "tls.authority": f"{folder}/ca.pem",
                    "tls.client_certificates": "optional", "tls.certificate_name": "common_name"})
        self.tls = ssl.create_default_context(cafile=f"{folder}/ca.pem")
        self.refused(401, "unauthenticated", "GET", "/v1/broker")
        self.assertEqual(self.call("GET", "/v1/broker", None, basic("alice"))["principal"],
                         "User:alice")
        self.assertEqual(self.talk(ALICE)[0]["principal"], "User:alice")
        login = self.open("POST", "/v1/session", {"user": "alice", "password": "alice secret"})
        self.assertIn("; Secure", login.getheader("Set-Cookie"))

        self.tls.load_cert_chain(f"{folder}/admin.pem", f"{folder}/admin.key")
        self.produce("t", ["x" * 200_000])
        events = self.tail("t/events?from=start")
        self.assertEqual(self.talk(WRITE)[0]["offset"], 1)
        self.assertEqual(events.values(2), ["x" * 200_000, "m"])


if __name__ == "__main__":
    unittest.main()
