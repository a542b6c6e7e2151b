"""Formats benchmark results as text, JSON, Markdown and SVG."""

import html
import json
import math
import os
import re
from collections.abc import Iterable, Iterator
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
    return f"{met} of {len(judged)} targets met"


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


def machine(directory: Path) -> dict[str, Any]:
    def first(path: str, pattern: str) -> str:
        match = re.search(pattern, Path(path).read_text(), re.MULTILINE)
        return match.group(1) if match else "unknown"

    # The deepest mount point above the directory.
    mounts = [line.split()[1:3] for line in Path("/proc/mounts").read_text().splitlines()]
    above = [mount for mount in mounts if directory.resolve().is_relative_to(mount[0])]
    memory_kib = int(first("/proc/meminfo", r"^MemTotal:\s*(\d+)"))
    return {
        "cpu": first("/proc/cpuinfo", r"^model name\s*:\s*(.*)$"),
        "cores": os.cpu_count(),
        "memory_gib": round(memory_kib / 2**20),
        "kernel": f"{os.uname().sysname} {os.uname().release}",
        "file_system": max(above, key=lambda mount: len(mount[0]))[1],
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


# The metrics shown in the table of figures.
MAIN_METRICS = """mean_ns p50_ns p99_ns p999_ns ms bytes_per_s bytes_per_record
    anonymous_bytes heap_bytes allocations_per_record""".split()


def figure_rows(figures: Figures) -> Iterator[list[str]]:
    contenders = list(dict.fromkeys(name.split(":")[0] for name in figures))
    for contender in contenders:
        cells = []
        for metric in MAIN_METRICS:
            figure = figures.get(f"{contender}:{metric}")
            if figure is None or (metric == "mean_ns" and f"{contender}:ms" in figures):
                continue
            value = with_unit(figure.median, unit_of(metric))
            name = metric.removesuffix("_ns").replace("_", " ")
            cells.append(f"{name} {value} (±{figure.spread / 2:.0%})")
        yield [contender, ", ".join(cells)]


def markdown_table(head: list[str], rows: Iterable[list[str]]) -> str:
    def escaped(cells: list[str]) -> str:
        return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"

    return "\n".join([escaped(head), "|" + "---|" * len(head), *map(escaped, rows)])


def write_docs(page: Path, about: About, figures: Figures, lines: list[Outcome]) -> None:
    """Writes the results page, and its plot next to it."""
    host = about["machine"]
    image = page.with_name("benchmarks.svg")
    text = f"""\
# Benchmark results

<!-- Generated by ./dev bench --write-docs. Do not edit. -->

[Benchmarks](benchmarks.md) describes the method and explains the missed targets.

- Command: `{about["command"]}`, {about["rounds"]} rounds, on {about["date"]}
- Machine: {host["cpu"]}, {host["cores"]} cores, {host["memory_gib"]} GiB
- System: {host["kernel"]}, {host["file_system"]}
- Samples under other load: {about["discarded"]} discarded, {about["noisy"]} kept

## Targets

{summary(lines)}. In a ratio "A / B", A is varve's figure and B is the baseline.

![Margin by which each target is met or missed]({image.name})

{markdown_table(HEAD, [row(line) for line in lines])}

## Figures

Each figure is a median, followed by half of the range of its samples.

{markdown_table(["contender", "figures"], figure_rows(figures))}
"""
    page.write_text(text, encoding="utf-8")
    image.write_text(plot(lines), encoding="utf-8")


def plot(lines: list[Outcome]) -> str:
    """Draws the factor by which each target is met (to the right) or missed (to the left)."""
    margins = [
        (line, line.value / limit if line.target.comparison == ">=" else limit / line.value)
        for line in lines
        if (limit := line.target.limit) and line.value
    ]
    bar, left, half, decades = 18, 440, 220, 1.0
    height = bar * (len(margins) + 2)
    middle = left + half
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {middle + half + 70} {height}" '
        f'font-family="sans-serif" font-size="11">',
        "<style>text{fill:#333}.met{fill:#2a9d5c}.missed{fill:#d1495b}.axis{stroke:#888}"
        "@media(prefers-color-scheme:dark){text{fill:#ccc}}</style>",
        f'<text x="{middle}" y="{bar - 6}" text-anchor="middle">target</text>',
    ]
    for i, (line, better) in enumerate(margins):
        label = html.escape(line.target.what)
        length = half * max(-1.0, min(1.0, math.log10(better) / decades))
        y = bar * (i + 1)
        x = middle + min(length, 0)
        at = middle + length + (4 if length >= 0 else -4)
        anchor = "start" if length >= 0 else "end"
        parts += [
            f'<text x="{left - 45}" y="{y + 12}" text-anchor="end">{label}</text>',
            f'<rect class="{line.verdict}" x="{x:.1f}" y="{y + 3}" width="{abs(length):.1f}" '
            f'height="{bar - 6}"/>',
            f'<text x="{at:.1f}" y="{y + 12}" text-anchor="{anchor}">{better:.2f}x</text>',
        ]
    parts += [
        f'<line class="axis" x1="{middle}" x2="{middle}" y1="{bar}" y2="{height - bar}"/>',
        "</svg>",
    ]
    return "\n".join(parts) + "\n"
