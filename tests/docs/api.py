"""Checks that the API reference lists everything in the public headers, and prints the rows to add.

usage: api.py [--root DIRECTORY] [--ctags PROGRAM]

A header belongs to the section of docs/reference/api*.md that links to it. In that section:

- a type, function, constant or macro is in the heading, or in the first cell of a table row;
- a member is anywhere in a row whose heading or first cell names its class;
- every name in a first cell is declared by one of the section's headers.

Names are in backticks, and only the first identifier counts. Fields, enumerators, constructors,
operators and overrides need no entry, nor does anything private or in a namespace `detail`.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

CLASSES = {"class", "struct", "union"}
# Member types that the standard library looks for, and the implementation behind a handle.
BOILERPLATE = {"value_type", "error_type", "difference_type", "pointer", "reference",
               "iterator_concept", "iterator_category", "Impl"}
NAME = re.compile(r"`([A-Za-z_]\w*)?[^`]*`")
HEADER_LINK = re.compile(r"\]\(\.\./\.\./(include/[^)#]+)")


@dataclass
class Declaration:
    name: str
    owner: str  # its class, or empty
    header: str
    line: int
    is_function: bool


@dataclass
class Row:
    line: int
    subjects: set[str]  # the names in its first cell
    names: set[str]  # those in all its cells


@dataclass
class Section:
    page: str
    line: int
    heading: str
    headers: set[str] = field(default_factory=set)
    rows: list[Row] = field(default_factory=list)

    def lists(self, declaration: Declaration) -> bool:
        title = names_in(self.heading)
        if not declaration.owner:
            return declaration.name in title.union(*(row.subjects for row in self.rows))
        return any(declaration.name in row.names and declaration.owner in title | row.subjects
                   for row in self.rows)


def names_in(text: str) -> set[str]:
    return set(NAME.findall(text)) - {""}


def read_sections(root: Path) -> list[Section]:
    sections = []
    for path in sorted(root.glob("docs/reference/api*.md")):
        page = str(path.relative_to(root))
        sections.append(Section(page, 1, ""))
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
            if re.match("#+ ", line):
                sections.append(Section(page, number, line.lstrip("# ")))
            elif line.startswith("|"):
                sections[-1].rows.append(Row(number, names_in(line.split("|")[1]), names_in(line)))
            else:
                sections[-1].headers.update(HEADER_LINK.findall(line))
    return sections


def read_headers(root: Path) -> dict[str, str]:
    paths = (path.relative_to(root) for path in sorted((root / "include").rglob("*.h*")))
    return {str(path): (root / path).read_text(encoding="utf-8") for path in paths
            if "detail" not in path.parts and path.name != "export.hpp"}


def simplify(source: str) -> str:
    """Removes what ctags cannot parse, and keeps the line numbers."""
    return re.sub(r"::inline v\d+|(?<!define )\bVARVE_(\w+_)?(EXPORT|API|NOEXCEPT)\b", "", source)


def read_declarations(headers: dict[str, str], ctags: str) -> Iterator[Declaration]:
    with tempfile.TemporaryDirectory() as copy:
        for header, source in headers.items():
            Path(copy, header).parent.mkdir(parents=True, exist_ok=True)
            Path(copy, header).write_text(simplify(source), encoding="utf-8")
        output = subprocess.run(
            [ctags, "--quiet", "--options=NONE", "--output-format=json", "--sort=no", "-f", "-",
             "--language-force=C++", "--kinds-C++=cdfgpstuvN", "--fields=+aKn",
             "--fields-C++=+{properties}", *headers],
            cwd=copy, text=True, capture_output=True, check=False)
    if output.returncode != 0:
        sys.exit(f"{ctags} failed; this check needs Universal Ctags:\n{output.stderr}")
    tags = [tag for tag in map(json.loads, output.stdout.splitlines()) if tag["_type"] == "tag"]

    def full_name(tag: dict[str, str]) -> str:
        return f"{tag['scope']}::{tag['name']}" if "scope" in tag else tag["name"]

    classes = {full_name(tag) for tag in tags if tag["kind"] in CLASSES}
    hidden = tuple(full_name(tag) + "::" for tag in tags if tag.get("access") == "private")
    for tag in tags:
        name, scope = tag["name"], tag.get("scope", "")
        parts = scope.split("::")
        owner = parts[-1] if scope in classes or tag.get("scopeKind") in CLASSES else ""
        if (tag.get("access") == "private" or f"{scope}::".startswith(hidden) or "detail" in parts
                or parts[0] not in ("", "varve") or tag.get("scopeKind") == "function"):
            continue
        if (name == owner or name in BOILERPLATE or "override" in tag.get("properties", "")
                or re.match(r"~|__anon|operator\b|VARVE_\w*(_H|EXPORT|API|NOEXCEPT)_?$", name)
                or name.startswith("VARVE_DETAIL_")):
            continue
        yield Declaration(name, owner, tag["path"], tag["line"],
                          tag["kind"] in ("function", "prototype"))


def summary(source: str, line: int) -> str:
    """Returns the first sentence of the comment above a declaration."""
    comment: list[str] = []
    for text in reversed(source.splitlines()[:line - 1]):
        if text.lstrip().startswith(("//", "/*", "*")):
            comment.insert(0, text.strip("/* "))
        elif not text.lstrip().startswith(("template", "requires")):
            break
    return " ".join(comment).split(". ")[0].rstrip(".") or "PURPOSE"


def new_row(declaration: Declaration, heading: str, source: str) -> str:
    name = f"`{declaration.name}()`" if declaration.is_function else f"`{declaration.name}`"
    purpose = summary(source, declaration.line)
    if declaration.owner and declaration.owner not in names_in(heading):
        return f"| `{declaration.owner}` | {name}: {purpose} |"
    return f"| {name} | {purpose} |"


def missing(header: str, source: str, declared: list[Declaration],
            sections: list[Section]) -> Iterator[str]:
    homes = [section for section in sections if header in section.headers]
    absent: dict[tuple[str, str], Declaration] = {}
    for declaration in declared:
        if not any(home.lists(declaration) for home in homes):
            absent.setdefault((declaration.owner, declaration.name), declaration)
    if not absent:
        return
    if homes:
        yield f'{homes[0].page}:{homes[0].line}: add to "{homes[0].heading}", for {header}:'
    else:
        short = header.removeprefix("include/varve/")
        yield (f"docs/reference/{'api-modules.md' if '/' in short else 'api.md'}: no section links "
               f"to {header}; add to a new or existing one:")
        yield f"    [`{short}`](../../{header})"
    for declaration in absent.values():
        yield "    " + new_row(declaration, homes[0].heading if homes else "", source)


def stale(section: Section, declared: list[Declaration]) -> Iterator[str]:
    known = {declaration.name for declaration in declared if declaration.header in section.headers}
    for row in section.rows:
        for name in sorted(row.subjects - known):
            yield (f"{section.page}:{row.line}: remove `{name}`, or link to its header: "
                   f'no header of "{section.heading}" declares it')


def check(root: Path, ctags: str) -> list[str]:
    headers, sections = read_headers(root), read_sections(root)
    if not headers:
        return [f"{root}/include has no headers"]
    declared = list(read_declarations(headers, ctags))
    problems: list[str] = []
    for header, source in headers.items():
        own = [declaration for declaration in declared if declaration.header == header]
        problems += missing(header, source, own, sections)
    for section in sections:
        problems += stale(section, declared)
    return problems


def default_ctags() -> str:
    return shutil.which("ctags-universal") or "ctags"  # Debian's ctags may be another program


def main() -> None:
    parser = argparse.ArgumentParser(description="Checks that the API reference is complete.")
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2])
    parser.add_argument("--ctags", default=default_ctags())
    arguments = parser.parse_args()
    if not shutil.which(arguments.ctags):
        sys.exit(f"{arguments.ctags} was not found; install the package universal-ctags")
    if problems := check(arguments.root, arguments.ctags):
        sys.exit("\n".join(problems) + "\nThe API reference does not match the headers. Reword the "
                 "rows above as needed; a member may also join a row of its class.")


if __name__ == "__main__":
    main()
