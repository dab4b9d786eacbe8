"""JSON file reader.

The file is loaded into memory, so its size is limited. Larger catalogs must use CSV or XML.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.common.text import parse_json
from coopnode.inventory.importers.tables import UnreadableFileError

MAX_BYTES = 64 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class JsonSource:
    """A parsed JSON file. `names` are the top-level keys, used to detect the format."""

    path: Path
    content: Any
    names: frozenset[str]


def open_json(path: Path) -> JsonSource:
    """Load the JSON file at `path`. Raises UnreadableFileError."""
    if path.stat().st_size > MAX_BYTES:
        raise UnreadableFileError(
            "{name} is too large for a JSON import. Export it as CSV or XML, which have no size limit.", name=path.name
        )
    try:
        content = parse_json(path.read_bytes())
    except (ValueError, RecursionError) as error:
        raise UnreadableFileError("{name} is not valid JSON. Export it again.", name=path.name) from error
    top_level = content if isinstance(content, list) else [content]
    return JsonSource(
        path, content, frozenset(key for entry in top_level[:100] if isinstance(entry, dict) for key in entry)
    )
