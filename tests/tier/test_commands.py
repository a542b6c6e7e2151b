"""varve archive, as people run it. tests/integration/tier runs this against servers too."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

LINES = "".join(f"record {number} {'x' * 200}\n" for number in range(600))


def varve(*arguments, exit_code=0, stdin=""):
    done = subprocess.run([os.environ["VARVE"], *map(str, arguments)], input=stdin, text=True,
                          capture_output=True, timeout=300, check=False)
    assert done.returncode == exit_code, (arguments, done.returncode, done.stderr)
    return done.stdout if exit_code == 0 else done.stdout + done.stderr


class Commands(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.log = self.root / "log"
        server = os.environ.get("VARVE_TEST_STORE")
        self.url = f"{server}/{self.root.name}" if server else f"file://{self.root}/archive"
        varve("append", self.log, "--segment-bytes", "16k", stdin=LINES)

    def push(self, *flags):
        return json.loads(varve("archive", "push", self.log, self.url, "--json", *flags))

    def test_round_trip(self):
        first = self.push()
        self.assertLess(0, first["archive"]["end"])
        self.assertIn("--roll uploads", varve("archive", "push", self.log, self.url))
        self.assertEqual(self.push("--roll")["uploaded"],
                         {"begin": first["archive"]["end"], "end": 600})
        listed = json.loads(varve("archive", "list", self.url, "--json"))
        self.assertEqual(len(listed["segments"]), first["segments"] + 1)
        self.assertIn("600 records", varve("archive", "verify", self.url))
        varve("archive", "restore", self.url, self.root / "copy")
        self.assertEqual(varve("read", self.root / "copy"), LINES)
        self.assertIn("intact", varve("verify", self.root / "copy"))
        varve("archive", "restore", self.url, self.root / "copy", exit_code=3)

    def test_keep_bytes_deletes_only_what_is_archived_and_unpinned(self):
        varve("pin", "set", self.log, "reader", "300")
        self.assertTrue(200 < self.push("--keep-bytes", "0")["local"]["begin"] <= 300)
        varve("pin", "remove", self.log, "reader")
        pushed = self.push("--keep-bytes", "0")
        self.assertEqual(pushed["local"]["begin"], pushed["archive"]["end"])
        self.assertLessEqual(len(list(self.log.glob("0*.log"))), 1)

    def test_a_push_pins_what_is_not_archived(self):
        self.push("--pin", "")
        self.assertEqual(varve("pin", "list", self.log), "")
        end = self.push()["archive"]["end"]
        pin = json.loads(varve("pin", "list", self.log, "--json"))
        self.assertEqual((pin["name"], pin["offset"]), ("varve.archive", end))

    def test_another_log_is_refused(self):
        self.push()
        varve("append", self.root / "other", stdin="x\n")
        self.assertIn("not the archive of this log",
                      varve("archive", "push", self.root / "other", self.url, exit_code=2))

    @unittest.skipIf("VARVE_TEST_STORE" in os.environ, "needs the files of the store")
    def test_damage_and_wrong_urls(self):
        self.push()
        self.assertIn(f"archives at {self.url}", varve("archive", "list", self.root, exit_code=3))
        varve("archive", "verify", self.root / "typo", exit_code=3)
        self.assertFalse((self.root / "typo").exists())
        lost = json.loads(varve("archive", "list", self.url, "--json"))["segments"][1]
        (self.root / "archive" / lost["key"]).unlink()
        offsets = "[{begin}, {end})".format(**lost["offsets"])
        self.assertIn(offsets, varve("archive", "verify", self.url, exit_code=4))
        self.assertIn(offsets, varve("archive", "restore", self.url, self.root / "a", exit_code=4))
        varve("archive", "restore", self.url, self.root / "a", "--from", lost["offsets"]["end"])

    @unittest.skipIf("VARVE_TEST_STORE" in os.environ, "needs the files of the store")
    def test_an_abandoned_history_is_listed_restored_and_pruned(self):
        self.push("--roll")
        before = json.loads(varve("archive", "list", self.url, "--json"))
        fork = before["segments"][1]["offsets"]["end"]
        folder = self.root / "archive" / "history_00000001000000aa"
        folder.mkdir()
        (folder / f"fork_{0:016x}_{fork:020}").touch()
        self.assertIn("00000001000000aa is pending", varve("archive", "list", self.url))
        listed = json.loads(varve("archive", "list", self.url, "--json"))
        self.assertEqual([one["pending"] for one in listed["histories"]], [True, False])
        self.assertEqual(listed["offsets"], before["offsets"])
        (folder / f"start_{0:020}").touch()
        listed = json.loads(varve("archive", "list", self.url, "--json"))
        self.assertEqual((listed["history"], listed["offsets"]["end"]), ("00000001000000aa", fork))
        self.assertIn(f"history {0:016x} has offsets [0, 600)", varve("archive", "list", self.url))
        varve("archive", "restore", self.url, self.root / "old", "--history", "0")
        self.assertEqual(varve("read", self.root / "old"), LINES)
        self.assertIn("no history", varve("archive", "list", self.url, "--history", 5, exit_code=2))
        self.assertIn("archive list",
                      varve("archive", "list", self.url, "--history", "x", exit_code=2))

        self.assertIn("add --yes", varve("archive", "prune", self.url))
        self.assertIn("600 records", varve("archive", "verify", self.url, "--history", "0"))
        pruned = json.loads(varve("archive", "prune", self.url, "--yes", "--json"))
        self.assertEqual(pruned["bytes"], before["bytes"] - listed["bytes"])
        self.assertEqual(len(list((self.root / "archive").glob("*.segment"))), 2)
        self.assertIn(f"{fork} records", varve("archive", "verify", self.url))


if __name__ == "__main__":
    unittest.main()
