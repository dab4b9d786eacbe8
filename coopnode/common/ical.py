"""iCalendar (RFC 5545) serialization: escaping, line folding and line endings."""

from __future__ import annotations

from collections.abc import Iterable

MAX_LINE_BYTES = 75
"""Longer lines are folded."""


def render_calendar(product: str, lines: Iterable[str]) -> str:
    """Wrap content lines in a calendar. `product` goes into PRODID."""
    header = ("BEGIN:VCALENDAR", "VERSION:2.0", f"PRODID:-//coopnode//{product}//EN")
    return "".join(f"{_fold_line(line)}\r\n" for line in (*header, *lines, "END:VCALENDAR"))


def escape_text(text: str) -> str:
    """Escape a TEXT value, including its line breaks."""
    for char in ("\\", ";", ","):
        text = text.replace(char, "\\" + char)
    return "\\n".join(text.splitlines())


def _fold_line(line: str) -> str:
    """Fold a long line without splitting a multi-byte character."""
    parts, size = [""], 0
    for char in line:
        width = len(char.encode())
        if size + width > MAX_LINE_BYTES:
            parts.append(" ")
            size = 1
        parts[-1] += char
        size += width
    return "\r\n".join(parts)
