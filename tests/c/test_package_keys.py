"""KeyIndex in the Python package."""

import array
import unittest
from concurrent.futures import ThreadPoolExecutor

from python_support import Case, values
from varve import Code, KeyIndex, Record


class Keys(Case):
    def test_a_key_has_any_form_of_text_or_bytes(self):
        log = self.open()
        log.append("v", key="é\0", headers={"h": "1"})
        index, key = KeyIndex(log), "é\0".encode()
        for form in "é\0", key, bytearray(key), memoryview(key), array.array("B", key):
            self.assertEqual(index.find(form), next(iter(log)))
        self.assertIsNone(index.find("é"))
        for wrong in None, 7:
            self.assertRaises(TypeError, index.find, wrong)

    def test_a_listing_may_change_the_log_and_ends_with_its_index(self):
        log = self.open(compaction=True)
        log.append_batch([Record("1", "a"), Record("2", "b"), Record("", "a")])
        with KeyIndex(log) as index:
            for record in index.records():
                log.append(record.value + b"!", key=record.key)
            self.assertEqual(values(index.records()), [b"2!", b"!"])
            next(listing := index.records())
        for call in listing.__next__, lambda: index.find("a"):
            with self.fails(Code.CLOSED):
                call()

    def test_no_update_is_lost(self):
        index = KeyIndex(self.open(compaction=True))

        def count(_):
            return index.update("n", lambda value: str(int(value or 0) + 1), ack="os")

        with ThreadPoolExecutor(4) as threads:
            self.assertEqual(sorted(threads.map(count, range(400))), list(range(400)))
        latest = index.find("n")
        self.assertEqual(latest.value, b"400")
        index.update("n", lambda _: None)
        with self.fails(Code.CONFLICT, "absent"):
            index.append_if("n", latest, [Record("401", "n")])
        self.assertEqual(index.append_if("n", None, [Record("0", "n")]), range(401, 402))

    def test_a_change_waits_for_room(self):
        log = self.open(log_bytes_max=65536)
        index = KeyIndex(log)
        with self.fails(Code.FULL):
            for _ in range(100):
                index.update("n", lambda _: bytes(4000), timeout=0.01)
        end = log.end_offset
        with self.interrupted():
            index.append_if("new", None, [Record(bytes(4000), "new")], timeout=None)
        with self.interrupted():
            index.update("new", lambda _: bytes(4000), timeout=None)
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(index.update, "n", lambda _: bytes(4000), timeout=120)
            log.truncate_prefix(end)
        self.assertEqual(waiting.result(), end)


if __name__ == "__main__":
    unittest.main()
