"""What the Python package stores of its arguments, and how it words its refusals."""

import array
import ctypes
import json
import mmap
import re
import unittest
from datetime import datetime, timedelta, timezone

import varve
from python_support import ROOT, Case, values
from varve import Code
from varve._wording import in_python_terms


class Point(ctypes.Structure):
    _fields_ = [("Over", ctypes.c_uint8), ("size", ctypes.c_uint8)]


class Named(ctypes.Structure):
    _fields_ = [("id", ctypes.c_int), ("name", ctypes.c_char_p)]


class Arguments(Case):
    def test_addresses_and_numbers_are_refused_wherever_bytes_are_taken(self):
        log = self.open()
        calls = [log.append, lambda data: log.append("v", key=data),
                 lambda data: log.append("v", headers={"name": data}),
                 lambda data: log.append_batch([data]), lambda data: log.checkpoint(0, data),
                 lambda data: varve.store_value(log, "name", data)]
        objects = (ctypes.py_object * 1)("text")
        addresses = [objects, memoryview(objects), (ctypes.c_char_p * 1)(b"text"), Named(1, b"a"),
                     ctypes.c_wchar_p("text"), ctypes.c_void_p(1), ctypes.pointer(ctypes.c_int())]
        for call in calls:
            for data in addresses:
                self.assertRaisesRegex(TypeError, "holds addresses", call, data)
            for number in 7, ctypes.c_int64(7), ctypes.c_uint8(7), ctypes.c_double(7):
                self.assertRaisesRegex(TypeError, "expected a str or a bytes-like", call, number)
        self.assertEqual((values(log), log.last_checkpoint()), ([], None))

    def test_arrays_and_structures_of_numbers_are_stored(self):
        log = self.open()
        log.append_batch([Point(1, 2), array.array("H", [257]), memoryview(b"a-b")[::2]])
        self.assertEqual(values(log), [b"\1\2", b"\1\1", b"ab"])

    def test_a_batch_is_no_table_and_no_single_value(self):
        class Table:
            columns = ["order", "amount"]

            def __iter__(self):
                return iter(self.columns)

        class Column(list):
            ndim = 1

            def keys(self):
                return range(len(self))

        log = self.open()
        self.assertRaisesRegex(TypeError, "for each row", log.append_batch, Table())
        for value in mmap.mmap(-1, 3), ctypes.create_string_buffer(b"abc"):
            self.assertRaisesRegex(TypeError, "append for one value", log.append_batch, value)
        log.append_batch(Column(["a", "b"]))
        self.assertEqual(values(log), [b"a", b"b"])

    def test_a_time_is_cut_off_and_must_have_one_meaning(self):
        log = self.open()
        time = datetime(2024, 2, 29, 12, 30, 0, 999, timezone(timedelta(hours=1)))
        log.append_batch([varve.Record("v", timestamp_ms=one) for one in (time, 1709206200000.9)])
        self.assertEqual([record.timestamp_ms for record in log], [1709206200000] * 2)
        self.assertEqual(log.find_time(time), 0)
        with self.assertRaisesRegex(ValueError, "no time zone"):
            log.append("v", timestamp_ms=time.replace(tzinfo=None))
        with self.assertRaisesRegex(TypeError, "milliseconds since 1970"):
            log.append("v", timestamp_ms=time.timestamp())

    def test_from_json_takes_every_printed_time_and_refuses_other_text(self):
        printed = {"key": None, "value": "v", "headers": [],
                   "timestamp": "0000-03-01T00:00:00.001Z"}
        self.assertEqual(varve.Record.from_json(json.dumps(printed)).timestamp_ms, -62162035199999)
        for other in [], {}, {**printed, "value": {"a": 1}}, {**printed, "headers": {"a": "b"}}:
            self.assertRaises(ValueError, varve.Record.from_json, json.dumps(other))

    def test_none_keeps_the_default_of_every_setting(self):
        for opened in varve.Log, varve.Journal:
            settings = dict.fromkeys(opened.__init__.__kwdefaults__)
            opened(self.folder / opened.__name__, **settings).close()


class Errors(Case):
    def test_the_code_is_a_member(self):
        self.open()
        with self.assertRaises(varve.Error) as caught:
            self.open()
        self.assertIs(caught.exception.code, Code.LOCKED)

    def test_errors_have_the_names_of_python(self):
        with self.fails(Code.INVALID_ARGUMENT, " drop_oldest needs a limit; set log_bytes_max"):
            self.open(drop_oldest=True)
        with self.fails(Code.INVALID_ARGUMENT, " Compaction.max_lag_ms must"):
            self.open(compaction=varve.Compaction(min_lag_ms=2, max_lag_ms=1))
        with self.fails(Code.INVALID_ARGUMENT, " write_back_age_ms must"):
            varve.Journal(self.folder / "journal", write_back_age_ms=0)
        with self.fails(Code.INVALID_ARGUMENT, r"with Log\.open_reader"):
            self.open().read().commit()
        with self.fails(Code.INVALID_ARGUMENT, "the setting retention_age_ms must"):
            self.open(retention_age_ms=-1)
        with self.fails(Code.INVALID_ARGUMENT, "the setting Compaction.min_lag_ms must"):
            self.open(compaction=varve.Compaction(min_lag_ms=-1))
        with self.fails(Code.INVALID_ARGUMENT, "use one of: .* sync_every_ms"):
            self.open(sync_every=1)

    def test_every_option_in_a_message_of_the_core_has_a_name_in_python(self):
        sources = [*ROOT.glob("src/core/*/*pp"), *ROOT.glob("include/varve/detail/*/*pp")]
        quoted = " ".join(text for source in sources
                          for text in re.findall(r'"[^"\n]*"', source.read_text()))
        names = {in_python_terms(name) for name in re.findall(r"\bOptions::\w+", quoted)}
        self.assertIn("segment_bytes", names)
        self.assertEqual({name for name in names if " " not in name}
                         - set(varve.Log.__init__.__kwdefaults__), set())


class Imports(Case):
    def test_a_second_import_has_the_classes_of_the_first(self):
        self.run_python("""if True:
            import importlib, sys, varve
            log = varve.Log("log")
            for name in [name for name in sys.modules if name.partition(".")[0] == "varve"]:
                del sys.modules[name]
            second = importlib.import_module("varve")
            assert second is not varve
            assert all(getattr(second, name) is getattr(varve, name) for name in varve.__all__)
            log.append_batch([varve.Record("a"), second.Record("b")])
            assert [record.value for record in log] == [b"a", b"b"]
            try:
                second.Log("log")
                raise AssertionError("it has two writers")
            except varve.Error:
                log.close()
            """)

    def test_a_program_exits_while_a_daemon_thread_frees_a_batch(self):
        self.run_python("""if True:
            import threading, time, varve
            freeing = threading.Event()
            class Upload(varve.Record):
                def __del__(self, sleep=time.sleep):
                    freeing.set()
                    while True:
                        sleep(0)
            class Slow:  # lets that thread ask for the GIL while the interpreter ends
                def __del__(self, sleep=time.sleep):
                    sleep(0.05)
            log = varve.Log("log")
            uploads = (Upload("a") for _ in range(1))
            threading.Thread(target=log.append_batch, args=[uploads], daemon=True).start()
            freeing.wait()
            time.slow = Slow()
            """)


if __name__ == "__main__":
    unittest.main()
