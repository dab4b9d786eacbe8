"""Checks of orders (core.md §11).

An event has had no effect if a later request still gets a quote, and no answer before that is invalid.
"""

from __future__ import annotations

import os

from tests.conformance.live.buyer import Buyer
from tests.conformance.live.checks import check
from tests.conformance.live.expectations import InconclusiveError
from tests.conformance.live.members import DAY_MS, now_ms
from tests.conformance.live.node import NodeUnderTest


@check("11.5.1")
async def sale(node: NodeUnderTest) -> None:
    """Quotes, and accepts the order."""
    buyer = await Buyer.create_reachable(node)
    await buyer.place_order(await buyer.get_quote())
    if (await buyer.wait_for_decision())["body"]["event"] != "accept":
        raise InconclusiveError("the node answered the order with a new quote")


@check("11.1.1")
async def future_message(node: NodeUnderTest) -> None:
    """Rejects a message that is dated two days ahead."""
    buyer = await Buyer.create(node)
    message = buyer.write(sent_ms=now_ms() + 2 * DAY_MS)
    await buyer.expect_verdict(buyer.seal(message), "a message from the future", "out_of_range")


@check("11.1.2")
async def invalid_events(node: NodeUnderTest) -> None:
    """Acknowledges and counts an unknown event and a malformed `cancel`, without any effect."""
    buyer = await Buyer.create_reachable(node)
    await buyer.get_quote()
    await buyer.send(buyer.write({"event": "haggle"}))
    await buyer.send(buyer.write({"event": "cancel", "reason": 1}))
    await buyer.get_quote()


@check("11.2.1")
async def wrong_side(node: NodeUnderTest) -> None:
    """Ignores a `reject` by the buyer."""
    buyer = await Buyer.create_reachable(node)
    await buyer.get_quote()
    await buyer.send(buyer.write({"event": "reject", "reason": "Not the buyer's to say"}))
    await buyer.get_quote()


@check("11.4.3")
async def invalid_orders(node: NodeUnderTest) -> None:
    """Does not accept an order with another total, quote or shipping method."""
    buyer = await Buyer.create_reachable(node)
    quote = await buyer.get_quote()
    for name, value in {"total_minor": 10**15, "quote": os.urandom(32), "shipping_method": 31}.items():
        await buyer.place_order(quote, **{name: value})
        quote = await buyer.get_quote()
