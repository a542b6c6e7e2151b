"""The files of the released commits, from git."""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SKIPPED = 77


def commits():
    return re.findall(r"^\w+", Path(__file__).with_name("releases.txt").read_text(), re.M)


def unpack(commit, folder, into):
    """Writes one folder of the commit to into/COMMIT and returns that path."""
    try:
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", commit, folder])
    except (OSError, subprocess.CalledProcessError):
        print(f"skipped: this needs a git clone with commit {commit}; run git fetch --unshallow")
        sys.exit(SKIPPED)
    root = Path(into) / commit
    root.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", root], input=archive, check=True)
    return root
