"""Text helpers: slugs, strict JSON parsing and CSV formula escaping."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Sequence
from typing import Any

from coopnode.protocol.limits import MAX_SKU_BYTES

MAX_JSON_VALUES = 3_000_000
_MAX_NATIVE_JSON_CHARS = 512 * 1024
"""The C parser holds the GIL until it is done, so longer texts go to the slower one written in Python."""
CSV_FORMULA = re.compile(r"'*[=+\-@\t\r＝＋－＠]")


def escape_csv_formula(text: str) -> str:
    """Prefix an apostrophe to text that a spreadsheet would evaluate as a formula."""
    return f"'{text}" if CSV_FORMULA.match(text) else text


def fold_name(name: str) -> str:
    """Return a name without differences in case and spacing, for comparison."""
    return " ".join(name.casefold().split())


def slugify(*parts: str) -> str:
    """Derive a deterministic SKU from names, such as "t-shirt-blue". Long SKUs end in a hash."""
    slug = re.sub(r"[\W_]+", "-", "-".join(parts).casefold()).strip("-")
    if len(slug.encode()) <= MAX_SKU_BYTES:
        return slug
    digest = hashlib.sha256(slug.encode()).hexdigest()[:12]
    return slug.encode()[: MAX_SKU_BYTES - 13].decode(errors="ignore").rstrip("-") + "-" + digest


def load_json(data: str | bytes, max_values: int = MAX_JSON_VALUES) -> Any:
    """Parse untrusted JSON without keeping other threads waiting. Raises ValueError or RecursionError.

    The values are counted beforehand by their commas and brackets, including those in strings.
    """
    text = data if isinstance(data, str) else data.decode(json.detect_encoding(data))
    starts = range(0, len(text), _MAX_NATIVE_JSON_CHARS)
    if sum(text.count(char, start, start + starts.step) for start in starts for char in ",[{") > max_values:
        raise ValueError("too many JSON values")
    decoder: Any = json.JSONDecoder()
    if len(starts) > 1:
        decoder.scan_once = json.scanner.py_make_scanner(decoder)  # type: ignore[attr-defined]
    return decoder.decode(text)


def parse_json(data: str | bytes, max_values: int = MAX_JSON_VALUES) -> Any:
    """Like `load_json`, but also raise ValueError for lone surrogates, which records cannot hold."""
    text = data if isinstance(data, str) else data.decode(json.detect_encoding(data))
    value = load_json(text, max_values)
    if len(text) > _MAX_NATIVE_JSON_CHARS or "\\ud" in text or "\\uD" in text:  # searching holds the GIL
        pending = [value]
        while pending:
            item = pending.pop()
            if isinstance(item, str):
                item.encode()
            elif isinstance(item, (list, dict)):
                pending += [*item, *item.values()] if isinstance(item, dict) else item
    return value


def count_common_prefix(sequences: Iterable[Sequence[str]]) -> int:
    """Return how many leading items all sequences share."""
    length = 0
    for items in zip(*sequences, strict=False):
        if len(set(items)) > 1:
            break
        length += 1
    return length


def split_entries(text: str) -> list[str]:
    """Return the lines of a list that was typed or checked in a form, trimmed and without blank ones."""
    return [line.strip() for line in text.splitlines() if line.strip()]
