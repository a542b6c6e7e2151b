"""Builds the programs of the README and the manual from the single header.

$VARVE is the command, which verifies their logs.
"""

import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GENERATOR = [sys.executable, "-B", ROOT / "scripts/amalgamate.py"]
PAGE = "docs/library/single-file.md"
STRICT = ["-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow", "-Wundef", "-Werror"]
INCLUDE = '#include "varve.hpp"\n'

BESIDE_XXHASH = """
#define XXH_INLINE_ALL
#include <xxhash.h>
#define VARVE_PRIVATE
#include "varve.hpp"

int c;  // the sources of the C API use this name

int main() {
  std::vector<std::byte> data;
  for (unsigned size = 0; size < 3000; ++size) {
    const varve::Bytes bytes(data);
    const XXH64_hash_t expected = XXH3_64bits(data.data(), size);
    if (varve::detail::checksum(bytes) != expected) return 1;
    if (varve::detail::joined_checksum(bytes.first(size / 3), bytes.subspan(size / 3)) != expected)
      return 2;
    data.push_back(static_cast<std::byte>(expected));
  }
  varve::Log::open("orders").value().append({.value = data}).value();
}
"""


def block(page, language):
    """Returns the first code block of that language."""
    return re.search(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(), re.S | re.M)[1]


class Project(unittest.TestCase):
    """A folder with the header, the README's program and the manual's implementation file."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="varve-single-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.call(*GENERATOR, "--output", "varve.hpp")
        cls.write("varve.cpp", block(PAGE, "cpp"))
        cls.write("main.cpp", re.sub(".*VARVE_IMPLEMENTATION.*", "", block("README.md", "cpp")))

    @classmethod
    def write(cls, name, text):
        (cls.folder / name).write_text(text)

    @classmethod
    def call(cls, *command, **environment):
        done = subprocess.run(command, cwd=cls.folder, env=os.environ | environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode:
            raise AssertionError(f"{command} ended with {done.returncode}:\n{done.stdout[:8000]}")
        return done.stdout

    def check_program(self, program, output="0 paid\n"):
        shutil.rmtree(self.folder / "orders", ignore_errors=True)
        self.assertEqual(self.call(program), output)
        self.call(os.environ["VARVE"], "verify", "orders")

    def check_vector_instructions(self, program):
        """Wide registers appear in the functions that are chosen at run time, and nowhere else."""
        if platform.machine() != "x86_64":
            return
        functions = self.call("objdump", "-d", "--no-show-raw-insn", program).split("\n\n")
        for register, unit, allowed in ("%ymm", "avx2", "avx"), ("%zmm", "avx512", "avx512"):
            users = [text.partition("\n")[0].lower() for text in functions if register in text]
            self.assertTrue([name for name in users if unit in name], f"nothing uses {unit}")
            self.assertEqual([name for name in users if allowed not in name], [])


class Make(Project):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.write("Makefile", block(PAGE, "make"))
        cls.call("make", CXX="g++", CXXFLAGS=" ".join(STRICT))

    def test_the_first_program_runs(self):
        self.check_program("./orders-app")

    def test_unused_code_is_dropped(self):
        self.assertIn("FaultyStorage", self.call("nm", "varve.o"))
        self.assertNotIn("FaultyStorage", self.call("nm", "orders-app"))

    def test_the_first_program_links_no_feature(self):
        compiled = self.call("nm", "--demangle", "varve.o")
        linked = self.call("nm", "--demangle", "orders-app")
        for name in ("Cleaner Compactor KeyMap KeyGuard KeyScan JournalMember JournalStore "
                     "RingWriter AsyncAppends CompletionQueue Replica ReplicaWriter").split():
            self.assertTrue(f"detail::{name}::" in compiled, f"{name} does not exist")
            self.assertFalse(f"detail::{name}::" in linked, f"{name} is linked")

    def test_vector_instructions_are_chosen_at_run_time(self):
        self.check_vector_instructions("orders-app")

    def test_no_symbol_has_a_name_of_xxhash(self):
        self.assertEqual(re.findall(r"\bXXH\w+", self.call("nm", "--demangle", "varve.o")), [])

    def test_a_c_program_runs(self):
        source = (ROOT / "examples/c/hello.c").read_text()
        self.write("hello.c", source.replace("#include <varve/c.h>\n", INCLUDE))
        self.call("gcc", "-std=c99", *STRICT, "-c", "hello.c")
        self.call("g++", "hello.o", "varve.o", "-o", "hello")
        self.check_program("./hello")


class Meson(Project):
    def test_the_first_program_runs(self):
        self.write("meson.build", block(PAGE, "meson"))
        self.call("meson", "setup", "--buildtype=plain", "build", CXX="clang++",
                  CXXFLAGS=" ".join(STRICT))
        self.call("meson", "compile", "-C", "build", "-j", "1")
        self.check_program("build/orders-app")
        self.check_vector_instructions("build/orders-app")


class Private(Project):
    def test_it_hashes_as_xxhash_does_and_drops_unused_code(self):
        self.write("main.cpp", BESIDE_XXHASH)
        self.call("clang++", "-std=c++20", *STRICT, "main.cpp")
        self.check_program("./a.out", output="")
        self.assertNotIn("FaultyStorage", self.call("nm", "a.out"))


class Text(Project):
    def macros_of(self, source):
        """The macros that the header itself defines, and that outlive it."""
        self.write("macros.cpp", source)
        ours = set(re.findall(r"#\s*define\s+(\w+)", (self.folder / "varve.hpp").read_text()))
        return ours & set(re.findall(r"#define (\w+)",
                                     self.call("g++", "-std=c++20", "-E", "-dM", "macros.cpp")))

    def test_no_macro_leaks(self):
        plain = self.macros_of(INCLUDE)
        self.assertIn("VARVE_VERSION_STRING", plain)
        self.assertEqual({name for name in plain if not name.startswith("VARVE_")}, set())
        self.assertEqual(self.macros_of(INCLUDE + block(PAGE, "cpp") + INCLUDE) - plain,
                         {"VARVE_IMPLEMENTATION", "VARVE_IMPLEMENTATION_DONE"})

    def test_optional_headers_can_be_added_later(self):
        parts = "".join(f"#define VARVE_INCLUDE_{name}\n"
                        for name in ("ASIO", "FMT", "STORAGE_CONTRACT"))
        self.write("optional.cpp", f"{INCLUDE}{parts}{INCLUDE}{INCLUDE}"
                   "using varve::async_append;\n"
                   "using varve::testing::check_storage_contract;\n"
                   'auto text = fmt::format("{}", varve::Offset{1});\n')
        self.call("g++", "-std=c++20", "-fsyntax-only", *STRICT, "optional.cpp")

    def test_it_has_both_licences(self):
        text = (self.folder / "varve.hpp").read_text()
        self.assertIn(Path("/usr/include/xxhash.h").read_text().partition("*/")[0], text)
        for line in (ROOT / "LICENSE").read_text().splitlines():
            self.assertIn(line, text)

    def test_an_xxhash_without_its_licence_is_refused(self):
        self.write("xxhash.h", "#pragma once\n")
        with self.assertRaisesRegex(AssertionError, "does not begin with its licence"):
            self.call(*GENERATOR, "--xxhash", "xxhash.h", "--output", "other.hpp")


if __name__ == "__main__":
    unittest.main()
