"""Readers and backups keep their bytes while a broker reuses its files, across an upgrade.

Readers are upgraded before their writer, so the broker begins as $RELEASED.
"""

import os
import subprocess
import tarfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from common import create_topic, make_producer, read_all, send
from varve_server import Server, wait_until

NEW, RELEASED = os.environ["VARVE"], os.environ["RELEASED"]
SEGMENT_BYTES = 2 << 20


def value_at(offset):
    return b"%09d;" % offset * 1000


class ReusedFiles(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(closing(Server({"disk.reuse_segments": "true"})))
        self.server.command = RELEASED
        self.server.start()
        config = {"segment.bytes": str(SEGMENT_BYTES), "retention.bytes": str(3 * SEGMENT_BYTES)}
        create_topic(self.server.address, "t", 1, config)
        self.producer = make_producer(self.server.address, batch_size=50_000)
        self.end = 0
        self.produce(500)
        [self.log] = {one.parent for one in self.server.directory.glob("t*/0*.log")}

    def restart_as(self, command):
        self.server.stop()
        self.server.command = command
        self.server.start()

    def produce(self, count):
        values = [value_at(self.end + i) for i in range(count)]
        self.assertFalse(send(self.producer, "t", values, partition=0))
        self.end += count

    def segments(self):
        return sorted(self.log.glob("0*.log"))

    def produce_until_reused(self, after):
        """Until the segment `after` is gone, and the active one is a reused file."""
        def is_reused():
            self.produce(50)
            with self.segments()[-1].open("rb") as active:
                return not after.exists() and active.read(43)[40:] == b"\x01RE"

        wait_until(is_reused, "a reused file")

    def start(self, *command):
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.enterContext(process)
        self.addCleanup(process.kill)
        process.stdout.peek()  # it then waits for the pipe, within the first segment
        return process

    def read(self, directory):
        done = subprocess.run([NEW, "read", directory], capture_output=True, check=True)
        return done.stdout.splitlines()

    def check_values(self, values, count_min):
        first = int(values[0][:9])
        self.assertGreaterEqual(len(values), count_min)
        self.assertTrue(values == [value_at(first + i) for i in range(len(values))])

    def test_a_reader(self):
        reader = self.start(NEW, "read", self.log)
        self.produce_until_reused(self.segments()[-1])
        self.check_values(reader.stdout.read().splitlines(), 7)
        self.assertNotRegex(reader.stderr.read().decode(), "corrupt|checksum|could not be read")
        self.check_values(self.read(self.log), 400)

    def test_verify_beside_the_writer(self):
        def verify():
            return [subprocess.run([NEW, "verify", self.log], capture_output=True, text=True)
                    for _ in range(20)]

        self.produce_until_reused(self.segments()[-1])
        with ThreadPoolExecutor() as pool:
            runs = pool.submit(verify)
            while not runs.done():
                self.produce(1)
        self.assertEqual([one.stdout + one.stderr for one in runs.result() if one.returncode], [])

    def test_a_linked_backup(self):
        backup = self.server.root / "backup"
        subprocess.run([RELEASED, "backup", self.log, backup], capture_output=True, check=True)
        for segment in self.segments()[:-1]:  # as SnapshotOptions::share does
            (backup / segment.name).unlink()
            os.link(segment, backup / segment.name)
        self.assertEqual(self.segments()[0].stat().st_nlink, 2)
        self.restart_as(NEW)
        self.produce_until_reused(self.segments()[-1])
        self.check_values(self.read(backup), 500)

    def test_tar(self):
        self.restart_as(NEW)
        first = self.segments()[0]
        before = first.read_bytes()
        tar = self.start("tar", "-c", "-C", self.log, first.name)
        self.produce_until_reused(self.segments()[-1])
        with tarfile.open(fileobj=tar.stdout, mode="r|") as archive:
            self.assertTrue(archive.extractfile(archive.next()).read() == before)

    def test_the_last_release_refuses_the_directory_and_does_it_no_harm(self):
        self.restart_as(NEW)
        self.produce_until_reused(self.segments()[-1])
        self.server.stop()
        self.server.command = RELEASED
        self.server.launch()
        self.assertFalse(self.server.wait_ready())
        self.assertIn("unsupported format", self.server.log())
        self.server.command = NEW
        self.server.start()
        self.produce(10)
        messages = read_all(self.server.address, "t", 1)
        self.check_values([one.value() for one in messages], 400)
        self.assertEqual(messages[-1].value(), value_at(self.end - 1))


if __name__ == "__main__":
    unittest.main()
