"""Converts the pages from GitHub's Markdown to MkDocs's dialect, and prepares their tables."""

import re
from collections.abc import Callable, Iterator
from itertools import cycle

CODE_OR_LINK = re.compile(r"`[^`\n]*`|(?<=\]\()([^)\s]+)")
ITEM = re.compile(r"(\d+\.|[-*]) ")
CELL = re.compile(r"<t[hd]\b[^>]*>(.*?)</t[hd]>", re.DOTALL)
TAG = re.compile(r"<[^>]*>")
PHONE_COLUMNS = 44  # the characters that fit on a line, where a cell's padding counts for 5


def lines_of(markdown: str) -> Iterator[tuple[str, bool]]:
    """Yields each line, and whether it belongs to a code block."""
    fence = ""
    for line in markdown.splitlines():
        opening = re.match(r" *(`{3,})[^`]*$", line)
        yield line, bool(fence or opening)
        if fence:
            fence = "" if line.strip() == fence else fence
        elif opening:
            fence = opening[1]


def with_links(markdown: str, change: Callable[[str], str]) -> str:
    """Replaces the address of each link and image outside code."""
    return "".join((line if is_code else CODE_OR_LINK.sub(
        lambda found: change(found[1]) if found[1] else found[0], line)) + "\n"
        for line, is_code in lines_of(markdown))


def from_github(markdown: str) -> str:
    """MkDocs needs four spaces inside a list item, a blank line before a list and after an item
    with blocks, and no backslash before a bar in the code of a table."""
    result = [""]
    width = 0  # of the current item's marker
    has_blocks = False
    for line, is_code in lines_of(markdown):
        item = None if is_code else ITEM.match(line)
        if not is_code and line.lstrip().startswith("|"):
            line = re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), line)
        if item:
            if result[-1] and (has_blocks or not width):
                result.append("")
            width, has_blocks = item.end(), False
        elif width and line.startswith(" " * width):
            has_blocks = has_blocks or is_code or not result[-1]
            line = "    " + line[width:]
        elif line and (is_code or not result[-1]):
            width = 0
        result.append(line)
    return "\n".join(result[1:]) + "\n"


def fit_tables(html: str) -> str:
    """Marks for site.css the wide tables, those of settings, and words of code that could break."""
    def words(code: re.Match[str]) -> str:
        return "<code>" + re.sub(r"\S*[-/?]\S*", r"<span>\g<0></span>", code[1]) + "</code>"

    def table(found: re.Match[str]) -> str:
        body = re.sub(r"<code>([^<]*)</code>", words, found[1])
        if "<th>Variable, flag</th>" in body:
            return f"<table data-settings>{body}</table>"
        rows = [[TAG.sub("", cell) for cell in CELL.findall(row)] for row in body.split("</tr>")]
        if sum(max(map(len, column)) + 5 for column in zip(*rows[:-1])) <= PHONE_COLUMNS:
            return f"<table>{body}</table>"
        labels = cycle(label.replace('"', "&quot;") for label in rows[0])
        body = re.sub(r"<td\b", lambda _: f'<td data-label="{next(labels)}"', body)
        return f"<table data-wide>{body}</table>"

    return re.sub(r"<table>(.*?)</table>", table, html, flags=re.DOTALL)
