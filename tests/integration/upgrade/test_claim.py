"""A broker of $RELEASED shows no sign of life. Its store can be taken, but nothing advises that."""

import os
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from varve_cluster import varve
from varve_server import Server, wait_until

RELEASED = os.environ["RELEASED"]


class Claim(unittest.TestCase):
    def test_the_store_of_a_broker_that_went_back(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        url = (root / "store").as_uri()
        settings = {"tier.url": url, "tier.interval": "50ms"}
        original, copy, rebuilt = (self.enterContext(closing(Server(settings))) for _ in range(3))
        for command in (RELEASED, None):
            original.command = command
            original.start()
            wait_until(lambda: command or (root / "store/probe").exists(), "the sign of life")
            original.stop()
        original.command = RELEASED
        original.start()
        varve("backup", "-b", original.address, root / "backup", "--full-speed")
        varve("restore", root / "backup", copy.directory)
        copy.start()
        warning = wait_until(lambda: copy.events("tier_unclaimed"), "the warning")[-1]
        self.assertNotIn("claim", warning["remedy"])

        original.stop()
        varve("archive", "claim", url, warning["claim_id"])
        wait_until(lambda: copy.events("tier_claimed"), "the claim")
        copy.stop()
        rebuilt.arguments.append("--tier-restore")
        rebuilt.start()


if __name__ == "__main__":
    unittest.main()
