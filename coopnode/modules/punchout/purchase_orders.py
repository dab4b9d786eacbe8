"""Turn a purchase order into one order for each seller.

It is checked as a whole against the company's current prices, and either all of it is sent or none. Its orderID is the
idempotency key. All functions raise PunchOutError or NodeError, after which the caller must roll back.
"""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64encode
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from operator import attrgetter
from typing import Any

import msgspec
from msgspec.structs import replace

from coopnode.modules.companies import company_keys, registration, users
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, CompanyTable, PurchaseStatus
from coopnode.modules.punchout import carts
from coopnode.modules.punchout.models import (
    DEPOSIT_PREFIX,
    EACH,
    SHIPPING_PREFIX,
    PunchOutError,
    PunchOutItem,
    PurchaseOrder,
)
from coopnode.modules.punchout.tables import PunchOutOrderRow, PunchOutTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_TEXT_BYTES
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.estimate import SellerEstimate, estimate_cart
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.purchase_order_lines import PurchaseOrderLine
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

MAX_REPORTED_PROBLEMS = 20
_COUNT_UNITS = frozenset({"", EACH, "C62", "H87", "PCE"})


def receive_order(
    tx: Transaction, context: NodeContext, company: CompanyRow, order: PurchaseOrder, place: Mapping[str, Any]
) -> str:
    """Order, cancel or do nothing, and return a sentence that says which.

    *place* has the quote request's `place` field, if the destination's coordinates are known.
    """
    if not MessageBox(tx, context).can_auto_reply:
        raise PunchOutError(560, "This site is recovering its orders. Send this one again in a few minutes.")
    access_token = _derive_access_token(context, company, order.order_id)
    cart_id = checkout.hash_access_token(access_token)
    known = None if order.envelope.is_test else tx.table(PunchOutTable).get_order(cart_id)
    if order.kind == "delete":
        return "There is no such order." if known is None else _cancel(MessageBox(tx, context), cart_id)
    if known is not None:
        stored = load_order(known)
        if stored.envelope.payload_id != order.envelope.payload_id and not _list_live_orders(tx, cart_id):
            raise PunchOutError(
                409, f"Order {order.order_id} was canceled or declined. To order again, use another orderID."
            )
        if not _is_repetition(stored, order):
            raise PunchOutError(
                409,
                f"Order {order.order_id} has already been sent to the sellers with other content, and stays as it was. "
                "Cancel it and send a new order with another orderID.",
            )
        return "This order had already been received. Nothing was ordered again."
    if any(
        row.purchase_order_number == order.order_id and not row.encrypted_token
        for row in tx.table(CompanyTable).list_purchases(company.account_id, PurchaseStatus.ORDERED)
    ):
        raise PunchOutError(
            409, f"Order {order.order_id} was already placed through the company's previous site. Nothing was ordered."
        )
    resolved = carts.resolve_sellers(tx, context, order.items)
    order = replace(order, items=tuple(replace(item, unit=item.unit or EACH) for item in resolved))
    address = order.ship_to or purchases.get_site(tx, company.account_id)
    destination = {"country": address.country, "region": address.region, "postcode": address.postcode, **place}
    cart = carts.build_cart(order.items, address)
    estimates = estimate_cart(tx, context, cart, destination, customer_id=company.customer_id)
    if problems := list(_list_problems(order, estimates)):
        raise PunchOutError(412, " ".join(["Nothing was ordered.", *problems[:MAX_REPORTED_PROBLEMS]]))
    if order.bill_to and order.bill_to.country != registration.get_details(company).address.country:
        raise PunchOutError(
            412, "Nothing was ordered. BillTo must be in the company's country, on which the tax depends."
        )
    notes = {estimate.seller: _write_note(order, estimate.seller) for estimate in estimates}
    centers = tx.table(CompanyTable).list_cost_centers(company.account_id)
    request = purchases.PurchaseRequest(
        tuple(_build_draft(order, estimate) for estimate in estimates),
        address,
        next((code for code in order.accounting_codes if code in centers), ""),
        order.order_id,
        request_fields=dict(place),
        billing_address=order.bill_to,
    )
    user_id = _find_buyer(tx, company)
    if order.envelope.is_test:
        purchases.check_request(
            tx, context, users.require_access(tx, user_id, CompanyRole.REQUESTER), request, needs_cost_center=False
        )
        return "The order is valid. Nothing was ordered, because deploymentMode is test."
    tx.table(PunchOutTable).add_order(PunchOutOrderRow(cart_id, company.account_id, msgspec.json.encode(order)))
    purchase = purchases.submit_purchase(tx, context, user_id, access_token, request, is_approved=True)
    mailbox = MessageBox(tx, context)
    for row in _list_live_orders(tx, cart_id):
        if text := notes[row.member_id]:
            order_operations.send_order_event(
                mailbox, row.thread_id, OrderSide.BUYER, OrderEventKind.COMMENT, {"text": text}, detach_text=True
            )
    return f"Sent to {len(estimates)} seller(s) as purchase {purchase.number}."


def load_order(row: PunchOutOrderRow) -> PurchaseOrder:
    """Return a stored purchase order. All its items have a seller."""
    return msgspec.json.decode(row.content, type=PurchaseOrder)


def _derive_access_token(context: NodeContext, company: CompanyRow, order_id: str) -> str:
    digest = hmac.digest(company_keys.load_company_seed(context, company), b"punchout " + order_id.encode(), "sha256")
    return urlsafe_b64encode(digest[: checkout.ACCESS_TOKEN_BYTES]).decode()


def _is_repetition(stored: PurchaseOrder, order: PurchaseOrder) -> bool:
    """Compare what is to be delivered. A system may send an order again under a new payloadID."""
    get_header = attrgetter("ship_to", "bill_to", "note")
    return (get_header(stored), len(stored.items)) == (get_header(order), len(order.items)) and all(
        old == replace(new, seller=new.seller or old.seller, unit=new.unit or EACH)
        for old, new in zip(stored.items, order.items, strict=True)
    )


def _find_buyer(tx: Transaction, company: CompanyRow) -> int:
    """Return the user in whose name the company's purchase orders are placed."""
    for user in users.list_active_users(tx, company.account_id, CompanyRole.ADMINISTRATOR):
        if CompanyRole.REQUESTER in user.roles and user.user_id is not None:
            return user.user_id
    raise PunchOutError(403, "The company account needs an administrator who also has the role Requester.")


def _write_note(order: PurchaseOrder, seller: bytes) -> str:
    """Return what the order tells one seller beyond items and addresses."""
    lines = [order.note]
    for item in order.items:
        if item.seller == seller.hex() and item.note:
            lines.append(f"{item.part_id}: {item.note}")
    parts_by_date = _group_by_date(order, seller)
    for day, parts in parts_by_date.items():
        lines.append(f"Requested delivery date: {day}" + (f" ({', '.join(parts)})" if len(parts_by_date) > 1 else ""))
    text = "\n".join(filter(None, lines))
    if len(text.encode()) > MAX_TEXT_BYTES:
        raise PunchOutError(400, f"The comments and other remarks for one seller exceed {MAX_TEXT_BYTES} bytes.")
    return text


def _group_by_date(order: PurchaseOrder, seller: bytes) -> dict[str, list[str]]:
    parts_by_date = defaultdict(list)
    for item in order.items:
        if item.seller == seller.hex() and item.requested_date:
            parts_by_date[item.requested_date].append(item.part_id)
    return parts_by_date


def _build_draft(order: PurchaseOrder, estimate: SellerEstimate) -> SellerOrderDraft:
    method = estimate.shipping_methods[estimate.method_index]["name"]
    items = tuple((line.item.sku, line.item.quantity) for line in estimate.lines)
    day = ""
    if (days := estimate.fixed_days.get(method)) and (requested := _group_by_date(order, estimate.seller)):
        day, *others = requested
        if others or day not in days.dates:
            raise PunchOutError(
                412,
                f"Nothing was ordered. The seller of '{items[0][0]}' delivers an order on one of these days: "
                f"{', '.join(days.dates[:5]) or 'none'}.",
            )
    limit = PriceLimit(estimate.total.total_minor, estimate.currency, method)
    lines = tuple(_describe_line(item) for item in order.items if item.seller == estimate.seller.hex())
    return SellerOrderDraft(estimate.seller, items, limit, delivery_date=day, purchase_order_lines=lines)


def _describe_line(item: PunchOutItem) -> PurchaseOrderLine:
    if item.part_id.startswith(SHIPPING_PREFIX):
        return PurchaseOrderLine(str(item.number), "shipping", "", item.quantity)
    sku = item.part_id.removeprefix(DEPOSIT_PREFIX)
    return PurchaseOrderLine(str(item.number), "goods" if carts.is_goods(item) else "deposit", sku, item.quantity)


def _list_problems(order: PurchaseOrder, estimates: Sequence[SellerEstimate]) -> Iterator[str]:
    """Yield a sentence for everything that cannot be supplied as ordered, or would cost more."""
    if not estimates or len({item.currency for item in order.items}) > 1:
        yield "An order needs at least one product, and prices in one currency."
        return
    numbers = {(item.seller, item.part_id): item.number for item in order.items}
    unavailable = [
        f"Line {numbers[estimate.seller.hex(), line.item.sku]}: '{line.item.sku}' cannot be supplied as ordered "
        f"({line.unavailable_reason.replace('_', ' ')}); possible: {(line.quoted or {}).get('quantity', 0)}."
        for estimate in estimates
        for line in estimate.lines
        if line.unavailable_reason
    ]
    if unavailable or not all(estimate.can_be_ordered for estimate in estimates):
        yield from unavailable or ["A seller does not deliver this order to its address."]
        return
    current: dict[tuple[str, str], PunchOutItem] = {}
    ordered: defaultdict[tuple[str, str], Decimal] = defaultdict(Decimal)
    for item in order.items:
        ordered[item.seller, item.part_id] += item.quantity
    unlisted_shipping = Decimal(0)
    for estimate in estimates:
        method = estimate.shipping_methods[estimate.method_index]
        *items, shipping = carts.list_items(estimate.seller, estimate.total, method, estimate.currency)
        current |= {(item.seller, item.part_id): item for item in (*items, shipping)}
        for item in items:
            if ordered[item.seller, item.part_id] != item.quantity:
                yield f"The order needs {item.quantity} of '{item.part_id}' at {item.unit_price:f} {item.currency}."
        if (shipping.seller, shipping.part_id) not in numbers:
            unlisted_shipping += shipping.unit_price or 0
            if method["kind"] == ShippingKind.PICKUP:
                yield f"The seller of line {numbers[shipping.seller, items[0].part_id]} does not ship this order there."
    if unlisted_shipping > order.shipping:
        yield f"Shipping costs {unlisted_shipping:f}, which the order does not include. Edit the cart to add it."
    yield from filter(None, (_compare_line(item, current.get((item.seller, item.part_id))) for item in order.items))


def _compare_line(item: PunchOutItem, current: PunchOutItem | None) -> str:
    line = f"Line {item.number}: '{item.part_id[:100]}'"
    if current is None or (item.part_id.startswith(SHIPPING_PREFIX) and item.quantity != 1):
        return f"{line} does not apply to this order. Edit the cart to update it."
    if item.unit != current.unit and not {item.unit, current.unit} <= _COUNT_UNITS:
        return f"{line} is sold in {current.unit}, not in {item.unit[:10]}."
    price = current.unit_price or Decimal(0)
    if item.unit_price is None or item.currency != current.currency:
        return f"{line} needs a UnitPrice in {current.currency}."
    if not carts.is_price_covered(price, item.unit_price, current.currency):
        return (
            f"{line} now costs {price:f} {current.currency} net, not {item.unit_price:f}. Edit the cart to update it."
        )
    return ""


def _list_live_orders(tx: Transaction, cart_id: bytes) -> list[OrderRow]:
    return [row for row in tx.table(OrderTable).list_by_cart(cart_id) if row.status not in purchases.UNSOLD_STATUSES]


def _cancel(mailbox: MessageBox, cart_id: bytes) -> str:
    rows = _list_live_orders(mailbox.tx, cart_id)
    if any(order_operations.load_order(mailbox.tx, row.thread_id).shipments for row in rows):
        raise PunchOutError(409, "Goods have already shipped, so nothing was canceled. Use the order's page instead.")
    for row in rows:
        order_operations.send_order_event(mailbox, row.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
    return "The order is canceled."
