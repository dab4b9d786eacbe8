"""Hypothesis state machine that interleaves order actions and faults."""

from __future__ import annotations

from collections import Counter

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderSide
from tests.faults.orders.market import INITIAL_STOCK, SimulatedMarket

NUMBERS = st.integers(0, 1_000)
SHOPS = st.integers(0, 3)
BUYER_EVENTS = (
    OrderEventKind.PLACE_ORDER,
    OrderEventKind.CANCEL,
    OrderEventKind.RECEIVE,
    OrderEventKind.REQUEST_RETURN,
    OrderEventKind.REPORT_PAYMENT,
    OrderEventKind.DISPUTE,
    OrderEventKind.CLOSE_DISPUTE,
)
SELLER_EVENTS = (
    OrderEventKind.ACCEPT,
    OrderEventKind.SHIPMENT,
    OrderEventKind.REJECT,
    OrderEventKind.CANCEL,
    OrderEventKind.RECEIVE_RETURN,
    OrderEventKind.CONFIRM_PAYMENT,
    OrderEventKind.COMPLETE,
    OrderEventKind.INVOICE,
)
EVENT_COUNTS: Counter[str] = Counter()
"""Event counts across all markets in this process."""


class OrderFaultMachine(RuleBasedStateMachine):
    """Two to four shops that must agree on all orders once the faults stop."""

    market: SimulatedMarket

    @initialize(number=st.integers(2, 4))
    def create_market(self, number: int) -> None:
        self.market = SimulatedMarket(number)
        EVENT_COUNTS["markets"] += 1

    def teardown(self) -> None:
        if not hasattr(self, "market"):
            return
        try:
            self.market.settle()
        finally:
            EVENT_COUNTS.update(self.market.event_counts)
            self.market.close()

    def _count_step(self, event: str) -> None:
        EVENT_COUNTS["steps"] += 1
        EVENT_COUNTS[event] += 1

    def _get_shop_name(self, number: int) -> str:
        return self.market.names[number % len(self.market.names)]

    # Orders

    @rule(
        buyer=SHOPS,
        seller=SHOPS,
        sku=st.sampled_from(sorted(INITIAL_STOCK)),
        quantity=st.integers(1, 3),
        agrees=st.booleans(),
    )
    def buy(self, buyer: int, seller: int, sku: str, quantity: int, agrees: bool) -> None:
        self._count_step("buy")
        buyer_name = self._get_shop_name(buyer)
        seller_name = self._get_shop_name(seller)
        self.market.buy(buyer_name, seller_name, sku, quantity, agrees=agrees, is_guest=buyer_name == seller_name)

    @rule(buyers=st.lists(SHOPS, min_size=2, max_size=3), seller=SHOPS)
    def compete_for_last_item(self, buyers: list[int], seller: int) -> None:
        self._count_step("compete for last item")
        seller_name = self._get_shop_name(seller)
        for buyer in buyers:
            buyer_name = self._get_shop_name(buyer)
            self.market.buy(buyer_name, seller_name, "last", 2, agrees=True, is_guest=buyer_name == seller_name)
        for buyer in buyers:
            self.market.deliver(self._get_shop_name(buyer))

    @precondition(lambda self: self.market.orders)
    @rule(number=NUMBERS, kind=st.sampled_from(BUYER_EVENTS), whole=st.booleans())
    def send_buyer_event(self, number: int, kind: OrderEventKind, whole: bool) -> None:
        self._count_step("buyer event")
        self.market.send_event(number, OrderSide.BUYER, kind, whole=whole)

    @precondition(lambda self: self.market.orders)
    @rule(number=NUMBERS, kind=st.sampled_from(SELLER_EVENTS), whole=st.booleans())
    def send_seller_event(self, number: int, kind: OrderEventKind, whole: bool) -> None:
        self._count_step("seller event")
        self.market.send_event(number, OrderSide.SELLER, kind, whole=whole)

    @precondition(lambda self: self.market.orders)
    @rule(numbers=st.lists(NUMBERS, min_size=1, max_size=4))
    def advance_orders(self, numbers: list[int]) -> None:
        for number in numbers:
            self._count_step("advance order")
            self.market.advance_order(number)
            self.market.deliver(self._get_shop_name(number))

    @rule(shop=SHOPS, sku=st.sampled_from(sorted(INITIAL_STOCK)), quantity=st.integers(1, 3))
    def restock(self, shop: int, sku: str, quantity: int) -> None:
        self._count_step("restock")
        self.market.restock(self._get_shop_name(shop), sku, quantity)

    # Message delivery and network faults

    @rule(shop=SHOPS, lost=st.sampled_from(["", "", "", "request", "answer"]))
    def deliver(self, shop: int, lost: str) -> None:
        self._count_step(f"deliver, {lost} lost" if lost else "carry")
        self.market.deliver(self._get_shop_name(shop), lost=lost)

    @rule()
    def deliver_all(self) -> None:
        self._count_step("deliver all")
        self.market.post.deliver_all()

    @rule(number=NUMBERS, spoil=st.booleans())
    def replay_message(self, number: int, spoil: bool) -> None:
        self._count_step("spoil" if spoil else "repeat")
        self.market.replay_message(number, spoil=spoil)

    @rule(shop=SHOPS, relay=SHOPS)
    def fetch(self, shop: int, relay: int) -> None:
        self._count_step("fetch")
        self.market.fetch(self._get_shop_name(shop), self._get_shop_name(relay))

    @rule(shop=SHOPS)
    def toggle_connectivity(self, shop: int) -> None:
        self._count_step("toggle connectivity")
        self.market.toggle_connectivity(self._get_shop_name(shop))

    @rule(minutes=st.sampled_from([0.1, 1, 1, 21, 25 * 60]))
    def tick(self, minutes: float) -> None:
        self._count_step("advance clock")
        self.market.tick(minutes)

    # Crashes and restores

    @rule(shop=SHOPS, before=st.booleans())
    def crash(self, shop: int, before: bool) -> None:
        self._count_step("crash")
        self.market.crash(self._get_shop_name(shop), before_commit=before)

    @rule(number=NUMBERS, before=st.booleans())
    def crash_on_arrival(self, number: int, before: bool) -> None:
        self._count_step("crash on arrival")
        self.market.crash_on_arrival(number, before_commit=before)

    @rule(shop=SHOPS)
    def back_up(self, shop: int) -> None:
        self._count_step("back up")
        self.market.back_up(self._get_shop_name(shop))

    @precondition(lambda self: self.market.backups)
    @rule(shop=SHOPS)
    def restore(self, shop: int) -> None:
        self._count_step("restore")
        self.market.restore(self._get_shop_name(shop))

    @invariant()
    def check_market(self) -> None:
        if hasattr(self, "market"):
            self.market.check()
