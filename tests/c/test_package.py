"""Tests of the Python package, wherever it is imported from.

VARVE_TEST_MODULES names the optional modules that its library has.
"""

import gc
import os
import pickle
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import varve
from varve import Code

ROOT = Path(__file__).resolve().parents[2]
MODULES = os.environ["VARVE_TEST_MODULES"].split()


def values(records):
    return [record.value for record in records]


class Package(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def open(self, name="log", **settings):
        log = varve.Log(self.folder / name, **{"segment_bytes": 16384, **settings})
        self.addCleanup(log.close)
        return log

    def run_python(self, code):
        done = subprocess.run([sys.executable, "-B", "-c", code], cwd=self.folder, text=True,
                              capture_output=True, timeout=120)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    @contextmanager
    def fails(self, code, text=""):
        with self.assertRaisesRegex(varve.Error, text) as caught:
            yield
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, code)

    @contextmanager
    def interrupted(self):
        previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGALRM, previous)
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            yield

    def test_every_field_is_read_back_and_can_be_copied(self):
        headers = [("a", b"\0"), ("a", None), ("\udcff", b"")]
        with self.open("lög") as log:
            self.assertEqual(log.append(b"x\0y", key="é", headers=headers, timestamp_ms=0), 0)
            batch = [b"", bytearray(b"b"), memoryview(b"c-d")[::2], varve.Record(None, "k")]
            self.assertEqual(log.append_batch(iter(batch)), range(1, 5))
        copy = self.open()
        copy.append_batch(self.open("lög"))
        first, *rest = copy
        self.assertEqual((first.key, first.value, first.headers, first.timestamp_ms),
                         ("é".encode(), b"x\0y", headers, 0))
        self.assertEqual(values(rest), [b"", b"b", b"cd", None])
        self.assertEqual(copy.find_time(1), 1)

    def test_a_batch_keeps_its_temporary_values(self):
        log = self.open()
        log.append_batch(varve.Record(f"v{i}", headers={f"n{i}": f"h{i}"}) for i in range(200))
        self.assertEqual([(record.value, record.headers) for record in log],
                         [(b"v%d" % i, [(f"n{i}", b"h%d" % i)]) for i in range(200)])

    def test_a_reader_resumes_seeks_and_times_out(self):
        log = self.open()
        log.append_batch(["a", "b", "c"], ack="os")
        with log.read(1, durable=True) as reader:
            self.assertIsNone(reader.poll(0.01))
            log.sync()
            self.assertEqual(values(reader), [b"b", b"c"])
            log.truncate_suffix(2)
            log.truncate_prefix(1)
            with self.fails(Code.OFFSET_OUT_OF_RANGE):
                next(reader)
            reader.seek(log.start_offset)
            self.assertEqual(values(reader), [b"b"])
        self.assertEqual((reader.offset, log.end_offset, log.durable_offset), (2, 2, 2))
        with self.fails(Code.CLOSED):
            reader.poll()

    def test_closing_ends_the_calls_of_other_threads(self):
        log = self.open()
        offsets = []

        def write():
            with self.fails(Code.CLOSED):
                while True:
                    offsets.append(log.append("a"))

        with ThreadPoolExecutor(3) as pool, log:
            with log.read(follow=True) as reader:
                idle = pool.submit(list, reader)
            self.assertEqual(idle.result(), [])
            follower, writer = pool.submit(list, log.read(follow=True)), pool.submit(write)
            log.read().poll(None)
        writer.result()
        self.assertEqual([record.offset for record in follower.result()], offsets)

    def test_an_interrupted_reader_stays_usable(self):
        log = self.open()
        reader = log.read(follow=True)
        with self.interrupted():
            next(reader)
        log.append("a")
        self.assertEqual(next(reader).value, b"a")

    def test_ctrl_c_ends_a_program_with_open_handles(self):
        self.assertEqual(self.run_python("""if True:
            import os, signal, threading, varve
            signal.signal(signal.SIGINT, signal.default_int_handler)
            log = varve.Log("log", journal=varve.Journal("journal"))
            log.append("a")
            threading.Thread(target=list, args=[log.read(follow=True)], daemon=True).start()
            try:
                for record in log.read(follow=True):
                    threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGINT]).start()
            except KeyboardInterrupt:
                print("interrupted")
            """), "interrupted\n")
        self.assertEqual(values(self.open()), [b"a"])

    def test_a_log_is_collected_after_its_readers(self):
        with varve.Log(self.folder / "log").read():
            gc.collect()
            with self.fails(Code.LOCKED):
                self.open()
        gc.collect()
        self.assertEqual(self.open().append("a"), 0)

    def test_pins_and_checkpoints_are_stored(self):
        state = bytes(range(256)) * 1000
        with self.open() as log:
            log.append_batch(["a", "b", "c"])
            log.pin("é", 2, expire_after_ms=9000)
            log.pin("é", 3)
            log.checkpoint(2, state, keep_from=1)
        log = self.open()
        self.assertEqual((log.find_pin("é"), log.pins()["é"].expire_after_ms), (3, 9000))
        self.assertEqual((log.last_checkpoint(), log.start_offset), (varve.Checkpoint(2, state), 1))
        log.unpin("é")
        log.remove_checkpoint()
        self.assertEqual((log.find_pin("é"), log.last_checkpoint()), (None, None))

    def test_pins_are_listed_after_the_main_thread_has_ended(self):
        printed = self.run_python("""if True:
            import atexit, threading, varve
            log = varve.Log("log")
            log.pin("mailer", 0)
            def show():
                print(*log.pins())
            threading.Thread(target=lambda: (threading.main_thread().join(), show())).start()
            atexit.register(show)
            """)
        self.assertEqual(printed, "mailer\nmailer\n")

    def test_a_log_outlives_its_journal(self):
        with varve.Journal(self.folder / "journal", write_back_age_ms=60000) as journal:
            log = self.open(journal=journal)
            log.append("a")
            journal.write_back()
            with self.fails(Code.INVALID_ARGUMENT):
                journal.release_missing(self.folder / "log")
        journal.close()
        self.assertEqual(log.append("b"), 1)
        with self.fails(Code.CLOSED):
            self.open("other", journal=journal)

    def test_settings_take_python_values(self):
        self.open(file_mode=0o640, sync_every_ms=5, create=True, retention_bytes=None)
        self.assertEqual((self.folder / "log/MANIFEST").stat().st_mode & 0o777, 0o640)
        with self.fails(Code.INVALID_ARGUMENT, "unknown setting 'size'"):
            self.open("other", size=1)
        self.assertRaises(FileNotFoundError, self.open, "missing/log")

    def test_bad_arguments_change_nothing(self):
        log = self.open()
        log.append("a")
        self.assertRaises(ValueError, log.truncate_suffix, 2**64)
        self.assertRaises(ValueError, log.checkpoint, -2, b"")
        self.assertRaises(ValueError, log.pin, "a\0b", 0)
        self.assertRaises(ValueError, self.open, "a\0b")
        self.assertRaises(ValueError, log.append, "b", ack="all")
        self.assertRaises(ValueError, log.read().poll, float("nan"))
        self.assertRaises(TypeError, log.checkpoint, 1, None)
        self.assertRaises(TypeError, log.append_batch, "text")
        self.assertRaises(TypeError, log.append_batch, ["b", 5])
        with self.fails(Code.BATCH_TOO_LARGE):
            log.append(bytes(20000))
        self.assertEqual((values(log), log.pins()), ([b"a"], {}))

    def test_a_module_transforms_the_data_or_names_its_option(self):
        value = b"secret" * 1000
        for module, settings in [("compress", {"compression": "zstd"}),
                                 ("encrypt", {"keys": {1: bytes(range(32))}})]:
            if module not in MODULES:
                with self.fails(Code.INVALID_ARGUMENT, f"VARVE_WITH_{module.upper()}"):
                    self.open(module, **settings)
                continue
            with self.open(module, **settings) as log:
                log.append(value)
                self.assertEqual(values(log), [value])
            self.assertNotIn(value, min(self.folder.glob(f"{module}/0*.log")).read_bytes())

    def test_an_error_has_its_offsets(self):
        log = self.open()
        log.append("a")
        with self.assertRaises(varve.Error) as conflict:
            log.append("b", expected_end=0)
        with self.assertRaises(varve.Error) as beyond:
            log.truncate_prefix(2)
        facts = [(error.actual_end, error.available_offsets, error.damaged_offsets)
                 for error in (conflict.exception, beyond.exception)]
        self.assertEqual(facts, [(1, None, None), (None, range(1), None)])

    def test_an_append_checks_its_conditions(self):
        log = self.open()
        log.append("a", expected_end=0, expected_epoch=log.epoch)
        for condition in [{"expected_end": 0}, {"expected_epoch": log.epoch + 1}]:
            with self.fails(Code.CONFLICT):
                log.append("b", **condition)
        self.assertEqual(values(log), [b"a"])

    def test_a_full_log_refuses_or_waits(self):
        log = self.open(log_bytes_max=65536)
        with self.fails(Code.FULL):
            for _ in range(100):
                log.append(bytes(4000), timeout=0.01)
        end = log.end_offset
        with self.interrupted():
            log.append("a", timeout=None)
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(log.append, "b", timeout=120)
            log.truncate_prefix(end)
        self.assertEqual(waiting.result(), end)

    def test_a_reader_starts_first_and_resumes_by_name(self):
        with self.interrupted():
            self.open(access="read_only", open_timeout_ms=120_000)
        with ThreadPoolExecutor(1) as pool:
            early = pool.submit(self.open, access="read_only", open_timeout_ms=120_000)
            self.open(reader_pins=True).append_batch(["a", "b"])
        with early.result() as log:
            log.pin("mailer", log.read().poll(120).offset + 1)
        log = self.open(access="read_only")
        self.assertEqual(values(log.read(log.find_pin("mailer"))), [b"b"])

    @unittest.skipUnless("encrypt" in MODULES, "needs encryption")
    def test_a_retired_key_is_not_needed(self):
        old, new = {1: b"1" * 32}, {2: b"2" * 32}
        with self.open(keys=old) as log:
            log.append("a")
            log.checkpoint(0, "state")
        with self.open(keys=new | old) as log:
            self.assertEqual(log.key_usage(1), 2)
            log.retire_key(1)
            self.assertEqual(log.key_usage(1), 0)
        self.assertEqual(values(self.open(keys=new)), [b"a"])

    def test_the_codes_are_those_of_the_header(self):
        header = (ROOT / "include/varve/c.h").read_text()
        self.assertEqual(re.findall(r"VARVE_ERROR_(\w+) = (\d+)", header),
                         [(code.name, str(code.value)) for code in Code])

    def test_the_program_of_the_guide_resumes(self):
        guide = (ROOT / "docs/library/python.md").read_text()
        program = re.search(r"```python\n(.*?)```", guide, re.S)[1]
        self.run_python(program)
        self.assertEqual(self.run_python(program), "3 b'paid'\n4 b'packed'\n5 b'shipped'\n")


if __name__ == "__main__":
    unittest.main()
