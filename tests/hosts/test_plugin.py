"""usage: test_plugin.py PLUGIN"""

import _ctypes
import ctypes
import os
import sys
import time
import unittest

PLUGIN = sys.argv.pop(1)


def threads():
    return len(os.listdir("/proc/self/task"))


class Plugin(unittest.TestCase):
    def use_and_unload(self):
        plugin = ctypes.CDLL(os.path.abspath(PLUGIN))
        self.assertEqual(plugin.use_log(), 0)
        _ctypes.dlclose(plugin._handle)

    def test_its_threads_end_and_start_again(self):
        before = threads()
        for loads in (30, 1):
            for _ in range(loads):
                self.use_and_unload()
            patience = time.monotonic() + 30
            while threads() > before and time.monotonic() < patience:
                time.sleep(0.02)
            self.assertEqual(threads(), before)


if __name__ == "__main__":
    unittest.main()
