"""Enters the commands of docs/log/backup.md. Usage: repair_queue.py QUEUE VARVE"""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs/log/backup.md"


def enter(line: str, folder: str, path: str) -> None:
    """Runs a command, and checks what its comment says about the exit code and the last line."""
    done = subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=folder, text=True,
                          capture_output=True, env=os.environ | {"PATH": path}, check=False)
    status = re.search(r"# exits with (\d+)", line)
    assert done.returncode == (int(status[1]) if status else 0), done
    if printed := re.search(r'# prints "?([^"]+)', line):
        assert done.stdout.splitlines()[-1] == printed[1], done


def main() -> None:
    queue, varve = (Path(name).resolve() for name in sys.argv[1:])
    blocks = re.findall(r"^```sh\n(.*?)^```$", PAGE.read_text(encoding="utf-8"), re.S | re.M)
    commands = "".join(blocks)
    assert all(f"varve {step} " in commands for step in ("backup", "verify", "restore", "salvage"))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "queue").symlink_to(queue)
        for line in commands.splitlines():
            enter(line, folder, f"{varve.parent}{os.pathsep}{os.environ['PATH']}")


if __name__ == "__main__":
    main()
