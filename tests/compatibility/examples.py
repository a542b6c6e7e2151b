"""Compiles the examples of every release, unedited, against today's headers.

usage: examples.py [--separately] COMPILER [OPTION..]

By default they form one translation unit, each in its own namespace, which is quick. With
--separately each is compiled alone, which also notices a header that includes less than it did.
"""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import releases


def sources(scratch):
    """Returns the examples, without those that an earlier release has too."""
    found = {}
    for commit in releases.commits():
        examples = releases.unpack(commit, "examples", scratch) / "examples"
        for source in sorted(examples.rglob("*.cpp")):
            if protos := [proto.name for proto in source.parent.glob("*.proto")]:
                if not shutil.which("protoc"):
                    print(f"left out {source.name}, which needs protoc")
                    continue
                subprocess.run(["protoc", f"--cpp_out={scratch}", *protos], cwd=source.parent,
                               check=True)
            found.setdefault(source.read_text(), source)
    return list(found.values())


def combined(files, scratch):
    includes = [line for file in files
                for line in re.findall(r"^#include .*", file.read_text(), re.M)]
    bodies = [f'namespace example_{n} {{\n#include "{file}"\n}}' for n, file in enumerate(files)]
    unit = Path(scratch, "all.cpp")
    unit.write_text("\n".join([*dict.fromkeys(includes), *bodies, ""]))
    return unit


def main():
    separately = sys.argv[1] == "--separately"
    compiler = sys.argv[1 + separately:]
    with tempfile.TemporaryDirectory() as scratch:
        files = [*sources(scratch), Path(__file__).with_name("earlier_source.cpp").resolve()]
        print(f"compiling {len(files)} programs", flush=True)
        units = files if separately else [combined(files, scratch)]
        for source in sorted(Path(scratch).glob("*/examples/**/*.c")):
            print(f"compiling {source.relative_to(scratch)}", flush=True)
            subprocess.run([*compiler, "-x", "c", "-std=c99", "-pedantic-errors", "-fsyntax-only",
                            f"-I{releases.ROOT}/include", source], check=True)
        return subprocess.run([*compiler, "-std=c++20", "-fsyntax-only", "-w", f"-I{scratch}",
                               f"-I{releases.ROOT}/include", *units], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
