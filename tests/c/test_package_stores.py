"""Tests the Python package as a write-ahead log and as the storage of a consensus library."""

import asyncio
import re
import unittest

import varve
from python_support import ROOT, Case, guide_program, values
from varve import Code


def program_of(page):
    return re.search(r"```python\n(.*?)```", (ROOT / "docs/library" / page).read_text(), re.S)[1]


def replayed(log, **options):
    calls = []
    end = varve.replay_now(log, calls.append, lambda record: calls.append(record.offset), **options)
    return end, calls


class WriteAhead(Case):
    def test_the_guide_keeps_its_table(self):
        program = guide_program("A write-ahead log")
        self.assertEqual(self.run_python(program), "1\n")
        self.assertEqual(self.run_python(program.replace("due(log)", "due(log, 0)")), "2\n")
        self.assertEqual(self.run_python(program), "3\n")
        self.assertEqual(self.open("table").start_offset, 1)

    def test_a_replay_restores_a_checkpoint_that_is_ahead(self):
        log = self.open()
        self.assertEqual(replayed(log), (0, []))
        log.checkpoint(0, "zero")
        log.append_batch(["a", "b", "c"])
        self.assertEqual(replayed(log), (3, [b"zero", 0, 1, 2]))
        log.checkpoint(2, "two")
        self.assertEqual(replayed(log, start=1), (3, [b"two", 2]))
        self.assertEqual(replayed(log, start=2), (3, [2]))
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            replayed(log, start=4)
        log.remove_checkpoint()
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            replayed(log)

    def test_a_replay_ends_at_the_present_end_and_follows_a_later_checkpoint(self):
        log, states = self.open(), []
        for _ in range(100):
            log.append(bytes(1000), ack="os")
        self.assertEqual(varve.replay_now(log, states.append, lambda _: log.append("more")), 100)
        end = varve.replay_now(log, states.append,
                               lambda record: record.offset or log.checkpoint(199, "late"))
        self.assertEqual((end, states), (200, [b"late"]))

    def test_a_replay_begins_at_the_first_offset_until_records_are_deleted(self):
        log = self.open(first_offset=1)
        self.assertEqual(replayed(log), (1, []))
        log.append_batch(["a", "b"])
        self.assertEqual(replayed(log), (3, [1, 2]))
        log.truncate_prefix(2)
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            replayed(log)

    def test_damage_raises_unless_it_has_a_handler(self):
        log, lost = self.damaged_log(), []
        with self.fails(Code.CORRUPT):
            replayed(log)
        self.assertEqual(replayed(log, on_damage=lost.append), (60, [*range(30), *range(40, 60)]))
        self.assertEqual([error.damaged_offsets for error in lost], [range(30, 40)])


class LogStore(Case):
    def test_syncs_wait_while_the_queue_is_full(self):
        log = self.open(async_bytes_max=1024)
        log.append("entry", ack="os")

        async def run():
            await asyncio.gather(*(varve.sync_async(log) for _ in range(200)))

        asyncio.run(run())
        self.assertEqual(log.durable_offset, 1)

    def test_the_guide_runs(self):
        self.assertEqual(self.run_python(program_of("raft-store.md")), "b'7 node-2' 1 1\n")

    def test_values_of_any_size_survive_reopening(self):
        with self.open() as log:
            for size in (0, 256, 257, 100_000):
                varve.store_value(log, str(size), bytes(size))
            varve.store_value(log, "256", None)
        log = self.open(access="read_only")
        self.assertEqual([varve.load_value(log, str(size)) for size in (0, 256, 257, 100_000)],
                         [b"", None, bytes(257), bytes(100_000)])
        with self.fails(Code.READ_ONLY):
            varve.store_value(log, "vote", "a")

    def test_a_reader_that_has_read_ahead_notices_a_restart(self):
        log = self.open(first_offset=50)
        log.append_batch(["old"] * 100)
        reader = log.read()
        self.assertEqual(values(next(reader) for _ in range(3)), [b"old"] * 3)
        varve.restart_at(log, 10)
        self.assertEqual(log.append_batch(["new"] * 100), range(10, 110))
        with self.fails(Code.OFFSET_OUT_OF_RANGE):
            next(reader)

    def test_an_async_sync_reports_its_error(self):
        log = self.open()
        log.close()
        with self.fails(Code.CLOSED):
            asyncio.run(varve.sync_async(log))


if __name__ == "__main__":
    unittest.main()
