"""The rows of the reading contract, and the adapter through which they drive an interface.

The data is a log or a partition. The record at offset N has the value `value(N)`.
"""

import collections
import re

# How a read has stopped.
ENOUGH = "enough"    # it has the records that were asked for
TIMEOUT = "timeout"  # no more have arrived yet
END = "end"          # the interface says that no more will come
ERROR = "error"

# `values` are those of the records that were read. With ERROR, `text` is the message and whatever
# else the interface says about it.
Read = collections.namedtuple("Read", "values stop text", defaults=[""])

RECORDS = 300  # as many as `fill` appends
ALL = 10 * RECORDS


def value(offset, era="old"):
    return f"{era}-{offset:04}-" + "x" * 100


def values(begin, end, era="old"):
    return [value(offset, era) for offset in range(begin, end)]


class Adapter:
    """Drives one interface, and owns the data that it reads. A method that no applicable situation
    calls may be left out."""

    not_applicable = {}
    stores_position = False  # `read` commits what it returns, and `reopen` resumes there
    backwards = False        # `open(None)` begins at the newest record
    holds_records = False    # retention keeps what this reader has not read

    def __init__(self, case):
        self.case = case

    @property
    def bounded(self):
        """Whether it ends at the records that exist when it begins."""
        return self.backwards

    # ---- the data ----

    def append(self, texts):
        """Appends each text, and returns when all are acknowledged and durable."""
        raise NotImplementedError

    def roll(self):
        """Begins a new segment, where that can be asked for."""

    def append_unsynced(self, text):
        """Appends with the acknowledgement that waits for no sync, and starts none."""
        raise NotImplementedError

    def begin_append(self, text):
        """Returns once this append is written, and its sync is held up."""
        raise NotImplementedError

    def finish_append(self):
        """Lets that sync finish, and waits for the acknowledgement."""
        raise NotImplementedError

    def trim(self, offset):
        """Deletes the records below `offset`."""
        raise NotImplementedError

    def expire(self):
        """Has retention delete all that it may, and returns the first offset that is left."""
        raise NotImplementedError

    def damage(self, offset):
        """Changes a stored byte of this record's value. It is called before `open`."""
        raise NotImplementedError

    def lose_last_segment(self):
        """Kills the writer, deletes the last segment that has records, and returns its first
        offset. It is called before `open`."""
        raise NotImplementedError

    def truncate(self, offset):
        """Removes the records from `offset` on."""
        raise NotImplementedError

    def replace(self):
        """Deletes the log or topic, and creates an empty one of the same name."""
        raise NotImplementedError

    # ---- the reader ----

    def open(self, start=None):
        """Opens the reader at `start`, or at its first record. If that fails, `read` says so."""
        raise NotImplementedError

    def reopen(self, start=None):
        """Closes the reader, and opens it under the same name with this starting point."""
        raise NotImplementedError

    def read(self, count):
        """Returns a Read with at most `count` records. It returns TIMEOUT only when the reader has
        had all that was acknowledged before the call. Between calls the reader does not go on."""
        raise NotImplementedError

    def move_to(self, offset):
        """Moves a stored position, as a program does that accepts a loss."""
        raise NotImplementedError

    def read_in_child(self):
        """Forks, and returns the Read of the inherited handle."""
        raise NotImplementedError

    def close(self):
        """Closes the handle that the reader came from. `read` then uses what is left."""
        raise NotImplementedError

    def await_end(self):
        """Returns the Read with which a background reader's end is reported, without polling."""
        raise NotImplementedError


def fill(adapter):
    """Appends three segments."""
    for begin in range(0, RECORDS, 100):
        if begin:
            adapter.roll()
        adapter.append(values(begin, begin + 100))


def in_order(adapter, begin, end):
    return values(begin, end)[::-1] if adapter.backwards else values(begin, end)


def check_error(case, read, *offsets):
    case.assertEqual(read.stop, ERROR, f"after {len(read.values)} records")
    for offset in offsets:
        case.assertRegex(read.text, rf"(?<![\w/.]){offset}(?![\w/])", "the error does not name it")


def check_begins(case, read, expected):
    case.assertEqual(read.values, expected[:len(read.values)], "records were skipped or mixed")


def check_caught_up(case, adapter, read, expected):
    case.assertEqual(read.values, expected, read.text)
    case.assertEqual(read.stop, END if adapter.bounded else TIMEOUT, read.text)


def check_damage(case, adapter, read, damaged):
    """The records up to the damage have arrived, and the error names the next one."""
    check_begins(case, read, in_order(adapter, 0, RECORDS))
    case.assertNotIn(value(damaged), read.values)
    check_error(case, read, RECORDS - len(read.values) if adapter.backwards else len(read.values))


def damaged_offsets(case, read):
    found = re.search(r"\[(\d+), ?(\d+)\)", read.text)
    case.assertTrue(found, f"no range of offsets in: {read.text}")
    return range(int(found[1]), int(found[2]))


# ---- Retention or a trim has passed the position ----

def passed_by_trim(case, adapter):
    fill(adapter)
    adapter.open(None if adapter.backwards else 0)
    first = adapter.read(107 if adapter.backwards else 7)
    adapter.trim(250)
    rest = adapter.read(ALL)  # it may still have records that it had fetched or mapped
    check_begins(case, Read(first.values + rest.values, rest.stop), in_order(adapter, 0, RECORDS))
    if rest.stop == ERROR:
        check_error(case, rest, 250, *([] if adapter.backwards else [7 + len(rest.values)]))
    else:
        case.assertEqual(first.values + rest.values, in_order(adapter, 0, RECORDS))


def starts_before_the_log(case, adapter):
    fill(adapter)
    adapter.trim(250)
    adapter.open(17)
    read = adapter.read(ALL)
    case.assertEqual(read.values, in_order(adapter, 250, RECORDS) if adapter.backwards else [])
    check_error(case, read, 17, 250)


def passed_by_retention(case, adapter):
    fill(adapter)
    adapter.open(None if adapter.backwards else 0)
    first = adapter.read(107 if adapter.backwards else 7)
    start = adapter.expire()
    rest = adapter.read(ALL)
    read = Read(first.values + rest.values, rest.stop, rest.text)
    check_begins(case, read, in_order(adapter, 0, RECORDS))
    if adapter.holds_records:
        check_caught_up(case, adapter, read, values(0, RECORDS))
        case.assertGreater(adapter.expire(), start, "the records are still held")
    elif len(read.values) < RECORDS:
        check_error(case, read, start)


def stored_position_wins_over_start(case, adapter):
    fill(adapter)
    adapter.open(20)
    case.assertEqual(adapter.read(7).values, values(20, 27))
    adapter.reopen(200)
    case.assertEqual(adapter.read(3).values, values(27, 30))
    adapter.trim(150)
    adapter.reopen(200)
    read = adapter.read(ALL)
    case.assertEqual(read.values, [])
    check_error(case, read, 30, 150)


# ---- Records are damaged, or the last segment is lost ----

def damaged(case, adapter):
    fill(adapter)
    adapter.damage(150)
    adapter.open()
    check_damage(case, adapter, adapter.read(ALL), 150)


def damaged_at_the_end(case, adapter):
    fill(adapter)
    adapter.damage(RECORDS - 1)
    adapter.open()
    check_damage(case, adapter, adapter.read(ALL), RECORDS - 1)


def last_segment_lost(case, adapter):
    fill(adapter)
    first_lost = adapter.lose_last_segment()
    adapter.open()
    read = adapter.read(ALL)
    check_begins(case, read, [] if adapter.backwards else values(0, first_lost))
    check_error(case, read, first_lost)


# ---- The reader asks again after such an error ----

def asks_again_after_damage(case, adapter):
    fill(adapter)
    adapter.damage(150)
    adapter.open()
    first = adapter.read(ALL)
    check_damage(case, adapter, first, 150)
    for attempt in range(4):
        if attempt == 3:
            adapter.reopen()
        again = adapter.read(ALL)
        case.assertEqual(again.values, [])
        check_error(case, again, len(first.values))
    end = damaged_offsets(case, first).stop
    adapter.move_to(end)
    check_caught_up(case, adapter, adapter.read(ALL), values(end, RECORDS))


def asks_again_after_trim(case, adapter):
    fill(adapter)
    adapter.open()
    adapter.read(7)
    adapter.trim(250)
    adapter.reopen()
    for _ in range(3):
        read = adapter.read(ALL)
        case.assertEqual(read.values, [])
        check_error(case, read, 7, 250)
    adapter.move_to(250)
    check_caught_up(case, adapter, adapter.read(ALL), values(250, RECORDS))


# ---- An append waits for its sync ----

def append_waits_for_its_sync(case, adapter):
    adapter.append(values(0, 3))
    adapter.begin_append(value(3))
    adapter.open()
    check_caught_up(case, adapter, adapter.read(ALL), in_order(adapter, 0, 3))
    adapter.finish_append()
    if adapter.bounded:
        adapter.reopen(3)
    case.assertEqual(adapter.read(1).values, [value(3)])


def append_needs_no_sync(case, adapter):
    adapter.append(values(0, 3))
    adapter.append_unsynced(value(3))
    adapter.open()
    check_caught_up(case, adapter, adapter.read(ALL), in_order(adapter, 0, 4))


# ---- The suffix was truncated, or the log replaced ----

def check_no_mix(case, adapter, change, kept):
    """The reader has had records that `change` removes, so none of their successors may follow."""
    fill(adapter)
    adapter.open()
    case.assertEqual(adapter.read(250).values, in_order(adapter, 0, RECORDS)[:250])
    change()
    adapter.append(values(kept, RECORDS + 50, "new"))
    read = adapter.read(ALL)
    new = [text for text in read.values if text.startswith("new")]
    if new:  # it has begun again where the two differ
        case.assertEqual(new, values(kept, RECORDS + 50, "new"))
    elif not adapter.bounded or len(read.values) < 50:
        check_error(case, read)


def suffix_truncated(case, adapter):
    check_no_mix(case, adapter, lambda: adapter.truncate(20), 20)


def log_replaced(case, adapter):
    check_no_mix(case, adapter, adapter.replace, 0)


# ---- The handle was inherited through fork, or closed ----

def inherited(case, adapter):
    fill(adapter)
    adapter.open()
    first = adapter.read(7)
    read = adapter.read_in_child()
    case.assertEqual(read.values, [])
    check_error(case, read)
    case.assertIn("fork", read.text)
    rest = adapter.read(ALL)
    check_caught_up(case, adapter, rest._replace(values=first.values + rest.values),
                    in_order(adapter, 0, RECORDS))


def closed(case, adapter):
    adapter.append(values(0, 3))
    adapter.open()
    if not adapter.backwards:
        case.assertEqual(adapter.read(3).values, values(0, 3))
    adapter.close()
    for _ in range(2):
        read = adapter.read(ALL)
        case.assertEqual(read.values, [])
        check_error(case, read)


# ---- Nothing arrives for a long time ----

def nothing_arrives(case, adapter):
    adapter.append(values(0, 3))
    adapter.open()
    check_caught_up(case, adapter, adapter.read(ALL), values(0, 3))
    check_caught_up(case, adapter, adapter.read(ALL), [])
    adapter.append(values(3, 5))
    check_caught_up(case, adapter, adapter.read(ALL), values(3, 5))


# ---- A background reader has ended ----

def background_reader_ends(case, adapter):
    fill(adapter)
    adapter.damage(150)
    adapter.open()
    read = adapter.await_end()
    check_error(case, read)
    case.assertIn(150, damaged_offsets(case, read))


SITUATIONS = [
    passed_by_trim, starts_before_the_log, passed_by_retention, stored_position_wins_over_start,
    damaged, damaged_at_the_end, last_segment_lost, asks_again_after_damage, asks_again_after_trim,
    append_waits_for_its_sync, append_needs_no_sync, suffix_truncated, log_replaced, inherited,
    closed, nothing_arrives, background_reader_ends,
]

# For the `not_applicable` of adapters.
WITHOUT_POSITION = dict.fromkeys(
    ["stored_position_wins_over_start", "asks_again_after_damage", "asks_again_after_trim"],
    "it stores no position")
IN_FOREGROUND = {"background_reader_ends": "it reads only during the program's calls"}
