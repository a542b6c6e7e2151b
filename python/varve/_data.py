"""Converts the keys, values and times that the compiled module does not take as they are."""

import math
import re
from datetime import datetime, timedelta, timezone
from typing import Any, Union

from . import _native

Time = Union[int, float, datetime]
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_FIELD_NAME = re.compile(r":[^:]*:")
_ADDRESS = re.compile(r"[OPXz&]|Z(?![efdg])")  # in a buffer's format, where Zd is a complex number


def _copy_of(data: Any) -> bytes:
    """Copies a buffer, because another thread may change it."""
    kind = type(data).__name__
    try:
        view = memoryview(data)
    except TypeError:
        raise TypeError(f"expected a str or a bytes-like object, not {kind}") from None
    if _ADDRESS.search(_FIELD_NAME.sub("", view.format)):
        raise TypeError(f"this {kind} holds addresses, not data; encode its items as a str or "
                        "bytes, for example with json.dumps")
    if _is_number(data, view):
        raise TypeError(f"expected a str or a bytes-like object, not the number {data!r}; encode "
                        "it, for example with str or struct.pack")
    return view.tobytes()


def _is_number(data: object, view: memoryview) -> bool:
    """NumPy's times have the buffer of an array, and ctypes' packed structures that of one byte."""
    is_structure = view.format.startswith("T{") or (view.format == "B" and view.itemsize > 1)
    return getattr(data, "ndim", view.ndim) == 0 and not is_structure


def milliseconds_of(time: object) -> int:
    """Of a Time that is no integer. Cuts off fractions."""
    if isinstance(time, datetime):
        if time.utcoffset() is None:
            raise ValueError(f"the time {time} has no time zone; set its tzinfo, or call "
                             "astimezone() if it is local")
        return (time - _EPOCH) // timedelta(milliseconds=1)
    if isinstance(time, float) and 1e11 <= abs(time) < 1e13:  # another one is probably in seconds
        return math.floor(time)
    raise TypeError("a time must be a datetime or milliseconds since 1970, as an int or as a float "
                    f"of 12 or 13 digits, not {time!r}")


_native.set_converters(_copy_of, milliseconds_of)
