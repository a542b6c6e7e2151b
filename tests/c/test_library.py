"""usage: test_library.py LIBRARY FOLDER_OF_THE_BUILT_PACKAGE"""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LIBRARY = sys.argv.pop(1)
PACKAGE = sys.argv.pop(1)
LAST_RELEASE = (ROOT / "tests/compatibility/releases.txt").read_text().split()[-1]

CALLS_AND_RAISES = """
import inspect, varve
classes = varve.Log, varve.Reader, varve.SharedReader, varve.Journal, varve.KeyIndex
for owner in varve, *classes:
    for name, call in vars(owner).items():
        if inspect.isfunction(call) and (name == "__init__" or not name.startswith("_")):
            print(call.__qualname__, "raises" in (call.__doc__ or "").lower())
"""


def example(*arguments):
    return subprocess.run([sys.executable, ROOT / "examples/c/hello.py", *arguments], text=True,
                          capture_output=True, env={**os.environ, "VARVE_C_LIBRARY": LIBRARY})


def run_program(source: str, folder: str, *arguments: str) -> str:
    environment = {**os.environ, "VARVE_C_LIBRARY": os.path.abspath(LIBRARY),
                   "PYTHONPATH": os.path.abspath(PACKAGE)}
    return subprocess.check_output([sys.executable, "-B", "-c", source, *arguments], cwd=folder,
                                   env=environment, text=True)


class Library(unittest.TestCase):
    def test_the_python_example_reads_what_earlier_runs_appended(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assertEqual(example(f"{folder}/log", "one", "").stdout, "0 one\n1 \n")
            again = example(f"{folder}/log", "three")
            self.assertEqual((again.returncode, again.stdout), (0, "0 one\n1 \n2 three\n"))

    def test_the_python_example_reports_an_error(self):
        with tempfile.TemporaryDirectory() as folder:
            failed = example(f"{folder}/missing/log")
            self.assertEqual(failed.returncode, 1)
            self.assertIn(f"{folder}/missing", failed.stderr)

    def test_the_python_programs_of_the_last_release_run_with_the_package(self) -> None:
        pages = [self.released(f"{LAST_RELEASE}:docs/library/{page}.md")
                 for page in ("python", "write-ahead-log", "raft-store")]
        programs = re.findall(r"```python\n(.*?)```", "".join(pages), re.S)
        with tempfile.TemporaryDirectory() as folder:
            lines = [sorted(run_program(program, folder).splitlines()) for program in programs]
            self.assertEqual(lines,
                             [["0 b'paid'", "1 b'packed'", "2 b'shipped'"], ["0 b'resize photo-1'"],
                              ["0 b'resize photo-1'", "1 b'resize photo-2'"], ["b'one'", "b'two'"],
                              ["[b'3.20', None]"], ["1"], ["b'7 node-2' 1 1"]])
            self.assertEqual(run_program(programs[1], folder), "1 b'resize photo-1'\n")
            example_program = self.released(f"{LAST_RELEASE}:examples/c/hello.py")
            self.assertEqual(run_program(example_program, folder, "log", "one"), "0 one\n")

    def released(self, file: str) -> str:
        try:
            return subprocess.check_output(["git", "-C", ROOT, "show", file], text=True)
        except (OSError, subprocess.CalledProcessError):
            self.skipTest(f"this needs a git clone with {file}; run git fetch --unshallow")

    def test_it_exports_the_functions_of_the_header_and_nothing_else(self):
        header = subprocess.check_output(["cc", "-E", "-P", ROOT / "include/varve/c.h"], text=True)
        declared = re.findall(r"^\w[\w* ]* (varve_\w+)\(", header, re.M)
        symbols = subprocess.check_output(["nm", "-D", "--defined-only", LIBRARY], text=True)
        self.assertIn("varve_open", declared)
        self.assertCountEqual(re.findall(r"^\w+ [^A] ([^@\n]+)", symbols, re.M), declared)

    def test_each_function_with_a_status_lists_its_errors(self) -> None:
        headers = "".join(path.read_text() for path in (ROOT / "include/varve/c").glob("*.h"))
        # A comment describes the declarations below it, up to the next blank line.
        lists = {name: "Errors" in block for block in headers.split("\n\n")
                 for name in re.findall(r"^int (varve_(?!last_error)\w+)\(", block, re.M)}
        self.assertIn("varve_append", lists)
        self.assertEqual([name for name in lists if not lists[name]], [])

    def test_each_call_of_the_package_lists_its_errors(self) -> None:
        calls = run_program(CALLS_AND_RAISES, ".").splitlines()
        self.assertIn("Log.append True", calls)
        self.assertEqual([call for call in calls if call.endswith("False")], [])

    def test_the_guide_has_every_setting(self):
        guide = (ROOT / "docs/log/c.md").read_text()
        table = (ROOT / "src/c/settings.cpp").read_text()
        settings = re.findall(r'^    \{"([\w.]+)",', table, re.M)
        self.assertIn("access", settings)
        self.assertEqual([name for name in settings if f"`{name}`" not in guide], [])


if __name__ == "__main__":
    unittest.main()
