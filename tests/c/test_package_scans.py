"""Scans in the Python package, beside truncations, damage, threads and signals."""

import asyncio
import copy
import dataclasses
import gc
import os
import pickle
import random
import signal
import sys
import time
import typing
import unittest
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import islice, product

import varve
from python_support import Case, begun, values
from varve import Code


def offsets(records):
    return [record.offset for record in records]


class Scans(Case):
    def numbered_log(self, count):
        log = self.open(segment_bytes=1 << 18)
        log.append_batch(map(str, range(count)), ack="os")
        return log

    def test_newest_first_goes_down_to_the_start_and_never_waits(self):
        log = self.numbered_log(3000)
        self.assertEqual(offsets(reversed(log)), list(range(2999, -1, -1)))
        reader = log.read(3, newest_first=True)
        self.assertEqual((next(reader).value, reader.offset), (b"2", 2))
        self.assertEqual(offsets(log.read(reader.offset, newest_first=True)), [1, 0])
        reader.seek(0)
        self.assertIsNone(reader.poll(None))
        self.assertIsNone(asyncio.run(reader.poll_async(None)))
        self.assertRaises(ValueError, log.read, follow=True, newest_first=True)

    def test_newest_first_continues_below_damage(self):
        reader = reversed(self.damaged_log())
        self.assertEqual(offsets(islice(reader, 20)), list(range(59, 39, -1)))
        with self.fails(Code.CORRUPT):
            next(reader)
        self.assertEqual(offsets(reader), list(range(29, -1, -1)))

    def test_records_of_every_shape_are_read_back(self):
        draw = random.Random(1)

        def data():
            return draw.choice([None, b"", draw.randbytes(draw.randrange(50))])

        written = [varve.Record(data(), data(), [("é", data())] * draw.choice([0, 0, 1, 3]),
                                draw.randrange(-5, 5)) for _ in range(2000)]
        for index in (0, 700, 701, 702):
            written[index].value = draw.randbytes(150_000)
        log = self.open(segment_bytes=1 << 20)
        for first in range(0, len(written), 100):
            log.append_batch(written[first:first + 100], ack="os")
        self.assertEqual([varve.Record(record.value, record.key, record.headers,
                                       record.timestamp_ms) for record in log], written)

    def test_a_record_is_a_dataclass_with_its_own_headers(self):
        log = self.numbered_log(10)
        *_, first, second = log
        time = first.append_time_ms
        self.assertEqual(dataclasses.astuple(first), (8, None, b"8", [], time, time, log.epoch))
        self.assertEqual(pickle.loads(pickle.dumps(first)), first)
        first.headers.append(("a", None))
        self.assertEqual(second.headers, [])

    def test_a_record_can_be_made_changed_and_collected(self):
        made = varve.StoredRecord(1, None, b"v", [("h", None)], -2, 3, epoch=4)
        self.assertEqual(repr(made), "StoredRecord(offset=1, key=None, value=b'v', "
                         "headers=[('h', None)], timestamp_ms=-2, append_time_ms=3, epoch=4)")
        changed = copy.deepcopy(made)
        changed.offset, changed.headers = 2**64 - 1, []
        self.assertEqual(changed, dataclasses.replace(made, offset=2**64 - 1, headers=[]))
        self.assertNotEqual(changed, made)
        self.assertRaises(TypeError, hash, made)
        self.assertEqual(typing.get_type_hints(varve.StoredRecord)["key"], bytes | None)

        [record] = self.numbered_log(1)
        witness = weakref.ref(held := {0})
        record.headers.append((record, held))
        del record, held
        gc.collect()
        self.assertIsNone(witness())

    def test_a_record_that_the_last_release_has_pickled_is_loaded(self):
        pickled = (b"\x80\x02cvarve._records\nStoredRecord\n)\x81N}(Voffset\nK\x01Vkey\nNVvalue\n"
                   b"C\x01vVheaders\n]Vtimestamp_ms\nK\x02Vappend_time_ms\nK\x03"
                   b"Vepoch\nK\x04u\x86b.")
        self.assertEqual(pickle.loads(pickled), varve.StoredRecord(1, None, b"v", [], 2, 3, 4))

    def test_one_record_is_read_at_exactly_its_offset(self):
        log = self.open()
        log.append_batch(varve.Record(str(i), f"k{i % 2}", {"h": None}, i) for i in range(4))
        self.assertEqual([log.read_one(offset) for offset in range(4)], list(log))
        log.roll()
        log.compact()
        for absent in (0, 4):
            with self.fails(Code.OFFSET_OUT_OF_RANGE):
                log.read_one(absent)
        self.assertRaises(ValueError, log.read_one, -1)
        with self.fails(Code.CORRUPT):
            self.damaged_log().read_one(31)

    def test_a_record_that_the_disk_loses_after_its_verification_is_not_returned(self):
        log = self.open(segment_bytes=1 << 20)
        log.append_batch([b"v" * 10_000] * 20)
        reader, seen = log.read(), []
        self.assertEqual(offsets(islice(reader, 15)), list(range(15)))
        os.truncate(min(self.folder.glob("log/0*.log")), 155_000)
        with self.assertRaises(OSError):
            seen.extend(reader)
        self.assertEqual((seen, reader.offset), ([], 15))
        with suppress(varve.Error, OSError):
            log.close()

    def test_a_reader_agrees_with_a_list_through_seeks_and_truncations(self):
        draw, log, model, at = random.Random(2), self.open(segment_bytes=1 << 16), [], 0
        reader = log.read()
        for step in range(400):
            action = draw.random()
            if action < 0.25:
                model += (added := [b"%d" % step] * draw.randrange(1, 100))
                log.append_batch(added, ack="os")
            elif action < 0.3:
                reader.seek(at := draw.randint(0, len(model)))
            elif action < 0.36:
                end = draw.randint(max(at - 5, 0), min(at + 20, len(model)))
                log.truncate_suffix(end)
                model[end:] = [b"new"] * 30
                log.append_batch(model[end:], ack="os")
                if end < at:
                    with self.fails(Code.OFFSET_OUT_OF_RANGE):
                        next(reader)
                    reader.seek(at := end)
            else:
                expected = model[at:at + (count := draw.randrange(40))]
                self.assertEqual(values(islice(reader, count)), expected)
                at += len(expected)
            self.assertEqual(reader.offset, at)

    def test_a_truncation_by_another_writer_is_reported(self):
        log = self.numbered_log(100)
        reader = self.open(access="read_only").read(follow=True)
        self.assertEqual(len(values(islice(reader, 100))), 100)
        log.truncate_suffix(50)
        log.append_batch(["new"] * 100)
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            next(reader)

    def test_a_truncation_that_a_read_only_log_has_seen_drops_what_was_read_ahead(self):
        def by_reading(log):
            with suppress(varve.Error):  # it notices the truncation during this scan
                return len(values(log.read(0))) == 200

        looks = [lambda log: log.end_offset == 200, by_reading]
        for number, (end, has_seen) in enumerate(product([5, 29, 30, 31, 90], looks)):
            writer = self.open(str(number), reader_pins=True)
            writer.append_batch(["old"] * 100)
            log = self.open(str(number), access="read_only")
            reader = log.open_reader("worker")
            values(islice(reader, 30))
            writer.truncate_suffix(end)
            writer.append_batch(["new"] * (200 - end))
            while not has_seen(log):
                time.sleep(0.005)
            if end < 30:
                for _ in range(2):
                    with self.fails(Code.OFFSET_OUT_OF_RANGE, f"truncated at offset {end}"):
                        next(reader)
                self.assertEqual(reader.offset, 30)
                reader.commit()
                self.assertEqual(log.readers()["worker"].offset, end)
                reader.seek(end)
            self.assertEqual(values(reader), [b"old"] * (end - 30) + [b"new"] * (200 - end))

    def test_a_checkpoint_above_the_end_drops_what_was_read_ahead(self):
        log = self.numbered_log(100)
        reader = log.read()
        values(islice(reader, 30))
        log.checkpoint(500, b"")
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            next(reader)

    def test_damage_is_raised_once_after_the_records_before_it(self):
        reader = self.damaged_log().read()
        self.assertEqual((offsets(islice(reader, 30)), reader.offset), (list(range(30)), 30))
        with self.assertRaises(varve.Error) as caught:
            next(reader)
        self.assertEqual((caught.exception.damaged_offsets, reader.offset), (range(30, 40), 40))
        self.assertEqual(offsets(reader), list(range(40, 60)))

    def test_closing_drops_what_was_read_ahead(self):
        reader = self.numbered_log(100).read()
        values(islice(reader, 10))
        reader.close()
        for read in list, next:
            with self.fails(Code.CLOSED):
                read(reader)
        self.assertEqual(reader.offset, 10)

    def test_threads_that_share_a_reader_get_each_record_once(self):
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(1e-5)
        reader = self.numbered_log(10_000).read()
        with ThreadPoolExecutor(3) as pool:
            records = sum(pool.map(list, [reader] * 3), [])
        self.assertEqual(sorted((record.offset, int(record.value)) for record in records),
                         [(i, i) for i in range(10_000)])

    def test_an_interrupt_during_a_read_skips_no_record(self):
        log = self.open()
        reader = log.read(follow=True)

        def append_and_interrupt(*_):
            log.append_batch(["a"] * 25, ack="os")
            raise KeyboardInterrupt

        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, append_and_interrupt))
        seen, interrupts = [], 0
        while len(seen) < 100:
            try:
                if reader.offset == log.end_offset:
                    signal.setitimer(signal.ITIMER_REAL, 0.01)
                seen.append(next(reader).offset)
            except KeyboardInterrupt:
                interrupts += 1
        self.assertEqual(seen, list(range(100)))
        self.assertGreater(interrupts, 0)

    def test_a_signal_handler_may_close_a_reader_during_a_scan(self):
        log = self.numbered_log(10_000)
        self.addCleanup(signal.signal, signal.SIGALRM, signal.getsignal(signal.SIGALRM))
        for attempt in range(1, 20):
            reader = log.read(follow=True)
            records = begun(reader)
            signal.signal(signal.SIGALRM, lambda *_: reader.close())
            signal.setitimer(signal.ITIMER_REAL, attempt * 1e-4)
            self.assertEqual(values(records), [b"%d" % i for i in range(reader.offset)])


if __name__ == "__main__":
    unittest.main()
