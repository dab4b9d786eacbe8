"""Requests and results of the RPC operations on orders, saved replies and the outbox.

In requests, `order` is an order number or an ID prefix, and `side` is "seller" or "buyer". Where `side` may be empty,
it defaults to the side that this member is on. Amounts are None until there is a quote, which sets the currency.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal, TypeVar, get_args

from msgspec import Meta, Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.decimals import ExactNumber, Quantity
from coopnode.shop.invoices.bank_accounts import NationalFields
from coopnode.shop.legal.rpc_schemas import WithdrawalView
from coopnode.shop.legal.schemas import LegalTextVersion
from coopnode.shop.orders import schemas
from coopnode.shop.orders.schemas import TaxSchema
from coopnode.shop.payments.rpc_schemas import StripeOrderStatus
from coopnode.shop.payments.schemas import MANUAL_METHODS, JointPaymentSchema, ManualMethod, OrderPaymentSchema
from coopnode.shop.shipping.schemas import ShippingOptionSchema

REFERENCE_LENGTH = 8


class CustomerDetails(Struct, omit_defaults=True, forbid_unknown_fields=True):
    """The customer's personal data, which only the seller receives and which can be erased."""

    name: str = ""
    email: str = ""
    phone: str = ""
    vat_id: str = ""
    peppol: str = ""
    billing_address: schemas.PostalAddress | None = None
    shipping_address: schemas.PostalAddress | None = None


class OrderSummary(Struct, kw_only=True):
    """An order in a list. `member` is the other party."""

    id: str
    side: str
    status: str
    display_status: str
    number: str
    title: str
    member: str
    member_name: str
    total: PriceSchema | None
    payment_status: str
    customer_name: str
    for_guest: bool
    next_action: str
    """The event that this side is expected to send next, or empty."""
    unread_events: list[str]
    created_at_ms: int
    updated_at_ms: int
    delivery_date: str = ""
    """Only for sales, like `shipping_method`."""
    shipping_method: str = ""


class OrderList(Struct):
    """One page of orders."""

    total: int
    needs_action: dict[str, int]
    """The number of orders that need action on each side, regardless of the filter."""
    offset: int
    orders: list[OrderSummary]


class OrderLineView(schemas.OrderLineSchema, frozen=True, kw_only=True):
    """An order line with its pricing details and the quantities that can still be shipped, invoiced or returned."""

    discounts: list[str]
    tier_quantity: int | None
    tax_bp: ExactNumber | None
    tax_included: bool
    ordered: Quantity
    supplied: Quantity
    """Accepted and not canceled."""
    max_quantity: Quantity
    """The most that the seller can supply without the buyer's consent."""
    invoiced: Quantity
    uninvoiced: Quantity
    """Negative if invoiced items were canceled or returned."""
    unfulfilled: Quantity
    in_transit: Quantity
    returnable: Quantity
    """Fulfilled, and neither returned nor requested for return."""
    unreturned: Quantity


class TaxRateTotal(Struct):
    """The net amount and the tax for one rate."""

    category: str
    """UNCL 5305; empty if the tax is unknown."""
    tax_bp: ExactNumber
    net: PriceSchema
    tax: PriceSchema


class RoutePickup(Struct):
    """An order with another member whose goods the operator of a pickup route collects."""

    member: str
    member_name: str
    number: str
    address: str
    status: str
    """One of preparing, ready, collected, received and canceled."""
    goods: list[tuple[str, Quantity]]
    """(title, quantity)"""
    weight_g: int
    """As estimated at checkout."""
    date: str
    """The pickup day as YYYY-MM-DD, if the seller has pickup days."""


class OrderCommission(Struct):
    """What the seller owes the storefront that referred the buyer."""

    member: str
    member_name: str
    storefront: str
    amount: PriceSchema


class OrderCoopFee(PriceSchema, frozen=True, kw_only=True):
    """The co-op's fee on an order."""

    fee_bp: int
    payer_name: str
    """Empty if the seller pays. For a group buy share, the supplier does."""


class PaymentAccount(NationalFields, frozen=True, omit_defaults=True):
    """The bank account that an invoice is paid into."""

    name: str
    iban: str
    bic: str = ""
    reference: str = ""


class InvoiceSummary(Struct):
    """An invoice or a credit note."""

    number: str
    issued_ms: int
    due_ms: int | None
    total: PriceSchema
    account: PaymentAccount | None


class DocumentRef(Struct, omit_defaults=True):
    """Identifies one of an order's documents. `number` is empty for the order and its confirmation."""

    kind: str
    number: str
    is_receipt: bool = False


class OrderEventView(schemas.OrderEventSchema, frozen=True, kw_only=True):
    """An event in an order's history, with localized descriptions."""

    message_id: str
    description: str
    rejection_detail: str
    """The protocol's explanation of why the event was ignored, in English."""
    rejection_description: str


class PendingMessageView(schemas.PendingMessageSchema, frozen=True, kw_only=True):
    """A direct message that its recipient has not acknowledged."""

    message_id: str
    member: str
    member_name: str
    description: Message
    relay_count: int
    """The number of other members that hold an encrypted copy."""
    error_message: str
    is_cut_off: bool
    """Whether this node has no connection to any member, so that the recipient may well be online."""
    has_left: bool
    """Whether the recipient has left the co-op, so that their node may never return."""


class BuyerEmailStatus(Struct):
    """Whether a guest hears by email of changes to their order."""

    code: str
    """One of sent, queued, waiting, failed, stopped, no_address, no_server and unknown."""
    is_told: bool
    description: Message


class OrderView(Struct, kw_only=True):
    """An order in full, as its buyer or seller sees it. `member` is the other party."""

    id: str
    side: str
    status: str
    display_status: str
    number: str
    purchase_order_number: str
    member: str
    member_name: str
    for_guest: bool
    next_action: str
    """The event that this side is expected to send next, or empty."""
    allowed_actions: list[str]
    currency: str
    needs_address: bool = False
    """Whether the buyer has to enter an address to have the quoted goods shipped."""
    is_rfq: bool
    """Whether the buyer has asked a person for prices."""
    requested_items: list[schemas.RequestedItemSchema]
    wanted_items: list[tuple[str, Quantity]]
    """The (SKU, quantity) with which to buy the order again."""
    lines: list[OrderLineView]
    discounts: list[schemas.OrderDiscountSchema]
    pending_amendment: schemas.AmendmentSchema | None
    warnings: list[Message]
    """What this member should check, such as a minimum that a sale has fallen below."""
    needs_credit_note: bool
    """Whether an invoice charges for something that has since been canceled, returned, repriced or discounted."""
    is_awaiting_payment: bool
    """Whether it was to be paid in advance and is not."""
    needs_invoice: bool
    shipping_method: ShippingOptionSchema | None
    delivery_date: str
    """The agreed delivery or pickup day as YYYY-MM-DD in the seller's time zone, or empty."""
    delivery_hours: str
    requested_date: str = ""
    """The day that the buyer chose, until the order is placed."""
    note: str = ""
    """What the buyer wrote when ordering."""
    needs_weights: bool = False
    """Whether unshipped goods still wait for their final weight."""
    collector: str | None
    """The member that picks up the goods for the buyer."""
    collector_name: str | None
    is_combined_delivery: bool = False
    pickups: list[RoutePickup]
    commission: OrderCommission | None
    quote: schemas.QuoteSchema | None
    tax_exemption: str
    """The UNCL 5305 category if the order is wholly or partly tax-free."""
    vat_id: str
    total: PriceSchema | None
    expected_total: PriceSchema | None = None
    """What a guest agreed to at checkout, until the seller answers. The seller sees it if they can honor it."""
    net: PriceSchema | None
    tax_rates: list[TaxRateTotal]
    taxes: tuple[TaxSchema, ...]
    coop_fee: OrderCoopFee | None
    """Shown only to the seller."""
    reported_paid: PriceSchema | None
    """Payments reported by the buyer."""
    paid: PriceSchema | None
    """Payments confirmed by the seller."""
    refunded: PriceSchema | None
    balance_due: PriceSchema | None
    """Negative if a refund is due."""
    payment: OrderPaymentSchema
    joint_payment: JointPaymentSchema | None = None
    """That of the order's checkout, on the node that collects it."""
    stripe: StripeOrderStatus | None
    """Shown only to the seller."""
    on_statement: bool
    """Whether the order is settled through the co-op's monthly billing statement."""
    is_expired: bool = False
    """Whether the order ended because it was not paid, accepted or picked up in time."""
    expires_at_ms: int | None = None
    """When that will happen. Only the seller knows."""
    statement_month: int
    """Month (YYYYMM) of the billing statement that includes the order, or 0 if there is none yet."""
    shipments: list[schemas.ShipmentSchema]
    invoices: list[InvoiceSummary]
    credit_notes: list[InvoiceSummary]
    documents: list[DocumentRef]
    legal_texts: list[LegalTextVersion]
    """The versions of the seller's legal texts that apply to this order."""
    withdrawals: list[WithdrawalView]
    dispute: str
    customer: CustomerDetails
    email_status: BuyerEmailStatus | None = None
    """Shown only to the seller."""
    history: list[OrderEventView]
    version: int
    """Increases with each change; see `SubmitOrderAction.expected_version`."""
    pending_messages: list[PendingMessageView]

    @property
    def reference(self) -> str:
        """The start of the ID. Unlike the number, it exists from the beginning and differs between shops."""
        return self.id[:REFERENCE_LENGTH].upper()

    @property
    def is_cancellation_delayed(self) -> bool:
        """Whether an accepted order is canceled here, while the other side cannot be reached and may still ship."""
        is_waiting = any(message.is_cut_off or message.attempts for message in self.pending_messages)
        return self.status == "canceled" and bool(self.number) and is_waiting


class OrderQuery(Struct, kw_only=True):
    """Which orders a list, a printout, an export or a bulk action is about. All given criteria must match."""

    side: str = "seller"
    needs_action: bool = False
    status: str = "all"
    """One of all, placed, open, closed and quotes, a single status such as accepted, or a value of `payment`."""
    payment: str = ""
    """One of unpaid, partly_paid, overdue, paid and refund_due."""
    query: str = ""
    """Matches the number or reference, the customer, the member, and a product's name, SKU or barcode."""
    customer: str = ""
    """The `id` of one of `ListCustomers`."""
    created_since_ms: int | None = None
    created_before_ms: int | None = None
    orders: tuple[str, ...] = ()
    """Order numbers or ID prefixes."""
    date: str = ""
    """The delivery or pickup day as YYYY-MM-DD. This and the following criteria apply only to sales."""
    method: str = ""
    """The name of a shipping method, or "pick-up"."""
    place: str = ""
    """A city, or the start of a postal code."""
    sku: str = ""

    @property
    def is_whole_day(self) -> bool:
        """Whether it selects all open sales of one day, perhaps for one method."""
        day = OrderQuery(date=self.date, method=self.method, status=self.status)
        return bool(self.date) and self.status in ("all", "placed", "open") and self.to_request(OrderQuery) == day

    def to_request(self, request_type: type[_QueryT], **fields: object) -> _QueryT:
        """Return another request about the same orders."""
        return request_type(**{name: getattr(self, name) for name in OrderQuery.__struct_fields__} | fields)


_QueryT = TypeVar("_QueryT", bound=OrderQuery)


class ListOrders(RpcRequest[OrderList], OrderQuery, tag="order.list", kw_only=True):
    """List sales or purchases, starting with those that need action."""

    permission = Permission.ORDERS_READ
    limit: int = 100
    offset: int = 0
    sort: str = "priority"
    """One of priority (needing action, then recently updated), date and total. -date and -total are descending."""
    max_total: int | None = None
    """Stop counting the matches at this number."""
    with_requests: bool = False
    """Whether to add, whatever their status, open requests for quotation and purchases that are not yet placed."""


class CustomerSummary(Struct):
    """A customer's orders in one currency.

    Guests are told apart by email address, or else phone number, or else name.
    """

    id: str
    name: str
    is_member: bool
    order_count: int
    total: PriceSchema
    last_order_ms: int


class CustomerPage(Struct):
    """One page of customers, starting with the one who ordered last."""

    total: int
    customers: list[CustomerSummary]


class ListCustomers(RpcRequest[CustomerPage], tag="order.customers"):
    """List everyone who has ordered from you."""

    permission = Permission.ORDERS_READ
    http = "GET /customers"

    q: Annotated[str, Option("Search by name, address, email or phone.", "--search")] = ""
    limit: Annotated[int, Meta(ge=1, le=1_000), Option("Maximum number of customers.")] = 50
    offset: Annotated[int, Meta(ge=0, le=10**9), Option("Number of customers to skip.")] = 0


class SeparateLine(Struct, frozen=True):
    """A part of an order's item that was priced by itself, such as a dented can or a second piece of cheese."""

    sku: str
    quantity: Quantity
    price_minor: int
    """The unit price."""


class CreateOrder(RpcRequest[OrderView], tag="order.create"):
    """Enter and accept an order that a customer gives you by phone or at the counter."""

    permission = Permission.ORDERS_WRITE

    items: Annotated[list[schemas.OrderItemInput], Meta(max_length=1_000)]
    customer: CustomerDetails = field(default_factory=CustomerDetails)
    shipping_method: str = ""
    """The name of one of your methods; empty for pickup."""
    payment_method: str = ""
    """A name or kind; empty for payment in person at pickup, and otherwise for your first method."""
    delivery_date: str = ""
    """YYYY-MM-DD, if the method has fixed days; empty for the earliest."""
    discount_code: str = ""
    is_paid: bool = False
    is_handed_over: bool = False
    idempotency_key: str = ""
    """A request that repeats an earlier one's key returns that order."""
    certificate: str = ""
    """The number of a certificate that frees the customer from the tax of the state or country of this sale."""
    exempt_tax: str = ""
    """The one tax that it covers, if there are several."""
    note: str = ""
    """The customer's wishes, for the packer and the driver."""
    correct_stock: bool = False
    """The goods are there, so a stock quantity that is too low is raised first."""
    paid_by: ManualMethod = ""
    """How the customer has paid, for the books. Requires `is_paid`. Empty for the order's payment method."""
    account: str = ""
    """The name or ID of a company whose prices, credit and details apply. `customer` overrides all but its email."""
    discount: str = ""
    """For this order only: a percentage such as 10%, or an amount, which is before tax in the US and Canada."""
    purchase_order_number: str = ""
    """The customer's order or job number, for the invoice."""
    is_backorder: bool = False
    """What the stock lacks is owed, and the next goods receipt covers it first."""
    addition_to: str = ""
    """An order whose change you have just withdrawn. The goods that it added cost at most what it proposed.

    This replaces `idempotency_key`: each change can be ordered once.
    """
    prices: dict[str, int] = field(default_factory=dict)
    """By SKU, the unit price in minor units that was charged, where that may not be the listed one."""
    separate_lines: tuple[SeparateLine, ...] = ()
    """Only for SKUs in `prices`. Their quantities are included in `items`."""
    is_taxable: bool = False
    """The account's tax exemptions do not cover these goods, such as a farmer's dog food."""
    occurred_at_ms: Annotated[int, Meta(ge=0, le=2**53)] | None = None
    """When the goods were handed over, if not now. Only the stock uses it: any later count already includes them."""

    def list_permissions(self) -> list[Permission]:
        """Other prices, the payment, the handover and exceeding the stock need their own permissions."""
        further = {
            Permission.CUSTOMER_PRICES_WRITE: bool(self.discount or self.prices),
            Permission.PAYMENTS_CONFIRM: self.is_paid,
            Permission.SHIPMENTS_WRITE: self.is_handed_over,
            Permission.STOCK_WRITE: self.correct_stock or self.is_backorder,
        }
        return [self.permission, *(permission for permission, is_needed in further.items() if is_needed)]


class PreviewOrder(RpcRequest[PriceSchema], tag="order.preview"):
    """Return what a phone or counter order would cost, without entering it."""

    permission = Permission.ORDERS_WRITE

    draft: CreateOrder


class HonorPrice(RpcRequest[OrderView], tag="order.honor"):
    """Sell at the TOTAL that a guest agreed to before your prices rose."""

    permission = Permission.CUSTOMER_PRICES_WRITE

    order: str
    total: str


class CloseOrder(RpcRequest[OrderView], tag="order.close"):
    """Give up on an unpaid sale.

    If the buyer has the goods, their debt is written off: the sale, its fee and your claim stay. Otherwise the order
    ends, and no fee or commission is due.
    """

    permission = Permission.ORDERS_WRITE

    order: str
    not_collected: Annotated[bool, Option("You still have the goods; put them back into stock.")] = False
    only_before_handover: bool = False
    """Refuse if anything was sent or handed over."""
    no_restock: Annotated[bool, Option("Do not put the goods back on sale, as with yesterday's bread.")] = False

    def list_permissions(self) -> list[Permission]:
        """Giving up on money is for those who handle payments. A driver could otherwise hide the cash they took."""
        keeps_goods = self.not_collected and self.only_before_handover and not self.no_restock
        return [self.permission] if keeps_goods else [self.permission, Permission.PAYMENTS_WRITE]


class WriteOffOrder(RpcRequest[OrderView], tag="order.write_off"):
    """Book what a buyer owes for delivered goods as a bad debt. The sale, its fee and your claim stay."""

    permission = Permission.PAYMENTS_WRITE

    order: str
    date: Annotated[str, Option("Day of the write-off, such as 2026-12-31. Default: today.")] = ""
    undo: Annotated[bool, Option("Make it a receivable again. Canceled items stay canceled.")] = False


RemovableDetail = Literal["email", "phone", "billing_address"]
REMOVABLE_DETAILS: tuple[RemovableDetail, ...] = get_args(RemovableDetail)


class EmptiesReturn(Struct):
    """One sale's part of an `EmptiesReceipt`."""

    order: str
    number: str
    quantity: int
    credited_minor: int
    refund_minor: int
    needs_credit_note: bool


class EmptiesReceipt(Struct):
    """The sales against which empties were taken back, and what the customer gets for them."""

    returns: list[EmptiesReturn]
    credited: PriceSchema
    """Lowers the customer's debt, or goes back through their account or the collecting shop."""
    refund: PriceSchema
    """To pay out."""
    refund_by: ManualMethod
    """How the refund was recorded; empty if it is still due."""
    is_repeated: bool = False


class ReceiveEmpties(RpcRequest[EmptiesReceipt], tag="order.receive_empties"):
    """Take back empty containers against a customer's latest sales, or else pay out a walk-in.

    A negative quantity corrects a walk-in's payout.
    """

    permission = Permission.SHIPMENTS_WRITE

    sku: str
    quantity: int
    account: Annotated[str, Option("Name or ID of a trade account.")] = ""
    customer: Annotated[str, Option("Email, phone or full name of any other customer.")] = ""
    refund_by: Annotated[
        ManualMethod, Option("Record the payout. Otherwise, a customer's refund stays due.", choices=MANUAL_METHODS)
    ] = ""
    idempotency_key: Annotated[str, Option("Repeating a key within a week records nothing again.")] = ""

    def list_permissions(self) -> list[Permission]:
        """Whoever takes payments may pay out: unlike a refund, the amount follows from the product's deposit."""
        return [self.permission, Permission.PAYMENTS_CONFIRM] if self.refund_by else [self.permission]


class CorrectCustomer(RpcRequest[OrderView], tag="order.correct"):
    """Correct a sale's name, email, phone or addresses. Empty fields stay as they are, and so do issued invoices."""

    permission = Permission.ORDERS_WRITE

    order: str
    customer: CustomerDetails

    remove: tuple[RemovableDetail, ...] = ()


class SalesTotal(Struct):
    """The number of orders and their total, including tax and shipping, in one currency."""

    order_count: int
    total: PriceSchema


class SalesSummary(Struct):
    """Open orders and recent sales. Rejected and canceled orders do not count, and refunds are not deducted."""

    open_count: int
    periods: list[list[SalesTotal]]
    """For each requested period, the sales in each currency that has any."""


class GetSalesSummary(RpcRequest[SalesSummary], tag="order.summary"):
    """Sum the sales of several periods that end now."""

    permission = Permission.ORDERS_READ
    since_ms: list[int]
    """The start of each period, latest first."""


class GetOrder(RpcRequest[OrderView], tag="order.show"):
    """Show an order with its lines, shipments and history."""

    permission = Permission.ORDERS_READ
    order: str
    side: str = ""


class OrderPriceLimit(Struct):
    """The maximum total and shipping method that a buyer accepts in advance, so that ordering is automatic."""

    max_total_minor: int
    currency: str
    shipping_method: str = ""
    """Empty for the cheapest."""


class BuyItems(RpcRequest[OrderView], tag="order.buy"):
    """Request a quote from a member. With a price limit, the order is placed if the quote is within it."""

    permission = Permission.PURCHASING_WRITE
    member: str
    """A name or an ID prefix."""
    items: list[tuple[str, Quantity]]
    """(SKU, quantity)"""
    data: dict[str, Any] = field(default_factory=dict)
    """Optional fields of the `request_quote` event, such as the destination country; see protocol/spec/orders.md."""
    customer: CustomerDetails | None = None
    price_limit: OrderPriceLimit | None = None
    payment_method: str = ""
    """Name or kind of one of the seller's payment methods; empty for their first."""
    note: str = ""


_SELLER_PERMISSIONS: dict[str, Permission] = {
    "quote": Permission.CUSTOMER_PRICES_WRITE,
    "shipment": Permission.SHIPMENTS_WRITE,
    "receive_return": Permission.SHIPMENTS_WRITE,
    "invoice": Permission.INVOICES_WRITE,
    "credit_note": Permission.INVOICES_WRITE,
    "refund": Permission.PAYMENTS_WRITE,
    "confirm_payment": Permission.PAYMENTS_CONFIRM,
    "payment_reminder": Permission.PAYMENTS_WRITE,
    "payment_link": Permission.BANK_DETAILS_WRITE,
}


class SubmitOrderAction(RpcRequest[OrderView], tag="order.submit_action"):
    """Send an order event, such as `accept` or `shipment`."""

    permission = Permission.ORDERS_WRITE
    order: str
    action: str
    data: dict[str, Any] = field(default_factory=dict)
    """The event's fields; see protocol/spec/orders.md. Numbers, dates and amounts have defaults."""
    side: str = ""
    expected_version: int | None = None
    """The version that the user saw. The action fails if the order has changed, which prevents double submission."""
    keep_price: bool = False
    """For a refund that is not due: have the buyer owe the amount again, instead of lowering the price by it."""

    ship_unpaid: bool = False
    """Confirms a shipment for an order that still awaits its payment in advance."""
    shipping_address: schemas.PostalAddress | None = None
    """For ordering a quote that was requested without an address."""
    weigh_later: bool = False
    """For a new shipment that is ready for pickup: if final weights are missing, only tell the buyer."""

    @classmethod
    def for_seller(cls, action: str) -> SubmitOrderAction:
        """Return a sample request, for a route that sends only this action."""
        return cls("", action, side="seller")

    def list_permissions(self) -> list[Permission]:
        """Return the buyer's permission, the seller's for this action, or both if the side is left open."""
        by_side = {
            "buyer": Permission.PURCHASING_WRITE,
            "seller": _SELLER_PERMISSIONS.get(self.action, self.permission),
        }
        amount_minor = self.data.get("amount_minor")
        if self.action == "confirm_payment" and isinstance(amount_minor, int) and amount_minor < 0:
            by_side["seller"] = Permission.PAYMENTS_WRITE  # Undoing a payment could hide cash that was taken.
        return [by_side[self.side]] if self.side in by_side else list(by_side.values())

    def is_sensitive(self) -> bool:
        """Return whether the event tells the customer where to pay."""
        return self.action == "payment_link"


class CustomerErasure(Struct):
    """The result of erasing an order's customer data."""

    order: str
    erased: int
    """The number of messages that held customer data."""
    invoices_kept_until_ms: int | None = None
    """When the order's invoices and credit notes will be erased too; None if none is kept."""


class EraseCustomerData(RpcRequest[CustomerErasure], tag="order.erase"):
    """Erase an order's customer details, keeping its items and invoices."""

    permission = Permission.SETTINGS_WRITE
    order: str
    force: Annotated[bool, Option("Erase even if the order has yet to be shipped.")] = False
    """Erase even if the order has yet to be shipped."""


class MarkedRead(Struct):
    """The result of marking an order's notifications as read: how many were unread."""

    count: int


class MarkOrderRead(RpcRequest[MarkedRead], tag="order.mark_read"):
    """Mark an order's notifications as read."""

    permission = Permission.ORDERS_READ
    is_audited = False
    order: str
    side: str = ""


class OrderCsvBatch(Struct):
    """One batch of a CSV export of orders. Only the first batch has the header row."""

    order_count: int
    csv: str


class ExportOrders(RpcRequest[OrderCsvBatch], OrderQuery, tag="order.export", kw_only=True):
    """Export orders as CSV. Repeat with the next offset until `order_count` is 0."""

    permission = Permission.INVOICES_READ
    status: str = "placed"
    limit: int = 200
    offset: int = 0


class SavedReply(Struct):
    """A message template. The text may contain {name}, {number} and {total}."""

    name: str
    text: str


class SavedReplyList(Struct):
    """The seller's saved replies."""

    replies: list[SavedReply]


class ListSavedReplies(RpcRequest[SavedReplyList], tag="saved_reply.list"):
    """List the seller's saved replies, which are templates for messages to customers."""

    permission = Permission.ORDERS_READ


class SetSavedReply(RpcRequest[SavedReplyList], tag="saved_reply.set"):
    """Add or replace a saved reply, a template for messages to customers."""

    permission = Permission.ORDERS_WRITE
    name: str
    text: str


class RemoveSavedReply(RpcRequest[SavedReplyList], tag="saved_reply.remove"):
    """Delete a saved reply, a template for messages to customers."""

    permission = Permission.ORDERS_WRITE
    name: str


class OutboxRelay(Struct):
    """A member that holds messages for this node while it is offline."""

    member: str
    member_name: str


class OutboxView(Struct):
    """Undelivered direct messages, and the members (relays) that hold messages for this node while it is offline."""

    total: int
    messages: list[PendingMessageView]
    relays: list[OutboxRelay]


class ListOutbox(RpcRequest[OutboxView], tag="outbox.list"):
    """List the undelivered direct messages."""

    permission = Permission.SETTINGS_READ
