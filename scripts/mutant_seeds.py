"""Shows that the cluster simulator finds mutants with random seeds alone."""

import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from mutant_overlay import Overlays
from mutant_tests import passes

PROGRAM = "tests/cluster_sim/varve_cluster_sim"


@dataclass
class Mutant:
    name: str
    file: Path  # not a header, whose functions this build inlines
    text: str
    switches: list[str]


def search(mutant: Mutant, overlays: Overlays, first_seed: int, seconds: int) -> tuple[bool, str]:
    """Returns whether a seed fails only with the mutant, and a line that says so."""
    switches = ["--with", ",".join(mutant.switches)] if mutant.switches else []
    with tempfile.TemporaryDirectory(dir=overlays.build) as scratch:
        program = (overlays.compile(mutant.file, mutant.text, Path(scratch), "-O1")
                   and overlays.link(PROGRAM, Path(scratch)))
        if not isinstance(program, Path):
            return False, "UNUSABLE: it does not build"
        command = [str(program), "--seed", str(first_seed), "--seconds", str(seconds), *switches]
        output = subprocess.run(command, capture_output=True, text=True, errors="replace").stdout
    failure = re.search(r"^seed (\d+): (.*)\. Repeat", output, re.MULTILINE)
    if not failure:
        return False, f"GREEN, {output.strip()}"
    if not passes(overlays.build / PROGRAM, ("--seed", failure[1], "--keep-going", *switches)):
        return False, f"UNUSABLE: seed {failure[1]} fails without any mutant"
    return True, f"red by seed {failure[1]}: {failure[2]}"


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
