"""Turns a contract into tests: one row for each situation, and one column for each interface.

A situation is a function that takes the test case and an adapter, and checks the rule. An adapter
is a class that drives one interface. Its `not_applicable` maps the names of situations to the
reason why they cannot arise there; every other cell must pass. Its `own_checks` maps situations to
the functions that check the same rule for an interface of another shape.

    Reading = table([passed_by_retention, damaged], [Reader, NamedReader])
"""

import unittest


def _cell(situation, adapter):
    def test(case):
        reason = getattr(adapter, "not_applicable", {}).get(situation.__name__)
        if reason:
            case.skipTest(f"does not apply: {reason}")
        getattr(adapter, "own_checks", {}).get(situation, situation)(case, adapter(case))

    return test


def table(situations, adapters):
    """Returns a test case with the method `test_SITUATION__ADAPTER` for each cell. An adapter is
    made with the running test case, on which it registers its clean-ups."""
    names = {situation.__name__ for situation in situations}
    for adapter in adapters:
        if unknown := set(getattr(adapter, "not_applicable", {})) - names:
            raise ValueError(f"{adapter.__name__} names unknown situations: {sorted(unknown)}")
    cells = {f"test_{situation.__name__}__{adapter.__name__}": _cell(situation, adapter)
             for situation in situations for adapter in adapters}
    return type("Table", (unittest.TestCase,), cells)
