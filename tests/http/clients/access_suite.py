"""Users, ACLs and sessions over HTTP, for one node and for a cluster."""

import json
import os
import subprocess
from urllib.parse import quote, urlencode

from common import basic
from varve_server import TIMEOUT, wait_until

SECURED = {"auth.users.admin": "admin secret", "auth.super_users": "admin"}
ADMIN = basic("admin")
INVALID = (400, "invalid_request")


class AccessSuite:
    """For a GatewayTest whose `servers` all tests share. Requests go to `self.server`."""

    headers = ADMIN

    def setUp(self):
        self.server = self.servers[0]

    def everywhere(self, status, headers, path="/v1/broker"):
        for self.server in reversed(self.servers):
            wait_until(lambda: self.open("GET", path, None, headers).status == status, status)

    def add_user(self, name):
        self.call("POST", "/v1/users", {"name": name, "password": name + " secret"}, status=201)

    def grant(self, *acls):
        return self.call("POST", "/v1/acls", {"acls": acls}, status=201)

    def log_in(self, user):
        response = self.open("POST", "/v1/session", {"user": user, "password": user + " secret"})
        self.assertEqual(json.load(response), {"principal": "User:" + user, "can_log_out": True})
        cookie, attributes = response.getheader("Set-Cookie").split("; ", 1)
        self.assertEqual(attributes, "Path=/; HttpOnly; SameSite=Strict")
        return {"Cookie": f"a=b; {cookie}; c=d"}

    def audited(self, resource, principal="User:admin"):
        return [one["action"] for one in self.server.events("audit")
                if (one["resource"], one["principal"], one["listener"], one["outcome"])
                == (resource, principal, "http", "done")]

    def test_users(self):
        name = "a/b +é"
        path = "/v1/users/" + quote(name, safe="")
        self.add_user(name)
        self.refused(409, "user_already_exists", "POST", "/v1/users",
                     {"name": name, "password": "other"})
        self.everywhere(200, basic(name))
        session = self.log_in(name)
        self.call("POST", path + "/password", {"password": "new", "iterations": 5000}, status=204)
        self.assertIn({"name": name, "credentials": [
            {"mechanism": f"SCRAM-SHA-{bits}", "iterations": 5000} for bits in (256, 512)]},
            self.call("GET", "/v1/users")["users"])
        self.everywhere(200, basic(name, "new"))
        self.everywhere(401, basic(name))
        self.everywhere(401, session)
        self.call("DELETE", path, status=204)
        self.everywhere(401, basic(name, "new"))
        self.refused(404, "unknown_user", "DELETE", path)
        self.refused(404, "unknown_user", "POST", path + "/password", {"password": "p"})
        for wrong in [{"name": "*"}, {"name": ""}, {"password": ""}, {"iterations": 1}, {"x": 1}]:
            self.refused(*INVALID, "POST", "/v1/users", {"name": name, "password": "p", **wrong})
        self.assertEqual(self.audited(name), ["set_credential"] * 4 + ["delete_credential"] * 2)
        self.assertNotIn(name + " secret", self.server.log())

    def test_a_configured_user_is_not_changed(self):
        for request in [("POST", "/v1/users/admin/password", {"password": "p"}),
                        ("DELETE", "/v1/users/admin")]:
            self.assertIn("auth.users", self.refused(*INVALID, *request))

    def test_the_metrics_need_describe_on_every_topic(self):
        self.add_user("scraper")
        describe = {"principal": "scraper", "operation": "describe"}
        self.grant({**describe, "resource": "cluster"})
        self.everywhere(200, basic("scraper"), "/v1/findings")
        self.everywhere(403, basic("scraper"), "/metrics")
        self.grant({**describe, "resource": "topic", "name": "*"})
        self.everywhere(200, basic("scraper"), "/metrics")
        self.call("DELETE", "/v1/acls?principal=scraper")
        self.call("DELETE", "/v1/users/scraper", status=204)

    def test_acls(self):
        self.add_user("bob")
        prefix = {"principal": "bob", "operation": "DESCRIBE_CONFIGS", "resource": "topic",
                  "name": "shop", "pattern": "prefix"}
        acls = self.grant(prefix, {"principal": "User:bob", "operation": "describe",
                                   "resource": "cluster"})["acls"]
        self.everywhere(200, basic("bob"), "/v1/acls")
        listed = subprocess.check_output(
            [os.environ["VARVE"], "acl", "list", "--json", "--principal", "bob",
             "--operation", "Describe_Configs, describe", "-b", self.server.address],
            env={**os.environ, "VARVE_USER": "bob", "VARVE_PASSWORD": "bob secret"},
            timeout=TIMEOUT)
        self.assertEqual([json.loads(line) for line in listed.splitlines()], acls)
        self.assertEqual(self.call("GET", "/v1/acls?name=shop-eu&pattern=match"),
                         {"acls": acls[:1], "enforced": True})
        for method, path in [("POST", "acls"), ("DELETE", "acls?principal=bob"), ("POST", "users"),
                             ("POST", "users/bob/password"), ("DELETE", "users/bob")]:
            self.refused(403, "access_denied", method, "/v1/" + path, None, basic("bob"))

        for wrong in [{"operation": "any"}, {"pattern": "match"}, {"host": "example"},
                      {"name": "*"}, {"name": None}, {"principal": ""}, {"resource": "cluster"}]:
            self.refused(*INVALID, "POST", "/v1/acls",
                         {"acls": [{**prefix, "name": "valid"}, {**prefix, **wrong}]})
        for query in ["", "?resource=topic", "?principal=bob&name=", "?name=shop&operation=fly"]:
            self.refused(*INVALID, "DELETE", "/v1/acls" + query)
        self.assertEqual(self.call("DELETE", "/v1/acls?" + urlencode(acls[1]))["acls"], acls[1:])
        self.everywhere(403, basic("bob"), "/v1/acls")
        self.assertEqual(self.call("DELETE", "/v1/acls?principal=bob")["acls"], acls[:1])
        self.assertEqual(self.audited("shop"), ["create_acl", "delete_acl"])
        useless = {**prefix, "principal": "admin", "permission": "deny", "name": "x"}
        self.assertIn("super user", self.grant(useless)["warnings"][0])
        mistyped = {**useless, "principal": "bbo"}
        reply = self.grant(useless, mistyped, mistyped)
        self.assertEqual(reply["created"], 1)
        self.assertIn("there is no user 'bbo'", reply["warnings"][1])

    def test_a_revocation_takes_effect_or_says_why_not(self):
        def revoke(query):
            return [acl["principal"] for acl in self.call("DELETE", "/v1/acls?" + query)["acls"]]

        rule = {"operation": "read", "resource": "topic", "name": "pay"}
        self.refused(*INVALID, "POST", "/v1/acls",
                     {"acls": [{**rule, "principal": "a", "name": "a,b"}]})
        names = ["User:O=a b", "User:O=a+b"]
        for name in names:
            for query in [urlencode({"principal": name}), "principal=" + quote(name, safe="+")]:
                self.grant({**rule, "principal": name})
                self.assertEqual(len(self.call("GET", "/v1/acls?" + query)["acls"]), 1)
                self.assertEqual(revoke(query), [name])
        self.grant(*({**rule, "principal": name} for name in names))
        for query in ["principal=O=a+b", "resource=topic&name=pay,x", "name=pay&host=localhost"]:
            self.refused(*INVALID, "DELETE", "/v1/acls?" + query)
        self.assertIn("no ACL matches", self.call("DELETE", "/v1/acls?name=%FF")["warnings"][0])
        self.assertEqual(revoke("name=pay"), names)

    def test_a_logout_ends_the_session_and_its_streams(self):
        self.add_user("carol")
        self.produce("news", ["a"])
        self.grant({"principal": "carol", "operation": "read", "resource": "topic", "name": "news",
                    "host": "127.0.0.1"})
        session, other = self.log_in("carol"), self.log_in("admin")
        self.everywhere(403, session, "/v1/users")  # although the request has admin's password
        self.headers = {}
        self.everywhere(200, session)
        events = self.tail("news/events", session)

        response = self.open("DELETE", "/v1/session", None, session)
        self.assertEqual(json.load(response), {"revoked": True})
        self.assertRaises(EOFError, events.next)
        self.everywhere(401, session)
        remembered = {"Cookie": response.getheader("Set-Cookie").split(";")[0], **ADMIN}
        refusal = self.open("GET", "/v1/broker", None, remembered)
        self.assertEqual((refusal.status, refusal.getheader("WWW-Authenticate")),
                         (401, 'Cookie realm="varve"'))
        self.assertIsNone(self.call("GET", "/v1/session", None, remembered)["principal"])
        self.assertEqual(self.audited("carol", "User:carol"), ["log_in", "log_out"])
        for valid in [other, basic("carol"), self.log_in("carol")]:
            self.everywhere(200, valid)

    def test_refused_logins(self):
        for user, password in [("admin", "wrong"), ("nobody", "admin secret"), ("", "")]:
            response = self.open("POST", "/v1/session", {"user": user, "password": password})
            self.assertEqual((response.status, response.getheader("Set-Cookie")), (401, None))
            self.assertNotIn("Basic", response.getheader("WWW-Authenticate"))
        for header in [{"Content-Length": "9000"}, {"Transfer-Encoding": "chunked"}]:
            self.refused(413, "request_too_large", "POST", "/v1/session", None, header)

    def test_other_sites_cannot_use_a_session(self):
        session = self.log_in("admin")
        for foreign in [{"Origin": "http://127.0.0.1:1"}, {"Sec-Fetch-Site": "same-site"}]:
            for request in [("POST", "/v1/users", {"name": "eve", "password": "p"}),
                            ("POST", "/v1/session", {"user": "admin", "password": "admin secret"}),
                            ("DELETE", "/v1/session", None)]:
                self.refused(403, "foreign_origin", *request, {**session, **foreign})
        self.everywhere(200, session)
