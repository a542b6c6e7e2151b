#!/usr/bin/env python3
"""Writes to build/dist what users download: the source archive, the single header, the Debian
packages, the portable command, the wheel, the Helm chart, the recipes for Conan and vcpkg, a git
registry for vcpkg, the manual, and their checksums."""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from amalgamate import amalgamate
from bundle import ROOT, Refusal, make_portable, make_wheel, only_entry, output_of, write_archive

RESULTS = ROOT / "build/dist"
PACKAGES = ROOT / "build/packages"


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev release", description=__doc__)
    parser.add_argument("--url", default=RESULTS.as_uri(),
                        help="the folder in which the files will be published; the recipes "
                             "download the source archive from there (default: build/dist)")
    parser.add_argument("--homepage", metavar="URL", help="the project's page (default: --url)")
    parser.add_argument("--registry", metavar="REPOSITORY",
                        help="the vcpkg registry of the earlier releases, as git clone takes it; "
                             "the new one continues its history (default: start a new one)")
    return parser.parse_args()


def say(text: str) -> None:
    print(f"== {text}", flush=True)


def git(*arguments: str | Path) -> str:
    return output_of("git", "-C", ROOT, *arguments)


def check_checkout(version: str) -> None:
    """The archives come from HEAD and the binaries from the files, so the two must be equal."""
    if not (ROOT / ".git").exists():
        raise Refusal("this is not a git clone; use ./dev package, or make the release in a clone")
    if changes := git("status", "--porcelain", "--untracked-files=normal"):
        raise Refusal(f"commit or remove these changes first:\n{changes.rstrip()}")
    tags = git("tag", "--points-at", "HEAD", "--list", "v[0-9]*").split()
    if tags and f"v{version}" not in tags:
        raise Refusal(f"the commit has the tag {tags[0]}, but its version is {version}; "
                      "correct the tag or include/varve/version.hpp")


def write_sources(options: argparse.Namespace, version: str, work: Path, results: Path) -> None:
    source = results / f"varve-{version}.tar.gz"
    git("archive", f"--prefix=varve-{version}/", "--output", source, "HEAD")
    (results / "varve.hpp").write_text(amalgamate(), encoding="utf-8")
    git("-C", "packaging/helm", "archive", "--output", results / f"varve-chart-{version}.tgz",
        "HEAD", "varve")
    recipes = work / f"varve-recipes-{version}"
    output_of(sys.executable, ROOT / "packaging/make_recipes.py", "--archive", source,
              "--url", f"{options.url.rstrip('/')}/{source.name}",
              "--homepage", options.homepage or options.url, recipes)
    write_archive(recipes, results / f"{recipes.name}.tar.gz")
    registry = work / "registry"
    if options.registry:
        # Without the branch, a server whose HEAD names another one would look like a new registry.
        output_of("git", "clone", "--quiet", "--branch", "main", "--", options.registry, registry)
    baseline = output_of(sys.executable, ROOT / "packaging/vcpkg/add_to_registry.py",
                         recipes / "ports", registry)
    git("-C", registry, "bundle", "create", "--quiet",
        results / f"varve-vcpkg-registry-{version}.bundle", "HEAD", "--branches")
    say(f"the baseline of the vcpkg registry is {baseline.strip()}")


def write_manual(version: str, work: Path, results: Path) -> None:
    subprocess.run([ROOT / "dev", "docs"], check=True)
    manual = work / f"varve-manual-{version}"
    shutil.copytree(ROOT / "build/site", manual)
    shutil.copy(ROOT / "LICENSE", manual)
    write_archive(manual, results / f"{manual.name}.tar.gz")


def write_packages(version: str, work: Path, results: Path) -> None:
    subprocess.run([ROOT / "dev", "package"], check=True,
                   env=os.environ | {"VARVE_SKIP_UNAVAILABLE": "OFF"})
    for package in PACKAGES.glob("*.deb"):
        shutil.copy(package, results)
    say("bundling the portable command")
    [tarball] = PACKAGES.glob("*.tar.gz")
    shutil.unpack_archive(tarball, work / "installed")
    make_portable(only_entry(work / "installed"), version, work, results)


def write_checksums(results: Path) -> None:
    lines = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n"
             for file in sorted(results.iterdir())]
    (results / "SHA256SUMS").write_text("".join(lines))


def main() -> None:
    options = arguments()
    version = json.loads((ROOT / "vcpkg.json").read_text())["version"]
    check_checkout(version)
    subprocess.run([sys.executable, ROOT / "scripts/check_version.py"], check=True)
    RESULTS.parent.mkdir(exist_ok=True)
    # A failed run leaves the previous results, and never some of the new ones.
    with tempfile.TemporaryDirectory(prefix="dist.", dir=RESULTS.parent) as temporary:
        work = Path(temporary)
        results = work / "results"
        results.mkdir()
        write_sources(options, version, work, results)
        write_manual(version, work, results)
        write_packages(version, work, results)
        say("building the wheel")
        make_wheel(work, results)
        write_checksums(results)
        shutil.rmtree(RESULTS, ignore_errors=True)
        results.rename(RESULTS)
    say(f"wrote varve {version} to {RESULTS.relative_to(ROOT)}; "
        f"the recipes download the sources from {options.url}")
    for file in sorted(RESULTS.iterdir()):
        print(f"{file.stat().st_size / 1e6:7.1f} MB  {file.name}")


if __name__ == "__main__":
    try:
        main()
    except (Refusal, OSError, subprocess.CalledProcessError) as problem:
        sys.exit(f"dev release: {problem}")
