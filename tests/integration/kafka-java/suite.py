"""Runs Apache Kafka's clients and tools, each part against new brokers.

The logs are kept after a failure. JAVA_LOG=debug adds every request and response to them.
"""

import argparse
import contextlib
import shutil
import sys
import tempfile
import textwrap
import time
import traceback
import unittest
from pathlib import Path

from java_guide import JavaGuide
from jvm import Jvm
from lag_monitors import LagMonitors
from migration import Migration
from stock_tools import StockTools
from targets import Kafka, OneNode, ThreeNodes

VARVE = {"node": OneNode, "cluster": ThreeNodes}
EVERYWHERE = [*VARVE, "kafka"]
# A class of java/ or a TestCase, and its targets.
PARTS = {
    "producer": ("ProducerChecks", EVERYWHERE),
    "consumer": ("ConsumerChecks", EVERYWHERE),
    "share": ("ShareChecks", EVERYWHERE),
    "rack": ("RackChecks", ["cluster"]),
    "admin": ("AdminChecks", EVERYWHERE),
    "tools": (StockTools, EVERYWHERE),
    "lag": (LagMonitors, EVERYWHERE),
    "streams": ("StreamsChecks", EVERYWHERE),
    "connect": ("ConnectChecks", EVERYWHERE),
    "guide": (JavaGuide, list(VARVE)),
    "migration": (Migration, list(VARVE)),
}


class Suite:
    def __init__(self, root):
        self.root = root
        self.jvm = Jvm(root / "clients.log", "Driver")
        self.kafka = Kafka(root)
        self.passed, self.failed = [], []

    def report(self, name, error, seconds):
        (self.failed if error else self.passed).append(name)
        print(f"{name:72} {'FAILED' if error else 'passed'} {seconds:4.0f} s")
        for line in error.splitlines():
            print("   ", textwrap.shorten(line, 1000))

    def run(self, where, part, only):
        checks = PARTS[part][0]
        directory = Path(tempfile.mkdtemp(prefix=f"{where}-{part}-", dir=self.root))
        try:
            with contextlib.ExitStack() as stack:
                target = (self.kafka.running() if where == "kafka" else
                          stack.enter_context(VARVE[where](getattr(checks, "settings", {}))))
                stack.callback(lambda: (directory / "broker.log").write_text(target.log()))
                runner = self.run_java if isinstance(checks, str) else self.run_python
                for name, error, seconds in runner(checks, only, target, directory):
                    self.report(f"{where} {part}.{name}", error, seconds)
        except Exception:
            self.jvm.close()
            self.report(f"{where} {part}", traceback.format_exc(), 0)

    def run_java(self, checks, only, target, directory):
        self.jvm.send(checks=checks, only=only, target=target.name, nodes=target.nodes,
                      bootstrap=target.bootstrap, directory=str(directory))
        while message := self.jvm.receive():
            if "kill" in message:
                target.kill_next_node()
                self.jvm.send()
            else:
                yield message["name"], message["error"], message["seconds"]

    def run_python(self, checks, only, target, directory):
        for method in unittest.defaultTestLoader.getTestCaseNames(checks):
            test, name = checks(method), method.removeprefix("test_")
            if name.startswith(only):
                test.name, test.target, test.directory = name, target, directory
                test.jvm, test.kafka = self.jvm, self.kafka
                started = time.monotonic()
                result = test.run()
                if not result.skipped:
                    error = "".join(text for _, text in result.errors + result.failures)
                    yield name, error, time.monotonic() - started

    def close(self):
        self.jvm.close()
        self.kafka.stop()


def main():
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART[.CHECK]", default=list(PARTS),
                        help=f"of {', '.join(PARTS)}; CHECK is the start of a check's name")
    parser.add_argument("--on", action="append", choices=EVERYWHERE,
                        help="one node and three (the default), or an Apache Kafka broker")
    options = parser.parse_args()
    selected = [one.partition(".")[::2] for one in options.parts]
    if unknown := [part for part, _ in selected if part not in PARTS]:
        parser.error(f"no part {unknown[0]}; choose from {', '.join(PARTS)}")
    sys.stdout.reconfigure(line_buffering=True)
    root = Path(tempfile.mkdtemp(prefix="varve-java-"))
    with contextlib.closing(Suite(root)) as suite:
        for part, only in selected:
            for where in options.on or VARVE:
                if where in PARTS[part][1]:
                    suite.run(where, part, only)
    print(f"{len(suite.passed)} passed, {len(suite.failed)} failed", *suite.failed, sep="\n  ")
    if suite.failed:
        print("logs:", root)
    else:
        shutil.rmtree(root)
    return 0 if suite.passed and not suite.failed else 1


if __name__ == "__main__":
    sys.exit(main())
