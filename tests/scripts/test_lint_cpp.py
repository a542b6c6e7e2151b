"""The filter of the static analyzer's reports."""

import runpy
import unittest
from pathlib import Path

LINT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/lint_cpp.py"))
FUNCTION = "/usr/include/c++/12/bits/std_function.h"


def report(check, allocated_in):
    return (f"src/a.cpp:9:1: error: Something [clang-analyzer-{check},-warnings-as-errors]\n"
            "    9 | }\n"
            f"{FUNCTION}:451:8: note: Calling '_Base_manager::_M_init_functor'\n"
            f"{allocated_in}:161:8: note: Memory is allocated\n")


class Filter(unittest.TestCase):
    def test_every_other_report_stays(self):
        false = report("cplusplus.NewDeleteLeaks", FUNCTION)
        for real in ("", report("cplusplus.NewDeleteLeaks", "src/a.cpp"),
                     report("cplusplus.NewDelete", FUNCTION), "error: no input files\n"):
            self.assertEqual(LINT["without_function_leaks"](false + real + false), real)


if __name__ == "__main__":
    unittest.main()
