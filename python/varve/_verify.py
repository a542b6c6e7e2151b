"""The result of a verification."""

from dataclasses import dataclass


@dataclass(slots=True)
class Damage:
    """Durable data that is damaged or missing."""

    file: str  # its name within the directory
    description: str
    offsets: range  # of the records that cannot be read; empty if none are known


@dataclass(slots=True)
class VerifyReport:
    """What verify found."""

    offsets: range  # that the log holds
    segments: int
    records: int
    bytes: int
    torn_count: int  # unsynced tails, which the next writer drops; they are not damage
    damage: list[Damage]
