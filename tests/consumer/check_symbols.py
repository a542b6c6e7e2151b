"""Fails if an installed library defines a symbol that a host's header-only library may define too.

    check_symbols.py NM PREFIX
"""

import re
import subprocess
import sys
from pathlib import Path

# The process has one copy of these libraries, and their inline functions belong to that copy.
LINKED = {"std", "__gnu_cxx", "__cxxabiv1", "__pstl", "fmt", "pugi", "re2", "grpc", "google",
          "absl", "simdjson"}
# nm cannot demangle every constrained template. N and a length begin a name outside std.
MANGLED_STD = re.compile(r"_ZZ?(N[KRO]*)?(St|9__gnu_cxx)")
MANGLED_NAMESPACE = re.compile(r"N[KRO]*(\d+)(?=(\w+))")
# Names without a namespace.
LINKED_C = re.compile(r"operator |DW\.ref\.|__clang_|"
                      r"_(init|fini|edata|end)$|__bss_start$")
NAMESPACE = re.compile(r"(?<![\w:>)}\]])(\w+)::")
# clang mangles a name inside an expression as libstdc++ has written it, without its std::.
UNQUALIFIED_STD = re.compile(r"(?<=[(<])(?=__detail::__|ranges::__)")
# The linker defines a symbol for each version node in src/c/exports.map.
VERSION_NODE = re.compile(r"VARVE_C_\d+\.\d+")


def is_foreign(symbol):
    if "varve" in symbol or VERSION_NODE.fullmatch(symbol):
        return False
    if MANGLED_STD.match(symbol):
        return not {rest[:int(size)] for size, rest in MANGLED_NAMESPACE.findall(symbol)} <= LINKED
    namespaces = set(NAMESPACE.findall(UNQUALIFIED_STD.sub("std::", symbol)))
    if namespaces:
        return not namespaces <= LINKED
    return not LINKED_C.match(symbol) and not symbol.startswith("typeinfo ")


def symbols_of(nm, library):
    dynamic = [] if library.suffix == ".a" else ["--dynamic"]
    command = [nm, "--demangle", "--defined-only", "--extern-only", *dynamic, library]
    lines = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    return set(re.findall(r"^[0-9a-f]+ \w (.+)$", lines, re.MULTILINE))


def main(nm, prefix):
    assert is_foreign("asio::detail::scheduler::run(std::error_code&)")
    assert is_foreign("asio_detail_posix_thread_function")
    assert is_foreign("asio_signal_handler@@VARVE_C_0.2")
    assert is_foreign("_ZSt4swapIN4asio8executorEEvRT_S3_")
    assert is_foreign("decltype(ranges::begin(0)) std::first<int>(int)")
    libraries = [one for one in Path(prefix).rglob("libvarve*") if one.suffix in (".a", ".so")]
    assert libraries, f"{prefix} has no libraries"
    found = False
    for library in libraries:
        foreign = sorted(filter(is_foreign, symbols_of(nm, library)), key=len)
        if foreign:
            found = True
            print(f"{library.name} defines {len(foreign)} foreign symbols; see VarveRenames.cmake:",
                  *foreign[:20], sep="\n  ")
    return int(found)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
