"""Template filters for company accounts."""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.modules.companies.spend import CompanyOrder
from coopnode.shop.orders.filters import get_cart_fields


def get_company_cart_fields(orders: Sequence[CompanyOrder]) -> list[tuple[str, str]]:
    """Return the form fields that add these orders' products to the cart, without deposits."""
    return get_cart_fields(
        (order.seller.hex(), line.quantity, line.sku) for order in orders for line in order.lines if not line.is_deposit
    )


FILTERS = {"company_cart_fields": get_company_cart_fields}
