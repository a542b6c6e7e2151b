"""The package beside faulthandler."""

import signal
import subprocess
import sys
import unittest

from python_support import Case

PROGRAM = """
import faulthandler, glob, mmap, os, resource, varve
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
log = varve.Log("log")
log.append(b"first")
reader = log.read()
list(reader)
log.append(b"second")
{steps}
os.truncate(glob.glob("log/0*.log")[0], 0)
try:
    list(reader)
except (varve.Error, OSError):
    print("the read failed", flush=True)
with open("other", "w+b") as file:
    file.truncate(1)
    mapped = mmap.mmap(file.fileno(), 1)
    file.truncate(0)
    mapped[0]
"""
ENABLE, DISABLE = "faulthandler.enable();", "faulthandler.disable();"
RESTORE = "varve.restore_sigbus_handler();"


class Faulthandler(Case):
    def crash(self, steps):
        """Returns the program's output, and how often faulthandler has reported."""
        done = subprocess.run([sys.executable, "-B", "-c", PROGRAM.format(steps=steps)], text=True,
                              cwd=self.folder, capture_output=True, timeout=60)
        self.assertEqual(done.returncode, -signal.SIGBUS, done)
        return done.stdout, done.stderr.count("Fatal Python error: Bus error")

    def test_it_replaces_the_handler(self):
        self.assertEqual(self.crash(ENABLE), ("", 1))

    def test_behind_the_restored_handler_it_reports_only_other_faults(self):
        self.assertEqual(self.crash(ENABLE + RESTORE), ("the read failed\n", 1))

    def test_it_can_be_disabled_and_enabled_many_times(self):
        self.assertEqual(self.crash((ENABLE + RESTORE + DISABLE) * 40), ("the read failed\n", 0))


if __name__ == "__main__":
    unittest.main()
