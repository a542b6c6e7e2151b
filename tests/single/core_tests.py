"""Runs the core's tests on the single header, compiled with -O2.

usage: core_tests.py BUILD COMPILER [CTEST_ARG..]

It links the objects of the test programs in BUILD, which must be built, with the header's
implementation instead of the libraries. With VARVE_TEST_BRIEF=1, the sweeps are brief. It also
checks that the README's program links no feature, which inlining could change.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from linked_features import check_no_feature
from test_single_file import HEADER, first_program

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = re.compile(r"varve_((unit|log|concurrency|recovery|model|golden)_tests|crash|"
                      r"c_(api|blocks|callbacks|checkpoints|compaction|guide|queue|exceptions))")
REPLACED = {"libvarve.a", "libvarve_c.a"}


def output_of(*command, cwd):
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


def compile_implementation(compiler, folder):
    output_of(sys.executable, "-B", ROOT / "scripts/amalgamate.py", "--output", HEADER, cwd=folder)
    (folder / "varve.cpp").write_text(f"#define VARVE_IMPLEMENTATION\n#include <{HEADER}>\n")
    (folder / "main.cpp").write_text(first_program())
    launcher = ["ccache"] if shutil.which("ccache") else []
    for source in "varve.cpp", "main.cpp":
        # The tests' objects refer to the namespace of the libraries.
        output_of(*launcher, compiler, "-std=c++20", "-O2", "-Wall", "-Wextra", "-Werror", "-I.",
                  "-ffunction-sections", "-fdata-sections", "-DVARVE_NAMESPACE=v0", "-c", source,
                  cwd=folder)
    output_of(compiler, "-Wl,--gc-sections", "main.o", "varve.o", "-o", "first", cwd=folder)
    check_no_feature(folder / "varve.o", folder / "first", optimized=True)


def link(program, build, folder):
    steps = output_of("ninja", "-t", "commands", "-s", program.relative_to(build), cwd=build)
    linker, *words = shlex.split(next(step for step in steps.split("&&") if " -o " in step))
    words[words.index("-o") + 1] = str(folder / program.name)
    # First, so that the linker takes its copies of the inline functions.
    output_of(linker, folder / "varve.o",
              *(word for word in words if Path(word).name not in REPLACED), cwd=build)


def registration(test, folder):
    """The lines of a CTestTestfile.cmake that run the test with the program in `folder`."""
    def quoted(*words):
        return " ".join(f"[==[{word}]==]" for word in words)

    program, *arguments = test["command"]
    lines = f"add_test({quoted(test['name'], folder / Path(program).name, *arguments)})\n"
    for one in test["properties"]:
        if one["name"] in ("ENVIRONMENT", "LABELS"):
            lines += (f"set_tests_properties({quoted(test['name'])} PROPERTIES "
                      f"{quoted(one['name'], ';'.join(one['value']))})\n")
    return lines


def main(build, compiler, *ctest_arguments):
    build = Path(build).resolve()
    folder = ROOT / "build/single" / Path(compiler).name
    folder.mkdir(parents=True, exist_ok=True)
    skipped = "full" if os.environ.get("VARVE_TEST_BRIEF") else "brief"
    listing = output_of("ctest", "--show-only=json-v1", "-LE", f"^({skipped}|long)$", cwd=build)
    tests = [test for test in json.loads(listing)["tests"]
             if "command" in test and PROGRAMS.fullmatch(Path(test["command"][0]).name)]
    compile_implementation(compiler, folder)
    for program in {test["command"][0] for test in tests}:
        link(Path(program), build, folder)
    (folder / "CTestTestfile.cmake").write_text("".join(registration(one, folder) for one in tests))
    ctest = ["ctest", "--output-on-failure", "--no-tests=error", "--timeout", "900",
             "--parallel", str(os.cpu_count() + 2), *ctest_arguments]
    return subprocess.run(ctest, cwd=folder).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
