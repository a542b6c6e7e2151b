"""Reads the fields of a record as `varve read --json` prints them."""

import base64
from datetime import datetime, timedelta

from ._data import milliseconds_of

_CALENDAR_CYCLE_MS = timedelta(days=146097) // timedelta(milliseconds=1)  # 400 years


def data_of(field: object) -> str | bytes | None:
    if field is None or isinstance(field, str):
        return field
    if isinstance(field, dict) and field.keys() == {"base64"}:
        return base64.b64decode(field["base64"], validate=True)
    raise ValueError(f'expected a string, null or {{"base64": ...}}, not {field!r}')


def time_of(field: object) -> int | None:
    if field is None or isinstance(field, int):
        return field
    if not isinstance(field, str):
        raise ValueError(f"expected a time in RFC 3339 or a whole number, not {field!r}")
    cycles = int(field.startswith("0000"))  # a datetime begins in the year 1
    text = ("0400" + field[4:] if cycles else field).replace("Z", "+00:00")
    return milliseconds_of(datetime.fromisoformat(text)) - cycles * _CALENDAR_CYCLE_MS
