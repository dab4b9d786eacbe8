"""Describe an amendment by comparing an order before and after it."""

from __future__ import annotations

from itertools import zip_longest

from coopnode.common.i18n import _
from coopnode.node.catalog.schemas import PriceSchema, UnitPriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit, get_measure_unit
from coopnode.protocol.orders import amendments
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.shop.orders import automatic_texts, uncollected
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.orders.schemas import AmendedLineSchema, AmendmentSchema, AmountChangeSchema, OrderDiscountSchema


def build_amendment_view(order: OrderState, body: EventBody, message_id: bytes = b"") -> AmendmentSchema:
    """Return what an `amend` event that is valid for the order would change."""
    amended = amendments.preview_amendment(order, body)
    old_total = order.total
    total = amended.total

    def compare(before_minor: int, after_minor: int) -> AmountChangeSchema:
        before, after = (PriceSchema.from_minor(minor, order.currency) for minor in (before_minor, after_minor))
        return AmountChangeSchema(before=before, after=after)

    lines = tuple(
        AmendedLineSchema(
            sku=after.quoted["sku"],
            title=get_line_title(amended, number),
            unit=get_measure_unit(after.quoted),
            unit_label=describe_sale_unit(after.quoted),
            previous_quantity=before.quantity if before else 0,
            quantity=after.quantity,
            unit_price=UnitPriceSchema.from_line(after.quoted, order.currency),
            amount=compare(before.amount_minor if before else 0, after.amount_minor),
        )
        for number, (before, after) in enumerate(zip_longest(old_total.lines, total.lines))
        if before is None or (before.quantity, before.unit_price_minor) != (after.quantity, after.unit_price_minor)
    )
    reason = body.get("reason", "")
    return AmendmentSchema(
        id=message_id.hex(),
        reason=automatic_texts.translate_text(reason),
        needs_consent=amendments.needs_consent(order, amended),
        declining_cancels=reason == automatic_texts.REPRICED and bool(uncollected.build_ending_event(order, reason)),
        is_shortage=drafts.is_shortage(body),
        lines=lines,
        discount=compare(*(sum(share.amount_minor for share in part.allowances) for part in (old_total, total))),
        shipping_fee=compare(*(sum(share.amount_minor for share in part.shipping) for part in (old_total, total))),
        total=compare(old_total.total_minor, total.total_minor),
    )


def list_discounts(order: OrderState) -> list[OrderDiscountSchema]:
    """Return the discounts that amendments have granted, by reason."""
    amounts: dict[str, int] = {}
    for share in order.total.allowances:
        amounts[share.reason] = amounts.get(share.reason, 0) - share.amount_minor
    return [
        OrderDiscountSchema(reason=reason, amount=PriceSchema.from_minor(amount_minor, order.currency))
        for reason, amount_minor in amounts.items()
    ]


def get_line_title(order: OrderState, number: int) -> str:
    """Return a line's title; that of a deposit is in the current locale."""
    if is_deposit(order.lines[number].quoted):
        return _("Deposit: {title}", title=order.lines[number - 1].quoted["title"])
    return str(order.lines[number].quoted["title"])
