#!/usr/bin/env python3
"""Puts known bugs into a copy of the sources, one at a time, and demands that the tests find each.

The bugs, and the tests that should find them, are in tests/mutants/*.toml.
"""

import argparse
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import mutant_seeds
from mutant_overlay import Overlays
from mutant_tests import first_failure, passes, program_of

ROOT = Path(__file__).resolve().parent.parent
LISTS = sorted((ROOT / "tests/mutants").glob("*.toml"))
COPY = ROOT / "build/mutants"
BUILD = COPY / "build/gcc"

CONFIGURE = """cmake --preset gcc -DVARVE_WERROR=OFF -DVARVE_BUILD_EXAMPLES=OFF -DVARVE_TEST_PACKAGING=OFF
    -DCMAKE_VERIFY_INTERFACE_HEADER_SETS=OFF""".split()
NO_INLINING = "-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-Og -fno-inline"
COMMAND = BUILD / "src/cli/varve"
UNCHANGED = COPY / "build/unchanged"  # the test programs without a mutant
UNOPTIMIZED = tuple(f"src/{name}/" for name in "tier stream cluster auth telemetry gateway kafka grpc http".split())


class Unusable(Exception):
    """The list, or the copy, is not what it should be."""


def tracked_files():
    listed = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, check=True, capture_output=True, text=True,
    ).stdout.splitlines()
    return [Path(name) for name in listed if (ROOT / name).is_file()]


def refresh_copy():
    """Makes the copy the same as the sources, without touching what is: it need not be built again."""
    files = tracked_files()
    for file in files:
        wanted, there = (ROOT / file).read_bytes(), COPY / file
        if there.is_file() and there.read_bytes() == wanted:
            continue
        there.parent.mkdir(parents=True, exist_ok=True)
        there.write_bytes(wanted)
        there.chmod((ROOT / file).stat().st_mode)
    known = set(files)
    for folder in ("include", "src", "tests"):
        for there in (COPY / folder).rglob("*"):
            if there.is_file() and there.relative_to(COPY) not in known:
                there.unlink()


def build(targets):
    return subprocess.run(
        ["cmake", "--build", BUILD, "--target", *sorted(targets)], capture_output=True, text=True
    )


def build_unchanged(programs):
    made = build(programs)
    if made.returncode != 0:
        raise Unusable(f"the sources do not build:\n{made.stdout[-4000:]}{made.stderr[-2000:]}")
    for program in programs:
        (UNCHANGED / program).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(BUILD / program, UNCHANGED / program)


def mutated_text(mutant):
    original = (ROOT / mutant["file"]).read_text()
    if original.count(mutant["find"]) != 1:
        raise Unusable(f"its text occurs {original.count(mutant['find'])} times in {mutant['file']}")
    return original.replace(mutant["find"], mutant["replace"])


def find_failure(mutant, make_program, restore=lambda: None, unchanged=UNCHANGED):
    """The test case or seed that fails only with the mutant, or None."""
    for test in mutant["tests"]:
        program = make_program(program_of(test))
        failure = program and first_failure(program, test)
        if not failure:
            continue
        restore()
        if not passes(unchanged / program_of(test), failure):
            raise Unusable(f"'{' '.join(failure)}' of {test} fails without any mutant")
        return f"{test.split(':')[0]} '{' '.join(failure)}'"
    return None


def try_overlay(mutant, overlays):
    if mutant.get("rebuild"):
        return None
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:
        if not overlays.compile(Path(mutant["file"]), mutated_text(mutant), Path(scratch)):
            return None
        return find_failure(mutant, lambda program: overlays.link(program, Path(scratch)),
                            unchanged=overlays.build)


def command_time():
    files = [COMMAND, *COMMAND.parent.glob("libvarve_command*.so.*")]
    return {file: file.stat().st_mtime for file in files if file.exists()}


def try_rebuild(mutant):
    def rebuild(program):
        made = build({program})
        if made.returncode != 0:
            raise Unusable(f"it does not build:\n{made.stdout[-4000:]}")
        return BUILD / program

    def restore():
        file.write_text(original)
        if command_time() != built:  # the unchanged tests run it too
            rebuild("varve_cli")

    file = COPY / mutant["file"]
    original, built = file.read_text(), command_time()
    try:
        file.write_text(mutated_text(mutant))
        return find_failure(mutant, rebuild, restore)
    finally:
        file.write_text(original)


def is_found(mutant, attempt, otherwise):
    since, found_by = time.monotonic(), None
    try:
        found_by = attempt(mutant)
        verdict = f"red by {found_by}" if found_by else otherwise
    except Unusable as problem:
        verdict = f"UNUSABLE: {problem}"
    print(f"{mutant['name']}: {verdict}, {time.monotonic() - since:.0f} s", flush=True)
    return found_by is not None


def changed_files(since):
    listed = subprocess.run(["git", "diff", "--name-only", since, "--"], cwd=ROOT, capture_output=True, text=True)
    if listed.returncode != 0:
        raise Unusable(f"--since needs a commit: {listed.stderr.strip()}")
    return set(listed.stdout.splitlines())


def programs_of(mutants):
    return {program_of(test) for one in mutants for test in one["tests"]}


def prepare_copy(mutants):
    refresh_copy()
    subprocess.run([*CONFIGURE, NO_INLINING], cwd=COPY, check=True, stdout=subprocess.DEVNULL)
    build_unchanged(programs_of(mutants))
    return Overlays(COPY, BUILD)


class Trials:
    """Tries mutants. Once they have taken `seconds`, it begins no more."""

    def __init__(self, seconds):
        self.seconds_left = seconds
        self.red = 0

    def run(self, mutants, attempt, otherwise, jobs):
        """Returns those that were tried and not found."""
        deadline = time.monotonic() + self.seconds_left
        with ThreadPoolExecutor(jobs) as pool:
            found = list(pool.map(
                lambda one: is_found(one, attempt, otherwise) if time.monotonic() < deadline else None, mutants))
        self.seconds_left = deadline - time.monotonic()
        self.red += found.count(True)
        return [one for one, verdict in zip(mutants, found) if verdict is False]

    def run_overlays(self, mutants, prepare):
        if not mutants or self.seconds_left <= 0:
            return []
        overlays = prepare(mutants)
        jobs = os.cpu_count() + 2  # many tests wait
        return self.run(mutants, lambda one: try_overlay(one, overlays), "left for a rebuild", jobs)


def run_tests(mutants, seconds):
    """Tries the cheapest first: the preset gcc does not inline above Raft, so those need no copy."""
    begin, trials = time.monotonic(), Trials(seconds)
    cheap = [one for one in mutants if one["file"].startswith(UNOPTIMIZED)]
    left = trials.run_overlays(cheap, lambda some: Overlays.of_preset(ROOT, "gcc", programs_of(some)))
    left += trials.run_overlays([one for one in mutants if one not in cheap], prepare_copy)
    if trials.seconds_left <= 0:
        left = [one for one in left if not one.get("rebuild")]
    trials.seconds_left = float("inf")  # one that has survived its overlay must get a verdict
    if left:
        prepare_copy(left)
    green = trials.run(left, try_rebuild, "GREEN, nothing found it", 1)
    print(f"{trials.red} of {len(mutants)} mutants went red, in {time.monotonic() - begin:.0f} s")
    if undecided := len(mutants) - trials.red - len(green):
        print(f"the time did not suffice for {undecided}")
    return not green


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--only", metavar="TEXT", nargs="+", help="the mutants whose name contains a TEXT")
    parser.add_argument("--since", metavar="COMMIT", help="the mutants of the files that differ from COMMIT")
    parser.add_argument("--seconds", type=int, help="begin no mutant after so long; with --simulated, for each")
    parser.add_argument("--simulated", metavar="SEED", type=int,
                        help="use only the cluster simulator, from this seed on, on the mutants with `switches`")
    options = parser.parse_args()
    mutants = [one for path in LISTS for one in tomllib.loads(path.read_text())["mutant"]]
    mutants = [one for one in mutants if not options.only or any(t in one["name"] for t in options.only)]
    mutants = [one for one in mutants if options.simulated is None or "switches" in one]
    if not mutants:
        raise Unusable("there is no such mutant")
    if options.since:
        changed = changed_files(options.since)
        mutants = [one for one in mutants if one["file"] in changed]
    if options.simulated is not None:
        planted = [mutant_seeds.Mutant(one["name"], Path(one["file"]), mutated_text(one), one["switches"])
                   for one in mutants]
        return 0 if mutant_seeds.finds_all(ROOT, planted, options.simulated, options.seconds or 900) else 1
    if options.seconds:
        random.shuffle(mutants)
    return 0 if run_tests(mutants, options.seconds or float("inf")) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unusable as problem:
        sys.exit(f"mutants.py: {problem}")
