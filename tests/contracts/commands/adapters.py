"""The commands on a log directory, as columns of the contract."""

import datetime
import fcntl
import functools
import json
import os
import re
import shutil
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from full_volume import fill_with_files
from situations import MIDDLE, RECORDS, Command, timestamp_of

KEY = "1 " + "5a" * 32 + "\n"
CLOCK_REALTIME_COARSE = 5  # the clock of an append that does not wait for the disk
TEMPLATES = tempfile.TemporaryDirectory()


def varve(*words, text=""):
    return subprocess.run([os.environ["VARVE"], *map(str, words)], input=text, text=True,
                          capture_output=True)


def must(*words, text=""):
    result = varve(*words, text=text)
    assert result.returncode == 0, result.stderr
    return result.stdout


def lines(numbers, key=lambda number: number % MIDDLE):
    return "".join(json.dumps({"key": str(key(number)), "value": f"record {number}",
                               "timestamp": timestamp_of(number)}) + "\n" for number in numbers)


def key_file(folder, name, text):
    path = Path(folder) / name
    path.touch(0o600)
    path.write_text(text)
    return ["--key-file", path]


def moment():
    """A time after all earlier appends, and before all later ones."""
    milliseconds = time.time_ns() // 1_000_000 + 1
    while time.clock_gettime_ns(CLOCK_REALTIME_COARSE) // 1_000_000 < milliseconds:
        time.sleep(0.001)
    epoch = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
    return (epoch + datetime.timedelta(milliseconds=milliseconds)).isoformat()


@functools.cache
def template(encrypted):
    """A log with one append for each record, and the moment before each."""
    log = Path(TEMPLATES.name) / str(encrypted)
    flags = key_file(TEMPLATES.name, "key", KEY) if encrypted else []
    moments = []
    for number in range(RECORDS):
        moments.append(moment())
        must("append", log, "--json", *flags, text=lines([number]))
    return log, moments


def offsets_in(log):
    return [json.loads(line)["offset"] for line in must("read", log, "--json").splitlines()]


def range_in(text, before):
    return range(*map(int, re.search(before + r" ?\[(\d+), (\d+)\)", text).groups()))


def because(reason, *situations):
    return dict.fromkeys(situations, reason)


NO_POINT = because("it takes no position", "plan_counts_records_if_it_says_records",
                   "time_means_its_offset", "time_has_the_refusals_of_its_offset",
                   "point_after_the_data_is_refused", "point_before_the_data_is_refused")
NOT_BACK = because("it does not go back", "plan_says_when_it_splits_a_batch",
                   "going_back_uses_the_append_time_unless_told")
NOT_NIGHTLY = because("it does not delete by age", "nightly_trim_succeeds_whatever_is_old")
NO_DELETION = because("it deletes nothing", "plan_is_what_happens",
                      "deleting_succeeds_on_a_full_disk")
NO_KEY = because("it takes no key", "key_leaves_a_plain_log_plain")
WHOLE_LOG = {**NO_POINT, **NOT_BACK, **NOT_NIGHTLY}


class OnLog(Command):
    owns_mounts = False
    reading_flags = ["--dry-run"]

    def __init__(self, case):
        super().__init__(case)
        folder = tempfile.TemporaryDirectory()
        case.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.volume = self.folder / "volume"
        self.volume.mkdir()
        self.log = self.volume / "log"
        self.target = self.folder / "service" / "copy"
        self.target.parent.mkdir()

    @property
    def result(self):
        return self.target if self.copies else self.log

    def words(self, point):
        raise NotImplementedError

    def run(self, point=None, *flags):
        return varve(*self.words(MIDDLE if point is None else point), *flags, text="more\n")

    def clear(self):
        for log in self.log, self.target:
            shutil.rmtree(log, ignore_errors=True)

    def copy_template(self, encrypted):
        self.clear()
        shutil.copytree(template(encrypted)[0], self.log)

    def fill(self, gaps=False):
        if not gaps:
            return self.copy_template(encrypted=False)
        self.clear()
        # Nothing can go back into compacted records.
        compacted = MIDDLE if self.goes_back else RECORDS
        twice = sorted(2 * list(range(compacted)))
        must("append", self.log, "--json", text=lines(twice, key=str))
        must("compact", self.log, "--all")
        must("append", self.log, "--json", text=lines(range(compacted, RECORDS)))

    def fill_in_one_batch(self):
        self.clear()
        must("append", self.log, "--json", text=lines(range(RECORDS)))

    def fill_encrypted(self):
        self.copy_template(encrypted=True)
        if "key_leaves_a_plain_log_plain" in self.not_applicable:
            return []
        return key_file(self.folder, "decrypting", "none\n" + KEY)

    def key_flags(self):
        return key_file(self.folder, "key", KEY)

    def is_encrypted(self):
        read, append = varve("read", self.result), varve("append", self.result, text="plain\n")
        if append.returncode == 0:
            self.case.assertEqual(read.returncode, 0, read.stderr)
            return False
        self.case.assertIn("encrypted", append.stderr)
        return True

    def offsets(self):
        return offsets_in(self.result if (self.result / "MANIFEST").exists() else self.log)

    def time_of(self, number):
        return template(False)[1][number] if self.goes_back else timestamp_of(number)

    def delete_first(self, count):
        must("trim", self.log, "--before", count)

    def give_away(self, user, group, mode):
        try:
            for path in self.log, self.target.parent, *self.log.iterdir():
                os.chown(path, user, group)
                path.chmod(mode if path.is_file() else mode | 0o110)
        except OSError:
            self.case.skipTest("this needs root")

    def access(self):
        self.case.assertEqual(self.result.stat().st_uid, self.log.stat().st_uid)
        found = {file.name: file.stat() for file in self.result.iterdir()}
        return {name: (s.st_uid, s.st_gid, s.st_mode & 0o7777) for name, s in found.items()}

    def open_writer(self):
        lock = (self.log / "LOCK").open("r+b")
        fcntl.lockf(lock, fcntl.LOCK_EX)
        return lock

    def has_waiter(self):
        # The queue is in locks on the directory; see docs/internals/core.md.
        directory = os.open(self.log, os.O_RDONLY)
        queue = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 1 << 60, 1 << 60, 0)
        found = fcntl.fcntl(directory, fcntl.F_OFD_GETLK, queue)
        os.close(directory)
        return struct.unpack_from("h", found)[0] != fcntl.F_UNLCK

    def mount(self):
        if not self.owns_mounts:
            self.case.skipTest("this needs root")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "log", self.volume], check=True)
        self.case.addCleanup(subprocess.run, ["umount", "--lazy", self.volume], check=True)
        self.fill()

    def fill_on_full_disk(self):
        self.mount()
        fill_with_files(self.volume)

    def fill_on_read_only_mount(self):
        self.mount()
        subprocess.run(["mount", "-o", "remount,ro", self.volume], check=True)
        return self.reading_flags


class Append(OnLog):
    not_applicable = {**WHOLE_LOG, **NO_DELETION,
                      **because("it always writes", "reading_succeeds_on_a_read_only_mount")}

    def words(self, point):
        return "append", self.log


class Trim(OnLog):
    not_applicable = {**NOT_BACK, **because("nothing is that old, which a nightly job must survive",
                                            "point_before_the_data_is_refused")}

    def words(self, point):
        return "trim", self.log, "--before", point

    def promised(self, dry_run, offsets):
        return [offset for offset in offsets if offset not in range_in(dry_run.stdout, "offsets")]

    def obstruct(self):
        must("pin", "set", self.log, "reader", MIDDLE - 1)


class Truncate(Trim):
    not_applicable = NOT_NIGHTLY
    goes_back = True

    def words(self, point):
        return "truncate", self.log, "--from", point

    def obstruct(self):
        must("append", self.log, "--json", text=lines([RECORDS], key=lambda _: 1))
        must("compact", self.log, "--all")


class Restore(Truncate):
    not_applicable = {**NOT_NIGHTLY, **because("it needs room for a copy, and frees none",
                                               "deleting_succeeds_on_a_full_disk")}
    copies = True
    takes_lock = False
    reading_flags = []

    def words(self, point):
        return "restore", self.log, self.target, "--until", point

    def promised(self, dry_run, offsets):
        return [offset for offset in offsets if offset in range_in(dry_run.stdout, "offsets")]


class Compact(OnLog):
    not_applicable = {**WHOLE_LOG, **because(
        "it must write the records that stay before it deletes any; trim makes that room",
        "deleting_succeeds_on_a_full_disk")}

    def words(self, point):
        return "compact", self.log, "--all"

    def promised(self, dry_run, offsets):
        return offsets[int(re.search(r"would remove (\d+) superseded", dry_run.stdout)[1]):]


class Salvage(OnLog):
    not_applicable = {**WHOLE_LOG, **NO_KEY, **because(
        "it deletes no file, but keeps a copy of each damaged one",
        "deleting_succeeds_on_a_full_disk")}

    def words(self, point):
        return "salvage", self.log

    def copy_template(self, encrypted):
        super().copy_template(encrypted)
        frames = map(json.loads, must("dump", self.log, "--json").splitlines())
        frame = [frame for frame in frames if frame["base_offset"] == MIDDLE][-1]
        with (self.log / frame["file"]).open("r+b") as segment:
            segment.seek(frame["position"] + 60)
            segment.write(b"damage")

    def offsets(self):
        is_salvaged = varve("verify", self.log).returncode == 0
        return super().offsets() if is_salvaged else list(range(RECORDS))

    def promised(self, dry_run, offsets):
        return [offset for offset in offsets if offset not in range_in(dry_run.stdout, "offsets")]

    def fill_on_read_only_mount(self):
        self.copy_template = super().copy_template  # the dry run of a damaged log exits with 4
        return super().fill_on_read_only_mount()


class Backup(OnLog):
    not_applicable = {**WHOLE_LOG, **NO_DELETION, **NO_KEY}
    copies = True
    takes_lock = False
    reading_flags = []

    def words(self, point):
        return "backup", self.log, self.target

    def give_away(self, user, group, mode):
        super().give_away(user, group, mode)
        self.target.mkdir()  # one that the backup makes stays root's
        os.chown(self.target, user, group)


class Pin(OnLog):
    not_applicable = {**NOT_BACK, **NOT_NIGHTLY}

    def words(self, point):
        return "pin", "set", self.log, "audit", point

    def offsets(self):
        pins = [json.loads(line) for line in must("pin", "list", self.log, "--json").splitlines()]
        return [offset for offset in super().offsets() if not pins or offset >= pins[0]["offset"]]

    def promised(self, dry_run, offsets):
        return [offset for offset in offsets if offset >= int(dry_run.stdout.split()[-1])]

    def obstruct(self):
        self.delete_first(MIDDLE + 1)

    def fill_on_full_disk(self):
        self.mount()
        must(*self.words(0))  # moving it lets retention delete
        fill_with_files(self.volume)


class Configure(OnLog):
    not_applicable = WHOLE_LOG

    def words(self, point):
        return "configure", self.log, "--retention-age", "1ms"

    def promised(self, dry_run, offsets):
        return [offset for offset in offsets if offset not in range_in(dry_run.stdout, "offsets")]

    def fill_on_full_disk(self):
        self.mount()
        must("append", self.log, "--segment-bytes", "16KiB", text=("x" * 999 + "\n") * 100)
        fill_with_files(self.volume)


class ArchivePush(OnLog):
    not_applicable = WHOLE_LOG

    def __init__(self, case):
        super().__init__(case)
        self.url = (self.folder / "store").as_uri()
        self.deleting = ["--roll", "--keep-bytes", "0"]

    def words(self, point):
        return "archive", "push", self.log, self.url, *self.deleting

    def promised(self, dry_run, offsets):
        deleted = range_in(dry_run.stdout, "local offsets")
        return [offset for offset in offsets if offset not in deleted]

    def fill_on_full_disk(self):
        self.mount()
        self.clear()
        must("append", self.log, "--segment-bytes", "16KiB", text=("x" * 999 + "\n") * 100)
        self.deleting.remove("--roll")
        fill_with_files(self.volume)

    def fill_on_read_only_mount(self):
        self.mount()
        must("archive", "push", self.log, self.url + "-other", "--roll", "--pin", "")
        subprocess.run(["mount", "-o", "remount,ro", self.volume], check=True)
        self.deleting = []
        return ["--pin", ""]


class ArchiveRestore(OnLog):
    not_applicable = {
        **NOT_BACK, **NOT_NIGHTLY, **NO_DELETION, **NO_KEY,
        **because("it prints no plan", "plan_counts_records_if_it_says_records"),
        **because("it takes no time", "time_means_its_offset",
                  "time_has_the_refusals_of_its_offset")}
    copies = True
    takes_time = False
    takes_lock = False
    reading_flags = []

    def push(self, *flags):
        shutil.rmtree(self.volume / "store", ignore_errors=True)
        must("archive", "push", self.log, (self.volume / "store").as_uri(), "--roll", "--pin", "",
             *flags)

    def copy_template(self, encrypted):
        super().copy_template(encrypted)
        self.push()

    def delete_first(self, count):
        super().delete_first(count)
        self.push()

    def run(self, point=None, *flags):
        flags = [flag for flag in flags if flag != "--dry-run"]  # it has none
        return super().run(point, *flags)

    def words(self, point):
        return "archive", "restore", (self.volume / "store").as_uri(), self.target, "--from", point


ON_A_LOG = [Append, Trim, Truncate, Compact, Salvage, Backup, Restore, Pin, Configure]
ON_AN_ARCHIVE = [ArchivePush, ArchiveRestore]
