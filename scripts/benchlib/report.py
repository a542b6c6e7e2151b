"""Formats benchmark results as text and JSON."""

import json
import os
import re
from pathlib import Path
from typing import Any

from .figures import Figures
from .targets import Outcome

About = dict[str, Any]  # the date, command and machine of a run, as in the JSON report


def unit_of(metric: str) -> str:
    for ending, unit in (
        ("_ns", "ns"),
        ("bytes_per_s", "B/s"),
        ("records_per_s", "1/s"),
        ("bytes_per_record", "B"),
        ("_bytes", "B"),
    ):
        if metric.endswith(ending):
            return unit
    return {"ms": "ms", "ratio": "x"}.get(metric, "")


def number(value: float | None) -> str:
    if value is None:
        return "-"
    if value == 0 or abs(value) >= 1000:
        return f"{value:.0f}"
    if abs(value) < 0.001:
        return f"{value:.1g}"
    return f"{value:.3g}"


def with_unit(value: float | None, unit: str) -> str:
    for larger in ("us", "ms") if unit == "ns" else ():
        if value is not None and value >= 1000:
            value, unit = value / 1000, larger
    space = "" if unit == "x" else " "
    return f"{number(value)}{space}{unit}".rstrip()


def row(line: Outcome) -> list[str]:
    target = line.target
    wanted = f"{target.comparison} {with_unit(target.limit, target.unit)}" if target.limit else ""
    return [target.work, target.what, with_unit(line.value, target.unit), wanted, line.verdict]


HEAD = ["work", "what", "measured", "target", "verdict"]


def summary(lines: list[Outcome]) -> str:
    judged = [line for line in lines if line.target.limit is not None]
    met = sum(line.verdict == "met" for line in judged)
    skipped = sum(line.verdict == "skipped" for line in judged)
    return f"{met} of {len(judged)} targets met" + (f", {skipped} skipped" if skipped else "")


def text_table(lines: list[Outcome]) -> str:
    rows = [HEAD] + [row(line) for line in lines]
    widths = [max(len(cells[i]) for cells in rows) for i in range(len(HEAD))]
    return "\n".join(
        "  ".join(
            cell.rjust(width) if i == 2 else cell.ljust(width)
            for i, (cell, width) in enumerate(zip(cells, widths))
        ).rstrip()
        for cells in rows
    )


def file_system(directory: Path) -> str:
    """Names the file system of the deepest mount point above the directory."""
    mounts = [line.split()[:3] for line in Path("/proc/mounts").read_text().splitlines()]
    above = [mount for mount in mounts if directory.resolve().is_relative_to(mount[1])]
    kind = max(reversed(above), key=lambda mount: len(mount[1]))[2]
    if kind != "ext4":
        return kind
    device = directory.stat().st_dev
    name = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve().name
    task = Path("/sys/fs/ext4", name, "journal_task").read_text().strip()
    return "ext4 without a journal" if task == "<none>" else "ext4 with a journal"


def machine(directory: Path) -> dict[str, Any]:
    def first(path: str, pattern: str) -> str:
        match = re.search(pattern, Path(path).read_text(), re.MULTILINE)
        return match.group(1) if match else "unknown"

    memory_kib = int(first("/proc/meminfo", r"^MemTotal:\s*(\d+)"))
    return {
        "cpu": first("/proc/cpuinfo", r"^model name\s*:\s*(.*)$"),
        "cores": os.cpu_count(),
        "memory_gib": round(memory_kib / 2**20),
        "kernel": f"{os.uname().sysname} {os.uname().release}",
        "file_system": file_system(directory),
    }


def write_json(
    path: Path, about: About, figures: Figures, lines: list[Outcome], failures: dict[str, str]
) -> None:
    report = {
        **about,
        "figures": [
            {
                "name": name.split(":")[0],
                "metric": name.split(":")[1],
                "unit": unit_of(name.split(":")[1]),
                "median": figure.median,
                "min": min(figure.values),
                "max": max(figure.values),
                "spread": figure.spread,
                "samples": len(figure.values),
            }
            for name, figure in sorted(figures.items())
        ],
        "targets": [
            {
                "work": line.target.work,
                "what": line.target.what,
                "formula": line.target.formula,
                "value": line.value,
                "unit": line.target.unit,
                "comparison": line.target.comparison or None,
                "limit": line.target.limit,
                "verdict": line.verdict,
            }
            for line in lines
        ],
        "failures": failures,
    }
    path.write_text(json.dumps(report, indent=1) + "\n")
