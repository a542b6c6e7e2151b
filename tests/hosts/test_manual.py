"""Compares the lists in docs/library/embedding.md with the core.

usage: test_manual.py NM LIBRARY WORKLOAD
"""

import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from system_calls import ROOT, calls_in, code_in, imported_calls, raw_calls, require_systemd

NM, LIBRARY, WORKLOAD = sys.argv[1:]
MANUAL = (ROOT / "docs/library/embedding.md").read_text(encoding="utf-8")
CORE = code_in("src/core", "include/varve/detail")


def table(heading):
    """Returns the rows of the first table after a heading, as lists of cells."""
    rows = re.search(rf"^#+ {heading}\n.*?^\|-[^\n]*\n(.*?)\n(?!\|)", MANUAL, re.M | re.S)[1]
    return [row.strip("| ").split(" | ") for row in rows.splitlines()]


def names(cells):
    return {name for cell in cells for name in re.findall(r"`([\w-]+)`", cell)}


CALLS = names(row[1] for row in table("System calls"))
INDIRECT = names(row[1] for row in table("System calls") if "C library" in row[0])


class Manual(unittest.TestCase):
    def test_it_lists_the_threads(self):
        self.assertEqual(names(row[0] for row in table("Threads")),
                         set(re.findall(r'"(varve-[a-z]+)"', CORE)))

    def test_it_lists_the_signals(self):
        self.assertEqual(names(row[0] for row in table("Signals")),
                         set(re.findall(r"\bSIG[A-Z][A-Z0-9]+\b", CORE)))

    def test_systemd_allows_the_listed_calls(self):
        self.assertEqual(CALLS - calls_in("@system-service"), set())

    def test_it_lists_the_calls_that_the_core_imports(self):
        used = imported_calls(NM, LIBRARY) | raw_calls(CORE)
        self.assertEqual(used - INDIRECT, CALLS - INDIRECT)

    @unittest.skipIf(platform.machine() != "x86_64", "the manual has the names of x86-64")
    def test_it_lists_the_calls_of_a_running_log(self):
        if not shutil.which("strace") or subprocess.call(["strace", "-o/dev/null", "true"]):
            self.skipTest("this needs strace, and the permission to trace")
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["strace", "-f", "-otrace", WORKLOAD], cwd=folder, check=True)
            made = re.findall(r"^\d+ +(\w+)\(", Path(folder, "trace").read_text(), re.M)
        begin, end = (index for index, call in enumerate(made) if call == "getppid")
        self.assertIn("fdatasync", made[begin:end])
        self.assertEqual(set(made[begin + 1:end]) - CALLS, set())


if __name__ == "__main__":
    require_systemd()
    unittest.main(argv=sys.argv[:1])
