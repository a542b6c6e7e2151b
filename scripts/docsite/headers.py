"""Reads the C++ and C APIs from include/.

Doxygen finds the public declarations and their lines. Signatures and comments are then copied from
the headers, so that Doxygen neither reformats them nor reads markup into them.
"""

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from declarations import Api, Block, Declaration
from header_text import HeaderText

HERE = Path(__file__).resolve().parent
HIDDEN = re.compile(r"\bdetail\b|^VARVE_DETAIL_|^VARVE_\w+_H$")
NAMESPACE_OR_MACRO = re.compile(r"^varve::|VARVE_DETAIL_\w+::")


@dataclass
class Found:
    """A declaration as Doxygen reports it."""

    name: str
    label: str
    kind: str
    file: str
    line: int
    members: list["Found"] = field(default_factory=list)
    constants: list[str] = field(default_factory=list)


def run_doxygen(root: Path) -> dict[str, Element]:
    """Returns the files, namespaces and classes by their ids."""
    with tempfile.TemporaryDirectory() as output:
        settings = {"DOXYGEN_OUTPUT": output, "DOXYGEN_FILTER": str(HERE / "doxygen_filter.sed")}
        subprocess.run(["doxygen", HERE / "Doxyfile"], cwd=root, env=os.environ | settings,
                       check=True)
        return {compound.attrib["id"]: compound for file in sorted(Path(output).glob("xml/*.xml"))
                for compound in ElementTree.parse(file).iterfind("compounddef")}


def name_of(compound: Element) -> str:
    name = NAMESPACE_OR_MACRO.sub("", compound.findtext("compoundname", "") + "::")[:-2]
    return re.sub(r"(?<=<) | (?=>)", "", re.sub(r"^(std|fmt)__", r"\1::", name))


def members_of(compound: Element) -> Iterator[Found]:
    scope = "" if compound.get("kind") == "file" else name_of(compound)
    for member in compound.iterfind("sectiondef/memberdef"):
        label, kind = member.findtext("name", ""), member.attrib["kind"]
        is_friend_class = kind == "friend" and not member.findtext("argsstring")
        if member.get("prot") == "private" or is_friend_class or HIDDEN.search(label):
            continue
        constants = []
        if not label or label.startswith("@"):
            constants = [value.findtext("name", "") for value in member.iterfind("enumvalue")]
            label = constants[0]
        [place] = member.iterfind("location")
        line = place.attrib["line"]
        if label.startswith("operator"):  # Doxygen 1.9.4 may give an earlier declaration's line
            line = place.get("bodystart", line)
        yield Found(f"{scope}::{label}" if scope else label, label, kind, place.attrib["file"],
                    int(line) - 1, constants=constants)


def classes_in(compound: Element, compounds: dict[str, Element]) -> Iterator[Found]:
    for inner in compound.iterfind("innerclass"):
        nested = compounds.get(inner.attrib["refid"])
        if nested is None or inner.get("prot") == "private":
            continue
        name = name_of(nested)
        is_foreign = name.startswith(("std::", "fmt::"))
        is_global = is_foreign or "::" not in nested.findtext("compoundname", "")
        if compound.get("kind") == "file" and not is_global:
            continue  # its namespace or class lists it too
        [place] = nested.iterfind("location")
        if "bodystart" not in place.attrib:
            continue
        label = name if is_foreign else re.sub(r"^(\w+::)+", "", name)
        members = [] if is_foreign else [*members_of(nested), *classes_in(nested, compounds)]
        line = int(place.attrib["bodystart"]) - 1
        # Newer releases of Doxygen give a specialization the members of its primary template too.
        yield Found(name, label, "class", place.attrib["bodyfile"], line,
                    [member for member in members if member.line >= line])


def find_all(compounds: dict[str, Element]) -> list[Found]:
    found: list[Found] = []
    for compound in compounds.values():
        kind, name = compound.get("kind"), name_of(compound)
        if kind in ("file", "namespace") and not HIDDEN.search(name):
            found += [*members_of(compound), *classes_in(compound, compounds)]
        elif kind == "concept" and not HIDDEN.search(name):
            [place] = compound.iterfind("location")
            found.append(Found(name, name.split("::")[-1], kind, place.attrib["file"],
                               int(place.attrib["line"]) - 1))
    classes = {one.name for one in found if one.kind == "class"}
    return [one for one in found if not (one.kind == "typedef" and one.name in classes)]


def is_plain_struct(found: Found, text: HeaderText) -> bool:
    """Whether it has only public fields and no paragraph about them, and so is shown whole."""
    first = text.first_line(found.line)
    code, last = text.cut(first, with_body=True)
    return (all(member.kind == "variable" for member in found.members)
            and not re.search(r"^\s*(class|private)\b|\breturn .*;", code, re.MULTILINE)
            and not any(map(text.is_comment, range(first, last))))


def describe(siblings: list[Found], text: HeaderText) -> list[Declaration]:
    """One without a comment joins the block of the declaration directly above it."""
    described: list[Declaration] = []
    previous = None  # the first line of the last declaration, if others may join it
    for found in sorted(siblings, key=lambda one: one.line):
        first = text.first_line(found.line)
        is_whole = found.kind not in ("class", "function", "friend") or (
            found.kind == "class" and is_plain_struct(found, text))
        code, _ = text.cut(first, with_body=is_whole)
        if re.sub(r"\s|(?<!operator)<.*", "", found.label) not in re.sub(r"\s", "", code):
            raise ValueError(f"{found.file}:{found.line + 1}: Doxygen reports {found.name} here; "
                             "make scripts/docsite/doxygen_filter.sed simplify the line")
        if previous is not None and found.kind != "class" and text.is_unbroken(previous, first):
            block = described[-1].block
            block.code += "\n" + code if first != previous else ""
        else:
            comment, top = text.comment_above(first)
            block = Block(code, comment, text.note_above(top))
        previous = None if found.kind == "class" else first
        described.append(Declaration(
            found.name, found.label, found.file, block, found.kind == "variable",
            [] if is_whole else describe(found.members, text), found.constants))
    return described


def read_headers(root: Path) -> dict[str, Api]:
    """Returns the APIs `cpp` and `c`."""
    compounds = run_doxygen(root)
    found = find_all(compounds)
    apis = {".hpp": Api("cpp"), ".h": Api("c")}
    for file in sorted(place.attrib["file"] for compound in compounds.values()
                       if compound.get("kind") == "file"
                       for place in compound.iterfind("location")):
        text = HeaderText((root / file).read_text(encoding="utf-8"))
        api = apis[Path(file).suffix]
        api.preambles[file] = text.preamble()
        api.declarations += describe([one for one in found if one.file == file], text)
    return {api.syntax: api for api in apis.values()}
