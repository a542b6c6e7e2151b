"""Runs the brokers of bench/traffic_bench.cpp and bench/load_bench.cpp, on loopback.

A broker serves many samples, because a JVM needs a minute to warm up. Its name is `varve`,
`baseline` (a second varve command) or `kafka`, with an optional suffix: `_sync` syncs every batch,
and `_rf3` is three nodes.
"""

import contextlib
import os
import re
import resource
import shutil
import socket
import subprocess
import time
from pathlib import Path

CONTENDER = re.compile(r"(?:traffic|load)/\w+/((?:varve|baseline|kafka)\w*)/\d+")
START_S_MAX = 90
# The heap and the collector of Kafka's start script, without its JMX agent, which opens a port.
JAVA = ["java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
        "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
        "-Djava.awt.headless=true", "-Djava.net.preferIPv4Stack=true"]


def broker_of(contender: str) -> str | None:
    """Returns the name of the broker that must run for a contender."""
    match = CONTENDER.fullmatch(contender)
    return match[1] if match else None


def needs_kafka(contender: str) -> bool:
    return (broker_of(contender) or "").startswith("kafka")


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        ports = [one.getsockname()[1] for one in sockets]
    return ports


def plain_environment() -> dict[str, str]:
    """Returns the environment without the variables that would configure varve."""
    return {key: value for key, value in os.environ.items() if not key.startswith("VARVE_")}


class Broker:
    """One process. `ports` has two for each node of its cluster: for clients, and for peers."""

    def __init__(
        self, name: str, directory: Path, index: int = 0, ports: list[int] | None = None
    ) -> None:
        ports = ports or free_ports(2)
        self.name = name
        self.index = index
        self.directory = directory.resolve() / f"broker-{name}-{index}"
        self.port = ports[2 * index]
        self.address = f"127.0.0.1:{self.port}"
        self.peers = [f"127.0.0.1:{port}" for port in ports[1::2]]
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, varve: Path) -> None:
        """Returns once it accepts connections. Raises OSError."""
        self.spawn(varve)
        self.wait_until_listening()

    def spawn(self, varve: Path) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir()
        _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
        if self.name.startswith("kafka"):
            self.launch_kafka()
            return
        command = [str(varve), "serve", "data", "--kafka", self.address,
                   "--set", "topics.auto_create=false"]
        if len(self.peers) > 1:
            command += ["--cluster", self.peers[self.index], "--peers", ",".join(self.peers),
                        "--set", "cluster.balance_delay=1s"]
        self.launch(command)

    def wait_until_listening(self) -> None:
        deadline = time.monotonic() + START_S_MAX
        while self.process and self.process.poll() is None and time.monotonic() < deadline:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self.port)) == 0:
                    return
            time.sleep(0.1)
        log = (self.directory / "output").read_text(errors="replace")
        raise OSError(f"{self.name} did not start:\n{log[-2000:]}")

    def launch(self, command: list[str]) -> subprocess.Popen[bytes]:
        with (self.directory / "output").open("a") as log:
            self.process = subprocess.Popen(command, cwd=self.directory, env=plain_environment(),
                                            stdout=log, stderr=log)
        return self.process

    def launch_kafka(self) -> None:
        """Its classes are in $CLASSPATH."""
        controller = self.peers[self.index]
        voters = ",".join(f"{node}@{peer}" for node, peer in enumerate(self.peers, 1))
        settings = [
            "process.roles=broker,controller",
            f"node.id={self.index + 1}",
            f"listeners=PLAINTEXT://{self.address},CONTROLLER://{controller}",
            f"advertised.listeners=PLAINTEXT://{self.address}",
            "controller.listener.names=CONTROLLER",
            f"controller.quorum.voters={voters}",
            "log.dirs=data",
            "auto.create.topics.enable=false",
            # By default, a topic's files would be deleted a minute later, during another sample.
            "log.segment.delete.delay.ms=250",
            # By default, retention would not run during a sample.
            "log.retention.check.interval.ms=1000",
            "log.initial.task.delay.ms=1000",
        ]
        if self.name == "kafka_sync":
            settings.append("log.flush.interval.messages=1")
        (self.directory / "server.properties").write_text("\n".join(settings) + "\n")
        formatting = self.launch([*JAVA, "kafka.tools.StorageTool", "format", "--config",
                                  "server.properties", "--cluster-id", "dmFydmUtYmVuY2htYXJrcw"])
        if formatting.wait() == 0:
            self.launch([*JAVA, "kafka.Kafka", "server.properties"])

    def cpu_seconds(self) -> float:
        assert self.process
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def stop(self) -> None:
        """Also deletes its data."""
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


class Deployment:
    """The one or three processes behind a broker's name."""

    def __init__(self, name: str, directory: Path) -> None:
        count = 3 if name.endswith("_rf3") else 1
        ports = free_ports(2 * count)
        self.nodes = [Broker(name, directory, index, ports) for index in range(count)]
        self.warm_for: set[str] = set()  # the programs that have warmed it up

    def start(self, varve: Path) -> None:
        """Returns once all nodes accept connections. Raises OSError."""
        for node in self.nodes:
            node.spawn(varve)
        for node in self.nodes:
            node.wait_until_listening()

    def environment(self) -> dict[str, str]:
        first = self.nodes[0].process
        assert first
        return {"VARVE_BENCH_BROKER": ",".join(node.address for node in self.nodes),
                "VARVE_BENCH_BROKER_PID": str(first.pid)}

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes)

    def stop(self) -> None:
        for node in self.nodes:
            node.stop()
