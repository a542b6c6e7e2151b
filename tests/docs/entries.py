"""Checks that each alert, event and page is listed once, and that cited pages exist."""

import re
import unittest
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PAGES = {
    str(path.relative_to(DOCS)): path.read_text(encoding="utf-8") for path in DOCS.rglob("*.md")
}
SOURCES = "\n".join(
    path.read_text(encoding="utf-8")
    for folder in ("include", "src")
    for path in (ROOT / folder).rglob("*")
    if path.suffix in (".h", ".hpp", ".cpp")
)
CITATION = re.compile(r'(?:"([\w ]+)\\?" in )?\bdocs/([\w/-]+\.md)')  # "Heading" in the page
LEVELS = {"debug", "info", "warn", "error"}

NAME = r'(?:[\w.]+\s*\?\s*"\w+"\s*:\s*)?"\w+"'  # a literal, or a choice of two
EVENT_SITES = [
    rf"LogLevel::\w+,\s*({NAME})",
    rf"({NAME}),\s*LogLevel::\w+,",  # the core's table
    rf"\bevents(?:\.push_back\(| = \{{)\s*\{{({NAME})",  # the controller's plans
    rf"\bevent\.name == ({NAME})",
    rf"\bwarn\(({NAME}),",
]


def rows():
    """Yields the page and the first two cells of each row of a table."""
    for page, text in PAGES.items():
        for first, second in re.findall(r"^\| ([^|\n]*) \| ([^|\n]*) \|", text, re.M):
            yield page, first, second


def logged_events():
    sites = " ".join(site for pattern in EVENT_SITES for site in re.findall(pattern, SOURCES))
    return set(re.findall(r'"(\w+)"', sites)) - LEVELS


def citations() -> Iterator[tuple[str, str, str]]:
    """Yields the file, the page and any heading of each mention of a page outside the manual."""
    folders = "bench cmake examples include packaging python scripts src tests".split()
    for path in [ROOT / "dev", ROOT / "pyproject.toml",
                 *(path for folder in folders for path in (ROOT / folder).rglob("*"))]:
        # site_test.py makes up its pages, and links.py checks Markdown.
        if path.is_file() and path.name != "site_test.py" and path.suffix not in (".md", ".pyc"):
            text = path.read_text(encoding="utf-8", errors="replace")
            for heading, page in CITATION.findall(text) if "docs/" in text else []:
                yield str(path.relative_to(ROOT)), page, heading


class Entries(unittest.TestCase):
    def test_each_alert_has_one_entry(self):
        rules = (DOCS / "reference/alerts.yml").read_text(encoding="utf-8")
        alerts = re.findall(r"- alert: (\w+)", rules)
        self.assertIn("VarveDown", alerts)
        entries = [(page, name) for page, first, _ in rows()
                   for name in re.findall(r"`(Varve[A-Z]\w+)`", first)]
        self.assertCountEqual(entries, [("operations/health.md", one) for one in alerts])

    def test_each_event_has_one_entry(self):
        events = logged_events()
        self.assertIn("opened", events)
        entries = [(page, name) for page, first, second in rows() if LEVELS & {first, second}
                   for name in re.findall(r"`(\w+)`", first + second)
                   if page != "operations/health.md" or name in events]  # checks have severities
        self.assertCountEqual(entries, [("reference/logging.md", one) for one in events])

    def test_each_rule_of_the_storage_contract_has_one_entry(self):
        suite = (ROOT / "include/varve/testing/storage_contract.hpp").read_text(encoding="utf-8")
        sections = re.findall(r'SECTION\(\s*"(\w+ [^"]*)"', suite)
        self.assertEqual([one for one in sections if not re.match(r"rule [\w-]+: ", one)], [])
        entries = [first.strip("`") for page, first, _ in rows()
                   if page == "reference/storage-contract.md" and first.startswith("`")]
        self.assertIn("map-growth", entries)
        self.assertCountEqual(entries, [one.split()[1].rstrip(":") for one in sections])

    def test_the_index_has_each_page_once(self):
        link = re.compile(r"\]\(([\w/-]+\.md)\)")
        listed = link.findall(PAGES["README.md"])
        internals = PAGES["internals/architecture.md"].split("## Further pages")[1]
        listed += ["internals/" + page for page in link.findall(internals)]
        self.assertCountEqual(listed, PAGES.keys() - {"README.md"})

    def test_the_pages_that_the_sources_cite_exist(self):
        cited = list(citations())
        self.assertIn("log/deleting.md", [page for _, page, _ in cited])
        self.assertEqual([(file, page) for file, page, _ in cited if page not in PAGES], [])
        self.assertEqual([(file, heading) for file, page, heading in cited
                          if heading and f"# {heading}\n" not in PAGES[page]], [])


if __name__ == "__main__":
    unittest.main()
