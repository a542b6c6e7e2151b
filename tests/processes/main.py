#!/usr/bin/env python3
"""Lets happen to three real nodes what happens to machines, while clients append to a replicated log and read it, and
checks that these saw one log. Nodes are killed, stopped, cut off, and run out of disk; all of it follows from a seed, but
for what the machine makes of it."""

import argparse
import random
import signal
import sys
import tempfile
import threading
import time
from collections import Counter
from pathlib import Path

from history import Append, Barrier, History
from nodes import PATIENCE, Loopback, Namespaces, Node, make_disks, make_network

NODES = 3
CLIENTS = 4


def wait_until(happened, what: str) -> None:
    end = time.monotonic() + PATIENCE
    while not happened():
        if time.monotonic() > end:
            raise TimeoutError(f"{what}: not for {PATIENCE} s")
        time.sleep(0.01)


class Trial:
    def __init__(
        self,
        seed: int,
        program: Path,
        directory: Path,
        network: Loopback | Namespaces,
        other: Path | None = None,
    ):
        programs = [other or program] + [program] * (NODES - 1)
        self.seed = seed
        self.random = random.Random(seed)
        self.network = network
        self.disks = make_disks(directory, NODES)
        places = [disk.directory for disk in self.disks] or [directory] * NODES
        self.nodes = [
            Node(programs[i], places[i] / f"log{i}", self.disks[i] if self.disks else None, network, i)
            for i in range(NODES)
        ]
        self.leader = self.nodes[0]  # who is asked first
        self.history = History()
        self.over = threading.Event()
        self.hung: list[str] = []
        self.happened: list[str] = []

    # ---- clients ----

    def append(self, value: str) -> Append:
        node = self.leader
        begin = time.monotonic()
        outcome, *rest = node.ask("append", value)
        offset = int(rest[0]) if outcome == "ok" else -1
        append = Append(value, begin, time.monotonic(), outcome, offset)
        self.history.add(append)
        if outcome != "ok":
            named = [other for other in self.nodes if other.address in rest]
            self.leader = named[0] if named else random.choice(self.nodes)
            time.sleep(0.01)
        return append

    def append_for_a_while(self, client: int) -> None:
        number = 0
        while not self.over.is_set():
            self.append(f"{client}.{number}." + "x" * (number % 300))
            number += 1

    def read_for_a_while(self) -> None:
        while not self.over.is_set():
            node = random.choice(self.nodes)
            self.read(node, random.randrange(len(self.history.records) + 1))
            begin = time.monotonic()
            outcome, *rest = node.ask("barrier")
            if outcome == "ok":
                self.history.add(Barrier(begin, time.monotonic(), int(rest[0])))
            time.sleep(0.005)

    def read(self, node: Node, begin: int) -> int:
        """Where it ended."""
        outcome, *values = node.ask("read", begin)
        if outcome != "ok":
            return begin
        self.history.add_read(node.name, begin, values)
        return begin + len(values)

    def guard(self, client, *arguments) -> None:
        try:
            client(*arguments)
        except TimeoutError as error:
            self.hung.append(str(error))

    # ---- what happens ----

    def pick(self) -> Node:
        return self.leader if self.random.random() < 0.5 else self.random.choice(self.nodes)

    def wait_a_while(self) -> None:
        time.sleep(self.random.uniform(0.05, 2))

    def kill_one(self) -> None:
        node = self.pick()
        node.kill()
        self.wait_a_while()
        node.start()

    def kill_all(self) -> None:
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.start()

    def lose_disk(self) -> None:
        node = self.pick()
        node.lose_disk()
        self.wait_a_while()
        node.start()
        time.sleep(self.random.uniform(0, 0.5))  # in which it joins the others again, or begins to
        node.kill()
        node.start()

    def pause(self) -> None:
        node = self.pick()
        node.pause()
        self.wait_a_while()
        node.go_on()

    def fill_disk(self) -> None:
        node = self.pick()
        node.fill_disk()
        self.wait_a_while()
        node.empty_disk()

    def part(self) -> None:
        number = self.nodes.index(self.pick())
        self.network.part(number)
        self.wait_a_while()
        self.network.join(number)

    def mute(self) -> None:
        number = self.nodes.index(self.pick())
        self.network.mute(number)
        self.wait_a_while()
        self.network.unmute(number)

    def reopen_failed(self) -> None:
        """A log that had no room for what must not be half done says that it must be reopened."""
        for node in self.nodes:
            if "failed:" in node.ask("status"):
                self.happened.append("reopen")
                node.kill()
                node.start()

    def work_goes_on(self) -> None:
        enough = len(self.history.acknowledged()) + CLIENTS

        def has_gone_on() -> bool:
            self.reopen_failed()
            return len(self.history.acknowledged()) > enough

        wait_until(has_gone_on, "nothing acknowledged")

    def run(self, seconds: float) -> None:
        for node in self.nodes:
            node.start()
        threads = [threading.Thread(target=self.guard, args=(self.read_for_a_while,))]
        for client in range(CLIENTS):
            threads.append(threading.Thread(target=self.guard, args=(self.append_for_a_while, client)))
        for thread in threads:
            thread.start()
        happenings = [self.kill_one, self.kill_all, self.lose_disk, self.pause, self.fill_disk]
        if self.network.can_part:
            happenings += [self.part, self.mute]
        try:
            self.work_goes_on()
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                happening = self.random.choice(happenings)
                if happening == self.lose_disk:  # what two disks had and lost is lost
                    happenings.remove(happening)
                self.happened.append(happening.__name__)
                happening()
                self.work_goes_on()
        finally:
            self.over.set()
            for thread in threads:
                thread.join()

    def close(self) -> None:
        for node in self.nodes:
            if node.process is not None:
                node.kill()
        for disk in self.disks:
            disk.close()

    def finish(self) -> None:
        """Everybody gets everything, and it is the same."""
        last = -1

        def appended() -> bool:
            nonlocal last
            last = self.append("last" + str(len(self.history.appends))).offset
            return last >= 0

        wait_until(appended, "no leader")
        for node in self.nodes:
            at = 0

            def has_all(node=node) -> bool:
                nonlocal at
                self.reopen_failed()
                at = self.read(node, at)
                return at > last

            wait_until(has_all, f"{node.name} has all")
        for node in self.nodes:
            if (code := node.stop()) != 0:
                self.history.violations.append(f"{node.name} closed with {code}: {node.errors.read_text()}")


def try_one(
    seed: int, seconds: float, program: Path, network: Loopback | Namespaces, other: Path | None
) -> bool:
    with tempfile.TemporaryDirectory(prefix="varve-processes-") as directory:
        trial = Trial(seed, program, Path(directory), network, other)
        try:
            trial.run(seconds)
            trial.finish()
            wrong = trial.history.check()
        except (TimeoutError, RuntimeError) as error:
            wrong = [str(error)]
            for node in trial.nodes:
                wrong.append(" ".join([node.name, *node.ask("status"), node.errors.read_text()]))
        finally:
            trial.close()
    wrong += trial.hung
    outcomes = Counter(append.outcome for append in trial.history.appends)
    print(
        f"seed {seed}: {', '.join(trial.happened)}; appends {dict(outcomes)}, {trial.history.reads} reads, "
        f"{len(trial.history.barriers)} barriers; {len(wrong)} violations"
    )
    for line in wrong[:20]:
        print("  " + line)
    sys.stdout.flush()
    return not wrong


def main() -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # having cleaned up
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="what node.cpp was made into")
    parser.add_argument("--other", type=Path, help="the program of another release, for one node")
    parser.add_argument("--seed", type=int, nargs="+", default=[random.randrange(1 << 32)])
    parser.add_argument("--seconds", type=float, default=10, help="for each seed")
    arguments = parser.parse_args()
    network = make_network(NODES)
    try:
        good = [
            try_one(seed, arguments.seconds, arguments.program, network, arguments.other)
            for seed in arguments.seed
        ]
    finally:
        network.close()
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
