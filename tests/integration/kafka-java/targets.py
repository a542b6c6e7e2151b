"""The brokers that the suite runs against. Each has `name`, `nodes`, `bootstrap` and a kill."""

import contextlib
import itertools
from pathlib import Path

from benchlib import brokers
from jvm import JAVA
from varve_cluster import Cluster, free_address
from varve_server import Server, wait_until

# Clients without a login administer users and ACLs.
OPEN = {"auth.mechanisms": "[]", "auth.acls": "false"}


class OneNode(contextlib.ExitStack):
    name, nodes = "node", 1

    def __init__(self, settings):
        super().__init__()
        self.server = Server({**OPEN, **settings})
        self.server.addresses = {"kafka": free_address()}
        self.bootstrap = self.enter_context(self.server).address
        self.history = ""

    def kill_next_node(self):
        self.server.kill()
        self.history += self.server.log()
        self.server.start()

    def log(self):
        return self.history + self.server.log()


class ThreeNodes(contextlib.ExitStack):
    name, nodes = "cluster", 3

    def __init__(self, settings):
        super().__init__()
        racks = iter("abc")
        self.cluster = self.enter_context(Cluster(
            self.nodes, {**OPEN, **settings},
            lambda node: node.settings.update({"cluster.rack": next(racks)})))
        self.bootstrap = self.cluster.bootstrap
        self.turns = itertools.cycle(self.cluster.nodes)
        for node in self.cluster.nodes:
            self.callback(lambda one=node: one.process and one.kill())  # raises after a crash

    def kill_next_node(self):
        """The node returns once others lead its logs."""
        node = next(self.turns)
        absent = (self.cluster.id_of(node), None)
        node.kill()
        wait_until(lambda: all(row["leader"] not in absent
                               for row in self.cluster.partitions("--internal")),
                   "new leaders", pause=0.3)
        node.start()
        self.cluster.wait_healthy()

    def log(self):
        return "".join(f"--- {one.peer}\n{one.history}{one.log()}" for one in self.cluster.nodes)


class Kafka(brokers.Broker):
    """One Apache Kafka broker: the source of the migration, and a check of the expectations."""

    nodes = 1
    SETTINGS = {
        "offsets.topic.replication.factor": 1,
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "transaction.state.log.num.partitions": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
        "share.coordinator.state.topic.num.partitions": 1,
        "group.initial.rebalance.delay.ms": 0,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }

    def __init__(self, directory):
        super().__init__("kafka", directory)
        self.bootstrap = self.address

    def launch(self, command):
        """The benchmarks' command, with a JVM that starts faster and with SETTINGS."""
        program = command[len(brokers.JAVA):]
        if program[0] == "kafka.Kafka":
            program += [f"--override={key}={value}" for key, value in self.SETTINGS.items()]
        return super().launch([*JAVA, *program])

    def running(self):
        if not self.process:
            self.start(Path())
        return self

    def kill_next_node(self):
        """Kafka's recovery is not under test."""

    def log(self):
        return (self.directory / "output").read_text()
