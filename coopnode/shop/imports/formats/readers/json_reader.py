"""JSON file reader.

The file is loaded into memory, so its size is limited. Larger catalogs must use CSV or XML.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

from msgspec import Struct

from coopnode.common.text import parse_json
from coopnode.shop.imports.table_sources import UnreadableFileError

MAX_BYTES = 64 * 1024 * 1024
MAX_VALUE_CHARS = 1024 * 1024
_NON_ASCII = re.compile(r"[^\x00-\x7f]+")


class JsonSource(Struct, frozen=True):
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
        content = parse_json(_read_text(path))
    except (ValueError, RecursionError) as error:
        raise UnreadableFileError("{name} is not valid JSON. Export it again.", name=path.name) from error
    top_level = content if isinstance(content, list) else [content]
    return JsonSource(
        path, content, frozenset(key for entry in top_level[:100] if isinstance(entry, dict) for key in entry)
    )


def _read_text(path: Path) -> str:
    """Decode the file in parts and refuse huge values, since either would keep other threads waiting."""
    with path.open("rb") as binary:
        encoding = json.detect_encoding(binary.read(4))
    text = ""
    with path.open(encoding=encoding) as file:
        for part in iter(lambda: file.read(MAX_VALUE_CHARS), ""):
            # An escape sequence may have begun in the previous part.
            unescaped = part.lstrip("\\")[1:].replace("\\\\", "").replace('\\"', "")
            if len(part) == MAX_VALUE_CHARS and '"' not in unescaped:
                raise UnreadableFileError(
                    "{name} has a value of several megabytes. Export it without embedded images.", name=path.name
                )
            # Escaped, so that the text grows in place. One emoji would copy it all to four bytes per character.
            text += part if part.isascii() else _NON_ASCII.sub(lambda run: json.dumps(run[0])[1:-1], part)
    return text
