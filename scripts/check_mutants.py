#!/usr/bin/env python3
"""Fails unless the `find` text of each mutant occurs exactly once in its file. Needs no build."""

import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def main() -> int:
    mutants = [mutant
               for path in sorted((ROOT / "tests/mutants").glob("*.toml"))
               for mutant in tomllib.loads(path.read_text(encoding="utf-8"))["mutant"]]
    stale = 0
    for mutant in mutants:
        path = ROOT / mutant["file"]
        count = path.read_text(encoding="utf-8").count(mutant["find"]) if path.is_file() else 0
        if count != 1:
            stale += 1
            print(f"{mutant['name']}: its text occurs {count} times in {mutant['file']}")
        elif not all(":" in test or test in ("crash", "sim", "cluster_sim")
                     for test in mutant["tests"]):
            stale += 1
            print(f"{mutant['name']}: each test must be FOLDER:FILTER, crash, sim or cluster_sim")
    print(f"{len(mutants) - stale} of {len(mutants)} mutants apply")
    return 1 if stale or not mutants else 0


if __name__ == "__main__":
    sys.exit(main())
