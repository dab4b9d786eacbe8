"""Parsing of shopping lists pasted from a spreadsheet, with or without a header.

Each row becomes a phrase such as "2 kg flour" for the line parser. Unlike a catalog import, an invalid cell is kept as
a word instead of being rejected.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Iterator, Sequence

from msgspec import Struct

from coopnode.common import units
from coopnode.modules.shopping.parser.lexicon import COLUMN_HEADERS

MAX_COLUMNS = 40
_ITEM_AND_COUNT = re.compile(r"([^\W\d][^,;|\t]*[^\W\d])(?:, ?| )([0-9]{1,4})|([0-9]{1,4}),([^\W\d][^,;|\t]*)")
"""Matches an item with an integer: "eggs 12" or "12,eggs".

The integer could be a model number, so it is read as a count only if all lines match.
"""
_PHRASE_COLUMNS = ("amount", "unit", "item", "code")
"""The columns that are joined, in this order, into a phrase such as "2 kg flour". Others become notes."""


class ShoppingListEntry(Struct, frozen=True):
    """The text of one shopping list item, before it is parsed."""

    raw: str
    """The original text."""
    text: str
    """The text without bullet or checkbox. For a table row, the cells joined into a phrase such as "2 kg flour"."""
    is_clean: bool = False
    """Whether markers are already stripped and the text is known to name an item."""


def parse_table(lines: Sequence[str]) -> list[ShoppingListEntry]:
    """Parse a shopping list pasted as a table. Return [] if *lines* are not a table.

    Cells are separated by tabs, semicolons, pipes or commas. Without separators, every line must consist of an item and
    a count.
    """
    for delimiter in ("\t", ";", "|", ","):
        delimited = [line for line in lines if delimiter in line]
        if len(delimited) < 2 or len(delimited) < len(lines) - 1:
            continue
        cells = [_split_cells(line, delimiter) for line in delimited]
        names = [_classify_header(cell) for cell in cells[0]]
        has_header = not {"item", "code"}.isdisjoint(names)
        if max(map(len, cells)) <= MAX_COLUMNS and (has_header or delimiter != ","):
            # A line above the header is the table's title.
            body = lines[lines.index(delimited[0]) + 1 :] if has_header else lines
            return list(_rows_to_entries(names if has_header else [], body, delimiter))
    matches = [_ITEM_AND_COUNT.fullmatch(line.strip()) for line in lines]
    if len(lines) < 2 or not all(matches):
        return []
    pairs = [(match[2] or match[3], match[1] or match[4]) for match in matches if match]
    return [
        ShoppingListEntry(line, f"{number} x {item.strip()}") for line, (number, item) in zip(lines, pairs, strict=True)
    ]


def _rows_to_entries(names: Sequence[str], lines: Sequence[str], delimiter: str) -> Iterator[ShoppingListEntry]:
    for line in lines:
        if not any(map(str.isalnum, line)):
            continue  # The rule below a header.
        if delimiter not in line:  # An item that was added by hand, or has no quantity.
            yield ShoppingListEntry(line, line)
            continue
        cells = _split_cells(line, delimiter)
        labeled = list(zip(names, cells, strict=False)) if names else _infer_columns(cells)
        phrase = [cell for column in _PHRASE_COLUMNS for name, cell in labeled if name == column and cell]
        phrase += [f"({cell})" for name, cell in labeled if name == "note" and any(map(str.isalpha, cell))]
        yield ShoppingListEntry(line, " ".join(phrase))


def _split_cells(line: str, delimiter: str) -> list[str]:
    line = line.strip("| ")
    cells = (
        next(csv.reader([line], delimiter=delimiter, skipinitialspace=True)) if '"' in line else line.split(delimiter)
    )
    return [cell.strip(" \"'") for cell in cells]


def _classify_header(cell: str) -> str:
    word = cell.strip(" *_").casefold()
    return next((name for name, words in COLUMN_HEADERS.items() if word in words), "")


def _infer_columns(cells: Sequence[str]) -> list[tuple[str, str]]:
    """Infer what each column of a pasted table holds. The first numeric column is the quantity.

    Later numeric columns may be prices and are ignored.
    """
    labeled: list[tuple[str, str]] = []
    for cell in cells:
        if cell.replace(",", "").replace(".", "").isdigit() and len(cell) < 7:
            labeled.append(("" if any(name == "amount" for name, _ in labeled) else "amount", cell))
        else:
            labeled.append(("unit" if units.find_unit(cell) else "item", cell))
    return labeled
