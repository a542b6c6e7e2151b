"""The command frees a real file system that is full, and needs no room for a copy."""

import itertools
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import disks
from full_volume import MIB, fill, fill_with_files

RECORDS = 10_000  # 10 MB in one segment
LINES = "".join(f"{number:01000}\n" for number in range(RECORDS))
MOUNTS = {
    "tmpfs": "mount -t tmpfs -o size=64m tmpfs mount",
    "ext4": "mkfs.ext4 -q -b 4096 -m 0 image && mount -o loop image mount",
    "ext4 with data=journal": "mkfs.ext4 -q -m 0 image && mount -o loop,data=journal image mount",
    "XFS": "mkfs.xfs -q image && mount -o loop image mount",
}


def varve(*words, text=None):
    done = subprocess.run([os.environ["VARVE"], *map(str, words)], input=text, text=True,
                          capture_output=True)
    assert done.returncode == 0, done.stderr
    return done


def used_bytes(log):
    return sum(file.stat().st_blocks * 512 for file in log.glob("*.log"))


def stored_bytes(log):
    return sum(file.stat().st_size for file in log.glob("*.log"))


class FullVolume(unittest.TestCase):
    owns_mounts = False

    def on_each_volume(self, test):
        for name, mount in MOUNTS.items():
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                script = f"PATH=$PATH:/sbin && mkdir mount && truncate -s 300M image && {mount}"
                if not self.owns_mounts or subprocess.call(script, shell=True, cwd=folder):
                    self.skipTest(f"this needs root, a loop device and {name}")
                volume = Path(folder) / "mount"
                try:
                    test(volume, volume / "log")
                finally:
                    subprocess.run(["umount", "--lazy", volume], check=True)

    def assert_has(self, log, begin, end):
        self.assertTrue(varve("read", log).stdout == LINES[begin * 1001:end * 1001])
        varve("verify", log)

    def test_truncate(self):
        def test(volume, log):
            varve("append", log, text=LINES)
            fill(volume)
            self.assertNotIn("warning", varve("truncate", log, "--from", 7001).stderr)
            self.assert_has(log, 0, 7001)
            self.assertLess(stored_bytes(log), 7 * MIB)
        self.on_each_volume(test)

    def test_trim(self):
        def test(volume, log):
            varve("append", log, text=LINES)
            fill(volume)
            self.assertIn("may still be", varve("trim", log, "--before", 3000).stderr)
            self.assert_has(log, 3000, RECORDS)
            (volume / "other").unlink()
            self.assertNotIn("warning", varve("trim", log, "--before", 3000).stderr)
            self.assertLess(stored_bytes(log), 7 * MIB)
            fill(volume)
            self.assertNotIn("warning", varve("trim", log, "--before", RECORDS).stderr)
            self.assertEqual(stored_bytes(log), 0)
        self.on_each_volume(test)

    def test_trim_inside_a_segment(self):
        def test(volume, log):
            varve("append", log, text=LINES)
            fill_with_files(volume)
            varve("trim", log, "--keep-bytes", "7MiB")
            self.assertTrue(7 * MIB <= used_bytes(log) < 7.2 * MIB, used_bytes(log))
            fill(volume)
            varve("trim", log, "--before", 5500)
            self.assertLess(used_bytes(log), 4.6 * MIB)
            fill(volume)
            self.assert_has(log, 5500, RECORDS)
            varve("trim", log, "--before", -10)
            self.assertLess(used_bytes(log), MIB)
            self.assert_has(log, RECORDS - 10, RECORDS)
            varve("append", log, text=LINES[:1001 * 1000])
        self.on_each_volume(test)

    def test_trim_leaves_a_linked_file_alone(self):
        def test(volume, log):
            varve("append", log, text=LINES)
            link = volume / "link"
            link.hardlink_to(next(log.glob("*.log")))
            before = link.read_bytes()[:9 * MIB]
            fill(volume)
            self.assertIn("a backup links it", varve("trim", log, "--before", 3000).stderr)
            self.assertTrue(link.read_bytes()[:9 * MIB] == before)
            link.unlink()
            varve("trim", log, "--before", 3000)
            self.assertLess(used_bytes(log), 7 * MIB)
        self.on_each_volume(test)

    def test_truncate_by_count(self):
        def test(volume, log):
            varve("append", log, text=LINES)
            fill_with_files(volume)
            plan = varve("truncate", log, "--from", -10).stderr
            self.assertIn(f"repeat it with --from {RECORDS - 10}", plan)
            self.assert_has(log, 0, RECORDS - 10)
        self.on_each_volume(test)

    def test_missing_file(self):
        commands = [("trim", "--before", 3000), ("truncate", "--from", 7001), ("salvage",)]
        for name, (command, *flags) in itertools.product(["MANIFEST.2", "LOCK"], commands):
            def test(volume, log):
                varve("append", log, "--segment-bytes", "4MiB", text=LINES)
                (log / name).unlink()
                fill_with_files(volume)
                varve(command, log, *flags)
                self.assertTrue((log / name).exists())
                self.assert_has(log, 3000 if command == "trim" else 0,
                                7001 if command == "truncate" else RECORDS)
            with self.subTest(missing=name, command=command):
                self.on_each_volume(test)

    def test_restore_until(self):
        def test(volume, log):
            original, backup = volume.parent / "original", volume.parent / "backup"
            varve("append", original, text=LINES)
            varve("backup", original, backup)
            fill(volume, 14 * MIB)
            for end in 9001, RECORDS:
                varve("restore", backup, log, "--until", end)
                self.assert_has(log, 0, end)
                shutil.rmtree(log)
        self.on_each_volume(test)


if __name__ == "__main__":
    FullVolume.owns_mounts = os.geteuid() == 0 and disks.enter_mount_namespace()
    unittest.main()
