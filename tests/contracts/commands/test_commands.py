"""The contract of the commands, for each one that works on a log directory."""

import os
import unittest

import disks
from adapters import ON_A_LOG, ON_AN_ARCHIVE, OnLog
from situations import SITUATIONS
from table import table

Commands = table(SITUATIONS, ON_A_LOG + (ON_AN_ARCHIVE if os.environ.get("WITH_ARCHIVE") else []))

if __name__ == "__main__":
    OnLog.owns_mounts = disks.enter_mount_namespace()
    unittest.main()
