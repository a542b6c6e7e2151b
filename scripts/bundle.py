"""Makes the portable command and the wheel, which carry Debian's libraries and their licences."""

import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
COMMON_LICENCES = Path("/usr/share/common-licenses")
SOURCES_HEADING = """\
The bundled libraries are Debian's builds. This folder has the copyright file of each package, and
in common-licenses the texts to which those files refer. Debian publishes the sources; on Debian,
`apt-get source SOURCE=VERSION` downloads them. snapshot.debian.org keeps superseded versions.

PACKAGE SOURCE=VERSION
"""


class Refusal(Exception):
    """The release cannot be made. The text names the cause and the remedy."""


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True,
                          env=os.environ | {"LC_ALL": "C"}).stdout


def libraries_of(program: Path) -> list[Path]:
    """Returns all shared libraries that `program` loads, and its loader."""
    listing = output_of("env", "-u", "LD_LIBRARY_PATH", "-u", "LD_PRELOAD", "ldd", program)
    if missing := re.findall(r"(\S+) => not found", listing):
        raise Refusal(f"{program} needs {', '.join(missing)}; delete its build and try again")
    return [Path(path) for path in re.findall(r"^\t(?:\S+ => )?(/.*) \(0x", listing, re.MULTILINE)]


def package_of(library: Path) -> str:
    # dpkg knows a file by one name only, although /lib is a link to /usr/lib.
    real = str(library.resolve())
    found = subprocess.run(["dpkg-query", "--search", real, real.removeprefix("/usr")],
                           capture_output=True, text=True).stdout
    if not found:
        raise Refusal(f"{real} is in no Debian package, so its licence is unknown; "
                      "build the release with Debian's libraries only")
    return found.split(": ")[0]


def write_licences(packages: Iterable[str], folder: Path) -> None:
    (folder / "common-licenses").mkdir(parents=True, exist_ok=True)
    sources = output_of("dpkg-query", "--show", "--showformat",
                        "${Package} ${source:Package}=${source:Version}\n", *sorted(set(packages)))
    (folder / "SOURCES").write_text(SOURCES_HEADING + sources)
    for line in sources.splitlines():
        name = line.split()[0]
        notice = Path("/usr/share/doc", name, "copyright")
        if not notice.exists():
            raise Refusal(f"{notice} is missing; run: apt-get install --reinstall {name}")
        shutil.copyfile(notice, folder / name)
    for notice in filter(Path.is_file, list(folder.iterdir())):
        text = notice.read_text(errors="replace")
        for licence in COMMON_LICENCES.iterdir():
            if str(licence) in text:
                shutil.copyfile(licence, folder / "common-licenses" / licence.name)


def write_archive(folder: Path, archive: Path) -> None:
    """Writes a .tar.gz with `folder` as its top folder, whatever the builder's name and umask."""
    subprocess.run(["tar", "--create", "--gzip", "--sort=name", "--owner=0", "--group=0",
                    "--numeric-owner", "--mode=a=rX,u+w", "--file", archive,
                    "--directory", folder.parent, folder.name], check=True)


def make_portable(installed: Path, version: str, work: Path, results: Path) -> None:
    """`installed` is the unpacked tarball of ./dev package."""
    top = work / f"varve-{version}-linux-{platform.machine()}"
    bundle = top / "lib/varve"
    bundle.mkdir(parents=True)
    # The command loads these only when a call needs them, so ldd does not list them.
    programs = list(installed.glob("lib*/**/libvarve_command*.so.*"))
    needed = [one for file in [installed / "bin/varve", *programs] for one in libraries_of(file)]
    libraries = list({library.name: library for library in [*programs, *needed]}.values())
    for library in libraries:
        shutil.copy(library, bundle / library.name)
    [loader] = [library.name for library in libraries if library.name.startswith("ld-linux")]
    (bundle / "varve").symlink_to(loader)
    shutil.copy(installed / "bin/varve", bundle / "command")
    (top / "bin").mkdir()
    shutil.copy(ROOT / "packaging/portable/varve", top / "bin")
    for part in "bash-completion", "man", "varve", "zsh":
        shutil.copytree(installed / "share" / part, top / "share" / part)

    licences = top / "share/doc/varve/third-party"
    for compiled_in in installed.glob("share/doc/*/third-party"):
        shutil.copytree(compiled_in, licences, dirs_exist_ok=True)
    foreign = [one for one in libraries if not one.resolve().is_relative_to(installed.resolve())]
    write_licences(map(package_of, foreign), licences)
    shutil.copy(ROOT / "LICENSE", licences.parent)
    write_archive(top, results / f"{top.name}.tar.gz")


def run_module(*arguments: str | Path, **variables: str) -> None:
    subprocess.run([sys.executable, "-m", *arguments], check=True, env=os.environ | variables)


def only_entry(folder: Path) -> Path:
    [entry] = folder.iterdir()
    return entry


def make_wheel(work: Path, results: Path) -> None:
    """Builds the wheel with compression and encryption. auditwheel adds their libraries."""
    build = ROOT / "build/wheel"
    run_module("pip", "wheel", "--no-build-isolation", "--no-index", "--wheel-dir", work / "built",
               ROOT, VARVE_WITH_COMPRESS="ON", VARVE_WITH_ENCRYPT="ON",
               SKBUILD_BUILD_DIR=str(build), CMAKE_CXX_COMPILER_LAUNCHER="ccache")
    run_module("auditwheel", "repair", "--wheel-dir", work / "repaired", only_entry(work / "built"))
    run_module("wheel", "unpack", "--dest", work / "unpacked", only_entry(work / "repaired"))
    wheel = only_entry(work / "unpacked")

    # auditwheel renames libzstd.so.1 to libzstd-HASH.so.1.5.4.
    bundled = {file.name.rpartition("-")[0] for file in wheel.glob("*.libs/*")}
    module = build / "python/varve/_native.abi3.so"
    packages = [package_of(library) for library in libraries_of(module)
                if library.name.partition(".so")[0] in bundled]
    [metadata] = wheel.glob("*.dist-info")
    write_licences([*packages, "libxxhash-dev"], metadata / "licenses/third-party")
    run_module("wheel", "pack", "--dest-dir", results, wheel)
