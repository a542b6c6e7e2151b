"""Compiles every unit of a configured build with -fsyntax-only. Usage: check_syntax.py BUILD"""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def compiles(entry):
    command = entry["command"].replace(" -c ", " -fsyntax-only ")
    return subprocess.run(command, shell=True, cwd=entry["directory"], check=False).returncode == 0


def main():
    entries = json.loads(Path(sys.argv[1], "compile_commands.json").read_text(encoding="utf-8"))
    jobs = int(os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or os.cpu_count())
    with ThreadPoolExecutor(jobs) as pool:
        passed = sum(pool.map(compiles, entries))
    print(f"{passed} of {len(entries)} units compile")
    return 0 if entries and passed == len(entries) else 1


if __name__ == "__main__":
    sys.exit(main())
