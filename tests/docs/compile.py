"""Compiles all C++ of Markdown files in one go.

usage: compile.py FILE_OR_FOLDER.. -- COMPILER [OPTION..]

A block with a main() is taken as it is, any other as the inside of a function. prelude.hpp has the names that they take
from what surrounds them.
"""

import re
import subprocess
import sys
from pathlib import Path

BLOCK = re.compile(r"^ *```cpp\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)
INCLUDE = re.compile(r"^ *#(?:include |define VARVE_INCLUDE_).*$", re.MULTILINE)


def blocks(path):
    """The C++ of a file, each block with the number of its first line."""
    text = path.read_text(encoding="utf-8")
    for block in BLOCK.finditer(text):
        yield text.count("\n", 0, block.start(1)) + 1, block[1]


def main():
    split = sys.argv.index("--")
    places, compiler = [Path(place) for place in sys.argv[1:split]], sys.argv[split + 1 :]
    files = [file for place in places for file in (sorted(place.rglob("*.md")) if place.is_dir() else [place])]
    includes, functions = ['#include "prelude.hpp"'], []
    for file in files:
        for line, code in blocks(file):
            includes += INCLUDE.findall(code)
            code = f'#line {line} "{file}"\n' + INCLUDE.sub("", code)
            name = f"block_{len(functions)}"
            if "int main(" in code:
                functions.append(f"namespace {name} {{\n{code}}}")
            else:
                functions.append(f"int {name}() {{\n{code}return 0;\n}}")
    if not functions:
        sys.exit("there is no C++ in " + " ".join(map(str, files)))
    source = "\n".join(includes + functions) + "\n"
    sys.exit(subprocess.run([*compiler, "-x", "c++", "-"], input=source, text=True, check=False).returncode)


if __name__ == "__main__":
    main()
