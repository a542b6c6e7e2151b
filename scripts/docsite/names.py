"""Lists where each flag, setting, error and declaration is defined, for names.js.

Material's search splits a name into words, and so ranks its definition below the pages that use it.
"""

import html
import re
from collections.abc import Iterator
from typing import NamedTuple

import prose
from declarations import with_members
from reference import FOLDER, Reference, anchor_of

# The cells of a table that define names: the first, and those under these headings.
NAME_COLUMNS = {"Variable, flag", "Event"}
# Of several definitions, those on the first of these pages lead.
PAGE_ORDER = ("reference/configuration", "reference/errors", "reference/", "")
METRICS_PAGE = "reference/metrics.html"  # it leaves out their prefix
CODE = re.compile(r"<code>(.*?)</code>", re.DOTALL)
TEXT_LENGTH_MAX = 200


class Name(NamedTuple):
    name: str
    address: str  # relative to the site
    place: str  # its page and section
    text: str


def plain(markup: str) -> str:
    return html.unescape(re.sub(r"<[^>]*>", "", markup)).strip()


def cells_of(row: str) -> list[str]:
    return re.findall(r"<t[hd]\b[^>]*>(.*?)</t[hd]>", row, re.DOTALL)


def names_in(heading: str, cell: str) -> list[str]:
    """A cell defines names if it holds nothing else. Under `Errc`, `full` is `Errc::full` too."""
    if plain(CODE.sub("", cell)).strip(", "):
        return []
    codes = [plain(code) for code in CODE.findall(cell)]
    names = [code.split()[0] for code in codes if re.fullmatch(r"\S+|-.*", code)]
    is_enum = re.fullmatch(r"<code>[A-Z]\w+</code>", heading)
    return names + [f"{plain(heading)}::{name}" for name in names if is_enum]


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
        cells = cells_of(row[1])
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


def declared_names(reference: Reference) -> Iterator[Name]:
    for page in reference.pages:
        for group in page.groups:
            for one in with_members(group.declarations):
                address = f"{FOLDER}/{page.name}.html#{anchor_of(one.name)}"
                text = " ".join(prose.first_sentence(one.block.comment).split())
                for name in one.name, *one.constants:
                    yield Name(name, address, page.title, text)


def ranked(names: list[Name]) -> list[Name]:
    """Keeps the first of several overloads."""
    unique: dict[tuple[str, str], Name] = {}
    for one in names:
        text = one.text if len(one.text) <= TEXT_LENGTH_MAX else one.text[:TEXT_LENGTH_MAX] + "…"
        unique.setdefault((one.name, one.address), one._replace(text=text))
    return sorted(unique.values(),
                  key=lambda one: [*map(one.address.startswith, PAGE_ORDER)].index(True))
