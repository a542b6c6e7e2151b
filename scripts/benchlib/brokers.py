"""Runs the single brokers of bench/traffic_bench.cpp, on loopback.

A broker serves many samples, because a JVM needs a minute to warm up.
"""

import os
import re
import resource
import shutil
import socket
import subprocess
import time
from pathlib import Path

CONTENDER = re.compile(r"traffic/\w+/(varve|kafka|kafka_sync)/\d+")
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
    return broker_of(contender) in ("kafka", "kafka_sync")


def free_ports() -> tuple[int, int]:
    with socket.socket() as first, socket.socket() as second:
        first.bind(("127.0.0.1", 0))
        second.bind(("127.0.0.1", 0))
        return first.getsockname()[1], second.getsockname()[1]


class Broker:
    def __init__(self, name: str, directory: Path) -> None:
        self.name = name
        self.directory = directory.resolve() / f"broker-{name}"
        self.port, self.controller_port = free_ports()
        self.address = f"127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, varve: Path) -> None:
        """Returns once it accepts connections. Raises OSError."""
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir()
        _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
        if self.name == "varve":
            self.launch([str(varve), "serve", "data", "--kafka", self.address,
                         "--set", "topics.auto_create=false"])
        else:
            self.launch_kafka()
        deadline = time.monotonic() + START_S_MAX
        while self.process and self.process.poll() is None and time.monotonic() < deadline:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self.port)) == 0:
                    return
            time.sleep(0.1)
        log = (self.directory / "output").read_text(errors="replace")
        raise OSError(f"{self.name} did not start:\n{log[-2000:]}")

    def launch(self, command: list[str]) -> subprocess.Popen[bytes]:
        environment = {k: v for k, v in os.environ.items() if not k.startswith("VARVE_")}
        with (self.directory / "output").open("a") as log:
            self.process = subprocess.Popen(command, cwd=self.directory, env=environment,
                                            stdout=log, stderr=log)
        return self.process

    def launch_kafka(self) -> None:
        """Its classes are in $CLASSPATH."""
        controller = f"127.0.0.1:{self.controller_port}"
        settings = [
            "process.roles=broker,controller",
            "node.id=1",
            f"listeners=PLAINTEXT://{self.address},CONTROLLER://{controller}",
            f"advertised.listeners=PLAINTEXT://{self.address}",
            "controller.listener.names=CONTROLLER",
            f"controller.quorum.voters=1@{controller}",
            "log.dirs=data",
            "auto.create.topics.enable=false",
        ]
        if self.name == "kafka_sync":
            settings.append("log.flush.interval.messages=1")
        (self.directory / "server.properties").write_text("\n".join(settings) + "\n")
        formatting = self.launch([*JAVA, "kafka.tools.StorageTool", "format", "--config",
                                  "server.properties", "--cluster-id", "dmFydmUtYmVuY2htYXJrcw"])
        if formatting.wait() == 0:
            self.launch([*JAVA, "kafka.Kafka", "server.properties"])

    def environment(self) -> dict[str, str]:
        assert self.process
        return {"VARVE_BENCH_BROKER": self.address, "VARVE_BENCH_BROKER_PID": str(self.process.pid)}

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
