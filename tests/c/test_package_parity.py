"""Everything in the C API has a counterpart in the package, or a reason why it has none.

A new function, field, flag or setting of C fails here until it is in one of the two tables.
"""

import dataclasses
import inspect
import re
import unittest

import varve
from python_support import ROOT

# `Owner.name` is an attribute or a field, and `call(name)` a parameter. C's names lack `varve_`.
COUNTERPARTS = {
    "Log": "open open_with", "Log.close": "close shutdown", "Log.sync": "sync",
    "Log.append_batch": "append append_with", "Log.append_batch_async": "completions_append",
    "sync_async": "completions_sync", "Log.epoch": "epoch", "Log.roll": "roll",
    "Log.start_offset": "start_offset", "Log.end_offset": "end_offset",
    "Log.durable_offset": "durable_offset", "Log.find_time": "find_time",
    "Log.find_append_time": "find_append_time", "Log.truncate_prefix": "truncate_prefix",
    "Log.truncate_suffix": "truncate_suffix", "restart_at": "restart_at",
    "Log.compact": "compact", "Log.compact(dry_run)": "COMPACT_DRY_RUN",
    "Log.append(ack)": "append_options.ack ACK_DISK ACK_OS",
    "Log.append(expected_end)": "append_options.expected_end EXPECT_END",
    "Log.append(expected_epoch)": "append_options.expected_epoch EXPECT_EPOCH",
    "Log.append(timeout)": "append_options.room_timeout_ms",
    "Log.append_async(timeout)": "completions_watch_room",
    "Record.timestamp_ms": "RECORD_HAS_TIMESTAMP", "Record.headers": "header.name header.value",
    # Readers
    "Log.read_one": "read_one", "Log.read": "reader_open", "Log.read(until)": "reader_open_until",
    "Log.read(durable)": "READ_DURABLE READ_ACKNOWLEDGED",
    "Log.read(newest_first)": "READ_NEWEST_FIRST", "Reader.poll": "reader_next wait_readable",
    "Reader.poll_async": "completions_watch_reader", "Reader.commit(offset)": "reader_commit_at",
    "Log.open_reader": "log_open_reader", "Log.open_reader(start)": "FROM_START",
    "Log.open_reader(ack)": "COMMIT_OS", "Log.remove_reader": "log_remove_reader",
    "Log.readers": "log_readers", "SharedReader": "shared_reader_open",
    "SharedReader.take_async": "completions_watch_shared_reader",
    "KeyIndex": "key_index_open",
    # Pins and state
    "Log.pin": "pin_set", "Log.pin(expire_after_ms)": "PIN_KEEP_EXPIRY", "Log.find_pin": "pin_get",
    "Log.unpin": "pin_remove", "Log.pins": "pin_list log_pins pins_at pin.name",
    "Log.checkpoint": "checkpoint_set checkpoint_save checkpoint_write",
    "Log.checkpoint(keep_from)": "KEEP_NONE", "Log.remove_checkpoint": "checkpoint_remove",
    "Log.open_checkpoint": "checkpoint_open", "CheckpointReader.close": "checkpoint_close",
    "CheckpointReader.offset": "checkpoint_offset", "CheckpointReader.size": "checkpoint_bytes",
    "CheckpointReader.read": "checkpoint_next", "replay_now": "replay_now",
    "checkpoint_due": "checkpoint_due", "checkpoint_due(bytes_min)": "CHECKPOINT_BYTES_MIN",
    "store_value": "value_store value_store_binary", "load_value": "value_load value_load_binary",
    # Options and services
    "Log(keys)": "options_set_keys key.id key.secret", "Log.key_usage": "key_usage",
    "Log.retire_key": "key_retire", "Log(journal)": "options_set_journal",
    "Log(logger)": "options_set_logger LEVEL_DEBUG LEVEL_INFO LEVEL_WARN LEVEL_ERROR",
    "Journal": "journal_open", "Log.backup": "backup", "restore_backup": "restore_backup",
    "verify": "verify", "Log.metrics": "metrics_collect metrics.items metric.name",
    "Metric.kind": "METRIC_COUNTER METRIC_GAUGE METRIC_HISTOGRAM",
    "Metric.buckets": "metric.bucket_bounds_seconds metric.bucket_counts",
    "prometheus_text(logs)": "metrics.prometheus_text metric.log named_log.name named_log.log",
    "restore_sigbus_handler": "restore_sigbus_handler", "__version__": "version",
    # Errors
    "Error": "last_error error_take error.message",
    "Error.damaged_offsets": "last_error_damaged_offsets",
    "Error.available_offsets": "last_error_available_offsets",
    "Error.actual_end": "last_error_actual_end",
}

# What has the same name in Python, after this beginning.
SAME_NAMES = {
    "ERROR_": "Code", "compaction_report.": "CompactionReport", "damage.": "Damage",
    "error.": "Error", "journal_": "Journal", "key_index_": "KeyIndex", "metric.": "Metric",
    "pin.": "Pin", "reader_": "Reader", "record.": "Record", "record_view.": "StoredRecord",
    "shared_reader_": "SharedReader", "verify_report.": "VerifyReport",
}

# Patterns of the names without a counterpart.
REASONS = {
    r"\w+_free|options_new": "Python manages the memory",
    r"bytes\.\w+|range\.\w+|\w+\.(\w+_)?count|\w+\.flags|OK|END|NOT_FOUND":
        "Python has bytes, ranges, lists and None",
    r"append_async|sync_async|reader_watch|watch_room|watch_close":
        "no thread of the library calls Python; the coroutines use completions instead",
    r"completions_(open|close|next)|completion\.\w+": "each asyncio loop does this by itself",
    r"subscribe|subscription_\w+|SUBSCRIBE_NO_PIN":
        "no thread of the library calls Python; a thread or task iterates with follow=True",
    r"set_thread_hook": "no thread of the library calls Python",
    r"reader_next_block|record_block\.\w+|column\.\w+":
        "for slow calls into C; the package's iteration is compiled",
}


def names_of_c() -> set[str]:
    """Functions, constants, and fields as `struct.field`."""
    headers = "".join(path.read_text() for path in (ROOT / "include/varve/c").glob("*.h"))
    code = re.sub(r"/\*.*?\*/", "", headers, flags=re.S)
    names = {*re.findall(r"^(?!typedef)\w[\w* ]*\svarve_(\w+)\(", code, re.M),
             *re.findall(r"\bVARVE_(\w+) =", code), *re.findall(r"#define VARVE_(\w+) +\S", code)}
    for struct, body in re.findall(r"struct varve_(\w+) \{(.*?)\}", code, re.S):
        names.update(f"{struct}.{field}" for field in re.findall(r"(\w+)(?:\[\w*\])?;", body))
    return names


def exists(counterpart: str) -> bool:
    path, _, parameter = counterpart.rstrip(")").partition("(")
    found: object = varve
    for name in path.split("."):
        if name in getattr(found, "__annotations__", ()) and not parameter:
            return True
        if (found := getattr(found, name, None)) is None:
            return False
    return not parameter or (callable(found) and parameter in inspect.signature(found).parameters)


def is_covered(name: str) -> bool:
    return (any(name in names.split() for names in COUNTERPARTS.values())
            or any(name.startswith(begin) and exists(f"{owner}.{name.removeprefix(begin)}")
                   for begin, owner in SAME_NAMES.items())
            or any(re.fullmatch(pattern, name) for pattern in REASONS))


class Parity(unittest.TestCase):
    def test_every_name_of_c_has_a_counterpart_or_a_reason(self) -> None:
        names = names_of_c()
        self.assertLessEqual({"open", "pins_at", "pin.offset", "ACK_OS", "KEEP_NONE"}, names)
        self.assertEqual(sorted(name for name in names if not is_covered(name)), [])
        for invented in "salvage", "reader_rewind", "append_options.priority", "ERROR_NEW":
            self.assertFalse(is_covered(invented))

    def test_the_tables_name_only_what_exists(self) -> None:
        names = names_of_c()
        self.assertEqual([name for name in COUNTERPARTS if not exists(name)], [])
        self.assertEqual(set(" ".join(COUNTERPARTS.values()).split()) - names, set())
        self.assertEqual([pattern for pattern in REASONS
                          if not any(re.fullmatch(pattern, name) for name in names)], [])

    def test_every_call_that_appends_can_wait_for_room(self) -> None:
        """C has one struct of options for all of them, so the tables have each field only once."""
        calls = {f"{owner}.{name}" for owner in ("Log", "KeyIndex")
                 for name in dir(getattr(varve, owner))
                 if not name.startswith("_") and exists(f"{owner}.{name}(ack)")}
        self.assertLessEqual({"Log.append", "KeyIndex.update"}, calls)
        self.assertEqual({call for call in calls if not exists(f"{call}(timeout)")},
                         {"Log.open_reader"})  # its `ack` is for commits

    def test_every_setting_is_a_typed_argument(self) -> None:
        calls = {"log": varve.Log, "journal": varve.Journal, "backup": varve.Log.backup,
                 "restore": varve.restore_backup}
        others = {"self", "backup", "directory", "journal", "keys", "logger", "untyped"}
        source = (ROOT / "src/c/settings.cpp").read_text()
        tables = dict(re.findall(r"Setting<\w+> (\w+)_settings\[\](.*?)^\};", source, re.M | re.S))
        self.assertEqual(tables.keys(), calls.keys())
        for table, call in calls.items():
            typed = set(inspect.signature(call).parameters) - others
            if call is varve.Log:
                typed |= {f"compaction_{one.name}" for one in dataclasses.fields(varve.Compaction)}
            names = re.findall(r'^    \{"([\w.]+)",', tables[table], re.M)
            self.assertEqual(typed, {name.replace(".", "_") for name in names})


if __name__ == "__main__":
    unittest.main()
