"""Users, ACLs and sessions on one node."""

import unittest

from access_suite import SECURED, AccessSuite
from common import LISTENERS, GatewayTest
from varve_server import Server


class OneNode(AccessSuite, GatewayTest):
    @classmethod
    def setUpClass(cls):
        cls.servers = [cls.enterClassContext(Server({**LISTENERS, **SECURED}))]

    def test_logins_and_logouts_survive_a_kill(self):
        self.headers = {}
        ended = self.log_in("admin")
        self.call("DELETE", "/v1/session", None, ended)
        session = self.log_in("admin")
        self.server.kill()
        self.server.start()
        self.call("GET", "/v1/users", None, session)
        self.refused(401, "unauthenticated", "GET", "/v1/users", None, ended)


class Unsecured(GatewayTest):
    def test_the_replies_say_that_nothing_is_enforced(self):
        self.serve()
        self.assertEqual(self.call("GET", "/v1/session"),
                         {"principal": "User:ANONYMOUS", "can_log_out": False})
        self.refused(409, "login_not_needed", "POST", "/v1/session", {"user": "a", "password": "b"})
        self.assertEqual(self.call("GET", "/v1/users"), {"users": [], "login_required": False})
        self.assertEqual(self.call("GET", "/v1/acls"), {"acls": [], "enforced": False})
        self.assertIn("auth.mechanisms", self.refused(
            400, "invalid_request", "POST", "/v1/users", {"name": "a", "password": "b"}))


if __name__ == "__main__":
    unittest.main()
