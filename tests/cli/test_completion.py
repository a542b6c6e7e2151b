"""The generated completion scripts in real shells, and the manual page in groff."""

import os
import pty
import re
import select
import subprocess
import tempfile
import unittest
from pathlib import Path

VARVE = os.environ["VARVE"]
TIMEOUT = 120


def varve(*arguments):
    return subprocess.run([VARVE, *arguments], check=True, capture_output=True, text=True,
                          timeout=TIMEOUT).stdout


def commands(path=()):
    """Yields each command with its help."""
    text = varve(*path, "--help")
    yield path, text
    section = re.search(r"^Commands:\n((?: .*\n)+)", text, re.M)
    for name in re.findall(r"^  (\S+)", section[1] if section else "", re.M):
        yield from commands((*path, name))


def completed(shell, setup, typed, directory):
    """Types a line and a tab into an interactive shell, and returns the arguments that result."""
    terminal, other_end = pty.openpty()
    process = subprocess.Popen(
        ["setsid", "--ctty", *shell], stdin=other_end, stdout=other_end, stderr=other_end,
        cwd=directory, env={"PATH": os.environ["PATH"], "HOME": directory, "TERM": "vt100"})
    os.close(other_end)

    def exchange(text, pattern):
        os.write(terminal, text.encode())
        seen = ""
        while not (match := re.search(pattern, seen)):
            if not select.select([terminal], [], [], TIMEOUT)[0]:
                raise TimeoutError(seen)
            seen += os.read(terminal, 4096).decode(errors="replace")
        return match

    try:
        exchange(f'{setup}; varve() {{ echo "got"": $*."; }}; PS1="rea""dy>"\n', "ready>")
        return exchange(typed + "\t\n", r"got: (.*)\.\r")[1]
    finally:
        process.kill()
        process.wait()
        os.close(terminal)


class Completion(unittest.TestCase):
    CASES = {
        "varve ver": "verify",
        "varve pin li": "pin list",
        "varve read log --fol": "read log --follow",
        "varve pin list log --js": "pin list log --json",
        "varve read only": "read only-file",
        "varve read log --max only": "read log --max only",
        "varve read pin --fol": "read pin --follow",
    }

    def check(self, name, shell, setup):
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "_varve").write_text(varve("completion", name))
            Path(directory, "only-file").touch()
            for typed, expected in self.CASES.items():
                with self.subTest(typed):
                    self.assertEqual(completed(shell, setup, typed, directory), expected)

    def test_bash(self):
        self.check("bash", ["bash", "--norc"], "source ./_varve")

    def test_zsh_from_fpath(self):
        self.check("zsh", ["zsh", "-f"], "fpath=($PWD $fpath); autoload compinit; compinit -u")

    def test_zsh_sourced(self):
        self.check("zsh", ["zsh", "-f"], "autoload compinit; compinit -u; source ./_varve")


class Manual(unittest.TestCase):
    def test_it_has_every_command_and_flag_and_groff_does_not_warn(self):
        page = subprocess.run(["groff", "-man", "-ww", "-Tascii", "-P-cbou", "-rLL=300n"],
                              input=varve("manual"), check=True, capture_output=True, text=True,
                              timeout=TIMEOUT)
        self.assertEqual(page.stderr, "")
        sections = re.split(r"^   (?=varve )", page.stdout, flags=re.M)
        for path, text in commands():
            usage = re.search(r"^Usage: (.*)", text, re.M)[1]
            [section] = [one for one in sections if one.startswith(usage)] if path else sections[:1]
            for flag in re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.M):
                if flag != "--help":
                    self.assertIn(flag, section, usage)


if __name__ == "__main__":
    unittest.main()
