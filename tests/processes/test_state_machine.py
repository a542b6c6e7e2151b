"""Runs the program of the state machine guide on three nodes, and kills them. Usage: PROGRAM"""

import random
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path


def reserve_address(stack: ExitStack) -> str:
    """The socket never listens. A node can use its port, but no other test is given it."""
    reserved = stack.enter_context(socket.socket())
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{reserved.getsockname()[1]}"


class Node:
    def __init__(self, command: list[str]) -> None:
        self.command = command
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def receive(self) -> str:
        assert self.process.stdout
        answer: str = self.process.stdout.readline().strip()
        assert answer, "the program has ended"
        return answer

    def get(self, name: str) -> int:
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            self.send(f"get {name}")
            if (answer := self.receive()).isdigit():
                return int(answer)
        raise TimeoutError("the group has no leader")


class Client:
    """Knows the range in which the counter must be."""

    def __init__(self) -> None:
        self.least = self.most = 0

    def check(self, value: int) -> None:
        assert self.least <= value <= self.most, f"{value} is not in [{self.least}, {self.most}]"
        self.least = value

    def note_add(self, answer: str) -> None:
        self.most += answer != "retry"
        if answer.isdigit():
            self.least += 1
            self.check(int(answer))

    def work(self, nodes: list[Node], rng: random.Random) -> None:
        goal = self.least + 25
        while self.least < goal:
            node = rng.choice(nodes)
            node.send("add visits")
            self.note_add(node.receive())
            self.check(rng.choice(nodes).get("visits"))


def run(nodes: list[Node], directory: Path) -> None:
    rng = random.Random(1)
    client = Client()
    client.check(nodes[0].get("visits"))
    # Each node in turn, so one of the kills hits a leader.
    for victim in nodes:
        others = [node for node in nodes if node is not victim]
        client.work(nodes, rng)
        others[0].send("add visits")
        victim.kill()
        client.note_add(others[0].receive())
        client.work(others, rng)
        victim.start()
        client.check(victim.get("visits"))
    for node in nodes:
        node.kill()
    assert list(directory.glob("*/*.checkpoint")), "no node has stored a checkpoint"
    for node in nodes:
        node.start()
    for node in nodes:
        client.check(node.get("visits"))


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        addresses = [reserve_address(stack) for _ in range(3)]
        nodes = [Node([sys.argv[1], f"{directory}/{i}", own, *addresses])
                 for i, own in enumerate(addresses)]
        try:
            run(nodes, Path(directory))
        finally:
            for node in nodes:
                node.process.kill()
                node.process.wait()


if __name__ == "__main__":
    main()
