#!/usr/bin/env python3
"""Commits ports to a git registry of vcpkg, and prints its new baseline. The registry is created if
it is missing. It keeps the versions that it has, because manifests may pin them."""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any


class Refusal(Exception):
    """A problem that the user can correct."""


def git(folder: Path, *arguments: str | Path) -> str:
    done = subprocess.run(["git", "-C", folder, *arguments], text=True, capture_output=True)
    if done.returncode:
        raise Refusal(f"git failed in {folder}: {done.stderr.strip()}")
    return done.stdout.strip()


def load(path: Path, default: dict[str, Any]) -> dict[str, Any]:
    content: dict[str, Any] = json.loads(path.read_text()) if path.exists() else default
    return content


def save(path: Path, content: dict[str, Any]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(content, indent=2) + "\n")


def add_port(port: Path, clone: Path) -> str:
    """Returns the port's name and version."""
    manifest = json.loads((port / "vcpkg.json").read_text())
    name, version, revision = manifest["name"], manifest["version"], manifest.get("port-version", 0)
    folder = clone / "ports" / name
    if folder.exists():
        shutil.rmtree(folder)
    shutil.copytree(port, folder)
    git(clone, "add", "--all", "--force")
    entry = {"version": version, "port-version": revision,
             "git-tree": git(clone, "write-tree", f"--prefix=ports/{name}/")}

    path = clone / f"versions/{name[0]}-/{name}.json"
    versions = load(path, {"versions": []})["versions"]
    if entry not in versions:
        if any((one["version"], one.get("port-version", 0)) == (version, revision)
               for one in versions):
            raise Refusal(f"the registry has other files for {name} {version}; "
                          f'set "port-version" to {revision + 1} in its vcpkg.json')
        save(path, {"versions": [entry, *versions]})
    path = clone / "versions/baseline.json"
    baseline = load(path, {"default": {}})
    baseline["default"][name] = {"baseline": version, "port-version": revision}
    save(path, baseline)
    return f"{name} {version}"


def add_ports(ports: Path, registry: Path) -> str:
    """Returns the baseline. A refusal leaves the registry's files and history as they were."""
    manifests = sorted(ports.glob("*/vcpkg.json"))
    if not manifests:
        raise Refusal(f"{ports} has no ports; write them with packaging/make_recipes.py")
    if not registry.exists():
        git(Path.cwd(), "init", "--quiet", "--initial-branch=main", registry)
    with tempfile.TemporaryDirectory() as temporary:
        clone = Path(temporary)
        git(clone, "clone", "--quiet", registry.resolve(), ".")
        added = [add_port(manifest.parent, clone) for manifest in manifests]
        git(clone, "add", "--all", "--force")
        if git(clone, "status", "--porcelain"):
            git(clone, "-c", "user.name=varve", "-c", "user.email=", "commit", "--quiet",
                "--message", f"Add {', '.join(added)}")
            git(registry, "pull", "--quiet", "--ff-only", clone, "HEAD")
    return git(registry, "rev-parse", "HEAD")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ports", type=Path, metavar="PORTS", help="a folder of ports")
    parser.add_argument("registry", type=Path, metavar="REGISTRY", help="a clone of the registry")
    options = parser.parse_args()
    try:
        print(add_ports(options.ports, options.registry))
    except (Refusal, OSError) as problem:
        sys.exit(f"{parser.prog}: {problem}")


if __name__ == "__main__":
    main()
