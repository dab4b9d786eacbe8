"""Sale prices that a seller enters by hand. They are dated prices like those of an import; see `price_schedules`."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import format_period, parse_period_ms
from coopnode.common.money import format_amount, parse_price_input
from coopnode.core.context import NodeContext
from coopnode.inventory.price_schedules import PricePeriod, get_basis, get_price
from coopnode.inventory.product_states import ProductState, load_products, save_products
from coopnode.inventory.rpc_schemas import SalePrice
from coopnode.protocol.encoding import unpack
from coopnode.storage import Transaction


def load_product(tx: Transaction, context: NodeContext, key: bytes) -> ProductState | None:
    """Return a product with its regular price and its dated prices, or None."""
    return load_products(tx, context, [key], context.env.now_ms()).get(key)


def describe_sale(context: NodeContext, periods: tuple[PricePeriod, ...]) -> SalePrice | None:
    """Return the first sale among a product's dated prices, or None."""
    if (period := _find_sale(periods)) is None:
        return None
    price = format_amount(period.price["price_minor"], period.price["currency"])
    return SalePrice(price, *format_period(period.from_ms, period.until_ms, context.config.zone))


def queue_sale(tx: Transaction, context: NodeContext, key: bytes, state: ProductState, sale: SalePrice) -> None:
    """Queue a product with its first sale replaced, or removed if *sale* has no price. Raises InvalidInputError."""
    regular, now_ms, previous = get_price(unpack(state.listing)), context.env.now_ms(), _find_sale(state.periods)
    periods = tuple(period for period in state.periods if period is not previous)
    if sale.price:
        price_minor = parse_price_input(sale.price, regular.get("currency", context.config.currency), "sale_price")
        if price_minor >= regular.get("price_minor", 0):
            raise InvalidInputError("The sale price must be below the regular price.").for_field("sale_price")
        if (
            previous
            and sale == describe_sale(context, state.periods)
            and get_basis(previous.price) == get_basis(regular)
        ):
            periods = state.periods  # An import may have given it a time of day.
        else:
            price = {name: value for name, value in regular.items() if name != "price_tiers"} | {
                "price_minor": price_minor
            }
            period_ms = parse_period_ms(sale.first_day, sale.last_day, context.config.zone, now_ms)
            periods += (PricePeriod(price, *period_ms, is_sale=True, is_announced=True),)
    save_products(tx, [(key, state, replace(state, periods=periods))], now_ms)


def _find_sale(periods: tuple[PricePeriod, ...]) -> PricePeriod | None:
    return next((period for period in periods if period.is_sale), None)
