"""usage: test_reporters.py [PROGRAM]"""

import os
import resource
import signal
import subprocess
import sys
import tempfile
import unittest

from system_calls import SKIPPED


class Reporters(unittest.TestCase):
    def crash(self, reporter, action):
        """Returns what the program printed before the reporter reported its end, once."""
        with tempfile.TemporaryDirectory() as folder:
            done = subprocess.run([os.path.abspath(sys.argv[1]), reporter, action], cwd=folder,
                                  text=True, capture_output=True, timeout=60)
        self.assertEqual(done.returncode, -signal.SIGBUS, done)
        self.assertEqual(done.stderr.count("*** SIGBUS"), 1, done.stderr)
        return done.stdout.splitlines()

    def test_a_later_reporter_causes_a_warning_and_makes_a_truncation_fatal(self):
        for reporter in ("glog", "abseil"):
            with self.subTest(reporter):
                self.assertEqual(self.crash(reporter, "leave"), ["sigbus_handler_replaced"])

    def test_a_restored_handler_leaves_the_reporter_only_the_other_faults(self):
        for reporter in ("glog", "abseil"):
            with self.subTest(reporter):
                printed = self.crash(reporter, "restore")
                self.assertIn("the read failed", printed)
                self.assertNotIn("sigbus_handler_replaced", printed)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        print("skipped: this needs glog and Abseil (Debian: libgoogle-glog-dev, libabsl-dev)")
        sys.exit(SKIPPED)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    unittest.main(argv=sys.argv[:1])
