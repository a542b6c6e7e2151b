"""scripts/bench.py selects, skips and judges the rows of bench/targets.toml. Nothing is built."""

import contextlib
import importlib
import io
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "bench")]
bench = importlib.import_module("bench")
manual = importlib.import_module("benchlib.manual")
targets = importlib.import_module("benchlib.targets")
Figure = importlib.import_module("benchlib.figures").Figure
Skipped = importlib.import_module("benchlib.sampler").Skipped
script = importlib.import_module("support.script")

SUITE = targets.load(bench.TARGETS)


def select(*words):
    with mock.patch.object(sys, "argv", ["bench.py", *words]):
        return bench.select(SUITE, bench.arguments([*SUITE.works, *SUITE.sets]))


def needs(*words):
    suite = select(*words)
    return bench.needs(suite, list(suite.works), has_varve=False)


class Targets(unittest.TestCase):
    def test_the_figures_of_a_row_are_from_its_own_work(self):
        for row in SUITE.targets:
            self.assertLessEqual(row.contenders, set(SUITE.works[row.work].contenders), row.what)

    def test_rows_have_distinct_names(self):
        names = [row.what for row in SUITE.targets]
        self.assertCountEqual(names, set(names))

    def test_every_name_selects_rows(self):
        for name in [*SUITE.works, *SUITE.sets]:
            self.assertTrue(select("--only", name).targets, name)

    def test_a_ranked_row_has_the_nth_largest_value(self):
        cells = [one for one in SUITE.works["wal"].contenders if "/varve/" in one]
        figures = {}
        for cell, value in zip(cells, [3, 8, 1, 6, 2, 7, 5, 4], strict=True):
            for metric in "records_per_s", "p99_ns":
                figures[f"{cell}:{metric}"] = Figure([value])
                figures[f"{cell.replace('varve', 'raft_engine')}:{metric}"] = Figure([2])
        ranked = [(line.value, line.verdict) for line in targets.judge(SUITE, figures, ["wal"], [])
                  if "eight cells" in line.target.what]
        self.assertEqual(ranked, [(1.5, "met"), (4, "missed")])

    def test_a_cell_is_judged_beside_its_best_peer_by_its_own_aim(self):
        figures = {f"wal/{name}/trimmed/1/{size}:records_per_s": Figure([rate])
                   for name, rate in [("varve", 5), ("okaywal", 2), ("nodedb", 4)]
                   for size in (4096, 65536)}
        lines = targets.judge(SUITE, figures, ["wal_trimmed"], [])
        self.assertEqual([(line.value, line.verdict) for line in lines[:2]],
                         [(1.25, "met"), (1.25, "missed")])

    def test_the_write_path_fills_its_sections_of_the_manual(self):
        measured = {one for work in select("--only", "write_path", "--manual").works.values()
                    for one in work.contenders}
        blocks = {name: block for name, block in manual.load(bench.MANUAL_BLOCKS).items()
                  if name.startswith(("wal", "sustained"))}
        self.assertLessEqual({name.split(":")[0] for name in manual.figure_names(blocks)}, measured)


class DurableFigures(unittest.TestCase):
    def test_a_sample_on_a_slowed_disk_is_repeated_after_a_rest(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        sampler = bench.Sampler(SUITE, folder, folder / "varve", folder, True, None, None, None)
        limits = [(100, 100), (100, 30), (50, 50), (90, 95), *[(40, 40)] * 3]
        attempts = [({"limit_per_s": sum(both) / 2, "limit_low_per_s": min(both),
                      "limit_bytes": 4096}, 0, 1) for both in limits]
        with mock.patch.object(sampler, "once", side_effect=attempts), mock.patch("time.sleep"):
            taken = [sampler.sample("wal/varve/1/1/128", False)["limit_per_s"] for _ in range(3)]
        self.assertEqual(taken, [100, 92.5, 40])
        self.assertEqual((sampler.rests, sampler.slowed), (4, 1))

    def test_the_manual_takes_them_only_from_a_supported_file_system(self):
        bench.check_durable(select("--only", "wal"), "xfs", writes_docs=True)
        bench.check_durable(select("--only", "scan"), "tmpfs", writes_docs=True)
        with self.assertRaisesRegex(manual.Incomplete, "on ext4 without a journal"):
            bench.check_durable(select("--only", "wal"), "ext4 without a journal", writes_docs=True)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            bench.check_durable(select("--only", "wal"), "tmpfs", writes_docs=False)
        self.assertIn("warning", printed.getvalue())


class OptionalPeers(unittest.TestCase):
    def test_they_are_installed_only_for_rows_that_show_them(self):
        self.assertEqual(needs("--only", "wal"), ["wal_bench", "wal_peers"])
        self.assertEqual(needs("--only", "wal", "--rows", "bytes written"), ["wal_bench"])
        self.assertIn("kafka", needs("--only", "load_replicated"))
        self.assertNotIn("kafka", needs("--only", "load_paced"))

    def test_the_baseline_is_skipped_without_its_command(self):
        baseline = "load/paced/baseline_rf3/100"
        suite = targets.Suite({"load_paced": targets.Work([baseline])}, {}, SUITE.targets, {})
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        sampler = bench.Sampler(suite, folder, folder / "varve", folder, True, None, None, None)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            self.assertEqual(bench.measure(["load_paced"], 1, sampler), ({}, {}))
        self.assertIn("--baseline", printed.getvalue())
        self.assertEqual(targets.judge(suite, {}, ["load_paced"], sampler.skipped)[0].verdict,
                         "skipped")

    def test_a_baseline_that_cannot_run_is_refused_at_once(self):
        with contextlib.redirect_stderr(io.StringIO()) as printed, self.assertRaises(SystemExit):
            select("--baseline", str(bench.TARGETS))
        self.assertIn("is not an executable file", printed.getvalue())


class Scripts(unittest.TestCase):
    def test_a_script_is_not_built_but_what_its_work_needs_is(self):
        self.assertEqual(needs("--only", "python"), ["python_package"])
        self.assertEqual(needs("--only", "search"), ["varve_cli"])
        self.assertEqual(bench.needs(SUITE, ["search"], has_varve=True), [])

    def test_the_runner_reads_the_metrics_or_the_skip_of_a_script(self):
        def sample(work, who):
            if who == "absent":
                raise script.Skipped(f"no peer for {work}")
            return {"cpu_ns": 5}

        def metrics(contender):
            words = ["x_bench.py", f"--benchmark_filter=^{contender}/iterations:1/manual_time$"]
            with mock.patch.object(sys, "argv", words):
                with contextlib.redirect_stdout(io.StringIO()) as printed:
                    script.main(sample)
            return bench.Sampler.metrics(contender, printed.getvalue())

        self.assertEqual(metrics("x/scan/varve"), {"cpu_ns": 5})
        with self.assertRaisesRegex(Skipped, "no peer for scan"):
            metrics("x/scan/absent")


if __name__ == "__main__":
    unittest.main()
