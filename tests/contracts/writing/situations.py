"""The rows of the writing contract: what is stored is what the caller meant, or it is refused."""

import abc
from typing import NamedTuple


class Record(NamedTuple):
    """None is absent. `headers` has pairs of a name and a value, as bytes."""

    value: bytes | None
    key: bytes | None = None
    headers: tuple[tuple[bytes, bytes | None], ...] = ()
    timestamp_ms: int | None = None


class Refused(Exception):
    """The interface stored nothing and said why, or the call does not compile."""


class Adapter(abc.ABC):
    """Writes to a new log or topic through one interface. A call returns once the records can be
    read, or raises Refused with the interface's message. An adapter needs the methods that are not
    abstract only for the situations that apply to it."""

    not_applicable: dict[str, str] = {}
    text_forms: tuple[str, ...] = ("text",)  # the ways to give UTF-8 without a null character
    byte_forms: tuple[str, ...] = ("bytes",)  # the ways to give any bytes
    odd_header_name = b"\xfd"  # no UTF-8, if the interface can represent that

    def __init__(self, case):
        self.case = case

    @abc.abstractmethod
    def append(self, record, form):
        """Appends a Record. Its key, value and header values are all given in that form."""

    @abc.abstractmethod
    def stored(self):
        """Returns all Records with their timestamps, in order within each partition."""

    def append_temporaries(self, values):
        """Collects records whose values are temporaries, and appends them in a later statement."""
        raise NotImplementedError

    def append_array(self, value):
        """Appends a writable `char` array of exactly these 8 bytes."""
        raise NotImplementedError

    def append_addresses(self, texts):
        """Appends as one value an array of pointers to, or objects with, these strings."""
        raise NotImplementedError

    def append_with_headers(self, headers):
        """Appends any value. `headers` is passed on as json.loads() would return it."""
        raise NotImplementedError

    def append_at(self, time):
        """Appends any value with that RFC 3339 time, or with the interface's own type for it."""
        raise NotImplementedError

    def append_at_text(self, time):
        """Appends any value with exactly that text for its time."""
        raise NotImplementedError

    def import_export_of(self, records):
        """Stores the Records in another log or topic, exports that, and imports the export here."""
        raise NotImplementedError


def _untimed(records):
    return [record._replace(timestamp_ms=None) for record in records]


def _by_key(records):
    grouped = {}
    for record in records:
        grouped.setdefault(record.key, []).append(record)
    return grouped


def text_or_bytes_in_any_form(case, adapter):
    contents = {**dict.fromkeys(adapter.text_forms, "größe".encode()),
                **dict.fromkeys(adapter.byte_forms, b"\0\xff\n\0")}
    meant = [Record(b"value " + content, b"key " + content, ((b"name", b"header " + content),))
             for content in contents.values()]
    for form, record in zip(contents, meant):
        adapter.append(record, form)
    case.assertCountEqual(_untimed(adapter.stored()), meant)


def empty_or_absent(case, adapter):
    meant = [Record(b"", b"key"), Record(None, b"key"), Record(b"value", b""), Record(b""),
             Record(b"value", None, ((b"empty", b""), (b"absent", None)))]
    forms = adapter.text_forms + adapter.byte_forms
    for form in forms:
        for record in meant:
            adapter.append(record, form)
    case.assertCountEqual(_untimed(adapter.stored()), meant * len(forms))


def view_of_a_temporary(case, adapter):
    values = [b"a payment that no short string holds, number %d" % number for number in range(3)]
    try:
        adapter.append_temporaries(values)
    except Refused:
        values = []
    case.assertCountEqual([record.value for record in adapter.stored()], values)


def char_array(case, adapter):
    meant = []
    for array in b"A\7\0\0\1\2\3\4", b"unending", b"\1\0\0\0\0\0\0\0":
        try:
            adapter.append_array(array)
            meant.append(array)
        except Refused:
            pass
    case.assertCountEqual([record.value for record in adapter.stored()], meant)


def object_of_addresses(case, adapter):
    with case.assertRaises(Refused):
        adapter.append_addresses(["order-1", "paid by card"])
    case.assertEqual(adapter.stored(), [])


def headers_in_another_shape(case, adapter):
    meant = ((b"id", b"42"), (b"to", b"eu"))
    shapes = [{"id": "42", "to": "eu"},
              [["id", "42"], ["to", "eu"]],
              [{"name": "id", "value": "42"}, {"name": "to", "value": "eu"}],
              [{"value": "42", "name": "id"}, {"value": "eu", "name": "to"}],
              [{"key": "id", "value": "42"}, {"key": "to", "value": "eu"}],
              [{"id": "42"}, {"to": "eu"}],
              [{"id": "42", "to": "eu"}],
              ["id", "42", "to", "eu"],
              ["id=42", "to=eu"],
              "id=42,to=eu"]
    accepted = 0
    for shape in shapes:
        try:
            adapter.append_with_headers(shape)
            accepted += 1
        except Refused as refusal:
            case.assertRegex(str(refusal), "(?s)header.*name.*value", shape)
        case.assertEqual([record.headers for record in adapter.stored()], [meant] * accepted, shape)
    case.assertGreater(accepted, 0)


def time_finer_than_a_millisecond(case, adapter):
    times = {"2024-12-31T23:59:59.999999+00:00": 1735689599999,
             "2024-02-29T12:30:00.000001+01:00": 1709206200000,
             "1969-12-31T23:59:59.999999+00:00": -1}
    for time in times:
        adapter.append_at(time)
    case.assertCountEqual([record.timestamp_ms for record in adapter.stored()], times.values())


def time_from_postgresql(case, adapter):
    times = {"2024-02-29 12:30:00+01": 1709206200000,
             "2024-02-29 03:30:00.123456-08": 1709206200123,
             "2024-02-29 17:00:00.5+05:30": 1709206200500}
    for time in times:
        adapter.append_at_text(time)
    case.assertCountEqual([record.timestamp_ms for record in adapter.stored()], times.values())


def export_and_import(case, adapter):
    time, name = 1709206200250, adapter.odd_header_name
    meant = [Record(b"version %d" % number, b"key %d" % (number % 3), (), time - number)
             for number in range(9)]
    meant += [Record(None, b"key 0", (), time),
              Record(b"", b"", (), 0),
              Record(b"\0\xff", b"\xfe", ((name, b"\xfc"), (name, None), (b"", b"")), time),
              Record(b'{"base64": "/w=="}', b"null", ((b"z", b"1"), (b"a", b"2")), time),
              Record(b"line\r\n\0", None, (), time),
              Record(b"beyond the year 9999", b"late", (), 1799366400123456789)]
    adapter.import_export_of(meant)
    case.assertEqual(_by_key(adapter.stored()), _by_key(meant))


SITUATIONS = [text_or_bytes_in_any_form, empty_or_absent, view_of_a_temporary, char_array,
              object_of_addresses, headers_in_another_shape, time_finer_than_a_millisecond,
              time_from_postgresql, export_and_import]
