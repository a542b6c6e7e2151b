#!/usr/bin/env python3
"""Fails if the given static libraries would not link as shared ones, because one of them uses a
symbol that another hides. They must be compiled with VARVE_SHARED."""

import subprocess
import sys
from pathlib import Path


def symbols_of(archive: Path) -> tuple[set[str], dict[str, bool]]:
    """Returns varve's symbols that the archive needs, and whether it exports each that it has."""
    table = subprocess.run(["readelf", "--syms", "--wide", archive], check=True, text=True,
                           stdout=subprocess.PIPE).stdout
    used = set()
    exported: dict[str, bool] = {}
    for line in table.splitlines():
        if "5varve" not in line or " LOCAL " in line:
            continue
        visibility, section, name = line.split()[-3:]
        if section == "UND":
            used.add(name)
        else:
            exported[name] = exported.get(name, True) and visibility == "DEFAULT"
    return used - exported.keys(), exported


def main() -> int:
    libraries = {path.name: symbols_of(path) for path in map(Path, sys.argv[1:])}
    defined = {name for _, has in libraries.values() for name in has}
    exported = {name for _, has in libraries.values() for name in has if has[name]}
    problems = [f"{library} uses {name}, which lacks VARVE_EXPORT\n"
                for library, (needs, _) in libraries.items()
                for name in sorted(needs & defined - exported)]
    subprocess.run(["c++filt"], input="".join(problems), text=True, check=True)
    print(f"{len(libraries)} libraries export {len(exported)} symbols")
    return 1 if problems or not exported else 0


if __name__ == "__main__":
    sys.exit(main())
