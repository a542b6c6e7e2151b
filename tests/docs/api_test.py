"""Tests api.py on a small tree of its own."""

import tempfile
import unittest
from pathlib import Path

import api

HEADER = """namespace varve::inline v0 {
namespace detail { void internal(); }

class VARVE_EXPORT Box : public Base {
 public:
  Box();
  ~Box();
  Box& operator=(Box&&);
  void inherited() override;
  // Opens the box. It may block.
  void open();
  int field = 0;

 private:
  struct Secret { void hidden(); };
  void helper();
};

struct Lid { void open(); };

// Counts the boxes.
VARVE_EXPORT int count();
}
"""
C_HEADER = """#ifndef VARVE_C_H
#define VARVE_C_H
/* Closes it. */
void varve_close(void);
#endif
"""
PAGE = """## Boxes

[`box.hpp`](../../include/varve/box.hpp)

| Name | Purpose |
|---|---|
| `Box` | Has `open` |
| `Lid` | Has `open` too |
| `count()` | Counts |
"""
WHERE = 'docs/reference/api.md:1: add to "Boxes", for include/varve/box.hpp:'


def check(page, c_header=None):
    files = {"include/varve/box.hpp": HEADER, "docs/reference/api.md": page}
    if c_header:
        files["include/varve/c.h"] = c_header
    with tempfile.TemporaryDirectory() as root:
        for name, text in files.items():
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
            Path(root, name).write_text(text, encoding="utf-8")
        return [line.strip() for line in api.check(Path(root), api.default_ctags())]


class ApiCheck(unittest.TestCase):
    def test_a_complete_page_passes(self):
        self.assertEqual(check(PAGE), [])

    def test_a_member_of_another_class_does_not_count(self):
        self.assertEqual(check(PAGE.replace("Has `open` |", "A box |")),
                         [WHERE, "| `Box` | `open()`: Opens the box |"])

    def test_a_function_needs_more_than_a_mention(self):
        self.assertEqual(check(PAGE.replace("| `count()` | Counts |", "| `Box` | See `count` |")),
                         [WHERE, "| `count()` | Counts the boxes |"])

    def test_an_entry_without_a_declaration_is_reported(self):
        (problem,) = check(PAGE + "| `gone()` | Removed |\n")
        self.assertIn("api.md:10: remove `gone`", problem)

    def test_the_printed_lines_cover_a_new_header(self):
        where, *lines = check(PAGE, C_HEADER)
        self.assertIn("no section links to include/varve/c.h", where)
        self.assertEqual(lines, ["[`c.h`](../../include/varve/c.h)",
                                 "| `varve_close()` | Closes it |"])
        self.assertEqual(check(PAGE + "## C\n" + "\n".join(lines), C_HEADER), [])

    def test_the_printed_rows_complete_an_empty_section(self):
        empty = PAGE[:PAGE.index("| `Box`")]
        _, *rows = check(empty)
        self.assertEqual(check(empty + "\n".join(rows)), [])


if __name__ == "__main__":
    unittest.main()
