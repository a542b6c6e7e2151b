"""ACLs and deletions that would have no effect, from a Kafka client and from the command."""

import os
import subprocess
import unittest

from kafka.admin import (ACL, ACLFilter, ACLOperation, ACLPermissionType, KafkaAdminClient,
                         ResourcePattern, ResourceType)
from kafka.errors import InvalidRequestError, NoError
from varve_server import TIMEOUT, Server, wait_until


def deny(topic, principal="User:bob", kind=ACL):
    return kind(principal, "*", ACLOperation.READ, ACLPermissionType.DENY,
                ResourcePattern(ResourceType.TOPIC, topic))


class AclMistakes(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server({"auth.super_users": "ANONYMOUS"}))

    def check(self, words, status, rows, errors="^$"):
        done = subprocess.run(
            [os.environ["VARVE"], "acl", *words.split(), "--principal", "bob", "--json",
             "-b", self.server.address],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT)
        self.assertEqual((done.returncode, len(done.stdout.splitlines())), (status, rows), done)
        self.assertRegex(done.stderr, errors)

    def test_a_client_gets_an_error_for_each(self):
        admin = KafkaAdminClient(bootstrap_servers=self.server.address)
        self.addCleanup(admin.close)
        self.assertEqual(admin.create_acls([deny("a,b"), deny("a")]),
                         {"succeeded": [deny("a")], "failed": [(deny("a,b"), InvalidRequestError)]})
        outcomes = admin.delete_acls([deny("a", name, ACLFilter) for name in ("bob", "User:Bob")])
        self.assertEqual([one[1:] for one in outcomes], [([], InvalidRequestError), ([], NoError)])
        events = wait_until(lambda: self.server.events("security_warning"), "the warning")
        self.assertIn("'User:Bob'", events[0]["advice"])

    def test_the_command_creates_nothing_if_one_can_never_match(self):
        self.check("create --operation idempotent-write --topic t", 2, 0, "has no operation")
        self.check("create --operation read --topic a,b", 2, 0, "each name separately")
        self.check("create --operation write,idempotent-write --topic o", 2, 0, "has no operation")
        create = "create --deny --topic t --operation "
        self.check(create + "read --topic a,b", 2, 0, "each name separately")
        self.check(create + "write --group g", 2, 0, "a group has no operation 'write'")
        self.check("list", 0, 0)
        self.check(create + "read,write --group g", 0, 3)
        self.check(create + "read --group a,b", 0, 2, "warning: .*named exactly 'a,b'")

    def test_the_command_reports_what_it_has_not_revoked(self):
        self.check("create --operation read --topic a --topic b --topic c --topic *", 0, 4)
        self.check("delete --topic a", 0, 1, "still allows read on the topic 'a'")
        self.check("delete --topic b --topic * --topic x", 0, 2, "no ACL matches .*'x'")
        self.check("delete --topic x,y --topic c", 3, 1, "each name separately")


if __name__ == "__main__":
    unittest.main()
