"""Which of the command's three programs serves a call."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from varve_server import TIMEOUT, Server

VARVE = os.environ["VARVE"]
BROKER = "libvarve_command"
ENCRYPT = "libvarve_command_encrypt"


def varve(*arguments: str | Path, text: str = "", command: str | Path = VARVE,
          variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run([command, *arguments], input=text, capture_output=True, text=True,
                          timeout=TIMEOUT, env=os.environ | (variables or {}))


def is_built(command: str) -> bool:
    return "not in this build" not in varve(command, "--help").stdout


class Loading(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp(prefix="varve-"))
        self.addCleanup(shutil.rmtree, self.root)
        self.log = self.root / "log"

    def traced(self, *arguments: str | Path, text: str = "") -> tuple[str, set[str]]:
        """Returns the output of a call that succeeds, and the libraries that it loads."""
        done = varve(*arguments, text=text, variables={"LD_DEBUG": "libs"})
        self.assertEqual(done.returncode, 0, re.findall("varve: .*", done.stderr))
        libraries = set(re.findall(r"calling init: .*/([^/]+)\.so", done.stderr))
        self.assertIn("libc", libraries)
        return done.stdout, libraries

    def test_commands_on_a_log_load_neither_the_broker_nor_openssl(self) -> None:
        for command, *rest in [
                ["append", "--compress", "zstd"], ["read", "--json"], ["read", "--help"], ["info"],
                ["stats"], ["verify"], ["dump"], ["salvage"], ["trim", "--before", "1"],
                ["compact"], ["pin list"], ["backup", f"{self.root}/a"],
                ["restore", f"{self.root}/b"]]:
            with self.subTest(command):
                _, libraries = self.traced(*command.split(), self.log, *rest, text="line\n" * 999)
                self.assertFalse(libraries & {BROKER, ENCRYPT, "libvarve_stream", "libcrypto"})

    def test_a_key_file_is_read_once_and_loads_no_broker(self) -> None:
        if "has no encryption" in varve("read", self.log, "--key-file", "/dev/null").stderr:
            self.skipTest("this build has no encryption")
        keys = self.root / "keys"
        keys.write_text(f"1 {'5a' * 32}\n")
        self.traced("append", self.log, "--key-file", keys, text="secret\n")
        output, libraries = self.traced("read", self.log, "--key-file=/dev/stdin",
                                        text=keys.read_text())
        self.assertEqual(output, "secret\n")
        self.assertEqual(libraries & {BROKER, ENCRYPT}, {ENCRYPT})

    def test_a_broker_and_its_partitions_load_the_broker(self) -> None:
        if not is_built("serve"):
            self.skipTest("this build has no server")
        with Server() as server:
            varve("topic", "create", "t", "-b", server.address).check_returncode()
            varve("produce", "t", "-b", server.address, text="a\nb\n").check_returncode()
            server.stop()
            [partition] = server.directory.glob("t-0.*")
            shutil.copytree(partition, self.log)
            output, libraries = self.traced("read", self.log)
            self.assertEqual(output, "a\nb\n")
            self.assertIn(BROKER, libraries)
            for flags in [], ["--dry-run"]:
                salvaged = varve("salvage", server.directory, *flags)
                self.assertEqual(salvaged.returncode, 0)
                self.assertEqual(salvaged.stderr.count("drop what is damaged"), 1)

    def test_a_library_that_cannot_be_loaded_stops_only_the_calls_that_need_it(self) -> None:
        name = f"{BROKER}.so.{varve('--version').stdout.split()[1]}"
        (self.root / name).touch()
        broken = {"LD_LIBRARY_PATH": str(self.root)}
        self.assertEqual(varve("append", self.log, text="a\n", variables=broken).stdout, "0\n")
        refused = varve("serve", "--help", variables=broken)
        self.assertEqual(refused.returncode, 3)
        self.assertIn(f"this call needs {name}", refused.stderr)
        self.assertIn("'ldd' on it", refused.stderr)

    def test_a_copy_of_the_built_file_finds_its_libraries(self) -> None:
        copy = shutil.copy(VARVE, self.root)
        self.assertIn("Usage: varve COMMAND", varve("--help", command=copy).stdout)


if __name__ == "__main__":
    unittest.main()
