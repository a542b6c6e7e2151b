"""Follows docs/broker/clients.md: copies the programs that it names, and enters its commands."""

import contextlib
import gzip
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from common import create_topic, read_all
from varve_cluster import json_lines, varve
from varve_server import TIMEOUT, wait_until

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "examples/kafka"
PAGE = (ROOT / "docs/broker/clients.md").read_text()
PROGRAMS = re.findall(r"examples/kafka/(\S+)\):\n", PAGE)
INTERRUPT = "^C\n"


def commands_under(heading):
    """Returns each command of a section, with the output that is shown for it."""
    [section] = re.findall(rf"(?ms)^##+ {heading}\n(.*?)(?=^##+ |\Z)", PAGE)
    session = "".join(re.findall(r"(?s)```console\n(.*?)```", section))
    commands = re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", session)
    assert commands, f"'{heading}' has no command"
    return commands


class Guide(unittest.TestCase):
    """A subclass calls set_up() with a broker that does not have the page's topics yet."""

    def set_up(self, address):
        self.address = address
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in PROGRAMS:
            shutil.copy(EXAMPLES / name, self.folder)
        (self.folder / "bin").mkdir()
        for name, program in ("varve", os.environ["VARVE"]), ("python3", sys.executable):
            (self.folder / "bin" / name).symlink_to(Path(program).resolve())
        paths = map(os.path.abspath, os.environ["PYTHONPATH"].split(":"))
        self.environment = {**os.environ, "PATH": f"{self.folder}/bin:{os.environ['PATH']}",
                            "PYTHONPATH": ":".join(paths), "VARVE_BROKER": address}
        self.output, self.errors = self.folder / "output", self.folder / "errors"
        self.follow("Set up")

    @contextlib.contextmanager
    def running(self, command):
        # A test that was started in the background has inherited an ignored SIGINT.
        shell = ["env", "--default-signal=INT", "bash", "-eo", "pipefail", "-c"]
        with self.output.open("w") as output, self.errors.open("w") as errors, subprocess.Popen(
                [*shell, command.replace("127.0.0.1:9092", self.address)], cwd=self.folder,
                env=self.environment, stdin=subprocess.DEVNULL, stdout=output, stderr=errors,
                start_new_session=True) as process:
            try:
                yield process
            except Exception as failure:
                failure.add_note(f"$ {command}\n{self.output.read_text()}{self.errors.read_text()}")
                raise
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)

    def enter(self, command, shown, is_idle=lambda: True):
        """If `shown` ends with ^C, interrupts the command after its output and `is_idle()`."""
        expected = shown.removesuffix(INTERRUPT)
        statuses = [0]
        with self.running(command) as process:
            if shown.endswith(INTERRUPT):
                wait_until(lambda: process.poll() is not None or (
                    self.output.read_text().count("\n") >= expected.count("\n") and is_idle()),
                    "the output", pause=0.1)
                self.assertIsNone(process.poll())
                os.killpg(process.pid, signal.SIGINT)
                statuses.append(128 + signal.SIGINT)  # a JVM's, after its shutdown hooks
            self.assertIn(process.wait(TIMEOUT), statuses)
            self.assertEqual(self.output.read_text(), expected)

    def follow(self, heading, **options):
        for command, shown in commands_under(heading):
            self.enter(command, shown, **options)

    def ask(self, *arguments):
        [answer] = json_lines(varve(*arguments, "--json", "-b", self.address).stdout)
        return answer

    def check_producer(self, language):
        self.follow(f"Produce in {language}")
        self.assertEqual([(one.key(), one.value()) for one in read_all(self.address, "orders", 3)],
                         [(b"42", b"created"), (b"42", b"paid")])

        create_topic(self.address, "small", config={"max.message.bytes": "1024"}, replicas=-1)
        [(command, _)] = commands_under(f"Produce in {language}")
        with self.running(f"{command.partition(' orders ')[0]} small 42 {'x' * 2000}") as process:
            self.assertEqual((process.wait(TIMEOUT), self.output.read_text()), (1, ""))
            self.assertIn("not acknowledged", self.errors.read_text())

    def check_consumer(self, language):
        self.follow(f"Consume in {language}")
        group = self.ask("group", "describe", "billing")
        self.assertEqual(group["members"], [])
        self.assertEqual([one["committed_offset"] for one in group["partitions"]
                          if one["partition"] == 1], [2])

        varve("produce", "orders", "--key", "42", "-b", self.address, text="shipped\n")
        [(command, _)] = commands_under(f"Consume in {language}")
        self.enter(command, "1 2 shipped\n" + INTERRUPT)

    def is_drained(self):
        queue = self.ask("queue", "describe", "uploads")
        return all(queue[jobs] == 0 for jobs in ("ready", "running", "delayed", "uncopied"))

    def check_worker(self, heading):
        self.follow(heading, is_idle=self.is_drained)
        self.follow("Failed jobs")
        self.assertEqual({file.name: gzip.decompress(file.read_bytes())
                          for file in (self.folder / "archive").iterdir()},
                         {"a.txt.gz": b"hello\n"})
        letters = [dict(one.headers()) for one in read_all(self.address, "uploads-dead")]
        self.assertEqual([(one["__dlq.errors.message"], one["__dlq.errors.delivery.count"])
                          for one in letters],
                         [(b"rejected", b"1"), (b"delivery limit reached", b"3")])
