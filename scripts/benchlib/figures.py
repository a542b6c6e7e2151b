"""Measured values, collected over rounds."""

import statistics
from dataclasses import dataclass, field


@dataclass
class Figure:
    """One metric of one contender, with one value per round."""

    values: list[float] = field(default_factory=list)

    @property
    def median(self) -> float:
        return statistics.median(self.values)

    @property
    def spread(self) -> float:
        """(max - min) / median"""
        return (max(self.values) - min(self.values)) / self.median if self.median else 0.0


Figures = dict[str, Figure]  # keyed by "contender:metric"
