"""The library's messages name options and calls as C++ or C does. This gives Python's names."""

import re

_CPP_NAME = re.compile(r"\b(\w*Options|Access|Compaction|Compression|Journal|Log|Recovery)::"
                       r"(\w+(?:\.\w+)?)")
_C_SETTINGS = re.compile(r"(?<=the setting )[\w.]+|(?<=; use one of:)[\w. ]+")
_DURATIONS = {"delete_retention", "expire_after", "max_lag", "min_lag", "open_timeout",
              "retention_age", "segment_age", "sync_every", "write_back_age"}
_OTHERS = {
    "Compression::level": "the level of compression",
    "Compression::codec": "the codec of compression",
    "Journal::missing_logs": "the journal's missing logs",
    "Journal::release": "Journal::release (only in C++)",
    "Options::cipher": "keys",
    "Options::codecs": "the codecs of this build",
    "Options::replicator": "a replicator (only in C++)",
    "Options::retention": "retention_bytes or retention_age_ms",
}


def in_python_terms(text: str) -> str:
    return _CPP_NAME.sub(_python_name, _C_SETTINGS.sub(_python_settings, text))


def _python_settings(found: re.Match[str]) -> str:
    return re.sub(r"\b(retention|sync)\.", r"\1_", found[0]).replace("compaction.", "Compaction.")


def _python_name(found: re.Match[str]) -> str:
    owner, name = found.groups()
    if found[0] in _OTHERS:
        return _OTHERS[found[0]]
    if owner in ("Access", "Recovery"):
        return f'{owner.lower()}="{name}"'
    if name.startswith("compaction."):
        owner, name = "Compaction", name.removeprefix("compaction.")
    name = name.replace(".", "_")
    if name in _DURATIONS:
        name += "_ms"
    return name if owner.endswith("Options") else f"{owner}.{name}"
