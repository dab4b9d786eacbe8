"""A simulated market of shops that trade under injected faults and must stay consistent.

Each shop runs real node code on a real data directory; the test controls the network, clock and randomness. A restore
from backup permanently loses messages that no other node had received, so the expected totals are adjusted at that
point.
"""

from __future__ import annotations

import shutil
import tempfile
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.common import config
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageThread, load_thread
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RECOVER_SINCE_KEY, PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import STOCK, decode_record, make_stock_key
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests.rpc_schemas import SetGuestLimits
from coopnode.shop.orders import buyer_automation as order_buyer
from coopnode.shop.orders import handlers as order_handlers
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import CustomerDetails, SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderTable
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import FakeClock, InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc

SHOP_NAMES = ("anna", "bert", "cora", "dora")
INITIAL_STOCK = {"last": 2, "some": 12}
"""Initial quantity of each SKU in each shop."""
LISTING = {"price_minor": 100, "currency": "EUR", "tax_bp": 700}
MANUAL_ACCEPT_SHOP = "bert"
"""The shop whose operator accepts orders manually."""
MAX_SETTLE_ROUNDS = 6
"""Sync rounds after the faults stop. Anything that takes longer counts as lost."""
TEMP_ROOT = Path("/dev/shm") if Path("/dev/shm").is_dir() else None
"""Use tmpfs if available: the tests simulate process crashes, not power loss."""


class MarketInvariantError(AssertionError):
    """An invariant of the market is violated."""


_templates: dict[tuple[int, bool], tuple[Path, FakeClock]] = {}
"""The co-ops that all markets in this process copy, by the arguments of `_create_template`."""


def _create_template(shop_count: int, has_central_billing: bool) -> tuple[Path, FakeClock]:
    """Create a co-op with the given number of shops."""
    path = Path(tempfile.mkdtemp(prefix="market-", dir=TEMP_ROOT))
    net = InMemoryCoop(path)
    names = SHOP_NAMES[:shop_count]
    with pytest.MonkeyPatch.context() as patch:
        set_initial_policy(patch, {"central_billing": "yes"} if has_central_billing else {})
        net.create_coop(*names)
    FakeTransport(net).publish_contacts()
    for name in names:
        if name != names[1]:  # so that only the stock check prevents overselling
            net.run_operation(name, rpc(SetGuestLimits), stock_percent=100)
        for sku, quantity in INITIAL_STOCK.items():
            listing = LISTING | {"title": sku}
            net.run_operation(name, rpc(AddListing), sku=sku, listing=listing, quantity_milli=quantity * 1_000)
    net.close()
    if MANUAL_ACCEPT_SHOP in names:
        file = net.get_data_dir(MANUAL_ACCEPT_SHOP).config
        config.save_config(file, replace(config.load_config(file), auto_accept_orders=False))
    return path, net.clock


def remove_templates() -> None:
    """Delete the cached co-op templates."""
    for path, _clock in _templates.values():
        shutil.rmtree(path)
    _templates.clear()


@dataclass(frozen=True, slots=True)
class PlacedOrder:
    """An order that a buyer has started."""

    thread_id: bytes
    buyer: str
    seller: str


@dataclass
class SimulatedMarket:
    """Two to four shops. Action methods are simulation steps; `check` and `settle` verify invariants."""

    shop_count: int
    has_central_billing: bool = False
    path: Path = field(default_factory=lambda: Path(tempfile.mkdtemp(prefix="market-", dir=TEMP_ROOT)))
    orders: list[PlacedOrder] = field(default_factory=list)
    event_counts: Counter[str] = field(default_factory=Counter)
    """Number of occurrences of each event."""
    backups: set[str] = field(default_factory=set)
    lost_sale_shops: set[str] = field(default_factory=set)
    """Shops that lost a sale no other node knew of. Its stock is deducted while its order still waits for it."""

    uncertain_stock_shops: set[str] = field(default_factory=set)
    """Shops that were restored while relays held some of their messages.

    A message that arrives too late finds its sequence number taken, so the stock level is unpredictable. These shops
    must still not oversell.
    """

    def __post_init__(self) -> None:
        key = self.shop_count, self.has_central_billing
        if key not in _templates:
            _templates[key] = _create_template(*key)
        template, clock = _templates[key]
        shutil.copytree(template, self.path, dirs_exist_ok=True)
        self.names = SHOP_NAMES[: self.shop_count]
        self.net = InMemoryCoop(self.path, replace(clock))
        self.net._runs = 1_000  # use a different random sequence than the template did
        self.post = FakeTransport(self.net)
        self.physical = {(name, sku): quantity for name in self.names for sku, quantity in INITIAL_STOCK.items()}
        """Total stock that each shop has ever had."""
        self.supply = dict(self.physical)
        """Like `physical`, minus sales that were recorded only in lost messages."""
        for name in self.names:
            self.net.start(name)
        self.connect_all()

    def connect_all(self) -> None:
        """Connect every pair of online nodes."""
        online = [name for name in self.names if name not in self.net.offline]
        for number, name in enumerate(online[1:], 1):
            self.net.connect(name, *online[:number])

    def close(self) -> None:
        """Stop all nodes and delete their data."""
        self.net.close()
        shutil.rmtree(self.path)

    # Orders

    def buy(self, buyer: str, seller: str, sku: str, quantity: int, *, agrees: bool, is_guest: bool) -> None:
        """Request a quote from a shop. Only a guest can buy from the shop that hosts them."""
        price_limit = PriceLimit(quantity * 100, "EUR") if agrees else None
        if buyer != seller or is_guest:
            self.request_quote(buyer, seller, [(sku, quantity)], price_limit, is_guest=is_guest)

    def request_quote(
        self, buyer: str, seller: str, items: list[tuple[str, int]], price_limit: PriceLimit | None, *, is_guest: bool
    ) -> PlacedOrder | None:
        """Start an order for (SKU, quantity) items and return it, or None if the buyer's node refuses."""
        seller_id = self.net[seller].member_id

        def send_request(tx: Transaction, context: NodeContext) -> bytes:
            box = MessageBox(tx, context)
            seat = order_buyer.GUEST_SEAT if is_guest else order_buyer.MEMBER_SEAT
            return order_buyer.request_quote(
                box,
                seller_id,
                items,
                {},
                {"name": "B"},
                context.env.random_bytes(16),
                seat=seat,
                price_limit=price_limit,
            )

        thread_id = self.try_action(buyer, send_request)
        if thread_id is None:
            return None
        self.orders.append(PlacedOrder(thread_id, buyer, seller))
        return self.orders[-1]

    def send_event(self, number: int, side: OrderSide, kind: OrderEventKind, *, whole: bool) -> None:
        """Send an order event from one side, whether or not the order's state allows it."""
        if not self.orders:
            return
        placed = self.orders[number % len(self.orders)]
        fields: dict[str, Any] = {} if whole else {"lines": [[0, 1]]}
        match kind:
            case OrderEventKind.REQUEST_RETURN:
                fields = {"lines": [[0, 1]], "reason": "too much"}
            case OrderEventKind.RECEIVE_RETURN:
                fields = {"lines": [[0, 1]]}
            case OrderEventKind.REJECT:
                fields = {"reason": "not today"}
            case OrderEventKind.DISPUTE | OrderEventKind.COMMENT:
                fields = {"text": "Where is it?"}
            case OrderEventKind.REFUND:
                fields = {"amount_minor": 1}
            case (
                OrderEventKind.PLACE_ORDER
                | OrderEventKind.COMPLETE
                | OrderEventKind.CLOSE_DISPUTE
                | OrderEventKind.REPORT_PAYMENT
                | OrderEventKind.CONFIRM_PAYMENT
            ):
                fields = {}
        name = placed.buyer if side is OrderSide.BUYER else placed.seller
        self.try_action(
            name,
            rpc(SubmitOrderAction),
            order=placed.thread_id.hex(),
            action=kind.value,
            data=fields,
            side=side.value,
        )

    def advance_order(self, number: int) -> None:
        """Take the next expected action on an order, or request a return once it is received."""
        if not self.orders:
            return
        placed = self.orders[number % len(self.orders)]
        order = self.get_order(placed, placed.seller) or self.get_order(placed, placed.buyer)
        if order is None:
            return
        for side in (OrderSide.BUYER, OrderSide.SELLER):
            # An invoice moves no goods, and would delay the returns.
            if (kind := order_handlers.get_next_action(order, side, CustomerDetails())) not in (
                "",
                OrderEventKind.INVOICE,
            ):
                self.send_event(number, side, OrderEventKind(kind), whole=True)
                return
        if order.status is OrderStatus.RECEIVED:
            self.send_event(number, OrderSide.BUYER, OrderEventKind.REQUEST_RETURN, whole=True)

    def restock(self, name: str, sku: str, quantity: int) -> None:
        """Increase a shop's stock."""
        context = self.net[name].context
        if context.publisher.phase is not PublisherPhase.READY or self.is_recovering(name):
            return
        new_quantity = self.get_stock(name)[sku] + quantity
        if self.try_action(name, rpc(SetStock), sku=sku, quantity_milli=new_quantity * 1_000) is not None:
            self.physical[name, sku] += quantity
            self.supply[name, sku] += quantity

    def try_action(self, name: str, action: Callable[..., Any], /, **arguments: Any) -> Any:
        """Run an action on a node and return its result, or None if the node rejects it."""
        try:
            return self.net.run_operation(name, action, **arguments)
        except (InvalidInputError, NotFoundError, NodeError):
            self.event_counts["action rejected"] += 1
            return None

    # Faults

    def deliver(self, name: str, *, lost: str = "") -> None:
        """Deliver a node's due messages. `lost` may be "request" or "answer" to drop that direction."""
        if name in self.net.offline:
            return
        self.post.is_lost = lambda source, _: (source == name) == (lost == "request") and lost != ""
        try:
            self.post.deliver_from(name)
        finally:
            self.post.is_lost = lambda source, target: False

    def replay_message(self, number: int, *, spoil: bool) -> None:
        """Redeliver an earlier message, with one bit flipped if `spoil` is set."""
        if not self.post.sent:
            return
        _, to, data = self.post.sent[number % len(self.post.sent)]
        if to in self.net.offline:
            return
        if spoil:
            index = number % len(data)
            data = data[:index] + bytes([data[index] ^ 1]) + data[index + 1 :]
        (verdict, _), *_ = self.post.receive(to, [data])
        if spoil and verdict in ("received", "stored"):
            raise MarketInvariantError("a corrupted message was accepted")

    def fetch(self, name: str, relay: str) -> None:
        """Fetch the messages that a relay holds for a node."""
        if name != relay and not {name, relay} & self.net.offline:
            self.post.fetch_from_relay(name, relay)

    def toggle_connectivity(self, name: str) -> None:
        """Disconnect a node, or reconnect it."""
        if name in self.net.offline:
            self.net.offline.discard(name)
            self.net.connect(name)
            self.post.retry_now(name)
        else:
            self.net.offline.add(name)

    def crash(self, name: str, *, before_commit: bool) -> None:
        """Crash a node while it processes orders, either before the commit or before notifying anyone."""
        context = self.net[name].context

        def crash_in_transaction(tx: Transaction) -> None:
            box = MessageBox(tx, context)
            for deferred in tx.table(OrderTable).list_deferred():
                order_handlers.handle_order_thread(box, deferred.thread_id)
            if before_commit:
                raise KeyboardInterrupt

        try:
            context.write(crash_in_transaction)
        except KeyboardInterrupt:
            pass
        self.restart(name)

    def crash_on_arrival(self, number: int, *, before_commit: bool) -> None:
        """Crash a node while it processes an incoming message."""
        if not self.post.sent:
            return
        _, to, data = self.post.sent[-1 - number % min(4, len(self.post.sent))]
        context = self.net[to].context

        def crash_in_transaction(tx: Transaction) -> None:
            MessageBox(tx, context).receive([data])
            if before_commit:
                raise KeyboardInterrupt

        try:
            context.write(crash_in_transaction)
        except KeyboardInterrupt:
            pass
        self.restart(to)

    def restart(self, name: str) -> None:
        """Restart a node. It reconnects on the next tick."""
        self.net.stop(name)
        self.net.start(name)

    def back_up(self, name: str) -> None:
        """Copy a node's data directory between two transactions."""
        backup = self.path / f"backup of {name}"
        shutil.rmtree(backup, ignore_errors=True)
        shutil.copytree(self.path / name, backup)
        self.backups.add(name)

    def restore(self, name: str) -> None:
        """Replace a node's data directory with its backup.

        The node first publishes its latest stock levels, which would otherwise be lost permanently.
        """
        others = set(self.names) - {name} - self.net.offline
        if name not in self.backups or name in self.net.offline or not others:
            return
        self.post.run_maintenance(name)  # a minute has passed since it was last online
        self.net.connect(name)
        if self.net[name].context.database.read(lambda tx: tx.pending_edits.count()):
            return
        stock = {sku: self.get_stock(name)[sku] for sku in INITIAL_STOCK}
        before = self.count_sold()
        reservations = self.net[name].context.database.read(lambda tx: _read_reservations(tx, 0))
        if any(deducted < before[name, sku] for sku, _, deducted in reservations):
            return  # the deduction for a sale is still deferred, so the stock says nothing about the supply
        self.net.stop(name)
        self.net.restore(name, f"backup of {name}")
        self.net.clock.tick()
        self.net.start(name)
        self.net.connect(name)
        self.net.clock.tick()  # later statements get new timestamps
        sold = self.count_sold()
        for sku in INITIAL_STOCK:
            self.supply[name, sku] = stock[sku] + sold[name, sku]
            if sold[name, sku] < before[name, sku]:
                self.lost_sale_shops.add(name)
            # a guest order canceled only on this node is active again, although its stock was returned
            self.physical[name, sku] += max(0, sold[name, sku] - before[name, sku])
        for (seller, sku), quantity in (before - sold).items():
            if seller != name:  # Both sides have now lost the sale, whose goods stay deducted from the seller's stock.
                self.supply[seller, sku] -= quantity
                self.lost_sale_shops.add(seller)
        if any(
            shop.context.database.read(_holds_relayed_messages, self.net[name].member_id)
            for shop in self.net.members.values()
        ):
            self.uncertain_stock_shops.add(name)
        surviving_ids = {
            item for shop in self.net.members.values() for item in shop.context.database.read(_list_message_ids)
        }
        self.post.acknowledged = {item for item in self.post.acknowledged if item[0] in surviving_ids}

    def tick(self, minutes: float) -> None:
        """Advance the clock, reconnect restarted nodes and run the periodic tasks once."""
        self.net.clock.tick(minutes)
        for name in self.names:
            if name not in self.net.offline and self.net[name].phase is not PublisherPhase.READY:
                self.net.connect(name)
        self.post.run_maintenance()

    # Queries

    def get_stock(self, name: str) -> dict[str, int]:
        """Return a shop's stock by SKU, including changes that are not yet published."""
        context = self.net[name].context

        def read_stock(tx: Transaction) -> dict[str, int]:
            quantities = {}
            for sku in INITIAL_STOCK:
                value = own_records.get_own_record(tx, context, STOCK, make_stock_key(sku))
                assert value is not None
                quantities[sku] = decode_record(STOCK, make_stock_key(sku), value)["quantity_milli"] // 1_000
            return quantities

        return context.database.read(read_stock)

    def is_recovering(self, name: str) -> bool:
        """Return whether a shop is, or may be, waiting for messages that it lost."""
        context = self.net[name].context
        return context.database.read(
            lambda tx: not MessageBox(tx, context).can_auto_reply or bool(tx.table(OrderTable).list_deferred())
        )

    def is_awaiting_resend(self, name: str) -> bool:
        """Return whether other nodes have yet to resend messages that a shop lost."""
        member_id = self.net[name].member_id
        read = self.net[name].context.database.read
        requested_ms = read(lambda tx: tx.meta.get_int(RECOVER_SINCE_KEY))

        def has_pending_resend(tx: Transaction) -> bool:
            handled_ms = tx.meta.get_int(f"recovery_request/{member_id.hex()}")
            return handled_ms != requested_ms or any(
                entry.member_id == member_id for entry in tx.messages.list_unacknowledged()
            )

        return bool(requested_ms) and any(
            self.net[other].context.database.read(has_pending_resend) for other in self.names if other != name
        )

    def get_order(self, placed: PlacedOrder, name: str) -> OrderState | None:
        """Return an order as one node sees it."""
        context = self.net[name].context
        return context.database.read(lambda tx: order_handlers.reduce_thread(load_thread(tx, placed.thread_id)))

    def count_sold(self) -> Counter[tuple[str, str]]:
        """Return the quantity sold by (seller, SKU), based on the messages of all nodes."""
        quantities: Counter[tuple[str, str]] = Counter()
        for placed in self.orders:
            order = order_handlers.reduce_thread(self._merge_messages(placed))
            for line in () if order is None else order.lines:
                quantities[placed.seller, line.quoted["sku"]] += int(line.accepted - line.canceled - line.returned)
        return quantities

    def _merge_messages(self, placed: PlacedOrder) -> MessageThread:
        """Merge both sides' messages. If two share a number, prefer the one that the recipient accepted."""
        by_position: dict[tuple[bytes, int], DirectMessage] = {}
        for name in (placed.buyer, placed.seller):
            for data in self.net[name].context.database.read(lambda tx: tx.messages.list_thread(placed.thread_id)):
                message = messages.decode_direct_message(data)
                if message.member_id != self.net[name].member_id or (message.author, message.number) not in by_position:
                    by_position[message.author, message.number] = message
        by_author: dict[bytes, list[DirectMessage]] = {}
        first = None
        for (author, number), message in sorted(by_position.items()):
            if number == len(by_author.setdefault(author, [])):
                by_author[author].append(message)
            first = message if number == 0 and not any(message.read_counts) else first
        return MessageThread({author: tuple(messages) for author, messages in by_author.items()}, {}, first)

    # Invariants

    def check(self) -> None:
        """Check the invariants that must hold at all times."""
        now_ms = self.net.clock.now_us // 1_000
        for name in self.names:
            if (
                self.net[name].phase is not PublisherPhase.READY
                or self.is_recovering(name)
                or self.is_awaiting_resend(name)
            ):
                continue
            stock = self.get_stock(name)
            for sku, reserved, sold in self.net[name].context.database.read(lambda tx: _read_reservations(tx, now_ms)):
                if stock[sku] + sold != self.supply[name, sku] and name not in self.uncertain_stock_shops:
                    raise MarketInvariantError(
                        f"{name} has {stock[sku]} of '{sku}' and sold {sold} of {self.supply[name, sku]}"
                    )
                if reserved > stock[sku] and name not in self.lost_sale_shops | self.uncertain_stock_shops:
                    raise MarketInvariantError(f"{name} has reserved {reserved} of '{sku}' but has only {stock[sku]}")

    def settle(self) -> None:
        """Stop all faults, deliver all messages and check the final invariants."""
        self.net.offline.clear()
        for number in range(MAX_SETTLE_ROUNDS):
            self.connect_all()
            if number % 2 == 0:
                self.post.publish_contacts()
            self.net.clock.tick(11)
            self.post.run_maintenance()
            for name in self.names:
                self.post.retry_now(name)
                for relay in self.names:
                    self.fetch(name, relay)
            self.post.deliver_all()
            if number and self.is_idle():
                break
        self.check()
        for name in self.names:
            if self.is_recovering(name):
                raise MarketInvariantError(f"{name} has unprocessed orders")
            if waiting := self.net[name].context.database.read(lambda tx: tx.messages.list_unacknowledged()):
                raise MarketInvariantError(f"{name} has undelivered messages: {waiting[0].last_error}")
        self._check_orders_agree()
        for shop_sku, quantity in self.count_sold().items():
            if quantity > self.physical[shop_sku]:
                raise MarketInvariantError(f"{shop_sku} sold {quantity} but only ever had {self.physical[shop_sku]}")

    def is_idle(self) -> bool:
        """Return whether no node has anything left to send or process."""
        reads = [self.net[name].context.database.read for name in self.names]
        return not any(map(self.is_recovering, self.names)) and not any(read(_get_next_due_ms) for read in reads)

    def _check_orders_agree(self) -> None:
        """Check that both sides agree on each order and that no acknowledged message is lost."""
        numbers: set[tuple[str, str]] = set()
        for placed in self.orders:
            views = [self.get_order(placed, name) for name in (placed.buyer, placed.seller)]
            buyer_view, seller_view = views
            if buyer_view is None and seller_view is None:
                continue  # its only message was lost in its author's restore
            if buyer_view is None or seller_view is None or buyer_view != seller_view:
                raise MarketInvariantError(
                    f"{placed.buyer} and {placed.seller} see {placed.thread_id.hex()} differently: "
                    f"{_format_views(views)}"
                )
            self.event_counts[f"ended {buyer_view.status}"] += 1
            if buyer_view.status is OrderStatus.REQUESTED:
                raise MarketInvariantError(f"{placed.seller} never answered {placed.thread_id.hex()}")
            if buyer_view.number:
                if (placed.seller, buyer_view.number) in numbers:
                    raise MarketInvariantError(f"{placed.seller} assigned order number {buyer_view.number} twice")
                numbers.add((placed.seller, buyer_view.number))
        members = {shop.member_id: shop for shop in self.net.members.values()}
        for message_id, member_id in self.post.acknowledged:
            if members[member_id].context.database.read(_get_message, message_id) is None:
                raise MarketInvariantError(f"acknowledged message {message_id.hex()} was lost")


def _holds_relayed_messages(tx: Transaction, sender: bytes) -> bool:
    return tx.relay.get_size_bytes(sender=sender) > 0


def _get_next_due_ms(tx: Transaction) -> int | None:
    return tx.messages.get_next_due_ms()


def _get_message(tx: Transaction, message_id: bytes) -> object:
    return tx.messages.get(message_id)


def _list_message_ids(tx: Transaction) -> list[bytes]:
    return [row[0] for row in tx.connection.execute("SELECT message_id FROM messages")]


def _read_reservations(tx: Transaction, now_ms: int) -> list[tuple[str, int, int]]:
    """Return (SKU, reserved quantity, sold quantity) for each SKU."""
    rows = {
        sku: (sku, reserved // 1_000, sold // 1_000)
        for sku, reserved, sold in tx.connection.execute(
            "SELECT sku, sum(quantity_milli * (expires_at_ms > ?)), sum(quantity_milli * (expires_at_ms = 0)) FROM "
            "stock_reservations"
            " GROUP BY sku",
            (now_ms,),
        )
    }
    return [rows.get(sku, (sku, 0, 0)) for sku in INITIAL_STOCK]


def _format_views(views: list[OrderState | None]) -> str:
    return " / ".join(
        "nothing" if view is None else f"{view.status} with {[str(entry.kind) for entry in view.history]}"
        for view in views
    )
