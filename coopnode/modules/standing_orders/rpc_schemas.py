"""Requests and results of the operations on standing orders. Dates are YYYY-MM-DD, and `id` may be a prefix."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.holidays import ShopHoliday
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.shop.orders.schemas import PostalAddress

INTERVALS_WEEKS = (1, 2, 3, 4, 6, 8, 12)


class StandingItemView(Struct):
    """A product in a standing order."""

    sku: str
    title: str
    quantity: Quantity
    is_available: bool
    unit_label: str = ""


class StandingPartView(Struct, kw_only=True):
    """What a standing order buys from one seller."""

    member: str
    member_name: str
    items: list[StandingItemView]
    is_route: bool
    """Whether this is the consolidated delivery of the other parts."""
    shipping_method: str
    note: str
    is_already_ordered: bool
    """Whether the next date is skipped, because an earlier order was moved to its delivery day."""
    holiday: ShopHoliday | None
    """Set if the seller is closed on the next date or on its delivery day."""
    late_order_ms: int | None
    """When it is then ordered instead; None if it is skipped."""
    postponed_until_ms: int | None
    """When the last date's order leaves, if it still waits for the seller to reopen or restock."""
    is_awaiting_stock: bool
    """Whether it waits for the latter, in which case that is only the time of the next check."""
    delivery_date: str
    """The day that the next order will ask for; empty if the method has no fixed days."""
    is_day_available: bool
    weekdays: tuple[int, ...]
    """Those that the seller offers; 1 is Monday."""
    weekday: int
    """0 if there is none."""
    agreed_total: PriceSchema | None
    current_total: PriceSchema | None
    """Including what is out of stock. None if the part cannot be ordered for another reason."""
    is_reduced: bool
    """Whether it would be ordered without what is out of stock."""
    needs_consent: bool
    is_awaiting_approval: bool
    """Whether the last order from this seller is not placed, because the buyer has yet to approve a change."""

    @property
    def is_complete(self) -> bool:
        """Whether all of it can be ordered."""
        return self.current_total is not None and all(item.is_available for item in self.items)


class StandingOrderView(Struct, kw_only=True):
    """A standing order at today's prices."""

    id: str
    interval_weeks: int
    next_date: str
    order_at_ms: int
    time_zone: str
    is_paused: bool
    problem: Message | None
    """Why the node has paused it."""
    user_email: str
    """For a company: in whose name it orders."""
    shipping_address: PostalAddress | None
    parts: list[StandingPartView]
    history: list[tuple[str, str]]
    """(date, one of ordered, partly_ordered, postponed, skipped and missed), newest first."""
    prices: str
    """Identifies the current totals; see `ChangeStandingOrder`."""

    @property
    def needs_consent(self) -> bool:
        """Whether a total has risen above what the buyer agreed to."""
        return any(part.needs_consent for part in self.parts)


class StandingOrderList(Struct):
    """Standing orders by their next date."""

    standing_orders: list[StandingOrderView]


class SubscriberView(Struct, kw_only=True):
    """A buyer's standing order with this shop."""

    name: str
    email: str
    phone: str
    interval_weeks: int
    next_date: str
    part: StandingPartView

    @property
    def needs_attention(self) -> bool:
        """Whether an order is held up, or the next one would be."""
        part = self.part
        return part.is_awaiting_stock or part.is_awaiting_approval or part.needs_consent or not part.is_complete


class SubscriberList(Struct):
    """The subscribers who need attention, and then the others by their next date."""

    subscribers: list[SubscriberView]


class ListSubscribers(RpcRequest[SubscriberList], tag="subscriber.list"):
    """List the standing orders that buyers on your site have with your shop."""

    permission = Permission.ORDERS_READ


class ListStandingOrders(RpcRequest[StandingOrderList], tag="standing_order.list"):
    """List your standing orders at today's prices."""

    permission = Permission.PURCHASING_READ


class CreateStandingOrder(RpcRequest[StandingOrderView], tag="standing_order.create"):
    """Repeat the purchase ORDER, with the others of its checkout."""

    permission = Permission.PURCHASING_WRITE
    # A second call returns the same standing order.
    order: str
    """An order number or ID prefix."""
    interval_weeks: Annotated[int, Option("Weeks between orders.", "--weeks", show_default=True)] = 1
    next_date: Annotated[str, Option("Date of the next order, as YYYY-MM-DD.", "--next")] = ""
    """Empty for one interval from today."""
    prices: str = ""
    """The `prices` that the user saw. If they still hold, they are agreed instead of the purchase's totals."""


class ChangeStandingOrder(RpcRequest[StandingOrderList], tag="standing_order.change"):
    """Pause, resume or end a standing order, skip its next date, or agree to its current prices."""

    permission = Permission.PURCHASING_WRITE
    id: str
    action: str
    """One of pause, resume, skip, end and accept_prices."""
    seen: str = ""
    """For skip, the `next_date` that the user saw; for accept_prices, the `prices`. Nothing happens if it differs."""


class EditStandingOrder(RpcRequest[StandingOrderView], tag="standing_order.edit"):
    """Change a standing order from its next date on. A higher total needs consent afterward."""

    permission = Permission.PURCHASING_WRITE
    id: str
    interval_weeks: int | None = None
    next_date: str = ""
    quantities: list[tuple[str, str, Quantity]] = field(default_factory=list)
    """(seller's ID in hex, SKU, quantity). 0 removes a product; a new SKU adds one."""
    weekdays: dict[str, int] = field(default_factory=dict)
    """The delivery or pickup weekday by seller's ID in hex; 1 is Monday."""
    shipping_address: PostalAddress | None = None
    notes: dict[str, str] = field(default_factory=dict)
    """The note that goes with each order, by seller's ID in hex; "" for none."""
