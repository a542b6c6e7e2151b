"""Every module is a Conan option and a vcpkg feature, and the recipes can be published."""

import ast
import json
import re
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PORT = ROOT / "packaging/vcpkg/ports/varve"
MODULES = re.findall(r"^option\(VARVE_WITH_(\w+)", (ROOT / "CMakeLists.txt").read_text(), re.M)
PARTS = {"cli", *map(str.lower, MODULES)}


class Recipes(unittest.TestCase):
    def test_conan(self):
        recipe = (ROOT / "conanfile.py").read_text()
        self.assertEqual(set(re.findall(r'^    "(\w+)": \(\[', recipe, re.M)), PARTS)

    def test_vcpkg(self):
        features = json.loads((PORT / "vcpkg.json").read_text())["features"]
        self.assertEqual(set(features), PARTS)
        for module in MODULES:
            self.assertIn(f"{module.lower()} VARVE_WITH_{module}",
                          (PORT / "portfile.cmake").read_text())
        own = json.loads((ROOT / "vcpkg.json").read_text())["features"]
        self.assertEqual({part: own[part] for part in PARTS}, features)

    def test_all_pin_the_same_libraft(self):
        cmake = (ROOT / "cmake/VarveLibraft.cmake").read_text()
        urls = re.findall(r'set\(\w*url (".+")\)', cmake)
        sha256 = re.search(r"set\(sha256 (\w{64})\)", cmake)[1]
        conan = (ROOT / "packaging/conan/recipes/varve-libraft/all/conandata.yml").read_text()
        self.assertIn(sha256, conan)
        self.assertEqual(len(urls), 2)
        for url in urls:
            self.assertIn(url, conan)
            self.assertIn(url, (PORT.parent / "varve-libraft/portfile.cmake").read_text())

    def test_every_required_library_has_a_debian_package(self):
        table = (ROOT / "cmake/dependencies/CMakeLists.txt").read_text()
        files = [ROOT / "CMakeLists.txt", *(ROOT / "src").rglob("CMakeLists.txt")]
        required = {name for file in files
                    for name in re.findall(r"find_package\((\w+)[^)]* REQUIRED", file.read_text())}
        # Crc32c replaces ISA-L only on request, and Debian 12 has no package of it.
        self.assertEqual(required - set(re.findall(r"set\(debian_(\w+)", table)),
                         {"Threads", "Crc32c"})


def run(*command):
    return subprocess.run(command, check=True, text=True, capture_output=True).stdout.strip()


class Published(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.registry = self.folder / "registry"
        self.manifest = self.folder / "ports/varve/vcpkg.json"

    def make_recipes(self, *options):
        archive = self.folder / "sources.tar.gz"
        with tarfile.open(archive, "w:gz") as tar:
            tar.add(ROOT / "include/varve/version.hpp", "varve/include/varve/version.hpp")
        run(ROOT / "packaging/make_recipes.py", "--archive", archive, "--url", archive.as_uri(),
            "--homepage", self.folder.as_uri(), *options, self.folder)

    def add_to_registry(self):
        return run(ROOT / "packaging/vcpkg/add_to_registry.py", self.folder / "ports",
                   self.registry)

    def test_conan_gets_a_cmake_and_no_open_range(self):
        self.make_recipes()
        for name in "varve-libraft", "varve":
            recipe = (self.folder / f"recipes/{name}/all/conanfile.py").read_text()
            ast.parse(recipe)
            self.assertIn('tool_requires("cmake/', recipe)
        self.assertEqual(re.findall(r'^    "(.+)": ">[^<]*"', recipe, re.M), [])

    def test_without_raft_nothing_needs_libraft(self):
        self.make_recipes("--without-raft")
        for file in [*self.folder.glob("ports/*/*"), *self.folder.glob("recipes/*/all/*.py")]:
            self.assertNotRegex(file.read_text(), "varve-libraft|WITH_RAFT|WITH_CLUSTER")
        self.assertEqual(set(json.loads(self.manifest.read_text())["features"]),
                         PARTS - {"raft", "cluster"})

    def test_the_registry_keeps_each_version_as_it_was(self):
        self.make_recipes()
        first = self.add_to_registry()
        self.assertEqual(self.add_to_registry(), first)
        manifest = json.loads(self.manifest.read_text())
        self.manifest.write_text(json.dumps(manifest | {"description": "Another"}))
        with self.assertRaises(subprocess.CalledProcessError) as refused:
            self.add_to_registry()
        self.assertIn('set "port-version" to 1', refused.exception.stderr)

        self.manifest.write_text(json.dumps(manifest | {"version": "99.0.0"}))
        second = self.add_to_registry()
        versions = json.loads((self.registry / "versions/v-/varve.json").read_text())["versions"]
        trees = [run("git", "-C", self.registry, "rev-parse", f"{commit}:ports/varve")
                 for commit in (second, first)]
        self.assertEqual([one["git-tree"] for one in versions], trees)
        self.assertEqual([one["version"] for one in versions], ["99.0.0", manifest["version"]])
        baseline = json.loads((self.registry / "versions/baseline.json").read_text())
        self.assertEqual(baseline["default"]["varve"]["baseline"], "99.0.0")


if __name__ == "__main__":
    unittest.main()
