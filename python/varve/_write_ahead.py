"""A write-ahead log: rebuilding the application's state, and when to store a checkpoint of it."""

from collections.abc import Callable

from . import _native
from ._errors import Code, Error
from ._log import Log
from ._records import StoredRecord


def replay_now(log: Log, restore: Callable[[bytes], object],
               apply: Callable[[StoredRecord], object], *, start: int = 0,
               on_damage: Callable[[Error], object] | None = None) -> int:
    """Rebuilds a state that includes the records below `start`, and returns the offset reached.

    Calls `restore` with the checkpoint's state if that is ahead or `start` is 0, and `apply` with
    each record after it, up to the present end. If another checkpoint removes those records
    meanwhile, it calls `restore` again.

    Unreadable records raise Code.CORRUPT, unless `on_damage` takes that error and returns. Raises
    Code.OFFSET_OUT_OF_RANGE if records are gone and no checkpoint includes them. It also raises
    the errors of Log.last_checkpoint and Reader.poll, and passes on those of the three functions.
    """
    offset = _native.checked_offset(start, "start")
    overtaken: Error | None = None
    while True:
        checkpoint = log.last_checkpoint()
        if checkpoint and (checkpoint.offset > offset or not (overtaken or offset)):
            restore(checkpoint.state)
            offset = checkpoint.offset
        elif overtaken:
            raise overtaken
        elif not offset:
            offset = _native.replay_start(log._log)
        del checkpoint  # it may be large
        offset, overtaken = _apply_records(log, offset, apply, on_damage)
        if not overtaken:
            return offset


def _apply_records(log: Log, start: int, apply: Callable[[StoredRecord], object],
                   on_damage: Callable[[Error], object] | None) -> tuple[int, Error | None]:
    """Returns the offset reached, and the error if the log does not hold it."""
    end = log.end_offset
    with log.read(start) as reader:
        while True:
            try:
                record = reader.poll()
            except Error as error:
                if error.code == Code.OFFSET_OUT_OF_RANGE:
                    return reader.offset, error
                if error.code != Code.CORRUPT or on_damage is None:
                    raise
                on_damage(error)
                continue
            if record is None or record.offset >= end:
                return (record.offset if record else reader.offset), None
            apply(record)


def checkpoint_due(log: Log, bytes_min: int = 16 << 20) -> bool:
    """Whether to store a checkpoint before the next append.

    That is when the records after the last one take `bytes_min` and as much as it does, or when the
    log or its disk is nearly full. It is False for a read-only, closed or failed log.

    Raises no error.
    """
    return _native.checkpoint_due(log._log, bytes_min)
