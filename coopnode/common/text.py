"""Text helpers: slugs, strict JSON parsing and CSV formula escaping."""

from __future__ import annotations

import hashlib
import json
import re
from typing import Any

from coopnode.protocol.limits import MAX_SKU_BYTES

CSV_FORMULA = re.compile(r"'*[=+\-@\t\r＝＋－＠]")


def escape_csv_formula(text: str) -> str:
    """Prefix an apostrophe to text that a spreadsheet would evaluate as a formula."""
    return f"'{text}" if CSV_FORMULA.match(text) else text


def slugify(*parts: str) -> str:
    """Derive a deterministic SKU from names, such as "t-shirt-blue". Long SKUs end in a hash."""
    slug = re.sub(r"[\W_]+", "-", "-".join(parts).casefold()).strip("-")
    if len(slug.encode()) <= MAX_SKU_BYTES:
        return slug
    digest = hashlib.sha256(slug.encode()).hexdigest()[:12]
    return slug.encode()[: MAX_SKU_BYTES - 13].decode(errors="ignore").rstrip("-") + "-" + digest


def parse_json(text: str | bytes) -> Any:
    """Parse JSON. Raises ValueError (also for lone surrogates, which records cannot hold) or RecursionError."""
    value = json.loads(text)
    if isinstance(text, bytes) or "\\u" in text:
        json.dumps(value, ensure_ascii=False).encode()
    return value
