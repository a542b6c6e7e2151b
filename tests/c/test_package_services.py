"""Backups, metrics, events, limits of readers, checkpoint files and `async with`."""

import asyncio
import gc
import io
import logging
import os
import pickle
import shutil
import signal
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import varve
from python_support import Case, begun, guide_program, values
from varve import Code


def offsets(records) -> list[int]:
    return [record.offset for record in records]


class Backups(Case):
    def test_a_running_log_is_backed_up_and_restored_with_its_state(self) -> None:
        log = self.open()
        log.append_batch(map(str, range(10)), ack="os")
        log.pin("pin", 4)
        log.checkpoint(2, "state")
        varve.store_value(log, b"a\0b", "value")
        for name, source in ("own", log), ("beside", self.open(access="read_only")):
            self.assertEqual(source.backup(self.folder / name), range(2, 10))
            report = varve.verify(self.folder / name)
            self.assertEqual((report.offsets, report.records, report.damage), (range(2, 10), 8, []))
            self.assertEqual(varve.restore_backup(self.folder / name, f"{self.folder}/{name}2"),
                             range(2, 10))
            copy = self.open(f"{name}2")
            self.assertEqual((values(copy), copy.find_pin("pin"), copy.last_checkpoint()),
                             (values(log), 4, varve.Checkpoint(2, b"state")))
            self.assertEqual([varve.load_value(copy, name) for name in ("a\0b", "a")],
                             [b"value", None])

    def test_the_program_of_the_guide(self) -> None:
        quiet = "import logging; logging.disable()\n"  # this file system may cause a warning
        self.assertEqual(self.run_python(quiet + guide_program("Back up and monitor")),
                         "1\nrange(0, 1)\n")

    def test_settings_and_refusals(self) -> None:
        log = self.open()
        log.append("a")
        log.roll()
        log.backup(self.folder / "copy", share=True, time_percent=100, file_mode=0o640)
        self.assertEqual(min(self.folder.glob("copy/0*.log")).stat().st_nlink, 2)
        varve.restore_backup(self.folder / "copy", self.folder / "new", file_mode=0o660)
        self.assertEqual([(self.folder / name / "MANIFEST").stat().st_mode & 0o777
                          for name in ("copy", "new")], [0o640, 0o660])
        self.assertRaisesRegex(OSError, "must be an empty", log.backup, self.folder / "copy")
        with self.fails(Code.INVALID_ARGUMENT, ": time_percent is 0"):
            log.backup(self.folder / "other", time_percent=0)
        with self.fails(Code.NOT_A_LOG):
            varve.verify(self.folder / "other")
        log.close()
        with self.fails(Code.CLOSED):
            log.backup(self.folder / "other")

    def test_damage_is_raised_with_the_report(self) -> None:
        log = self.damaged_log()
        with self.assertRaises(varve.Error) as caught:
            varve.verify(self.folder / "damaged")
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((error.code, error.damaged_offsets), (Code.CORRUPT, range(30, 40)))
        self.assertEqual([one.offsets for one in error.report.damage], [range(30, 40)])
        self.assertTrue((self.folder / "damaged" / error.report.damage[0].file).exists())
        with self.fails(Code.CORRUPT):
            log.backup(self.folder / "copy")
        with self.fails(Code.CORRUPT):
            varve.restore_backup(self.folder / "damaged", self.folder / "copy")

    def test_other_threads_run_during_a_backup_and_ctrl_c_leaves_none(self) -> None:
        log = self.open()
        for _ in range(100):
            log.append(bytes(12000), ack="os")
        copy = self.folder / "copy"

        def interrupt() -> None:
            while not list(copy.glob("0*")):
                time.sleep(0.001)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

        self.addCleanup(signal.signal, signal.SIGINT,
                        signal.signal(signal.SIGINT, signal.default_int_handler))
        with self.assertRaises(KeyboardInterrupt):
            threading.Thread(target=interrupt, daemon=True).start()
            log.backup(copy, time_percent=1)
        with self.fails(Code.NOT_A_LOG):
            varve.verify(copy)
        self.assertEqual(log.backup(copy, time_percent=100), range(100))

    def test_a_forked_child_is_refused_what_it_has_inherited(self) -> None:
        self.assertEqual(self.run_python("""if True:
            import logging, os, varve, warnings
            warnings.simplefilter("ignore")
            log = varve.Log("log", logger=logging.Logger("test", logging.ERROR))
            log.checkpoint(0, "state")
            reader, state = log.read(until=1), log.open_checkpoint()
            if os.fork() == 0:
                for call in (lambda: log.backup("copy"), log.metrics, log.open_checkpoint,
                             lambda: varve.prometheus_text({"a": log}), state.read,
                             lambda: log.checkpoint(0, print), lambda: reader.at_end):
                    try:
                        call()
                    except varve.Error as error:
                        print(error.code.name, flush=True)
                log.close()
                print(varve.verify("log").records, flush=True)
                os._exit(0)
            os.wait()
            print(state.read(), log.append("a"))
            """), "CLOSED\n" * 7 + "0\nb'state' 0\n")


class Metrics(Case):
    def test_counters_gauges_and_histograms(self) -> None:
        log = self.open()
        log.append_batch(["a", "b"])
        metrics = log.metrics()
        appended, waits = (metrics[f"varve_{name}"]
                           for name in ("records_appended_total", "durable_append_seconds"))
        self.assertEqual((appended.kind, appended.value, appended.buckets), ("counter", 2, {}))
        self.assertEqual((waits.kind, waits.value, len(waits.buckets)), ("histogram", 1, 20))
        self.assertGreater(waits.sum_seconds, 0)
        beside = self.open(access="read_only")
        self.assertEqual({one.kind for one in beside.metrics().values()}, {"gauge"})
        text = varve.prometheus_text({"orders": log, "é": beside})
        self.assertIn('varve_records_appended_total{log="orders"} 2\n', text)
        self.assertIn('varve_end_offset{log="é"} 2\n', text)
        self.assertNotIn("_total", varve.prometheus_text({"orders": beside}))
        log.close()
        self.assertEqual(log.metrics()["varve_records_appended_total"].value, 2)


class Events(Case):
    def logger(self, level: int, handle=None) -> logging.Logger:
        self.seen: list[logging.LogRecord] = []
        logger = logging.Logger("test", level)
        logger.addFilter(lambda record: record.event != "unsafe_file_system")  # it may be here
        logger.addFilter(lambda record: self.seen.append(record) or (handle and handle(record)))
        return logger

    def names(self) -> list[str]:
        return [record.event for record in self.seen]

    def test_all_events_of_its_level_have_arrived_after_close(self) -> None:
        with self.open(logger=self.logger(logging.INFO)) as log:
            log.append("a")
        self.assertEqual(self.names(), ["opened", "closed"])
        self.assertEqual(self.seen[1].fields, {"log": str(self.folder / "log"), "end_offset": 1})
        self.assertRegex(self.seen[1].getMessage(), "^closed log='.*' end_offset=1$")
        with self.open(logger=self.logger(logging.DEBUG)) as log:
            log.append("a")
        self.assertIn("synced", self.names())

    def test_a_journal_warns_of_a_log_that_is_gone(self) -> None:
        self.run_python("""if True:
            import os, varve
            journal = varve.Journal("journal")
            log = varve.Log("gone", journal=journal)
            for _ in range(10):
                log.append("a")
            os._exit(0)
            """)
        shutil.rmtree(self.folder / "gone")
        with varve.Journal(self.folder / "journal", logger=self.logger(logging.WARNING)) as journal:
            journal.write_back()
        self.assertEqual(self.names(), ["journal_keeps_records"])

    def test_a_failed_open_is_reported_before_it_raises(self) -> None:
        self.open()
        with self.fails(Code.LOCKED):
            self.open(logger=self.logger(logging.WARNING))
        self.assertEqual([(one.event, one.levelname) for one in self.seen],
                         [("open_failed", "ERROR")])

    def test_a_handler_that_raises_loses_no_later_event(self) -> None:
        with mock.patch.object(sys, "excepthook") as hook:
            self.open(logger=self.logger(logging.INFO, lambda _: 1 / 0)).close()
        self.assertEqual((self.names(), hook.call_count), (["opened", "closed"], 2))

    def test_a_stalled_handler_stops_no_append_and_the_loss_is_reported(self) -> None:
        stalled, go_on = threading.Event(), threading.Event()
        logger = self.logger(logging.INFO, lambda _: stalled.set() or not go_on.wait())
        with self.open(logger=logger) as log:
            stalled.wait()
            for _ in range(8192 + 5):  # each is an event
                self.assertRaises(OSError, log.backup, self.folder / "missing/copy")
            log.append("a")
            go_on.set()
            while "events_dropped" not in self.names():
                time.sleep(0.01)
        self.assertEqual(self.names().count("snapshot_failed"), 8192)
        self.assertEqual(self.seen[8193].fields, {"count": 5})

    def test_the_thread_ends_with_a_log_that_is_collected(self) -> None:
        before = set(threading.enumerate())
        log = varve.Log(self.folder / "log", logger=self.logger(logging.INFO))
        [thread] = set(threading.enumerate()) - before
        del log
        gc.collect()
        thread.join()
        self.assertEqual(self.names(), ["opened", "closed"])


class Limits(Case):
    def test_a_reader_stops_at_until_in_both_directions(self) -> None:
        log = self.open(first_offset=2)
        log.append_batch(map(str, range(8)))
        for arguments, wanted in [({"until": 5}, [2, 3, 4]), ({"until": 1}, []),
                                  ({"start": 4, "until": 6, "follow": True}, [4, 5]),
                                  ({"start": 4, "until": 4, "follow": True}, []),
                                  ({"until": 8, "newest_first": True}, [9, 8]),
                                  ({"until": 20, "newest_first": True}, [])]:
            reader = log.read(**arguments)
            self.assertEqual((offsets(reader), reader.at_end), (wanted, True), arguments)
            self.assertIsNone(reader.poll(None))

            async def read() -> list[int]:
                again = log.read(**arguments)
                found = [record.offset async for record in again]
                self.assertIsNone(await again.poll_async(None))
                return found

            self.assertEqual(asyncio.run(read()), wanted)
        with self.fails(Code.INVALID_ARGUMENT, r"until \(3\) is below start \(4\)"):
            log.read(4, until=3)

    def test_followers_that_share_a_reader_all_end_at_until(self) -> None:
        log = self.open()
        reader = log.read(until=2, follow=True)
        self.assertEqual((reader.poll(), reader.at_end), (None, False))

        async def follow() -> list[int]:
            return [record.offset async for record in reader]

        async def main() -> list[list[int]]:
            readers = asyncio.gather(follow(), follow(), asyncio.to_thread(offsets, reader))
            await log.append_batch_async(["a", "b", "c"])
            return await readers

        self.assertEqual(sorted(sum(asyncio.run(main()), [])), [0, 1])

    def test_the_ends_of_batches_are_kept(self) -> None:
        log = self.open(keep_batch_ends=True)
        for size in 2, 1, 3:
            log.append_batch(["x"] * size, ack="os")
        reader = log.read(until=5)
        self.assertIsInstance(reader.at_batch_end, bool)
        self.assertEqual([record.offset for record in reader if reader.at_batch_end], [1, 2])
        self.assertFalse(reader.at_batch_end)


class CheckpointFiles(Case):
    def test_a_state_is_written_and_read_in_pieces(self) -> None:
        log = self.open()
        self.assertIsNone(log.open_checkpoint())
        log.append_batch(["a", "b"])
        state = {"large": os.urandom(3 << 20), "small": list(range(1000))}
        log.checkpoint(2, lambda file: pickle.dump(state, file), keep_from=1)
        with log.open_checkpoint() as file:
            self.assertEqual((file.offset, file.size, log.start_offset),
                             (2, len(log.last_checkpoint().state), 1))
            log.close()
            self.assertEqual((pickle.load(file), file.read()), (state, b""))
        self.assertRaises(ValueError, file.read)

    def test_an_exception_leaves_the_log_unchanged_and_the_file_closed(self) -> None:
        log = self.open()
        log.checkpoint(0, "old")
        log.append("a")
        kept = []

        def save(file: io.RawIOBase) -> None:
            kept.append(file)
            self.assertEqual(file.write(bytes(200_000)), 200_000)
            raise KeyError("mine")

        self.assertRaisesRegex(KeyError, "mine", log.checkpoint, 1, save)
        self.assertEqual((log.last_checkpoint().state, values(log)), (b"old", [b"a"]))
        with self.fails(Code.CLOSED, "has returned"):
            kept[0].write(b"late")

    def test_damage_repeats(self) -> None:
        log = self.open()
        log.checkpoint(0, bytes(200_000) + b"<mark>" + bytes(200_000))
        for path in (self.folder / "log").iterdir():
            if (at := path.read_bytes().find(b"<mark>")) >= 0:
                with path.open("r+b") as stored:
                    stored.seek(at)
                    stored.write(b"x")
        with log.open_checkpoint() as file:
            for _ in range(2):
                with self.fails(Code.CORRUPT):
                    file.read()


class AsyncWith(Case):
    def test_every_handle_is_closed(self) -> None:
        async def main() -> None:
            async with varve.Journal(self.folder / "journal") as journal:
                async with self.open(journal=journal) as log:
                    async with log.open_reader("name"):
                        pass
                    async with varve.SharedReader(log, "name"):
                        pass
                    log.remove_reader("name")  # or it would be locked
                self.open()
            with self.fails(Code.CLOSED):
                journal.write_back()

        asyncio.run(main())

    def test_it_closes_after_a_cancellation_while_the_executor_waits_for_that(self) -> None:
        async def main() -> None:
            loop = asyncio.get_running_loop()
            loop.set_default_executor(ThreadPoolExecutor(1))
            log = self.open()
            following = loop.run_in_executor(None, list, begun(log.read(follow=True)))
            with self.assertRaises(asyncio.CancelledError):
                async with log:
                    asyncio.current_task().cancel()
            self.assertEqual(await following, [])

        asyncio.run(main())


if __name__ == "__main__":
    unittest.main()
