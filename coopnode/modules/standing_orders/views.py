"""Price a standing order at the buyer's current prices, for its page and its notices."""

from __future__ import annotations

from dataclasses import replace
from datetime import date

from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.standing_orders import models
from coopnode.modules.standing_orders.models import MEMBER, StandingOrder
from coopnode.modules.standing_orders.rpc_schemas import StandingItemView, StandingOrderView, StandingPartView
from coopnode.node.catalog.holidays import ShopHoliday
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart import estimate
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.estimate import SellerEstimate
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable
from coopnode.shop.shipping import delivery_days
from coopnode.shop.shipping.order_days import get_delivery_day
from coopnode.shop.shipping.schedules import DeliverySchedule

_OPEN_STATUSES = (OrderStatus.ORDERED, OrderStatus.ACCEPTED, OrderStatus.SHIPPED)


def build_view(tx: Transaction, context: NodeContext, standing: StandingOrder) -> StandingOrderView:
    """Return a standing order with what its next order would cost."""
    day = standing.get_date_to_order(context.env.now_ms())
    company = tx.table(CompanyTable).get(standing.owner.account_id)
    parts = [build_part(tx, context, standing, draft, day) for draft in standing.drafts]
    user = tx.table(BuyerUserTable).get(standing.owner.user_id) if company else None
    return StandingOrderView(
        id=standing.standing_id.hex(),
        interval_weeks=standing.interval_weeks,
        next_date=str(standing.next_date),
        order_at_ms=standing.order_at_ms or standing.scheduled_ms,
        time_zone=standing.time_zone,
        is_paused=standing.is_paused,
        problem=standing.problem,
        user_email="" if user is None else user.email,
        shipping_address=standing.customer.shipping_address,
        parts=parts,
        history=[(str(past), _name_outcome(standing, past, outcome)) for past, outcome in reversed(standing.history)],
        prices=",".join(f"{total.minor}{total.currency}" for part in parts if (total := part.current_total)),
    )


def _name_outcome(standing: StandingOrder, day: date, outcome: models.Outcome) -> str:
    if any(part.day == day for part in standing.postponed):
        return "postponed"
    return "partly_ordered" if day in standing.partly_ordered_dates else outcome.value


def find_schedule(tx: Transaction, context: NodeContext, draft: SellerOrderDraft) -> DeliverySchedule | None:
    """Return the fixed days of a draft's shipping method, if the buyer chooses among any."""
    if draft.price_limit is None or draft.price_limit.collector_id is not None:
        return None
    return delivery_days.load_schedules(SellerTerms(tx, context, draft.seller)).get(draft.price_limit.shipping_method)


def find_holiday(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date, order_at_ms: int
) -> ShopHoliday | None:
    """Return the seller's holiday that includes the time of a date's order, or else its delivery day."""
    wanted = standing.get_delivery_date(draft, day, find_schedule(tx, context, draft))
    holidays = SellerTerms(tx, context, draft.seller).holidays
    return next(
        (holiday for holiday in holidays if holiday.includes(order_at_ms) or holiday.includes_day(wanted)), None
    )


def is_already_ordered(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date
) -> bool:
    """Return whether the buyer or the seller has moved an earlier date's order to the delivery day of *day*."""
    wanted = standing.get_delivery_date(draft, day, find_schedule(tx, context, draft))
    rows = (_find_order(tx, context, standing, draft, past) for past, _ in standing.history if past < day)
    return bool(wanted) and any(
        get_delivery_day(load_order(tx, row.thread_id))[0] == wanted
        for row in rows
        if row is not None and row.status in _OPEN_STATUSES
    )


def _find_order(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date
) -> OrderRow | None:
    side = OrderSide.BUYER.value if standing.owner == MEMBER else GUEST_SIDE
    return tx.table(OrderTable).get(models.get_thread_id(context, standing, draft, day), side)


def find_late_order_ms(
    tx: Transaction, context: NodeContext, standing: StandingOrder, seller: bytes, day: date, closed_ms: int
) -> int | None:
    """Return when to order a date's goods from a seller who is closed at *closed_ms*; None if they are back too late.

    That is after the delivery day's cut-off or, without a fixed day, more than halfway to the next order.
    """
    if any(draft.stops for draft in standing.drafts):  # A route collects from all sellers at once.
        return None
    holidays = SellerTerms(tx, context, seller).holidays
    order_at_ms = closed_ms
    for holiday in holidays:
        if holiday.includes(order_at_ms):
            order_at_ms = holiday.until_ms + models.REOPENING_DELAY_MS
    for draft in (draft for draft in standing.drafts if draft.seller == seller):
        schedule = find_schedule(tx, context, draft)
        if schedule and (wanted := standing.get_delivery_date(draft, day, schedule)):
            delivery_day = date.fromisoformat(wanted)
            is_in_time = order_at_ms < schedule.get_cutoff_ms(delivery_day) and not schedule.is_closed(delivery_day)
        else:
            is_in_time = order_at_ms < standing.get_order_time_ms(day + standing.interval / 2)
        if not is_in_time:
            return None
    return order_at_ms


def find_restock_check_ms(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date
) -> int | None:
    """Return when to try again if most of a draft's value is sold out and its cut-off is not near; otherwise None.

    A weekly box is often sold out between one round and the next harvest.
    """
    schedule = find_schedule(tx, context, draft)
    wanted = standing.get_delivery_date(draft, day, schedule)
    if schedule is None or not wanted or any(other.stops for other in standing.drafts):
        return None
    now_ms = context.env.now_ms()
    last_call_ms = schedule.get_cutoff_ms(date.fromisoformat(wanted)) - models.LAST_CALL_MS
    items, total = _estimate(tx, context, standing, draft)
    if now_ms >= last_call_ms or total is None or all(item.is_available for item in items):
        return None
    (rest,) = _estimate_cart(tx, context, standing, draft, ignore_stock=False)
    if _can_deliver(rest, draft) and 2 * rest.total.total_minor >= total.minor:
        return None
    return min(now_ms + models.RESTOCK_CHECK_MS, last_call_ms)


def build_part(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date
) -> StandingPartView:
    """Return what one seller's part of a date's order would be."""
    limit = draft.price_limit
    schedule = find_schedule(tx, context, draft)
    assert limit is not None, "a standing order always has price limits"
    agreed = PriceSchema.from_minor(limit.max_total_minor, limit.currency) if limit.currency else None
    if draft.stops:  # the carrier's quote is the first to say what the route costs
        items = [StandingItemView(sku, sku, quantity, True) for sku, quantity in draft.items]
        current = agreed
    else:
        items, current = _estimate(tx, context, standing, draft)
    wanted = standing.get_delivery_date(draft, day, schedule)
    order_at_ms = max(standing.order_at_ms, standing.get_order_time_ms(day))  # a late notice postpones the order
    holiday = find_holiday(tx, context, standing, draft, day, order_at_ms)
    return StandingPartView(
        member=draft.seller.hex(),
        member_name=CatalogReader(tx, context).get_member_name(draft.seller),
        items=items,
        is_route=bool(draft.stops),
        shipping_method=limit.shipping_method,
        note=draft.note,
        delivery_date=wanted,
        is_day_available=not wanted
        or schedule is None
        or date.fromisoformat(wanted) in schedule.list_open_days(standing.get_order_time_ms(day)),
        weekdays=() if schedule is None else schedule.weekdays,
        weekday=date.fromisoformat(wanted).isoweekday() if wanted else 0,
        is_already_ordered=is_already_ordered(tx, context, standing, draft, day),
        holiday=holiday,
        late_order_ms=find_late_order_ms(tx, context, standing, draft.seller, day, order_at_ms) if holiday else None,
        postponed_until_ms=next((part.order_at_ms for part in standing.postponed if part.seller == draft.seller), None),
        is_awaiting_stock=any(part.awaits_stock for part in standing.postponed if part.seller == draft.seller),
        agreed_total=agreed,
        current_total=current,
        is_reduced=not all(item.is_available for item in items) and bool(fit_to_stock(tx, context, standing, draft)[1]),
        needs_consent=current is not None
        and (current.currency != limit.currency or current.minor > limit.max_total_minor),
        is_awaiting_approval=is_awaiting_approval(tx, context, standing, draft),
    )


def is_awaiting_approval(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft
) -> bool:
    """Return whether the last order from a draft's seller is not placed, because the buyer has to approve a change."""
    last_day = max((day for day, outcome in standing.history if outcome is models.Outcome.ORDERED), default=None)
    if last_day is None:
        return False
    row = _find_order(tx, context, standing, draft, last_day)
    return row is not None and row.status == OrderStatus.QUOTED


def fit_to_stock(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft
) -> tuple[SellerOrderDraft, list[str]]:
    """Return a draft without what is out of stock, and the titles of the products that it has less of.

    The draft stays as it is, and so waits for the buyer, if the rest cannot be delivered or a price has risen.
    """
    limit = draft.price_limit
    if limit is None or draft.stops:
        return draft, []
    items, total = _estimate(tx, context, standing, draft)
    short_titles = [item.title for item in items if not item.is_available]
    if not short_titles or total is None or total.currency != limit.currency or total.minor > limit.max_total_minor:
        return draft, []
    (rest,) = _estimate_cart(tx, context, standing, draft, ignore_stock=False)
    if not _can_deliver(rest, draft) or rest.total.total_minor > limit.max_total_minor:
        return draft, []
    in_stock = tuple((line.item.sku, decode_decimal(line.quoted["quantity"])) for line in rest.lines if line.quoted)
    limit = replace(limit, max_total_minor=rest.total.total_minor)
    return replace(draft, items=in_stock, price_limit=limit), short_titles


def _estimate(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft
) -> tuple[list[StandingItemView], PriceSchema | None]:
    """Return a draft's items, and their total if only stock is missing to order them by the draft's shipping method."""
    parts = _estimate_cart(tx, context, standing, draft, ignore_stock=False)
    items = []
    for line in (line for part in parts for line in part.lines):
        title = (line.listing or {}).get("title", line.item.sku)
        unit_label = describe_sale_unit(line.listing or {})
        items.append(
            StandingItemView(line.item.sku, title, line.item.quantity, not line.unavailable_reason, unit_label)
        )
    if not all(item.is_available for item in items):
        parts = _estimate_cart(tx, context, standing, draft, ignore_stock=True)
    first, *others = parts
    if others or any(line.unavailable_reason for line in first.lines) or not _can_deliver(first, draft):
        return items, None
    return items, PriceSchema.from_minor(first.total.total_minor, first.currency)


def _estimate_cart(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, *, ignore_stock: bool
) -> tuple[SellerEstimate, ...]:
    company = tx.table(CompanyTable).get(standing.owner.account_id)
    company_id = None if company is None else company.customer_id
    cart = ShoppingCart(
        tuple(CartItem(draft.seller, *item) for item in draft.items),
        {draft.seller: _get_method_name(draft)},
        discount_keys={draft.seller: draft.discount_key},
    )
    address = standing.customer.shipping_address
    destination = standing.request_fields | (
        {"postcode": address.postcode, "region": address.region} if address else {}
    )
    customer_id = context.member_id if standing.owner == MEMBER else company_id
    return estimate.estimate_cart(
        tx, context, cart, destination, customer_id=customer_id, ignore_holidays=True, ignore_stock=ignore_stock
    )


def _can_deliver(part: SellerEstimate, draft: SellerOrderDraft) -> bool:
    return part.can_be_ordered and _get_method_name(draft) in ("", part.shipping_methods[part.method_index]["name"])


def _get_method_name(draft: SellerOrderDraft) -> str:
    return "" if draft.price_limit is None else draft.price_limit.shipping_method
