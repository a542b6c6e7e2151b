#!/usr/bin/env python3
"""Runs the program of the event store's guide through kills. Usage: PROGRAM"""

import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/library/patterns.md").read_text(encoding="utf-8")


def first_block(language: str) -> str:
    return str(re.findall(rf"^```{language}\n(.*?)^```$", GUIDE, re.DOTALL | re.MULTILINE)[0])


def check_guide(program: Path, directory: Path) -> None:
    (directory / "event_sourced").symlink_to(program)
    output = subprocess.check_output(first_block("sh"), shell=True, cwd=directory, text=True)
    assert output == first_block("text"), output


def history(rng: random.Random, count: int) -> tuple[list[str], list[list[str]]]:
    """Returns valid commands, and what the program prints for each prefix of them at its end."""
    accounts: dict[str, tuple[int, int]] = {}
    commands: list[str] = []
    states: list[list[str]] = [[]]
    for number in range(count):
        source, target = rng.sample(["ada", "alan", "edsger", "grace"], 2)
        cents = rng.randrange(1, 1000)
        changes = [(target, cents)]
        if accounts.get(source, (0, 0))[1] >= cents:
            changes.append((source, -cents))
        words = [f"c{number}"]
        for name, change in changes:
            version, balance = accounts.get(name, (0, 0))
            words.append(f"{name} {version} {change}")
            accounts[name] = (version + 1, balance + change)
        commands.append(" ".join(words) + "\n")
        states.append([f"{name} has {balance} at version {version}"
                       for name, (version, balance) in sorted(accounts.items())])
    return commands, states


def replies_until_killed(command: list[Path], lines: list[str], count: int) -> list[str]:
    """Kills the program after `count` replies. Its input stays open, so it cannot end before."""
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdin and process.stdout
        process.stdin.writelines(lines)
        process.stdin.flush()
        replies = [process.stdout.readline() for _ in range(count)]
        process.kill()
        return replies + process.stdout.readlines()


def check_kills(program: Path, directory: Path) -> None:
    """The program itself refuses a log in which a version is skipped or repeated."""
    rng = random.Random(1)
    kills, window = 12, 30
    commands, states = history(rng, kills * window)
    command = [program, directory / "killed"]
    acknowledged = 0
    for kill in range(kills):
        # A client whose replies were lost sends those commands again.
        first = max(0, acknowledged - rng.randrange(4))
        lines = commands[first:first + window]
        replies = replies_until_killed(command, lines, rng.randrange(4, window // 2))
        assert replies == [f"c{first + i} stored\n" for i in range(len(replies))], replies
        acknowledged = first + len(replies)
        if kill % 2:  # otherwise the next run recovers the log
            state = subprocess.check_output(command, input="", text=True).splitlines()
            assert state in states[acknowledged:acknowledged + 2], (acknowledged, state)

    count = min(acknowledged + 5, len(commands))
    output = subprocess.check_output(command, input="".join(commands[:count]), text=True)
    assert output.splitlines() == [f"c{i} stored" for i in range(count)] + states[count], output


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        check_guide(Path(sys.argv[1]).resolve(), Path(temporary))
        check_kills(Path(sys.argv[1]).resolve(), Path(temporary))
