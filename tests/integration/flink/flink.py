"""Controls FlinkDriver.java and its jobs."""

import socket
import subprocess
from collections import Counter

from common import create_topic, make_producer, read_all, send, values_of
from jvm import Jvm
from varve_server import wait_until

PARTITIONS = 2  # one for each subtask


class Flink(Jvm):
    """close() kills it, and the next call starts it again."""

    def __init__(self, folder):
        # Flink's parts find each other by the machine's name, which must be a loopback address.
        hosts = folder / "hosts"
        hosts.write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        super().__init__(folder / "flink.log", f"-Djdk.net.hosts.file={hosts}",
                         f"-Djava.io.tmpdir={folder}", "FlinkDriver", folder)

    def call(self, command, **arguments):
        self.send(command=command, **arguments)
        reply = self.receive()
        if "error" in reply:
            raise RuntimeError(reply["error"])
        return reply["result"]

    def listening_hosts(self):
        sockets = subprocess.check_output(["ss", "-Hltnp"], text=True).splitlines()
        return {line.split()[3].rsplit(":", 1)[0]
                for line in sockets if f"pid={self.process.pid}," in line}


class Job:
    """Copies one topic to another. Without an `interval` it takes checkpoints only when asked."""

    def __init__(self, flink, bootstrap, name, **options):
        self.flink, self.bootstrap, self.name, self.options = flink, bootstrap, name, options
        self.fed = []
        for topic in (f"{name}-in", f"{name}-out"):
            create_topic(bootstrap, topic, PARTITIONS, replicas=len(bootstrap.split(",")))

    def call(self, command, **arguments):
        return self.flink.call(command, job=self.name, bootstrap=self.bootstrap,
                               **self.options, **arguments)

    def feed(self):
        """Gives each subtask new records, and returns them."""
        values = [b"%06d" % (len(self.fed) + number) for number in range(100)]
        producer = make_producer(self.bootstrap, enable_idempotence=True)
        producer.list_topics(f"{self.name}-in")
        for index in range(PARTITIONS):
            errors = send(producer, f"{self.name}-in", values[index::PARTITIONS], partition=index)
            assert not errors, errors
        self.fed += values
        return values

    def write(self):
        """Like feed(), but returns once the records are in the sink's transactions."""
        values = self.feed()
        self.wait_for(values, "read_uncommitted")
        return values

    def output(self, isolation="read_committed"):
        return Counter(values_of(read_all(self.bootstrap, f"{self.name}-out", PARTITIONS,
                                          isolation_level=isolation)))

    def wait_for(self, values, isolation="read_committed"):
        wait_until(lambda: self.output(isolation) >= Counter(values),
                   f"the output of {self.name} with {isolation}", pause=0.3)

    def transactions(self, state):
        """The job's transactional ids in that state."""
        return {name for name, found in self.call("transactions").items()
                if name.startswith(self.name + "-") and found == state}
