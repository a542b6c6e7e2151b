"""Runs the C++ of Markdown files.

usage: samples.py write SOURCE FILE..    writes a program that runs the sample named by its argument
       samples.py run PROGRAM FILE..     runs the samples of each page in order, in one empty folder

A block is left out if the line above it is `<!-- not run: REASON -->`.
"""

import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compile import INCLUDE, blocks

SKIP = re.compile(r" *<!-- not run: .+ -->")
# A test may only use a free port on loopback.
ADDRESS = re.compile(r'"(?!127\.0\.0\.1:0")([\w.]+:\d+|\w+://[^"]*)"')


def samples(page):
    """The blocks to run, each with its name."""
    lines = page.read_text(encoding="utf-8").splitlines()
    for line, code in blocks(page):
        if SKIP.fullmatch(lines[line - 3]):
            continue
        if address := ADDRESS.search(code):
            sys.exit(f"{page}:{line}: the sample uses {address[0]}; "
                     "put <!-- not run: REASON --> above it")
        yield f"{page}:{line}", line, code


def write(source, pages):
    includes, functions, entries = ['#include "surroundings.hpp"'], [], []
    for page in pages:
        for name, line, code in samples(page):
            includes += INCLUDE.findall(code)
            body = f'#line {line} "{page}"\n' + INCLUDE.sub("", code)
            if "int main(" not in code:
                body = f"int main() {{\n{body}return 0;\n}}\n"
            scope = f"sample_{len(functions)}"
            functions.append(f"namespace {scope} {{\n{body}}}")
            entries.append(f'{{"{name}", as_sample({scope}::main)}},')
    table = ["std::map<std::string, Sample> all_samples() { return {", *entries, "}; }"]
    text = "\n".join(includes + functions + table) + "\n"
    # An unchanged file is not compiled again.
    if not source.exists() or source.read_text(encoding="utf-8") != text:
        source.write_text(text, encoding="utf-8")


def run_page(program, page):
    """Returns one text for each sample: empty, or why it failed."""
    results = []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "varve.keys").write_text(f"1 {'5a' * 32}\n")
        Path(folder, "varve.keys").chmod(0o600)
        for name, _, _ in samples(page):
            done = subprocess.run([program, name], cwd=folder, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=120, check=False)
            failure = f"{name}: exit status {done.returncode}\n{done.stderr}"
            results.append(failure if done.returncode else "")
    return results


def run(program, pages):
    with ThreadPoolExecutor(4) as pool:
        results = sum(pool.map(lambda page: run_page(program, page), pages), [])
    failures = [text for text in results if text]
    print("".join(failures) + f"{len(results) - len(failures)} of {len(results)} samples ran")
    sys.exit(1 if failures or not results else 0)


if __name__ == "__main__":
    command, file, *names = sys.argv[1:]
    {"write": write, "run": run}[command](Path(file), [Path(name) for name in names])
