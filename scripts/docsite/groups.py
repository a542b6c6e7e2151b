"""Puts each public declaration into its group of groups.toml."""

import tomllib
from dataclasses import dataclass, field, replace
from pathlib import Path

from declarations import Api, Declaration, with_members

GROUPS = Path(__file__).resolve().parent / "groups.toml"
INCLUDE = "include/varve/"


class Mismatch(Exception):
    """groups.toml does not match the sources."""


@dataclass
class Group:
    title: str
    text: str = ""
    names: list[str] = field(default_factory=list)
    headers: list[str] = field(default_factory=list)
    leads: bool = False
    declarations: list[Declaration] = field(default_factory=list)


@dataclass
class Page:
    name: str
    title: str
    language: str
    summary: str
    groups: list[Group]
    text: str = ""
    boost: float = 1


def parse_pages(toml: str) -> list[Page]:
    return [Page(**table | {"groups": [Group(**group) for group in table["groups"]]})
            for table in tomllib.loads(toml)["pages"]]


def fill(groups: list[Group], api: Api) -> list[str]:
    """Sets the declarations of the groups of one language, and returns the problems."""
    names = [name for group in groups for name in group.names]
    headers = [INCLUDE + header for group in groups for header in group.headers]
    known = {one.name for one in with_members(api.declarations)} | api.preambles.keys()
    problems = [f"remove {name}, which the sources do not have"
                for name in names + headers if name not in known]
    problems += [f"{name} is in several groups" for name in sorted(set(names + headers))
                 if (names + headers).count(name) > 1]
    loose = []
    for one in api.declarations:
        # Once one member of a class is named, each needs a group.
        if any(member.name in names for member in one.members):
            loose += [replace(one, members=[]), *one.members]
        else:
            loose.append(one)
    for group in groups:
        group.declarations = [one for name in group.names for one in loose if one.name == name]
        group.declarations += [one for header in group.headers for one in loose
                               if one.file == INCLUDE + header and one.name not in names]
    return problems + sorted({f"add {one.name} of {one.file} to a group" for one in loose
                              if one.name not in names and one.file not in headers})


def arrange(pages: list[Page], apis: dict[str, Api]) -> None:
    problems = [problem for language, api in apis.items() for problem in fill(
        [group for page in pages if page.language == language for group in page.groups], api)]
    if problems:
        raise Mismatch("\n".join(f"scripts/docsite/groups.toml: {one}" for one in problems))
