"""The benchmark page takes the figures of a section from one run of ./dev bench --manual."""

import importlib
import shutil
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
manual = importlib.import_module("benchlib.manual")
targets = importlib.import_module("benchlib.targets")
Figure = importlib.import_module("benchlib.figures").Figure

ABOUT = {"command": "./dev bench --manual", "version": "1.2.3",
         "machine": {"cpu": "test CPU", "cores": 2, "memory_gib": 4, "file_system": "ext4"}}


class BenchmarkPage(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.page = Path(shutil.copy(ROOT / "docs/reference/benchmarks.md", folder))
        self.before = self.page.read_text()
        self.blocks = manual.load(ROOT / "bench/manual.toml")
        self.figures = {name: Figure([1.8e6, 2e6, 2.2e6])
                        for name in manual.figure_names(self.blocks)}

    def test_the_run_measures_each_contender_of_the_page_once(self):
        suite = manual.select(targets.load(ROOT / "bench/targets.toml"), self.blocks)
        measured = [one for work in suite.works.values() for one in work.contenders]
        self.assertCountEqual(measured, {name.split(":")[0] for name in self.figures})

    def test_a_run_replaces_the_figures_and_keeps_the_text(self):
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        after = self.page.read_text()
        self.assertIn("| Sequential reads, records/s | 2,000,000 | 2,000,000 |", after)
        self.assertIn("bar [2000, 2000, 2000, 2000]", after)
        self.assertIn("test CPU", after)
        self.assertEqual(manual.BLOCK.sub("", after), manual.BLOCK.sub("", self.before))

    def test_a_figure_whose_samples_differ_widely_is_left_out(self):
        for name in "scan/rocksdb/100:records_per_s", "durable/lmdb/64:records_per_s":
            self.figures[name] = Figure([1e6, 2e6, 2.1e6])
        self.figures["scan/lmdb/100:records_per_s"] = Figure([1, 2e6, 2e6, 2.1e6, 9e6])
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        after = self.page.read_text()
        self.assertIn("| Sequential reads, records/s | 2,000,000 |  | 2,000,000 |", after)
        self.assertIn('x-axis ["varve", "RocksDB", "SQLite"]', after)

    def test_a_table_has_only_the_rows_and_columns_with_a_result(self):
        figures = {"a/stable:x": Figure([5]), "a/wild:x": Figure([1, 5, 9])}
        head = ["Load", "Log", "p50", "p99"]
        rows = [["Small", "one", "a/wild:x", "a/wild:x"], ["", "two", "a/stable:x", "a/wild:x"],
                ["", "three", "a/stable:x", ""]]
        self.assertEqual(manual.table(head, rows, figures),
                         ["| Load | Log | p50 |", "| --- | --- | --: |", "| Small | two | 5 |",
                          "|  | three | 5 |"])
        self.assertEqual(manual.table(head, rows[:1], figures), [])

    def test_a_section_with_its_own_file_system_is_filled_only_by_name(self):
        titles = ["On ext4 with a journal"]
        self.assertNotIn(titles[0], manual.update(self.page, self.blocks, self.figures, ABOUT))
        self.assertEqual(
            manual.update(self.page, self.blocks, self.figures, ABOUT, titles=titles), titles)
        with self.assertRaisesRegex(manual.Incomplete, "needs ext4 with a journal"):
            manual.check_file_system(manual.blocks_of(self.page, self.blocks, titles), "xfs")

    def test_the_picture_shows_a_stall_in_one_sample(self):
        self.figures["wal/varve/paced:p99_7_ns"] = Figure([1.8e6, 90e6, 2.2e6])
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        picture = ElementTree.parse(self.page.with_name("latency.svg"))
        lines = [[int(point.split(",")[1]) for point in one.get("points").split()]
                 for one in picture.findall("{*}polyline")]
        samples = [heights for heights in lines if len(heights) == 30]
        self.assertEqual(len(samples), 9)
        self.assertEqual([heights.index(min(heights)) for heights in samples], [0, 7] + [0] * 7)

    def test_the_picture_of_an_unstable_figure_is_removed(self):
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        self.assertIn("(latency.svg)", self.page.read_text())
        self.figures["wal/okaywal/paced:p99_ns"] = Figure([1.8e6, 90e6, 2.2e6])
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        self.assertNotIn("latency.svg", self.page.read_text())
        self.assertFalse(self.page.with_name("latency.svg").exists())

    def test_a_run_that_lacks_a_figure_changes_nothing(self):
        del self.figures["cluster/lag:p99_ms"]
        with self.assertRaisesRegex(manual.Incomplete, "cluster/lag:p99_ms"):
            manual.update(self.page, self.blocks, self.figures, ABOUT)
        self.assertEqual(self.page.read_text(), self.before)

    def test_a_partial_run_replaces_the_sections_that_it_measured_in_full(self):
        manual.update(self.page, self.blocks, self.figures, ABOUT)
        some = {name: Figure([7e6]) for name in self.figures
                if name.startswith(("wal/", "scan/")) and "/paced" not in name}
        about = ABOUT | {"command": "./dev bench --only wal scan --varve /home/me/varve"}
        sections = manual.update(self.page, self.blocks, some, about, partial=True)
        self.assertEqual(sections, ["The log beside other write-ahead logs"])
        after = self.page.read_text()
        self.assertIn("| 1 thread, 128 B | varve | 7,000,000 |", after)
        self.assertIn("| Sequential reads, records/s | 2,000,000 |", after)
        self.assertIn(f"| {sections[0]} | `./dev bench --only wal scan --varve FILE` |", after)
        self.assertRegex(after, r"; The log; Small changes[^|]+ \| `./dev bench --manual` ")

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
