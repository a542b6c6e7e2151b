"""Fills the tables and charts of the manual's benchmark page, each section from one run."""

import math
import re
import statistics
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from . import timeline
from .figures import Figure, Figures
from .report import About
from .targets import FIGURE, Suite, evaluate

BLOCK = re.compile(r"(<!-- ([\w-]+): generated -->\n).*?(<!-- end -->\n)", re.DOTALL)
HEADING = re.compile(r"^#+ (.+)$", re.MULTILINE)
RUN = re.compile(r"^\| (.+?) \| (`.+) \|$", re.MULTILINE)  # a row of the block `method`
UNSTABLE_SPREAD = 0.5  # the page states this limit


class Incomplete(Exception):
    """The run, bench/manual.toml and the page do not have the same figures or blocks."""


@dataclass(frozen=True)
class Block:
    """A table, a chart or a picture. bench/manual.toml explains the fields."""

    rows: list[list[str]]
    head: list[str] | None = None
    title: str = ""
    axis: str = ""
    picture: str = ""
    interval_s: int = 0
    file_system: str = ""


def load(path: Path) -> dict[str, Block]:
    blocks = {}
    for name, entry in tomllib.loads(path.read_text(encoding="utf-8")).items():
        rows = [[cell.format(**names) for cell in row]
                for names in entry.pop("each", [{}]) for row in entry["rows"]]
        if intervals := entry.pop("intervals", 0):
            rows = [[label, f"{figure}_ns", *(f"{figure}_{at}_ns" for at in range(intervals))]
                    for label, figure in rows]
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


def spread_of(figure: Figure) -> float:
    """Leaves out the lowest and the highest fifth, or more rounds would only widen the spread."""
    outliers = len(figure.values) // 5
    return Figure(sorted(figure.values)[outliers:len(figure.values) - outliers]).spread


def is_stable(formula: str, figures: Figures) -> bool:
    return all(spread_of(figures[name]) <= UNSTABLE_SPREAD for name in FIGURE.findall(formula))


def cell_of(cell: str, figures: Figures) -> str:
    if not FIGURE.search(cell):
        return cell
    return rounded(value_of(cell, figures)) if is_stable(cell, figures) else ""


def table(head: list[str], rows: list[list[str]], figures: Figures) -> list[str]:
    """Leaves an unstable figure blank, and leaves out the rows and columns without a result."""
    def has_result(cells: Iterable[str]) -> bool:
        return any(FIGURE.search(cell) and is_stable(cell, figures) for cell in cells)

    is_figure = [any(map(FIGURE.search, column)) for column in zip(*rows)]
    shown = [at for at, column in enumerate(zip(*rows)) if not is_figure[at] or has_result(column)]
    lines = [head, ["--:" if one else "---" for one in is_figure]]
    label = ""  # an empty first cell continues the row above, which may be left out
    for row in rows:
        label = row[0] or label
        if has_result(row):
            lines.append([cell_of(cell, figures) for cell in [label, *row[1:]]])
            label = ""
    return [f"| {' | '.join(line[at] for at in shown)} |" for line in lines] if lines[2:] else []


def chart(block: Block, figures: Figures) -> list[str]:
    stable = [row for row in block.rows if is_stable(row[1], figures)]
    if len(stable) < 2:
        return []
    values = [value_of(formula, figures) for _, formula in stable]
    labels = ", ".join(f'"{label}"' for label, _ in stable)
    bars = ", ".join(rounded(value).replace(",", "") for value in values)
    return ["```mermaid", "xychart-beta horizontal", f'  title "{block.title}"',
            f"  x-axis [{labels}]", f'  y-axis "{block.axis}" 0 --> {math.ceil(max(values) * 1.1)}',
            f"  bar [{bars}]", "```"]


def picture(block: Block, figures: Figures) -> str:
    """Returns the SVG of a block whose figures are in ns."""
    series = {label: [[ns / 1e6 for ns in sample]
                      for sample in zip(*(figures[name].values for name in names))]
              for label, _, *names in block.rows}
    return timeline.draw(block.title, block.axis, block.interval_s, series)


def lines_of(block: Block, figures: Figures) -> list[str]:
    if missing := figure_names({"": block}) - figures.keys():
        raise Incomplete(f"the run did not measure {min(missing)}")
    if block.picture:
        if not all(is_stable(whole, figures) for _, whole, *_ in block.rows):
            return []
        return [f"![{block.title}]({block.picture})", "", "Each line is one sample."]
    return table(block.head, block.rows, figures) if block.head else chart(block, figures)


def blocks_by_section(text: str) -> dict[str, list[str]]:
    """Returns the names of the page's blocks of figures under each heading."""
    sections: dict[str, list[str]] = {}
    for match in BLOCK.finditer(text):
        if match[2] != "method":
            sections.setdefault(HEADING.findall(text, 0, match.start())[-1], []).append(match[2])
    return sections


def blocks_of(page: Path, blocks: dict[str, Block], titles: list[str]) -> dict[str, Block]:
    """Returns the blocks under these headings of the page."""
    sections = blocks_by_section(page.read_text(encoding="utf-8"))
    if unknown := set(titles) - sections.keys():
        raise Incomplete(f"there is no section '{min(unknown)}'; choose from {list(sections)}")
    return {name: blocks[name] for title in titles for name in sections[title]}


def check_file_system(blocks: dict[str, Block], found: str) -> None:
    for name, block in blocks.items():
        if block.file_system not in ("", found):
            raise Incomplete(f"{name} needs {block.file_system}, but VARVE_BENCH_DIR is on {found}")


def describe_run(about: About, names: set[str], figures: Figures) -> str:
    """Returns the last four cells of a row of the block `method`."""
    spreads = [spread_of(figures[name]) for name in names
               if len(figures[name].values) > 1 and is_stable(name, figures)]
    spread = f"{statistics.median(spreads):.0%}, {max(spreads):.0%}" if spreads else "One sample"
    command = re.sub(r"(--varve|--baseline) /\S+", r"\1 FILE", about["command"])
    machine = about["machine"]
    return (f"`{command}` | {about['version']} | {machine['cpu']}, {machine['cores']} cores, "
            f"{machine['memory_gib']} GiB, {machine['file_system']} | {spread}")


def method(text: str, updated: list[str], run: str) -> list[str]:
    """Returns the page's table of runs, with `run` for the `updated` sections."""
    old = next(match[0] for match in BLOCK.finditer(text) if match[2] == "method")
    runs = {title: cells for titles, cells in RUN.findall(old) for title in titles.split("; ")}
    runs |= dict.fromkeys(updated, run)
    rows: dict[str, list[str]] = {}
    for title in blocks_by_section(text):
        if title in runs:
            rows.setdefault(runs[title], []).append(title)
    return ["| Sections | Command | varve | Machine | Samples differ by: typically, at most |",
            "| --- | --- | --- | --- | --- |",
            *(f"| {'; '.join(titles)} | {cells} |" for cells, titles in rows.items())]


def update(
    page: Path, blocks: dict[str, Block], figures: Figures, about: About, partial: bool = False,
    titles: list[str] | None = None,
) -> list[str]:
    """Replaces all sections, or if `partial` those with all their figures. Returns their titles.

    `titles` selects the sections instead, and is the only way to one with its own file system.
    A section never mixes runs. Raises Incomplete, and then changes nothing.
    """
    text = page.read_text(encoding="utf-8")
    if unmatched := {*blocks, "method"} ^ {match[2] for match in BLOCK.finditer(text)}:
        raise Incomplete(f"{page.name} and manual.toml differ in {', '.join(sorted(unmatched))}")

    def is_wanted(title: str, some: dict[str, Block]) -> bool:
        if titles:
            return title in titles
        return (not any(block.file_system for block in some.values())
                and (not partial or figure_names(some) <= figures.keys()))

    sections = {title: names for title, names in blocks_by_section(text).items()
                if is_wanted(title, {name: blocks[name] for name in names})}
    if not sections:
        raise Incomplete("the run did not measure all figures of any section")
    chosen = {name: blocks[name] for names in sections.values() for name in names}
    lines = {name: lines_of(block, figures) for name, block in chosen.items()}
    summaries = {name: block for name, block in chosen.items() if not block.picture}
    run = describe_run(about, figure_names(summaries), figures)
    lines["method"] = method(text, list(sections), run)

    def filled(match: re.Match[str]) -> str:
        name = match[2]
        return "\n".join([match[1], *lines[name], "", match[3]]) if name in lines else match[0]

    page.write_text(BLOCK.sub(filled, text), encoding="utf-8")
    for name, block in chosen.items():
        if block.picture and lines[name]:
            page.with_name(block.picture).write_text(picture(block, figures), encoding="utf-8")
        elif block.picture:
            page.with_name(block.picture).unlink(missing_ok=True)
    return list(sections)
