"""The topics of topics.declared exist when the server is ready."""

import unittest

from common import make_admin, make_producer, read_all, results, send, values_of
from confluent_kafka.admin import ConfigResource, NewTopic
from varve_cluster import varve
from varve_server import TIMEOUT, Server


class DeclaredTopics(unittest.TestCase):
    def test_a_restart_adds_but_never_deletes_or_shrinks(self):
        with Server(arguments=["--topic", "a:2:retention.ms=7d", "--topic", "b,c"]) as server:
            self.assertEqual(send(make_producer(server.address), "a", [b"v"], partition=0), [])
            server.stop()
            server.arguments = ["--topic", "a:1:retention.ms=1; b:3; d"]
            server.start()
            admin = make_admin(server.address)
            topics = admin.list_topics(timeout=TIMEOUT).topics
            self.assertEqual({name: len(one.partitions) for name, one in topics.items()},
                             {"a": 2, "b": 3, "c": 1, "d": 1})
            [settings] = results(admin.describe_configs([ConfigResource("topic", "a")]))
            self.assertEqual(settings["retention.ms"].value, "604800000")
            self.assertEqual(values_of(read_all(server.address, "a")), [b"v"])
            self.assertEqual([one["setting"] for one in server.events("declared_topic_differs")],
                             ["partitions", "retention.ms"])

    def test_a_restart_applies_what_keeps_more_and_reports_the_rest(self):
        def settings():
            admin = make_admin(server.address)
            [found] = results(admin.describe_configs([ConfigResource("topic", "a")]))
            return [found[name].value for name in ("retention.ms", "max.message.bytes")]

        def restart(declaration):
            server.stop()
            server.arguments = ["--topic", declaration]
            server.start()
            return varve("health", "-b", server.address, check=False).stdout

        with Server(arguments=["--topic", "a:retention.ms=7d"]) as server:
            self.assertEqual(restart("a:retention.ms=30d"), "healthy\n")
            self.assertEqual(settings(), ["2592000000", "1048588"])
            health = restart("a:retention.ms=1d:max.message.bytes=5000")
            self.assertEqual(settings(), ["2592000000", "5000"])
            self.assertIn("is declared with retention.ms=86400000", health)
            self.assertIn("varve topic alter", health)
            varve("topic", "alter", "a", "--retention", "1d", "-b", server.address)
            self.assertEqual(varve("health", "-b", server.address).stdout, "healthy\n")

    def test_a_restart_neither_deletes_finished_jobs_nor_caches_writes(self):
        with Server(arguments=["--topic", "a"]) as server:
            server.stop()
            server.arguments = ["--topic", "a:delete.finished.jobs=true:write.caching=true"]
            server.start()
            self.assertEqual(server.events("declared_topic_changed"), [])
            self.assertEqual({one["setting"] for one in server.events("declared_topic_differs")},
                             {"delete.finished.jobs", "write.caching"})

    def test_a_raised_retention_applies_before_the_old_one_runs(self):
        names = [f"t{n}" for n in range(8)]
        with Server() as server:
            for name in names:
                varve("produce", name, "-b", server.address, text="v\n")
            server.stop()
            # As after a long stop, the records have expired by the rule that is stored.
            server.settings["topics.defaults.retention.ms"] = 1
            server.arguments = ["--topic", ";".join(f"{name}:retention.ms=7d" for name in names)]
            server.start()
            for name in names:
                self.assertEqual(varve("consume", name, "-b", server.address).stdout, "v\n")
            self.assertEqual(server.events("segment_rolled"), [])  # retention's first step

    def test_a_second_declaration_changes_only_what_it_names(self):
        first = "a:3:cleanup.policy=compact:retention.ms=1"
        with Server(arguments=["--topic", first, "--topic", "a:6:retention.ms=2"]) as server:
            admin = make_admin(server.address)
            [settings] = results(admin.describe_configs([ConfigResource("topic", "a")]))
            self.assertEqual([settings[name].value for name in ("cleanup.policy", "retention.ms")],
                             ["compact", "2"])
            self.assertEqual(len(admin.list_topics(timeout=TIMEOUT).topics["a"].partitions), 6)

    def test_a_deleted_one_returns_with_its_declaration(self):
        with Server(arguments=["--topic", "a:2:retention.ms=7d"]) as server:
            admin = make_admin(server.address)

            def described():
                [settings] = results(admin.describe_configs([ConfigResource("topic", "a")]))
                return (len(admin.list_topics(timeout=TIMEOUT).topics["a"].partitions),
                        settings["retention.ms"].value, settings["retention.bytes"].value)

            results(admin.delete_topics(["a"]))
            self.assertEqual(send(make_producer(server.address), "a", [b"v"]), [])
            self.assertEqual(described(), (2, "604800000", "-1"))
            for asked, kept in ((1, 2), (3, 3)):
                results(admin.delete_topics(["a"]))
                config = {"retention.ms": "1", "retention.bytes": "123456789"}
                results(admin.create_topics([NewTopic("a", asked, 1, config=config)]))
                self.assertEqual(described(), (kept, "604800000", "123456789"))
            self.assertEqual([one["setting"] for one in server.events("declared_topic_enforced")],
                             ["partitions", "retention.ms", "retention.ms"])


if __name__ == "__main__":
    unittest.main()
