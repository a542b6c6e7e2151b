"""What clients see of a full disk, a damaged partition and archived records."""

import os
import resource
import subprocess
import tempfile
import unittest

from common import Events, GatewayTest
from varve_server import wait_until


class Storage(GatewayTest):
    def test_a_full_disk(self):
        self.serve()
        self.produce("t", ["before"])
        self.server.limit_file_size(200_000)
        large = "x" * 500_000
        self.refused(503, "storage_error", "POST", "/v1/topics/t/records", {"value": large})
        [reply] = self.talk({"action": "write", "topic": "t", "message": large})
        self.assertEqual(reply["error"]["code"], "storage_error")
        self.server.limit_file_size(resource.RLIM_INFINITY)
        self.produce("t", ["after"])
        self.assertEqual(self.values("t"), ["before", "after"])

    def test_a_damaged_partition(self):
        self.serve()
        self.create("t", 2)
        self.produce("t", ["doomed"], 1)
        self.server.stop()
        [folder] = {path.parent for path in self.server.directory.rglob("*")
                    if path.is_file() and b"doomed" in path.read_bytes()}
        for path in folder.iterdir():
            path.write_bytes(b"\xa5" * path.stat().st_size)
        self.server.start()

        topic = self.call("GET", "/v1/topics/t")
        self.assertEqual(["error" in one for one in topic["partitions"]], [False, True])
        self.refused(503, "storage_error", "GET", "/v1/topics/t/partitions/1/records")
        response = self.open("GET", "/v1/topics/t/events", None, {"Last-Event-ID": "0:0,1:1"})
        events = Events(response)
        self.assertEqual((response.status, events.next()["retry"], events.last_id),
                         (200, True, "0:0,1:1"))
        [reply] = self.talk({"action": "read", "topic": "t"})
        self.assertEqual(reply["error"]["code"], "storage_error")
        self.call("GET", "/readyz")
        records = [{"key": str(n), "value": str(n)} for n in range(20)]
        self.refused(503, "storage_error", "POST", "/v1/topics/t/records", records)
        self.produce("t", ["online"])
        self.assertEqual(self.values("t"), ["online"])

    def test_a_partial_failure_says_what_is_stored(self):
        self.serve()
        self.create("t", 2)
        self.call("POST", "/v1/topics/t/records?partition=1", {"value": "first"})
        self.produce("t", ["first"])
        self.server.limit_file_size(200_000)
        records = [{"key": str(n), "value": str(n)} for n in range(20)]
        records[0]["value"] = "x" * 500_000
        placed = self.call("POST", "/v1/topics/t/records", records, status=503)["records"]
        [partition] = {at["partition"] for at in placed if at}
        self.assertEqual(self.values("t", "from=1", partition),
                         [record["value"] for record, at in zip(records, placed) if at])
        self.assertEqual(self.values("t", "from=1", 1 - partition), [])

    def serve_tiered(self):
        usage = subprocess.check_output([os.environ["VARVE"], "serve", "--help"])
        if b"--tier-restore" not in usage:
            self.skipTest("built without tiering")
        store = self.enterContext(tempfile.TemporaryDirectory())
        self.serve({"tier.url": store, "tier.interval": "20ms"})
        self.create("t", 1, {"remote.storage.enable": True, "local.retention.bytes": 1,
                             "segment.bytes": 16384})

    def test_a_time_range_reads_only_its_segments(self):
        self.serve_tiered()
        noon = 1_709_208_000_000
        for n in range(100):
            record = {"value": f"{n:<3000}", "timestamp": noon + 1000 * (1 if n in (50, 99) else n)}
            self.call("POST", "/v1/topics/t/records?ack=os", record)
        wait_until(lambda: self.call("GET", "/v1/topics/t")["size_bytes"] < 40_000, "archiving")
        self.assertGreater(self.call("GET", "/v1/topics/t")["archived_bytes"], 260_000)

        request = {"action": "read", "topic": "t", "start_ts": noon + 1000, "end_ts": noon + 3000,
                   "max": 1, "cursor": "0:0"}
        found = []
        while request["cursor"]:
            [reply] = self.talk(request)
            found += [one["offset"] for one in reply["messages"]]
            request["cursor"] = reply["cursor"]
        self.assertEqual(found, [1, 2, 50, 99])
        self.assertLess(self.call("GET", "/v1/topics/t")["bytes_out"], 100_000)

        def command(*words):
            return subprocess.check_output([os.environ["VARVE"], *words, "-b", self.server.address])

        printed = command("consume", "t", "--from", "2024-02-29T12:00:01Z",
                          "--until", "2024-02-29T12:00:03Z")
        self.assertEqual([int(word) for word in printed.split()], found)
        self.assertRegex(command("topic", "describe", "t"), rb"archive \d{6} bytes")

    def archive_records(self):
        """Returns twelve values, three to a segment. The first seven are only in the archive."""
        self.serve_tiered()
        values = [f"record {n} " * 500 for n in range(12)]
        for value in values:
            self.produce("t", [value])

        def only_archived():
            try:
                return not any(path.is_file() and b"record 6 " in path.read_bytes()
                               for path in self.server.directory.rglob("*"))
            except FileNotFoundError:
                return False

        wait_until(only_archived, "local retention")
        return values

    def test_a_page_of_archived_records_takes_several_fetches(self):
        values = self.archive_records()
        # The first fetch waits for the download, and returns one record.
        self.assertEqual(self.values("t", "from=0&max=2"), values[:2])
        # A later fetch may find its segment still missing, which only ends the page.
        offset = 1
        while offset < len(values):
            page = self.page("t", f"from={offset}&max=4")
            found = [one["value"] for one in page["records"]]
            self.assertIn(len(found), range(1, 5))
            self.assertEqual(found, values[offset:page["next_offset"]])
            self.assertEqual((page["start_offset"], page["end_offset"]), (0, len(values)))
            offset = page["next_offset"]

    def test_archived_records(self):
        values = self.archive_records()
        self.assertEqual(self.values("t", "from=6&max=1"), [values[6]])
        self.assertEqual(self.tail("t/events?from=start").values(12), values)
        [reply] = self.talk({"action": "read", "topic": "t"})
        self.assertEqual([one["message"] for one in reply["messages"]], values)


if __name__ == "__main__":
    unittest.main()
