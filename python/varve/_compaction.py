"""The policy and the result of key compaction."""

from dataclasses import dataclass

from ._arguments import Milliseconds


@dataclass(frozen=True, slots=True, kw_only=True)
class Compaction:
    """When and how a log is compacted in the background. None keeps a default.

    docs/log/options.md describes the fields.
    """

    min_dirty_ratio: float | None = None
    min_lag_ms: Milliseconds | None = None
    max_lag_ms: Milliseconds | None = None
    delete_retention_ms: Milliseconds | None = None
    key_map_bytes: int | None = None
    bytes_per_second: int | None = None
    join_segments: bool | None = None
    remove_keyless: bool | None = None
    expire_when_idle: bool | None = None


@dataclass(slots=True)
class CompactionReport:
    """What Log.compact did to the sealed segments, or would do."""

    cleaned_offset: int  # below it, each record is the latest sealed one of its key
    bytes_before: int
    bytes_after: int
    records_before: int
    records_removed: int  # superseded by later ones
    tombstones_removed: int  # older than delete_retention_ms
    tombstones_kept: int
    segments_left_alone: int  # damaged, or in a format that this release cannot read
