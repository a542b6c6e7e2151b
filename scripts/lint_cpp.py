"""Runs clang-tidy on chosen C++ files, in batches.

Most of clang-tidy's time goes into third-party headers, so the files that the build compiles
together are also checked together. A batch that passed is skipped until one of its inputs changes.
"""

import functools
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
INCLUDE_DIRECTORIES = [ROOT / name for name in ("include", "src", "src/core", "tests", "bench")]
INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^">]+)[">]', re.MULTILINE)
PASSED = Path(os.environ.get("VARVE_TOOLS", Path.home() / ".cache/varve")) / "lint"
# Version 14 takes the memory of a std::function for a leak more often, and does not check errno.
ANALYZER = "clang-tidy-19"
ANALYZER_OPTIONS = ["--checks=-*,clang-analyzer-*"]
ANALYZED = [ROOT / "src", ROOT / "include"]
REPORT_START = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:error|warning): )", re.MULTILINE)
# It does not search system headers, where earlier versions spend most of their time.
FAST_LINTER = "clang-tidy-22"


@dataclass
class Batch:
    """Files that are checked as one translation unit, and the flags to compile them with."""

    files: list[Path]
    flags: list[str]


@functools.cache
def direct_includes(path: Path) -> list[Path]:
    found = []
    for name in INCLUDE.findall(path.read_text(encoding="utf-8")):
        candidates = (folder / name for folder in (path.parent, *INCLUDE_DIRECTORIES))
        found += [file.resolve() for file in candidates if file.is_file()][:1]
    return found


def reached(files: list[Path]) -> set[Path]:
    """Returns the files and every project header that they include."""
    seen, pending = set(files), list(files)
    while pending:
        new = set(direct_includes(pending.pop())) - seen
        seen |= new
        pending += new
    return seen


def compiled_units(build: Path) -> list[Batch]:
    """Returns the translation units of a build, with unity files replaced by their sources."""
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        file, words = Path(entry["file"]), shlex.split(entry["command"])
        flags = [word for before, word in zip(words, words[1:])
                 if word.startswith(("-I", "-D", "-std", "-isystem")) or before == "-isystem"]
        if file.is_file():
            units.append(Batch(direct_includes(file) if "Unity" in file.parts else [file], flags))
    return units


def plan(build: Path, chosen: set[Path]) -> list[Batch]:
    """Returns batches that cover every chosen file."""
    units = compiled_units(build)
    batches = [Batch([file for file in unit.files if file in chosen], unit.flags) for unit in units]
    left = chosen - reached([file for batch in batches for file in batch.files])
    # Headers that only exempt sources include are checked with the flags of those sources.
    for unit, batch in zip(units, batches):
        batch.files += sorted(left & reached(unit.files))
        left -= reached(batch.files)
    # This build does not compile the rest, such as the benchmarks.
    flags = ["-std=c++20", *(f"-I{folder}" for folder in INCLUDE_DIRECTORIES)]
    for file in sorted(left, key=lambda path: (path.suffix, path)):
        if file in left:
            batches.append(Batch([file], flags))
            left -= reached([file])
    return [batch for batch in batches if batch.files]


def enabled_checks(program: str) -> set[str]:
    listed = subprocess.run([program, "--list-checks", "--checks=-clang-analyzer-*"], cwd=ROOT,
                            capture_output=True, text=True, check=True).stdout
    return {line.strip() for line in listed.splitlines() if line.startswith(" ")}


@functools.cache
def linter() -> list[str]:
    """Returns the fastest command that runs all the checks of the system's clang-tidy."""
    checks = enabled_checks("clang-tidy")
    is_fast = shutil.which(FAST_LINTER) and checks <= enabled_checks(FAST_LINTER)
    return [FAST_LINTER if is_fast else "clang-tidy", "--checks=-*," + ",".join(sorted(checks))]


def is_function_leak(report: str) -> bool:
    """Whether the analyzer has lost track of the memory that a std::function owns."""
    return ("[clang-analyzer-cplusplus.NewDeleteLeaks" in report.partition("\n")[0] and bool(
        re.search(r"/bits/std_function\.h:\d+:\d+: note: Memory is allocated$", report, re.M)))


def without_function_leaks(output: str) -> str:
    return "".join(one for one in REPORT_START.split(output) if not is_function_leak(one))


def check(batch: Batch, build: Path, chosen: set[Path], analyze: bool) -> str:
    """Returns the findings of the analyzer, or of the other checks, in a batch's chosen files."""
    inputs = sorted(reached(batch.files))
    reported = [{"name": str(file)} for file in inputs if file in chosen]
    program, *options = [ANALYZER, *ANALYZER_OPTIONS] if analyze else linter()
    command = [program, "--quiet", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*",
               f"--line-filter={json.dumps(reported)}", *options]
    key = str((command, batch.flags)).replace(str(build), "").replace(str(ROOT), "").encode()
    contents = b"".join(file.read_bytes() for file in [ROOT / ".clang-tidy", *inputs])
    stamp = PASSED / hashlib.sha256(key + contents).hexdigest()
    if stamp.exists():
        return ""
    # The analyzer treats included sources as the main file only under this name. The file is in
    # the tree because the naming check reads the .clang-tidy nearest to it.
    with tempfile.NamedTemporaryFile("w", prefix="UnifiedSource", suffix=".cpp", dir=build) as unit:
        unit.writelines(f'#include "{file}"\n' for file in batch.files)
        unit.flush()
        run = subprocess.run([*command, unit.name, "--", "-w", *batch.flags],
                             capture_output=True, text=True, check=False)
    findings = without_function_leaks(run.stdout)
    has_only_false_reports = run.returncode == 1 and run.stdout and not findings
    if run.returncode != 0 and not has_only_false_reports:
        return findings or run.stderr or f"clang-tidy failed on {batch.files[0]}\n"
    PASSED.mkdir(parents=True, exist_ok=True)
    stamp.touch()
    return ""


def lint(build: Path, files: list[Path], analyze: bool, jobs: int) -> bool:
    """Prints the findings in `files` and returns whether there were none."""
    chosen = set(files)
    # Each version of libraft has its own engine, which needs that version's header.
    compiled = reached([file for unit in compiled_units(build) for file in unit.files])
    for file in sorted(chosen - compiled):
        if file.parent == ROOT / "src/raft/consensus/libraft":
            print(f"skipped {file.name}: it is for another version of libraft", flush=True)
            chosen.remove(file)
    clean = True
    runs = [(batch, False) for batch in plan(build, chosen)]
    if analyze:
        product = {file for file in chosen if any(map(file.is_relative_to, ANALYZED))}
        runs += [(batch, True) for batch in plan(build, product)]
    with ThreadPoolExecutor(jobs) as pool:
        for findings in pool.map(lambda run: check(run[0], build, chosen, run[1]), runs):
            print(findings, end="", flush=True)
            clean = clean and not findings
    return clean
