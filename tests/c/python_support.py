"""Shared by the tests of the Python package."""

import pickle
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from contextlib import contextmanager
from itertools import islice
from pathlib import Path

import varve

ROOT = Path(__file__).resolve().parents[2]


def values(records):
    return [record.value for record in records]


def begun(reader):
    """An iteration that has begun, although nothing was read yet."""
    return islice(reader, None)


def guide_program(heading):
    guide = (ROOT / "docs/log/python.md").read_text()
    return re.search(rf"# {heading}\n.*?```python\n(.*?)```", guide, re.S)[1]


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def open(self, name="log", **settings):
        log = varve.Log(self.folder / name, **{"segment_bytes": 16384, **settings})
        self.addCleanup(log.close)
        return log

    def run_python(self, code):
        done = subprocess.run([sys.executable, "-B", "-c", code], cwd=self.folder, text=True,
                              capture_output=True, timeout=120)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    @contextmanager
    def fails(self, code, text=""):
        with self.assertRaisesRegex(varve.Error, text) as caught:
            yield
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, code)

    @contextmanager
    def interrupted(self):
        previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGALRM, previous)
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            yield

    def damaged_log(self):
        """Holds the offsets 0 to 59, of which 30 to 39 are damaged."""
        with self.open("damaged") as log:
            for first in range(0, 60, 10):
                log.append_batch([b"<%d>" % (first + i) + bytes(600) for i in range(10)])
        for segment in self.folder.glob("damaged/0*.log"):
            segment.write_bytes(segment.read_bytes().replace(b"<35>", b"<xx>"))
        return self.open("damaged")
