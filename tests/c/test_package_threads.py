"""Threads that share the package's objects. The integration suite also runs this without a GIL."""

import sys
import sysconfig
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import varve
from python_support import Case, begun, values

THREADS = 4


def together(*works):
    """Starts them at the same time, and returns their results."""
    start = threading.Barrier(len(works))

    def run(work):
        start.wait()
        return work()

    with ThreadPoolExecutor(len(works)) as pool:
        return list(pool.map(run, works))


class Threads(Case):
    def keyed_log(self, count):
        log = self.open(segment_bytes=1 << 18)
        for first in range(0, count, 100):
            log.append_batch([varve.Record(f"value-{i}", f"key-{i}", {"h": str(i)})
                              for i in range(first, first + 100)], ack="os")
        return log

    def assert_whole(self, records):
        self.assertEqual([record for record in records
                          if [record.key, record.value, record.headers[0][1]]
                          != [form % record.offset for form in (b"key-%d", b"value-%d", b"%d")]],
                         [])

    @unittest.skipUnless(sysconfig.get_config_var("Py_GIL_DISABLED"), "this Python has a GIL")
    def test_importing_the_package_leaves_the_gil_off(self):
        self.assertFalse(sys._is_gil_enabled())

    def test_each_record_of_a_shared_reader_is_returned_once_and_whole(self):
        reader = self.keyed_log(20_000).read()
        records = sum(together(*[lambda: list(reader)] * THREADS), [])
        self.assertEqual(sorted(record.offset for record in records), list(range(20_000)))
        self.assert_whole(records)

    def test_a_reader_is_moved_committed_and_closed_while_others_read(self):
        log = self.keyed_log(2000)
        reader = log.open_reader("worker", follow=True, ack="os")

        def steer():
            for offset in range(100):
                reader.poll()
                reader.seek(offset * 15)
                reader.commit(0)
            reader.close()
            return []

        loops = [partial(list, begun(reader)) for _ in range(THREADS)]
        self.assert_whole(sum(together(steer, *loops), []))
        self.assertEqual(log.open_reader("worker").offset, 0)

    def test_all_threads_get_the_same_list_of_a_record_s_headers(self):
        records = list(self.keyed_log(2000))
        lists = together(*[lambda: [id(record.headers) for record in records]] * THREADS)
        self.assertEqual(lists, [lists[0]] * THREADS)

    def test_an_append_stores_whole_fields_of_a_record_that_another_thread_changes(self):
        log, headers = self.open(segment_bytes=1 << 20), {"h": b"0" * 100}
        record, appended = varve.Record(b"0" * 100, None, headers), threading.Event()

        def change():
            while not appended.wait(0):
                for digit in range(10):
                    record.value, headers["h"] = b"%d" % digit * 100, b"%d" % digit * 100

        def append():
            try:
                for _ in range(50):
                    log.append_batch([record] * 20, ack="os")
            finally:
                appended.set()

        together(change, append)
        fields = values(log) + [stored.headers[0][1] for stored in log]
        self.assertEqual(len(fields), 2000)
        self.assertLessEqual(set(fields), {b"%d" % digit * 100 for digit in range(10)})

    def test_a_finalizer_may_close_the_reader_whose_scan_has_collected_it(self):
        class Closer:
            def __del__(self):
                reader.close()

        reader, closer = self.keyed_log(5000).read(), Closer()
        closer.cycle = closer
        del closer
        records = []
        try:
            records.extend(reader)
        except varve.Error as error:
            self.assertEqual(error.code, varve.Code.CLOSED)
        self.assertEqual(len(records), reader.offset)
        self.assert_whole(records)

    def test_a_program_exits_while_daemon_threads_get_errors_and_share_a_reader(self):
        for _ in range(3):
            self.run_python("""if True:
                import contextlib, threading, varve
                log = varve.Log("log")
                log.append_batch(["a"] * 1000)
                reader, running = log.read(), threading.Semaphore(0)
                def repeat(call):
                    while True:
                        with contextlib.suppress(varve.Error):
                            call()
                        running.release()
                scan = lambda: (reader.seek(0), list(reader))
                pairs = lambda: (("h", "v") for _ in range(1000))
                for call in [scan, scan, lambda: log.read_one(1 << 60),
                             lambda: log.append(bytearray(1), headers=pairs(), expected_end=0)]:
                    threading.Thread(target=repeat, args=[call], daemon=True).start()
                for _ in range(100):
                    running.acquire()
                """)


if __name__ == "__main__":
    unittest.main()
