"""Reversible escaping of spreadsheet cells: formula injection protection and delimited lists.

Each encoder has a matching decoder, which leaves cells written by other programs unchanged.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from coopnode.common.text import CSV_FORMULA

_ESCAPED_FORMULA = re.compile(rf"'{CSV_FORMULA.pattern}")
_TEXT_FORMULA = re.compile(r'="([^"]*)"')
_ESCAPED_SEPARATOR = r"\\[\\,;|>:]"
"""A backslash followed by a list separator."""
_NAME_VALUE = re.compile(r"((?:\\.|[^:\\])+):(.*)")  # unambiguous alternatives avoid catastrophic backtracking


def unescape_formula(cell: str) -> str:
    """Undo `escape_csv_formula`, and unwrap ="00123", which other programs use to keep leading zeros."""
    if cell[:1] == "'" and _ESCAPED_FORMULA.match(cell):
        return cell[1:]
    match = _TEXT_FORMULA.fullmatch(cell) if cell[:2] == '="' else None
    return cell if match is None else match[1]


def join_list(parts: Iterable[str], separator: str, special_chars: str) -> str:
    """Join `parts`, escaping each of `special_chars` with a backslash."""
    return separator.join(re.sub(rf"[\\{special_chars}]", r"\\\g<0>", part) for part in parts)


def split_list(cell: str, separators: str) -> list[str]:
    """Split a cell at unescaped `separators`."""
    if "\\" not in cell and separators:
        return re.split(f"[{re.escape(separators)}]", cell)
    parts = [""]
    for token in re.findall(rf"{_ESCAPED_SEPARATOR}|.", cell, re.DOTALL):
        if len(token) == 2:
            parts[-1] += token[1]
        elif token in separators:
            parts.append("")
        else:
            parts[-1] += token
    return parts


def split_name_value(line: str) -> tuple[str, str] | None:
    """Split "Color: red" into name and value, or return None if there is no unescaped colon."""
    match = _NAME_VALUE.fullmatch(line)
    return None if match is None else (split_list(match[1], "")[0].strip(), match[2].strip())
