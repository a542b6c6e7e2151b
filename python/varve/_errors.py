"""The errors of the log."""

import enum

from . import _native
from ._verify import VerifyReport
from ._wording import in_python_terms


class Code(enum.IntEnum):
    """The causes that docs/reference/errors.md describes."""

    OFFSET_OUT_OF_RANGE = 1
    CORRUPT = 2
    BATCH_TOO_LARGE = 3
    INVALID_ARGUMENT = 4
    LOCKED = 5
    UNSUPPORTED_FORMAT = 6
    NOT_A_LOG = 7
    NO_SPACE = 8
    CLOSED = 9
    READ_ONLY = 10
    FAILED = 11
    TIMED_OUT = 14
    CONFLICT = 15
    FULL = 16
    INTERNAL = 999


class Error(Exception):
    """`code` is a Code. Errors of the operating system are raised as OSError instead.

    Each call lists its errors, apart from those that any can raise: TypeError or ValueError for a
    malformed argument, MemoryError, OSError with ENOMEM, and Code.INTERNAL. After the last three
    and after Code.FAILED, a change may or may not have been made. After Code.FAILED the log accepts
    no more changes: close it, open it again, and look at what it holds.

    These attributes are None unless they apply to the error and are known:

    - damaged_offsets: with CORRUPT, the offsets that cannot be read.
    - available_offsets: with OFFSET_OUT_OF_RANGE, the offsets that the log had for the call.
    - actual_end: with CONFLICT, the offset that the append would have got.
    - report: with CORRUPT from verify, all that it found.
    """

    damaged_offsets: "range | None" = None
    available_offsets: "range | None" = None
    actual_end: "int | None" = None
    report: "VerifyReport | None" = None

    def __init__(self, code: int, message: str) -> None:
        super().__init__(code, message)
        self.code = Code(code)

    def __str__(self) -> str:
        return str(self.args[1])


def _make_error(status: int, message: bytes, damaged: range | None = None,
                available: range | None = None, actual_end: int | None = None) -> Error | OSError:
    """`status` is a Code, or a negated errno."""
    text = in_python_terms(message.decode(errors="replace"))
    if status < 0:
        return OSError(-status, text)
    error = Error(status, text)
    error.damaged_offsets = damaged
    error.available_offsets = available
    error.actual_end = actual_end
    return error


_native.set_error_factory(_make_error)
