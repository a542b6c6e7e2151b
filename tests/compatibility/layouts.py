"""Fails if a public type's layout differs from the last release's under the same minor version.

usage: layouts.py [OLD_TREE NEW_TREE]

Releases with one minor version share a SONAME, so a program linked with one runs with the next.
The layouts come from the debug information that g++ writes for the public headers.
"""

import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import releases

ENTRY = re.compile(r" <(\d+)><(\w+)>: Abbrev Number: \d+ \(DW_TAG_(\w+)\)")
ATTRIBUTE = re.compile(r" +<\w+> +DW_AT_(\w+) *: (?:\(\w+\) )?(?:\(.*?offset: \w+\): )?(.*)")
TYPES = {"structure_type", "class_type", "union_type", "enumeration_type"}
# They need other libraries, and the library's binary interface has none of their types.
ADAPTERS = {"asio.hpp", "fmt.hpp", "testing"}


@dataclass
class Entry:
    tag: str
    parent: "Entry"
    attributes: dict = field(default_factory=dict)
    children: list = field(default_factory=list)


def minor_version(tree):
    header = (tree / "include/varve/version.hpp").read_text()
    return re.search(r'VARVE_VERSION_STRING "(\d+\.\d+)', header)[1]


def debug_entries(tree):
    """Returns the debug information of the public headers, by position."""
    include = tree / "include"
    headers = [path.relative_to(include) for path in sorted(include.rglob("*.hpp"))]
    source = "".join(f"#include <{header}>\n" for header in headers
                     if not {"detail", *ADAPTERS} & set(header.parts))
    with tempfile.NamedTemporaryFile(suffix=".o") as compiled:
        subprocess.run(["g++", "-std=c++20", "-g", "-fno-eliminate-unused-debug-types",
                        "-femit-class-debug-always", f"-I{include}", "-xc++", "-c", "-", "-o",
                        compiled.name], input=source, text=True, check=True)
        dump = subprocess.check_output(["readelf", "--debug-dump=info", compiled.name], text=True)
    entries, path = {}, []
    for line in dump.splitlines():
        if found := ENTRY.match(line):
            del path[int(found[1]):]
            entry = entries[f"<0x{found[2]}>"] = Entry(found[3], path[-1] if path else None)
            if path:
                path[-1].children.append(entry)
            path.append(entry)
        elif found := ATTRIBUTE.match(line):
            path[-1].attributes[found[1]] = found[2].strip()
    return entries


def qualified(entry):
    name = entry.attributes.get("name", "(unnamed)")
    return name if entry.parent.tag == "compile_unit" else f"{qualified(entry.parent)}::{name}"


def type_of(entry, entries):
    target = entries.get(entry.attributes.get("type"))
    if target is None:
        return "void"
    if target.tag in TYPES or target.tag == "base_type":
        return qualified(target)
    return type_of(target, entries) + ("" if target.tag == "typedef" else f" {target.tag}")


def facts_of(entry, entries):
    """Yields what a compiled program relies on. Renaming a private member changes none of it."""
    yield f"size {entry.attributes['byte_size']}"
    for child in entry.children:
        has = child.attributes
        if "data_member_location" in has:
            yield f"{type_of(child, entries)} at {has['data_member_location']}" + (
                "" if is_private(child) else f" as {has.get('name', 'base')}")
        elif "vtable_elem_location" in has:
            slot = re.search(r"(\d+)\)$", has["vtable_elem_location"])[1]
            yield f"virtual {has['linkage_name']} in slot {slot}"
        elif child.tag == "enumerator":
            yield f"enumerator {has['name']} = {has['const_value']}"


def is_private(member):
    default = "private" if member.parent.tag == "class_type" else "public"
    return "private" in member.attributes.get("accessibility", default)


def layouts(tree):
    entries = debug_entries(tree)
    return {qualified(entry): set(facts_of(entry, entries)) for entry in entries.values()
            if entry.tag in TYPES and "byte_size" in entry.attributes and "name" in entry.attributes
            and qualified(entry).startswith("varve::")}


def differences(old_tree, new_tree):
    if minor_version(old_tree) != minor_version(new_tree):
        return []
    old, new = layouts(old_tree), layouts(new_tree)
    if not old:
        sys.exit(f"found no types in {old_tree}")
    lines = []
    for name, before in sorted(old.items()):
        if name in new:
            lines += [f"{name}: had {fact}" for fact in sorted(before - new[name])]
            lines += [f"{name}: now has {fact}" for fact in sorted(new[name] - before)
                      if not fact.startswith("enumerator")]
        elif "<" not in name and "::detail::" not in name:
            lines.append(f"{name}: is gone")
    return lines


def main():
    with tempfile.TemporaryDirectory() as scratch:
        old, new = map(Path, sys.argv[1:] or (
            releases.unpack(releases.commits()[-1], "include", scratch), releases.ROOT))
        if lines := differences(old, new):
            sys.exit("\n".join(lines) + "\nRestore these layouts, or raise the minor version in "
                     "include/varve/version.hpp.")
        print(f"programs linked with {minor_version(old)} are safe from {minor_version(new)}")


if __name__ == "__main__":
    main()
