"""Draft amendments by editing a copy of the order. Pure functions; `build_event` turns the result into an event."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from typing import cast

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.decimals import PRICE_PLACES, Quantity, encode_decimal, round_to_places
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.amendments import needs_consent, preview_amendment
from coopnode.protocol.orders.bodies import EventBody, LineChange, LinePrice, ShippingFee, omit_fields, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState, get_price, replace_price
from coopnode.protocol.orders.quantities import add_quantities
from coopnode.protocol.orders.totals import PricedLine, compute_total, is_deposit, is_tax_included
from coopnode.protocol.orders.transitions import OrderSide

DISCOUNT_FIELDS = ("allowance_minor", "allowance_reason", "markdown_minor")


def build_event(order: OrderState, draft: OrderState, reason: str = "") -> EventBody | None:
    """Return the `amend` event that turns *order* into *draft*, or None if they do not differ."""
    changes: list[LineChange] = []
    for number, (before, after) in enumerate(zip(order.lines, draft.lines, strict=False)):
        change: LineChange = {} if after.supplied == before.supplied else {"quantity": encode_decimal(after.supplied)}
        if after.quoted != before.quoted:
            change["price"] = get_price(after.quoted)
        if change and not is_deposit(before.quoted):
            changes.append({"line": number, **change})
    old_fee, fee = (_get_fee(state.shipping_method or {}) for state in (order, draft))
    fields: EventBody = {
        "additions": [line.quoted for line in draft.lines[len(order.lines) :]],
        "changes": changes,
        "shipping": {} if fee == old_fee else fee,
    }
    if not any(fields.values()):
        return None
    fields["reason"] = reason
    fields = select_fields(fields, *(name for name, value in fields.items() if value))
    return {"event": OrderEventKind.AMEND.value, "total_minor": draft.total.total_minor, **fields}


def is_shortage(amendment: Mapping[str, object]) -> bool:
    """Return whether an amendment has the hint that it substitutes missing goods. The order's rules ignore it."""
    return amendment.get("shortage") is True


def join_proposal(order: OrderState, weighing: EventBody) -> EventBody:
    """Return final weights that need consent together with the pending amendment, and other weights as they are."""
    if not needs_consent(order, preview_amendment(order, weighing)):
        return weighing
    proposal = _get_proposal(order, weighing)
    proposal["changes"] = [*proposal.get("changes", ()), *weighing.get("changes", ())]
    proposal["total_minor"] = preview_amendment(order, proposal).total.total_minor
    return proposal


def renew_proposal(weighed: OrderState, before: OrderState, weighing: EventBody) -> EventBody | None:
    """Return the amendment that was pending *before* final weights applied, or None if nothing is left to ask."""
    proposal = _get_proposal(before, weighing)
    amended = preview_amendment(weighed, proposal)
    proposal["total_minor"] = amended.total.total_minor
    return proposal if needs_consent(weighed, amended) else None


def _get_proposal(order: OrderState, weighing: EventBody) -> EventBody:
    """Return the pending amendment as it was sent, without its changes to the weighed lines."""
    event = next(event for event in reversed(order.history) if event.is_proposal and event.reason is None)
    proposal = select_fields(event.body, "event", "additions", "shipping", "reason", "restock")
    if is_shortage(event.body):
        proposal = cast("EventBody", {**proposal, "shortage": True})
    weighed_lines = {change["line"] for change in weighing.get("changes", ())}
    if changes := [change for change in event.body.get("changes", ()) if change["line"] not in weighed_lines]:
        proposal["changes"] = changes
    return proposal


def set_prices(order: OrderState, prices: Mapping[int, LinePrice]) -> OrderState:
    """Return the order with new price fields for some line numbers."""
    return preview_amendment(order, {"changes": [{"line": line, "price": price} for line, price in prices.items()]})


def split_line(order: OrderState, number: int, quantity: Quantity, price_minor: int) -> OrderState:
    """Return the order with a part of a line, and of its deposit, moved to a new line with another unit price."""
    line = order.lines[number]
    goods = replace_price(line.quoted, {"unit_price_minor": price_minor})
    deposits = [following.quoted for following in order.lines[number + 1 : number + 2] if is_deposit(following.quoted)]
    rest: LineChange = {"line": number, "quantity": encode_decimal(line.supplied - quantity)}
    additions = [quoted | {"quantity": encode_decimal(quantity)} for quoted in (goods, *deposits)]
    return preview_amendment(order, {"changes": [rest], "additions": additions})


def find_repeated_skus(order: OrderState) -> set[str]:
    """Return the products that have several lines, as when a till has sold them at different prices."""
    counts = Counter(line.quoted["sku"] for line in order.lines if not is_deposit(line.quoted))
    return {sku for sku, count in counts.items() if count > 1}


def set_shipping_fee(order: OrderState, method: ShippingFee) -> OrderState:
    """Return the order with the `fee_minor` and `tax_included` of *method*."""
    return preview_amendment(order, {"shipping": method})


def can_mark_down(order: OrderState) -> bool:
    """Return whether the buyer's node can take a discount off a net price. Version 0.3 cannot."""
    return (order.request or {}).get("named_taxes", False)


def get_goods_minor(order: OrderState, *skus: str, is_before_tax: bool = False) -> int:
    """Return what the buyer pays for all goods or for *skus*, without deposits.

    Here and below, *is_before_tax* leaves out the tax that is added to net prices.
    """
    return sum(_get_rest_minor(line, is_before_tax=is_before_tax) for line in _get_goods(order, *skus).values())


def get_max_discount_minor(order: OrderState, sku: str = "") -> int:
    """Return the highest possible discount: the price of one SKU, or else of all goods and shipping."""
    return get_goods_minor(order, sku) + (0 if sku else _get_shipping_minor(order))


def add_discount(order: OrderState, amount_minor: int, reason: str = "", sku: str = "") -> OrderState:
    """Return the order with its total lowered by *amount_minor*, which is at most `get_max_discount_minor`.

    The amount is spread over the goods in proportion to their price, so that each tax rate bears its share, and goods
    that come back are refunded at what was paid for them. The rest comes off the shipping fee.
    """
    goods_minor = min(amount_minor, get_goods_minor(order, sku))
    if rest_minor := amount_minor - goods_minor:
        order = set_shipping_fee(order, {"fee_minor": _get_shipping_minor(order) - rest_minor})
    return discount_goods(order, goods_minor, reason, sku)


def discount_goods(
    order: OrderState, amount_minor: int, reason: str, *skus: str, is_before_tax: bool = False
) -> OrderState:
    """Return the order with an amount of up to `get_goods_minor` taken off its goods, or only off *skus*."""
    if not amount_minor:
        return order
    goods = _get_goods(order, *skus)
    weights = [_get_rest_minor(line, is_before_tax=is_before_tax) for line in goods.values()]
    parts = allocate_by_weight(amount_minor, weights)
    label: LinePrice = {"allowance_reason": reason} if reason else {}
    prices = {
        number: discount_line(line, part_minor, is_before_tax=is_before_tax) | label
        for (number, line), part_minor in zip(goods.items(), parts, strict=True)
        if part_minor
    }
    return set_prices(order, prices)


def remove_discounts(order: OrderState, reason: str = "") -> OrderState:
    """Return the order without any allowances, or without those that have a *reason*."""
    prices = {
        number: omit_fields(get_price(line.quoted), *DISCOUNT_FIELDS)
        for number, line in enumerate(order.lines)
        if not is_deposit(line.quoted) and reason in ("", line.quoted.get("allowance_reason"))
    }
    return set_prices(order, prices)


def discount_line(line: PricedLine, amount_minor: int, *, is_before_tax: bool) -> LinePrice:
    """Return a line's price fields with a further *amount_minor* off its whole quantity."""
    if is_before_tax and not line.tax_included:
        return get_price(line.quoted) | {"markdown_minor": spread_amount(line, line.markdown_minor + amount_minor)}
    return get_price(line.quoted) | {"allowance_minor": spread_amount(line, line.allowance_minor + amount_minor)}


def spread_amount(line: PricedLine, amount_minor: int) -> int | str:
    """Return an amount for a line's whole quantity as a price field, which is for its base quantity."""
    return encode_decimal(round_to_places(amount_minor * line.base_quantity / Fraction(line.quantity), PRICE_PLACES))


def build_refund_discount(order: OrderState, refund: Mapping[str, object]) -> EventBody | None:
    """Return the amendment that keeps a `refund` event from leaving the buyer in debt, or None if none is needed.

    Requested returns count as received, so that they are not refunded again when they arrive. Deposits are never
    discounted. Raises ProtocolError if the order would reject the refund.
    """
    expected = add_quantities(order, "returned", {number: line.returning for number, line in enumerate(order.lines)})
    refunded = reducer.validate_event(expected, OrderSide.SELLER, refund)
    debt_minor = refunded.balance_due_minor - max(expected.balance_due_minor, 0)
    if debt_minor <= 0 or not order.number:
        return None
    draft = add_discount(expected, min(debt_minor, get_max_discount_minor(expected)))
    lines = tuple(replace(line, quoted=new.quoted) for line, new in zip(order.lines, draft.lines, strict=True))
    return build_event(order, replace(draft, lines=lines))


def mark_goodwill(amendment: EventBody) -> EventBody:
    """Return a discount with the hint that `goodwill` keeps it whole. The order's rules ignore that field."""
    return cast("EventBody", {**amendment, "goodwill": True})


def _get_goods(order: OrderState, *skus: str) -> dict[int, PricedLine]:
    return {
        number: line
        for number, line in enumerate(order.total.lines)
        if line.quantity and not line.is_deposit and (not any(skus) or line.quoted["sku"] in skus)
    }


def _get_rest_minor(line: PricedLine, *, is_before_tax: bool) -> int:
    if is_before_tax and not line.tax_included:
        return max(0, line.net_minor - line.allowance_net_minor)
    return line.due_minor


def _get_shipping_minor(order: OrderState) -> int:
    total = order.total
    return total.total_minor - compute_total((line.quoted, line.quantity) for line in total.lines).total_minor


def _get_fee(method: ShippingFee) -> ShippingFee:
    return {"fee_minor": method["fee_minor"], "tax_included": is_tax_included(method)}
