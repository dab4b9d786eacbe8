"""Stock changes as staff type and read them."""

from __future__ import annotations

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.node.inventory.rpc_schemas import ChangedStockLevel, StockChange, StockChanged

SIGNS = {"+": 1, "-": -1, "\N{MINUS SIGN}": -1, "\N{EN DASH}": -1}


def parse_stock_change(sku: str, text: str, *, field: str = "") -> StockChange:
    """Parse a quantity ("12") or a change to it ("+5", "-2"). Raises InvalidInputError."""
    number = text.strip()
    sign = SIGNS.get(number[:1], 0)
    try:
        milli = money.parse_typed_quantity(number[1:].strip() if sign else number)
    except ParseError as error:
        raise InvalidInputError(
            "{reason:sentence} Enter the stock quantity as a number, such as 12 or 2.5, or a change, such as +5 or -2.",
            reason=error,
        ).for_field(field) from error
    return StockChange(sku, delta_milli=sign * milli) if sign else StockChange(sku, quantity_milli=milli)


def format_quantity(quantity_milli: int | None) -> str | None:
    """Return a quantity as a decimal number, or None if it is not tracked."""
    return None if quantity_milli is None else money.format_milli(quantity_milli)


def describe_change(level: ChangedStockLevel | StockChanged) -> str:
    """Return the old and the new quantity: "30 → 35"."""
    return " → ".join(format_quantity(milli) or "–" for milli in (level.previous_milli, level.quantity_milli))
