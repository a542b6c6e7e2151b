"""Runs a mutant's test until its first failure, and checks that the mutant caused it."""

import functools
import html
import os
import re
import signal
import subprocess
import threading
from pathlib import Path

# For each seeded program: the arguments of a whole run, and of the replay of one seed.
SEEDED = {"crash": ("--seed 1 --states 100000 --threads 1", "--seed {} --lives 1"),
          "sim": ("--seed 1 --seeds 100", "--seed {} --seeds 1"),
          "cluster_sim": ("--seed 1 --seeds 200", "--seed {}"),
          "sim:readers": ("--seed 1 --seeds 100 --forward --readers",
                          "--seed {} --forward --readers")}
# A test case that takes longer hangs, which counts as a failure. Without the mutant it must pass in
# half of this time, which is also the limit of ctest.
CASE_SECONDS = 600
SEEDED_SECONDS = 1800
# The test `fuzz:TARGET` replays the seeds of that fuzz target.
FUZZ_REPLAY = ("--replay-seeds",)


def program_of(test: str) -> str:
    """The path of the test's program in the build."""
    folder = test.split(":")[0]
    if test in SEEDED:
        return f"tests/{folder}/varve_{folder}"
    if folder == "fuzz":
        return f"tests/fuzz/varve_{test.removeprefix('fuzz:')}_fuzz"
    return f"tests/varve_{folder}_tests"


def first_failure(program: Path, test: str) -> tuple[str, ...] | None:
    """The arguments that repeat the part of `test` that failed, or None if it passed."""
    if test.startswith("fuzz:"):  # not cached: each mutant may be built at the same path
        return None if passes.__wrapped__(program, FUZZ_REPLAY) else FUZZ_REPLAY
    seeded = SEEDED.get(test)
    replay = seeded[0].split() if seeded else [test.split(":", 1)[1]]
    options = [] if seeded else ["--abort", "--warn", "NoTests", "--reporter", "xml"]
    seconds = SEEDED_SECONDS if seeded else CASE_SECONDS
    progress = threading.Event()
    with subprocess.Popen([str(program), *replay, *options], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True, errors="replace",
                          start_new_session=True) as run:
        def watch() -> None:
            while run.returncode is None and progress.wait(seconds):
                progress.clear()
            if run.returncode is None:
                os.killpg(run.pid, signal.SIGKILL)

        threading.Thread(target=watch, daemon=True).start()
        for line in run.stdout or []:
            if case := re.search(r'<TestCase name="([^"]*)"', line):
                replay = [re.sub(r'([\\,\[\]"~])', r"\\\1", html.unescape(case[1]))]
                progress.set()
            elif seeded and (seed := re.match(r"seed (\d+):", line)):
                replay = seeded[1].format(seed[1]).split()
                run.kill()
                break
    progress.set()
    return tuple(replay) if run.returncode != 0 else None


@functools.cache
def passes(program: Path, arguments: tuple[str, ...]) -> bool:
    """Whether the program without a mutant passes. A filter that selects no test does not."""
    is_seeded = arguments[0] == "--seed"
    options = [] if is_seeded or arguments == FUZZ_REPLAY else ["--warn", "NoTests"]
    seconds = SEEDED_SECONDS if is_seeded else CASE_SECONDS / 2
    try:
        return subprocess.run([str(program), *arguments, *options], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL, timeout=seconds).returncode == 0
    except subprocess.TimeoutExpired:
        return False
