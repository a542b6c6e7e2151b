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

from linked_features import check_no_feature

ROOT = Path(__file__).resolve().parents[2]
GENERATOR = [sys.executable, "-B", ROOT / "scripts/amalgamate.py"]
PAGE = "docs/log/build.md"
STRICT = ["-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow", "-Wundef", "-Werror"]
INCLUDE = "#include <varve/varve.hpp>\n"
HEADER = "varve/varve.hpp"

# As Qt, Xlib and others define them.
HOST_MACROS = """\
#define slots
#define signals public
#define emit
#define forever for (;;)
#define foreach(variable, container) for (variable : container)
#define None 0L
#define Always 2
#define Success 0
#define True 1
#define False 0
#define Bool int
#define Status int
#define check(assertion)
#define verify(assertion)
"""

BESIDE_XXHASH = """
#define XXH_INLINE_ALL
#include <xxhash.h>
#define VARVE_PRIVATE
#include <varve/varve.hpp>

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


def first_program():
    """The README's program, for a project that has the implementation in another file."""
    return re.sub(".*VARVE_IMPLEMENTATION.*", "", block("README.md", "cpp"))


def namespace_of(header):
    return re.search(r"#define VARVE_NAMESPACE (\w+)", header.read_text())[1]


class Project(unittest.TestCase):
    """A folder with the header, the README's program and the manual's implementation file."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="varve-single-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.call(*GENERATOR, "--output", HEADER)
        cls.write("varve.cpp", block(PAGE, "cpp"))
        cls.write("main.cpp", first_program())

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
        cls.write("host.h", HOST_MACROS)
        cls.call("make", CXX="g++", CXXFLAGS=" ".join([*STRICT, "-fPIC", "-include host.h"]))

    def test_the_first_program_runs(self):
        self.check_program("./orders-app")

    def test_unused_code_is_dropped(self):
        self.assertIn("FaultyStorage", self.call("nm", "varve.o"))
        self.assertNotIn("FaultyStorage", self.call("nm", "orders-app"))

    def test_the_first_program_links_no_feature(self):
        check_no_feature(self.folder / "varve.o", self.folder / "orders-app")

    def test_vector_instructions_are_chosen_at_run_time(self):
        self.check_vector_instructions("orders-app")

    def test_no_symbol_has_a_name_of_xxhash(self):
        self.assertEqual(re.findall(r"\bXXH\w+", self.call("nm", "--demangle", "varve.o")), [])

    def test_a_shared_library_binds_to_no_other_release(self):
        self.call("g++", "-shared", "varve.o", "-o", "libhost.so")
        table = self.call("readelf", "--dyn-syms", "--wide", "libhost.so")
        self.assertRegex(table, r"GLOBAL +PROTECTED +\d+ varve_open\n")
        replaceable = re.findall(r"DEFAULT +\d+ (\S*varve\S*)", table)
        own = namespace_of(self.folder / HEADER)
        self.assertTrue([name for name in replaceable if own in name])
        # The standard templates for the structs of the C API are alike in every release.
        public = "|".join(re.findall(r"typedef struct (varve_\w+) \{",
                                     (self.folder / HEADER).read_text()))
        self.assertEqual([name for name in replaceable
                          if own not in name and "varve" in re.sub(public, "", name)], [])

    def test_a_c_program_runs(self):
        (self.folder / "varve/c.h").symlink_to("varve.hpp")
        self.call("gcc", "-std=c99", "-I.", *STRICT, "-c", ROOT / "examples/c/hello.c")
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
        self.call("clang++", "-std=c++20", "-I.", *STRICT, "main.cpp")
        self.check_program("./a.out", output="")
        self.assertNotIn("FaultyStorage", self.call("nm", "a.out"))
        self.assertNotIn("varve", self.call("nm", "--extern-only", "a.out").lower())

    def names_in_varve(self, macro):
        """What `using namespace varve` would bring, from the compiler's code completion."""
        self.write("names.cpp", f"#define {macro}\n{INCLUDE}int x = varve::\n")
        listing = self.call("clang++", "-std=c++20", "-I.", "-fsyntax-only", "-Xclang",
                            "-code-completion-at=names.cpp:3:16", "names.cpp")
        return set(re.findall(r"^COMPLETION: (?!varve_)(\w+)", listing, re.M))

    def test_the_implementation_adds_no_name_to_the_namespace(self):
        public = self.names_in_varve("NOTHING")
        self.assertIn("Log", public)
        self.assertEqual(self.names_in_varve("VARVE_IMPLEMENTATION"), public)


class Text(Project):
    def preprocess(self, source):
        """Returns the definitions of all macros at the end of the source."""
        self.write("macros.cpp", source)
        return self.call("g++", "-std=c++20", "-I.", "-E", "-dM", "macros.cpp")

    def macros_of(self, source):
        """The macros that the header itself defines, and that outlive it."""
        text = (self.folder / HEADER).read_text()
        ours = (set(re.findall(r"#\s*define\s+(\w+)", text))
                - set(re.findall(r'pop_macro\("(\w+)', text)))
        return ours & set(re.findall(r"#define (\w+)", self.preprocess(source)))

    def test_no_macro_leaks(self):
        plain = self.macros_of(INCLUDE)
        self.assertIn("VARVE_VERSION_STRING", plain)
        self.assertEqual({name for name in plain if not name.startswith("VARVE_")}, set())
        self.assertEqual(self.macros_of(INCLUDE + block(PAGE, "cpp") + INCLUDE) - plain,
                         {"VARVE_IMPLEMENTATION", "VARVE_IMPLEMENTATION_DONE"})

    def test_the_application_gets_its_macros_back(self):
        before = self.preprocess(HOST_MACROS).splitlines()
        after = self.preprocess(HOST_MACROS + INCLUDE + block(PAGE, "cpp")).splitlines()
        self.assertEqual(set(before) - set(after), set())

    def test_other_sources_get_another_namespace(self):
        other = self.folder / "other"
        for folder in "include", "src/core", "src/c", "src/common", "scripts":
            shutil.copytree(ROOT / folder, other / folder)
        shutil.copy(ROOT / "LICENSE", other)
        with (other / "include/varve/options.hpp").open("a") as options:
            options.write("// A change.\n")
        self.call(sys.executable, "-B", other / "scripts/amalgamate.py")
        header = other / "build/single" / HEADER
        self.assertNotEqual(namespace_of(header), namespace_of(self.folder / HEADER))
        with self.assertRaisesRegex(AssertionError, "already includes another release"):
            self.preprocess(f'{INCLUDE}#include "other/build/single/varve.hpp"\n')

    @unittest.skipIf(platform.machine() != "x86_64", "AVX-512 is for x86-64")
    def test_link_time_optimization_finds_no_warning_in_the_intrinsics(self):
        self.call("g++", "-std=c++20", "-O2", "-flto", "-mavx512f", "-Wextra", "-Werror", "-shared",
                  "-fPIC", f"-I{ROOT}/src/core", ROOT / "src/core/runtime/checksum_avx512.cpp")

    def test_optional_headers_can_be_added_later(self):
        parts = "".join(f"#define VARVE_INCLUDE_{name}\n"
                        for name in ("ASIO", "FMT", "STORAGE_CONTRACT"))
        self.write("optional.cpp", f"{INCLUDE}{parts}{INCLUDE}{INCLUDE}"
                   "using varve::async_append;\n"
                   "using varve::testing::check_storage_contract;\n"
                   'auto text = fmt::format("{}", varve::Offset{1});\n')
        self.call("g++", "-std=c++20", "-I.", "-fsyntax-only", *STRICT, "optional.cpp")

    def test_it_has_both_licences(self):
        text = (self.folder / HEADER).read_text()
        self.assertIn(Path("/usr/include/xxhash.h").read_text().partition("*/")[0], text)
        for line in (ROOT / "LICENSE").read_text().splitlines():
            self.assertIn(line, text)

    def test_an_xxhash_without_its_licence_is_refused(self):
        self.write("xxhash.h", "#pragma once\n")
        with self.assertRaisesRegex(AssertionError, "does not begin with its licence"):
            self.call(*GENERATOR, "--xxhash", "xxhash.h", "--output", "other.hpp")


if __name__ == "__main__":
    unittest.main()
