"""Checks that the first book stands alone, and that its table of options matches options.hpp."""

import re
import unittest
from collections.abc import Iterator
from pathlib import Path

from links import CODE, LINK, prose

ROOT = Path(__file__).resolve().parents[2]
BOOK = ROOT / "docs/log"
HEADER = re.sub(r"//.*", "", (ROOT / "include/varve/options.hpp").read_text(encoding="utf-8"))
OTHER_SUBJECTS = re.compile(r"\b(?:broker|replica|cluster|topic|kafka|raft)\w*", re.IGNORECASE)
FIELD = re.compile(r"(?P<type>.*?) (?P<name>\w+)(?: = (?P<value>.*)|\{(?P<braced>.*)\})", re.DOTALL)
UNITS = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1}
GROUPS = {"SyncPolicy": "SyncPolicy", "Retention": "Retention",
          "std::optional<Compaction>": "Compaction"}


def shown(type_name: str, value: str) -> str:
    """Returns an initializer as the manual writes it."""
    if not value:
        return "0" if type_name == "Offset" else "None"
    if size := re.fullmatch(r"(?:std::uint64_t\{)?(\d+)[u}]? << (\d+)|(\d{4,})", value):
        count = int(size[3] or int(size[1]) << int(size[2]))
        return next(f"{count // unit} {name}" for name, unit in UNITS.items() if count % unit == 0)
    if time := re.fullmatch(r"std::chrono::(\w+)\((\d+)\)", value):
        return f"{time[2]} {time[1]}"
    return value if value[0].isdigit() else f"`{value.split('::')[-1]}`"


def defaults(struct: str, prefix: str = "") -> Iterator[tuple[str, str]]:
    """Yields the name and the default of each field, and of the fields of nested structs."""
    body = HEADER.split(f"\nstruct {struct} {{")[1].split("\n};")[0]
    for declaration in filter(None, map(str.strip, body.split(";"))):
        field = FIELD.fullmatch(declaration)
        assert field, f"{struct} has a field without a default: {declaration}"
        name, type_name = prefix + field["name"], field["type"]
        if type_name in GROUPS:
            yield from defaults(GROUPS[type_name], name + ".")
        if GROUPS.get(type_name) != type_name and not type_name.startswith("detail::"):
            yield name, shown(type_name, field["value"] or field["braced"])


class FirstBook(unittest.TestCase):
    def test_it_lists_each_option_once_with_its_default(self) -> None:
        rows = re.findall(r"^\| (`[^|]*) \| ([^|]*) \|", prose(BOOK / "options.md"), re.MULTILINE)
        listed = [(name, default) for names, default in rows
                  for name in re.findall(r"`([\w.]+)`", names)]
        self.assertIn(("segment_bytes", "64 MiB"), listed)
        self.assertCountEqual(listed, defaults("Options"))

    def test_it_speaks_only_of_the_plain_log(self) -> None:
        found = {page.name: OTHER_SUBJECTS.findall(LINK.sub("", CODE.sub("", prose(page))))
                 for page in BOOK.glob("*.md")}
        self.assertIn("caveats.md", found)
        self.assertEqual({page: words for page, words in found.items() if words}, {})


if __name__ == "__main__":
    unittest.main()
