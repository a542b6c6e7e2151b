"""What the commands, the HTTP API and the metrics say about holds and backups."""

import json
import tempfile
import unittest
from pathlib import Path

from common import LISTENERS, GatewayTest
from varve_cluster import varve
from varve_server import Server, wait_until


class Holds(GatewayTest):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(Server(
            {**LISTENERS, "tier.url": (self.root / "store").as_uri(), "tier.interval": "20ms"}))
        self.call("POST", "/v1/topics", status=201, body={"name": "ledger", "config": {
            "segment.bytes": 16384, "remote.storage.enable": True, "local.retention.bytes": 30000}})
        for number in range(80):
            self.produce("ledger", [f"{number:01000}"])
        first = next(self.server.directory.glob("ledger-0.*")) / f"{0:020}.log"
        wait_until(lambda: not first.exists(), "local deletion")

    def test_all_tools_list_the_holds(self):
        def over_http():
            return {one["kind"]: one["topic"] for one in self.call("GET", "/v1/disk")["holds"]}

        expected = {"retention": "ledger", "archived": "ledger"}
        wait_until(lambda: over_http() == expected, "the uploads")
        listed = json.loads(varve("disk", "-b", self.server.address, "--json").stdout)
        self.assertEqual({one["kind"]: one["topic"] for one in listed["holds"]}, expected)
        self.assertRegex(varve("disk", "-b", self.server.address).stdout, r"archived +ledger +\d+")
        self.assertRegex(self.call("GET", "/metrics").decode(),
                         r'varve_hold_bytes{kind="archived"} \d{5}')
        missing = varve("disk", "-b", self.server.address, "--node", 7, check=False)
        self.assertIn("node 7 is not among", missing.stderr)

    def test_backup_verify_and_restore_say_what_is_left_out(self):
        for name, flags in [("part", ["--exclude-archived"]), ("whole", [])]:
            backup = self.root / name
            for result in [varve("backup", "-b", self.server.address, backup, *flags),
                           varve("verify", backup), varve("restore", backup, f"{backup}-data")]:
                self.assertEqual("the archived offsets [0, " in result.stdout, bool(flags))
                self.assertEqual("--exclude-archived" in result.stderr, bool(flags))

    def test_the_backup_of_a_stopped_broker_fails_if_it_lacks_archived_records(self):
        self.server.stop()
        failed = varve("backup", self.server.directory, self.root / "failed", check=False)
        self.assertEqual(failed.returncode, 3)
        self.assertIn("is not a complete backup", failed.stderr)
        varve("backup", self.server.directory, self.root / "part", "--exclude-archived")


if __name__ == "__main__":
    unittest.main()
