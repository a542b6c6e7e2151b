"""Compiles the last release's examples and manual, unedited, against today's headers.

usage: examples.py [--separately] COMPILER [OPTION..]

By default the examples form one translation unit, each in its own namespace, which is quick. With
--separately each is compiled alone, which also notices a header that includes less than it did.
"""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import releases


def sources(release, scratch):
    found = []
    for source in sorted((release / "examples").rglob("*.cpp")):
        if protos := [proto.name for proto in source.parent.glob("*.proto")]:
            if not shutil.which("protoc"):
                print(f"left out {source.name}, which needs protoc")
                continue
            subprocess.run(["protoc", f"--cpp_out={scratch}", *protos], cwd=source.parent,
                           check=True)
        found.append(source)
    return found


def combined(files, scratch):
    includes = [line for file in files
                for line in re.findall(r"^#include .*", file.read_text(), re.M)]
    bodies = [f'namespace example_{n} {{\n#include "{file}"\n}}' for n, file in enumerate(files)]
    unit = Path(scratch, "all.cpp")
    unit.write_text("\n".join([*dict.fromkeys(includes), *bodies, ""]))
    return unit


def compile_c(release, compiler):
    """The manual's C samples are excerpts, which the release's tests include."""
    calls = (release / "tests/c/CMakeLists.txt").read_text()
    for page, heading, file in re.findall(r'varve_doc_excerpt\(\w+ (\S+) "(.*)" (\S+)\)', calls):
        text = (release / "docs" / page).read_text()
        code = re.search(rf"# {heading}\n.*?```c\n(.*?)```", text, re.S)[1]
        (release / "tests/c" / file).write_text(re.sub(r"#include .*", "", code))
    hosts = [one for one in (release / "tests/c").glob("*.c") if '.inc"' in one.read_text()]
    # One at a time, because g++ applies -x only to the next file.
    for source in hosts:
        subprocess.run([*compiler, "-std=gnu99", "-Werror=implicit-function-declaration",
                        "-fsyntax-only", '-DGOLDEN=""', "-x", "c", source], check=True)
    for source in (release / "examples").rglob("*.c"):
        subprocess.run([*compiler, "-std=c99", "-pedantic-errors", "-fsyntax-only", "-x", "c",
                        source], check=True)


def compile_manual(release, compiler):
    """Uses the release's own script, which knows what its samples take for granted."""
    tools = release / "tests/docs"
    subprocess.run([sys.executable, "-B", tools / "compile.py", release / "README.md",
                    release / "docs", "--", *compiler, "-std=c++20", "-fsyntax-only", "-w",
                    f"-I{tools}", "-DASIO_HAS_CO_AWAIT", "-DASIO_HAS_STD_COROUTINE"], check=True)


def main():
    separately = sys.argv[1] == "--separately"
    compiler = [*sys.argv[1 + separately:], f"-I{releases.ROOT}/include"]
    with tempfile.TemporaryDirectory() as scratch:
        for part in "examples", "docs", "README.md", "tests/docs", "tests/c":
            release = releases.unpack(releases.commits()[-1], part, scratch)
        compile_c(release, compiler)
        compile_manual(release, compiler)
        files = sources(release, scratch)
        print(f"compiling {len(files)} examples", flush=True)
        units = files if separately else [combined(files, scratch)]
        return subprocess.run([*compiler, "-std=c++20", "-fsyntax-only", "-w", f"-I{scratch}",
                               *units], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
