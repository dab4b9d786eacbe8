"""A buyer and a seller exchanging order messages in memory, without a node."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide
from tests.protocol.builders import COOP, derive_bytes
from tests.protocol.orders.sample_events import COLLECTED, JOINT_PAYMENT

START_MS = 1_800_000_000_000
MINUTE_MS = 60_000
BUYER = messages.make_party_id(derive_bytes("buyer")[:20])
SELLER = messages.make_party_id(derive_bytes("seller")[:20])


class OrderHarness:
    """One order and the messages it is derived from."""

    def __init__(self, buyer: bytes = BUYER) -> None:
        self.buyer = buyer
        self.messages: list[DirectMessage] = []

    @property
    def order(self) -> OrderState:
        """The current order state."""
        return order_reducer.reduce_order(self.messages)

    def send(self, side: OrderSide, event: str, **fields: Any) -> RejectionReason | None:
        """Send an order event. Return the rejection reason, or None if it was applied."""
        author, recipient = (self.buyer, SELLER) if side is OrderSide.BUYER else (SELLER, self.buyer)
        own_messages = [previous for previous in self.messages if previous.author == author]
        message = messages.sign_direct_message(
            ORDER_MESSAGE_KIND,
            {"event": event, **fields},
            author=author,
            epoch=0,
            thread_id=bytes(16),
            number=len(own_messages),
            read_counts={recipient: len(self.messages) - len(own_messages)},
            sent_at_ms=START_MS + len(self.messages) * MINUTE_MS,
            salt=bytes(16),
            coop_id=COOP,
            seed=derive_bytes(side),
        )
        self.messages.append(message)
        return self.order.history[-1].reason

    def place_order(
        self,
        lines: Sequence[Mapping[str, Any]],
        shipping_method: Mapping[str, Any],
        *,
        currency: str = "EUR",
        accepts: bool = True,
        accepted_lines: list[list[int]] | None = None,
        request_fields: Mapping[str, Any] | None = None,
        quote_fields: Mapping[str, Any] | None = None,
        **order_fields: Any,
    ) -> OrderState:
        """Request a quote, quote, order and accept, either in full or only *accepted_lines* (line, quantity).

        *request_fields*, *quote_fields* and *order_fields* are extra fields of the respective events.
        """
        items = [[line["sku"], line["quantity"]] for line in lines]
        assert self.send(OrderSide.BUYER, "request_quote", items=items, **(request_fields or {})) is None
        quote_body = {
            "currency": currency,
            "lines": list(lines),
            "shipping_methods": [shipping_method],
            "until_ms": 2 * START_MS,
            **(quote_fields or {}),
        }
        assert self.send(OrderSide.SELLER, "quote", **quote_body) is None
        quote = self.order.quote
        assert quote is not None
        total_minor = compute_quote_total(quote, 0).total_minor
        order_body = {"quote": self.order.quote_id, "shipping_method": 0, "total_minor": total_minor, **order_fields}
        assert self.send(OrderSide.BUYER, "place_order", **order_body) is None
        accept_fields = {} if accepted_lines is None else {"lines": accepted_lines}
        if accepts:
            assert self.send(OrderSide.SELLER, "accept", number="2027-00001", **accept_fields) is None
        return self.order


def place_collected_order(price_minor: int, *, accepts: bool = True) -> OrderHarness:
    """Return a guest's order of two pieces for pickup, which their site may collect."""
    harness = OrderHarness(messages.make_party_id(BUYER[:20], 1))
    harness.place_order(
        [{"sku": "x", "title": "X", "quantity": 2, "unit_price_minor": price_minor}],
        {"name": "pickup", "kind": "pickup", "fee_minor": 0},
        accepts=accepts,
        request_fields={"joint_payment": JOINT_PAYMENT},
        quote_fields={"payment_methods": [COLLECTED]},
        payment_method=0,
    )
    return harness
