"""The columns of `varve read`."""

import os
import re
import subprocess
import threading

from plain_log import PATIENCE_SECONDS, PlainLog
from probe_adapters import NEVER_WAITS
from situations import END, ENOUGH, ERROR, IN_FOREGROUND, TIMEOUT, WITHOUT_POSITION, Read


class Command(PlainLog):
    """It goes on after damage, so a read stops at its first complaint."""

    flags = []
    bounded = True
    not_applicable = WITHOUT_POSITION | IN_FOREGROUND | NEVER_WAITS | dict.fromkeys(
        ["inherited", "closed"], "it lends no handle")

    def open(self, start=None):
        place = [] if start is None else ["--from", str(start)]
        process = self.process = subprocess.Popen(
            [os.environ["VARVE"], "read", self.directory, *place, *self.flags], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        limit = threading.Timer(PATIENCE_SECONDS, process.kill)
        limit.start()
        for clean_up in process.stdout.close, process.wait, process.kill, limit.cancel:
            self.case.addCleanup(clean_up)

    def read_once(self, count):
        values = []
        while len(values) < count:
            if not self.bounded and self.newest == (values[-1] if values else self.last_read):
                return Read(values, TIMEOUT)
            line = self.process.stdout.readline().rstrip("\n")
            if not re.fullmatch(r"\w+-\d+-x+", line):
                if not self.bounded:
                    self.process.terminate()
                self.process.stdout.read()
                self.case.assertEqual(self.process.wait() != 0, bool(line), line)
                return Read(values, ERROR if line else END, line)
            values.append(line)
        return Read(values, ENOUGH)


class CommandNewestFirst(Command):
    flags = ["--newest-first"]
    backwards = True


class CommandFollow(Command):
    flags = ["--follow"]
    bounded = False
    not_applicable = {name: reason for name, reason in Command.not_applicable.items()
                      if name not in NEVER_WAITS}


COLUMNS = [Command, CommandNewestFirst, CommandFollow]
