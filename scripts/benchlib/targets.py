"""Loads bench/targets.toml and compares figures with its targets."""

import math
import re
import tomllib
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .figures import Figures

FIGURE = re.compile(r"[a-z_]+(?:/\w+)+:\w+")
ARITHMETIC = {"max": max, "sorted": sorted}  # the only functions that a formula may call


@dataclass(frozen=True)
class Work:
    """Contenders that are sampled in the same rounds. bench/targets.toml explains the fields."""

    contenders: list[str]
    full_only: bool = False
    counted: bool = False
    durable: bool = False
    seconds_max: float = math.inf
    rounds_min: int = 0
    needs: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Target:
    work: str
    what: str
    formula: str
    comparison: str  # "<=", ">=", or empty if there is no limit
    limit: float | None
    unit: str

    @property
    def contenders(self) -> set[str]:
        return {figure.split(":")[0] for figure in FIGURE.findall(self.formula)}


@dataclass(frozen=True)
class Suite:
    works: dict[str, Work]
    programs: dict[str, str]
    targets: list[Target]
    sets: dict[str, list[str]]

    def program(self, contender: str) -> str:
        first = contender.split("/")[0]
        return f"{self.programs.get(first, first)}_bench"


@dataclass(frozen=True)
class Outcome:
    target: Target
    value: float | None
    verdict: str


def load(path: Path) -> Suite:
    data = tomllib.loads(path.read_text(encoding="utf-8"))
    return Suite(
        works={name: Work(**fields) for name, fields in data["work"].items()},
        programs=data["programs"],
        targets=[target for group in data["group"] for target in expand(group)],
        sets=data["sets"],
    )


def expand(group: dict[str, Any]) -> Iterator[Target]:
    each = group.get("each", [{}])
    for names in each:
        for entry in group["target"]:
            if "rank" not in entry:
                yield target_of(group, entry, names, entry["formula"].format(**names))
    for entry in group["target"]:
        if "rank" in entry:
            formulas = ", ".join(entry["formula"].format(**names) for names in each)
            yield target_of(group, entry, {}, f"sorted([{formulas}])[-{entry['rank']}]")


def target_of(
    group: dict[str, Any], entry: dict[str, Any], names: dict[str, Any], formula: str
) -> Target:
    limit = entry.get("at_most", entry.get("at_least"))
    return Target(
        work=group["work"].format(**names),
        what=entry["what"].format(**names),
        formula=formula,
        comparison="<=" if "at_most" in entry else ">=" if "at_least" in entry else "",
        limit=float(limit.format(**names)) if isinstance(limit, str) else limit,
        unit=entry.get("unit", "x"),
    )


def evaluate(formula: str, figures: Figures) -> float | None:
    """Returns the formula's value, or None if one of its figures was not measured."""
    if not set(FIGURE.findall(formula)) <= figures.keys():
        return None
    numbers = FIGURE.sub(lambda match: repr(figures[match.group()].median), formula)
    try:
        value: float = eval(numbers, {"__builtins__": ARITHMETIC})
    except ZeroDivisionError:
        return None
    return value


def verdict(target: Target, value: float | None) -> str:
    if value is None:
        return "not measured"
    if target.limit is None:
        return "shown"
    met = value <= target.limit if target.comparison == "<=" else value >= target.limit
    return "met" if met else "missed"


def judge(
    suite: Suite, figures: Figures, works: Collection[str], skipped: Collection[str]
) -> list[Outcome]:
    outcomes = []
    for target in suite.targets:
        if target.work in works:
            value = evaluate(target.formula, figures)
            ran = target.contenders.isdisjoint(skipped)
            outcomes.append(Outcome(target, value, verdict(target, value) if ran else "skipped"))
    return outcomes
