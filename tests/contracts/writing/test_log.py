"""The writing contract for a plain log: C++, C, Python and `varve append`."""

import array
import asyncio
import base64
import contextlib
import ctypes
import importlib
import json
import os
import subprocess
import sys
import tempfile
import unittest
from datetime import datetime, timedelta, timezone

from situations import SITUATIONS, Adapter, Record, Refused
from table import table

sys.path.insert(0, os.environ["PACKAGE"])
varve = importlib.import_module("varve")

NO_TEXT = "it reads no text: records and times have types"


def command(*words, text=""):
    done = subprocess.run([os.environ["VARVE"], *words], input=text, capture_output=True,
                          encoding="utf-8", timeout=120)
    if done.returncode == 3:
        raise Refused(done.stderr)
    done.check_returncode()
    return done.stdout


def mapped(record, convert):
    """Returns the key, the value and the headers, with each value converted unless it is None."""
    def present(data):
        return None if data is None else convert(data)
    return (present(record.key), present(record.value),
            [(name, present(value)) for name, value in record.headers])


class ToLog(Adapter):
    def __init__(self, case):
        super().__init__(case)
        self.folder = case.enterContext(tempfile.TemporaryDirectory())
        self.path = self.folder + "/log"
        varve.Log(self.path).close()

    def stored(self):
        with varve.Log(self.path, access="read_only") as log:
            return [Record(one.value, one.key,
                           tuple((name.encode(errors="surrogateescape"), value)
                                 for name, value in one.headers), one.timestamp_ms) for one in log]

    def export_of(self, records):
        with varve.Log(self.folder + "/source") as source:
            source.append_batch([varve.Record(*record) for record in records])
        return command("read", self.folder + "/source", "--json")


class Probed(ToLog):
    """The probe uses the interface that has the name of the class."""

    def __init__(self, case):
        super().__init__(case)
        self.probe = subprocess.Popen([os.environ["PROBE"], self.path, type(self).__name__],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        case.addCleanup(self.close)

    def close(self):
        self.probe.communicate(timeout=120)
        self.case.assertEqual(self.probe.returncode, 0)

    def ask(self, *words):
        spelled = ("-" if word is None else "=" + word.hex() if isinstance(word, bytes) else word
                   for word in words)
        print(*spelled, file=self.probe.stdin, flush=True)
        answer = self.probe.stdout.readline()
        self.case.assertTrue(answer, "the probe has ended")
        if answer != "stored\n":
            raise Refused(answer)

    def append(self, record, form):
        self.ask("append", form, record.key, record.value, *sum(record.headers, ()))


class Append(Probed):
    not_applicable = {"headers_in_another_shape": "a Header is a struct",
                      "time_from_postgresql": NO_TEXT, "export_and_import": NO_TEXT}
    text_forms = ("c_string", "u8string")
    byte_forms = ("string", "string_view", "Bytes", "span_of_uint8", "vector_of_byte",
                  "vector_of_char", "vector_of_uint8")

    def append_temporaries(self, values):
        self.ask("temporaries", *values)

    def append_array(self, value):
        self.ask("array", value)

    def append_addresses(self, texts):
        self.ask("addresses", *(text.encode() for text in texts))

    def append_at(self, time):
        since = datetime.fromisoformat(time) - datetime(1970, 1, 1, tzinfo=timezone.utc)
        self.ask("at", since // timedelta(microseconds=1))


class AppendAsync(Append):
    pass


class Batch(Append):
    pass


class C(Probed):
    not_applicable = {
        **Append.not_applicable,
        **dict.fromkeys(["view_of_a_temporary", "char_array", "object_of_addresses"],
                        "nothing converts to a varve_bytes; the caller sets its pointer and size"),
        "time_finer_than_a_millisecond": "a time is a whole number of milliseconds"}
    text_forms = ()


class Python(ToLog):
    not_applicable = {"time_from_postgresql": "a database driver returns a datetime"}
    forms = {"str": bytes.decode, "bytes": bytes, "bytearray": bytearray, "memoryview": memoryview,
             "array": lambda data: array.array("b", data),
             "ctypes": lambda data: (ctypes.c_char * len(data))(*data)}
    text_forms, byte_forms = ("str",), tuple(forms)[1:]

    def __init__(self, case):
        super().__init__(case)
        self.log = case.enterContext(varve.Log(self.path))

    def one(self, value, **fields):
        self.log.append(value, **fields)

    def many(self, records):
        self.log.append_batch(records)

    @contextlib.contextmanager
    def refusals(self):
        try:
            yield
        except (TypeError, ValueError) as error:
            raise Refused(str(error)) from error

    def append(self, record, form):
        key, value, headers = mapped(record, self.forms[form])
        self.one(value, key=key, headers=headers)

    def append_temporaries(self, values):
        self.many(varve.Record(memoryview(bytearray(value))) for value in values)

    def append_array(self, value):
        self.one(self.forms["ctypes"](value))

    def append_addresses(self, texts):
        with self.refusals():
            self.one((ctypes.py_object * len(texts))(*texts))

    def append_with_headers(self, headers):
        with self.refusals():
            self.one("value", headers=headers)

    def append_at(self, time):
        self.one("value", timestamp_ms=datetime.fromisoformat(time))

    def import_export_of(self, records):
        self.many(map(varve.Record.from_json, self.export_of(records).splitlines()))


class PythonAsyncio(Python):
    def one(self, value, **fields):
        asyncio.run(self.log.append_async(value, **fields))

    def many(self, records):
        asyncio.run(self.log.append_batch_async(records))


class Command(ToLog):
    not_applicable = dict.fromkeys(["view_of_a_temporary", "char_array", "object_of_addresses"],
                                   "its input is text")
    forms = {"text": bytes.decode,
             "bytes": lambda data: {"base64": base64.b64encode(data).decode()}}

    def send(self, **fields):
        command("append", self.path, "--json", text=json.dumps({"value": "value", **fields}))

    def append(self, record, form):
        key, value, headers = mapped(record, self.forms[form])
        self.send(key=key, value=value,
                  headers=[{"name": name.decode(), "value": data} for name, data in headers])

    def append_with_headers(self, headers):
        self.send(headers=headers)

    def append_at(self, time):
        self.send(timestamp=time)

    append_at_text = append_at

    def import_export_of(self, records):
        command("append", self.path, "--json", text=self.export_of(records))


Writing = table(SITUATIONS, [Append, AppendAsync, Batch, C, Python, PythonAsyncio, Command])

if __name__ == "__main__":
    unittest.main()
