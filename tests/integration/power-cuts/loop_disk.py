"""An ext4 or XFS image on a loop device, whose power can be cut."""

import contextlib
import fcntl
import os
import struct
import subprocess
from pathlib import Path

IOC_SHUTDOWN = 0x8004587D  # of both file systems
NO_LOG_FLUSH = 2
REUSED_SALT = b"\x01RE"
SYNCED, UNSYNCED = b"s" * 4096, b"u" * 4096


@contextlib.contextmanager
def opened(path, flags):
    descriptor = os.open(path, flags)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


class LoopDisk:
    def __init__(self, directory, size="4G", fast_commit=False, xfs=False):
        self.image = directory / "image"
        self.path = directory / "mount"
        self.canary = self.path / "canary"
        self.is_mounted = False  # after a cut, XFS refuses to tell
        self.path.mkdir()
        self.image.touch()
        # With a long commit interval, names and sizes stay volatile until something syncs them.
        self.options = "loop" if xfs else "loop,commit=300,noinit_itable"
        if xfs:
            subprocess.run(["/sbin/mkfs.xfs", "-q", "-d", f"file,name={self.image},size={size}"],
                           check=True)
            return
        features = "fast_commit" if fast_commit else "^fast_commit"
        subprocess.run(["/sbin/mkfs.ext4", "-q", "-b", "4096", "-J", "size=16", "-O", features,
                        self.image, size], check=True)

    def mount(self):
        """Returns whether the canary has lost the write of the last cut, as it should."""
        subprocess.run(["mount", "-o", self.options, self.image, self.path], check=True)
        self.is_mounted = True
        dropped = self.canary.exists() and self.canary.read_bytes() == SYNCED
        with opened(self.canary, os.O_WRONLY | os.O_CREAT | os.O_SYNC) as canary:
            os.write(canary, SYNCED)
        return dropped

    def unmount(self):
        if self.is_mounted:
            subprocess.run(["umount", self.path], check=True)
            self.is_mounted = False

    def write_back_some(self, chance):
        """Syncs random segments: the kernel may write any file early."""
        for folder in sorted({one.parent for one in self.path.rglob("0*.log")}):
            if chance.random() < 0.3:
                with opened(max(folder.glob("0*.log")), os.O_RDONLY) as segment:
                    os.fdatasync(segment)

    def count_reused(self):
        """Returns how many logs end in a reused file."""
        count = 0
        for folder in {one.parent for one in self.path.rglob("0*.log")}:
            # The killed process may still be deleting one.
            newest = max(folder.glob("0*.log"))
            with contextlib.suppress(FileNotFoundError), newest.open("rb") as last:
                count += last.read(43)[40:] == REUSED_SALT
        return count

    def cut(self):
        """Stops all writing. What is not on the device is lost when it is unmounted."""
        with opened(self.canary, os.O_WRONLY) as canary:
            # On any other file system, the request would take down the machine's own disk.
            device = os.fstat(canary).st_dev
            backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}",
                           "loop/backing_file")
            if not backing.exists() or not self.image.samefile(backing.read_text().rstrip("\n")):
                raise RuntimeError(f"{self.path} is not a mount of {self.image}")
            os.write(canary, UNSYNCED)
            fcntl.ioctl(canary, IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
