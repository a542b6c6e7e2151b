"""A broker with default settings on a real ext4 and XFS that is full, time after time."""

import os
import shutil
import subprocess
import unittest

import disks
from common import create_topic, make_consumer, make_producer, read_all, send, values_of
from confluent_kafka import KafkaError, TopicPartition
from varve_server import Server, wait_until

FREE_BYTES = 48 << 20
BATCH = [b"x" * 100_000] * 10


class FullVolume(unittest.TestCase):
    owns_mounts = False

    def test_ext4(self):
        self.fill_and_trim("100M", "mkfs.ext4 -q -F -b 4096")

    def test_xfs(self):
        self.fill_and_trim("300M", "mkfs.xfs -q")

    def mount(self, server, size, mkfs):
        script = (f"PATH=$PATH:/sbin && mkdir mount && truncate -s {size} image && {mkfs} image"
                  " && mount -o loop image mount")
        if not self.owns_mounts or subprocess.run(script, shell=True, cwd=server.root).returncode:
            self.skipTest(f"this needs root, a loop device and {mkfs}")
        volume = server.root / "mount"
        self.addCleanup(subprocess.run, ["umount", "--lazy", volume], check=True)
        self.addCleanup(lambda: server.process and server.kill())
        with (volume / "ballast").open("wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(volume).free - FREE_BYTES)
        server.directory = volume / "data"

    def fill_and_trim(self, size, mkfs):
        server = Server()
        self.addCleanup(server.close)
        self.mount(server, size, mkfs)
        address = server.start().address
        create_topic(address, "orders")
        reserve = server.directory / "_reserve/space"
        for restarts in False, True, True:
            stored = self.produce_until_full(address)
            with disks.full(server) as fill:
                fill()
                wait_until(lambda: reserve.stat().st_size == 1 << 20, "a part of the reserve")
                fill()  # a program that goes on writing takes that too
                if restarts:
                    server.kill()
                    server.start()
                self.assertEqual(values_of(read_all(address, "orders")).count(BATCH[0]), stored)
                consumer = make_consumer(address)
                consumer.commit(offsets=[TopicPartition("orders", 0, 1)], asynchronous=False)
                consumer.close()
                subprocess.run([os.environ["VARVE"], "topic", "trim", "orders", "--before", "end",
                                "--broker", address], check=True, stdout=subprocess.DEVNULL)
                producer = make_producer(address, retries=0)
                wait_until(lambda: not send(producer, "orders", [b"again"]), "disk space")
        server.stop()

    def produce_until_full(self, address):
        """Returns how many records were stored."""
        producer = make_producer(address, retries=0)
        stored, errors = 0, []
        while not errors:
            errors = send(producer, "orders", BATCH)
            stored += len(BATCH) - len(errors)
        self.assertEqual({error.code() for error in errors}, {KafkaError.KAFKA_STORAGE_ERROR})
        self.assertGreater(stored * len(BATCH[0]), FREE_BYTES / 4)
        return stored


if __name__ == "__main__":
    FullVolume.owns_mounts = os.geteuid() == 0 and disks.enter_mount_namespace()
    unittest.main()
