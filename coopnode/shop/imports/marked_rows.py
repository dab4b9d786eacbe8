"""Find the products that a workbook marks by a fill color or a strikethrough, which often means "not available"."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import replace
from itertools import islice, pairwise

from coopnode.shop.imports.column_mapping import PRICE_FIELDS
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.models import SHEET_ROWS
from coopnode.shop.imports.table_sources import STRUCK_STYLE

_MAX_MARKS = 4
"""Rarer colors share one mark, so that their groups do not crowd out those of refused rows."""
_MIN_USUAL_SHARE = 0.6
"""Half is not enough: so many rows are shaded if banded rows were sorted, or every other category has a color."""
_MIN_BANDED_ROWS = 4
_MIN_BANDED_SHARE = 0.7
"""Of the rows that differ from the one above. Headings and inserted rows interrupt banding."""


def find_marked_rows(table: CorrectedTable) -> dict[int, str]:
    """Return a mark for each row whose SKU, name or price stands out: `STRUCK_STYLE`, or one for each color."""
    marks: dict[int, str] = {}
    for (sheet, _), styles in _read_styles(table).items():
        usual = _find_usual_styles([style for style in styles.values() if style != STRUCK_STYLE])
        for number, style in styles.items():
            if style == STRUCK_STYLE:
                marks[number] = style
            elif style not in usual:
                marks.setdefault(number, f"{sheet}:{style}")
    common = {STRUCK_STYLE, *(mark for mark, _ in Counter(marks.values()).most_common(_MAX_MARKS))}
    return {number: mark if mark in common else "other" for number, mark in marks.items()}


def _read_styles(table: CorrectedTable) -> dict[tuple[int, int], dict[int, str]]:
    """Return (sheet, column) -> row -> style. Skipped rows count too, or skipping would change what is usual."""
    if (source := table.source.select_styles()) is None:
        return {}
    prices = list(map(table.columns.index, table.recipe.find_columns(*PRICE_FIELDS)))
    names = list(map(table.columns.index, table.recipe.find_columns("title", "sku")))
    styles: dict[tuple[int, int], dict[int, str]] = defaultdict(dict)
    for row in islice(replace(table, source=source).stacked.iter_body(), table.max_rows):
        if any(row.cells[index] for index in prices or names):  # Headings have no price.
            for index in prices + names:
                if style := row.cells[index]:
                    styles[row.number // SHEET_ROWS, index][row.number] = style
    return styles


def _find_usual_styles(styles: list[str]) -> set[str]:
    """Return the styles that mean nothing in a column: two that alternate, that of most rows, or else all."""
    counts = Counter(styles)
    bands = {style for style, _ in counts.most_common(2)}
    banded = [style for style in styles if style in bands]
    changes = sum(above != below for above, below in pairwise(banded))
    if len(banded) >= _MIN_BANDED_ROWS and changes >= _MIN_BANDED_SHARE * (len(banded) - 1):
        return bands
    return {style for style, count in counts.items() if count >= _MIN_USUAL_SHARE * len(styles)} or set(counts)
