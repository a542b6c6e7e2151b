"""Fills a real file system."""

import contextlib
import os
import shutil
import subprocess

MIB = 1 << 20


def fill(volume, left_bytes=0):
    with (volume / "other").open("ab", buffering=0) as other, contextlib.suppress(OSError):
        most = shutil.disk_usage(volume).free - max(left_bytes, MIB)
        if most > 0:
            os.posix_fallocate(other.fileno(), other.tell(), most)
        while left_bytes == 0:
            other.write(bytes(4096))


def fill_with_files(volume):
    """Until no file can be created either."""
    for _ in range(3):
        fill(volume)
        subprocess.run(["sync", "--file-system", volume], check=True)
    with contextlib.suppress(OSError):
        for number in range(200):
            (volume / f"small{number}").write_text("x")
