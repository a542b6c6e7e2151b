"""Tests the generator of the API reference, on a small tree of its own and on the checkout."""

import importlib
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/docsite"))
groups, headers, package, prose, reference = map(
    importlib.import_module, ["groups", "headers", "package", "prose", "reference"])

FILES = {
    "include/varve/detail/inner.hpp": "namespace varve { void inner(); }\n",
    "include/varve/box.hpp": """// Boxes.
#pragma once

namespace varve::inline v0 {
namespace detail {
void internal();
}

// A box.
class VARVE_EXPORT Box {
 public:
  explicit Box(int size = {}) : size_(size) {}  // empty

  // The calls below block.

  // Opens it for a Lid<T>; see close().
  VARVE_EXPORT void open(int first,
                         int second);
  template <class T>
  void open(T lid) {
    helper(";");
  }

  // Both lock it.
  // NOLINTNEXTLINE(a-check): a reason
  void close();
  void seal();  // NOLINT(a-check)

 private:
  struct Secret {};
  void helper(const char*);
  int size_;
};

struct Lid {
  int width = 10'000;  // in mm
};

struct Label {
  // Never empty.
  const char* text;
  int size;
};

}  // namespace varve::inline v0
""",
    "include/varve/c.h": """/* The C API. */
#ifndef VARVE_C_H
#define VARVE_C_H

/* ---- Boxes ---- */

/* Sets *first
 * and *second. */
void varve_open(int* first, int* second);

enum { VARVE_OK = 0, VARVE_END = 1 };

#endif
""",
    "python/varve/__init__.py": """from ._box import Box, pack, unlisted
__all__ = ["Box"]
__all__ += ["pack"]
""",
    "python/varve/_box.py": '''Size = int | None
class Box:
    """A box."""
    @property
    def size(self) -> Size:
        """Its size."""
    def _helper(self): ...
async def pack(box: Box, *,
               tight: bool = False) -> None:
    """Packs it."""
def unlisted(): ...
''',
}
WHOLE = {"cpp": {"headers": ["box.hpp"]}, "c": {"headers": ["c.h"]},
         "python": {"names": ["Box", "pack", "Size"]}}


class SmallTree(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory() as folder:
            root = Path(folder)
            for name, text in FILES.items():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(text, encoding="utf-8")
            cls.apis = headers.read_headers(root) | {"python": package.read_package(root)}

    def page(self, language, *settings):
        page = groups.Page("page", "Page", language, "", [
            groups.Group(f"Group {number}", **one)
            for number, one in enumerate(settings or [WHOLE[language]])])
        return reference.Reference([page], {language: self.apis[language]}).markdown(page)

    def test_overloads_share_a_heading_and_lose_their_bodies(self):
        page = self.page("cpp")
        self.assertEqual(page.count("#Box.open "), 1)
        self.assertIn("```cpp\nvoid open(int first,\n          int second);\n"
                      "template <class T>\nvoid open(T lid);\n```\n\nOpens it", page)
        self.assertIn("explicit Box(int size = {});  // empty\n", page)

    def test_neighbours_share_a_comment(self):
        self.assertIn("void close();\nvoid seal();\n```\n\nBoth lock it.\n", self.page("cpp"))

    def test_comments_of_the_header_and_between_members_are_kept(self):
        for comment in "\nBoxes.\n", "\nThe calls below block.\n":
            self.assertEqual(self.page("cpp").count(comment), 1)

    def test_a_plain_struct_is_shown_whole(self):
        self.assertIn("struct Lid {\n  int width = 10'000;  // in mm\n};", self.page("cpp"))

    def test_the_comment_of_several_fields_stays_above_the_first(self):
        self.assertIn("```cpp\n// Never empty.\nconst char* text;\nint size;\n```",
                      self.page("cpp"))

    def test_nothing_internal_is_shown(self):
        for language in WHOLE:
            self.assertNotRegex(self.page(language),
                                "inner|internal|Secret|helper|size_|EXPORT|_C_H|----|unlisted")

    def test_a_name_in_a_comment_is_a_link(self):
        self.assertIn("`Lid<T>`; see [`close()`](page.md#Box.close).", self.page("cpp"))

    def test_c_has_its_comments_and_constants(self):
        page = self.page("c")
        self.assertIn("int* second);\n```\n\nSets &#42;first and &#42;second.", page)
        self.assertIn('data-toc-label="VARVE&#95;OK, VARVE&#95;END"', page)

    def test_python_has_its_signatures_docstrings_and_aliases(self):
        page = self.page("python")
        self.assertIn("@property\ndef size(self) -> Size\n```\n\nIts size.", page)
        self.assertIn("async def pack(box: Box, *,\n               tight: bool = False)", page)
        self.assertIn("Size = int | None", page)

    def test_named_members_come_in_the_order_of_their_groups(self):
        page = self.page("cpp", {"names": ["Box::close", "Box::open"]}, WHOLE["cpp"])
        places = [page.index(text) for text in ("#Box.close ", "#Box.open ", "Group 1", "#Box ")]
        self.assertEqual(places, sorted(places))
        self.assertEqual(page.count("#Box.open "), 1)

    def test_groups_must_match_the_sources(self):
        for problem, settings in {
            "add Lid of include/varve/box.hpp": {"names": ["Box"]},
            "add Box::seal of": {"names": ["Lid", "Box", "Box::Box", "Box::open", "Box::close"]},
            "remove Box::gone": {"headers": ["box.hpp"], "names": ["Box::gone"]},
            "remove include/varve/gone.hpp": {"headers": ["box.hpp", "gone.hpp"]},
            "Lid is in several groups": {"names": ["Box", "Lid", "Lid"]},
        }.items():
            with self.subTest(problem), self.assertRaisesRegex(groups.Mismatch, problem):
                self.page("cpp", settings)


class Comments(unittest.TestCase):
    def test_markup_stays_text(self):
        self.assertEqual(prose.inline("# a_ <T> | *b* [c](d) & `e_<f>`", lambda _: ""),
                         "&#35; a&#95; &#60;T&#62; &#124; &#42;b&#42; &#91;c&#93;(d) &#38; `e_<f>`")

    def test_examples_and_lists_keep_their_form(self):
        self.assertEqual(prose.paragraphs("If:\n- one\n  more\n- two\n\n  *a = b;", "c", str),
                         ["If:", "- one more\n- two", "```c\n*a = b;\n```"])


class Checkout(unittest.TestCase):
    def test_each_public_name_has_a_group_and_the_entry_page_names_the_first_ten(self):
        [group] = [group for page in reference.read_reference(ROOT).pages for group in page.groups
                   if group.leads]
        *others, last = (f"`{name.removeprefix('Log::')}`" for name in group.names)
        self.assertEqual(len(others), 9)
        self.assertIn(f"{', '.join(others)} and {last}",
                      (ROOT / "docs" / reference.ENTRY_PAGE).read_text(encoding="utf-8"))


if __name__ == "__main__":
    unittest.main()
