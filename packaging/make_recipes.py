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
# Conan Center allows no open range for these.
PINS = {"asio": "1.30.2", "cli11": "2.4.1", "crc32c": "1.1.2", "isa-l": "2.30.0", "zstd": "~1.5"}
# Conan Center assumes only CMake 3.15. In a checkout, the system's CMake serves.
NEEDS_CMAKE = '        self.tool_requires("cmake/[>=3.22]")\n'
LIBRAFT = "varve-libraft"
LIBRAFT_USERS = ("cluster", "raft")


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


def edit(path: Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, path.read_text(), flags=re.MULTILINE)
    if count != 1:
        raise ValueError(f"{pattern} occurs {count} times in {path}")
    path.write_text(text)


def write_conan(options: argparse.Namespace, version: str) -> None:
    recipes = options.directory / "recipes"
    folder = recipes / "varve/all"
    ignored = shutil.ignore_patterns("build", "CMakeUserPresets.json", "__pycache__")
    shutil.copytree(ROOT / "packaging/conan/recipes", recipes, ignore=ignored, dirs_exist_ok=True)
    shutil.copytree(ROOT / "test_package", folder / "test_package", ignore=ignored,
                    dirs_exist_ok=True)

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
    for package, pin in PINS.items():
        edit(folder / "conanfile.py", rf'^(    "{package}": )".*"', rf'\1"{pin}"')
    edit(folder / "conanfile.py", r"^    def build_requirements.*\n", rf"\g<0>{NEEDS_CMAKE}")
    edit(recipes / LIBRAFT / "all/conanfile.py", "^    def source",
         rf"    def build_requirements(self) -> None:\n{NEEDS_CMAKE}\n\g<0>")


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


def remove_raft(directory: Path) -> None:
    for folder in "recipes", "ports":
        shutil.rmtree(directory / folder / LIBRAFT)
    recipe, port = directory / "recipes/varve/all/conanfile.py", directory / "ports/varve"
    manifest = json.loads((port / "vcpkg.json").read_text())
    for name in (*LIBRAFT_USERS, LIBRAFT):
        edit(recipe, rf'^    "{name}": .*\n', "")
    for name in LIBRAFT_USERS:
        edit(port / "portfile.cmake", rf"^    {name} VARVE_WITH_.*\n", "")
        del manifest["features"][name]
    (port / "vcpkg.json").write_text(json.dumps(manifest, indent=2) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--archive", type=Path, required=True, help="a local copy of the .tar.gz")
    parser.add_argument("--url", type=url, required=True, help="where the archive is published")
    parser.add_argument("--homepage", type=url, required=True, help="the project's page")
    parser.add_argument("--without-raft", action="store_true",
                        help=f"leave out the modules raft and cluster, and so {LIBRAFT}")
    parser.add_argument("directory", type=Path, metavar="DIR")
    options = parser.parse_args()
    version = json.loads((ROOT / "vcpkg.json").read_text())["version"]
    remedy = f"make it with: git archive --prefix=varve-{version}/ -o FILE.tar.gz HEAD"
    try:
        if not is_of_this_version(options.archive):
            parser.error(f"{options.archive} has no top folder with varve {version}; {remedy}")
        write_conan(options, version)
        write_vcpkg(options)
        if options.without_raft:
            remove_raft(options.directory)
    except (tarfile.TarError, EOFError) as error:
        parser.error(f"{options.archive}: {error}; {remedy}")
    except OSError as error:
        parser.error(str(error))
    print(f"wrote {options.directory}/recipes and {options.directory}/ports")


if __name__ == "__main__":
    main()
