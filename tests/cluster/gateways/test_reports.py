"""The command, HTTP, gRPC and the metrics show the same reports, in every state of a cluster."""

import json
import re
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

from access_suite import ADMIN, SECURED
from common import LISTENERS, GatewayTest, basic
from confluent_kafka import Consumer
from varve_cluster import FAST_ELECTIONS, Cluster, json_lines, varve
from varve_grpc import Client
from varve_server import TIMEOUT, Server, wait_until

SETTINGS = {**LISTENERS, **SECURED, "grpc.listen": "127.0.0.1:0"}
Report = dict[str, Any]
PARTITION = ("leader", "replicas", "in_sync", "start_offset", "end_offset", "moving", "adding",
             "removing")
GROUP = ("state", "lag", "partitions_offline", "has_hidden_topics")


def known(number: int | None) -> int | None:
    return None if number is None or number < 0 else number


def pick(row: Report, names: tuple[str, ...]) -> Report:
    return {name: row.get(name) for name in names}


def gateway_partition(row: Report) -> Report:
    """A partition of HTTP or gRPC, in the command's form."""
    return {**{name: known(row[name]) for name in ("leader", "start_offset", "end_offset")},
            **{name: list(row.get(name, [])) for name in ("adding", "removing")},
            "replicas": [one["node"] for one in row["replicas"]],
            "in_sync": [one["node"] for one in row["replicas"] if one["in_sync"]],
            "moving": row.get("moving", False)}


class Reports(GatewayTest):
    """Requests go to `self.server`, as `self.user`. The metrics are those of `self.servers`."""

    headers = ADMIN
    user = "admin"

    def command(self, words: str, check: bool = True) -> Any:
        password = self.server.root / self.user
        if not password.exists():
            password.write_text(self.user + " secret")
        return varve(*words.split(), "-b", self.server.address, "--user", self.user,
                     "--password-file", password, check=check)

    def rows(self, words: str) -> list[Report]:
        return json_lines(self.command(words + " --json").stdout)

    def get(self, path: str) -> Any:
        return self.call("GET", "/v1/" + path, None, basic(self.user))

    def metrics(self) -> dict[str, int]:
        """Of the series that several nodes have, the greatest."""
        found: dict[str, int] = {}
        for server in self.servers:
            with closing(HTTPConnection(server.addresses["http"], timeout=TIMEOUT)) as scraper:
                scraper.request("GET", "/metrics", headers=ADMIN)
                response = scraper.getresponse()
                page = response.read().decode()
            self.assertEqual(response.status, 200, page)
            for name, value in re.findall(r"^varve_(\S+) (\d+)$", page, re.M):
                found[name] = max(found.get(name, 0), int(value))
        return found

    def compare_topic(self, name: str) -> Report:
        [shown] = self.rows("topic describe --all-configs " + name)
        quorums = [shown[key] for key in ("replication_factor", "write_quorum", "read_quorum")]
        partitions = [pick(one, PARTITION) for one in shown["partitions"]]
        report = [quorums, partitions, shown["configs"] or {}]
        self.assertEqual(self.rows("topic list " + name),
                         [{"topic": name, "partitions": len(partitions), "replicas": quorums[0]}])

        web = self.get("topics/" + name)
        self.assertEqual([[web[key] for key in ("replicas", "write_quorum", "read_quorum")],
                          [gateway_partition(one) for one in web["partitions"]],
                          {one["name"]: one["value"] for one in web["config"]}], report)
        self.assertEqual(web["partitions_moving"], sum(one["moving"] for one in partitions))

        with Client(self.server, f"{self.user}:{self.user} secret") as client:
            reply = client.DescribeTopic(topic=name)
        rows = [{**{key: getattr(one, key) for key in PARTITION if key != "in_sync"},
                 "replicas": [{"node": r.node, "in_sync": r.in_sync} for r in one.replicas]}
                for one in reply.partitions]
        self.assertEqual([[reply.replicas, reply.write_quorum, reply.read_quorum],
                          [gateway_partition(one) for one in rows], dict(reply.config)], report)

        metrics = self.metrics()
        for index, one in enumerate(partitions):
            labels = f'{{topic="{name}",partition="{index}"}}'
            self.assertEqual(metrics.get("partition_start_offset" + labels), one["start_offset"])
            self.assertEqual(metrics.get("partition_high_watermark" + labels), one["end_offset"])
        return {"quorums": quorums, "configs": shown["configs"], "records": web["record_count"],
                **{key: [one[key] for one in partitions] for key in PARTITION}}

    def compare_group(self, name: str) -> Report:
        [shown] = self.rows("group describe " + name)
        web = self.get("groups/" + name)
        listed = [next(one for one in rows if name in (one.get("group"), one.get("name")))
                  for rows in (self.rows("group list"), self.get("groups")["groups"])]
        for other in (web, *listed):
            self.assertEqual(pick(other, GROUP), pick(shown, GROUP))
        rows = [(one["topic"], one["partition"], one["committed_offset"], one["lag"])
                for one in shown["partitions"]]
        self.assertEqual([(one["topic"], one["partition"], known(one["offset"]), one["lag"])
                          for one in web["offsets"]], rows)
        self.assertEqual([len(one["assignment"]) for one in web["members"]],
                         [one["partitions"] or 0 for one in shown["members"]])

        metrics = self.metrics()
        topics = sorted({row[0] for row in rows})
        for topic, index, _, lag in rows:
            labels = f'{{group="{name}",topic="{topic}",partition="{index}"}}'
            self.assertEqual(metrics.get("group_partition_lag_records" + labels), lag)
        if len(topics) == 1 and not shown.get("has_hidden_topics"):
            labels = f'{{group="{name}",topic="{topics[0]}"}}'
            self.assertEqual(metrics.get("group_lag_records" + labels), shown["lag"])
        return {**pick(shown, GROUP), "topics": topics, "lags": [row[3] for row in rows],
                "text": json.dumps([shown, web, listed])}

    def compare_reset(self, name: str) -> Report:
        plan = [(one["topic"], one["partition"], one["old_offset"], one["new_offset"])
                for one in self.rows(f"group reset {name} --to end --dry-run")]
        web = self.call("POST", f"/v1/groups/{name}/reset/preview", {"to": "latest"},
                        basic(self.user))
        self.assertEqual([(one["topic"], one["partition"], one["old_offset"], one["offset"])
                          for one in web["offsets"]], plan)
        return {"plan": plan}

    def expect(self, kind: str, name: str, **wanted: Any) -> Report:
        """Waits until all interfaces agree on `wanted`. They are asked at different times."""
        failures = []

        def agreed() -> Report | None:
            try:
                report: Report = getattr(self, "compare_" + kind)(name)
                self.assertEqual(pick(report, tuple(wanted)), wanted)
            except AssertionError as failure:
                failures.append(failure)
                return None
            return report

        try:
            found: Report = wait_until(agreed, name, pause=0.2)
        except TimeoutError:
            raise failures[-1] from None
        return found

    def place(self, topic: str, *replicas: str) -> None:
        for index, nodes in enumerate(replicas):
            self.cluster.admin("partition", "reassign", topic, index, "--to", nodes)

    def commit(self, group: str, topic: str, *offsets: int) -> None:
        rows = [{"topic": topic, "partition": index, "offset": offset}
                for index, offset in enumerate(offsets)]
        self.call("POST", f"/v1/groups/{group}/offsets", {"offsets": rows}, status=204)

    def fill(self) -> None:
        self.cluster = self.enterContext(Cluster(3, {**SETTINGS, **FAST_ELECTIONS}))
        self.cluster.wait_healthy()
        self.servers = sorted(self.cluster.nodes, key=self.cluster.id_of)
        self.server = self.servers[0]
        self.command("topic create split --partitions 2 --replicas 1")
        self.command("topic create pair --replicas 2 --write-quorum 1")
        for topic in ("grown", "strict"):
            self.command(f"topic create {topic} --replicas 1")
        for topic, replicas in [("split", "1 3"), ("pair", "1,2"), ("grown", "1"), ("strict", "1")]:
            self.place(topic, *replicas.split())
        self.cluster.wait_healthy()
        for topic, index in [("split", 0), ("split", 1), ("pair", 0)]:
            self.produce(topic, ["a", "b", "c"], index)
        self.commit("behind", "split", 1, 2)
        self.commit("level", "split", 3, 0)

    def at_rest(self) -> None:
        self.expect("topic", "pair", quorums=[2, 1, 2], end_offset=[3], moving=[False],
                    in_sync=[[1, 2]])
        self.expect("group", "behind", lag=3, lags=[2, 1], partitions_offline=None)
        self.expect("reset", "behind", plan=[("split", 0, 1, 3), ("split", 1, 2, 3)])

    def with_few_rights(self) -> None:
        self.call("POST", "/v1/users", {"name": "ann", "password": "ann secret"}, status=201)
        self.call("POST", "/v1/acls", {"acls": [
            {"principal": "ann", "operation": "describe", "resource": kind, "name": name}
            for kind, name in [("topic", "pair"), ("group", "behind"), ("group", "new")]]},
            status=201)
        member = Consumer({"bootstrap.servers": self.server.address, "group.id": "new",
                           "enable.auto.commit": False, "security.protocol": "sasl_plaintext",
                           "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "admin",
                           "sasl.password": "admin secret"})
        try:
            member.subscribe(["pair", "split"])
            wait_until(lambda: member.poll(0.05) is None and member.assignment(), "an assignment")
            self.expect("reset", "new", plan=[(topic, index, None, 3) for topic, index in
                                              [("pair", 0), ("split", 0), ("split", 1)]])
            self.user = "ann"
            self.expect("topic", "pair", quorums=[2, 1, 2], configs=None)
            mixed = self.expect("group", "new", lag=3, topics=["pair"], has_hidden_topics=True)
            hidden = self.expect("group", "behind", lag=None, topics=[], has_hidden_topics=True)
            self.assertNotIn("split", mixed["text"] + hidden["text"])
            self.assertRegex(self.command("group list").stdout,
                             r"LAG\nbehind +Empty +0 +unknown\nnew +Stable +1 +3\+\n$")
            self.assertEqual([one["topic"] for one in self.rows("topic list")], ["pair"])
            self.expect("reset", "new", plan=[("pair", 0, None, 3)])
            for words, cause in [("group reset behind --to end", "may not describe"),
                                 ("group reset behind --to end --topic pair", "varve acl create"),
                                 ("group describe level", "varve acl create"),
                                 ("topic describe split", "varve acl create"),
                                 ("topic describe missing", "varve acl create")]:
                self.assertIn(cause, self.command(words, check=False).stderr, words)
        finally:
            self.user = "admin"
            member.close()

    def in_an_outage(self) -> None:
        self.servers.pop().kill()
        with ThreadPoolExecutor() as pool:  # each request waits for the missing leader
            topic = pool.submit(self.expect, "topic", "split", leader=[1, None],
                                end_offset=[3, None], records=3)
            partial = pool.submit(self.command, "group describe behind --timeout 60s")
            self.expect("group", "level", lag=None, lags=[0, None], partitions_offline=1)
            topic.result()
        self.assertIn("lag    2+\n", partial.result().stdout)
        self.command("group delete behind level")  # so that scrapes no longer wait

    def while_replicas_move(self) -> None:
        """The moves last, because they need the node that is down."""
        self.place("pair", "1,3")
        self.expect("topic", "pair", quorums=[2, 1, 2], moving=[True], adding=[[3]], removing=[[2]])
        self.assertIn("moving  partition 0: adding nodes [3], removing [2]\n",
                      self.command("topic describe pair").stdout)
        for topic in ("grown", "strict"):
            self.place(topic, "1,3")
        self.command("topic alter strict --config min.insync.replicas=2")
        self.expect("topic", "grown", quorums=[2, 1, 2], moving=[True], in_sync=[[1]])
        self.expect("topic", "strict", quorums=[2, 2, 1], moving=[True], in_sync=[[1]])
        self.assertEqual(self.produce("grown", ["a"]), [{"partition": 0, "offset": 0}])
        self.assertEqual(self.metrics()["cluster_partitions_moving"], 3)

    def after_a_restore(self, backup: Any) -> None:
        self.server = Server(SETTINGS)
        varve("restore", backup, self.server.directory)
        self.servers = [self.enterContext(self.server)]
        self.expect("topic", "pair", quorums=[1, 1, 1], end_offset=[3], replicas=[[1]])
        self.expect("group", "behind", lag=3, lags=[2, 1])
        self.command("group reset behind --to -1")
        self.expect("group", "behind", lag=2, lags=[1, 1])

    def test_all_interfaces_agree(self) -> None:
        self.fill()
        self.at_rest()
        self.with_few_rights()
        backup = self.server.root / "backup"
        self.command(f"backup {backup}")
        self.in_an_outage()
        self.while_replicas_move()
        self.after_a_restore(backup)


if __name__ == "__main__":
    unittest.main()
