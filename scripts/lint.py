#!/usr/bin/env python3
"""Runs the linters on every file that lint_exempt.txt does not list.

clang-tidy, flake8, shellcheck and eslint check sources and tests. mypy and tsc check sources only.
"""

import argparse
import re
import subprocess
import sys
from pathlib import Path

import lint_cpp

ROOT = lint_cpp.ROOT
MYPY = ["mypy", "--strict", "--ignore-missing-imports", "--follow-imports=silent",
        "--cache-dir=build/mypy"]
TSC = ["tsc", "--noEmit", "--allowJs", "--checkJs", "--strict", "--target", "es2022",
       "--module", "es2022", "--lib", "es2022,dom,dom.iterable"]


def new_files(paths: list[str]) -> list[Path]:
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *paths],
        cwd=ROOT, check=True, capture_output=True, text=True).stdout.split("\0")
    exempt = set((ROOT / "scripts/lint_exempt.txt").read_text(encoding="utf-8").splitlines())
    return [Path(name) for name in listed if name not in exempt and (ROOT / name).is_file()]


def language(file: Path) -> str:
    if file.suffix:
        return {".hpp": ".cpp", ".cjs": ".js", ".mjs": ".js"}.get(file.suffix, file.suffix)
    with (ROOT / file).open("rb") as stream:
        interpreter = re.match(rb"#!.*\b(python|(?:ba)?sh)", stream.readline(100))
    return "" if not interpreter else ".py" if interpreter[1] == b"python" else ".sh"


def run(command: list[str], files: list[Path]) -> bool:
    if not files:
        return True
    print(f"{command[0]}: {len(files)} files", flush=True)
    return subprocess.run([*command, *files], cwd=ROOT, check=False).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, required=True, help="a configured build directory")
    parser.add_argument("--analyze", action="store_true", help="also run clang's static analyzer")
    parser.add_argument("--jobs", type=int, default=1, help="clang-tidy processes to run at once")
    parser.add_argument("paths", nargs="*", help="check only these files and folders")
    options = parser.parse_args()

    files = new_files(options.paths)
    cpp, python, shell, js = ([file for file in files if language(file) == suffix]
                              for suffix in (".cpp", ".py", ".sh", ".js"))
    typed = [file for file in python if file.parts[0] != "tests"]
    results = [
        run(["flake8"], python),
        # By folder, because mypy refuses two modules of one name.
        *(run(MYPY, [file for file in typed if file.parent == folder])
          for folder in sorted({file.parent for file in typed})),
        run(["shellcheck", "--external-sources", "--source-path=SCRIPTDIR:."], shell),
        run(["eslint", "--config", "scripts/eslint.config.cjs"], js),
        run(TSC, [file for file in js if file.parts[0] == "src"]),
    ]
    print(f"clang-tidy: {len(cpp)} files", flush=True)
    results.append(lint_cpp.lint(options.build.resolve(), [ROOT / file for file in cpp],
                                 options.analyze, options.jobs))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
