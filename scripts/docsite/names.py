"""Lists where each flag, setting, error and declaration is defined, for names.js.

Material's search splits a name into words, and so ranks its definition below the pages that use it.
"""

import html
import re
from collections.abc import Iterator
from typing import NamedTuple

import prose
from declarations import with_members
from dialect import CELL, TAG
from reference import FOLDER, Reference, anchor_of

# The cells of a table that define names: the first, and those under these headings.
NAME_COLUMNS = {"Variable, flag", "Event"}
# Of several definitions, those on the first of these pages lead.
PAGE_ORDER = ("log/options", "reference/configuration", "reference/errors", "log/command",
              "reference/", "log/", "")
HEADING_ORDER = ("log/", "operations/", "")
METRICS_PAGE = "reference/metrics.html"  # it leaves out their prefix
CODE = re.compile(r"<code>(.*?)</code>", re.DOTALL)
FLAG = re.compile(r"--[a-z][\w-]*")
TEXT_LENGTH_MAX = 200


class Name(NamedTuple):
    name: str
    address: str  # relative to the site
    place: str  # its page and section
    text: str


def plain(markup: str) -> str:
    return html.unescape(TAG.sub("", markup)).strip()


def names_in(heading: str, cell: str) -> list[str]:
    """A cell defines names if it holds nothing else. Under `Errc`, `full` is `Errc::full` too."""
    if re.sub(r"\bor\b|[(), ]", "", plain(CODE.sub("", cell))):
        return []
    codes = [plain(code) for code in CODE.findall(cell)]
    names = [code.split()[0] for code in codes if re.fullmatch(r"\S+|-.*", code)]
    is_enum = re.fullmatch(r"<code>[A-Z]\w+</code>", heading)
    spellings = [f"{plain(heading)}::{name}" for name in names if is_enum]
    if plain(heading) == "Errc":  # as C and Python name them
        spellings += [f"{start}{name.upper()}" for name in names
                      for start in ("VARVE_ERROR_", "Code.")]
    return names + spellings


def mark_rows(page: str, url: str, title: str) -> tuple[str, list[Name]]:
    """Gives an id to each row of a table that defines names, and returns those names."""
    found: list[Name] = []
    headings: list[str] = []
    ids: set[str] = set()
    place = title

    def mark(row: re.Match[str]) -> str:
        nonlocal place
        if row[1] is None:
            place = f"{title}: {plain(row[2]).rstrip('¶')}"
            return row[0]
        cells = CELL.findall(row[1])
        if "<th" in row[1]:
            headings[:] = cells
            return row[0]
        names = [name for column, (heading, cell) in enumerate(zip(headings, cells))
                 if column == 0 or heading in NAME_COLUMNS for name in names_in(heading, cell)]
        if not names:
            return row[0]
        anchor = "row-" + re.sub(r"[^\w.]+", "-", names[0]).strip("-")
        while anchor in ids:
            anchor += "-"
        ids.add(anchor)
        text = plain(max(cells[1:], key=lambda cell: len(plain(CODE.sub("", cell))), default=""))
        if url == METRICS_PAGE:
            names += [f"varve_{name}" for name in names]
        found.extend(Name(name, f"{url}#{anchor}", place, text) for name in names)
        return f'<tr id="{anchor}">{row[1]}</tr>'

    return re.sub(r"(?s)<tr>(.*?)</tr>|<h[2-4]\b[^>]*>(.*?)</h[2-4]>", mark, page), found


def sections(page: str, url: str, title: str) -> Iterator[tuple[Name, str]]:
    """Yields each heading with its first paragraph, and the markup up to the next heading."""
    for anchor, heading, body in re.findall(
            r'(?s)<h[1-4] id="([^"]*)"[^>]*>(.*?)</h[1-4]>(.*?)(?=<h[1-4]\b|\Z)', page):
        first = re.search(r"(?s)<p>(.*?)</p>", body)
        yield Name(plain(heading).rstrip("¶"), f"{url}#{anchor}", title,
                   plain(first[1]) if first else ""), body


def flags_in_synopses(page: str, url: str, title: str) -> Iterator[Name]:
    """The section of a command defines the flags that only its synopsis has."""
    for section, body in sections(page, url, title):
        if not section.name.startswith("varve "):
            continue
        rows = plain(" ".join(re.findall(r"(?s)<tr\b[^>]*>\s*<td>(.*?)</td>", body)))
        synopses = " ".join(re.findall(rf"<p><code>({re.escape(section.name)}\b[^<]*)", body))
        for flag in FLAG.findall(synopses):
            if flag not in FLAG.findall(rows):
                yield Name(flag, section.address, f"{title}: {section.name}", section.text)


def messages(source: str, names: list[Name]) -> list[Name]:
    """The texts with which the library's errors begin, which `source` returns for each code."""
    rows = {one.name: one for one in reversed(ranked(names))}
    return [rows[code]._replace(name=text, place=code)
            for code, text in re.findall(r'case (Errc::\w+):\s+return "(.*)";', source)]


def declared_names(reference: Reference) -> Iterator[Name]:
    for page in reference.pages:
        for group in page.groups:
            for one in with_members(group.declarations):
                address = f"{FOLDER}/{page.name}.html#{anchor_of(one.name)}"
                text = " ".join(prose.first_sentence(one.block.comment).split())
                for name in one.name, *one.constants:
                    yield Name(name, address, page.title, text)


def ranked(names: list[Name], order: tuple[str, ...] = PAGE_ORDER) -> list[Name]:
    """Keeps the first of several overloads."""
    unique: dict[tuple[str, str], Name] = {}
    for one in names:
        text = one.text if len(one.text) <= TEXT_LENGTH_MAX else one.text[:TEXT_LENGTH_MAX] + "…"
        unique.setdefault((one.name, one.address), one._replace(text=text))
    return sorted(unique.values(),
                  key=lambda one: [*map(one.address.startswith, order)].index(True))
