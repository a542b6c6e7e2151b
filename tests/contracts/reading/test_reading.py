"""The reading contract of a plain log. A reader runs in another process than the writer, unless its
name says otherwise."""

import unittest

import command_adapters
import key_adapters
import probe_adapters
import python_adapters
from log_situations import LOG_SITUATIONS
from situations import SITUATIONS
from table import table

Reading = table(SITUATIONS + LOG_SITUATIONS,
                probe_adapters.COLUMNS + python_adapters.COLUMNS + command_adapters.COLUMNS
                + key_adapters.COLUMNS)

if __name__ == "__main__":
    unittest.main()
