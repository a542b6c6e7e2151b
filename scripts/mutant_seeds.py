"""Shows that the cluster simulator finds mutants with random seeds alone."""

import os
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from mutant_overlay import Overlays

PROGRAM = "tests/cluster_sim/varve_cluster_sim"


@dataclass
class Mutant:
    name: str
    file: Path  # not a header, whose functions this build inlines
    text: str
    switches: list[str]
    plan: str = "tiny"


def run_seed(program: Path, mutant: Mutant, seed: int, schedule: int) -> str:
    """Returns why the seed fails, or nothing."""
    switches = ["--with", ",".join(mutant.switches)] if mutant.switches else []
    command = [str(program), "--seed", str(seed), "--schedule", str(schedule), "--keep-going"]
    run = subprocess.run([*command, "--plan", mutant.plan, *switches], capture_output=True,
                         text=True, errors="replace")
    return (run.stdout.partition(". Repeat")[0] or run.stderr) if run.returncode != 0 else ""


def is_cause(program: Path, unchanged: Path, mutant: Mutant, seed: int) -> bool:
    """A mutant also changes the order of threads, which alone can expose another fault."""
    return (any(run_seed(program, mutant, seed, schedule) for schedule in (1, 2))
            and not any(run_seed(unchanged, mutant, seed, schedule) for schedule in (0, 1, 2)))


def search(mutant: Mutant, overlays: Overlays, first_seed: int, seconds: int) -> tuple[bool, str]:
    """Returns whether a seed fails only with the mutant, and a line that says so.

    Tiny and long plans take turns, and each kind gets `seconds`.
    """
    with tempfile.TemporaryDirectory(dir=overlays.build) as scratch:
        program = (overlays.compile(mutant.file, mutant.text, Path(scratch), "-O1")
                   and overlays.link(PROGRAM, Path(scratch)))
        if not isinstance(program, Path):
            return False, "UNUSABLE: it does not build"
        seeds = {"tiny": 0, "long": 0}
        spent = dict.fromkeys(seeds, 0.0)
        while spent[plan := min(spent, key=spent.__getitem__)] < seconds:
            began, seed = time.monotonic(), first_seed + seeds[plan]
            planned = replace(mutant, plan=plan)
            failure = run_seed(program, planned, seed, 0)
            if failure and is_cause(program, overlays.build / PROGRAM, planned, seed):
                return True, f"red by the {plan} plan of {failure}"
            seeds[plan] += 1
            spent[plan] += time.monotonic() - began
    return False, f"GREEN in {seeds['tiny']} tiny and {seeds['long']} long plans"


def finds_all(root: Path, mutants: list[Mutant], first_seed: int, seconds: int) -> bool:
    overlays = Overlays.of_preset(root, "cluster-sim", {PROGRAM})

    def is_found(mutant: Mutant) -> bool:
        found, verdict = search(mutant, overlays, first_seed, seconds)
        print(f"{mutant.name}: {verdict}", flush=True)
        return found

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        red = sum(pool.map(is_found, mutants))
    print(f"{red} of {len(mutants)} mutants went red")
    return red == len(mutants)
