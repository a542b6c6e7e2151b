#!/usr/bin/env python3
"""Writes the core and its C API as one header. docs/log/build.md describes its use."""

import argparse
import hashlib
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from bundle import ROOT, Refusal

PUBLIC = ROOT / "include/varve"
SEARCH_PATH = [ROOT / "include", ROOT / "src/core", ROOT / "src"]
FRAME = ROOT / "scripts/single_file.hpp.in"
XXHASH = Path("/usr/include/xxhash.h")
XXHASH_WRAPPER = ROOT / "src/core/runtime/xxhash.hpp"
# The second is for `#include "varve.hpp"`.
OUTPUTS = [ROOT / "build/single/varve/varve.hpp", ROOT / "build/single/varve.hpp"]

# Public headers that need another library, each with the macro that asks for it.
OPTIONAL = {"asio.hpp": "VARVE_INCLUDE_ASIO", "fmt.hpp": "VARVE_INCLUDE_FMT",
            "testing/storage_contract.hpp": "VARVE_INCLUDE_STORAGE_CONTRACT"}
# Sources that CMake compiles with other instructions: the compiler's name for those, and xxHash's.
VECTOR_UNITS = {"checksum_avx2.cpp": ("avx2", "AVX2"), "checksum_avx512.cpp": ("avx512f", "AVX512")}
# Plain words that the headers of Qt, Xlib and others define as macros.
HOST_MACROS = ("emit foreach forever signals slots "
               "Above Absolute Always Below Bool Complex Convex Expose False None Opposite "
               "Relative Status Success True Unsorted "
               "check max min require verify").split()
# What the sources of the C API need, to share a program with the application and another release.
C_API_EDITS = [
    # Their namespaces would meet the application's names behind `using namespace varve`.
    (r"^ *namespace c = varve::c;$", ""),
    (r"(?<![\w:])c::", "varve::c::"),
    (r"\b(c|common|compress|encrypt)(?=::\w| \{$)", r"varve_\1"),
    # These symbols are in no namespace. Only the functions stay visible outside a shared library,
    # and the library binds to its own.
    (r"^struct (?=varve_\w+ [:{])", 'struct __attribute__((visibility("hidden"))) '),
    (r'extern "C" VARVE_EXPORT const', "extern const"),
    (r"^#define VARVE_C_EXPORT .*",
     '#ifdef __ELF__\n#define VARVE_C_EXPORT __attribute__((visibility("protected")))\n'
     "#else\n\\g<0>\n#endif"),
]

OWN_INCLUDE = re.compile(r'^#include "(.+)".*\n', re.MULTILINE)
XXHASH_INCLUDE = "#include <xxhash.h>"
DROPPED_LINE = re.compile(rf"^(#pragma once|#define XXH_INLINE_ALL|{XXHASH_INCLUDE}).*\n",
                          re.MULTILINE)
NAMESPACE = re.compile(r"^namespace varve\b.*?^\}  // namespace varve\b.*?\n",
                       re.MULTILINE | re.DOTALL)
DEFINE = re.compile(r"^[ \t]*#[ \t]*define[ \t]+(VARVE_\w+)", re.MULTILINE)
COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
# Comments and literals come first, so that only a number in code is the group.
NUMBER = re.compile(r"""//.*|/\*[\s\S]*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])+'|"""
                    r"(\b\d[\w'.]*)")


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def includes_of(path: Path) -> list[Path]:
    """The project's headers that a file includes."""
    headers = []
    for name in OWN_INCLUDE.findall(read(path)):
        places = (folder / name for folder in (path.parent, *SEARCH_PATH))
        found = [place for place in places if place.is_file()]
        if not found:
            raise Refusal(f"{path} includes {name}, which is not in the tree")
        headers.append(found[0].resolve())
    return headers


def with_prefix(text: str, prefix: str) -> str:
    """Renames all that xxHash declares, so that it cannot meet the application's copy."""
    text = re.sub(r"\b(?=XXH)", prefix, text)
    return re.sub(r"\b(?=xxh_)", prefix.lower(), text)


def text_of(path: Path, prefix: str = "VARVE_") -> str:
    text = DROPPED_LINE.sub("", OWN_INCLUDE.sub("", read(path)))
    text = NAMESPACE.sub(r"VARVE_SCOPE_BEGIN\n\g<0>VARVE_SCOPE_END\n", text)
    text = text.replace("namespace varve::inline v0", "namespace varve::inline VARVE_NAMESPACE")
    # A C compiler takes a digit separator for an open quote, even in a part that it skips.
    text = NUMBER.sub(lambda match: match[0].replace("'", "") if match[1] else match[0], text)
    return f"// ---- {path.relative_to(ROOT)}\n{with_prefix(text, prefix)}\n"


class Unit:
    """Hands out each file once, after the headers that it includes."""

    def __init__(self, taken: Iterable[Path] = ()) -> None:
        self.taken = set(taken)

    def take(self, paths: Iterable[Path]) -> list[Path]:
        order = []
        for path in paths:
            if path not in self.taken:
                self.taken.add(path)
                order += [*self.take(includes_of(path)), path]
        return order

    def text(self, paths: Iterable[Path]) -> str:
        return "".join(map(text_of, self.take(paths)))


def xxhash_copy(source: str, prefix: str) -> str:
    code = re.sub(r"[ \t]+$", "", COMMENT.sub(" ", source), flags=re.MULTILINE)
    wrapper = read(XXHASH_WRAPPER).replace("#pragma once\n", "")
    return with_prefix(wrapper.replace(XXHASH_INCLUDE, re.sub(r"\n{3,}", "\n\n", code)), prefix)


def vector_unit(path: Path, xxhash: str) -> str:
    """A source with its own copy of xxHash. Its other headers came with checksum.cpp."""
    target, vector = VECTOR_UNITS[path.name]
    prefix = f"VARVE_{vector}_"
    files = [one for one in Unit().take([path])
             if one == path or XXHASH_WRAPPER in includes_of(one)]
    return (f"VARVE_TARGET_BEGIN(\"{target}\")\n"
            f"#define {prefix}XXH_VECTOR {prefix}XXH_{vector}\n{xxhash_copy(xxhash, prefix)}"
            f"{''.join(text_of(one, prefix) for one in files)}VARVE_TARGET_END\n")


def optional_part(name: str, macro: str, public: Unit) -> str:
    path = PUBLIC / name
    if missing := set(includes_of(path)) - public.taken:
        raise Refusal(f"{name} includes {min(missing)}; include that in varve.hpp too")
    return (f"#if defined({macro}) && !defined({macro}_DONE)\n#define {macro}_DONE\n"
            f"{text_of(path)}#endif\n")


def c_sources(unit: Unit) -> str:
    text = unit.text(sorted((ROOT / "src/c").glob("*.cpp")))
    for pattern, replacement in C_API_EDITS:
        text, count = re.subn(pattern, replacement, text, flags=re.MULTILINE)
        if not count:
            raise Refusal(f"nothing in src/c matches {pattern}; update C_API_EDITS")
    return text


def implementation_parts(unit: Unit, xxhash: str) -> dict[str, str]:
    sources = sorted((ROOT / "src/core").rglob("*.cpp"))
    vectors = [path for path in sources if path.name in VECTOR_UNITS]
    linux, posix = (ROOT / f"src/core/platform/{name}.cpp" for name in ("linux", "posix"))
    special = [*vectors, linux, posix]
    # In the frame's order, because a header appears only in the first part that needs it.
    parts = {
        "XXHASH": xxhash_copy(xxhash, "VARVE_"),
        "CHECKSUM": unit.text([ROOT / "src/core/runtime/checksum.cpp"]),
        "VECTOR_UNITS": "".join(vector_unit(path, xxhash) for path in vectors),
        "CORE": unit.text([*includes_of(linux), *includes_of(posix),
                           *(path for path in sources if path not in special)]),
        "LINUX": unit.text([linux]),
        "POSIX": unit.text([posix]),
        "C_SOURCES": c_sources(unit),
    }
    macros = sorted(set(DEFINE.findall("".join(parts.values()))))
    return parts | {"UNDEFINE": "".join(f"#undef {macro}\n" for macro in macros)}


def amalgamate(xxhash_header: Path = XXHASH) -> str:
    if not xxhash_header.is_file():
        raise Refusal(f"{xxhash_header} is missing; install libxxhash-dev, or use --xxhash")
    xxhash = read(xxhash_header)
    licence = COMMENT.match(xxhash)
    if not licence or "Redistribution" not in licence[0]:
        raise Refusal(f"{xxhash_header} does not begin with its licence; use that of xxHash 0.8")
    headers = [path for path in sorted(PUBLIC.glob("*.hpp"))
               if path.name not in (*OPTIONAL, "varve.hpp")]
    unit = Unit([XXHASH_WRAPPER])
    parts: dict[str, str] = {
        "LICENCE": f"/*\n{read(ROOT / 'LICENSE')}*/",
        "XXHASH_LICENCE": licence[0],
        "C_HEADERS": unit.text([PUBLIC / "c.h"]),
        "HEADERS": unit.text([PUBLIC / "export.hpp", *headers]),
        "OPTIONAL_HEADERS": "".join(optional_part(*entry, unit) for entry in OPTIONAL.items()),
        "VERSION": re.findall(r'VARVE_VERSION_STRING "(.+)"', read(PUBLIC / "version.hpp"))[0],
        "SAVE_MACROS": "".join(f'#pragma push_macro("{name}")\n#undef {name}\n'
                               for name in HOST_MACROS),
        "RESTORE_MACROS": "".join(f'#pragma pop_macro("{name}")\n' for name in HOST_MACROS),
        **implementation_parts(unit, xxhash),
    }
    # Between two releases, the sources change and the version does not.
    sources = b"".join(path.read_bytes() for path in sorted(unit.taken))
    parts["DIGEST"] = hashlib.sha256(sources).hexdigest()[:6]
    parts["NAMESPACE"] = f"v{parts['VERSION'].replace('.', '_')}_{parts['DIGEST']}"
    return re.sub(r"@([A-Z_]+)@", lambda name: parts[name[1]].rstrip("\n"), read(FRAME))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev amalgamate", description=__doc__)
    parser.add_argument("--output", type=Path, metavar="FILE",
                        help="the file to write (default: build/single/varve/varve.hpp)")
    parser.add_argument("--xxhash", type=Path, default=XXHASH, metavar="FILE",
                        help=f"the header of xxHash 0.8 to include (default: {XXHASH})")
    options = parser.parse_args()
    text = amalgamate(options.xxhash)
    outputs = [options.output] if options.output else OUTPUTS
    for output in outputs:
        output.parent.mkdir(parents=True, exist_ok=True)
        output.write_text(text, encoding="utf-8")
    print(f"== wrote {outputs[0]}")


if __name__ == "__main__":
    try:
        main()
    except (Refusal, OSError) as problem:
        sys.exit(f"dev amalgamate: {problem}")
