"""Hypothesis strategies for quotes with every kind of price, quantity and tax."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from hypothesis import strategies as st

from coopnode.protocol.decimals import encode_decimal

_TAXES: list[dict[str, Any]] = [
    {},
    {"tax_category": "E"},
    {"tax_category": "AE"},
    *({"tax_bp": rate_bp} for rate_bp in (0, 550, 700, "887.5", 1_900, 1_900, 10_000)),
]


def _decimals(low: int, high: int, places: int) -> st.SearchStrategy[int | str]:
    fractions = st.integers(low, high * 10**places).map(lambda scaled: encode_decimal(Decimal(scaled).scaleb(-places)))
    return st.integers(low, high) | fractions


@st.composite
def _goods(draw: st.DrawFn) -> list[dict[str, Any]]:
    line = {
        "sku": "A",
        "title": "A",
        "quantity": draw(_decimals(1, 1_000, 3)),
        "unit_price_minor": draw(_decimals(0, 10**5, 8)),
        "tax_included": draw(st.booleans()),
        **draw(st.sampled_from(_TAXES)),
    }
    extras: list[dict[str, Any]] = [{}, {}, {"base_quantity": 100}, {"base_quantity": 12, "list_price_minor": 10**5}]
    deposits = [line | {"unit_price_minor": 25, "deposit": True}] if draw(st.booleans()) else []
    return [line | draw(st.sampled_from(extras)), *deposits]


QUOTE_LINES = st.lists(_goods(), min_size=1, max_size=4).map(lambda rows: [line for row in rows for line in row])
SHIPPING_METHODS = st.fixed_dictionaries(
    {
        "name": st.just("Post"),
        "kind": st.just("ship"),
        "fee_minor": st.integers(0, 5_000),
        "tax_included": st.booleans(),
    }
)
