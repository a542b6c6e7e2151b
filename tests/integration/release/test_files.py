"""Checks the contents of the files in $VARVE_DIST."""

import hashlib
import json
import os
import re
import subprocess
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

DIST = Path(os.environ["VARVE_DIST"])
SOURCE = f"varve-{json.loads(Path('vcpkg.json').read_text())['version']}.tar.gz"


def only(pattern):
    [file] = DIST.glob(pattern)
    return file


def files_in(pattern):
    """Returns the contents of a tar archive's files, by their names below its top folder."""
    with tarfile.open(only(pattern)) as tar:
        return {member.name.partition("/")[2]: tar.extractfile(member).read()
                for member in tar if member.isfile()}


class Files(unittest.TestCase):
    def check_licences(self, files, folder, expected):
        listing = files[f"{folder}/SOURCES"].decode()
        packages = re.findall(r"^(\S+) \S+=\d\S*$", listing, re.MULTILINE)
        self.assertLessEqual(expected, set(packages))
        for package in packages:
            notice = files[f"{folder}/{package}"].decode()
            for name in re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", notice):
                if Path("/usr/share/common-licenses", name).exists():
                    self.assertIn(f"{folder}/common-licenses/{name}", files.keys())

    def test_every_file_has_its_checksum(self):
        checked = subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=DIST, check=True,
                                 capture_output=True, text=True).stdout
        self.assertEqual(set(re.findall(r"(.*): OK", checked)) | {"SHA256SUMS"},
                         {file.name for file in DIST.iterdir()})

    def test_there_is_a_package_of_each_part(self):
        self.assertEqual({re.sub(r"[\d.]*_.*", "", file.name) for file in DIST.glob("*.deb")},
                         {"libvarve", "libvarve-c", "libvarve-core-dev", "libvarve-dev",
                          "libvarve-modules", "varve"})

    def test_the_recipes_verify_the_source_archive(self):
        source = only(SOURCE)
        recipes = files_in("varve-recipes-*")
        for name, digest in (("recipes/varve/all/conandata.yml", hashlib.sha256),
                             ("ports/varve/portfile.cmake", hashlib.sha512)):
            self.assertIn(digest(source.read_bytes()).hexdigest(), recipes[name].decode())
            self.assertIn(f"/{source.name}\"", recipes[name].decode())

    def test_the_vcpkg_registry_has_the_port_of_the_recipes(self):
        with tempfile.TemporaryDirectory() as clone:
            subprocess.run(["git", "clone", "--quiet", only("varve-vcpkg-registry-*"), clone],
                           check=True)
            self.assertEqual(Path(clone, "ports/varve/portfile.cmake").read_bytes(),
                             files_in("varve-recipes-*")["ports/varve/portfile.cmake"])

    def test_the_single_header_has_its_licences(self):
        text = only("varve.hpp").read_text()
        self.assertIn("Permission is hereby granted", text)
        self.assertIn("Yann Collet", text)

    def test_the_chart_is_that_of_the_sources(self):
        folder = "packaging/helm/varve/"
        sources = {name.removeprefix(folder): content
                   for name, content in files_in(SOURCE).items()
                   if name.startswith(folder)}
        self.assertIn("Chart.yaml", sources)
        self.assertEqual(files_in("varve-chart-*"), sources)

    def test_the_manual_has_its_search_and_licences(self):
        files = files_in("varve-manual-*")
        self.assertIn(b"open_reader", files["search/search_index.js"])
        for name in "index.html", "reference/api/log.html", "LICENSE":
            self.assertIn(name, files.keys())
        for name in "material", "mermaid", "iframe-worker":
            self.assertIn(b"Permission is hereby granted", files[f"assets/licenses/{name}.txt"])

    def test_the_portable_command_has_its_licences(self):
        files = files_in("varve-*-linux-*")
        folder = "share/doc/varve/third-party"
        self.check_licences(files, folder, {"libc6", "libstdc++6", "libssl3", "librdkafka1"})
        for name in "share/doc/varve/LICENSE", f"{folder}/libasio", f"{folder}/libxxhash":
            self.assertIn(name, files.keys())

    def test_the_wheel_is_for_any_distribution_and_has_its_licences(self):
        with zipfile.ZipFile(only("varve_log-*-manylinux_*.whl")) as wheel:
            files = {re.sub(r".*\.dist-info/", "", name): wheel.read(name)
                     for name in wheel.namelist()}
        self.check_licences(files, "licenses/third-party", {"libssl3", "libzstd1", "libxxhash-dev"})
        self.assertIn("licenses/LICENSE", files.keys())


if __name__ == "__main__":
    unittest.main()
