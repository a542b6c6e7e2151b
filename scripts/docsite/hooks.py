"""The hooks of MkDocs. They add the API reference, the navigation, linked files and names."""

import json
import os
import re
from importlib import metadata
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

from checkout import Checkout
from dialect import fit_tables, from_github
from groups import Mismatch
from names import (HEADING_ORDER, Name, declared_names, flags_in_synopses, mark_rows, messages,
                   ranked, sections)
from navigation import Items, navigation
from reference import ENTRY_PAGE, FOLDER, Reference, read_reference

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MERMAID = "assets/mermaid.js"
# Mermaid's first default is hardly visible on white.
COLORS = ('%%{init: {"themeVariables": {"xyChart": '
          '{"plotColorPalette": "#546e7a, #e65100, #1565c0, #2e7d32, #8e24aa"}}}}%%')
# Material would download the two scripts when a page is opened.
NPM_FILES = {
    MERMAID: "@mermaid-js/tiny/dist/mermaid.tiny.js",
    "assets/iframe-worker.js": "iframe-worker/shim/index.js",
    "assets/licenses/mermaid.txt": "@mermaid-js/tiny/LICENSE",
    "assets/licenses/iframe-worker.txt": "iframe-worker/LICENSE",
}
CONTRIBUTORS_PAGES = ("internals/", "source/")

names: list[Name] = []  # of the pages that are built so far
headings: list[Name] = []  # likewise


def assets() -> dict[str, str | bytes]:
    modules = Path(os.environ["NODE_PATH"].split(":")[0])
    return {
        **{place: (modules / file).read_bytes() for place, file in NPM_FILES.items()},
        "assets/licenses/material.txt":
            metadata.distribution("mkdocs-material").read_text("licenses/LICENSE") or "",
        "assets/site.css": (HERE / "site.css").read_bytes(),
    }


def pages_of(reference: Reference, files: Files) -> dict[str, str]:
    pages = {file.src_uri: file.content_string for file in files.documentation_pages()}
    for name, table in ("first calls", reference.first_calls()), ("pages", reference.contents()):
        pages[ENTRY_PAGE], count = re.subn(f"<!-- site: {name} -->.*?<!-- end -->", lambda _: table,
                                           pages[ENTRY_PAGE], flags=re.DOTALL)
        if count != 1:
            raise PluginError(f"docs/{ENTRY_PAGE} needs one part <!-- site: {name} -->")
    return pages | {f"{FOLDER}/{page.name}.md": reference.markdown(page)
                    for page in reference.pages}


def on_config(config: MkDocsConfig) -> None:
    header = (ROOT / "include/varve/version.hpp").read_text(encoding="utf-8")
    [version] = re.findall(r'VARVE_VERSION_STRING "(.*)"', header)
    config.site_name = f"varve {version}"


def on_files(files: Files, config: MkDocsConfig) -> None:
    checkout = Checkout(ROOT)

    def target_of(address: str) -> str | Items:
        if address != ENTRY_PAGE:
            return checkout.place_of(os.path.normpath(f"docs/{address}"))
        items: Items = [{"Overview": address}]
        for page in reference.pages:
            items.append({page.title: f"{FOLDER}/{page.name}.md"})
        return items

    try:
        reference = read_reference(ROOT)
        names[:] = declared_names(reference)
        headings.clear()
        pages = pages_of(reference, files)
        config.nav = navigation(pages["README.md"], target_of)
        contents = assets() | {place: checkout.relink(text, f"docs/{place}")
                               for place, text in pages.items()}
        contents.update(checkout.linked_files())
    except (Mismatch, FileNotFoundError, ValueError) as problem:
        raise PluginError(str(problem)) from None
    for place, content in contents.items():
        if original := files.get_file_from_path(place):
            files.remove(original)
        files.append(File.generated(config, place, content=content,
                                    inclusion=InclusionLevel.INCLUDED))


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    if page.url.startswith(CONTRIBUTORS_PAGES):
        page.meta.setdefault("search", {"boost": 0.3})  # the users' pages come first
    return from_github(markdown).replace("```mermaid\nxychart", f"```mermaid\n{COLORS}\nxychart")


def on_page_content(html: str, page: Page, **_: object) -> str:
    if not page.url.startswith(CONTRIBUTORS_PAGES):
        title = str(page.title)
        html, found = mark_rows(html, page.url, title)
        names.extend([*found, *flags_in_synopses(html, page.url, title)])
        if not page.url.startswith(f"{FOLDER}/"):
            headings.extend(heading for heading, _ in sections(html, page.url, title))
    html = fit_tables(html)
    if 'class="mermaid"' not in html:  # Mermaid is large
        return html
    return f'{html}<script src="{get_relative_url(MERMAID, page.url)}"></script>'


def on_post_build(config: MkDocsConfig) -> None:
    script = (HERE / "names.js").read_text(encoding="utf-8")
    errors = (ROOT / "src/core/runtime/error.cpp").read_text(encoding="utf-8")
    lists = {"NAMES": ranked(names), "HEADINGS": ranked(headings, HEADING_ORDER),
             "MESSAGES": messages(errors, names)}
    constants = "".join(f"const {name} = {json.dumps(found)};\n" for name, found in lists.items())
    Path(config.site_dir, "assets/names.js").write_text(f"{{\n{constants}{script}}}\n",
                                                        encoding="utf-8")
