"""The store contract, the commands and a tiered broker, against real servers."""

import contextlib
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from servers import Azurite, FaultProxy, Minio, Moto, use_environment
from varve_cluster import Cluster, varve
from varve_server import Server, wait_until

TESTS = Path(__file__).resolve().parents[2]
LOCAL_BYTES = 1 << 20


def run(*command, stdin=b"", exit_code=0, **variables):
    done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, timeout=900,
                          env={**os.environ, **variables}, check=False)
    assert done.returncode == exit_code, (command, done.stdout[-3000:], done.stderr[-3000:])
    return done.stdout if exit_code == 0 else done.stderr.decode()


def contract(url, objects):
    run(Path(os.environ["VARVE_BUILD"]) / "tests/varve_tier_tests", "[.server]",
        VARVE_TEST_STORE=url, VARVE_TEST_OBJECTS=str(objects))


def kcat(server, *arguments, stdin=b""):
    return run("kcat", "-b", server.address, "-t", "events", "-p", 0, "-q", *arguments, stdin=stdin)


def produce(server, lines):
    kcat(server, "-P", "-X", "batch.size=60000", stdin=b"".join(lines))


def metric(server, name):
    lines = (server.root / "tier.prom").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"varve_tier_{name} "))


def local_bytes(server):
    with contextlib.suppress(FileNotFoundError):
        return sum(file.stat().st_size for file in server.directory.glob("events-0.*/0*.log"))
    return sys.maxsize


def socket_bytes_max():
    """The most that the kernel holds for a connection whose receiver is paused."""
    return sum(int(Path("/proc/sys/net/ipv4", name).read_text().split()[-1])
               for name in ("tcp_rmem", "tcp_wmem"))


def topic(node, command, *flags):
    varve("topic", command, "events", *flags, "-b", node.address)


def trim_disks(*nodes):
    topic(nodes[0], "alter", "--config", "local.retention.bytes=1")
    wait_until(lambda: max(map(local_bytes, nodes)) < LOCAL_BYTES // 2, "the uploads")


def move_to(cluster, *nodes):
    ids = ",".join(str(cluster.id_of(node)) for node in nodes)
    varve("partition", "reassign", nodes[0].listen, "events", 0, "--to", ids)
    wait_until(lambda: len(cluster.partitions("--topic", "events")[0]["replicas"]) == len(nodes),
               "the move")


class WithService:
    @classmethod
    def setUpClass(cls):
        cls.service = cls.make_service()
        cls.addClassCleanup(cls.service.close)

    def setUp(self):
        use_environment(self.service.variables(self.service.port))
        self.url = f"{self.service.url}/{self._testMethodName}"

    def behind_proxy(self, share):
        proxy = FaultProxy(self.service.port, share)
        self.addCleanup(proxy.close)
        use_environment(self.service.variables(proxy.port))
        return proxy

    def broker(self, url):
        server = Server({"tier.interval": "100ms", "tier.attempts": 2, "tier.deletion_delay": "0",
                         "topics.defaults.remote.storage.enable": "true",
                         "topics.defaults.local.retention.bytes": LOCAL_BYTES,
                         "topics.defaults.segment.bytes": LOCAL_BYTES // 4}, ["--tier", url])
        server.settings["tier.metrics_file"] = server.root / "tier.prom"
        self.addCleanup(server.close)
        return server


class AnyService(WithService):
    def test_contract(self):
        contract(self.url + "/ä b+c=d", 1005)

    def test_contract_with_faults(self):
        proxy = self.behind_proxy(0.3)
        contract(self.url, 60)
        self.assertEqual(proxy.injected, set(FaultProxy.FAULTS))

    def test_commands(self):
        run(sys.executable, TESTS / "tier/test_commands.py", VARVE_TEST_STORE=self.url)

    def test_wrong_key_or_bucket_stops_the_first_start(self):
        with self.assertRaisesRegex(RuntimeError, "the bucket does not exist"):
            self.broker(self.service.url + "-typo").start()
        os.environ.update(self.service.wrong_key)
        with self.assertRaisesRegex(RuntimeError, "check the credentials") as refusal:
            self.broker(self.url).start()
        for secret in self.service.wrong_key.values():
            self.assertNotIn(secret, str(refusal.exception))

    def test_kcat_reads_history_and_a_rebuilt_broker(self):
        proxy = self.behind_proxy(0)
        server = self.broker(self.url).start()
        generator = random.Random(1)
        lines = [generator.randbytes(generator.randrange(1, 2000)).replace(b"\n", b"") + b".\n"
                 for _ in range(12 * LOCAL_BYTES // 1000)]
        self.assertGreater(sum(map(len, lines)), 10 * LOCAL_BYTES)
        third = len(lines) // 3
        produce(server, lines[:third])
        server.kill()
        server.start()

        proxy.down = True
        produce(server, lines[third:2 * third])
        wait_until(lambda: metric(server, "failing") and
                   metric(server, "pending_bytes") > 3 * LOCAL_BYTES, "the outage in the metrics")
        self.assertGreater(local_bytes(server), 3 * LOCAL_BYTES)
        proxy.down, proxy.share = False, 0.1
        produce(server, lines[2 * third:])
        wait_until(lambda: local_bytes(server) < 2 * LOCAL_BYTES and
                   not metric(server, "pending_bytes"), "the uploads")
        self.assertTrue(kcat(server, "-C", "-o", "beginning", "-e") == b"".join(lines))

        proxy.share = 0
        time = kcat(server, "-C", "-o", third, "-c", 1, "-f", "%T").decode()
        self.assertEqual(int(kcat(server, "-C", "-o", f"s@{time}", "-c", 1, "-f", "%o")), third)

        server.kill()
        shutil.rmtree(server.directory)
        with self.assertRaisesRegex(RuntimeError, "--tier-restore"):
            server.start()
        server.arguments.append("--tier-restore")
        server.start()
        produce(server, [b"after\n"])
        history = kcat(server, "-C", "-o", "beginning", "-e")
        count = history.count(b"\n") - 1
        self.assertGreater(len(history), 10 * LOCAL_BYTES)
        self.assertTrue(history == b"".join(lines[:count]) + b"after\n")


class S3(AnyService, unittest.TestCase):
    make_service = Minio

    def test_gs_urls_use_the_s3_api(self):
        contract("gs://bucket/gs", 10)

    def test_a_broker_starts_while_its_store_is_silent(self):
        server = self.broker(self.url).start()
        produce(server, [b"local\n"])
        server.kill()
        with socket.create_server(("127.0.0.1", 0)) as silent:
            use_environment(self.service.variables(silent.getsockname()[1]))
            server.settings["tier.stall_timeout"] = "1h"
            server.start()
            self.assertTrue(server.events("tier_unreachable"))
            self.assertEqual(kcat(server, "-C", "-o", "beginning", "-e"), b"local\n")

    def cluster_with(self, lines, tiered=True):
        """Returns a cluster, the partition's leader and its two followers."""
        cluster = self.enterContext(Cluster(3, {
            "tier.url": self.url, "tier.interval": "100ms", "tier.deletion_delay": "0",
            "topics.defaults.remote.storage.enable": json.dumps(tiered),
            "topics.defaults.segment.bytes": LOCAL_BYTES // 4}))
        topic(cluster.nodes[0], "create", "--partitions", 1)
        replicas = cluster.partitions("--topic", "events")[0]["replicas"]
        first, second, late = sorted(cluster.nodes, key=lambda n: replicas.index(cluster.id_of(n)))
        produce(first, lines)
        wait_until(lambda: any(f"[0, {len(lines)})" in varve("info", folder, check=False).stdout
                               for folder in late.directory.glob("events-0.*")), "the third copy")
        return cluster, first, second, late

    def archive_of(self, node):
        return f"{self.url}/partitions/{next(node.directory.glob('events-0.*')).name}"

    def restore_after_a_trim(self, lines, missed, before, moves=False):
        """Returns the leader, and a follower that has all of `lines` and none of `missed`."""
        def restore(node):
            shutil.rmtree(node.directory)
            (node.root / "backup").rename(node.directory)

        cluster, first, second, late = self.cluster_with(lines)
        late.stop()
        produce(first, missed)
        trim_disks(first, second)
        if moves:
            move_to(cluster, first, second)
        cluster.restart(lambda node: shutil.copytree(node.directory, node.root / "backup"))
        topic(first, "trim", "--before", before)
        archive = self.archive_of(first)
        wait_until(lambda: "0" * 20 not in varve("archive", "list", archive, "--json").stdout,
                   "the deletion in the store")
        cluster.restart(restore)
        warning = wait_until(lambda: first.events("tier_unclaimed"), "the warning")[-1]
        varve("archive", "claim", warning["store"], warning["claim_id"])
        return first, late

    def check_kept_copy(self, copy, lines, *flags):
        # It may not have learned of the last commits.
        kept = varve("read", copy, "--uncommitted", *flags).stdout.encode()
        self.assertTrue(kept == b"".join(lines))

    def test_restored_records_of_a_lagging_follower_are_kept(self):
        lines = [b"%0999d\n" % number for number in range(2000)]
        _, late = self.restore_after_a_trim(lines, missed=lines, before=3000)
        (event,) = wait_until(lambda: late.events("replica_kept"), "the kept copy")
        self.assertIn("[0, 2000)", event["reason"])
        self.check_kept_copy(late.directory / event["copy"], lines)

    def test_restored_records_of_a_moved_replica_are_kept(self):
        lines = [b"%0999d\n" % number for number in range(2000)]
        _, late = self.restore_after_a_trim(lines, missed=lines, before=3000, moves=True)
        (event,) = wait_until(lambda: late.events("replica_kept"), "the kept copy")
        self.assertIn("the archive lacks", event["reason"])
        self.check_kept_copy(late.directory / event["copy"], lines)

    def test_a_paused_follower_is_kept_if_an_object_is_lost(self):
        self.lose_an_object_during_a_pause(tiered_before=True)

    def test_a_follower_that_missed_the_start_of_tiering_is_kept(self):
        self.lose_an_object_during_a_pause(tiered_before=False)

    def lose_an_object_during_a_pause(self, tiered_before):
        lines = [b"%0999d\n" % number for number in range(2000)]
        cluster, first, second, late = self.cluster_with(lines, tiered_before)
        late.process.send_signal(signal.SIGSTOP)
        try:
            produce(first, lines * (socket_bytes_max() // sum(map(len, lines)) + 2))
            if not tiered_before:
                topic(first, "alter", "--config", "remote.storage.enable=true")
            trim_disks(first, second)
            archive = self.archive_of(first)
            objects = json.loads(varve("archive", "list", archive, "--json").stdout)["segments"]
            # The follower has not released this one, so its retention keeps the records.
            lost = next(one for one in objects if one["offsets"]["end"] >= len(lines))
            path = f"{archive.removeprefix('s3://')}/{lost['key']}"
            self.assertTrue(self.service.request("DELETE", path))
            for node in (first, second):
                node.kill()  # so that no leader has the missed records in memory
            cluster.start()
        finally:
            late.process.send_signal(signal.SIGCONT)
        (event,) = wait_until(lambda: late.events("replica_kept"), "the kept copy")
        begin = lost["offsets"]["begin"]
        self.assertIn(f"[{begin}, ", event["reason"])
        self.check_kept_copy(late.directory / event["copy"], lines[begin:],
                             "--from", begin, "--until", len(lines))

    def test_restored_records_of_a_follower_can_be_saved(self):
        lines = [b"%0999d\n" % number for number in range(2000)]
        first, late = self.restore_after_a_trim(lines, [b"so that it is not elected\n"], 1000)
        (event,) = wait_until(lambda: late.events("replica_kept"), "the kept copy")
        self.assertIn("[0, 1000)", event["reason"])
        saved = varve("read", late.directory / event["copy"], "--until", 1000).stdout.encode()
        self.assertTrue(saved + kcat(first, "-C", "-o", "beginning", "-c", 1000) == b"".join(lines))

    def test_other_users_can_read_the_metrics_file(self):
        self.addCleanup(os.umask, os.umask(0o027))
        server = self.broker(self.url).start()
        self.assertEqual((server.root / "tier.prom").stat().st_mode & 0o777, 0o644)


class Aws(WithService, unittest.TestCase):
    make_service = Moto

    def check_round_trip(self, server):
        lines = [b"%0999d\n" % number for number in range(3000)]
        produce(server.start(), lines)
        wait_until(lambda: local_bytes(server) < 2 * LOCAL_BYTES, "the uploads")
        self.assertTrue(kcat(server, "-C", "-o", "beginning", "-e") == b"".join(lines))
        self.assertEqual(server.events("tier_failed"), [])

    def test_contract(self):
        contract(self.url + "/ä b+c=d", 10)

    def test_a_wrong_signature_is_refused(self):
        self.check_wrong_signature()

    def check_wrong_signature(self):
        os.environ["AWS_SECRET_ACCESS_KEY"] = "a-wrong-secret"
        with self.assertRaisesRegex(RuntimeError, "SignatureDoesNotMatch") as refusal:
            self.broker(self.url).start()
        self.assertNotIn("mode of the files", str(refusal.exception))

    def test_uploads_name_their_kms_key(self):
        server = self.broker(self.url)
        server.settings["tier.kms_key_id"] = "alias/logs"
        self.check_round_trip(server)
        stored = self.service.client("s3").get_object(Bucket="bucket",
                                                      Key=f"{self._testMethodName}/broker")
        stored["Body"].close()
        self.assertEqual((stored["ServerSideEncryption"], stored["SSEKMSKeyId"]),
                         ("aws:kms", "alias/logs"))

    def test_web_identity(self):
        server = self.broker(self.url)
        (server.root / "token").write_text("a.web.token\n")
        use_environment({"AWS_ENDPOINT_URL": os.environ["AWS_ENDPOINT_URL"],
                         "AWS_WEB_IDENTITY_TOKEN_FILE": str(server.root / "token"),
                         "AWS_ROLE_ARN": self.service.role})
        # AssumeRoleWithWebIdentity has no signature, and moto fails when it looks for one. So the
        # checks begin with the second request, the first to S3.
        self.service.check_signatures(after_requests=1)
        self.check_round_trip(server)
        use_environment(self.service.variables(self.service.port))
        self.check_wrong_signature()


class Azure(AnyService, unittest.TestCase):
    make_service = Azurite

    def test_sas(self):
        del os.environ["AZURE_STORAGE_KEY"]
        os.environ["AZURE_STORAGE_SAS_TOKEN"] = "?" + Azurite.sas()
        contract(self.url, 10)


if __name__ == "__main__":
    unittest.main(verbosity=2)
