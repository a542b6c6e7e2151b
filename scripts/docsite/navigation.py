"""Derives the site's navigation from the index, docs/README.md."""

import re
from collections.abc import Callable
from urllib.parse import urlsplit

# As in the setting `nav` of MkDocs: each item maps a title to a page or to more items.
Items = list[dict[str, "str | Items"]]

LINK = re.compile(r"(?<!!)\[([^\]]+)\]\(([^)\s]+)\)")


def navigation(index: str, target_of: Callable[[str], "str | Items"]) -> Items:
    """Each `##` section becomes a tab, and each table row a heading above the pages that it links.

    The links above the first section form the tab Start. A page that is linked several times stands
    in its first table row, if it has one. `target_of` returns what stands for a page.
    """
    introduction, *sections = re.split(r"^## +", index, flags=re.MULTILINE)
    in_rows = {urlsplit(address).path for row in re.findall(r"^\|.*", index, re.MULTILINE)
               for _, address in LINK.findall(row)}
    seen = {"README.md"}

    def pages(text: str, is_row: bool) -> Items:
        items: Items = []
        for title, address in LINK.findall(text):
            url = urlsplit(address)
            if (not url.scheme and url.path.endswith(".md") and url.path not in seen
                    and (is_row or url.path not in in_rows)):
                seen.add(url.path)
                title = " ".join(title.replace("`", "").split())
                if title.split()[0].islower():  # but not gRPC
                    title = title[0].upper() + title[1:]
                items.append({title: target_of(url.path)})
        return items

    tabs: Items = [{"Start": [{"Overview": "README.md"}, *pages(introduction, is_row=False)]}]
    for section in sections:
        heading, _, body = section.partition("\n")
        items: Items = []
        for part in re.split(r"^(\|.*)", body, flags=re.MULTILINE):
            label = part.split("|")[1].strip() if part.startswith("|") else ""
            found = pages(part, is_row=part.startswith("|"))
            items += [{label: found}] if found and label and not LINK.search(label) else found
        if items:
            tabs.append({heading.strip(): items})
    return tabs
