"""Runs each tutorial in one shell, on free ports and without its installation step."""

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from common import ROOT
from varve_cluster import free_address
from varve_server import TIMEOUT

SEPARATOR = "end-of-block\n"


class Tutorial(unittest.TestCase):
    def run_script(self, script):
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "varve").symlink_to(Path(os.environ["VARVE"]).resolve())
        ports = {port: free_address().split(":")[1] for port in ("9092", "8080")}
        script = re.sub("|".join(ports), lambda port: ports[port[0]], script)
        environment = {"PATH": f"{home}:{os.environ['PATH']}", "HOME": home, "TMPDIR": home,
                       "VARVE_BROKER": f"127.0.0.1:{ports['9092']}"}
        with (home / "output").open("w") as output, subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", script], env=environment, cwd=home,
                stdin=subprocess.DEVNULL, stdout=output, start_new_session=True) as shell:
            try:
                self.assertEqual(shell.wait(TIMEOUT), 0)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)  # a broker that a failure has left
        return (home / "output").read_text()

    def check_each_block_prints_what_is_shown(self, text):
        blocks = re.findall(r"```sh\n(.*?)```(?:\s+```text\n(.*?)```)?", text, re.S)
        self.assertTrue(any(shown for _, shown in blocks))
        output = self.run_script(f"echo {SEPARATOR}".join(commands for commands, _ in blocks))
        for (commands, shown), printed in zip(blocks, output.split(SEPARATOR), strict=True):
            if shown:
                self.assertEqual(printed, shown, commands)

    def test_a_first_broker(self):
        self.check_each_block_prints_what_is_shown(
            (ROOT / "docs/first-broker.md").read_text().split("\n## 2. ")[1])

    def test_a_first_queue(self):
        self.check_each_block_prints_what_is_shown((ROOT / "docs/broker/queues.md").read_text())


if __name__ == "__main__":
    unittest.main()
