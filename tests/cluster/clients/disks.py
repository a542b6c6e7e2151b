"""Small file systems for the nodes, in a mount namespace of the test's own."""

import contextlib
import errno
import os
import subprocess
import sys

MARK = "TEST_OWNS_MOUNTS"


def enter_mount_namespace():
    """Runs this program again in a new namespace. Returns whether it is in one."""
    if os.environ.get(MARK):
        return True
    unshare = ["unshare", "--mount"] + ([] if os.geteuid() == 0 else ["--map-root-user"])
    if subprocess.run([*unshare, "mount", "-t", "tmpfs", "probe", "/mnt"]).returncode != 0:
        return False
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], {**os.environ, MARK: "1"})


def mount(node):
    node.directory.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256m", "node", node.directory], check=True)


def unmount(node):
    subprocess.run(["umount", "--lazy", node.directory], check=True)


@contextlib.contextmanager
def full(node):
    """Yields a function that takes all free space, also what the node has freed meanwhile."""
    filler = os.open(node.directory, os.O_TMPFILE | os.O_WRONLY)

    def fill():
        for step in (16 << 20, 256 << 10, 4096):
            try:
                while True:
                    os.posix_fallocate(filler, os.fstat(filler).st_size, step)
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    try:
        yield fill
    finally:
        os.close(filler)
