"""Searches over HTTP and with `varve search`."""

import json
import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from common import LISTENERS, GatewayTest, basic
from varve_cluster import Cluster, json_lines, varve
from varve_server import wait_until

SEARCH = ("POST", "/v1/topics/t/search")


class Search(GatewayTest):
    def search(self, **query):
        """Returns the values and the gaps of all replies."""
        values, gaps = [], []
        while True:
            reply = self.call(*SEARCH, query)
            values += [record["value"] for record in reply["records"]]
            gaps += reply["gaps"]
            if not reply["cursor"]:
                return values, gaps
            query["cursor"] = reply["cursor"]

    def command(self, *words, status=0):
        result = varve("search", "t", *words, "-b", self.server.address, check=False)
        self.assertEqual(result.returncode, status, result.stderr)
        return result

    def need(self, flag):
        if flag not in varve("serve", "--help").stdout:
            self.skipTest("built without " + flag)

    def check_queries(self):
        records = [{"key": "Größe", "value": "one"}, {"value": "two-größe"},
                   {"value": "three", "headers": {"größe": {"base64": "/wA="}, "none": None}}]
        for n, record in enumerate(records):
            self.call("POST", f"/v1/topics/t/records?partition={n}",
                      {**record, "timestamp": f"2024-01-0{n + 1}T00:00:00Z"})
        for query, words, expected in [
                ({"max": 1}, "", "one two-größe three"),
                ({"text": "größe"}, "größe", "two-größe three"),
                ({"text": "GRÖ", "ignore_case": True, "in": ["key", "headers"]},
                 "GRÖ -i --in key --in headers", "one three"),
                ({"partitions": [2, 0]}, "-p 2 -p 0", "one three"),
                ({"from": "2024-01-02", "until": 1704240000000},
                 "--from 2024-01-02 --until 2024-01-03", "two-größe"),
                ({"until": "2024-01-02"}, "--max 1", "one"),
                ({"text": {"base64": "/wA="}}, "\udcff", "three"),
                ({"newest_first": True, "max": 1}, "--newest-first", "three two-größe one"),
                ({"newest_first": True, "text": "größe", "from": "2024-01-03"},
                 "größe --newest-first --max 1", "three"),
                ({"text": "absent"}, "absent", "")]:
            self.assertEqual(self.search(**query), (expected.split(), []), query)
            self.assertEqual(self.command(*words.split()).stdout.split(), expected.split(), words)
        [stored] = self.page("t", partition=2)["records"]
        self.assertEqual(self.call(*SEARCH, {"partitions": [2]})["records"], [stored])
        printed = self.command("three", "--json", "--stats")
        self.assertEqual(json_lines(printed.stdout)[0]["headers"], stored["headers"])
        self.assertIn("1 of 3 records matched", printed.stderr)

    def test_queries(self):
        self.serve()
        self.create("t", 3, {"retention.ms": -1})
        self.check_queries()

    def test_escaped_json(self):
        self.serve()
        value = json.dumps({"name": "Müller 😀"})
        self.produce("t", [value])
        self.assertEqual(self.search(text="Müller 😀"), ([value], []))
        self.assertEqual(self.command("MÜLLER", "-i").stdout, value + "\n")
        self.assertEqual(self.search(text={"base64": "w7w="}), ([], []))  # the bytes of ü
        self.assertEqual(self.search(text="Müller", truncate=4), (['{"na'], []))

    def test_newest_first_crosses_compacted_offsets(self):
        self.serve()
        self.create("t", 1, {"cleanup.policy": "compact", "segment.bytes": 16384,
                             "min.cleanable.dirty.ratio": 0})
        for n in range(50):
            records = [{"key": "same", "value": "x"}] * 99 + [{"key": str(n // 9), "value": str(n)}]
            self.call("POST", "/v1/topics/t/records", records)
        self.call("POST", "/v1/topics/t/records", {"key": "last", "value": "." * 8000})
        wait_until(lambda: len(self.search()[0]) < 2000, "compaction")
        wait_until(lambda: self.search(newest_first=True, max=7)[0] == self.search()[0][::-1],
                   "the same records in both orders")

    def test_newest_first_has_a_limit_of_partitions(self):
        self.serve()
        self.create("t", 501)
        records = [{"partition": n, "value": str(n), "timestamp": n} for n in range(501)]
        self.call("POST", "/v1/topics/t/records?ack=os", records[:500])
        self.assertEqual(self.command("--newest-first").stdout.split(),
                         [str(n) for n in reversed(range(500))])
        self.call("POST", "/v1/topics/t/records", records[500])
        self.assertIn("at most 500 partitions", self.command("--newest-first", status=3).stderr)

    def test_a_cluster(self):
        self.need("--peers")
        cluster = self.enterContext(Cluster(3, LISTENERS))
        self.server = cluster.nodes[0]
        self.create("t", 3, {"retention.ms": -1})
        self.check_queries()
        cursor = self.call(*SEARCH, {"max": 1})["cursor"]
        self.server.kill()
        self.server = cluster.nodes[1]
        found = varve("search", "t", "-b", cluster.bootstrap, "--timeout", "100s")
        self.assertEqual(found.stdout.split(), ["one", "two-größe", "three"])
        self.assertEqual(self.search(cursor=cursor), (["two-größe", "three"], []))

        # The command leaves a node without a majority. Another broker stands in for that majority.
        cluster.nodes[2].kill()
        wait_until(lambda: self.open(*SEARCH, {}).status == 503, "a lost majority")
        self.serve()
        self.produce("t", ["elsewhere"])
        brokers = f"{cluster.nodes[1].address},{self.server.address}"
        found = varve("search", "t", "-b", brokers, "--timeout", "100s")
        self.assertEqual(found.stdout, "elsewhere\n")

    def test_a_node_without_the_metadata_does_not_deny_a_topic(self):
        self.need("--peers")
        cluster = Cluster(3, LISTENERS)
        self.addCleanup(cluster.close)
        self.server = cluster.nodes[0]
        self.server.launch()
        self.server.addresses = wait_until(
            lambda: {"http": one["address"] for one in self.server.events("listening")
                     if one["listener"] == "http"}, "the listener")
        self.refused(503, "broker_not_available", *SEARCH, {})

    def test_bad_requests(self):
        self.serve({"kafka.searches_max": 0})
        self.refused(404, "unknown_topic", *SEARCH, {})
        self.create("t")
        self.refused(404, "unknown_partition", *SEARCH, {"partitions": [1]})
        for query in [{"text": 1}, {"text": "x" * 1025}, {"text": {"base64": "!"}}, {"in": []},
                      {"in": ["body"]}, {"in": "key"}, {"ignore_case": 1}, {"partitions": ["0"]},
                      {"from": "soon"}, {"from": 2, "until": 1}, {"isolation": "x"}, {"max": 0},
                      {"cursor": "x"}, {"regex": "x"}, [], {"newest_first": 1}, {"truncate": -1},
                      {"cursor": "x", "newest_first": True}]:
            self.refused(400, "invalid_request", *SEARCH, query)
        self.assertIn("kafka.searches_max", self.command(status=3).stderr)
        self.assertIn("is not a time", self.command("--from", 5, status=2).stderr)

    def test_it_needs_the_right_to_read(self):
        self.serve({"auth.users.admin": "a secret", "auth.users.alice": "a secret",
                    "auth.super_users": "admin"})
        self.enterContext(mock.patch.dict(os.environ, VARVE_PASSWORD="a secret"))
        self.headers = basic("admin", "a secret")
        self.produce("t", ["private"])
        self.headers = basic("alice", "a secret")
        for operation in ("write", "read"):
            self.refused(403, "access_denied", *SEARCH, {})
            self.assertIn("authorization", self.command("--user", "alice", status=3).stderr)
            varve("acl", "create", "--principal", "alice", "--operation", operation,
                  "--topic", "t", "--user", "admin", "-b", self.server.address)
        self.assertEqual(self.search(), (["private"], []))
        self.assertEqual(self.command("--user", "alice").stdout, "private\n")

    def test_a_search_that_lacks_response_memory_succeeds_later(self):
        self.serve({"http.response_memory_bytes": "1MiB"})
        self.create("t")
        for _ in range(10):  # more than the kernel's socket buffers take
            self.produce("t", ["a" * 900_000])

        def is_refused():
            self.tail("t/events?from=0", receive_buffer=4096)
            reply = self.open(*SEARCH, {"text": "b"})
            return reply.status == 503 and b"response_memory_bytes is used up" in reply.read()

        wait_until(is_refused, "a refusal")
        wait_until(lambda: self.open(*SEARCH, {"text": "b"}).status == 200, "a later success")

    def test_the_archive_is_searched_and_damage_is_reported(self):
        self.need("--tier-restore")
        store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.serve({"tier.url": store, "tier.interval": "20ms"})
        self.create("t", 1, {"remote.storage.enable": True, "local.retention.bytes": 1,
                             "segment.bytes": 16384})
        values = [f"entry-{n:02}" + "." * 2000 for n in range(30)]
        for value in values:
            self.produce("t", [value])
        first = next(self.server.directory.glob("t-0.*")) / f"{0:020}.log"
        wait_until(lambda: not first.exists(), "local deletion")
        for path in store.rglob("*.segment"):
            if b"entry-02" in (content := path.read_bytes()):
                path.write_bytes(content.replace(b"entry-02", b"Entry-02"))
        del values[2]
        gap = {"partition": 0, "begin": 2, "end": 3, "reason": "damaged"}
        self.assertEqual(self.search(text="entry"), (values, [gap]))
        self.assertEqual(self.search(text="entry", until="2999-01-01"), (values, [gap]))
        for query in {}, {"until": "2999-01-01"}:
            self.assertEqual(self.search(newest_first=True, **query), (values[::-1], [gap]))
        printed = self.command("entry", status=4)
        self.assertEqual(printed.stdout.split(), values)
        self.assertIn("offsets [2, 3) of partition 0 were not searched", printed.stderr)


if __name__ == "__main__":
    unittest.main()
