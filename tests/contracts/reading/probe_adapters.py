"""The columns of C++ and C, which the probe drives."""

import os

from plain_log import PlainLog, Probe, flip_byte
from situations import IN_FOREGROUND, WITHOUT_POSITION

NEVER_WAITS = {"nothing_arrives": "it ends at the records that exist when it begins"}


class Probed(PlainLog):
    kind = None

    def __init__(self, case):
        super().__init__(case)
        self.probe = None
        self.refusal = None

    def open(self, start=None):
        if not self.probe:
            self.probe = self.in_writer and self.writer or Probe(self.case, self.directory)
        steps = [["write"]] if self.in_writer and not self.writer else []
        for words in *steps, ["open", self.kind, *([] if start is None else [start])]:
            answer = self.probe.ask(*words)
            self.refusal = None if answer.stop == "ok" else answer
            if self.refusal:
                return

    def read_once(self, count):
        return self.refusal or self.probe.ask("read", count)

    def move_to(self, offset):
        self.probe.do("move_to", offset)

    def read_in_child(self):
        return self.probe.ask("read_in_child")

    def close(self):
        self.probe.do("close")
        self.expect_error()

    def await_end(self):
        return self.probe.ask("await_end")


class Forwards(Probed):
    kind = "forwards"
    not_applicable = WITHOUT_POSITION | IN_FOREGROUND


class Backwards(Probed):
    kind = "backwards"
    backwards = True
    not_applicable = WITHOUT_POSITION | IN_FOREGROUND | NEVER_WAITS


class Watch(Forwards):
    kind = "watch"


class NamedReader(Probed):
    kind = "named"
    stores_position = holds_records = True
    not_applicable = IN_FOREGROUND


class SharedReader(NamedReader):
    kind = "shared"


class Subscription(Probed):
    kind = "subscription"
    not_applicable = WITHOUT_POSITION

    @property
    def holds_records(self):
        return self.in_writer


class Replay(Subscription):
    kind = "replay"


class ReplayNow(Probed):
    kind = "replay_now"
    bounded = True
    not_applicable = WITHOUT_POSITION | IN_FOREGROUND | NEVER_WAITS | dict.fromkeys(
        ["suffix_truncated", "suffix_truncated_ahead", "log_replaced"],
        "it keeps nothing between its calls")


class ArchiveReader(Forwards):
    """Each sealed segment is archived."""

    kind = "archive"

    def __init__(self, case):
        super().__init__(case)
        self.store = self.directory.with_suffix(".archive")
        self.store.mkdir()

    def roll(self):
        super().roll()
        self.writer.do("push")

    def trim(self, offset):
        super().trim(offset)
        self.writer.do("trim_archive", offset)

    def damage(self, offset):
        local = int(self.segments()[-1].stem)
        if offset >= local:
            return super().damage(offset)
        super().trim(local)
        flip_byte((file for file in self.store.rglob("*") if file.is_file()), offset)


def in_writer(column):
    return type(f"{column.__name__}InWriter", (column,), {"in_writer": True})


def in_c(column):
    return type(f"C{column.__name__}", (column,), {"kind": f"c_{column.kind}"})


CPP = [Forwards, Backwards, Watch, NamedReader, SharedReader, Subscription, Replay, ReplayNow,
       *([ArchiveReader] if os.environ["WITH_ARCHIVE"] else [])]
COLUMNS = [*CPP, *map(in_writer, CPP),
           *map(in_c, [Forwards, Backwards, NamedReader, SharedReader, Subscription])]
