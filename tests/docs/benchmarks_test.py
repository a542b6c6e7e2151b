"""The benchmark page takes the figures of a section from one run of ./dev bench --manual."""

import importlib
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
manual = importlib.import_module("benchlib.manual")
targets = importlib.import_module("benchlib.targets")
Figure = importlib.import_module("benchlib.figures").Figure

ABOUT = {"command": "./dev bench --manual",
         "machine": {"cpu": "test CPU", "cores": 2, "memory_gib": 4, "file_system": "ext4"}}


class BenchmarkPage(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.page = Path(shutil.copy(ROOT / "docs/reference/benchmarks.md", folder))
        self.before = self.page.read_text()
        self.blocks = manual.load(ROOT / "bench/manual.toml")
        self.figures = {name: Figure([1e6, 2e6, 3e6]) for name in manual.figure_names(self.blocks)}

    def test_the_run_measures_each_contender_of_the_page_once(self):
        suite = manual.select(targets.load(ROOT / "bench/targets.toml"), self.blocks)
        measured = [one for work in suite.works.values() for one in work.contenders]
        self.assertCountEqual(measured, {name.split(":")[0] for name in self.figures})

    def test_a_run_replaces_the_figures_and_keeps_the_text(self):
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        after = self.page.read_text()
        self.assertIn("| Sequential reads, records/s | 2,000,000 | 2,000,000 |", after)
        self.assertIn("bar [2000, 2000, 2000, 2000, 2000]", after)
        self.assertIn("test CPU", after)
        self.assertEqual(manual.BLOCK.sub("", after), manual.BLOCK.sub("", self.before))

    def test_a_run_that_lacks_a_figure_changes_nothing(self):
        del self.figures["cluster/lag:p99_ms"]
        with self.assertRaisesRegex(manual.Incomplete, "cluster/lag:p99_ms"):
            manual.update(self.page, self.blocks, self.figures, ABOUT)
        self.assertEqual(self.page.read_text(), self.before)

    def test_a_partial_run_replaces_the_sections_that_it_measured_in_full(self):
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        some = {name: Figure([7e6]) for name in self.figures if name.startswith(("wal/", "scan/"))}
        about = ABOUT | {"command": "./dev bench --only wal scan --varve /home/me/varve"}
        sections = manual.update(self.page, self.blocks, some, about, partial=True)
        self.assertEqual(sections, ["The log beside other write-ahead logs"])
        after = self.page.read_text()
        self.assertIn("| 1 thread, 128 B | varve | 7,000,000 |", after)
        self.assertIn("| Sequential reads, records/s | 2,000,000 |", after)
        self.assertIn(f"| {sections[0]} | `./dev bench --only wal scan --varve FILE` |", after)
        self.assertRegex(after, r"\| The log; Sustained writes; [^|]+ \| `./dev bench --manual` ")

    def test_a_partial_run_without_a_whole_section_is_refused(self):
        with self.assertRaisesRegex(manual.Incomplete, "any section"):
            manual.update(self.page, self.blocks, {"cluster/lag:p99_ms": Figure([1])}, ABOUT, True)
        self.assertEqual(self.page.read_text(), self.before)

    def test_a_block_that_the_run_would_leave_old_is_refused(self):
        del self.blocks["latency"]
        with self.assertRaisesRegex(manual.Incomplete, "latency"):
            manual.update(self.page, self.blocks, self.figures, ABOUT)
        self.assertEqual(self.page.read_text(), self.before)


if __name__ == "__main__":
    unittest.main()
