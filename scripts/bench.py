#!/usr/bin/env python3
"""Runs the benchmarks and compares varve with the targets in bench/targets.toml."""

import argparse
import datetime
import json
import os
import shlex
import shutil
import signal
import sys
import time
from dataclasses import replace
from pathlib import Path

from benchlib import brokers, manual, report, targets
from benchlib.sampler import Sampler, measure, script_of

ROOT = Path(__file__).resolve().parent.parent
PROGRAMS = ROOT / "build/bench/bench"
VARVE = ROOT / "build/bench/src/cli/varve"
TARGETS = ROOT / "bench/targets.toml"
MANUAL_BLOCKS = ROOT / "bench/manual.toml"
MANUAL_PAGE = ROOT / "docs/reference/benchmarks.md"

ROUNDS = 8
ROUNDS_QUICK = 3
DISK_BYTES_MIN = 25 << 30
SUPPORTED_FILE_SYSTEMS = ("xfs", "ext4 with a journal")


def arguments(works: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="three rounds of small samples")
    parser.add_argument("--json", metavar="FILE", help="write every figure, target and verdict")
    parser.add_argument("--write-docs", action="store_true",
                        help=f"update the sections of {MANUAL_PAGE.name} that were measured")
    parser.add_argument("--manual", action="store_true",
                        help="what the manual shows, unless --only or --rows selects")
    parser.add_argument("--sections", nargs="+", metavar="TITLE",
                        help=f"only what {MANUAL_PAGE.name} shows under these headings")
    parser.add_argument("--only", nargs="+", metavar="WORK", choices=works, help=", ".join(works))
    parser.add_argument("--rows", nargs="+", metavar="TEXT", help="only rows with one of the texts")
    parser.add_argument("--megabytes", type=int, metavar="N", help="the size of a load_* sample")
    parser.add_argument("--warm-up", type=int, metavar="SECONDS", help="of each Kafka broker")
    parser.add_argument("--rounds", type=int, help=f"{ROUNDS}, or {ROUNDS_QUICK} with --quick")
    parser.add_argument("--no-kafka", action="store_true", help="leave out Apache Kafka")
    parser.add_argument("--varve", type=Path, metavar="FILE", help="the command that runs brokers")
    parser.add_argument("--baseline", type=Path, metavar="FILE",
                        help="a second varve command, such as an older release, for load_paced")
    parser.add_argument("--needs", action="store_true", help="only list what the run needs")
    options = parser.parse_args()
    if options.megabytes is not None and options.megabytes < 1:
        parser.error("--megabytes must be at least 1")
    if options.quick and options.write_docs:
        parser.error("the manual describes full samples; leave out --quick or --write-docs")
    if options.sections and (options.manual or options.only or options.rows):
        parser.error("--sections excludes --manual, --only and --rows")
    if is_whole_manual(options) and options.no_kafka:
        parser.error("the manual shows Kafka; leave out --no-kafka, or select works with --only")
    for flag, path in ("--varve", options.varve), ("--baseline", options.baseline):
        if path and not (path.is_file() and os.access(path, os.X_OK)):
            parser.error(f"{flag}: {path} is not an executable file")
    return options


def is_whole_manual(options: argparse.Namespace) -> bool:
    return options.manual and not options.only and not options.rows


def named_blocks(options: argparse.Namespace) -> dict[str, manual.Block]:
    return manual.blocks_of(MANUAL_PAGE, manual.load(MANUAL_BLOCKS), options.sections or [])


def select(suite: targets.Suite, options: argparse.Namespace) -> targets.Suite:
    """Returns the part of the suite that the options ask for."""
    if options.sections:
        return manual.select(suite, named_blocks(options))
    if is_whole_manual(options):
        return manual.select(suite, manual.load(MANUAL_BLOCKS))
    names = [name for word in options.only or [] for name in suite.sets.get(word, [word])] or [
        name for name, work in suite.works.items() if not (options.quick and work.full_only)
    ]
    texts = [text.lower() for text in options.rows or [""]]
    rows = [row for row in suite.targets
            if row.work in names and any(text in row.what.lower() for text in texts)]
    works = {}
    for name in names:
        contenders = suite.works[name].contenders
        if options.rows:
            used = {one for row in rows if row.work == name for one in row.contenders}
            contenders = [one for one in contenders if one in used]
        if options.no_kafka:
            contenders = [one for one in contenders if not brokers.needs_kafka(one)]
        if contenders:
            works[name] = replace(suite.works[name], contenders=contenders)
    if not works:
        raise SystemExit("bench.py: --rows selects nothing in these works; see bench/targets.toml")
    return replace(suite, works=works, targets=rows)


def needs(suite: targets.Suite, works: list[str], has_varve: bool) -> list[str]:
    """Returns the CMake targets to build, and the other words that `bench` in ./dev knows."""
    contenders = [one for name in works for one in suite.works[name].contenders]
    needed = {program for program in map(suite.program, contenders) if not script_of(program)}
    needed.update(one for name in works for one in suite.works[name].needs)
    if needed & {"broker_bench", "cluster_bench", "load_bench", "traffic_bench", "upkeep_bench"}:
        needed.add("varve_cli")
    if has_varve:
        needed.discard("varve_cli")
    if "upkeep_bench" in needed:
        needed.add("sync_shim")
    if "tier_bench" in needed:
        needed.add("minio")
    if any(map(brokers.needs_kafka, contenders)):
        needed.add("kafka")
    if any(one.startswith("wal/") and "/varve/" not in one for one in contenders):
        needed.add("wal_peers")
    return sorted(needed)


def command(options: argparse.Namespace) -> str:
    """Returns the command that reproduces this run."""
    words = ["./dev bench"]
    if options.quick:
        words.append("--quick")
    if options.manual:
        words.append("--manual")
    if options.sections:
        words += ["--sections", shlex.join(options.sections)]
    if options.only:
        words += ["--only", *options.only]
    if options.rows:
        words += ["--rows", shlex.join(options.rows)]
    if options.megabytes:
        words += ["--megabytes", str(options.megabytes)]
    if options.warm_up is not None:
        words += ["--warm-up", str(options.warm_up)]
    if options.rounds:
        words += ["--rounds", str(options.rounds)]
    if options.no_kafka:
        words.append("--no-kafka")
    if options.varve:
        words += ["--varve", str(options.varve)]
    if options.baseline:
        words += ["--baseline", str(options.baseline)]
    return " ".join(words)


def check_durable(suite: targets.Suite, file_system: str, writes_docs: bool) -> None:
    """Durable figures count only where the guarantees hold."""
    names = [name for name, work in suite.works.items() if work.durable]
    if not names or file_system in SUPPORTED_FILE_SYSTEMS:
        return
    problem = (f"the figures of {', '.join(names)} need XFS or ext4 with a journal, "
               f"but VARVE_BENCH_DIR is on {file_system}")
    if writes_docs:
        raise manual.Incomplete(problem)
    print(f"bench.py: warning: {problem}", file=sys.stderr)


def main() -> int:
    everything = targets.load(TARGETS)
    options = arguments([*everything.works, *everything.sets])
    rounds = options.rounds or (ROUNDS_QUICK if options.quick else ROUNDS)
    suite = select(everything, options)
    works = list(suite.works)
    if options.needs:
        print(*needs(suite, works, bool(options.varve)))
        return 0
    directory = Path(os.environ.get("VARVE_BENCH_DIR", ROOT / "build/bench/data"))
    directory.mkdir(parents=True, exist_ok=True)
    manual.check_file_system(named_blocks(options), report.file_system(directory))
    check_durable(suite, report.file_system(directory), options.write_docs)
    if not options.quick and shutil.disk_usage(directory).free < DISK_BYTES_MIN:
        raise SystemExit(f"bench.py: {directory} needs {DISK_BYTES_MIN >> 30} GiB free")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that files are removed
    begin = time.monotonic()
    sampler = Sampler(suite, PROGRAMS, (options.varve or VARVE).resolve(), directory, options.quick,
                      options.megabytes, options.warm_up,
                      options.baseline.resolve() if options.baseline else None)
    sampler.remove_all()
    try:
        figures, failures = measure(works, rounds, sampler)
    finally:
        sampler.remove_all()
    lines = targets.judge(suite, figures, works, sampler.skipped)
    about = {
        "date": datetime.date.today().isoformat(),
        "command": command(options),
        "version": json.loads((ROOT / "vcpkg.json").read_text())["version"],
        "rounds": rounds,
        "machine": report.machine(directory),
        "seconds": round(time.monotonic() - begin),
        "discarded": sampler.discarded,
        "noisy": sampler.noisy,
        "rests": sampler.rests,
        "slowed": sampler.slowed,
        "skipped": sampler.skipped,
    }
    print(report.text_table(lines))
    print(f"\n{report.summary(lines)}, in {about['seconds']} s")
    print(f"samples under other load: {sampler.discarded} discarded, {sampler.noisy} kept")
    if sampler.limits:
        print(f"samples on a slowed disk: {sampler.rests} repeated, {sampler.slowed} kept")
    if options.json:
        report.write_json(Path(options.json), about, figures, lines, failures)
    if options.write_docs:
        sections = manual.update(MANUAL_PAGE, manual.load(MANUAL_BLOCKS), figures, about,
                                 partial=not is_whole_manual(options), titles=options.sections)
        print(f"updated in {MANUAL_PAGE.name}: {'; '.join(sections)}")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except manual.Incomplete as problem:
        sys.exit(f"bench.py: {problem}; {MANUAL_PAGE.name} is unchanged")
