#!/usr/bin/env python3
"""Fails on an include that points up the layers, an include cycle, a file outside any layer,
code that reads an error's text, or a loop that gcc 12 miscompiles.

A file may include public headers of the core, its own folder, and the folders that CORE, MODULES
or FOLDERS allow it. docs/internals/architecture.md describes the layers.
"""

import functools
import graphlib
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PUBLIC = "include/varve"
DETAIL = "include/varve/detail"

# The features that attach to the plain log. Each has a folder in DETAIL and one in src/core.
FEATURES = "compaction keys journal async replica".split()

# The core from the bottom up. A folder may include the folders before it, so the plain log includes
# no feature.
CORE = [
    *(f"{DETAIL}/{name}"
      for name in ("base store index segment checkpoint manifest policy recovery state version "
                   "replay append").split()),
    *(f"src/core/{name}"
      for name in "platform runtime storage append read maintenance admin log".split()),
    *(f"{place}/{name}" for name in FEATURES for place in (DETAIL, "src/core")),
]

# Each module (src/NAME and include/varve/NAME) with the modules whose private headers it may use.
# It may also use detail/base and the public headers of the modules before it.
MODULES = {
    "compress": [],
    "encrypt": [],
    "c": [],
    "common": [],
    "json": [],
    "net": [],
    "options": [],
    "raft/protocol": [],
    "raft/consensus": ["raft/protocol"],
    "raft/node": ["net", "raft/protocol", "raft/consensus"],
    "tier": [],
    "stream": [],
    "cluster": ["raft/node", "stream"],
    "auth": ["stream"],
    "telemetry": ["stream"],
    "gateway": ["net", "stream", "auth"],
    "kafka/wire": [],
    "kafka": ["net", "stream", "auth", "telemetry", "kafka/wire"],
    "grpc": ["net", "stream", "auth", "telemetry", "gateway"],
    "http": ["json", "net", "stream", "auth", "telemetry", "gateway"],
    "cli": ["json", "kafka/wire"],
}
GATEWAYS = {"kafka", "grpc", "http"}

# The folders of these modules from the bottom up. A folder may include the folders before it.
FOLDERS = {
    "stream": "api format base table topic partition group share transaction backup coordinator "
              "tiering node admin client health search".split(),
    "cluster": "metadata protocol routing planning restore node/base node/gossip node/repair "
               "node/restore node/replicas node/start node/controller node/health node "
               "admin".split(),
}

# The only includes that point up these folders. NodeCore holds the two classes by value.
UPWARD_INCLUDES = {
    ("src/cluster/node/base/node_core.hpp", "src/cluster/node/repair/kept_copies.hpp"),
    ("src/cluster/node/base/node_core.hpp", "src/cluster/node/repair/overwritten_records.hpp"),
}

# The only private headers that the command includes: stateless functions on which a client and the
# server, or a dry run and the real one, or the command and a log's program, must agree.
CLI_MAY_INCLUDE = {"src/auth/crypto.hpp", "src/stream/topic/quorum_preset.hpp",
                   "src/stream/base/memory_shares.hpp", "src/auth/acl_names.hpp",
                   "src/auth/acl_rules.hpp", "src/stream/topic/deletion_warnings.hpp",
                   "src/stream/topic/cleanup_policy.hpp", "include/varve/detail/base/dry_run.hpp",
                   "src/stream/format/records.hpp", "include/varve/detail/base/stored_settings.hpp",
                   "include/varve/detail/base/waiting_open.hpp"}

# The only detail headers that public headers include.
PUBLIC_MAY_INCLUDE = {f"{DETAIL}/base/attach.hpp",
                      f"{DETAIL}/base/varint.hpp", f"{DETAIL}/base/value_or_error.hpp",
                      f"{DETAIL}/base/floor_timestamp.hpp", f"{DETAIL}/store/record_cursor.hpp"}

# The only third-party headers that installed headers include.
ASIO_HEADER = f"{PUBLIC}/asio.hpp"
# It declares nothing, and includes the optional headers whose macros the application has defined.
UMBRELLA = f"{PUBLIC}/varve.hpp"
THIRD_PARTY = {f"{PUBLIC}/fmt.hpp": ("fmt/format.h",), ASIO_HEADER: ("asio/", "boost/asio/"),
               f"{PUBLIC}/testing/storage_contract.hpp": ("catch2/",)}

# The implementations of RaftEngine. No other file includes libraft or one of their headers.
LIBRAFT = "src/raft/consensus/libraft/"

# The only files of the tests that include Catch2, whose headers differ between versions 2 and 3.
CATCH_USERS = {"tests/support/catch.hpp", "tests/support/main.cpp"}

# The only files of the cluster that delete folders. The last two delete no replica.
MAY_REMOVE_FOLDERS = {"src/cluster/node/repair/collector.cpp", "src/cluster/node/start/startup.cpp",
                      "src/cluster/admin/import.cpp"}
REMOVES_FOLDER = re.compile(r"\b(volume_?(\.|->)remove|remove_(log|all)|erase_partition)\(")

# Expressions that hold an error's text, and what code does to find something in one.
ERROR_TEXT = (r"\b(?:(?:context|message|what|error_message|varve_last_error)\(\)"
              r"|str\((?:e|err|error)\)"
              r"|(?:message|context|what|why|reason|cause|obstacle|problem)\b_?(?!\())")
SEARCH = (r"(?:\.|->)(?:r?find\w*|r?index(?!\(\))|indexOf|(?:starts|ends)_?[wW]ith|contains"
          r"|includes|compare|match|search|split|r?partition|replace(?=\(/))\((?!'\\n')")
READS_ERROR_TEXT = (r"{text}{search}|{text}\s*[!=]==?\s*[\"'][^\"']*\w \w"
                    r"|[\"']\s+(?:not\s+)?in\s+[\w.]*{text}"
                    r"|\b(?:strstr|strn?cmp|sscanf|regex_\w+|re\.\w+|test)\([^;\n]*{text}")
NAMES_ERROR_TEXT = re.compile(r"\b(\w+)(?: =\s*|[({])[\w.>()*-]*"
                              r"\b(?:(?:context|message|what)\(\)|(?<=[.>])message)[)}]?(?:;|$)",
                              re.MULTILINE)

# The only files that may search an error's text, and why.
MAY_READ_ERROR_TEXT = {
    # Released nodes send only the text.
    "src/common/legacy_error_texts.hpp",
    # Another library has no code for the cause: librdkafka, gRPC, nlohmann/json.
    "src/cli/client/client.cpp", "src/cli/client/report.cpp", "src/grpc/client.cpp",
    "src/cli/serve/config_file.cpp",
    # They rewrite names in a message, and nothing else depends on the result.
    f"{DETAIL}/base/error_names.hpp", "src/cluster/node/base/transport.cpp",
    "src/cli/serve/settings.cpp", "src/cli/serve/oauth_settings.cpp",
    # It tests the messages of a StorageBackend.
    f"{PUBLIC}/testing/storage_contract.hpp",
    # Their `message` is a SASL message.
    "src/auth/bearer_message.cpp", "src/auth/sasl.cpp", "src/auth/scram.cpp",
}

# gcc 12 destroys a variable that the condition of a for loop declares before it runs the increment.
MISCOMPILED_LOOP = re.compile(
    r"\bfor \((?:[^;{}:]|::)*;\s*(?:const )?auto[&*]* (\w+) = [^;]*;\s*[^;{)\s][^;{)]*\b\1\b")
SOURCE_SUFFIXES = {".hpp", ".cpp", ".h", ".c", ".py", ".js"}
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^">]+)[">]', re.MULTILINE)
STANDARD = re.compile(r"[a-z_0-9]+")
GENERATED = re.compile(r".*\.(pb\.h|inc)")


def resolve(path: str, name: str) -> str | None:
    """Returns the project file that `name` means in `path`, or None for any other header."""
    for folder in ((ROOT / path).parent, ROOT / "include", ROOT / "src", ROOT / "src/core"):
        if (folder / name).is_file():
            return str((folder / name).resolve().relative_to(ROOT))
    return None


@functools.cache
def folder_rank(path: str) -> int | None:
    """Returns the position in FOLDERS, -1 if it is missing there, or None for other modules."""
    top, module, *rest = Path(path).parts
    if top != "src" or module not in FOLDERS:
        return None
    listed = [folder for folder in ("/".join(rest[:2]), rest[0]) if folder in FOLDERS[module]]
    return FOLDERS[module].index(listed[0]) if listed else -1


@functools.cache
def layer_of(path: str) -> str | None:
    """Returns PUBLIC, an entry of CORE, a key of MODULES, "examples", or None."""
    folder = str(Path(path).parent)
    if folder == PUBLIC or folder in CORE:
        return folder
    if folder == f"{PUBLIC}/testing":
        return PUBLIC
    if path.startswith("examples/"):
        return "examples"
    if folder_rank(path) == -1:
        return None
    for module in MODULES:
        top = module.split("/")[0]  # its public headers belong to it, or else to its first part
        if path.startswith(f"src/{module}/") or (path.startswith(f"{PUBLIC}/{top}/")
                                                 and (module == top or top not in MODULES)):
            return module
    return None


def is_public(path: str) -> bool:
    return path.startswith(PUBLIC) and not path.startswith(DETAIL)


def may_include(path: str, target: str) -> bool:
    own, other = layer_of(path), layer_of(target)
    if own is None or other is None:
        return False
    if target == ASIO_HEADER:  # it binds to the application's Asio, which no library may do
        return own == "examples" or path == UMBRELLA
    if is_public(path) and not is_public(target):
        return target in PUBLIC_MAY_INCLUDE
    if path.startswith(PUBLIC) and not target.startswith(PUBLIC):  # it would not be installed
        return False
    own_rank, other_rank = folder_rank(path), folder_rank(target)
    if own == other and own_rank is not None and other_rank is not None:
        return other_rank <= own_rank or (path, target) in UPWARD_INCLUDES
    if other in (own, PUBLIC):
        return True
    if own == "cli" and target in CLI_MAY_INCLUDE:
        return True
    if own == "examples":
        # layers.cpp shows the classes below Log.
        return is_public(target) or (path == "examples/layers.cpp" and target.startswith(DETAIL))
    if own not in MODULES:
        return own in CORE and other in CORE[:CORE.index(own)]
    if other == f"{DETAIL}/base":
        return own != "cli" or target == f"{DETAIL}/base/error_facts.hpp"
    if other in ("common", "options"):  # headers that the modules and the command share
        return True
    if own in GATEWAYS and other in GATEWAYS:
        return False
    order = list(MODULES)
    return other in MODULES[own] or (is_public(target) and other in order[:order.index(own)])


def check_file(path: str, errors: list[str]) -> list[str]:
    """Appends the faults of one file to `errors` and returns the project files it includes."""
    text = (ROOT / path).read_text(encoding="utf-8")
    installed = path.startswith(PUBLIC)
    if layer_of(path) is None:
        errors.append(f"{path}: is in no layer; move it, or add its folder to check_layers.py")
        return []
    if installed and path != UMBRELLA and not re.search(r"^#pragma once$", text, re.MULTILINE):
        errors.append(f"{path}: has no #pragma once")
    if installed and re.search(r"^namespace \{", text, re.MULTILINE):
        errors.append(f"{path}: an installed header has an anonymous namespace")
    if (path.startswith("src/cluster/") and REMOVES_FOLDER.search(text)
            and path not in MAY_REMOVE_FOLDERS):
        errors.append(f"{path}: deletes a folder; pass the replica to Collector::retire")
    if layer_of(path) in CORE and "std::make_shared<" in text:
        errors.append(f"{path}: calls std::make_shared; use detail::new_shared, or an application "
                      "with ThreadSanitizer gets false reports")
    targets = []
    for quote, name in INCLUDE.findall(text):
        target = resolve(path, name)
        if not path.startswith(LIBRAFT) and (re.fullmatch(r"raft(/\w+)?\.h", name)
                                             or (target or "").startswith(LIBRAFT)):
            errors.append(f"{path}: includes {name}; use libraft only through RaftEngine")
        if name == "fmt/core.h":
            errors.append(f"{path}: includes fmt/core.h, which lacks fmt::format in fmt 12.2; "
                          "include fmt/format.h")
        if target is not None:
            targets.append(target)
            if not may_include(path, target):
                errors.append(f"{path}: includes {target}, which is not below it")
        elif quote == '"' and not GENERATED.fullmatch(name):
            errors.append(f'{path}: includes "{name}", which does not exist')
        elif (installed and not STANDARD.fullmatch(name)
              and not name.startswith(THIRD_PARTY.get(path, ()))):
            errors.append(f"{path}: includes <{name}>, which is neither varve's nor standard")
    return targets


def check_tests(errors: list[str]) -> None:
    """Appends a fault for each test that would compile with only one version of Catch2."""
    for file in sorted((ROOT / "tests").rglob("*.[ch]pp")):
        path = str(file.relative_to(ROOT))
        for _, name in INCLUDE.findall(file.read_text(encoding="utf-8")):
            if name.startswith("catch2/") and path not in CATCH_USERS:
                errors.append(f"{path}: includes {name}, which only one version of Catch2 has; "
                              "include support/catch.hpp")


def error_text_reads(source: str) -> list[int]:
    """Returns the numbers of the lines that search an error's text, or a local copy of it."""
    def reads(text: str, begin: int, end: int) -> list[int]:
        pattern = re.compile(READS_ERROR_TEXT.format(text=text, search=SEARCH))
        return [found.start() for found in pattern.finditer(source, begin, end)]

    positions = reads(ERROR_TEXT, 0, len(source))
    for copy in NAMES_ERROR_TEXT.finditer(source):
        function_end = source.find("\n}", copy.end()) % len(source)
        positions += reads(rf"\b{copy[1]}\b", copy.end(), function_end)
    return sorted({source.count("\n", 0, position) + 1 for position in positions})


def check_error_texts(root: Path, errors: list[str]) -> None:
    """Appends a fault for each line outside the tests that reads an error's text."""
    for folder in ("include", "src", "python", "examples", "bench"):
        for file in sorted((root / folder).rglob("*")):
            path = str(file.relative_to(root))
            if file.suffix in SOURCE_SUFFIXES and path not in MAY_READ_ERROR_TEXT:
                errors.extend(f"{path}:{line}: decides by an error's text; give the cause a code, "
                              "or a fact in detail/base/error_facts.hpp"
                              for line in error_text_reads(file.read_text(encoding="utf-8")))


def check_loops(root: Path, errors: list[str]) -> None:
    for folder in ("include", "src", "examples", "bench", "tests"):
        for file in sorted((root / folder).rglob("*.[ch]pp")):
            source = file.read_text(encoding="utf-8")
            for loop in MISCOMPILED_LOOP.finditer(source):
                line = source.count("\n", 0, loop.start()) + 1
                errors.append(f"{file.relative_to(root)}:{line}: gcc 12 miscompiles this loop; "
                              f"declare '{loop[1]}' before its condition")


def main() -> int:
    errors: list[str] = []
    check_tests(errors)
    check_error_texts(ROOT, errors)
    check_loops(ROOT, errors)
    paths = sorted(str(path.relative_to(ROOT))
                   for folder in ("include", "src", "examples")
                   for path in (ROOT / folder).rglob("*.[ch]pp"))
    graph = {path: check_file(path, errors) for path in paths}
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as cycle:
        errors.append("include cycle: " + " <- ".join(cycle.args[1]))
    for line in errors:
        print(line, file=sys.stderr)
    if not errors:
        print(f"the includes of {len(paths)} files point down the layers")
    return 1 if errors or not paths else 0


if __name__ == "__main__":
    sys.exit(main())
