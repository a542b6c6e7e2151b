"""The servers of a test do not disturb other tests, even if that test crashes."""

import os
import signal
import subprocess
import sys
import threading
import unittest
from contextlib import closing
from tempfile import TemporaryDirectory

from common import create_topic
from varve_cluster import free_address
from varve_server import TIMEOUT, Server

CRASHING = """
import os, signal, varve_server
server = varve_server.Server().start()
os.kill(os.getpid(), signal.SIGKILL)
"""


def python(program, **environment):
    """Returns once no process has the program's output open."""
    return subprocess.run([sys.executable, "-B", "-c", program], env={**os.environ, **environment},
                          stdout=subprocess.PIPE, text=True, timeout=TIMEOUT)


class Harness(unittest.TestCase):
    def test_a_server_ends_with_a_crashed_test(self):
        folder = self.enterContext(TemporaryDirectory())
        self.assertEqual(python(CRASHING, TMPDIR=folder).returncode, -signal.SIGKILL)

    def test_a_server_outlives_the_thread_that_started_it(self):
        server = self.enterContext(closing(Server()))
        thread = threading.Thread(target=server.start)
        thread.start()
        thread.join()
        create_topic(server.address, "served")
        self.assertIsNone(server.process.poll())

    def test_another_process_cannot_reserve_a_port_that_is_not_yet_in_use(self):
        port = free_address().split(":")[1]
        other = python(f"import varve_cluster; print(varve_cluster.reserve({port}))")
        self.assertEqual(other.stdout, "False\n")


if __name__ == "__main__":
    unittest.main()
