"""Tests of the Python package, wherever it is imported from.

VARVE_TEST_MODULES names the optional modules that its library has.
"""

import ast
import asyncio
import gc
import os
import re
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from types import MappingProxyType

import varve
from python_support import ROOT, Case, begun, guide_program, values
from varve import Code, _native

MODULES = os.environ["VARVE_TEST_MODULES"].split()


class Package(Case):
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
        self.assertEqual(copy.find_append_time(first.append_time_ms), 0)
        self.assertEqual(copy.find_append_time(first.append_time_ms + 1), 5)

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
                idle = pool.submit(list, begun(reader))
            self.assertEqual(idle.result(), [])
            with self.fails(Code.CLOSED):
                list(reader)
            follower, writer = pool.submit(list, begun(log.read(follow=True))), pool.submit(write)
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

    def test_a_journal_reports_direct_io(self):
        try:
            os.close(os.open(self.folder / "probe", os.O_CREAT | os.O_WRONLY | os.O_DIRECT))
        except (AttributeError, OSError):
            self.skipTest("the file system has no direct I/O")
        used = []
        for direct_io in (False, None):
            with varve.Journal(self.folder / "journal", direct_io=direct_io) as journal:
                with self.open(journal=journal) as log:
                    for _ in range(5):
                        log.append("a")
                    used.append(journal.uses_direct_io)
        self.assertFalse(used[0])
        self.assertEqual(used[1], os.environ.get("VARVE_TEST_PLATFORM") != "posix")

    def test_settings_take_python_values(self):
        self.open(file_mode=0o640, sync_every_ms=5, create=True, retention_bytes=None)
        self.assertEqual((self.folder / "log/MANIFEST").stat().st_mode & 0o777, 0o640)
        with self.fails(Code.INVALID_ARGUMENT, "unknown setting 'size'"):
            self.open("other", size=1)
        self.assertRaises(FileNotFoundError, self.open, "missing/log")

    def test_settings_take_durations_and_the_spellings_of_c(self):
        self.open("new", retention_age_ms=timedelta(days=7), open_timeout_ms=timedelta(seconds=1))
        old = self.open(**{"retention.bytes": "1000000", "first_offset": "7", "create": "true"})
        self.assertEqual(old.append("a"), 7)
        for bad in [{"sync_every_ms": timedelta(seconds=-1)}, {"retention_bytes": timedelta(1)},
                    {"compaction": varve.Compaction(min_dirty_ratio=1.5)}]:
            with self.fails(Code.INVALID_ARGUMENT):
                self.open("other", **bad)

    def test_compaction_keeps_the_latest_record_of_each_key(self):
        log = self.open(compaction=varve.Compaction(min_lag_ms=timedelta(days=1)))
        log.append_batch(varve.Record(str(i), f"k{i % 2}") for i in range(10))
        log.append(None, key="k0")
        with self.fails(Code.INVALID_ARGUMENT, "key"):
            log.append("no key")
        self.assertEqual(log.roll(), 11)
        self.assertEqual((log.compact(dry_run=True).records_removed, len(values(log))), (9, 11))
        report = log.compact()
        self.assertEqual((report.cleaned_offset, report.records_before, report.records_removed,
                          report.tombstones_kept, report.segments_left_alone), (11, 11, 9, 1, 0))
        self.assertEqual([(record.offset, record.value) for record in log], [(9, b"9"), (10, None)])

    def test_the_compaction_of_the_guide_runs(self):
        self.assertEqual(self.run_python(guide_program("A durable map")),
                         "[b'3.20', None]\nb'3.20 EUR' None\n")

    def test_a_reader_is_closed_at_exit_and_in_a_child_while_a_thread_reads(self):
        self.run_python("""if True:
            import os, sys, threading, warnings, varve
            warnings.simplefilter("ignore", DeprecationWarning)  # about fork with threads
            class Service:
                def __del__(self):
                    self.reader.close()
            log, service, reading = varve.Log("log"), Service(), threading.Lock()
            log.append("a")
            service.reader = log.read()
            # A thread lets others run only inside a read, and has no reference to this module.
            scope = {"reading": reading, "reader": service.reader}
            exec('''if True:
                def read():
                    reading.release()
                    while True:
                        reader.seek(0)
                        next(reader)''', scope)
            reading.acquire()
            sys.setswitchinterval(1000)
            threading.Thread(target=scope["read"], daemon=True).start()
            reading.acquire()
            if not os.fork():
                service.reader.close()
                os._exit(0)
            assert os.wait()[1] == 0
            """)

    def test_a_program_exits_while_daemon_threads_are_in_the_library(self):
        for _ in range(3):
            self.run_python("""if True:
                import asyncio, threading, varve
                log = varve.Log("log", segment_bytes=16384)
                for number in range(20):
                    log.pin(f"reader-{number}", 0)
                async def follow():
                    async for record in log.read(follow=True):
                        running.release()
                calls = [log.pins, log.pins, log.compact, log.last_checkpoint, lambda: list(log),
                         lambda: asyncio.run(log.append_async("a")), lambda: asyncio.run(follow())]
                running = threading.Semaphore(0)
                def repeat(call):
                    while True:
                        call()
                for call in calls:
                    threading.Thread(target=repeat, args=[call], daemon=True).start()
                for _ in range(log.end_offset + 3):
                    running.acquire()
                """)

    def test_the_package_passes_no_callback_to_the_library(self):
        for source in (ROOT / "python/varve").glob("*.py"):
            self.assertNotIn("FUNCTYPE", source.read_text(), source)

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
        self.assertRaises(TypeError, log.append_batch, {"k": "v"}.items())
        with self.fails(Code.BATCH_TOO_LARGE):
            log.append(bytes(20000))
        self.assertEqual((values(log), log.pins()), ([b"a"], {}))

    def test_arguments_of_every_kind_are_converted(self):
        class Text(str):
            pass

        log, pairs = self.open(), [("a", b"1"), ("é", None)]
        kinds = [pairs, tuple(pairs), iter(pairs), dict(pairs), MappingProxyType(dict(pairs)),
                 [["a", bytearray(b"1")], (Text("é"), None)]]
        for headers in kinds:
            log.append(Text("\udcff"), headers=headers, timestamp_ms=-2**63)
        self.assertEqual([(record.value, record.headers, record.timestamp_ms) for record in log],
                         [(b"\xff", pairs, -2**63)] * len(kinds))
        for error, arguments in [
                (ValueError, {"headers": [("a",)]}), (TypeError, {"headers": [1]}),
                (TypeError, {"headers": {"a": 1}}), (TypeError, {"headers": 1}),
                (TypeError, {"key": [1]}), (UnicodeEncodeError, {"key": "\ud800"}),
                (ValueError, {"timestamp_ms": 2**63}), (TypeError, {"timestamp_ms": 1.5}),
                (ValueError, {"expected_epoch": 2**32}), (ValueError, {"ack": None}),
                (ValueError, {"timeout": -1}), (TypeError, {"timeout": "1"})]:
            with self.subTest(arguments):
                self.assertRaises(error, log.append, "b", **arguments)
        self.assertRaises(TypeError, varve.Reader)
        self.assertEqual(log.end_offset, len(kinds))

    def test_calls_leak_no_object(self):
        log, reader = self.open(), self.open("queue").open_reader("worker", ack="os")

        def work():
            offset = log.append(bytearray(3), key="é" * 3, headers=[("h" * 3, bytes(3))], ack="os")
            log.append_batch([log.read_one(offset), varve.Record("v", None, {"h": "v"})], ack="os")
            self.assertEqual(len([record.headers for record in log.read(offset)]), 3)
            reader.commit()
            log.readers()
            self.assertRaises(varve.Error, log.read_one, offset + 1000)
            self.assertRaises(TypeError, log.append_batch, [bytearray(3), 5])

        counts = []
        for _ in range(2):
            for _ in range(300):
                work()
            gc.collect()
            counts.append(sys.getallocatedblocks())
        self.assertLess(counts[1] - counts[0], 150)

    def test_a_generator_may_reuse_what_it_has_yielded(self):
        def chunks():
            buffer = bytearray(1)
            for buffer[0] in b"ab":
                yield buffer

        def records():
            record = varve.Record(None)
            for record.value in b"c", b"d":
                record.headers = (("h", chunk) for chunk in chunks())
                yield record

        log = self.open()
        self.assertEqual(log.append_batch(chunks()), range(2))
        self.assertEqual(asyncio.run(log.append_batch_async(records())), range(2, 4))
        self.assertEqual(values(log), [b"a", b"b", b"c", b"d"])
        self.assertEqual(log.read_one(3).headers, [("h", b"a"), ("h", b"b")])

    def test_a_mapping_is_refused_as_a_batch(self):
        log = self.open()
        for mapping in {"k": "v"}, dict.fromkeys(["a", "b"]):
            self.assertRaisesRegex(TypeError, "varve.Record", log.append_batch, mapping)
        self.assertEqual(log.end_offset, 0)

    def test_unpin_keeps_the_position_of_an_open_reader(self):
        log = self.open()
        with log.open_reader("worker"), self.fails(Code.LOCKED):
            log.unpin("worker")
        self.assertEqual(list(log.pins()), ["worker"])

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

    def test_a_writer_waits_for_its_turn(self):
        first = self.open()
        with self.fails(Code.LOCKED):
            self.open(open_timeout_ms=10)
        with self.interrupted():
            self.open(open_timeout_ms=float("inf"))
        with ThreadPoolExecutor(1) as pool:
            second = pool.submit(self.open, open_timeout_ms=timedelta(minutes=2))
            first.append("a")
            first.close()
        self.assertEqual(second.result().append("b"), 1)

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

    def test_the_stubs_declare_the_compiled_module(self):
        stubs = ast.parse((ROOT / "python/varve/_native.pyi").read_text()).body
        declared = [node for node in stubs if isinstance(node, ast.FunctionDef | ast.ClassDef)]
        self.assertCountEqual([node.name for node in declared],
                              [name for name, value in vars(_native).items() if callable(value)])
        for node in declared:
            if isinstance(node, ast.FunctionDef):
                self.assertRaisesRegex(TypeError, f"expected {len(node.args.posonlyargs)} arg",
                                       getattr(_native, node.name), *[None] * 20)

    def test_the_codes_are_those_of_the_header(self):
        header = (ROOT / "include/varve/c/status.h").read_text()
        self.assertEqual(re.findall(r"VARVE_ERROR_(\w+) = (\d+)", header),
                         [(code.name, str(code.value)) for code in Code])

    def test_the_program_of_the_guide_resumes(self):
        program = guide_program("Append and read")
        self.run_python(program)
        self.assertEqual(self.run_python(program), "3 b'paid'\n4 b'packed'\n5 b'shipped'\n")


if __name__ == "__main__":
    unittest.main()
