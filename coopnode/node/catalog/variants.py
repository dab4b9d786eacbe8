"""Variants: the listings of one seller that share `variant_of` and differ in options such as color and size.

Options are attributes. Imports and the product editor also append their values to the title: "T-Shirt - Blue, L".
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import permutations
from typing import Any

from coopnode.common.text import count_common_prefix
from coopnode.node.catalog.product_api_schemas import OptionValueSchema, VariantOptionSchema, VariantState

MAX_OPTIONS = 3
_MAX_OPTION_CANDIDATES = 6
"""Limits the orders of attributes that are tried against a title."""
_SIZES = ("xxs", "xs", "s", "small", "m", "medium", "l", "large", "xl", "xxl", "2xl", "xxxl", "3xl", "4xl", "5xl")
_OPTION_SUFFIX = re.compile(r"(?<=\S)(?: - (?!.* - ).*| \([^()]*\))$")
Listing = Mapping[str, Any]


def split_title(listing: Listing) -> tuple[str, list[str]]:
    """Return a variant's product name and option names, or the title and no names if it does not spell them out."""
    title = listing["title"]
    attributes = listing.get("attributes", {})
    if "variant_of" not in listing:
        return title, []
    suffix = title.partition(" - ")[2]
    candidates = [name for name, value in attributes.items() if value and value in suffix]
    candidates = sorted(candidates, key=lambda name: -len(attributes[name]))[:_MAX_OPTION_CANDIDATES]
    for size in range(MAX_OPTIONS, 0, -1):
        for names in permutations(candidates, size):
            suffix = " - " + ", ".join(attributes[name] for name in names)
            if title.endswith(suffix):
                return title.removesuffix(suffix), list(names)
    return title, []


def get_product_title(listing: Listing) -> str:
    """Return a listing's title without the options that it spells out."""
    title, names = split_title(listing)
    return _OPTION_SUFFIX.sub("", title) if "variant_of" in listing and not names else title


def get_value_sort_key(value: str) -> tuple[int, list[str | float]]:
    """Order clothing sizes from small to large, and numbers by value. The order of entry is not stored."""
    text = value.casefold()
    parts = re.split(r"([0-9]+(?:[.,][0-9]+)?)", text)  # numbers are at the odd positions
    size = _SIZES.index(text) if text in _SIZES else len(_SIZES)
    return size, [float(part.replace(",", ".")) if index % 2 else part for index, part in enumerate(parts)]


def is_sold_out(listing: Listing) -> bool:
    """Return whether a listing from `CatalogReader` is known to be out of stock."""
    return bool(listing["stock"]) and not listing["stock"][0]["available"]


def build_options(selected: Listing, family: Sequence[Listing]) -> tuple[VariantOptionSchema, ...]:
    """Return the option picker for the *selected* variant, or nothing if its *family* has no other.

    Listings are those of `CatalogReader`. Every variant can be reached, because the value of a missing combination
    leads to the closest variant that has it.
    """
    variants = {listing["sku"]: listing for listing in sorted((*family, selected), key=lambda listing: listing["sku"])}
    if len(variants) < 2:
        return ()
    names, rows = _tabulate(selected, list(variants.values()))
    current = rows[selected["sku"]]

    def build_value(column: int, value: str) -> OptionValueSchema:
        wanted = (*current[:column], value, *current[column + 1 :])
        sku = min(
            (sku for sku, row in rows.items() if row[column] == value),
            key=lambda sku: (sum(map(str.__ne__, rows[sku], wanted)), is_sold_out(variants[sku])),
        )
        state: VariantState
        if rows[sku] != wanted:
            state = "missing"
        elif is_sold_out(variants[sku]):
            state = "sold_out"
        else:
            state = "available"
        return OptionValueSchema(value=value, sku=sku, state=state, is_selected=value == current[column])

    columns = (sorted({row[column] for row in rows.values()}, key=get_value_sort_key) for column in range(len(names)))
    return tuple(
        VariantOptionSchema(name=name, values=tuple(build_value(column, value) for value in values))
        for column, (name, values) in enumerate(zip(names, columns, strict=True))
    )


def _tabulate(selected: Listing, variants: Sequence[Listing]) -> tuple[list[str], dict[str, tuple[str, ...]]]:
    """Return option names and, by SKU, values that tell all variants apart."""

    def get_rows(names: Sequence[str]) -> list[tuple[str, ...]]:
        return [tuple(variant.get("attributes", {}).get(name, "") for name in names) for variant in variants]

    names = split_title(selected)[1]
    for name in sorted({name for variant in variants for name in variant.get("attributes", ())}):
        # An attribute that only follows from the others, as weight does from size, is no option.
        if len(names) < MAX_OPTIONS and len(set(get_rows([*names, name]))) > len(set(get_rows(names))):
            names.append(name)
    rows = get_rows(names)
    if len(set(rows)) < len(variants):
        names = [""]
        rows = [(label,) for label in _label_by_title(variants)]
    return names, {variant["sku"]: row for variant, row in zip(variants, rows, strict=True)}


def _label_by_title(variants: Sequence[Listing]) -> list[str]:
    """Return what sets each variant's title apart, with the SKU where that is not enough."""
    titles = [variant["title"].split() for variant in variants]
    shared = count_common_prefix(titles)
    labels = [" ".join(words[shared:]).lstrip("-–, ") or " ".join(words) for words in titles]
    return [
        label if labels.count(label) == 1 else f"{label} ({variant['sku']})"
        for label, variant in zip(labels, variants, strict=True)
    ]
