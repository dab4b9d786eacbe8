"""Propose a field for each column: the one that scores best, corrected by how the columns relate to each other.

Costs and order limits are never proposed as the price or the stock.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from itertools import product
from statistics import median

from coopnode.shop.imports.column_mapping import (
    ATTRIBUTE_FIELD,
    IGNORED,
    SIZE_PRICE_FIELD,
    UNDECIDED,
    Assignments,
    MappingReason,
    find_amount_column,
    get_native_mapping,
)
from coopnode.shop.imports.column_names import NOT_SELLING_PRICE, NOT_STOCK, describe_price_column, normalize_name
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.formats.layouts.evidence import (
    FIELD_BY_KEYWORD,
    NAMED_SCORE,
    PREFERRED_NAMES,
    find_ratios,
    is_number,
    is_size,
    matching_fraction,
    may_hold,
    parse_amounts,
    score_column,
    score_name,
)
from coopnode.shop.imports.table_sources import TableHeader, TableSource

_MAX_PRICE_CANDIDATES = 3
"""With more unnamed columns of numbers, the seller has to choose the price."""
_MIN_COMPARED_ROWS = 5
_MARGIN = re.compile(r"marg|profit|mark ?up|gewinn|aufschlag")
_RECOMMENDED = re.compile(r"\b(rrp|msrp|srp|uvp)\b|recommend|suggest|conseill")


def number_columns(table: TableSource) -> TableSource:
    """Return the table with the columns #1, #2 and so on, if its first row is a product rather than a header."""
    named_count = sum(normalize_name(name) in FIELD_BY_KEYWORD for name in table.header)
    if named_count > 1 or sum("#" not in name and is_number(name) for name in table.header) <= 2 * named_count:
        return table
    names = tuple(f"#{position + 1}" for position in range(len(table.header)))
    return replace(table, parsed_header=TableHeader(table.header_row - 1, names, names))


def assign_fields(table: TableSource, cells: Sequence[Sequence[str]]) -> dict[int, tuple[str, MappingReason]]:
    """Greedily assign each listing field to the table column that scores highest for it."""
    scores = [
        score_column(name, [cell for cell in column_cells if cell], len(column_cells))
        for name, column_cells in zip(table.header, cells, strict=True)
    ]
    _reinterpret_prices(table.header, scores)
    ranking = [
        (score, -index, field, reason)
        for index, column_scores in enumerate(scores)
        for field, (score, reason) in column_scores.items()
    ]
    assignments: dict[int, tuple[str, MappingReason]] = {}
    assigned_fields = set()
    for score, index, field, reason in sorted(ranking, reverse=True):
        if -index in assignments or (field in assigned_fields and field not in (IGNORED, ATTRIBUTE_FIELD)):
            continue
        assigned_fields.add(field)
        rivals = [
            other
            for other, other_scores in enumerate(scores)
            if other not in assignments
            and field in other_scores
            and other_scores[field][0] == score
            and (other == -index or cells[other] != cells[-index])
        ]
        if reason is MappingReason.COUNTS and len(rivals) > 1:
            continue
        if field in PREFERRED_NAMES and len(rivals) > 1:
            assignments |= dict.fromkeys(rivals, (field + UNDECIDED, MappingReason.AMBIGUOUS))
        else:
            assignments[-index] = field, reason
    if native_csv.matches_format(table.names):
        _keep_native_fields(list(get_native_mapping(table).values()), assignments)
    else:
        _find_price_column(table.header, cells, assignments)
    _find_size_prices(table.header, cells, assignments)
    _compare_prices(cells, assignments)
    _add_margin(table.header, cells, assignments)
    _reinterpret_amounts(table.header, cells, assignments)
    if all(field != "title" for field, _ in assignments.values()):  # an unnamed code is the only name there is
        for index in (index for index in assignments if assignments[index][1] is MappingReason.UNIQUE):
            assignments[index] = ("title", MappingReason.SHORT_TEXT) if "title" in scores[index] else assignments[index]
    _find_variant_column(table.header, cells, assignments)
    return assignments


def _keep_native_fields(own: list[str], assignments: Assignments) -> None:
    """In a table with our own names, report values that do not fit row by row, and replace no name on a guess."""
    for index, own_field in enumerate(own):
        field, reason = assignments.get(index, (IGNORED, MappingReason.UNKNOWN))
        if not own_field and reason in (MappingReason.SHORT_TEXT, MappingReason.COUNTS):
            del assignments[index]
        is_needed = own_field == "price" or (own_field == "sku" and "title" not in own)
        if is_needed and not field and all(other != own_field for other, _ in assignments.values()):
            assignments[index] = own_field, MappingReason.NAME


def _find_price_column(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """If no name gives the price away, take the largest of a few columns of numbers: costs and stock are smaller."""
    medians = {}
    taken = [index for index, (field, _) in assignments.items() if field.startswith("price")]
    if any(score_name(normalize_name(header[index])) for index in taken):
        return
    amounts = {index: normalize_name(name) for index, name in enumerate(header) if any(parse_amounts(cells[index]))}
    excluded = [index for index, words in amounts.items() if NOT_SELLING_PRICE.search(words)]
    if excluded and not taken and all(_RECOMMENDED.search(amounts[index]) for index in excluded):
        # Without costs, this is no supplier's list, and the seller recommends their own prices.
        assignments[max(excluded, key=lambda index: sum(parse_amounts(cells[index])))] = "price", MappingReason.MONEY
        return
    for index, words in amounts.items():
        if score_name(words) or not may_hold("price", words) or NOT_STOCK.search(words):
            continue
        numbers = list(filter(None, sample := parse_amounts(cells[index])))
        is_code = len(set(cells[index])) == len(cells[index]) > 20 and all(map(str.isdigit, cells[index]))
        is_counter = index not in taken and (is_code or numbers == sorted(numbers))
        if 2 * len(numbers) > len(sample) and not is_counter and 1 < median(numbers) < 10**8:
            medians[index] = median(numbers)
    candidates = {index: medians.get(index, 0) for index in (*taken, *medians)}
    if taken and len(candidates) > _MAX_PRICE_CANDIDATES:
        assignments |= dict.fromkeys(candidates, ("price" + UNDECIDED, MappingReason.AMBIGUOUS))
    elif 0 < len(candidates) <= _MAX_PRICE_CANDIDATES:
        for index in taken:
            del assignments[index]
        assignments[max(taken or candidates, key=candidates.__getitem__)] = "price", MappingReason.MONEY


def _find_size_prices(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """Several columns of numbers that are named after sizes hold prices, unless another column is named so."""
    sizes = [
        index
        for index, name in enumerate(header)
        if is_size(native_csv.find_variant_name(name)) and any(parse_amounts(cells[index]))
    ]
    others = [index for index, (field, _) in assignments.items() if field.startswith("price") and index not in sizes]
    if len(sizes) > 1 and not any(score_name(normalize_name(header[index])) for index in others):
        assignments |= dict.fromkeys(others, (IGNORED, MappingReason.UNKNOWN))
        assignments |= dict.fromkeys(sizes, (SIZE_PRICE_FIELD, MappingReason.MONEY))


def _compare_prices(cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """Of equally good price columns, take the first if the others are discounts on it, or one that adds the tax."""
    rivals = sorted(index for index, (field, _) in assignments.items() if field == "price" + UNDECIDED)
    rates = {
        rate for index in assignments if assignments[index][0] == "tax_percent" for rate in parse_amounts(cells[index])
    }
    for index in rivals[:2]:
        ratios = [ratio for other in rivals if other != index for ratio in find_ratios(cells[index], cells[other])]
        if index == rivals[0]:
            fitting = sum(1 <= ratio < 2 for ratio in ratios)
        else:
            fitting = sum(any(abs(100 * ratio - 100 - rate) < 0.5 for rate in rates) for ratio in ratios)
        if len(cells[index]) >= _MIN_COMPARED_ROWS and fitting > 0.9 * len(ratios):
            assignments |= dict.fromkeys(rivals, (IGNORED, MappingReason.UNKNOWN))
            assignments[index] = "price", MappingReason.MONEY
            return


def _add_margin(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """If the price and a margin add up to another price, buyers pay that one."""
    unread = [index for index in range(len(header)) if not assignments.get(index, (IGNORED,))[0]]
    totals = [index for index in unread if "price" in score_name(normalize_name(header[index]))]
    margins = [index for index in unread if _MARGIN.search(normalize_name(header[index]))]
    for price, margin, total in product(
        [i for i in assignments if assignments[i][0] == "price"], margins[:3], totals[:9]
    ):
        rows = [row for row in zip(*(parse_amounts(cells[i]) for i in (price, margin, total)), strict=True) if all(row)]
        if len(rows) >= _MIN_COMPARED_ROWS and all(abs(cost + added - paid) < 0.015 for cost, added, paid in rows):
            assignments |= {price: (IGNORED, MappingReason.NOT_FOR_BUYERS), total: ("price", MappingReason.MONEY)}
            return


def _reinterpret_amounts(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """Nobody sells by the single gram or milliliter, so a quantity beside such a unit is the pack size."""
    fields = {index: field for index, (field, _) in assignments.items()}
    units = {cell.casefold() for index in fields if fields[index] == "unit" for cell in cells[index]}
    is_update = "price" not in fields.values() or native_csv.matches_format(frozenset(map(str.casefold, header)))
    column = find_amount_column(header, fields)
    for index in (index - 1 for index in fields if fields[index] == "unit" and "pack" not in fields.values()):
        if (
            column is None
            and index >= 0
            and assignments.get(index, ("", None))[1] in (None, MappingReason.UNIQUE)
            and all(parse_amounts(cells[index]))
        ):
            column = index
    if column is not None and units & {"g", "gr", "ml", "cl"}:
        assignments[column] = "pack", MappingReason.SIZES
    for index in (index for index in fields if fields[index] == "quantity" and not units):
        is_fractional = (
            matching_fraction(list(cells[index]), lambda cell: bool(re.search(r"[.,]\d?[1-9]0?$", cell))) > 0.4
        )
        is_order_form = 0 < 2 * sum(map(bool, cells[index])) < len(cells[index]) and not is_update
        if (is_fractional or is_order_form) and not PREFERRED_NAMES["quantity"].search(header[index].casefold()):
            del assignments[index]  # Pieces are whole, and a stock count leaves few products out.


def _find_variant_column(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: Assignments) -> None:
    """If products repeat, name their variants after the column of short texts that tells most of them apart."""
    columns = {field: cells[index] for index, (field, _) in assignments.items()}
    if "title" not in columns or "variant_name" in columns or {"sku", "location"} <= columns.keys():
        return
    keys = [columns[name] for name in ("title", "pack", "unit") if name in columns]
    counts = {
        index: len(set(zip(*keys, column, strict=True)))
        for index, column in enumerate(cells)
        if assignments.get(index, ("category",))[0] in ("category", "brand")
        and {"price", "image_urls", "url"}.isdisjoint(score_name(normalize_name(header[index])))
        and max(map(len, column), default=0) <= 60
        and matching_fraction(list(filter(None, column)), is_number) < 0.9
    }
    distinct = len(set(zip(*keys, strict=True)))
    total = len(keys[0])
    is_needed = len(set(columns.get("sku", ()))) < total or distinct < 0.7 * total
    if is_needed and counts and 2 * max(counts.values()) > distinct + total:
        assignments[max(counts, key=counts.__getitem__)] = "variant_name", MappingReason.VARIANTS


def _reinterpret_prices(header: Sequence[str], scores: list[dict[str, tuple[int, MappingReason]]]) -> None:
    """Prefer the gross price of a net and gross pair. Beside another price, "Sale price" is a reduced one."""
    named = [index for index, fits in enumerate(scores) if fits.get("price", (0,))[0] >= NAMED_SCORE]
    is_update = native_csv.matches_format(frozenset(map(str.casefold, header)))
    if not named and not is_update and any("sale_price" in fits for fits in scores):
        for fits in scores:  # On its own, a reduced price is the price, and already has its discount.
            fits.pop("discount_percent", None)
            fits.update({"price": fits.pop("sale_price")} if "sale_price" in fits else {})
    has_gross = any(describe_price_column(header[index]).tax_included for index in named)
    for index in named if len(named) > 1 else ():
        if normalize_name(header[index]).startswith("sale price"):
            scores[index] = {"sale_price": (NAMED_SCORE, MappingReason.NAME)}
        elif has_gross and describe_price_column(header[index]).tax_included is False:
            scores[index] = {}
