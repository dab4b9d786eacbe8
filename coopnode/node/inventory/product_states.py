"""Read and write products in bulk, each as one value: its listing, its dated prices and whether it is on sale.

The value does not depend on the time, so it can be compared and restored later. The price that applies is derived
whenever the product is saved. A sale price that a seller enters by hand is a dated price like those of an import.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum

import msgspec
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.inputs import format_period, parse_period_ms
from coopnode.common.money import format_amount, parse_price_input
from coopnode.common.schemas import Json
from coopnode.node.inventory import price_schedules
from coopnode.node.inventory.price_schedules import PricePeriod, PriceSchedule, get_basis, get_price, replace_price
from coopnode.node.inventory.rpc_schemas import SalePrice
from coopnode.node.state.context import NodeContext
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.jobs import JobKind, in_transaction
from coopnode.node.state.own_records import load_own_records
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.limits import STREAM_PUBLIC

MAX_PRICE_CHANGES = 1_000
"""The number of due prices that one transaction changes."""
_NEVER_MS = 2**62


class Visibility(IntEnum):
    """Whether buyers see a product and, if not, who decided that."""

    ON_SALE = 0
    UNPUBLISHED = 1
    """By the seller. No import publishes it again."""
    WITHDRAWN = 2
    """By an import."""


class ProductState(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A product, apart from its stock."""

    listing: bytes
    """The encoded listing record, with the regular price."""
    periods: tuple[PricePeriod, ...] = ()
    visibility: Visibility = Visibility.ON_SALE

    def get_record(self, now_ms: int) -> bytes:
        """Return the encoded listing record with the price that applies at this time."""
        if not self.periods:
            return self.listing
        listing = unpack(self.listing)
        return encode(replace_price(listing, price_schedules.select_price(get_price(listing), self.periods, now_ms)))


ProductChange = tuple[bytes, ProductState | None, ProductState | None]
"""(record key, state before, state after). None means that the product does not exist."""


def load_products(
    tx: Transaction, context: NodeContext, keys: list[bytes], now_ms: int, *, is_sorted: bool = False
) -> dict[bytes, ProductState]:
    """Return those of the products that exist, by record key. See `load_own_records` for the order of *keys*."""
    values = load_own_records(tx, StreamId(context.member_id, STREAM_PUBLIC), LISTING, keys, is_sorted=is_sorted)
    states = {key: ProductState(value) for key, value in values.items()}
    for key, value, is_withdrawn in tx.inventory.list_unpublished(keys):
        states[key] = ProductState(value, (), Visibility.WITHDRAWN if is_withdrawn else Visibility.UNPUBLISHED)
    for key, encoded in tx.imports.get_schedules(list(states)).items():
        listing = unpack(states[key].listing)
        regular, periods = msgspec.msgpack.decode(encoded, type=PriceSchedule).reconcile(get_price(listing))
        states[key] = ProductState(
            encode(replace_price(listing, regular)), price_schedules.drop_ended(periods, now_ms), states[key].visibility
        )
    return states


def save_products(tx: Transaction, changes: Iterable[ProductChange], now_ms: int) -> None:
    """Queue changes whose first state is the current one. The caller publishes them."""
    tx.pending_edits.add((LISTING, key, value) for key, value in save_private_state(tx, changes, now_ms).items())


def save_private_state(tx: Transaction, changes: Iterable[ProductChange], now_ms: int) -> dict[bytes, bytes | None]:
    """Save the dated prices and the visibility of changed products, and return the listings for the caller to queue."""
    listings: dict[bytes, bytes | None] = {}
    unscheduled = []
    for key, current, state in changes:
        value = None if state is None else state.get_record(now_ms)
        if state is not None and value is not None and state.periods:
            schedule = PriceSchedule(get_price(unpack(state.listing)), state.periods, get_price(unpack(value)), now_ms)
            next_change_ms = price_schedules.find_next_change_ms(state.periods, now_ms)
            tx.imports.save_schedule(key, next_change_ms, msgspec.msgpack.encode(schedule))
        else:
            unscheduled.append(key)
        if state is not None and value is not None and state.visibility:
            tx.inventory.save_unpublished(key, value)
            tx.inventory.set_withdrawn(key, is_withdrawn=state.visibility is Visibility.WITHDRAWN)
            value = None
        elif current is not None and current.visibility:
            tx.inventory.delete_unpublished(key)
        listings[key] = value
    tx.imports.delete_schedules(unscheduled)
    return listings


def apply_due_prices(tx: Transaction, context: NodeContext) -> None:
    """Publish the prices of up to `MAX_PRICE_CHANGES` products for which a period has begun or ended.

    A product whose price cannot be determined is set aside, and keeps its current price.
    """
    now_ms = context.env.now_ms()
    keys = tx.imports.list_due_schedules(now_ms, MAX_PRICE_CHANGES)
    try:
        states = _load_priced_products(tx, context, keys, now_ms)
    except Exception:
        states = {}
        for key, schedule in tx.imports.get_schedules(keys).items():
            try:
                states |= _load_priced_products(tx, context, [key], now_ms)
            except Exception as error:
                keys.remove(key)
                set_aside(tx, PRICE_CHANGE_JOB.name, key.decode(), error, now_ms, origin=key.decode())
                tx.imports.save_schedule(key, _NEVER_MS, schedule)
    tx.imports.delete_schedules(key for key in keys if key not in states)
    save_products(tx, [(key, state, state) for key, state in states.items()], now_ms)
    context.publish(tx)


def _load_priced_products(
    tx: Transaction, context: NodeContext, keys: list[bytes], now_ms: int
) -> dict[bytes, ProductState]:
    """Like `load_products`, but also fail now, before anything is written, if a record cannot be built."""
    states = load_products(tx, context, keys, now_ms)
    for state in states.values():
        state.get_record(now_ms)
    return states


def _retry_price_change(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    now_ms = context.env.now_ms()
    states = load_products(tx, context, [job.key.encode()], now_ms)
    save_products(tx, [(key, state, state) for key, state in states.items()], now_ms)
    context.publish(tx)


def load_product(tx: Transaction, context: NodeContext, key: bytes) -> ProductState | None:
    """Return a product with its regular price and its dated prices, or None."""
    return load_products(tx, context, [key], context.env.now_ms()).get(key)


def describe_sale(context: NodeContext, periods: tuple[PricePeriod, ...]) -> SalePrice | None:
    """Return the first sale among a product's dated prices, or None."""
    if (period := _find_sale(periods)) is None:
        return None
    price = format_amount(period.price["price_minor"], period.price["currency"])
    return SalePrice(price, *format_period(period.from_ms, period.until_ms, context.config.zone))


def drop_outdated_prices(
    tx: Transaction, context: NodeContext, key: bytes, listing: Json, sale: SalePrice | None = None
) -> None:
    """Forget a product's dated prices if *listing* is about to replace the terms that they were stated for.

    Raises InvalidInputError if *sale* repeats the old sale: 0.08 for one screw must not become 0.08 for a hundred.
    """
    state = load_product(tx, context, key) if tx.imports.get_schedules([key]) else None
    if state is None or not price_schedules.has_new_terms(unpack(state.listing), listing):
        return
    if sale and (saved := describe_sale(context, state.periods)) and sale.price == saved.price:
        raise InvalidInputError(
            "The sale price of {price} is for another quantity, currency or tax basis. Change or end the sale first.",
            price=sale.price,
        ).for_field("sale_price")
    tx.imports.delete_schedules([key])


def queue_sale(tx: Transaction, context: NodeContext, key: bytes, state: ProductState, sale: SalePrice) -> None:
    """Queue a product with its first sale replaced, or removed if *sale* has no price. Raises InvalidInputError."""
    regular = get_price(unpack(state.listing))
    now_ms = context.env.now_ms()
    previous = _find_sale(state.periods)
    periods = tuple(period for period in state.periods if period is not previous)
    if sale.price:
        price_minor = parse_price_input(sale.price, regular.get("currency", context.config.currency), "sale_price")
        if price_minor >= regular.get("price_minor", 0):
            raise InvalidInputError("The sale price must be below the regular price.").for_field("sale_price")
        is_unchanged = sale == describe_sale(context, state.periods)
        if previous and is_unchanged and get_basis(previous.price) == get_basis(regular):
            periods = state.periods  # An import may have given it a time of day.
        else:
            price = regular | {"price_minor": price_minor}
            price.pop("price_tiers", None)
            period_ms = parse_period_ms(sale.first_day, sale.last_day, context.config.zone, now_ms)
            periods += (PricePeriod(price, *period_ms, is_sale=True, is_announced=True),)
    save_products(tx, [(key, state, replace(state, periods=periods))], now_ms)


def _find_sale(periods: tuple[PricePeriod, ...]) -> PricePeriod | None:
    return next((period for period in periods if period.is_sale), None)


PRICE_CHANGE_JOB = JobKind("price_change", Message("Apply a scheduled price"), run=in_transaction(_retry_price_change))
JOB_KINDS = (PRICE_CHANGE_JOB,)
