"""The procedures of docs/operations/nodes.md, with the command and real Kafka clients."""

import json
import os
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

from common import create_topic, exchange, kcat, make_consumer, make_producer, read_all, send
from confluent_kafka import TopicPartition
from network import Network, split
from varve_cluster import FAST_ELECTIONS, Cluster, Node, free_address, json_lines, varve
from varve_server import TIMEOUT, Server, wait_until

LIST_GROUPS = struct.pack(">hhih", 16, 0, 0, -1)
LIST_TRANSACTIONS = struct.pack(">hhih", 66, 0, 0, -1) + b"\0\1\1\0"
LOAD_IN_PROGRESS = 14


def fill(address, topic, partitions, count=20):
    producer = make_producer(address, enable_idempotence=True)
    for index in range(partitions):
        assert send(producer, topic, [b"%d" % n for n in range(count)], partition=index) == []


def contents(address, topic, partitions):
    return sorted((one.partition(), one.offset(), one.timestamp(), one.value())
                  for one in read_all(address, topic, partitions))


def commit(address, topic, offset):
    consumer = make_consumer(address, "readers")
    consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
    consumer.close()


def committed(address, topic):
    consumer = make_consumer(address, "readers")
    try:
        return consumer.committed([TopicPartition(topic, 0)], TIMEOUT)[0].offset
    finally:
        consumer.close()


def topic_command(cluster, *arguments, check=True):
    addresses = ",".join(node.address for node in cluster.running())
    return varve("topic", *arguments, "--broker", addresses, "--timeout", "60s", check=check)


def listing(node, request):
    """The error code and the rest of one node's response. Clients merge those of all nodes."""
    response = exchange(node.address, request)
    at = 4 if request == LIST_GROUPS else 9
    return struct.unpack_from(">h", response, at)[0], response[at + 2:]


def refusal(node):
    """Starts a node that must not be admitted, and returns its error."""
    try:
        node.launch()
        assert not node.wait_ready(), "the node was admitted"
        return node.log()
    finally:
        node.close()


class RunningCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, FAST_ELECTIONS))

    def describe(self, name):
        return json.loads(topic_command(self.cluster, "describe", name, "--json").stdout)

    def test_presets_and_quorums_are_described(self):
        for flags, quorums in [([], (3, 2, 2)), (["--preset", "write-optimized"], (3, 1, 3)),
                               (["--preset", "Read_Optimized"], (3, 3, 1)),
                               (["--replicas", 2, "--write-quorum", 2], (2, 2, 1))]:
            name = "quorum-%d-%d-%d" % quorums
            topic_command(self.cluster, "create", name, *flags)
            fill(self.cluster.bootstrap, name, 1)
            wait_until(lambda: self.describe(name)["partitions"][0]["lag"] == [0] * quorums[0],
                       "all replicas to catch up")
            topic = self.describe(name)
            self.assertEqual(
                (topic["replication_factor"], topic["write_quorum"], topic["read_quorum"]), quorums)
            partition = topic["partitions"][0]
            self.assertIn(partition["leader"], partition["replicas"])
            self.assertEqual(partition["end_offset"], 20)
            voters = self.cluster.partitions("--topic", name)[0]["voters"]
            self.assertEqual(len(voters), min(quorums[0], 2 * quorums[1] - 1))

    def test_impossible_requests_change_nothing(self):
        for flags, cause in [(["--replicas", 4], "4"), (["--write-quorum", 4], "write.quorum")]:
            result = topic_command(self.cluster, "create", "impossible", *flags, check=False)
            self.assertEqual(result.returncode, 3)
            self.assertIn(cause, result.stderr)
        self.assertNotIn("impossible", topic_command(self.cluster, "list").stdout)
        topic_command(self.cluster, "create", "fixed")
        for arguments in [("partition", "reassign", "fixed", 0, "--to", "1,2,9"),
                          ("partition", "reassign", "fixed", 0, "--to", "1,1,2"),
                          ("partition", "replicate", "fixed", "--replicas", 4),
                          ("node", "decommission", 1), ("node", "remove", 1),
                          ("node", "remove", 9)]:
            self.assertEqual(self.cluster.admin(*arguments, check=False).returncode, 3, arguments)
        self.assertEqual(sorted(self.cluster.partitions("--topic", "fixed")[0]["replicas"]),
                         [1, 2, 3])
        nodes = json_lines(self.cluster.admin("node", "list", "--json").stdout)
        self.assertEqual([node["state"] for node in nodes], ["active"] * 3)

    def test_every_node_tells_clients_of_all_nodes(self):
        def brokers(node):
            listing = json.loads(kcat(node.address, "-L", "-J").stdout)
            return sorted(broker["name"] for broker in listing["brokers"])

        expected = sorted(node.address for node in self.cluster.nodes)
        for node in self.cluster.nodes:
            wait_until(lambda: brokers(node) == expected, "all nodes in the metadata")

    def test_a_node_with_another_cluster_name_is_refused(self):
        node = Node(FAST_ELECTIONS).configure("--join", self.cluster.nodes[0].peer,
                                              "--cluster-name", "other")
        self.assertIn("other", refusal(node))
        self.assertEqual(len(json_lines(self.cluster.admin("node", "list", "--json").stdout)), 3)

    def test_a_copied_directory_is_refused(self):
        original = self.cluster.nodes[2]
        original.stop()
        copy = Node(FAST_ELECTIONS).configure("--join", self.cluster.nodes[0].peer)
        shutil.copytree(original.directory, copy.directory)
        original.start()
        self.assertIn(original.peer, refusal(copy))


class Procedures(unittest.TestCase):
    def test_a_stopping_node_hands_over_before_it_closes_its_listener(self):
        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", 1, replicas=3)
            cluster.wait_healthy()
            leader = cluster.partitions("--topic", "orders")[0]["leader"]
            node = next(one for one in cluster.nodes if cluster.id_of(one) == leader)
            with socket.create_connection(split(node.address), TIMEOUT) as idle:
                idle.sendall(struct.pack(">i", len(LIST_GROUPS)) + LIST_GROUPS)
                idle.recv(1 << 16)
                node.process.terminate()
                self.assertEqual(idle.recv(1), b"")
                leaders = [event["leader"] for event in node.events("replication_leader")
                           if event["log"].startswith("orders")]
            self.assertNotIn(leaders[-1], ("", node.peer))

    def test_transactions_continue_while_one_link_is_cut(self):
        network = Network()
        with Cluster(3, FAST_ELECTIONS, network.attach) as cluster:
            create_topic(cluster.bootstrap, "orders", 3, replicas=3)
            cluster.wait_healthy()
            producer = make_producer(cluster.bootstrap, transactional_id="x")
            producer.init_transactions(TIMEOUT)
            number = cluster.partitions("--topic", "(coordinator)")[0]["leader"]
            coordinator = next(one for one in cluster.nodes if cluster.id_of(one) == number)
            far = next(one for one in cluster.nodes if one is not coordinator)
            network.cut(coordinator, [far])
            wait_until(lambda: coordinator.events("link_broken"), "a detour")
            for _ in range(2):
                producer.begin_transaction()
                for index in range(3):
                    producer.produce("orders", b"paid", partition=index)
                producer.commit_transaction(TIMEOUT)
            self.assertEqual(len(contents(cluster.bootstrap, "orders", 3)), 6)
            for number, node in enumerate(cluster.nodes):
                varve("topic", "create", f"new-{number}", "-b", node.address, "--timeout", "60s",
                      "--if-not-exists")
            network.heal()
            wait_until(lambda: coordinator.events("link_restored"), "the direct link")
            cluster.wait_healthy()

    def test_a_removal_that_leaves_replicas_missing_is_not_done(self):
        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", 2, replicas=3)
            cluster.wait_healthy()
            cluster.nodes[2].kill()
            result = wait_until(lambda: "removed node" in (
                one := cluster.admin("node", "remove", 3, "--wait", check=False)).stdout and one,
                "the removal", pause=0.2)
            self.assertEqual(result.returncode, 3)
            self.assertNotIn("done", result.stdout)
            self.assertIn("partitions lack a replica (2)", result.stderr)

    def test_replacing_all_nodes_keeps_records_and_offsets(self):
        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", 4, replicas=3)
            for old in list(cluster.nodes):
                fill(cluster.bootstrap, "orders", 4)
                expected = contents(cluster.bootstrap, "orders", 4)
                commit(cluster.bootstrap, "orders", len(expected) // 8)
                number = cluster.id_of(old)
                cluster.add_node()
                if old is not cluster.nodes[1]:  # this one dies instead
                    cluster.admin("node", "decommission", old.peer, "--wait")
                old.kill()
                wait_until(lambda: cluster.admin("node", "remove", number, "--wait",
                                                 check=False).returncode == 0, "the removal")
                cluster.wait_healthy()
                self.assertEqual(contents(cluster.bootstrap, "orders", 4), expected)
                self.assertEqual(committed(cluster.bootstrap, "orders"), len(expected) // 8)
            self.assertEqual(len(expected), 3 * 4 * 20)
            self.assertEqual({node for row in cluster.partitions("--internal")
                              for node in row["replicas"]}, {4, 5, 6})

    def test_a_single_node_moves_into_a_cluster(self):
        with Server() as single:
            create_topic(single.address, "orders", 2)
            fill(single.address, "orders", 2)
            commit(single.address, "orders", 7)
            expected = contents(single.address, "orders", 2)
            single.stop()
            cluster = Cluster(1, FAST_ELECTIONS)
            first = cluster.nodes[0]
            shutil.copytree(single.directory, first.directory)
        unconfirmed = varve("node", "import", first.directory, first.peer, check=False)
        self.assertEqual(unconfirmed.returncode, 2)
        varve("node", "import", first.directory, first.peer, "--yes")
        with cluster:
            cluster.add_node()
            cluster.add_node()
            cluster.admin("partition", "replicate", "orders", "--replicas", 3, "--wait")
            cluster.wait_healthy()
            first.kill()
            self.assertEqual(contents(cluster.bootstrap, "orders", 2), expected)
            self.assertEqual(committed(cluster.bootstrap, "orders"), 7)

    def test_recovery_from_a_lost_majority(self):
        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", 2, {"write.quorum": "3"}, replicas=3)
            fill(cluster.bootstrap, "orders", 2)
            expected = contents(cluster.bootstrap, "orders", 2)
            cluster.wait_healthy()
            survivor, *lost = cluster.nodes
            for node in cluster.nodes:
                node.kill()
            preview = varve("node", "recover", survivor.directory)
            self.assertIn("nothing was changed", preview.stdout)
            varve("node", "recover", survivor.directory, "--yes")
            survivor.start()
            for node in lost:
                wait_until(lambda: cluster.admin("node", "remove", node.peer, "--force",
                                                 check=False).returncode == 0, "the removal")
            wait_until(lambda: cluster.admin("partition", "recover").stdout.count("orders") == 2,
                       "the survivor's report")
            cluster.admin("partition", "recover", "--yes")
            cluster.add_node()
            cluster.add_node()
            cluster.admin("partition", "rebalance", "--wait")
            self.assertEqual(contents(cluster.bootstrap, "orders", 2), expected)
            fill(cluster.bootstrap, "orders", 2)
            self.assertEqual(len(contents(cluster.bootstrap, "orders", 2)), 2 * len(expected))

    def test_lists_are_not_empty_for_lack_of_a_coordinator(self):
        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", replicas=3)
            commit(cluster.bootstrap, "orders", 0)
            make_producer(cluster.bootstrap, transactional_id="writer").init_transactions(TIMEOUT)

            def listers(request, name):
                return [node for node in cluster.nodes if name in listing(node, request)[1]]

            wait_until(lambda: len(listers(LIST_TRANSACTIONS, b"writer")) == 1, "one coordinator")
            survivor = wait_until(lambda: listers(LIST_GROUPS, b"readers"), "the group")[0]
            for node in cluster.nodes:
                if node is not survivor:
                    node.kill()
            for request in LIST_GROUPS, LIST_TRANSACTIONS:
                wait_until(lambda: listing(survivor, request)[0] == LOAD_IN_PROGRESS, "an error")

    def test_old_copies_that_end_before_the_start_offset(self):
        def folder(node):
            return next(one for one in node.directory.glob("orders-0.*")
                        if one.name.count(".") == 1)

        def restore(node):
            path = folder(node)
            shutil.rmtree(path)
            (node.root / "backup").rename(path)

        def stop(then):
            for node in cluster.nodes:
                node.stop()
                then(node)

        with Cluster(3, FAST_ELECTIONS) as cluster:
            create_topic(cluster.bootstrap, "orders", 1, replicas=3)
            fill(cluster.bootstrap, "orders", 1, count=3)
            stop(lambda node: shutil.copytree(folder(node), node.root / "backup"))
            cluster.start()
            fill(cluster.bootstrap, "orders", 1)
            varve("topic", "trim", "orders", "--before", 20, "-b", cluster.bootstrap)
            stop(restore)
            cluster.start()
            wait_until(lambda: any(node.events("replica_damaged") for node in cluster.nodes),
                       "the refusal")
            wait_until(lambda: "orders" in cluster.admin("partition", "recover", "--yes",
                                                         check=False).stdout, "the recovery")
            fill(cluster.bootstrap, "orders", 1, count=5)
            found = contents(cluster.bootstrap, "orders", 1)
            self.assertEqual([offset for _, offset, _, _ in found][-5:], [3, 4, 5, 6, 7])

    def test_the_local_cluster_script(self):
        work = self.enterContext(tempfile.TemporaryDirectory())
        ports = {name: free_address(count=3).split(":")[1]
                 for name in ("KAFKA_PORT", "HTTP_PORT", "CLUSTER_PORT")}
        script = Path(__file__).parents[3] / "scripts/local_cluster.sh"
        with subprocess.Popen([script, os.environ["VARVE"], work], env={**os.environ, **ports},
                              stdout=subprocess.PIPE, text=True) as process:
            try:
                hint = next(line for line in process.stdout if " topic create " in line)
                varve(*hint.split(None, 1)[1].split(), "--timeout", "60s")
                listed = varve("partition", "list", "127.0.0.1:" + ports["CLUSTER_PORT"]).stdout
                self.assertEqual(listed.count("orders"), 6)
            finally:
                process.terminate()
        self.assertEqual(process.returncode, 0)


class Security(unittest.TestCase):
    def tls_settings(self, name):
        """Settings with a certificate for 127.0.0.1 from a new authority."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        signed = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1"]
        for stem, more in [("ca", []), ("node", signed)]:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                            "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}-{stem}",
                            "-keyout", f"{stem}.key", "-out", f"{stem}.pem", *more],
                           cwd=folder, check=True, capture_output=True)
        return {**FAST_ELECTIONS, "cluster.certificate": folder / "node.pem",
                "cluster.key": folder / "node.key", "cluster.authority": folder / "ca.pem"}

    def test_tls_between_nodes_and_replicated_users(self):
        settings = {**self.tls_settings("ours"), "auth.admin_password": "secret"}
        flags = [word for key in ("certificate", "key", "authority")
                 for word in (f"--{key}", settings[f"cluster.{key}"])]
        with Cluster(3, settings, admin_flags=flags) as cluster:
            first = cluster.nodes[0]
            stranger = Node(self.tls_settings("theirs")).configure("--join", first.peer)
            self.assertIn("certificate", refusal(stranger))
            self.assertNotEqual(varve("node", "list", first.peer, "--timeout", "2s",
                                      check=False).returncode, 0)
            self.assertEqual(len(json_lines(cluster.admin("node", "list", "--json").stdout)), 3)

            password = first.root / "password"
            password.write_text("secret\n")
            admin = ["--broker", first.address, "--user", "admin", "--password-file", password,
                     "--timeout", "60s"]
            varve("topic", "create", "orders", *admin)
            varve("user", "create", "ann", "--new-password-file", password, *admin)
            varve("acl", "create", "--principal", "ann", "--operation", "describe", "--topic",
                  "orders", *admin)
            first.kill()
            for node in cluster.running():
                ann = ["--broker", node.address, "--user", "ann", "--password-file", password]
                wait_until(lambda: "orders" in varve("topic", "list", *ann, check=False).stdout,
                           "the user and the ACL")
                denied = varve("topic", "delete", "orders", *ann, check=False)
                self.assertIn("authoriz", denied.stderr)


class Growth(unittest.TestCase):
    def found(self, settings=None):
        cluster = Cluster(1, settings)
        varve("node", "init", cluster.nodes[0].directory, cluster.nodes[0].peer)
        return self.enterContext(cluster)

    def await_replicas(self, cluster, count):
        wait_until(lambda: all(len(row["replicas"]) == count and not row["adding"] + row["removing"]
                               for row in cluster.partitions()), f"{count} replicas", pause=0.2)

    def test_few_partitions_grow_at_a_time(self):
        cluster = self.found({"cluster.auto_moves_max": 2})
        topic_command(cluster, "create", "t", "--partitions", 6, "--preset", "balanced")
        cluster.add_node()
        self.await_replicas(cluster, 2)
        moving, most = set(), 0
        for event in json_lines(cluster.nodes[0].log()):
            if event.get("topic") != "t":
                continue
            if event["event"] == "partition_moving":
                moving.add(event["partition"])
            elif event["event"] == "partition_moved":
                moving.discard(event["partition"])
            most = max(most, len(moving))
        self.assertEqual(most, 2)

    def test_a_grown_topic_shrinks_but_not_below_its_quorum(self):
        cluster = self.found()
        varve("produce", "t", "-b", cluster.bootstrap, text="a\n")
        second = cluster.add_node()
        self.await_replicas(cluster, 2)
        topic_command(cluster, "alter", "t", "--write-quorum", 2)
        refused = cluster.admin("node", "decommission", 1, check=False)
        self.assertIn("has 2 replicas", refused.stderr)
        topic_command(cluster, "alter", "t", "--reset", "write.quorum")
        cluster.admin("node", "decommission", 1, "--wait")
        self.await_replicas(cluster, 1)
        varve("produce", "t", "-b", second.address, text="b\n")
        self.assertEqual(varve("consume", "t", "-b", second.address).stdout, "a\nb\n")

    def test_a_waiting_node_says_how_to_found_its_cluster(self):
        cluster = Cluster(1, {"cluster.name": "prod"})
        self.addCleanup(cluster.close)
        [node] = cluster.nodes
        node.launch()
        remedy = wait_until(lambda: re.search(r"'varve (node init [^']*)'", node.log()), "a remedy")
        node.kill()
        self.assertIn("--cluster-name prod", varve(*remedy[1].split()).stdout)
        node.start()

    def test_no_cluster_is_founded_on_the_remains_of_a_broker(self):
        with Server() as server:
            varve("produce", "t", "-b", server.address, text="a\n")
            server.stop()
            for pattern in "_metadata", "_*":
                for folder in server.directory.glob(pattern):
                    shutil.rmtree(folder)
                refused = varve("node", "init", server.directory, "127.0.0.1:7401", check=False)
                self.assertIn("needs an empty directory", refused.stderr)


if __name__ == "__main__":
    unittest.main()
