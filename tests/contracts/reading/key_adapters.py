"""The columns of KeyIndex. It looks up keys instead of reading in order, so it has its own check of
each rule. The record at offset N has the key N, in four digits."""

import os
import subprocess

import log_situations
import situations
from plain_log import PATIENCE_SECONDS, PlainLog
from probe_adapters import Probed, in_c, in_writer
from python_adapters import Python, varve
from situations import (END, ENOUGH, ERROR, IN_FOREGROUND, RECORDS, WITHOUT_POSITION, Read,
                        check_error, damaged_offsets, fill, value, values)


def check_found(case, adapter, *offsets, era="old"):
    for offset in offsets:
        read = adapter.find(offset)
        case.assertEqual(read.values, [value(offset, era)], read.text)


def check_absent(case, adapter, *offsets):
    for offset in offsets:
        case.assertEqual(adapter.find(offset)[:2], ([], END))


def check_damaged(case, adapter, damaged, *offsets):
    for offset in offsets:
        read = adapter.find(offset)
        check_error(case, read)
        case.assertIn(damaged, damaged_offsets(case, read))


def open_filled(case, adapter):
    fill(adapter)
    adapter.open()
    check_found(case, adapter, 7, 249, RECORDS - 1)


def passed_by_trim(case, adapter):
    open_filled(case, adapter)
    adapter.trim(250)
    check_absent(case, adapter, 7, 249)
    check_found(case, adapter, 250)


def passed_by_retention(case, adapter):
    open_filled(case, adapter)
    start = adapter.expire()
    check_absent(case, adapter, 7, start - 1)
    check_found(case, adapter, RECORDS - 1)


def damaged(case, adapter):
    fill(adapter)
    adapter.damage(150)
    adapter.open()
    check_damaged(case, adapter, 150, 7, 150, RECORDS, 7)
    check_found(case, adapter, 200)
    adapter.append([value(7, "new")])
    check_found(case, adapter, 7, era="new")
    adapter.trim(200)
    check_absent(case, adapter, 150, RECORDS)


def check_damaged_end(case, adapter, kill=None):
    fill(adapter)
    if kill is not None:
        adapter.stop_writer(kill)
    adapter.damage(RECORDS - 1)
    adapter.open()
    check_damaged(case, adapter, RECORDS - 1, 7, RECORDS - 1, RECORDS)


def last_segment_lost(case, adapter):
    fill(adapter)
    first_lost = adapter.lose_last_segment()
    adapter.open()
    for offset in 7, first_lost, 7:
        check_error(case, adapter.find(offset), first_lost)


def append_waits_for_its_sync(case, adapter):
    adapter.append(values(0, 3))
    adapter.begin_append(value(2, "new"))
    adapter.open()
    check_found(case, adapter, 2)
    adapter.finish_append()
    check_found(case, adapter, 2, era="new")


def append_needs_no_sync(case, adapter):
    open_filled(case, adapter)
    adapter.append_unsynced(value(7, "new"))
    check_found(case, adapter, 7, era="new")


def suffix_truncated(case, adapter):
    open_filled(case, adapter)
    adapter.append([value(7, "new")])
    check_found(case, adapter, 7, era="new")
    adapter.truncate(20)
    adapter.append(values(30, RECORDS + 50, "new"))
    check_found(case, adapter, 7)
    check_absent(case, adapter, 20, 29)
    check_found(case, adapter, 30, 249, era="new")


def suffix_truncated_ahead(case, adapter):
    open_filled(case, adapter)
    adapter.append([value(7, "new"), value(8, "new")])
    adapter.truncate(RECORDS + 1)
    check_found(case, adapter, 7, era="new")
    check_found(case, adapter, 8)


def log_replaced(case, adapter):
    open_filled(case, adapter)
    adapter.replace()
    adapter.append(values(0, RECORDS, "new"))
    for _ in range(2):
        read = adapter.find(7)
        case.assertTrue(read.stop == ERROR or read.values == [value(7, "new")], read)


def inherited(case, adapter):
    open_filled(case, adapter)
    read = adapter.read_in_child()
    check_error(case, read)
    case.assertIn("fork", read.text)
    check_found(case, adapter, 7)


def closed(case, adapter):
    open_filled(case, adapter)
    adapter.close()
    for offset in 7, RECORDS:
        check_error(case, adapter.find(offset))


class Lookups:
    """`find` returns a Read with the key's value, or with END if it is absent."""

    not_applicable = WITHOUT_POSITION | IN_FOREGROUND | {
        "starts_before_the_log": "it has no starting point",
        "nothing_arrives": "it never waits for a key"}
    own_checks = {
        situations.passed_by_trim: passed_by_trim,
        situations.passed_by_retention: passed_by_retention,
        situations.damaged: damaged,
        situations.damaged_at_the_end: check_damaged_end,
        situations.last_segment_lost: last_segment_lost,
        situations.append_waits_for_its_sync: append_waits_for_its_sync,
        situations.append_needs_no_sync: append_needs_no_sync,
        situations.suffix_truncated: suffix_truncated,
        situations.log_replaced: log_replaced,
        situations.inherited: inherited,
        situations.closed: closed,
        log_situations.damaged_end_of_closed_log: lambda *cell: check_damaged_end(*cell, False),
        log_situations.damaged_end_of_killed_log: lambda *cell: check_damaged_end(*cell, True),
        log_situations.suffix_truncated_ahead: suffix_truncated_ahead,
    }


class KeyIndex(Lookups, Probed):
    kind = "keys"

    def find(self, offset):
        if not self.refusal:
            self.probe.do("select", f"{offset:04}")
        return self.read_once(1)


class PythonKeyIndex(Lookups, Python):
    key = ""

    def make_reader(self, start):
        return varve.KeyIndex(self.log)

    def loop(self, count):
        try:
            record = self.reader.find(self.key)
            return Read([record.value.decode()], ENOUGH) if record else Read([], END)
        except varve.Error as error:
            return Read([], ERROR, str(error))

    def find(self, offset):
        self.key = f"{offset:04}"
        return self.read_once(1)


class CommandKey(Lookups, PlainLog):
    not_applicable = Lookups.not_applicable | dict.fromkeys(
        ["inherited", "closed"], "it lends no handle")

    def open(self, start=None):
        """Each lookup is a process."""

    def find(self, offset):
        done = subprocess.run([os.environ["VARVE"], "read", self.directory, f"--key={offset:04}"],
                              text=True, capture_output=True, timeout=PATIENCE_SECONDS, check=False)
        stop = ERROR if done.returncode else ENOUGH if done.stdout else END
        return Read(done.stdout.split(), stop, done.stderr)


COLUMNS = [KeyIndex, in_writer(KeyIndex), in_c(KeyIndex), PythonKeyIndex, CommandKey]
