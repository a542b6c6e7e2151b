"""Writes the pages of the API reference as Markdown. They belong in docs/reference/api/."""

import posixpath
import re
from collections.abc import Iterator
from functools import partial
from itertools import groupby
from pathlib import Path

import prose
from declarations import Api, Block, Declaration, with_members
from groups import GROUPS, INCLUDE, Group, Page, arrange, parse_pages
from headers import read_headers
from package import read_package

ENTRY_PAGE = "reference/api.md"
FOLDER = "reference/api"


def anchor_of(name: str) -> str:
    dotted = name.replace("::", ".")
    # Markdown would take the underscores of __init__ for emphasis.
    return re.sub(r"[^\w.]", lambda sign: f"-{ord(sign[0]):x}", dotted).replace("__", "--")


def entries(declarations: list[Declaration]) -> list[list[Declaration]]:
    """Collects overloads, and names that share a comment, so that each list gets one heading."""
    result: list[list[Declaration]] = []
    for one in declarations:
        related = [entry for entry in result
                   if any(one.name == other.name or one.block is other.block for other in entry)]
        if not related:
            result.append([one])
            continue
        for entry in related[1:]:
            related[0] += entry
            result.remove(entry)
        related[0].append(one)
    return result


class Reference:
    def __init__(self, pages: list[Page], apis: dict[str, Api]) -> None:
        arrange(pages, apis)
        self.pages, self.apis = pages, apis
        self.addresses: dict[tuple[str, str], str] = {}  # by language, and name or header
        for page in pages:
            for group in page.groups:
                for header in group.headers:
                    self.addresses[page.language, header] = f"{page.name}.md#{slug(group.title)}"
                for one in with_members(group.declarations):
                    for name in one.name, *one.constants:
                        self.addresses[page.language, name] = (
                            f"{page.name}.md#{anchor_of(one.name)}")

    def resolve(self, language: str, scope: Declaration | None, name: str) -> str:
        """Looks `name` up as the compiler would from `scope`."""
        if name.endswith(".md"):
            return "../../" + name.removeprefix("docs/")
        if re.search(r"\.h(pp)?$", name):
            folder = posixpath.dirname(scope.file.removeprefix(INCLUDE)) if scope else ""
            candidates = [posixpath.join(folder, name), name.removeprefix("varve/")]
        else:
            separator = "." if language == "python" else "::"
            outer = scope.name.split(separator) if scope else []
            parts = name.removeprefix("varve::").split(separator)
            # An enumerator, or a field of a struct that is shown whole, has its type's address.
            candidates = [separator.join(outer[:depth] + target)
                          for depth in range(len(outer), -1, -1)
                          for target in (parts, parts[:-1]) if target]
        return next(filter(None, (self.addresses.get((language, one)) for one in candidates)), "")

    def comment(self, text: str, language: str, scope: Declaration | None) -> list[str]:
        return prose.paragraphs(text, language, partial(self.resolve, language, scope))

    def block(self, block: Block, language: str, scope: Declaration) -> Iterator[str]:
        yield from self.comment(block.note, language, scope)
        yield prose.fenced(block.code, language)
        yield from self.comment(block.comment, language, scope)

    def fields(self, fields: list[Declaration], language: str) -> Iterator[str]:
        for block, sharing in groupby(fields, key=lambda one: one.block):
            first, *others = sharing
            yield anchors([first, *others])
            if others and block.comment:
                # It may describe only the first field, so it must not stand below the last.
                comment = "".join(f"// {line}".rstrip() + "\n"
                                  for line in block.comment.splitlines())
                block = Block(comment + block.code, "", block.note)
            yield from self.block(block, language, first)

    def section(self, declarations: list[Declaration], language: str, level: int) -> Iterator[str]:
        for entry in entries(declarations):
            first, *others = {one.name: one for one in entry}.values()
            yield heading(level, first, others)
            yield anchors(others)
            for block, one in {one.block: one for one in entry}.items():
                yield from self.block(block, language, one)
                yield from self.fields([field for field in one.members if field.is_field], language)
                yield from self.section([member for member in one.members if not member.is_field],
                                        language, level + 1)

    def group(self, group: Group, language: str) -> Iterator[str]:
        yield f"## {group.title} {{ #{slug(group.title)} }}"
        yield group.text
        for header in group.headers:
            own = [one for one in group.declarations if one.file == INCLUDE + header]
            yield f"[`<varve/{header}>`](../../../{INCLUDE}{header})\n{{ .header }}"
            preamble = self.apis[language].preambles[INCLUDE + header]
            yield from self.comment(preamble, language, own[0] if own else None)
            yield from self.section(own, language, 3)
        named = [one for one in group.declarations if one.name in group.names]
        yield from self.section(named, language, 3)

    def markdown(self, page: Page) -> str:
        parts = [f"---\nsearch: {{boost: {page.boost}}}\n---", f"# {page.title}", page.text]
        parts += [part for group in page.groups for part in self.group(group, page.language)]
        return "\n\n".join(filter(None, parts)) + "\n"

    def first_calls(self) -> str:
        """Returns the table of the leading group, for the entry page."""
        [(page, group)] = [(page, group) for page in self.pages for group in page.groups
                           if group.leads]
        rows = ["| Call | Purpose |", "|---|---|"]
        for name in group.names:
            one = next(one for one in group.declarations if one.name == name)
            purpose = prose.inline(prose.first_sentence(one.block.comment), lambda _: "")
            rows.append(f"| [`{one.label}`](api/{page.name}.md#{anchor_of(name)}) | {purpose} |")
        return "\n".join(rows)

    def contents(self) -> str:
        """Returns the table of the pages, for the entry page."""
        return "\n".join(["| Page | Contents |", "|---|---|", *(
            f"| [{page.title}](api/{page.name}.md) | {page.summary} |" for page in self.pages)])


def slug(title: str) -> str:
    return "group-" + re.sub(r"\W+", "-", title.lower())


def heading(level: int, first: Declaration, others: list[Declaration]) -> str:
    """The table of contents leaves out the class or namespace."""
    labels = [label for one in [first, *others] for label in one.constants or [one.label]]
    title = ", ".join([labels[0], "..."] if len(first.constants) > 3 else labels)
    scope = first.name.removesuffix(first.label)
    return (f"{'#' * level} {prose.escape(scope + title)} "
            f'{{ #{anchor_of(first.name)} .declaration data-toc-label="{prose.escape(title)}" }}')


def anchors(declarations: list[Declaration]) -> str:
    return "".join(f'<a id="{anchor_of(one.name)}"></a>' for one in declarations)


def read_reference(root: Path) -> Reference:
    pages = parse_pages(GROUPS.read_text(encoding="utf-8"))
    return Reference(pages, read_headers(root) | {"python": read_package(root)})
