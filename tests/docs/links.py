"""Checks that relative links in Markdown files, and their anchors, resolve.

usage: links.py FILE_OR_FOLDER..
"""

import collections
import re
import sys
from pathlib import Path
from urllib.parse import unquote, urlsplit

FENCE = re.compile(r"^ *```.*?^ *```$", re.DOTALL | re.MULTILINE)
CODE = re.compile(r"`[^`\n]*`")
HEADING = re.compile(r"^#+ +(.*)$", re.MULTILINE)
LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)")


def prose(path):
    """Returns the file without its code blocks, keeping line numbers."""
    return FENCE.sub(lambda block: "\n" * block[0].count("\n"), path.read_text(encoding="utf-8"))


def anchors(path):
    """Yields the anchors that GitHub generates for the file's headings."""
    seen = collections.Counter()
    for heading in HEADING.findall(prose(path)):
        name = re.sub(r"[^\w\- ]", "", LINK.sub("", heading).strip().lower()).replace(" ", "-")
        yield f"{name}-{seen[name]}" if seen[name] else name
        seen[name] += 1


def broken_links(path):
    text = CODE.sub("", prose(path))
    for link in LINK.finditer(text):
        url = urlsplit(link[1])
        if url.scheme or url.netloc:
            continue
        target = path.parent / unquote(url.path) if url.path else path
        line = text.count("\n", 0, link.start()) + 1
        if not target.exists():
            yield f"{path}:{line}: no such file: {link[1]}"
        elif url.fragment and target.suffix == ".md" and url.fragment not in anchors(target):
            yield f"{path}:{line}: no such heading: {link[1]}"


def main():
    files = []
    for place in map(Path, sys.argv[1:]):
        files += sorted(place.rglob("*.md")) if place.is_dir() else [place]
    if not files:
        sys.exit("no Markdown files were found")
    errors = [error for file in files for error in broken_links(file)]
    if errors:
        sys.exit("\n".join(errors))


if __name__ == "__main__":
    main()
