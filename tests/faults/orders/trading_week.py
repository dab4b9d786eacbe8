"""Random trade in a market with central billing, checked for what people get out of it.

The state machine checks that shops agree, which they also do if both are wrong. Here guests check out and never click
again, members ship, confirm, return and dispute parts of orders, and shops change prices, crash and go offline. Then:

- No guest's order waits for them without cause, unknown to the seller, or for ever.
- Every statement has the goods that both sides have confirmed, and no others that are in dispute.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetStatement
from tests.faults.orders.market import INITIAL_STOCK, LISTING, MarketInvariantError, PlacedOrder, SimulatedMarket
from tests.shop.treasury.treasury_coop import publish_all_accounts
from tests.support.rpc import rpc

STEPS = 60
ON_PAGE_MS = 10_000
"""How long a guest looks at the page that follows the checkout."""
OFFLINE_MS = 10 * 60_000
"""A shop that takes longer to answer was offline, and supplies what it has (docs/buyers/ordering.md)."""
MAX_WAIT_DAYS = 40
YEAR = "2027"
_UNDECIDED = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)


@dataclass
class IdleGuest:
    """A guest who has checked out, and clicks nothing."""

    placed: PlacedOrder
    skus: set[str]
    checked_out_ms: int
    has_seen_question: bool = False
    """Whether they were asked for approval before they left, and so know that they have not ordered."""
    has_higher_price: bool = False


class TradingWeek:
    """Three shops whose trade follows from a seed. `run` raises MarketInvariantError."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        self.market = SimulatedMarket(3, has_central_billing=True)
        self.prices_minor = dict.fromkeys(self.market.supply, 100)
        self.guests: list[IdleGuest] = []
        self.member_orders: list[PlacedOrder] = []

    def run(self) -> None:
        """Trade, stop the faults, and check the outcome at once and again weeks later."""
        market = self.market
        weights: dict[Callable[[str], None], int] = {
            self._check_out_as_guest: 4,
            self._buy_as_member: 3,
            self._work_on_order: 8,
            self._restock: 2,
            self._raise_price: 1,
            self._wait: 3,
            market.toggle_connectivity: 2,
            lambda name: market.crash(name, before_commit=self.rng.random() < 0.5): 1,
        }
        for action in self.rng.choices(list(weights), list(weights.values()), k=STEPS):
            action(self.rng.choice(market.names))
            market.post.deliver_all()
            self._note_seen_questions()
            market.check()
        market.settle()
        self._check_waiting_guests()
        self._complete_member_orders()
        self._check_statements()
        market.tick(MAX_WAIT_DAYS * 24 * 60)
        market.post.deliver_all()  # Not `settle`, since sites have by now deleted their guests' orders.
        self._check_no_guest_waits()
        self._check_statements()

    # Actions. Each takes the name of the shop at which it happens.

    def _check_out_as_guest(self, seller: str) -> None:
        site = self.rng.choice(self.market.names)
        cart = {"some": self.rng.randint(1, 3), "last": self.rng.randint(1, 6)}  # often more than is left
        if placed := self._order(site, seller, cart, is_guest=True):
            self.guests.append(IdleGuest(placed, set(cart), self._now_ms))

    def _buy_as_member(self, seller: str) -> None:
        buyer = self.rng.choice([name for name in self.market.names if name != seller])
        cart = {sku: self.rng.randint(2, 6) for sku in INITIAL_STOCK}
        for sku, quantity in cart.items():
            self.market.restock(seller, sku, quantity)
        if placed := self._order(buyer, seller, cart, is_guest=False):
            self.member_orders.append(placed)

    def _order(self, buyer: str, seller: str, cart: dict[str, int], *, is_guest: bool) -> PlacedOrder | None:
        total_minor = sum(self.prices_minor[seller, sku] * quantity for sku, quantity in cart.items())
        limit = PriceLimit(total_minor, "EUR")
        return self.market.request_quote(buyer, seller, list(cart.items()), limit, is_guest=is_guest)

    def _work_on_order(self, _name: str) -> None:
        """Take a few steps in a member's order, each for all of its goods or for some."""
        if not self.member_orders:
            return
        placed = self.rng.choice(self.member_orders)
        for _ in range(5):
            side = self.rng.choice(("buyer", "seller"))
            if order := self.market.get_order(placed, getattr(placed, side)):
                action, fields = self.rng.choice(self._list_steps(order, side))
                self._submit(placed, side, action, fields)
            if self.rng.random() < 0.8:  # Otherwise the next step may cross this one.
                self.market.post.deliver_all()

    def _list_steps(self, order: OrderState, side: str) -> list[tuple[str, dict[str, object]]]:
        """Return (action, fields) for what one side could do next. Repeating a step makes it more likely."""
        if not order.number:
            return [("accept" if side == "seller" else "place_order", {})]

        def pick_from(quantity_name: str, **fields: object) -> dict[str, object]:
            limits = [int(getattr(line, quantity_name)) for line in order.lines]
            picked = [[number, self.rng.randint(0, limit)] for number, limit in enumerate(limits)]
            lines = [row for row in picked if row[1]]
            return {"lines": lines, **fields} if lines else {}

        if side == "buyer":
            complaint: dict[str, object] = {"text": "One is broken."}
            partial_steps = [
                *[("receive", pick_from("in_transit"))] * 4,
                ("request_return", pick_from("received", reason="broken")),
                ("cancel", pick_from("unfulfilled")),
            ]
            whole_steps = [*[("dispute", complaint)] * 3, ("close_dispute", {}), ("receive", {})]
        else:
            partial_steps = [
                ("shipment", pick_from("unfulfilled")),
                ("cancel", pick_from("unfulfilled")),
                ("receive_return", pick_from("returning")),
                ("receive_return", {"lines": [[self.rng.randrange(len(order.lines)), 1]]}),
            ]
            whole_steps = [("shipment", {}), ("shipment", {}), ("complete", {})]
        return [*whole_steps, *(step for step in partial_steps if step[1])]

    def _submit(self, placed: PlacedOrder, side: str, action: str, fields: dict[str, object]) -> None:
        name = getattr(placed, side)
        order_id = placed.thread_id.hex()
        self.market.try_action(name, rpc(SubmitOrderAction), order=order_id, action=action, data=fields, side=side)

    def _restock(self, name: str) -> None:
        self.market.restock(name, "some", 6)

    def _raise_price(self, name: str) -> None:
        sku = self.rng.choice(list(INITIAL_STOCK))
        price_minor = self.prices_minor[name, sku] + 7
        listing = LISTING | {"title": sku, "price_minor": price_minor}
        if self.market.try_action(name, rpc(AddListing), sku=sku, listing=listing) is None:
            return
        self.prices_minor[name, sku] = price_minor
        for guest in self.guests:
            guest.has_higher_price |= guest.placed.seller == name and sku in guest.skus

    def _wait(self, _name: str) -> None:
        self.market.tick(self.rng.choice([1, 21, 12 * 60]))

    @property
    def _now_ms(self) -> int:
        return self.market.net.clock.now_us // 1_000

    # Guests

    def _note_seen_questions(self) -> None:
        for guest in self.guests:
            if self._now_ms - guest.checked_out_ms < ON_PAGE_MS:
                order = self.market.get_order(guest.placed, guest.placed.buyer)
                guest.has_seen_question |= order is not None and order.status is OrderStatus.QUOTED

    def _list_unaware_guests(self) -> list[tuple[IdleGuest, OrderState]]:
        """Return the guests who believe that they have ordered, with their orders."""
        guests = [guest for guest in self.guests if not guest.has_seen_question]
        return [(guest, self._require_order(guest.placed)) for guest in guests]

    def _check_waiting_guests(self) -> None:
        """Check that an offline shop needs approval only for a higher price, and that sellers know who waits."""
        for guest, order in self._list_unaware_guests():
            seller = guest.placed.seller
            order_id = guest.placed.thread_id.hex()
            answered_ms = next(event.message.sent_at_ms for event in order.history if event.side == "seller")
            needs_no_approval = answered_ms - guest.checked_out_ms > OFFLINE_MS and not guest.has_higher_price
            self.market.event_counts["guest answered late"] += needs_no_approval
            if order.status is not OrderStatus.QUOTED:
                continue
            if needs_no_approval:
                raise MarketInvariantError(f"{order_id} waits for a guest who has left, although no price has risen")
            tasks = self.market.net.run_operation(seller, rpc(ListOrders), needs_action=True)["orders"]
            if order_id not in [task["id"] for task in tasks]:
                raise MarketInvariantError(f"{order_id} waits for a guest who has left, and {seller} is not told")

    def _check_no_guest_waits(self) -> None:
        for guest, order in self._list_unaware_guests():
            if order.status in _UNDECIDED:
                order_id = guest.placed.thread_id.hex()
                raise MarketInvariantError(f"{order_id} is still {order.status} after {MAX_WAIT_DAYS} days")

    # Statements

    def _complete_member_orders(self) -> None:
        """Have the sellers ship the rest and complete every order, so that all are due for billing."""
        for placed in self.member_orders:
            self._submit(placed, "seller", "shipment", {})
            self._submit(placed, "seller", "complete", {})
        self.market.post.deliver_all()

    def _check_statements(self) -> None:
        """Check what each member has sold and bought, on every node's statements, against the orders' quantities."""
        expected = Counter[tuple[str, str]]()
        for placed in self.member_orders:
            order = self._require_order(placed)
            kept_minor = 0
            confirmed_minor = 0
            for line in order.lines:
                price_minor = int(line.quoted["unit_price_minor"])
                kept = int(line.accepted - line.canceled - line.returned)
                kept_minor += kept * price_minor
                confirmed_minor += min(kept, int(line.received)) * price_minor
            billed_minor = confirmed_minor if order.dispute else kept_minor
            self.market.event_counts["order partly disputed"] += 0 < billed_minor < kept_minor
            expected[placed.seller, "sold"] += billed_minor
            expected[placed.buyer, "bought"] += billed_minor
        publish_all_accounts(self.market.post)
        for name in self.market.names:
            report = self.market.net.run_operation(name, rpc(GetStatement), period=YEAR)
            stated = Counter[tuple[str, str]]()
            for row in (row for currency in report["currencies"] for row in currency["members"]):
                stated[row["member_name"], "sold"] = row["sold"]["minor"] - row["sales_credits"]["minor"]
                stated[row["member_name"], "bought"] = row["bought"]["minor"] - row["purchase_credits"]["minor"]
            if missing := expected - stated:
                raise MarketInvariantError(f"the statements on {name}'s node lack {dict(missing)}")
            if excess := stated - expected:
                raise MarketInvariantError(f"the statements on {name}'s node overcharge {dict(excess)}")

    def _require_order(self, placed: PlacedOrder) -> OrderState:
        order = self.market.get_order(placed, placed.seller)
        assert order is not None, "the market has settled"
        return order
