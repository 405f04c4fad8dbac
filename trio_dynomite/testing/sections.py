"""Settings for the local clusters of tests and benchmarks."""

from pathlib import Path

import tomlkit

from trio_dynomite.testing.local import Sections

QUICK: Sections = {
    "cluster": {"primaries": "spread"},
    "consistency": {"read": "DC_ONE", "write": "DC_ONE"},
    "homes": {"default": "none"},
    "storage": {"engine": "memory"},
    "redis": {"append_only": "everysec"},
    "rocksdb": {"durability": "everysec"},
}
"""For work that needs no disk, and waits for none. Every node is primary for some keys, and so takes part."""


def overlaid(*layers: Sections) -> dict[str, dict[str, object]]:
    """All settings of the layers. A later one wins, and leaves a setting out with None."""
    merged: dict[str, dict[str, object]] = {}
    for layer in layers:
        for name, settings in layer.items():
            both = {**merged.get(name, {}), **settings}
            merged[name] = {key: value for key, value in both.items() if value is not None}
    return merged


def quick_toml(text: str, data: Path) -> str:
    """A configuration with this `storage.path`, and the levels, engine and primaries of `QUICK`, where `text`
    states none."""
    document = tomlkit.parse(text)
    for name in ("cluster", "consistency", "storage"):
        for key, value in QUICK[name].items():
            document.setdefault(name, {}).setdefault(key, value)
    document.setdefault("storage", {}).setdefault("path", str(data))
    return tomlkit.dumps(document)
