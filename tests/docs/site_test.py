"""Tests how the scripts of ./dev docs prepare the pages. MkDocs does not run."""

import importlib
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/docsite"))
checkout, dialect, names, navigation = map(
    importlib.import_module, ["checkout", "dialect", "names", "navigation"])

INDEX = """# Manual

Read [a first
log](first.md), then [writing](write.md).

## Library

| To | Read |
|---|---|
| Append | [Writing](write.md#top), [`Log`](log.md), [a site](https://example.com/a.md) |
| [Tuning](tune.md) | Speed |

See also [the rest](rest.md) and [tuning](tune.md), or [gRPC](grpc.md).
"""


class Navigation(unittest.TestCase):
    def test_it_follows_the_index_and_has_each_page_once(self):
        self.assertEqual(navigation.navigation(INDEX, str), [
            {"Start": [{"Overview": "README.md"}, {"A first log": "first.md"}]},
            {"Library": [{"Append": [{"Writing": "write.md"}, {"Log": "log.md"}]},
                         {"Tuning": "tune.md"}, {"The rest": "rest.md"}, {"gRPC": "grpc.md"}]}])


class Dialect(unittest.TestCase):
    def test_blocks_stay_in_their_list_item(self):
        self.assertEqual(
            dialect.from_github("Do:\n1. a\n\n   ```sh\n   - b\n   ```\n2. c\n3. d\n\n   \ne\n"),
            "Do:\n\n1. a\n\n    ```sh\n    - b\n    ```\n\n2. c\n3. d\n\n    \ne\n")

    def test_a_bar_is_unescaped_only_in_the_code_of_a_table(self):
        self.assertEqual(dialect.from_github("| `a\\|b` | c\\|d |\n\n`e\\|f`\n"),
                         "| `a|b` | c\\|d |\n\n`e\\|f`\n")

    def test_only_a_wide_table_gets_labels_for_a_phone(self) -> None:
        table = "<table><tr><th>A</th><th><code>B</code></th></tr><tr><td>a</td><td>{}</td></tr>"
        narrow, wide = (table.format(text) + "</table>" for text in ("b", "b" * 50))
        self.assertEqual(dialect.fit_tables(narrow), narrow)
        self.assertRegex(dialect.fit_tables(wide),
                         '^<table data-wide>.*<td data-label="A">a</td><td data-label="B">b')


class Names(unittest.TestCase):
    def test_a_row_defines_the_names_of_a_cell_that_holds_nothing_else(self):
        page, found = names.mark_rows(
            "<tr><th><code>Errc</code></th><th>Meaning</th></tr>"
            "<tr><td><code>full</code></td><td>No <code>room</code></td></tr>"
            "<tr><td>After <code>full</code></td><td>Retry</td></tr>"
            "<h2 id=f>Flags</h2><tr><th>Flag</th><th>Meaning</th></tr>"
            "<tr><td><code>-b</code>, <code>--broker HOST</code></td><td>A &amp; B</td></tr>"
            "<tr><td><code>-b</code></td><td>Again</td></tr>"
            "<tr><td><code>varve trim</code></td><td>A command</td></tr>", "p.html", "P")
        self.assertEqual([(one.name, one.address, one.text) for one in found], [
            ("full", "p.html#row-full", "No room"), ("Errc::full", "p.html#row-full", "No room"),
            ("VARVE_ERROR_FULL", "p.html#row-full", "No room"),
            ("Code.FULL", "p.html#row-full", "No room"),
            ("-b", "p.html#row-b", "A & B"), ("--broker", "p.html#row-b", "A & B"),
            ("-b", "p.html#row-b-", "Again")])
        self.assertEqual(page.count("<tr id="), 3)
        self.assertEqual([found[0].place, found[-1].place], ["P", "P: Flags"])
        self.assertEqual(names.messages('case Errc::full:\n  return "at its limit";', found),
                         [("at its limit", "p.html#row-full", "Errc::full", "No room")])

    def test_a_synopsis_defines_the_flags_that_have_no_row(self) -> None:
        page = ('<h3 id="t">varve trim</h3><p><code>varve trim DIR [--yes] [--to N]</code></p>'
                "<p>Unlike <code>varve read --json</code></p><tr><td><code>--to N</code></td></tr>")
        self.assertEqual([one[:3] for one in names.flags_in_synopses(page, "p.html", "P")],
                         [("--yes", "p.html#t", "P: varve trim")])


class LinkedFiles(unittest.TestCase):
    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in {"NOTES.md": "[a](docs/a/b.md#c) [d](examples)\n", "unlinked.md": "",
                           "examples/one.cpp": "// ```\n", "examples/.hidden": ""}.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text, encoding="utf-8")
        self.checkout = checkout.Checkout(root)

    def test_links_lead_to_copies_and_back(self):
        self.assertEqual(self.checkout.relink("[a](../../NOTES.md#top)", "docs/a/b.md"),
                         "[a](../source/NOTES.md#top)\n")
        files = dict(self.checkout.linked_files())
        self.assertCountEqual(files, ["source/NOTES.md", "source/examples.md",
                                      "source/examples/one.cpp.md"])
        self.assertEqual(files["source/NOTES.md"], "[a](../a/b.md#c) [d](examples.md)\n")
        self.assertIn("(examples/one.cpp.md)", files["source/examples.md"])
        self.assertIn("````cpp\n// ```\n````", files["source/examples/one.cpp.md"])

    def test_code_and_other_addresses_stay(self):
        page = "`[a](../../b)` [c](#d) [e](https://example.com)\n```cpp\n[&](../../f)\n```\n"
        self.assertEqual(self.checkout.relink(page, "docs/a/b.md"), page)

    def test_a_link_to_nothing_names_its_page(self):
        for address in "../gone.cpp", "../..":
            with self.assertRaisesRegex(FileNotFoundError, f"docs/b.md links to {address}"):
                self.checkout.relink(f"[a]({address})", "docs/b.md")


if __name__ == "__main__":
    unittest.main()
