"""Fills the tables and charts of the manual's benchmark page from one run."""

import math
import re
import statistics
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path

from .figures import Figures
from .report import About
from .targets import FIGURE, Suite, evaluate

BLOCK = re.compile(r"(<!-- ([\w-]+): generated -->\n).*?(<!-- end -->\n)", re.DOTALL)


class Incomplete(Exception):
    """The run, bench/manual.toml and the page do not have the same figures or blocks."""


@dataclass(frozen=True)
class Block:
    """A table or a chart. bench/manual.toml explains the fields."""

    rows: list[list[str]]
    head: list[str] | None = None
    title: str = ""
    axis: str = ""


def load(path: Path) -> dict[str, Block]:
    blocks = {}
    for name, entry in tomllib.loads(path.read_text(encoding="utf-8")).items():
        rows = [[cell.format(**names) for cell in row]
                for names in entry.pop("each", [{}]) for row in entry["rows"]]
        blocks[name] = Block(**entry | {"rows": rows})
    return blocks


def figure_names(blocks: dict[str, Block]) -> set[str]:
    return {name for block in blocks.values() for row in block.rows
            for name in FIGURE.findall(" ".join(row))}


def select(suite: Suite, blocks: dict[str, Block]) -> Suite:
    """Returns the part of the suite that the blocks need. A contender runs in its first work."""
    wanted = {name.split(":")[0] for name in figure_names(blocks)}
    rows = [row for row in suite.targets if row.contenders <= wanted]
    works = {}
    for name, work in suite.works.items():
        if contenders := [one for one in work.contenders if one in wanted]:
            works[name] = replace(work, contenders=contenders)
            wanted -= set(contenders)
    if wanted:
        raise Incomplete(f"no work of bench/targets.toml has {', '.join(sorted(wanted))}")
    return replace(suite, works=works, targets=rows)


def rounded(value: float) -> str:
    """Returns three significant digits, or two below 1, without an exponent."""
    value = float(f"{value:.{3 if value >= 1 else 2}g}")
    return f"{value:,.0f}" if value >= 100 else f"{value:g}"


def value_of(formula: str, figures: Figures) -> float:
    value = evaluate(formula, figures)
    if value is None:
        raise Incomplete(f"the run did not measure {formula}")
    return value


def table(head: list[str], rows: list[list[str]], figures: Figures) -> list[str]:
    cells = [[rounded(value_of(cell, figures)) if FIGURE.search(cell) else cell for cell in row]
             for row in rows]
    alignment = ["--:" if any(map(FIGURE.search, column)) else "---" for column in zip(*rows)]
    return [f"| {' | '.join(row)} |" for row in [head, alignment, *cells]]


def chart(block: Block, figures: Figures) -> list[str]:
    values = [value_of(formula, figures) for _, formula in block.rows]
    labels = ", ".join(f'"{label}"' for label, _ in block.rows)
    bars = ", ".join(rounded(value).replace(",", "") for value in values)
    return ["```mermaid", "xychart-beta horizontal", f'  title "{block.title}"',
            f"  x-axis [{labels}]", f'  y-axis "{block.axis}" 0 --> {math.ceil(max(values) * 1.1)}',
            f"  bar [{bars}]", "```"]


def method(about: About, names: set[str], figures: Figures) -> list[str]:
    spreads = [figures[name].spread for name in names if len(figures[name].values) > 1] or [0.0]
    machine = about["machine"]
    return [
        f"All figures are from one run of `{about['command']}`. "
        f"The machine is an {machine['cpu']} with {machine['cores']} cores,",
        f"{machine['memory_gib']} GiB and {machine['file_system']}. "
        f"The samples of a figure typically differ by {statistics.median(spreads):.0%}, "
        f"and by {max(spreads):.0%} at most.",
    ]


def update(page: Path, blocks: dict[str, Block], figures: Figures, about: About) -> None:
    """Replaces every block or none, so that the page never mixes runs. Raises Incomplete."""
    lines = {name: table(block.head, block.rows, figures) if block.head else chart(block, figures)
             for name, block in blocks.items()}
    lines["method"] = method(about, figure_names(blocks), figures)
    text = page.read_text(encoding="utf-8")
    if unmatched := lines.keys() ^ {match[2] for match in BLOCK.finditer(text)}:
        raise Incomplete(f"{page.name} and manual.toml differ in {', '.join(sorted(unmatched))}")
    page.write_text(
        BLOCK.sub(lambda match: "\n".join([match[1], *lines[match[2]], "", match[3]]), text),
        encoding="utf-8")
