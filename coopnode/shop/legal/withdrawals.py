"""A consumer's online withdrawal from an order (Directive 2011/83/EU, Article 11a).

The statement is an order event, so it is signed, dated and delivered like any other, also to a seller who is offline.
The buyer's node acknowledges it at once. Whether it was made in time is for the seller to judge, who knows when the
goods arrived. See protocol/spec/orders.md, section 5.2.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from coopnode.common.email_addresses import normalize_email, parse_email
from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.unit_prices import format_sale_item
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders import events, reducer, transitions
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderLine, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests import email_quotas
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.legal.rpc_schemas import WithdrawalView
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders import loading, offers, sending
from coopnode.shop.orders.guest_quotas import check_guest_quota
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable

RECEIPT_EVENT_PREFIX = "withdrawal_receipt:"
"""The kind of notification that acknowledges a statement. The statement's message ID in hex follows."""
LINK_EVENT = "withdrawal_link"
"""The kind of notification that gives a guest the link to an order's withdrawal form."""


def get_open_quantity(line: OrderLine) -> Quantity:
    """Return the quantity of an accepted line that is neither canceled, returned nor to be returned."""
    return decode_decimal(line.supplied - line.returned - line.returning)


def can_withdraw(order: OrderState) -> bool:
    """Return whether anything is left to withdraw from. Only consumers can, not members or companies."""
    return (
        is_guest_party(order.buyer)
        and {"company", "trade_account"}.isdisjoint(order.request or {})
        and OrderEventKind.WITHDRAW in transitions.get_allowed_events(OrderSide.BUYER, order.status)
        and (not order.number or any(map(get_open_quantity, order.lines)))
    )


def find_guest_orders(tx: Transaction, context: NodeContext, number: str, email: str) -> list[OrderRow]:
    """Return the guest orders placed on this node with this order number and email address."""
    email = normalize_email(email)
    return [
        row
        for row in (tx.table(OrderTable).list_guest_orders_by_number(number) if number and email else ())
        if loading.load_guest_contact(tx, context, row.thread_id)[0].email.casefold() == email.casefold()
    ]


def queue_link_email(tx: Transaction, context: NodeContext, row: OrderRow, email: str) -> None:
    """Queue the link to a guest order's withdrawal form, unless *email*, the order's address, is blocked or limited."""
    if (
        context.config.smtp_server
        and not tx.table(NotificationTable).list_unsent_emails(row.thread_id, GUEST_SIDE, LINK_EVENT)
        and email_quotas.try_reserve(tx, context, EmailPurpose.WITHDRAWAL_LINK, normalize_email(email))
    ):
        channels = frozenset({DeliveryChannel.EMAIL})
        tx.table(NotificationTable).add(row.thread_id, GUEST_SIDE, LINK_EVENT, context.env.now_ms(), channels)


def submit_withdrawal(
    mailbox: MessageBox, row: OrderRow, name: str, email: str, lines: Sequence[Sequence[Any]] | None = None
) -> None:
    """Send a guest's statement to the seller, and queue its acknowledgment to *email*, which may be empty.

    *lines* are (line number, encoded quantity) of an accepted order; by default the statement covers all of it. Raises
    InvalidInputError.
    """
    thread = load_thread(mailbox.tx, row.thread_id)
    order = loading.reduce_thread(thread)
    if order is None or thread.has_gaps:
        raise InvalidInputError("Some of this order's messages have not arrived yet. Try again later.")
    if not can_withdraw(order):
        raise InvalidInputError("Nothing is left of this order to withdraw from.")
    if lines and not order.number:
        raise InvalidInputError("Until the shop has accepted this order, you can only withdraw from all of it.")
    if not name:
        raise InvalidInputError("Enter your name.").for_field("name")
    email = parse_email(email)
    body: dict[str, Any] = {"event": OrderEventKind.WITHDRAW.value} | ({"lines": lines} if lines is not None else {})
    check_guest_quota(mailbox.tx, row.cart_id, order, OrderEventKind.WITHDRAW, body)
    private = {"name": name} | ({"email": email} if email else {})
    with sending.checking_input():
        events.validate_private_fields(private)
        reducer.validate_event(order, OrderSide.BUYER, body)
        offers.check_buyer_event(order, body)
        body |= sending.build_remaining_field(order, OrderSide.BUYER, body)
        body["acknowledged"] = _reserve_receipt(mailbox.tx, mailbox.context, row, email)
        sent = sending.send_event(mailbox, order, OrderSide.BUYER, body, private)
    if body["acknowledged"]:
        kind = RECEIPT_EVENT_PREFIX + sent.message_id.hex()
        mailbox.tx.table(NotificationTable).add(
            row.thread_id, GUEST_SIDE, kind, sent.sent_at_ms, frozenset({DeliveryChannel.EMAIL})
        )


def _reserve_receipt(tx: Transaction, context: NodeContext, row: OrderRow, email: str) -> bool:
    """Return whether an acknowledgment can be emailed. An address that the guest has not confirmed is rate-limited."""
    if not email or not context.config.smtp_server:
        return False
    return is_confirmed_address(tx, context, row, email) or email_quotas.try_reserve(
        tx, context, EmailPurpose.WITHDRAWAL, email
    )


def is_confirmed_address(tx: Transaction, context: NodeContext, row: OrderRow, email: str) -> bool:
    """Return whether *email* is the address of a guest's order, and its owner has confirmed it."""
    consent = tx.table(EmailSubscriptionTable).get_consent(row.cart_id)
    is_confirmed = consent in (EmailConsent.CONFIRMED, EmailConsent.WITHDRAWN)
    return (
        is_confirmed and email.casefold() == loading.load_guest_contact(tx, context, row.thread_id)[0].email.casefold()
    )


def list_withdrawals(tx: Transaction, order: OrderState) -> list[WithdrawalView]:
    """Return an order's statements of withdrawal, oldest first, including any that found it already ended."""
    return [
        _build_view(tx, order, event)
        for event in order.history
        if event.side is OrderSide.BUYER and event.kind is OrderEventKind.WITHDRAW
    ]


def _build_view(tx: Transaction, order: OrderState, event: OrderEvent) -> WithdrawalView:
    body = event.body
    private = {}
    with suppress(ProtocolError):  # another node may send anything
        events.validate_private_fields(candidate := loading.load_private_part(tx, event))
        private = candidate
    return WithdrawalView(
        message_id=event.message.message_id.hex(),
        submitted_at_ms=event.message.sent_at_ms,
        name=private.get("name", ""),
        email=normalize_email(private.get("email", "")),
        items=[
            format_sale_item(order.lines[number].quoted, decode_decimal(quantity))
            for number, quantity in body.get("lines", ())
            if number < len(order.lines)
        ],
        is_acknowledged=body.get("acknowledged", False),
    )
