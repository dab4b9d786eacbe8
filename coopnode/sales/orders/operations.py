"""RPC operations for orders, shared by the CLI and the admin pages."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, NotRequired, TypedDict

from coopnode.catalog import member_names
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.p2p.messaging.contact import get_contact
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders import events, transitions
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.group_buys import participation
from coopnode.sales.invoices import service as invoice_service
from coopnode.sales.orders import buyer, handlers, seller, views
from coopnode.sales.orders.buyer import PriceLimit
from coopnode.sales.orders.notifications import get_order_side
from coopnode.sales.orders.numbering import ORDER_SERIES, allocate_number
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter, OrderRow

_NEW, REQUESTED, QUOTED, ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED = OrderStatus
MAX_ORDER_ROWS = 1_000
REQUIRES_SYNC = frozenset(
    {
        OrderEventKind.ACCEPT,
        OrderEventKind.INVOICE,
        OrderEventKind.CANCEL,
        OrderEventKind.CREDIT_NOTE,
        OrderEventKind.RECEIVE_RETURN,
    }
)
"""Events that allocate a number or change stock, and so are unsafe on a possibly stale node."""
MAX_MEMBER_MATCHES = 200
"""Limit on the members whose names match a search."""
MANUAL_EVENTS = frozenset(OrderEventKind) - {OrderEventKind.REQUEST_QUOTE, OrderEventKind.QUOTE}
"""Events that a user can send. Quote requests and quotes are automatic."""


STATUS_FILTERS: dict[str, tuple[OrderStatus, ...]] = {
    "all": (),
    "orders": (ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED),
    "open": (ORDERED, ACCEPTED, SHIPPED),
    "closed": (RECEIVED, COMPLETED, REJECTED, CANCELED),
    "offers": (REQUESTED, QUOTED),
}
"""Named status filters. Quotes are separate because few of them become orders."""


def list_orders(
    tx: Transaction,
    context: NodeContext,
    *,
    side: str = "seller",
    waiting: bool = False,
    show: str = "all",
    text: str = "",
    limit: int = 100,
    offset: int = 0,
) -> tuple[Json, PostCommit]:
    """List orders received (`seller`) or placed (`buyer`); with *waiting*, those that need action.

    *show* is a key of STATUS_FILTERS. *text* matches the number, titles, customer or member name.
    """
    catalog = CatalogReader(tx, context)
    order_filter = build_order_filter(tx, catalog, side=side, waiting=waiting, show=show, text=text)
    order_rows = tx.orders.search(order_filter, limit=max(0, min(limit, MAX_ORDER_ROWS)), offset=max(0, offset))
    return {
        "total": tx.orders.count(order_filter),
        "waiting": {
            order_side.value: tx.orders.count(OrderFilter(order_side, needs_action=True)) for order_side in OrderSide
        },
        "offset": offset,
        "orders": views.serialize_order_rows(
            order_rows, catalog, tx.notifications.get_unseen(side, [row.thread_id for row in order_rows])
        ),
    }, PostCommit()


def build_order_filter(
    tx: Transaction, catalog: CatalogReader, *, side: str, waiting: bool, show: str, text: str
) -> OrderFilter:
    """Build an order filter from user input. Raises InvalidInputError."""
    if side not in set(OrderSide):
        raise InvalidInputError("The side must be 'seller' or 'buyer'.")
    if show not in STATUS_FILTERS:
        raise InvalidInputError(
            "Unknown status filter. Choose one of: {status_filters}.", status_filters=", ".join(STATUS_FILTERS)
        )
    needle, members = text.strip().casefold(), tx.orders.list_counterparties(side) if text.strip() else []
    matching_members = tuple(
        member_id for member_id in members if needle in catalog.get_member_name(member_id).casefold()
    )[:MAX_MEMBER_MATCHES]
    return OrderFilter(
        side, waiting, tuple(status.value for status in STATUS_FILTERS[show]), text.strip(), matching_members
    )


def show_order(tx: Transaction, context: NodeContext, *, order: str, side: str = "") -> tuple[Json, PostCommit]:
    """Return an order by number or ID prefix."""
    order_row = find_order(tx, order, side)
    mailbox = MessageBox(tx, context)
    return views.serialize_order(
        mailbox,
        order_row.thread_id,
        load_order(mailbox, order_row.thread_id),
        get_order_side(order_row.side),
        CatalogReader(tx, context),
    ), PostCommit()


class PriceLimitFields(TypedDict):
    """The terms that a member accepts before there is a quote."""

    max_minor: int
    currency: str
    way: NotRequired[str]


def buy_from_member(
    tx: Transaction,
    context: NodeContext,
    *,
    member: str,
    items: Sequence[tuple[str, int]],
    where: Mapping[str, Any] | None = None,
    person: Mapping[str, Any] | None = None,
    agreed: PriceLimitFields | None = None,
) -> tuple[Json, PostCommit]:
    """Request a quote for (SKU, quantity) items from a member, given by name or ID prefix.

    With *agreed*, the order is placed automatically if the quote is within that limit.
    """
    roster, catalog = context.require_membership().roster, CatalogReader(tx, context)
    seller = member_names.resolve_member(
        member,
        [(member_id, catalog.get_member_name(member_id)) for member_id in roster.current],
        "coopnode coop roster",
    )
    if not roster.can_sell(seller):
        raise NotFoundError("This member does not exist or is not currently selling.")
    context.require_member()
    mailbox = MessageBox(tx, context)
    price_limit = (
        None if agreed is None else PriceLimit(agreed["max_minor"], agreed["currency"], agreed.get("way", ""))
    )
    where, person = where or {}, person or {}
    _validate_fields(where, events.EVENT_SCHEMAS[OrderEventKind.REQUEST_QUOTE][1])
    _validate_fields(person, events.PRIVATE_FIELDS)
    checkout_id = context.env.random_bytes(16)
    thread_id = buyer.request_quote(
        mailbox,
        seller,
        [(sku, quantity) for sku, quantity in items],
        where,
        person,
        checkout_id,
        price_limit=price_limit,
    )
    return _serialize_current_order(mailbox, thread_id, OrderSide.BUYER), mailbox.post_commit


def submit_order_event(
    tx: Transaction,
    context: NodeContext,
    *,
    order: str,
    action: str,
    data: Mapping[str, Any] | None = None,
    side: str = "",
    stands: int | None = None,
) -> tuple[Json, PostCommit]:
    """Send an order event. Raises InvalidInputError if it is invalid or not allowed now.

    *stands* is the order version that the user saw. The event is refused if the order has changed since, which also
    prevents double submission.
    """
    order_row = find_order(tx, order, side)
    if action not in MANUAL_EVENTS:
        raise InvalidInputError(
            "Unknown order action '{action}'. Choose one of: {manual_events}.",
            action=action[:40],
            manual_events=", ".join(sorted(MANUAL_EVENTS)),
        )
    mailbox, own_side = MessageBox(tx, context), get_order_side(order_row.side)
    if (
        stands is not None
        and action != OrderEventKind.COMMENT
        and views.get_order_version(load_order(mailbox, order_row.thread_id)) != stands
    ):
        raise InvalidInputError(
            "This order has changed since you viewed it. Nothing was done; review it and try again."
        )
    send_order_event(mailbox, order_row.thread_id, own_side, OrderEventKind(action), data or {})
    return _serialize_current_order(mailbox, order_row.thread_id, own_side), mailbox.post_commit


def erase_customer_data(tx: Transaction, context: NodeContext, *, order: str) -> tuple[Json, PostCommit]:
    """Erase an order's customer name and address. Its items and signatures are kept."""
    order_row = find_order(tx, order, "")
    tx.orders.erase_customer(order_row.thread_id)
    return {
        "order": order_row.number or order_row.thread_id.hex(),
        "erased": tx.messages.erase_private_parts(order_row.thread_id),
    }, PostCommit()


def list_outbox(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return unacknowledged messages with their delivery status, and this member's relays."""
    catalog = CatalogReader(tx, context)
    pending, contact = tx.messages.list_unacknowledged(), get_contact(tx, context.member_id)
    relays = [] if contact is None else contact.fields["relays"]
    return {
        "total": len(pending),
        "letters": [views.serialize_pending_message(delivery, catalog) for delivery in pending[:MAX_ORDER_ROWS]],
        "relays": [{"member": relay_id.hex(), "member_name": catalog.get_member_name(relay_id)} for relay_id in relays],
    }, PostCommit()


# Helpers shared with the web handlers


def find_order(tx: Transaction, text: str, side: str) -> OrderRow:
    """Find an order by number or ID prefix. Raises NotFoundError, or InvalidInputError if ambiguous."""
    matches = [row for row in tx.orders.find_by_reference(text.strip()) if side in ("", row.side)]
    if not matches:
        raise NotFoundError("Order '{text}' does not exist.", text=truncate_input(text))
    if len({row.thread_id for row in matches}) > 1:
        raise InvalidInputError("Several orders start with '{text}'. Enter more characters.", text=text)
    return min(matches, key=lambda row: row.side != OrderSide.SELLER)


def load_order(mailbox: MessageBox, thread_id: bytes) -> OrderState:
    """Return an order's current state. Raises NotFoundError."""
    order = handlers.reduce_thread(mailbox.load_thread(thread_id))
    if order is None:
        raise NotFoundError("This order's first message is missing. It will be recovered from the other party.")
    return order


def send_order_event(
    mailbox: MessageBox, thread_id: bytes, side: OrderSide, kind: OrderEventKind, fields: Mapping[str, Any]
) -> None:
    """Send an event for a side hosted on this node. Raises InvalidInputError if it would be rejected."""
    thread = mailbox.load_thread(thread_id)
    order = load_order(mailbox, thread_id)
    if thread.has_gaps:
        raise InvalidInputError(
            "This order's history is still being recovered after a restore from backup. Try again later."
        )
    if side is OrderSide.BUYER and kind is OrderEventKind.CANCEL:
        participation.check_can_withdraw(mailbox, order)
    if kind is OrderEventKind.REPORT_PAYMENT and order.is_centrally_billed:
        raise InvalidInputError(
            "This order is settled through the co-op's monthly statement. Do not pay it separately."
        )
    if side is OrderSide.SELLER and kind in REQUIRES_SYNC:
        seller.require_synced(mailbox.context)
    _validate_event(order, side, kind, fields)
    if side is OrderSide.SELLER and kind is OrderEventKind.ACCEPT and order.status is OrderStatus.ORDERED:
        seller.check_can_accept(mailbox, thread_id, order, dict(fields.get("lines", ())))
    try:
        if kind is OrderEventKind.PLACE_ORDER:
            message = buyer.place_order(mailbox, thread_id, order, fields.get("shipping_method", 0), fields)
        else:
            body = {**_get_default_fields(mailbox, order, kind, fields), **fields, "event": kind.value}
            sender, recipient = (order.buyer, order.seller) if side is OrderSide.BUYER else (order.seller, order.buyer)
            events.parse_event_kind(body)
            message = mailbox.send(
                events.ORDER_MESSAGE_KIND, body, thread_id=thread_id, to=[recipient], seat=sender[-1]
            )
    except ProtocolError as error:
        raise InvalidInputError(
            "Invalid order action: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    event = next(
        candidate
        for candidate in load_order(mailbox, thread_id).history
        if candidate.message.message_id == message.message_id
    )
    if event.reason is not None:
        raise InvalidInputError(
            "This action is not possible now: {order}.",
            order=_replace_line_numbers(order, event.detail),
            code=event.reason.value,
        )


def _replace_line_numbers(order: OrderState, detail: str) -> str:
    """Replace "line N" in a rejection detail with that line's SKU."""
    skus = {str(number): f"'{line.quoted['sku']}'" for number, line in enumerate(order.lines)}
    return re.sub(r"\bline (\d+)", lambda match: skus.get(match[1], match[0]), detail)


def _validate_event(order: OrderState, side: OrderSide, kind: OrderEventKind, fields: Mapping[str, Any]) -> None:
    """Raise InvalidInputError for a disallowed event, or an unknown field (which the protocol allows)."""
    try:
        transitions.get_next_status(side, kind, order.status)
    except ProtocolError as error:
        raise InvalidInputError(
            "This action is not possible now: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    required, optional = events.EVENT_SCHEMAS[kind]
    _validate_fields(fields, required | optional)


def _validate_fields(fields: Mapping[str, Any], shapes: Mapping[str, validation.FieldValidator]) -> None:
    """Raise InvalidInputError for an unknown or malformed field."""
    for name, value in fields.items():
        if name not in shapes:
            raise InvalidInputError(
                "Invalid input: unknown field '{name}'.", name=str(name)[:40], code=RejectionReason.WRONG_SHAPE
            )
        try:
            shapes[name](value, name)
        except ProtocolError as error:
            raise InvalidInputError("Invalid input: {detail}.", detail=error.detail, code=error.reason.value) from error


def _get_default_fields(
    mailbox: MessageBox, order: OrderState, kind: OrderEventKind, fields: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the event fields that the user does not have to enter."""
    now_ms = mailbox.context.env.now_ms()
    match kind:
        case OrderEventKind.ACCEPT:
            return {"number": allocate_number(mailbox.tx, ORDER_SERIES, now_ms)}
        case OrderEventKind.SHIPMENT:
            return {"shipment": len(order.shipments) + 1, "status": events.ShipmentStatus.SHIPPED.value}
        case OrderEventKind.REPORT_PAYMENT | OrderEventKind.CONFIRM_PAYMENT | OrderEventKind.REFUND if (
            "amount_minor" not in fields
        ):
            return {"amount_minor": _get_default_amount(order, kind)}
        case OrderEventKind.RECEIVE_RETURN:
            rows = [[number, line.returning] for number, line in enumerate(order.lines) if line.returning]
            return {"lines": rows} if rows else {}
        case OrderEventKind.INVOICE | OrderEventKind.CREDIT_NOTE:
            return invoice_service.build_invoice_fields(mailbox, order, kind, fields)
        case _:
            return {}


def _get_default_amount(order: OrderState, kind: OrderEventKind) -> int:
    """Return the outstanding amount for a payment or refund. Raises InvalidInputError if there is none."""
    if kind is OrderEventKind.REFUND:
        remaining_minor = -order.balance_due_minor
    elif kind is OrderEventKind.REPORT_PAYMENT:  # payments already reported count even if unconfirmed
        remaining_minor = order.balance_due_minor + order.paid_minor - order.reported_paid_minor
    else:
        remaining_minor = max(order.reported_paid_minor - order.paid_minor, 0) or order.balance_due_minor
    if remaining_minor <= 0:
        raise InvalidInputError("Nothing is outstanding. To record an amount anyway, enter it explicitly.")
    return remaining_minor


def _serialize_current_order(mailbox: MessageBox, thread_id: bytes, side: OrderSide) -> Json:
    return views.serialize_order(
        mailbox, thread_id, load_order(mailbox, thread_id), side, CatalogReader(mailbox.tx, mailbox.context)
    )


OPERATIONS = (
    LegacyOperation("order.list", list_orders, is_read_only=True),
    LegacyOperation("order.show", show_order, is_read_only=True),
    LegacyOperation("order.buy", buy_from_member),
    LegacyOperation("order.do", submit_order_event),
    LegacyOperation("order.erase", erase_customer_data),
    LegacyOperation("outbox.list", list_outbox, is_read_only=True),
)
