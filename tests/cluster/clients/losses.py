"""Faults that take durable data from a node, at the worst moment, and the restore of all nodes."""

import shutil
import time

from common import make_producer
from varve_cluster import free_address, varve
from varve_server import TIMEOUT

HEADER_BYTES = 4096


def replica_folders(node):
    return [one.parent for one in sorted(node.directory.glob("*/REPLICA"))]


def back_up(node):
    shutil.copytree(node.directory, node.root / "copy")


def restore(node):
    node.wipe()
    shutil.copytree(node.root / "copy", node.directory, dirs_exist_ok=True)
    shutil.rmtree(node.root / "copy")


class Losses:
    """A part of Faults."""

    def lose(self, node, tamper):
        """The node and a lagging one could elect a leader without the newest records."""
        others = [one for one in self.cluster.nodes if one is not node]
        lagging, intact = self.chance.sample(others, 2)
        lagging.kill()
        self.workload.wait_for_progress()
        node.kill()
        intact.kill()
        tamper()
        for one in (node, lagging):
            one.launch()
        time.sleep(3)
        intact.launch()
        for one in (node, lagging, intact):
            assert one.wait_ready(), one.log()

    def truncate(self, node):
        def cut_last_segments():
            for folder in replica_folders(node):
                segments = sorted(folder.glob("0*.log"))
                if not segments:
                    continue
                content = segments[-1].read_bytes()
                used = len(content.rstrip(b"\0"))
                # The loss of only the last frame looks most like a torn write.
                first = self.chance.choice([HEADER_BYTES, max(HEADER_BYTES, used - 300)])
                end = self.chance.randrange(first, used + 1)
                size = self.chance.choice([end, len(content)])
                segments[-1].write_bytes(content[:end].ljust(size, b"\0"))

        self.lose(node, cut_last_segments)

    def lost_folder(self, node):
        def delete_folders():
            folders = replica_folders(node)
            for folder in self.chance.sample(folders, (len(folders) + 1) // 2):
                shutil.rmtree(folder)

        self.lose(node, delete_folders)

    def bad_manifest(self, node):
        def flip_bits():
            for folder in replica_folders(node):
                content = bytearray((folder / "MANIFEST").read_bytes())
                content[self.chance.randrange(16, 64)] ^= 4
                (folder / "MANIFEST").write_bytes(content)
                (folder / "MANIFEST.2").unlink()  # it would stand in

        self.lose(node, flip_bits)

    def old_copy(self, node):
        """Every log moves on after the copy, and the other members hear of that."""
        node.stop()
        back_up(node)
        node.start()
        self.cluster.wait_healthy()
        varve("topic", "create", f"later-{self.chance.getrandbits(32)}", "-b", node.address)
        self.workload.wait_for_progress()
        time.sleep(3)
        self.lose(node, lambda: restore(node))

    def restore_all(self, _):
        """What is undone happens at other ports, where the workload does not see it."""
        nodes = self.cluster.nodes
        for node in nodes:
            node.kill()
        addresses = [node.addresses for node in nodes]
        for node in nodes:
            back_up(node)
            node.addresses = {"kafka": free_address()}
        self.cluster.start()
        self.cluster.wait_healthy()
        producer = make_producer(self.cluster.bootstrap, enable_idempotence=True)
        for index in range(30):
            producer.produce("source", b"undone", partition=index % 3)
        assert producer.flush(TIMEOUT) == 0
        undone = self.epochs()
        for node, address in zip(nodes, addresses):
            node.kill()
            node.addresses = address
        for node in nodes:
            restore(node)
        time.sleep(3)  # epochs follow the clock by seconds, and there were a few elections
        self.cluster.start()
        self.cluster.wait_healthy()
        assert not any(node.events("replica_damaged") for node in nodes)
        assert all(epoch > undone[name] for name, epoch in self.epochs().items()), undone

    def epochs(self):
        return {(row["topic"], row["partition"]): row["epoch"] for row in self.cluster.partitions()
                if not row["topic"].startswith("later-")}
