"""Load an order and its customer data from a message thread.

Signed content is permanent, so customer data is kept in a separate, erasable part of each message.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any

import msgspec

from coopnode.common.email_addresses import normalize_email
from coopnode.node.p2p.messaging.send_receive import MessageThread, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.orders import customers, events
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.bodies import PickupReport, omit_fields, select_fields
from coopnode.protocol.orders.events import OrderEventKind, PickupStatus
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import stalled_orders
from coopnode.shop.orders.automatic_texts import CARRIER_DROPPED
from coopnode.shop.orders.rpc_schemas import REMOVABLE_DETAILS, CustomerDetails
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderTable
from coopnode.shop.payments.status import is_entered_by_seller, iter_events

# Only the states of orders within these limits are cached, since the other party decides an order's size.
MAX_CACHED_EVENTS = 16
MAX_CACHED_BYTES = 16_384

CORRECTABLE_FIELDS = ("name", "email", "phone", "shipping_address", "billing_address")
_CUSTOMER_EVENTS = (events.OrderEventKind.REQUEST_QUOTE, events.OrderEventKind.PLACE_ORDER)


def reduce_thread(thread: MessageThread) -> OrderState | None:
    """Compute an order's state by replaying its messages. Returns None while the first message is missing."""
    if thread.first_message is None:
        return None
    buyer = thread.first_message.author
    seller = thread.first_message.recipients[0]
    messages = messages_module.merge_messages(thread.by_author.get(seller, ()), thread.by_author.get(buyer, ()))
    if not messages:
        return None
    if len(messages) <= MAX_CACHED_EVENTS and sum(len(sent.signed.to_bytes()) for sent in messages) <= MAX_CACHED_BYTES:
        return _replay_cached(tuple(messages))
    return order_reducer.reduce_order(messages)


def replay_messages(messages: tuple[messages_module.DirectMessage, ...]) -> OrderState:
    """Apply the last message to the cached state before it. The reducer is pure, so no entry can become stale."""
    if len(messages) == 1:
        return order_reducer.reduce_order(messages)
    return order_reducer.apply_message(_replay_cached(messages[:-1]), messages[-1])


_replay_cached = lru_cache(maxsize=256)(replay_messages)


def get_customer_id(context: NodeContext, order: OrderState) -> bytes | None:
    """Return the buying member's ID or the buying company's verified key, or None for a guest."""
    if is_entered_by_seller(order):
        return (order.request or {}).get("trade_account")
    return customers.get_customer_id(order, context.require_coop().origin_id)


def load_guest_contact(tx: Transaction, context: NodeContext, thread_id: bytes) -> tuple[CustomerDetails, str]:
    """Return the details and the language tag that a guest of this node entered."""
    order = reduce_thread(load_thread(tx, thread_id))
    if order is None:
        return CustomerDetails(), ""
    language = str((order.request or {}).get("language", ""))
    details = load_guest_details(tx, context, thread_id, order)
    if not details.get("email") and order.placement is None:
        # An order that ended unplaced has none, but the emails about its whole cart may be filed under it.
        details = next(_iter_cart_details(tx, context, thread_id), details)
    return parse_customer_details(details), language


def _iter_cart_details(tx: Transaction, context: NodeContext, thread_id: bytes) -> Iterator[dict[str, Any]]:
    """Yield the customer data of the other orders in a guest's cart that have an email address."""
    row = tx.table(OrderTable).get(thread_id, GUEST_SIDE)
    for other in tx.table(OrderTable).list_by_cart(row.cart_id) if row and row.cart_id else ():
        order = reduce_thread(load_thread(tx, other.thread_id))
        if order is not None and other.thread_id != thread_id:
            details = load_guest_details(tx, context, other.thread_id, order)
            if details.get("email"):
                yield details


def load_guest_details(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> dict[str, Any]:
    """Return the customer data that a guest of this node entered, even if it has not been sent to the seller yet."""
    price_limit = tx.table(OrderTable).get_price_limit(thread_id)
    entered: dict[str, Any] = {} if price_limit is None else omit_fields(json.loads(price_limit.private), "text")
    # A seller could otherwise have this site email them the link to the guest's orders with other sellers.
    return entered | load_customer(tx, order, is_corrected=find_own_checkout(tx, context, order) is not None)


def find_own_checkout(tx: Transaction, context: NodeContext, order: OrderState) -> bytes | None:
    """Return the ID of the checkout on this site that consists of just this sale of its own member, or None."""
    row = tx.table(OrderTable).get(order.history[0].message.thread_id, GUEST_SIDE)
    if row is None or row.cart_id is None or row.member_id != context.member_id:
        return None
    return row.cart_id if len(tx.table(OrderTable).list_by_cart(row.cart_id)) == 1 else None


def load_customer(tx: Transaction, order: OrderState, *, is_corrected: bool = True) -> dict[str, Any]:
    """Return the order's customer data, by default as corrected; {} if there is none or it was erased."""
    customer: dict[str, Any] = {}
    for event in order.history:
        if event.side is OrderSide.BUYER and event.kind in _CUSTOMER_EVENTS:
            customer |= omit_fields(load_private_part(tx, event), "text")
        elif stalled_orders.is_notice(event):  # It must not replace the details of a placed order.
            customer = select_fields(load_private_part(tx, event), *stalled_orders.CONTACT_FIELDS) | customer
        elif is_corrected and event.kind is OrderEventKind.CORRECT_CUSTOMER and event.reason is None:
            correction = load_private_part(tx, event)
            customer |= select_fields(correction, *CORRECTABLE_FIELDS)
            if isinstance(removed := correction.get("removed"), list):
                for name in filter(removed.__contains__, REMOVABLE_DETAILS):
                    customer.pop(name, None)
    if email := normalize_email(str(customer.pop("email", ""))):  # the buyer's node may not have checked it
        customer["email"] = email
    return customer


def load_customer_details(tx: Transaction, order: OrderState, *, is_corrected: bool = True) -> CustomerDetails:
    """Return the order's customer data without unknown or malformed fields, which another node may send."""
    return parse_customer_details(load_customer(tx, order, is_corrected=is_corrected))


def parse_customer_details(customer: dict[str, Any]) -> CustomerDetails:
    """Return the details in a private part, without unknown or malformed fields."""
    fields = {}
    for name, value in customer.items():
        with suppress(ProtocolError, msgspec.ValidationError):
            events.validate_private_fields({name: value})
            known = select_fields(value, *PostalAddress.__struct_fields__) if isinstance(value, dict) else value
            fields[name] = getattr(msgspec.convert({name: known}, CustomerDetails), name)
    return CustomerDetails(**fields)


def get_buyer_vat_id(tx: Transaction, order: OrderState) -> str:
    """Return the buyer's VAT ID from the order's customer data or else its quote request; "" if there is none."""
    return str(load_customer(tx, order).get("vat_id", (order.request or {}).get("vat_id", "")))


def load_detached_text(tx: Transaction, event: OrderEvent) -> str:
    """Return the text in an event's private part, or "" if there is none or it was erased."""
    if events.DETACHED_TEXT not in (event.body.get("text"), event.body.get("reason")):
        return ""
    text = load_private_part(tx, event).get("text")
    with suppress(ProtocolError):
        events.parse_event_kind({"event": events.OrderEventKind.COMMENT.value, "text": text})
        return str(text)
    return ""


def load_note(tx: Transaction, order: OrderState) -> str:
    """Return what the buyer wrote when ordering, or "" if there is nothing or it was erased."""
    text = (order.placement or {}).get("text", "")
    if text != events.DETACHED_TEXT:
        return text
    *_earlier, placement = iter_events(order, OrderEventKind.PLACE_ORDER)
    return load_detached_text(tx, placement)


def load_private_part(tx: Transaction, event: OrderEvent) -> dict[str, Any]:
    """Return an event's private part, unvalidated; {} if it has none or it was erased."""
    stored = None if event.message.private_hash is None else tx.messages.get(event.message.message_id)
    return {} if stored is None else messages_module.decode_private_part(event.message, stored.private)


def get_pickups(order: OrderState) -> list[PickupReport]:
    """Return the stops of a consolidated delivery as the buyer last reported them; [] for any other order.

    A stop that was once reported as canceled stays so, because the carrier has taken it off the price.
    """
    reports = list_pickup_reports(order)
    canceled = {row["member"] for report in reports for row in report if row["status"] == PickupStatus.CANCELED}
    return [
        {**row, "status": PickupStatus.CANCELED.value} if row["member"] in canceled else row
        for row in (reports[-1] if reports else ())
    ]


def list_pickup_reports(order: OrderState) -> list[list[PickupReport]]:
    """Return every report on the stops of a consolidated delivery, oldest first."""
    updates = iter_events(order, OrderEventKind.UPDATE_PICKUPS) if is_pickup_route(order) else ()
    return [list(event.body["pickups"]) for event in updates]


def is_pickup_route(order: OrderState) -> bool:
    """Return whether an order asks a member to collect other sellers' goods, rather than for goods of their own."""
    return "stops" in (order.request or {})


def get_carrier_id(order: OrderState) -> bytes | None:
    """Return the member who picks up a placed order for the buyer, unless that delivery has been canceled."""
    carrier_id = (order.placement or {}).get("collector")
    comments = iter_events(order, OrderEventKind.COMMENT) if carrier_id else ()
    is_dropped = any(event.side is OrderSide.BUYER and event.body.get("text") == CARRIER_DROPPED for event in comments)
    return None if is_dropped else carrier_id
