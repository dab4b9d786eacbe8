"""Create and change standing orders. The RPC operations act for the member; account pages pass a `user_id`."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterator
from datetime import date, timedelta
from typing import Any

import msgspec

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies import users
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.modules.standing_orders import models, views
from coopnode.modules.standing_orders import rpc_schemas as schemas
from coopnode.modules.standing_orders.models import MEMBER, NoticeKind, Outcome, StandingOrder, StandingOrderOwner
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart.checkout import MAX_SELLERS_PER_CHECKOUT, SellerOrderDraft
from coopnode.shop.cart.models import StorefrontReferral, validate_item_quantity
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import loading
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.buyer_automation import PriceLimit, clean_note
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderTable, PriceLimitRow
from coopnode.shop.shipping.operations import get_default_zone
from coopnode.shop.shipping.schedules import BOOKING_HORIZON_DAYS, MAX_CUTOFF_DAYS

MAX_PER_ACCOUNT = 20
MAX_PER_BUSINESS = 200
MAX_DAYS_AHEAD = 366
_DESTINATION_FIELDS = ("country", "region", "postcode", "place", "language", "return_url")


def list_standing_orders(
    tx: Transaction, context: NodeContext, _: schemas.ListStandingOrders, user_id: int = 0
) -> schemas.StandingOrderList:
    """Return the standing orders that a user may manage."""
    ordered = sorted(_iter_manageable(tx, user_id), key=lambda standing: (standing.is_paused, standing.next_date))
    return schemas.StandingOrderList([views.build_view(tx, context, standing) for standing in ordered])


def create_standing_order(
    tx: Transaction, context: NodeContext, request: schemas.CreateStandingOrder, user_id: int = 0
) -> schemas.StandingOrderView:
    """Repeat the checkout that an order belongs to."""
    return repeat_checkout(tx, context, _find_checkout(tx, request.order, user_id), request, user_id)


def preview_standing_order(
    tx: Transaction, context: NodeContext, request: schemas.CreateStandingOrder, user_id: int = 0
) -> schemas.StandingOrderView | None:
    """Return what `create_standing_order` would create, or None if that exists. Raises NodeError."""
    checkout_id = _find_checkout(tx, request.order, user_id)
    standing = _build(tx, context, checkout_id, request, user_id)
    return None if _find_existing(tx, context, checkout_id, standing.owner) else views.build_view(tx, context, standing)


def repeat_checkout(
    tx: Transaction, context: NodeContext, checkout_id: bytes, request: schemas.CreateStandingOrder, user_id: int = 0
) -> schemas.StandingOrderView:
    """Repeat one of a user's checkouts, unless it already has a standing order. Raises NodeError."""
    standing = _build(tx, context, checkout_id, request, user_id)
    if existing := _find_existing(tx, context, checkout_id, standing.owner):
        return views.build_view(tx, context, existing)
    check_can_create(tx, standing.owner.account_id, request.interval_weeks)
    if request.prices and request.prices == views.build_view(tx, context, standing).prices:
        _set_limits(tx, context, standing, can_raise=True)
    _save(tx, context, standing)
    return views.build_view(tx, context, standing)


def _find_existing(
    tx: Transaction, context: NodeContext, checkout_id: bytes, owner: StandingOrderOwner
) -> StandingOrder | None:
    """Return the standing order that was made from a checkout, or that has placed it."""
    table = tx.table(StandingOrderTable)
    if row := table.get(models.get_standing_id(checkout_id)):
        return models.decode_standing_order(row)
    thread_ids = {order.thread_id for order in tx.table(OrderTable).list_by_cart(checkout_id)}
    for standing in map(models.decode_standing_order, table.list_by_account(owner.account_id)):
        placed = ((draft, day) for day, _outcome in standing.history for draft in standing.drafts)
        if any(models.get_thread_id(context, standing, draft, day) in thread_ids for draft, day in placed):
            return standing
    return None


def check_can_create(tx: Transaction, account_id: int, interval_weeks: int) -> None:
    """Raise InvalidInputError if an account has too many standing orders, or the interval is not offered."""
    _check_interval(interval_weeks)
    is_business = account_id == MEMBER.account_id or tx.table(CompanyTable).get(account_id) is not None
    limit = MAX_PER_BUSINESS if is_business else MAX_PER_ACCOUNT
    if len(tx.table(StandingOrderTable).list_by_account(account_id)) >= limit:
        raise InvalidInputError("You can have up to {limit} standing orders. End one first.", limit=limit)


def change_standing_order(
    tx: Transaction, context: NodeContext, request: schemas.ChangeStandingOrder, user_id: int = 0
) -> schemas.StandingOrderList:
    """Pause, resume, skip or end a standing order, or accept its prices. Orders already sent are not affected."""
    standing = _require(tx, request.id, user_id)
    now_ms = context.env.now_ms()
    match request.action:
        case "pause":
            standing.pause()
        case "resume":
            _take_over(tx, standing, user_id)
            while standing.is_paused and standing.scheduled_ms <= now_ms:
                standing.advance(Outcome.SKIPPED)
            standing.is_paused = False
            standing.problem = None
        case "skip":
            if request.seen not in ("", str(standing.next_date)):
                raise InvalidInputError("That date has already been ordered or skipped. Nothing was changed.")
            standing.advance(Outcome.SKIPPED)
            while standing.scheduled_ms <= now_ms:
                standing.advance(Outcome.SKIPPED)
        case "accept_prices":
            if request.seen != views.build_view(tx, context, standing).prices:
                raise InvalidInputError("The prices have changed again. Review them first.")
            _take_over(tx, standing, user_id)
            _set_limits(tx, context, standing, can_raise=True)
        case "end":
            tx.table(StandingOrderTable).delete(standing.standing_id)
        case _:
            raise InvalidInputError("This order action is not allowed.")
    if request.action != "end":
        _save(tx, context, standing)
    return list_standing_orders(tx, context, schemas.ListStandingOrders(), user_id)


def edit_standing_order(
    tx: Transaction, context: NodeContext, request: schemas.EditStandingOrder, user_id: int = 0
) -> schemas.StandingOrderView:
    """Change the products, the calendar or the address. The agreed totals can only fall."""
    standing = _require(tx, request.id, user_id)
    _take_over(tx, standing, user_id)
    if request.interval_weeks is not None:
        standing.interval_weeks = _check_interval(request.interval_weeks)
    if request.next_date not in ("", str(standing.next_date)):
        _set_next_date(standing, request.next_date, context.env.now_ms())
    items = [draft.items for draft in standing.drafts]
    for seller, sku, quantity in request.quantities:
        _set_quantity(tx, context, standing, seller, sku, quantity)
    standing.drafts = [_set_weekday(draft, request.weekdays) for draft in standing.drafts if draft.items]
    standing.drafts = [_set_note(draft, request.notes) for draft in standing.drafts]
    if all(draft.stops for draft in standing.drafts):
        raise InvalidInputError("Keep at least one product, or end the standing order.")
    if request.shipping_address not in (None, standing.customer.shipping_address):
        _set_address(standing, saved_details.check_address(request.shipping_address or PostalAddress()))
    if items != [draft.items for draft in standing.drafts]:
        _set_limits(tx, context, standing, can_raise=False)
    _save(tx, context, standing)
    return views.build_view(tx, context, standing)


def import_standing_order(tx: Transaction, context: NodeContext, user_id: int, content: bytes) -> None:
    """Add a standing order from the file of a company that moves here. Raises InvalidInputError.

    It starts paused, because the previous node may still be ordering.
    """
    account_id = users.require_access(tx, user_id).company.account_id
    standing = msgspec.json.decode(content, type=StandingOrder)
    check_can_create(tx, account_id, standing.interval_weeks)
    is_valid = abs((standing.next_date - standing.get_today(context.env.now_ms())).days) < 100 * MAX_DAYS_AHEAD and all(
        draft.items and draft.price_limit and (not draft.delivery_date or _parse_date(draft.delivery_date))
        for draft in standing.drafts
    )
    if not is_valid or not 0 < len(standing.drafts) <= MAX_SELLERS_PER_CHECKOUT:
        raise InvalidInputError("This file is not an export of a company account.")
    standing.standing_id = context.env.random_bytes(16)
    standing.owner = StandingOrderOwner(user_id, account_id)
    standing.request_fields = _select_destination(standing.request_fields)
    standing.request_fields.pop("return_url", None)
    standing.pause()
    standing.problem = Message("It was moved from another site. End it there, and then resume it here.")
    models.save_standing_order(tx, context, standing)


def _save(tx: Transaction, context: NodeContext, standing: StandingOrder) -> None:
    """Store a user's change. A date that they chose at short notice does not wait for `MIN_NOTICE_MS`."""
    is_near = 0 < standing.scheduled_ms - context.env.now_ms() <= models.NOTICE_LEAD_MS
    if is_near and not standing.is_paused and not standing.order_at_ms:
        standing.order_at_ms = standing.scheduled_ms
        models.queue_notice(tx, context, standing, NoticeKind.UPCOMING)
    models.save_standing_order(tx, context, standing)


# Access


def _list_account_ids(tx: Transaction, user_id: int) -> list[int]:
    """Return a user's accounts: their company's, if any, and their personal one."""
    if not user_id:
        return [MEMBER.account_id]
    access = users.find_access(tx, user_id)
    return [owner.account_id for owner in (access and access.company, tx.table(BuyerUserTable).get(user_id)) if owner]


def _iter_manageable(tx: Transaction, user_id: int) -> Iterator[StandingOrder]:
    access = users.find_access(tx, user_id)
    for account_id in _list_account_ids(tx, user_id):
        for standing in map(models.decode_standing_order, tx.table(StandingOrderTable).list_by_account(account_id)):
            if standing.owner.user_id == user_id or (access and access.has_role(CompanyRole.ADMINISTRATOR)):
                yield standing


def _require(tx: Transaction, prefix: str, user_id: int) -> StandingOrder:
    matches = [row for row in _iter_manageable(tx, user_id) if prefix and row.standing_id.hex().startswith(prefix)]
    if len(matches) != 1:
        raise NotFoundError("There is no standing order '{id}'. It may have ended.", id=truncate_input(prefix))
    return matches[0]


def _take_over(tx: Transaction, standing: StandingOrder, user_id: int) -> None:
    """Make a company's standing order the user's, so that nobody can spend under a colleague's limits."""
    if tx.table(CompanyTable).get(standing.owner.account_id) is not None:
        users.require_access(tx, user_id, CompanyRole.REQUESTER)
        standing.owner = StandingOrderOwner(user_id, standing.owner.account_id)


def _find_checkout(tx: Transaction, order: str, user_id: int) -> bytes:
    if not user_id:
        return order_operations.find_order(tx, order, OrderSide.BUYER).cart_id or b""
    row = tx.table(OrderTable).get(order_operations.parse_message_id(order), GUEST_SIDE)
    return b"" if row is None else row.cart_id or b""


def _find_owner(tx: Transaction, checkout_id: bytes, user_id: int) -> StandingOrderOwner:
    """Return the account that holds a checkout. Raises NodeError unless the user may repeat it."""
    if not user_id:
        if any(row.side == OrderSide.BUYER for row in tx.table(OrderTable).list_by_cart(checkout_id)):
            return MEMBER
    elif (purchase := tx.table(CompanyTable).get_purchase(checkout_id)) is not None:
        if purchases.can_view(users.require_access(tx, user_id, CompanyRole.REQUESTER), purchase):
            return StandingOrderOwner(user_id, purchase.account_id)
    else:
        for account_id in _list_account_ids(tx, user_id):
            if checkout_id in tx.table(BuyerAccountTable).list_checkouts(account_id):
                return StandingOrderOwner(user_id, account_id)
    raise NotFoundError("Order not found.")


# Creating


def _build(
    tx: Transaction, context: NodeContext, checkout_id: bytes, request: schemas.CreateStandingOrder, user_id: int
) -> StandingOrder:
    owner = _find_owner(tx, checkout_id, user_id)
    drafts, customer, fields = _read_checkout(tx, context, checkout_id)
    cost_center = order_number = ""
    if (purchase := tx.table(CompanyTable).get_purchase(checkout_id)) is not None:
        requested = purchases.load_request(purchase)
        cost_center = purchase.cost_center
        order_number = requested.purchase_order_number
        customer = CustomerDetails(shipping_address=requested.shipping_address)
        if not drafts:  # it awaits approval
            fields = requested.request_fields
            drafts = [
                dataclasses.replace(
                    draft,
                    offer_id=None,
                    price_limit=dataclasses.replace(draft.price_limit or PriceLimit(0, ""), seen_lines=()),
                )
                for draft in requested.drafts
            ]
    if all(draft.stops for draft in drafts):
        raise InvalidInputError("This order cannot be repeated, because nothing was ordered from the catalog.")
    standing = StandingOrder(
        standing_id=models.get_standing_id(checkout_id),
        owner=owner,
        drafts=drafts,
        customer=customer,
        request_fields=_select_destination(fields),
        cost_center=cost_center,
        purchase_order_number=order_number,
        interval_weeks=_check_interval(request.interval_weeks),
        time_zone=_choose_zone(tx, context, drafts),
        next_date=date.min,
    )
    if request.next_date:
        _set_next_date(standing, request.next_date, context.env.now_ms())
        return standing
    standing.next_date = standing.get_today(context.env.now_ms()) + standing.interval
    for draft in drafts:  # the first repeat arrives an interval after the original, even if that is weeks away
        schedule = views.find_schedule(tx, context, draft)
        for _ in range((MAX_CUTOFF_DAYS + BOOKING_HORIZON_DAYS) // 7):
            day = standing.get_delivery_date(draft, standing.next_date, schedule)
            if not day or date.fromisoformat(day) - date.fromisoformat(draft.delivery_date) >= standing.interval:
                break
            standing.next_date += timedelta(weeks=1)
    return standing


def _choose_zone(tx: Transaction, context: NodeContext, drafts: list[SellerOrderDraft]) -> str:
    """Return the time zone of the sellers' fixed days, else of this site, else of a seller."""
    for draft in drafts:
        if schedule := views.find_schedule(tx, context, draft):
            return schedule.time_zone
    if context.config.time_zone:
        return context.config.time_zone
    members = (context.member_id, *(draft.seller for draft in drafts))
    return next(filter(None, (get_default_zone(SellerTerms(tx, context, member)) for member in members)), "UTC")


def _select_destination(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: fields[name] for name in _DESTINATION_FIELDS if name in fields}


def _read_checkout(
    tx: Transaction, context: NodeContext, checkout_id: bytes
) -> tuple[list[SellerOrderDraft], CustomerDetails, dict[str, Any]]:
    """Return what a checkout ordered or is about to order, for whom, and the fields of its quote requests."""
    drafts: list[SellerOrderDraft] = []
    customer: dict[str, Any] = {}
    fields: dict[str, Any] = {}
    for row in tx.table(OrderTable).list_by_cart(checkout_id):
        order = order_operations.load_order(tx, row.thread_id)
        pending = tx.table(OrderTable).get_price_limit(row.thread_id)
        is_group_buy = {GROUP_BUY, FOR_GROUP_BUY} & (order.request or {}).keys()
        if not is_group_buy and (draft := _build_draft(row.member_id, order, pending)) is not None:
            unsent_note = json.loads(pending.private).get("text", "") if pending else ""
            drafts.append(dataclasses.replace(draft, note=loading.load_note(tx, order) or unsent_note))
            customer |= loading.load_guest_details(tx, context, row.thread_id, order)
            fields |= order.request or {}
    return drafts, loading.parse_customer_details(customer), fields


def _build_draft(seller: bytes, order: OrderState, pending: PriceLimitRow | None) -> SellerOrderDraft | None:
    request = order.request or {}
    placement = order.placement
    if placement is not None and order.shipping_method is not None:
        items = [(line["sku"], line["quantity"]) for line in (order.quote or {})["lines"] if not is_deposit(line)]
        limit = PriceLimit(
            placement["total_minor"], order.currency, order.shipping_method["name"], placement.get("collector")
        )
        payment_method = (order.payment_method or {}).get("name", "")
    elif pending is not None and "rfq" not in request and order.status in (OrderStatus.REQUESTED, OrderStatus.QUOTED):
        items = request["items"]
        payment_method = pending.payment_method
        limit = PriceLimit(
            max(pending.max_total_minor, 0), pending.currency, pending.shipping_method, pending.collector_id
        )
    else:
        return None
    referrer = request.get("referrer")
    day = (placement or request).get("delivery_date", "")
    return SellerOrderDraft(
        seller,
        tuple((sku, decode_decimal(quantity)) for sku, quantity in items),
        limit,
        tuple((member_id, grams) for member_id, grams in request.get("stops", ())),
        None if referrer is None else StorefrontReferral(referrer["member"], referrer["storefront"]),
        payment_method,
        delivery_date=str(_parse_date(day) or ""),
    )


# Editing


def _check_interval(weeks: int) -> int:
    if weeks not in schemas.INTERVALS_WEEKS:
        raise InvalidInputError(
            "Choose an interval of {choices} weeks.", choices=", ".join(map(str, schemas.INTERVALS_WEEKS))
        )
    return weeks


def _parse_date(text: str) -> date | None:
    try:
        return date.fromisoformat(text)
    except ValueError:
        return None


def _set_next_date(standing: StandingOrder, text: str, now_ms: int) -> None:
    day = _parse_date(text)
    today = standing.get_today(now_ms)
    if day is None or not 0 <= (day - today).days <= MAX_DAYS_AHEAD or standing.get_order_time_ms(day) <= now_ms:
        raise InvalidInputError(
            "Choose a date from tomorrow to a year from now, such as {example}.", example=str(today + standing.interval)
        )
    if (day, Outcome.ORDERED) in standing.history:  # possible only if the clock was set back
        raise InvalidInputError("That date has already been ordered or skipped. Nothing was changed.")
    standing.next_date = day
    standing.order_at_ms = 0


def _set_quantity(
    tx: Transaction, context: NodeContext, standing: StandingOrder, seller: str, sku: str, quantity: Quantity
) -> None:
    indexes = [index for index, draft in enumerate(standing.drafts) if draft.seller.hex() == seller and not draft.stops]
    if not indexes:
        raise InvalidInputError(
            "You can add products only from this standing order's sellers. For others, start a new one."
        )
    index = next((index for index in indexes if sku in dict(standing.drafts[index].items)), indexes[0])
    draft = standing.drafts[index]
    items = dict(draft.items)
    if sku not in items and SellerTerms(tx, context, draft.seller).get_listing(sku) is None:
        raise InvalidInputError("Product not found.")
    items[sku] = quantity and validate_item_quantity(quantity)
    if len(items) > MAX_ORDER_LINES:
        raise InvalidInputError("A standing order can have up to {limit:,} products per seller.", limit=MAX_ORDER_LINES)
    standing.drafts[index] = dataclasses.replace(draft, items=tuple(item for item in items.items() if item[1]))


def _set_weekday(draft: SellerOrderDraft, weekdays: dict[str, int]) -> SellerOrderDraft:
    if (weekday := weekdays.get(draft.seller.hex())) is None:
        return draft
    if not 1 <= weekday <= 7:
        raise InvalidInputError("Choose at least one weekday.")
    return dataclasses.replace(draft, delivery_date=str(date.fromisocalendar(2001, 1, weekday)))


def _set_note(draft: SellerOrderDraft, notes: dict[str, str]) -> SellerOrderDraft:
    note = None if draft.stops else notes.get(draft.seller.hex())
    return draft if note is None else dataclasses.replace(draft, note=clean_note(note))


def _set_address(standing: StandingOrder, address: PostalAddress) -> None:
    previous = standing.customer.shipping_address or PostalAddress()
    fields = standing.request_fields
    if (previous.country, previous.postcode) != (address.country, address.postcode):
        fields.pop("place", None)  # those were the old address's coordinates
    if standing.customer.billing_address == previous and standing.owner != MEMBER:
        standing.customer.billing_address = None  # it follows the shipping address again
    fields |= {"country": address.country}
    standing.request_fields = {name: value for name, value in fields.items() if name not in ("region", "postcode")}
    standing.request_fields |= {name: value for name in ("region", "postcode") if (value := getattr(address, name))}
    standing.customer.shipping_address = address


def _set_limits(tx: Transaction, context: NodeContext, standing: StandingOrder, *, can_raise: bool) -> None:
    """Make the current totals the agreed ones."""
    for index, part in enumerate(views.build_view(tx, context, standing).parts):
        draft = standing.drafts[index]
        total = part.current_total
        if total is not None and draft.price_limit is not None and (can_raise or not part.needs_consent):
            limit = dataclasses.replace(draft.price_limit, max_total_minor=total.minor, currency=total.currency)
            standing.drafts[index] = dataclasses.replace(draft, price_limit=limit)


OPERATIONS = (
    query(schemas.ListStandingOrders, list_standing_orders),
    mutation(schemas.CreateStandingOrder, create_standing_order),
    mutation(schemas.ChangeStandingOrder, change_standing_order),
    mutation(schemas.EditStandingOrder, edit_standing_order),
)
