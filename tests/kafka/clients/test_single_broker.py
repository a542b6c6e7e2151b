"""What a single broker accepts from tools that expect a cluster, and refuses at its start."""

import os
import shutil
import subprocess
import unittest
from unittest import mock

from common import make_admin, results
from confluent_kafka import KafkaException
from confluent_kafka.admin import ConfigResource, NewTopic
from varve_cluster import varve
from varve_server import Server, wait_until


class Replicas(unittest.TestCase):
    def test_one_copy_in_place_of_three_also_stands_for_their_quorum(self):
        def quorum():
            [found] = results(admin.describe_configs([ConfigResource("topic", "t")]))
            return found["min.insync.replicas"].value

        with Server({"kafka.replication_factor_max": 3}) as server:
            admin = make_admin(server.address)
            results(admin.create_topics([NewTopic("t", 1, 3, config={"min.insync.replicas": 2})]))
            self.assertEqual(quorum(), "1")
            for value, is_accepted in ("2", True), ("4", False):
                change = ConfigResource("topic", "t", {"min.insync.replicas": value})
                [outcome] = admin.alter_configs([change]).values()
                self.assertEqual(outcome.exception() is None, is_accepted)
            self.assertEqual(quorum(), "1")
            varve("produce", "t", "-b", server.address, text="a\n")

    def test_a_client_that_insists_on_replicas_is_logged_with_the_remedy(self):
        def is_logged():
            with self.assertRaises(KafkaException):
                results(admin.create_topics([NewTopic("connect-offsets", 1, 3)]))
            return server.events("requests_failing")

        with Server() as server:
            admin = make_admin(server.address)
            [event] = wait_until(is_logged, "the warning", pause=0.5)
            self.assertIn("'connect-offsets'", event["problem"])
            self.assertIn("kafka.replication_factor_max", event["problem"])


class Start(unittest.TestCase):
    def test_a_password_that_clients_would_shorten_is_refused(self):
        with Server({"auth.admin_password": "secret "}) as server:
            (server.root / "old").write_text("secret \n")
            (server.root / "new").write_text(" secret \n")
            login = ["-b", server.address, "--user", "admin", "--password-file",
                     server.root / "old"]
            varve("produce", "t", *login, text="a\n")
            refused = varve("user", "create", "a", "--new-password-file", server.root / "new",
                            *login, check=False)
            self.assertIn("begin with white space", refused.stderr)
            server.stop()
            server.settings["auth.admin_password"] = " secret "
            self.assertRaisesRegex(RuntimeError, "begin with white space", server.start)

    def test_the_administrators_certificate_is_not_the_servers(self):
        variables = {f"VARVE_ADMIN_{name}": "/nonexistent/admin.pem"
                     for name in ("CERTIFICATE", "KEY", "AUTHORITY")}
        with mock.patch.dict(os.environ, variables), Server() as server:
            self.assertEqual(server.events("unknown_variable"), [])
            refused = varve("node", "list", server.address, check=False)
            self.assertIn("/nonexistent/admin.pem", refused.stderr)

    def test_a_backup_is_served_only_once_it_is_restored(self):
        with Server() as server:
            varve("produce", "t", "-b", server.address, text="a\n")
            backup = server.root / "backup"
            varve("backup", backup, "-b", server.address)
            server.stop()
            server.directory = backup
            self.assertRaisesRegex(RuntimeError, "varve restore", server.start)
            server.directory = server.root / "restored"
            varve("restore", backup, server.directory)
            server.start()
            self.assertEqual(varve("consume", "t", "-b", server.address).stdout, "a\n")

    def test_so_is_the_backup_of_a_stopped_broker_or_of_a_backup(self):
        with Server() as server:
            varve("produce", "t", "-b", server.address, text="a\n")
            varve("backup", server.root / "online", "-b", server.address)
            server.stop()
            sources = [server.directory, server.root / "0", server.root / "online"]
            for n, source in enumerate(sources):
                server.directory = backup = server.root / str(n)
                varve("backup", source, backup)
                self.assertRaisesRegex(RuntimeError, "varve restore", server.start)
                server.directory = server.root / f"restored-{n}"
                varve("restore", backup, server.directory)
                server.start()
                self.assertEqual(varve("consume", "t", "-b", server.address).stdout, "a\n")
                server.stop()

    def test_health_names_a_missing_right(self):
        with Server({"auth.super_users": "admin", "auth.users.admin": "secret",
                     "auth.users.ann": "secret"}) as server:
            password = server.root / "password"
            password.write_text("secret")
            health = varve("health", "-b", server.address, "--user", "ann", "--password-file",
                           password, check=False)
            self.assertNotEqual(health.returncode, 0)
            self.assertIn("varve acl create", health.stdout)
            self.assertNotIn("too old", health.stdout)

    def test_a_read_only_directory_is_copied_unless_a_broker_uses_it(self):
        def back_up():
            script = 'mount --bind -o ro "$1" "$2" && exec "$VARVE" backup "$2" "$3"'
            command = [*namespace, "sh", "-c", script, "sh", server.directory, view, copy]
            return subprocess.run(command, capture_output=True, text=True)

        namespace = ["unshare", "--map-root-user", "--mount"]
        if subprocess.run([*namespace, "true"], capture_output=True).returncode != 0:
            self.skipTest("this user cannot have a mount namespace")
        with Server() as server:
            view, copy = server.root / "view", server.root / "copy"
            view.mkdir()
            varve("produce", "t", "-b", server.address, text="a\n")
            self.assertIn("broker", back_up().stderr)
            self.assertFalse(copy.exists())
            server.stop()
            back_up().check_returncode()
            shutil.rmtree(server.directory)
            varve("restore", copy, server.directory)
            server.start()
            self.assertEqual(varve("consume", "t", "-b", server.address).stdout, "a\n")


if __name__ == "__main__":
    unittest.main()
