"""C++, C and Python document the same errors for the same call.

It compares varve's own codes. A comment has those that it names, and those of the calls that it
refers to with "the errors of", "those of" or "Errors: as".
"""

import importlib
import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/docsite"))
declarations, headers, package = map(
    importlib.import_module, ["declarations", "headers", "package"])

# Each row is one call in C++, C and Python. Where a language needs several, "+" joins them. In C++
# it also adds the header or the type that has the details.
CALLS = [row.split() for row in """
    Log::open                       varve_open                  Log.__init__
    Log::close                      varve_close                 Log.close
    Log::append                     varve_append_with           Log.append_batch
    Log::sync                       varve_sync                  Log.sync
    Log::read                       varve_read_one              Log.read_one
    Log::find                       varve_find_time             Log.find_time
    Log::find_append_time           varve_find_append_time      Log.find_append_time
    Log::truncate_prefix            varve_truncate_prefix       Log.truncate_prefix
    Log::truncate_suffix            varve_truncate_suffix       Log.truncate_suffix
    Log::roll                       varve_roll                  Log.roll
    Log::compact                    varve_compact               Log.compact
    Log::checkpoint                 varve_checkpoint_set        Log.checkpoint
    Log::last_checkpoint            varve_checkpoint_open       Log.last_checkpoint
    Log::remove_checkpoint          varve_checkpoint_remove     Log.remove_checkpoint
    Log::pin+NamedPin               varve_pin_set               Log.pin
    Log::find_pin                   varve_pin_get               Log.find_pin
    Log::unpin                      varve_pin_remove            Log.unpin
    Log::pins                       varve_log_pins              Log.pins
    named_reader.hpp+NamedPin       varve_log_open_reader       Log.open_reader
    named_reader.hpp+NamedPin       varve_log_remove_reader     Log.remove_reader
    Log::readers                    varve_log_readers           Log.readers
    Log::key_usage                  varve_key_usage             Log.key_usage
    Log::retire_key                 varve_key_retire            Log.retire_key
    Log::snapshot+snapshot          varve_backup                Log.backup
    restore                         varve_restore_backup        restore_backup
    verify                          varve_verify                verify
    Reader::next+Reader::wait       varve_reader_next           Reader.poll
    Reader::commit                  varve_reader_commit_at      Reader.commit
    SharedReader::take              varve_shared_reader_take    SharedReader.take
    SharedReader::done              varve_shared_reader_done    SharedReader.done
    SharedReader::skip_to           varve_shared_reader_skip_to SharedReader.skip_to
    store_value                     varve_value_store           store_value
    load_value                      varve_value_load            load_value
    sync_async                      varve_sync_async            sync_async
    restart_at                      varve_restart_at            restart_at
    replay_now                      varve_replay_now            replay_now
    KeyIndex::records               varve_key_index_records     KeyIndex.records
    KeyIndex::append_if             varve_key_index_append_if   KeyIndex.append_if
    Journal::open                   varve_journal_open          Journal.__init__
    Journal::close                  varve_journal_close         Journal.close
    Journal::write_back             varve_journal_write_back    Journal.write_back
    Journal::release_missing        varve_journal_release_missing Journal.release_missing
    restore_sigbus_handler          varve_restore_sigbus_handler restore_sigbus_handler
    """.strip().splitlines()]

# The codes that only some of the languages can report for a call, by its name in Python.
DIFFERENT: dict[tuple[str, str], str] = {
    ("Journal.write_back", "CLOSED"): "C frees a journal when it closes it",
    ("Journal.release_missing", "CLOSED"): "C frees a journal when it closes it",
    ("SharedReader.skip_to", "INVALID_ARGUMENT"): "only C++ can pass a reader without a name",
    ("replay_now", "INVALID_ARGUMENT"): "only C++ has empty handlers",
    ("sync_async", "INVALID_ARGUMENT"): "only C++ can write to a replica",
    ("verify", "CORRUPT"): "C++ returns damage in the report",
}

CODE_FORMS = {"cpp": r"Errc::(\w+)", "c": r"\b([A-Z_]{4,})\b", "python": r"Code\.(\w+)"}
NAME = r"\b[\w:.]*\w(?:\(\))?"
REFERENCE = re.compile(
    rf"(?:(?:errors|those|others) of|Errors: as|\bor as) ({NAME}(?:(?:,| and) {NAME})*)")
# The codes of replicas are not among them. Any call of C and Python can report INTERNAL.
CODES = set(re.findall(r"VARVE_ERROR_(\w+) =", (ROOT / "include/varve/c/status.h").read_text())
            ) - {"INTERNAL"}


class Language:
    def __init__(self, name: str, api) -> None:
        self.code_form = CODE_FORMS[name]
        self.comments = {file.removeprefix("include/varve/"): text
                         for file, text in api.preambles.items()}
        for one in declarations.with_members(api.declarations):
            self.comments[one.name] = f"{self.comments.get(one.name, '')} {one.block.comment}"

    def errors(self, name: str, callers: tuple[str, ...] = ()) -> set[str]:
        comment = " ".join(self.comments[name].split())
        codes = {code.upper() for code in re.findall(self.code_form, comment)} & CODES
        scope = re.sub(r"\w+$", "", name)
        for other in re.findall(NAME, " ".join(REFERENCE.findall(comment))):
            other = other.removesuffix("()")
            for full in scope + other, other:
                if full in self.comments and full not in (name, *callers):
                    codes |= self.errors(full, (name, *callers))
                    break
        return codes


class Errors(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        apis = headers.read_headers(ROOT) | {"python": package.read_package(ROOT)}
        cls.languages = {name: Language(name, apis[name]) for name in CODE_FORMS}

    def test_a_comment_has_the_errors_of_the_calls_that_it_refers_to(self) -> None:
        for language, call in zip(self.languages.values(),
                                  ["Log::find", "varve_find_time", "Log.find_append_time"]):
            self.assertIn("CORRUPT", language.errors(call))
            self.assertNotIn("FULL", language.errors(call))

    def test_the_languages_agree(self) -> None:
        lacking = {}
        for row in CALLS:
            errors = {name: set().union(*map(language.errors, calls.split("+")))
                      for (name, language), calls in zip(self.languages.items(), row)}
            for code in set.union(*errors.values()) - set.intersection(*errors.values()):
                lacking[row[-1], code] = [name for name in errors if code not in errors[name]]
        self.assertEqual([f"{call}: {code} is missing in {' and '.join(names)}"
                          for (call, code), names in sorted(lacking.items())
                          if (call, code) not in DIFFERENT], [])
        self.assertEqual(DIFFERENT.keys() - lacking.keys(), set())


if __name__ == "__main__":
    unittest.main()
