"""The contract of the commands that change a log or a broker: each situation, written once."""

import datetime
import re
import threading

RECORDS = 6
MIDDLE = 3
LOCKED = 5  # the exit status
LONG_AGO = "2001-01-01T00:00:00Z"
FAR_AHEAD = "2200-01-01T00:00:00Z"


def timestamp_of(number):
    """The timestamp that a record is given: that of its event, long before it is appended."""
    return f"2024-03-{number + 1:02}T08:00:00.000Z"


class Command:
    """Drives one command. A method is needed only if a situation that applies calls it."""

    not_applicable = {}
    goes_back = False  # it keeps the records before its point, and not those from it on
    copies = False  # its result is a new log
    takes_time = True
    takes_lock = True  # otherwise it works beside a writer

    def __init__(self, case):
        self.case = case

    def fill(self, gaps=False):
        """Starts anew with RECORDS records from offset 0 on, which have `timestamp_of(number)`.
        With `gaps`, offsets without a record lie between them."""
        raise NotImplementedError

    def run(self, point=None, *flags):
        """Runs the command, and returns its CompletedProcess with text. `point` is a POSITION;
        None stands for any call that has work to do. `flags` may have --dry-run."""
        raise NotImplementedError

    def offsets(self):
        """The offsets of the records that the command has left, copied or protected. Before it
        has run, those of all records."""
        raise NotImplementedError

    def promised(self, dry_run, offsets):
        """Those of `offsets` that will be left, by the output of that dry run."""
        raise NotImplementedError

    def time_of(self, number):
        """A time that stands for that record, unless the command is told otherwise."""
        return timestamp_of(number)

    def delete_first(self, count):
        """Deletes the oldest records."""
        raise NotImplementedError

    def obstruct(self):
        """Gives the command a reason to refuse the offset MIDDLE."""
        raise NotImplementedError

    # Only for the commands on a directory.

    def fill_in_one_batch(self):
        raise NotImplementedError

    def fill_encrypted(self):
        """Like fill(). Returns the flags that give the command the key."""
        raise NotImplementedError

    def key_flags(self):
        raise NotImplementedError

    def is_encrypted(self):
        """Whether the log that the command has left needs a key, to read it or to append."""
        raise NotImplementedError

    def give_away(self, user, group, mode):
        """Gives the log, and the place for its copy, to that user."""
        raise NotImplementedError

    def access(self):
        """The (user, group, mode) of each file of the log that the command has left, by name."""
        raise NotImplementedError

    def open_writer(self):
        """Takes the writer's lock. Returns the file whose closing releases it."""
        raise NotImplementedError

    def has_waiter(self):
        """Whether a writer waits for that lock."""
        raise NotImplementedError

    def fill_on_full_disk(self):
        raise NotImplementedError

    def fill_on_read_only_mount(self):
        """Returns the flags with which the command only reads its source."""
        raise NotImplementedError


def _done(case, result):
    case.assertEqual(result.returncode, 0, result.stderr)
    return result


def _plan(result):
    return re.findall(r"^varve: plan(?: \(dry run\))?: (.*)", result.stderr, re.MULTILINE)


def _kept_at(command, number):
    return list(range(number) if command.goes_back else range(number, RECORDS))


def _refused(case, command, point):
    """Returns the error, which a dry run has too."""
    before = command.offsets()
    dry_run, result = command.run(point, "--dry-run"), command.run(point)
    case.assertNotEqual(result.returncode, 0, result.stderr)
    case.assertEqual(dry_run.returncode, result.returncode, dry_run.stderr)
    case.assertEqual(command.offsets(), before)
    return result.stderr


def _points(command, offset, time):
    return [offset, time] if command.takes_time else [offset]


def _names_range(case, message, start):
    case.assertIn(f"[{start}, {RECORDS})", message)


def plan_is_what_happens(case, command):
    command.fill()
    before = command.offsets()
    dry_run = command.run(None, "--dry-run")
    case.assertEqual(command.offsets(), before)
    result = _done(case, command.run())
    case.assertTrue(_plan(result), result.stderr)
    case.assertEqual(_plan(dry_run), _plan(result))
    case.assertNotEqual(command.offsets(), before)
    case.assertEqual(command.offsets(), command.promised(dry_run, before))


def plan_counts_records_if_it_says_records(case, command):
    command.fill(gaps=True)
    before = command.offsets()
    plan = " ".join(_plan(_done(case, command.run("-3"))))
    after = command.offsets()
    case.assertRegex(plan, r"\d+ (record|offset)s")
    if "last 3 records" in plan:
        case.assertEqual(after, before[:-3] if command.goes_back else before[-3:])
    for deleted, held in re.findall(r"(\d+) of (\d+) records", plan):
        case.assertEqual((int(deleted), int(held)), (len(before) - len(after), len(before)))


def plan_says_when_it_splits_a_batch(case, command):
    command.fill()
    case.assertNotIn("batch", " ".join(_plan(_done(case, command.run(MIDDLE)))))
    command.fill_in_one_batch()
    case.assertIn("batch", " ".join(_plan(_done(case, command.run(MIDDLE)))))


def time_means_its_offset(case, command):
    for point in (lambda: MIDDLE), (lambda: command.time_of(MIDDLE)):
        command.fill()
        _done(case, command.run(point()))
        case.assertEqual(command.offsets(), _kept_at(command, MIDDLE))


def time_has_the_refusals_of_its_offset(case, command):
    command.fill()
    command.obstruct()
    before = command.offsets()
    by_offset, by_time = command.run(MIDDLE), command.run(command.time_of(MIDDLE))
    case.assertNotEqual(by_offset.returncode, 0)
    case.assertEqual(by_time.returncode, by_offset.returncode, by_time.stderr)
    case.assertEqual(command.offsets(), before)


def going_back_uses_the_append_time_unless_told(case, command):
    command.fill()
    case.assertIn("--by timestamp", _refused(case, command, timestamp_of(MIDDLE)))
    _done(case, command.run(timestamp_of(MIDDLE), "--by", "timestamp"))
    case.assertEqual(command.offsets(), _kept_at(command, MIDDLE))


def point_after_the_data_is_refused(case, command):
    command.fill()
    for point in _points(command, RECORDS + 1, FAR_AHEAD):
        _names_range(case, _refused(case, command, point), 0)


def point_before_the_data_is_refused(case, command):
    command.fill()
    command.delete_first(2)
    for point in _points(command, 1, LONG_AGO):
        _names_range(case, _refused(case, command, point), 2)


def nightly_trim_succeeds_whatever_is_old(case, command):
    command.fill()
    command.delete_first(2)
    for point in 1, LONG_AGO:
        _done(case, command.run(point))
        case.assertEqual(command.offsets(), list(range(2, RECORDS)))
    yesterday = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=1)
    for _ in range(2):
        _done(case, command.run(yesterday.isoformat(timespec="seconds")))
        case.assertEqual(command.offsets(), [])


def key_leaves_a_plain_log_plain(case, command):
    command.fill()
    result = command.run(None, *command.key_flags())
    if "--encrypt" not in result.stderr:  # or it refuses, and names the flag that would
        _done(case, result)
    case.assertFalse(command.is_encrypted())


def encrypted_log_stays_encrypted(case, command):
    _done(case, command.run(None, *command.fill_encrypted()))
    case.assertTrue(command.is_encrypted())


def root_keeps_owner_and_mode(case, command):
    command.fill()
    command.give_away(10001, 10002, 0o640)
    access = (10001, 10002, 0o600 if command.copies else 0o640)  # a copy is private by default
    _done(case, command.run())
    files = command.access()
    case.assertIn("MANIFEST", files)
    case.assertEqual({name: found for name, found in files.items() if found != access}, {})


def deleting_succeeds_on_a_full_disk(case, command):
    command.fill_on_full_disk()
    before = command.offsets()
    _done(case, command.run())
    case.assertLess(len(command.offsets()), len(before))


def reading_succeeds_on_a_read_only_mount(case, command):
    flags = command.fill_on_read_only_mount()
    _done(case, command.run(None, *flags))


def waits_for_another_writer(case, command):
    command.fill()
    with command.open_writer() as writer:
        if not command.takes_lock:
            _done(case, command.run())
            return
        for flags in [], ["--open-timeout", "20ms"]:
            refused = command.run(None, *flags)
            case.assertEqual(refused.returncode, LOCKED, refused.stderr)
        results = []
        waiter = threading.Thread(
            target=lambda: results.append(command.run(None, "--open-timeout", "10min")))
        waiter.start()
        while not command.has_waiter():
            waiter.join(0.005)
            case.assertEqual(results, [])
        writer.close()
    waiter.join()
    _done(case, results[0])


SITUATIONS = [
    waits_for_another_writer,
    plan_is_what_happens,
    plan_counts_records_if_it_says_records,
    plan_says_when_it_splits_a_batch,
    time_means_its_offset,
    time_has_the_refusals_of_its_offset,
    going_back_uses_the_append_time_unless_told,
    point_after_the_data_is_refused,
    point_before_the_data_is_refused,
    nightly_trim_succeeds_whatever_is_old,
    key_leaves_a_plain_log_plain,
    encrypted_log_stays_encrypted,
    root_keeps_owner_and_mode,
    deleting_succeeds_on_a_full_disk,
    reading_succeeds_on_a_read_only_mount,
]
