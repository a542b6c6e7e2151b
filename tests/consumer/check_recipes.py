"""Every module is a Conan option and a vcpkg feature."""

import json
import re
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


if __name__ == "__main__":
    unittest.main()
