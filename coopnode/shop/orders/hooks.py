"""The hooks through which modules take part in orders.

Implementations act on an order's state, not on its latest event, so that they are safe to repeat. A module is enabled,
before these hooks run, by an order that has one of its manifest's `order_fields`.
"""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.tables.orders import OrderRow

if TYPE_CHECKING:
    from coopnode.shop.orders.quotes import QuoteDraft


class LocalOrder(Struct, frozen=True):
    """The local side of an order. When a guest buys from the node's own member, hooks run once for each side."""

    mailbox: MessageBox
    thread_id: bytes
    order: OrderState
    side: OrderSide


@Hook
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Update what is derived from an order, whose index entry *row* has just replaced *previous*.

    It also runs while the node recovers from a restore, so it must not send order events.
    """


@Hook
def is_buyer_bound(tx: Transaction, local: LocalOrder) -> bool:
    """Return True if the seller already relies on a sale that is not accepted yet, so that a block must not end it."""


@Hook
def take_over_sale(tx: Transaction, local: LocalOrder) -> bool:
    """Quote or accept a sale in place of the shop, and return True if nothing else may act on it now."""


@Hook
def advance_order(tx: Transaction, local: LocalOrder) -> bool:
    """Act on a purchase, or on a sale whose stock is up to date and that is about to be invoiced.

    Return True if nothing else may act on it now, as after sending an event, which has it handled again.
    """


@Hook
def check_order_event(tx: Transaction, local: LocalOrder, kind: OrderEventKind) -> None:
    """Raise InvalidInputError if a person on this node may not send such an event."""


@Hook
def quote_sale(tx: Transaction, local: LocalOrder) -> QuoteDraft | None:
    """Price a request for something other than listings, or return None. A draft without lines rejects it."""


@Hook
def explain_late_booking(tx: Transaction, context: NodeContext, day: date, recorded_ms: int) -> Message | None:
    """Say when a payment is booked, if its *day* was already closed when it was recorded."""
