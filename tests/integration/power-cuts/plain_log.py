"""A plain log that `varve append` writes with many small syncs, so that its spare gets zeros."""

import contextlib
import os
import subprocess

from loop_disk import opened
from varve_server import TIMEOUT, start_child

SEGMENT_BYTES = 16 << 20
ZEROS_BYTES_MIN = 256 << 10  # one piece; a spare without zeros has fewer written blocks


class PlainLog:
    def __init__(self, directory):
        self.directory = directory
        self.lines = []
        self.acknowledged = 0
        self.process = None

    def command(self, name, *flags):
        return [os.environ["VARVE"], name, self.directory, *flags]

    def start(self):
        command = self.command("append", "--segment-bytes", str(SEGMENT_BYTES))
        pipe = subprocess.PIPE
        self.process = start_child(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.communicate(timeout=TIMEOUT)
            self.process = None

    def send(self, line):
        self.lines.append(line)
        self.process.stdin.write(line + b"\n")
        self.process.stdin.flush()

    def append(self, line):
        self.send(line)
        offset = self.process.stdout.readline()
        assert offset == b"%d\n" % (len(self.lines) - 1), f"record {len(self.lines)} got {offset}"
        self.acknowledged = len(self.lines)

    def count_segments(self):
        return len(list(self.directory.glob("0*.log")))

    def has_zeros(self):
        """Blocks that are only reserved count as a hole."""
        spare = self.directory / "spare.log"
        with contextlib.suppress(FileNotFoundError), opened(spare, os.O_RDONLY) as file:
            if os.fstat(file).st_size > 0:
                return os.lseek(file, 0, os.SEEK_HOLE) >= ZEROS_BYTES_MIN
        return False

    def check(self):
        """Both commands fail if they meet damage. Forgets the records that the cut has dropped."""
        subprocess.run(self.command("verify"), check=True, stdout=subprocess.DEVNULL)
        stored = subprocess.check_output(self.command("read")).splitlines()
        assert len(stored) >= self.acknowledged, f"{len(stored)} of {self.acknowledged} are left"
        assert stored == self.lines[:len(stored)], "the records differ from those appended"
        self.lines, self.acknowledged = stored, len(stored)
