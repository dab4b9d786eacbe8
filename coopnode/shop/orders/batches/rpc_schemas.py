"""Requests and results of the RPC operations on all sales that match an `OrderQuery`."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.shop.orders.rpc_schemas import OrderQuery
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.schemas import ManualMethod


class OrderDay(Struct):
    """The open sales for one shipping method on one day. `date` is empty if they have no fixed day."""

    date: str
    method: str
    order_count: int


class OrderDayList(Struct):
    """The work ahead, earliest first."""

    days: list[OrderDay]


class ListOrderDays(RpcRequest[OrderDayList], tag="order.days"):
    """Count your open orders by day and shipping method."""

    permission = Permission.ORDERS_READ


class PickListOrder(Struct):
    """The quantity of a product that one order still needs."""

    id: str
    number: str
    buyer: str
    quantity: Quantity
    delivery_date: str
    is_awaiting_payment: bool
    note: str
    backordered: Quantity = 0
    """The part of the quantity that is not there yet."""


class PickListItem(Struct):
    """The quantity of a product to pick for all orders."""

    sku: str
    title: str
    quantity: Quantity
    orders: list[PickListOrder]
    unit_label: str
    """What the quantities count, such as "kg" or "dozen"; empty for pieces."""


class PickList(Struct):
    """The unfulfilled quantities of accepted orders."""

    order_count: int
    items: list[PickListItem]
    dates: list[str]
    """The delivery and pickup days of all open orders, regardless of the filter."""
    waiting: list[str]
    """The IDs of the matching orders that are not accepted yet."""
    missed: list[str]
    """The IDs of the orders that a list for a coming day leaves out, because their own has passed unshipped."""


class GetPickList(RpcRequest[PickList], OrderQuery, tag="order.pick_list"):
    """Return the pick list: the products still to be shipped for the matching accepted orders."""

    permission = Permission.ORDERS_READ
    include_waiting: bool = False
    """Also count the orders that are not accepted yet."""


class DeliveryStop(Struct, kw_only=True):
    """What a driver, a carrier or the pickup counter needs to know about one order."""

    id: str
    number: str
    display_status: str
    date: str
    method: str
    name: str
    address: PostalAddress | None
    phone: str
    email: str
    goods: list[str]
    note: str
    to_collect: PriceSchema | None
    """What the customer still owes, unless it is settled separately, such as by invoice."""
    to_refund: PriceSchema | None = None
    """What they get back, likewise."""
    reported: PriceSchema | None = None
    """What they say they have sent, and is therefore left out of `to_collect`."""
    is_total_final: bool = True
    """False while a final weight or the answer to a proposed change is missing."""
    is_awaiting_payment: bool = False
    """Whether the goods stay in the shop until they are paid."""
    is_refunded_elsewhere: bool = False
    """Whether a refund goes through the card provider or a joint payment."""


class DeliveryList(Struct):
    """The orders that are still to be handed over, by day, method, postal code, street and name."""

    stops: list[DeliveryStop]
    to_collect: list[PriceSchema]
    """The total in each currency."""
    to_refund: list[PriceSchema]
    csv: str
    waiting: list[str]
    """The IDs of the matching orders that are not accepted yet."""
    missed: list[str]
    """The IDs of the orders that a list for a coming day leaves out, because their own has passed unshipped."""


class GetDeliveryList(RpcRequest[DeliveryList], OrderQuery, tag="order.delivery_list"):
    """Return the driver's list for the matching accepted or shipped orders."""

    permission = Permission.ORDERS_READ


class BulkStep(StrEnum):
    """What a bulk action does to each order."""

    NEXT = "next"
    """Accept, ship, deliver or complete, whichever is due. It never records money."""
    ACCEPT = "accept"
    SHIP = "ship"
    """Orders that are picked up become ready instead."""
    READY = "ready"
    DELIVER = "deliver"
    DELIVER_PAID = "deliver-paid"
    """Record the balance as paid, by default in cash, and hand the goods over."""
    CONFIRM_PAYMENT = "confirm-payment"
    COMPLETE = "complete"
    INVOICE = "invoice"
    REMIND = "remind"
    COMMENT = "comment"
    MOVE = "move"
    CANCEL = "cancel"
    """Orders that are not accepted yet are rejected instead."""
    NOT_COLLECTED = "not-collected"
    """End unpaid pickups whose goods are still in the shop."""
    RECEIVE_RETURN = "receive-return"
    CREDIT = "credit"
    REFUND = "refund"


STEPS_TO_CONFIRM = frozenset(BulkStep) - {BulkStep.ACCEPT, BulkStep.SHIP, BulkStep.READY, BulkStep.DELIVER}
"""The steps before which the admin shows the orders again."""
STEPS_WITH_MONEY = frozenset({BulkStep.DELIVER_PAID, BulkStep.CONFIRM_PAYMENT, BulkStep.REFUND})
STEPS_WITH_TEXT = frozenset({BulkStep.COMMENT, BulkStep.MOVE, BulkStep.CANCEL, BulkStep.REMIND})
STEPS_WITH_RESTOCK = frozenset({BulkStep.CANCEL, BulkStep.NOT_COLLECTED})
_STEP_PERMISSIONS = {
    BulkStep.NEXT: [Permission.ORDERS_WRITE, Permission.SHIPMENTS_WRITE],
    BulkStep.SHIP: [Permission.SHIPMENTS_WRITE],
    BulkStep.READY: [Permission.SHIPMENTS_WRITE],
    BulkStep.DELIVER: [Permission.SHIPMENTS_WRITE],
    BulkStep.DELIVER_PAID: [Permission.SHIPMENTS_WRITE, Permission.PAYMENTS_CONFIRM],
    BulkStep.RECEIVE_RETURN: [Permission.SHIPMENTS_WRITE],
    BulkStep.CONFIRM_PAYMENT: [Permission.PAYMENTS_CONFIRM],
    BulkStep.REMIND: [Permission.PAYMENTS_WRITE],
    BulkStep.REFUND: [Permission.PAYMENTS_WRITE],
    BulkStep.INVOICE: [Permission.INVOICES_WRITE],
    BulkStep.CREDIT: [Permission.INVOICES_WRITE],
}
MAX_BULK_ORDERS = 200
"""Checkouts wait while a bulk action runs."""


class BulkOrder(Struct):
    """An order in the result of a bulk action."""

    id: str
    number: str
    buyer: str
    phone: str = ""
    reason: Message | None = None
    """Why it was skipped, or why its buyer was not told."""


class BulkResult(Struct):
    """What a bulk action has done."""

    updated: list[BulkOrder]
    skipped: list[BulkOrder]
    untold: list[BulkOrder]
    """The updated orders whose buyers must know of the change, but get no email."""
    warning: Message | None = None


class UpdateOrders(RpcRequest[BulkResult], OrderQuery, tag="order.bulk", kw_only=True):
    """Take a step on each matching sale that allows it, and list the others with the reason."""

    permission = Permission.ORDERS_WRITE
    action: BulkStep
    text: str = ""
    """The message or reason, for `STEPS_WITH_TEXT`."""
    new_date: str = ""
    """The day to move to, as YYYY-MM-DD."""
    restock: bool = True
    """Whether canceled goods go back on sale."""
    close_old_day: bool | None = None
    """After a move, take no more orders for the days and methods that the moved orders had."""
    paid_by: ManualMethod = ""
    """How the payments were made, if not as each order says."""
    expected_minor: int | None = None
    """The payment that the user saw as due. An order with another balance is skipped."""

    @property
    def closes_old_day(self) -> bool:
        """By default, moving a whole day closes it, and moving some of its orders does not."""
        if self.action != BulkStep.MOVE:
            return False
        return self.is_whole_day if self.close_old_day is None else self.close_old_day

    def list_permissions(self) -> list[Permission]:
        """Return what the same step needs on a single order, and what closing a day needs."""
        if self.action == BulkStep.NOT_COLLECTED and not self.restock:
            return [self.permission, Permission.PAYMENTS_WRITE]  # No stock count could show a hidden cash sale.
        permissions = _STEP_PERMISSIONS.get(self.action, [self.permission])
        return [*permissions, Permission.SETTINGS_WRITE] if self.closes_old_day else permissions


class ReportShortage(RpcRequest[BulkResult], OrderQuery, tag="order.shortage", kw_only=True):
    """Give what there is of the product `sku` to the earliest matching orders, cancel the rest and tell the buyers."""

    permission = Permission.ORDERS_WRITE
    available: Quantity
    """How much there is for these orders."""
    text: str = ""
    keep_selling: bool = False
    """Leave the stock as it is, instead of marking the product as sold out."""
    substitute: str = ""
    """The SKU to offer in the missing quantity. What is not substituted is canceled."""

    def list_permissions(self) -> list[Permission]:
        """It also changes the stock."""
        return [self.permission, Permission.STOCK_WRITE]
