"""layouts.py notices each kind of change, and only under the same minor version."""

import tempfile
import unittest
from pathlib import Path

import layouts

HEADER = """
namespace varve::inline v0 {
enum class Ack : char { os, disk };
struct Options { long bytes; int low; int high; bool flag; };
struct Backend { virtual ~Backend(); virtual void read(); virtual void write(int); };
class Log { void* impl_; public: void close(); };
}
"""


def compare(before, after, version="0.2.1"):
    assert before in HEADER
    with tempfile.TemporaryDirectory() as scratch:
        old, new = Path(scratch, "old"), Path(scratch, "new")
        for tree, number, text in ((old, "0.2.0", HEADER),
                                   (new, version, HEADER.replace(before, after))):
            folder = tree / "include/varve"
            folder.mkdir(parents=True)
            (folder / "version.hpp").write_text(f'#define VARVE_VERSION_STRING "{number}"\n')
            (folder / "types.hpp").write_text(text)
        return {line.split(": ")[0].split("::")[-1] for line in layouts.differences(old, new)}


class Layouts(unittest.TestCase):
    def test_changes_that_break_linked_programs(self):
        for before, after, name in (
                ("bool flag;", "bool flag; long more;", "Options"),
                ("bool flag;", "bool flag; bool in_the_padding;", "Options"),
                ("int low; int high;", "int high; int low;", "Options"),
                ("long bytes", "double bytes", "Options"),
                ("struct Options", "struct Settings", "Options"),
                ("os, disk", "os, cache, disk", "Ack"),
                ("write(int);", "write(int); virtual void sync();", "Backend"),
                ("write(int)", "write(long)", "Backend"),
                ("void* impl_;", "void* impl_; int count_;", "Log")):
            with self.subTest(after):
                self.assertEqual(compare(before, after), {name})

    def test_changes_that_do_not(self):
        for before, after in (("os, disk", "os, disk, quorum"), ("impl_", "state_"),
                              ("void close();", "void close(); void sync();"),
                              ("class Log", "struct Added { int a; }; class Log")):
            with self.subTest(after):
                self.assertEqual(compare(before, after), set())

    def test_a_new_minor_version_may_change_anything(self):
        self.assertEqual(compare("bool flag;", "bool flag; long more;", "0.3.0"), set())


if __name__ == "__main__":
    unittest.main()
