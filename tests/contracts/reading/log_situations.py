"""Further rows of the reading contract, which only a plain log has."""

from situations import ALL, ERROR, RECORDS, check_damage, damaged_offsets, fill, value, values


def check_damaged_end(case, adapter, kill):
    fill(adapter)
    adapter.stop_writer(kill)
    adapter.damage(RECORDS - 1)
    adapter.open()
    read = adapter.read(ALL)
    if kill and adapter.in_writer:  # the log does not open
        case.assertEqual((read.values, read.stop), ([], ERROR))
        case.assertIn(RECORDS - 1, damaged_offsets(case, read))
    else:
        check_damage(case, adapter, read, RECORDS - 1)


def damaged_end_of_closed_log(case, adapter):
    check_damaged_end(case, adapter, kill=False)


def damaged_end_of_killed_log(case, adapter):
    check_damaged_end(case, adapter, kill=True)


def suffix_truncated_ahead(case, adapter):
    """The reader has had none of the removed records yet, so it may get either kind."""
    fill(adapter)
    adapter.open()
    first = adapter.read(7)
    adapter.truncate(150)
    adapter.append(values(150, RECORDS + 50, "new"))
    rest = adapter.read(ALL)
    read = first.values + rest.values
    if value(150, "new") in read:
        case.assertEqual(read, values(0, 150) + values(150, RECORDS + 50, "new"))
    else:
        case.assertEqual([text for text in read if text.startswith("new")], [])
        case.assertTrue(rest.stop == ERROR or adapter.bounded and len(read) == RECORDS, rest)


LOG_SITUATIONS = [damaged_end_of_closed_log, damaged_end_of_killed_log, suffix_truncated_ahead]
