#!/usr/bin/env python3
"""Writes the recipes of a published source archive, in the layouts of Conan Center (DIR/recipes)
and of vcpkg (DIR/ports). Unlike those in the checkout, they download the archive and verify it."""

import argparse
import hashlib
import json
import re
import shutil
import tarfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
VERSION_HEADER = "include/varve/version.hpp"
CHECKOUT_ONLY = re.compile(r"^ *# Begin: only in a checkout\.\n.*?# End: only in a checkout\.\n",
                           re.MULTILINE | re.DOTALL)


def url(text: str) -> str:
    if not re.fullmatch(r'(https?|file)://[^\s"\\;$]+', text):
        raise argparse.ArgumentTypeError(
            f"{text!r} is not an http, https or file URL with special characters percent-encoded")
    return text


def is_of_this_version(archive: Path) -> bool:
    with tarfile.open(archive, "r:gz") as tar:
        for member in tar:
            top, _, rest = member.name.partition("/")
            if top != "." and rest == VERSION_HEADER and (header := tar.extractfile(member)):
                return header.read() == (ROOT / VERSION_HEADER).read_bytes()
    return False


def for_registry(recipe: Path, replacement: str) -> str:
    before, after = CHECKOUT_ONLY.split(recipe.read_text())
    return before + replacement + after


def write_conan(options: argparse.Namespace, version: str) -> None:
    recipes = options.directory / "recipes"
    folder = recipes / "varve/all"
    ignored = shutil.ignore_patterns("build", "CMakeUserPresets.json", "__pycache__")
    shutil.copytree(ROOT / "packaging/conan/recipes", recipes, ignore=ignored, dirs_exist_ok=True)
    test = folder / "test_package"
    shutil.copytree(ROOT / "test_package", test, ignore=ignored, dirs_exist_ok=True)
    shutil.copy(ROOT / "examples/hello.cpp", test)
    project = test / "CMakeLists.txt"
    project.write_text(project.read_text().replace("../examples/", ""))

    (folder.parent / "config.yml").write_text(f'versions:\n  "{version}":\n    folder: all\n')
    (folder / "conandata.yml").write_text(f'''\
sources:
  "{version}":
    url: "{options.url}"
    sha256: "{hashlib.sha256(options.archive.read_bytes()).hexdigest()}"
''')
    recipe = for_registry(ROOT / "conanfile.py", f'''\
    url = "https://github.com/conan-io/conan-center-index"
    homepage = "{options.homepage}"

    def layout(self):
        cmake_layout(self, src_folder="src")

    def source(self):
        get(self, **self.conan_data["sources"][self.version], strip_root=True)
''')
    (folder / "conanfile.py").write_text(
        recipe.replace("import re\n", "").replace("import copy, load,", "import copy, get,"))


def write_vcpkg(options: argparse.Namespace) -> None:
    shutil.copytree(ROOT / "packaging/vcpkg/ports", options.directory / "ports", dirs_exist_ok=True)
    portfile = options.directory / "ports/varve/portfile.cmake"
    portfile.write_text(for_registry(portfile, f'''\
vcpkg_download_distfile(
  archive
  URLS "{options.url}"
  FILENAME "varve-${{VERSION}}.tar.gz"
  SHA512 {hashlib.sha512(options.archive.read_bytes()).hexdigest()})
vcpkg_extract_source_archive(SOURCE_PATH ARCHIVE "${{archive}}")
'''))
    manifest = portfile.with_name("vcpkg.json")
    manifest.write_text(manifest.read_text().replace(
        '  "license":', f'  "homepage": "{options.homepage}",\n  "license":', 1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--archive", type=Path, required=True, help="a local copy of the .tar.gz")
    parser.add_argument("--url", type=url, required=True, help="where the archive is published")
    parser.add_argument("--homepage", type=url, required=True, help="the project's page")
    parser.add_argument("directory", type=Path, metavar="DIR")
    options = parser.parse_args()
    version = json.loads((ROOT / "vcpkg.json").read_text())["version"]
    remedy = f"make it with: git archive --prefix=varve-{version}/ -o FILE.tar.gz HEAD"
    try:
        if not is_of_this_version(options.archive):
            parser.error(f"{options.archive} has no top folder with varve {version}; {remedy}")
        write_conan(options, version)
        write_vcpkg(options)
    except (tarfile.TarError, EOFError) as error:
        parser.error(f"{options.archive}: {error}; {remedy}")
    except OSError as error:
        parser.error(str(error))
    print(f"wrote {options.directory}/recipes and {options.directory}/ports")


if __name__ == "__main__":
    main()
