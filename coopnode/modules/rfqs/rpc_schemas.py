"""Requests and results of the RPC operations for requests for quotation (RFQs)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.goal_rooms.schemas import RoomResponse
from coopnode.modules.rfqs.schemas import RfqSchema
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema, UnitPriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.schemas import PaymentOptionSchema

# Requests to chosen sellers


class OfferedItem(Struct):
    """What a seller offers for one requested item."""

    sku: str
    title: str
    quantity: Quantity
    unit_price: UnitPriceSchema
    tax_included: bool
    net_amount: PriceSchema
    """Without tax, so that gross and net prices can be compared. Includes any deposit."""
    covered_percent: int | None = 100
    """How much of the requested amount it is; None if the product's size or unit does not allow a comparison."""
    comparable_amount: PriceSchema | None = None
    """If it is more or less than requested, what the requested amount would cost at this net price."""
    weight_tolerance_bp: int = 0
    """By how much the seller may raise the quantity, and with it the amount, after the order."""
    unit: str = ""
    """The code of the quantity's measure; empty if it is counted."""
    unit_label: str = ""


class RfqQuote(Struct):
    """A seller's answer."""

    id: str
    items: list[OfferedItem | None]
    """One for each requested item; None if it is not offered."""
    net_shipping: PriceSchema | None
    """None if the goods are not shipped."""
    tax: PriceSchema
    total: PriceSchema
    until_ms: int
    text: str
    delivery_date: str = ""
    """The earliest day, if the seller names one."""
    payment_terms: str = ""
    payment_methods: tuple[PaymentOptionSchema, ...] = ()
    """Those that go with its delivery."""

    @property
    def is_complete(self) -> bool:
        """Whether it offers at least the requested amount of every item."""
        return all(item and (item.covered_percent or 0) >= 100 for item in self.items)


class RfqAnswer(Struct):
    """The state of an RFQ with one seller."""

    order: str
    member: str
    member_name: str
    status: str
    """An order status, or `expired`."""
    quote: RfqQuote | None
    messages: list[str]
    """The seller's latest comments, and why they have declined."""
    is_lowest: bool = False
    """Whether it has the lowest total of several open quotes that are complete and alike in currency and delivery."""


class RfqView(Struct):
    """An RFQ with its answers. A seller sees only its own, whose `member` is the buyer's node."""

    id: str
    title: str
    items: list[str]
    text: str
    created_at_ms: int
    until_ms: int | None
    """When the buyer wants the answers."""
    answers: list[RfqAnswer]

    @property
    def ranked_answers(self) -> list[RfqAnswer]:
        """The answers with valid, complete quotes first, led by the lowest, since a phone shows only one or two."""

        def get_rank(answer: RfqAnswer) -> tuple[bool, ...]:
            is_void = answer.status in ("expired", "rejected", "canceled")
            is_complete = answer.quote is not None and answer.quote.is_complete
            return answer.quote is None, is_void, not is_complete, not answer.is_lowest

        return sorted(self.answers, key=get_rank)

    @property
    def is_open(self) -> bool:
        """Whether any seller can still quote."""
        return any(answer.status in ("requested", "quoted", "expired") for answer in self.answers)


class RfqQuoteList(Struct):
    """The RFQs that this member has sent, and the received ones that it can still quote."""

    sent: list[RfqView]
    received: list[RfqView]


class QuotedItemInput(Struct):
    """One line of an answer, as it was typed."""

    item: int
    """The number of the requested item, from 1."""
    sku: str
    """For something that is not in the catalog, its name, or empty if it is as requested."""
    unit_price: str
    """Empty for the catalog's price."""
    quantity: str = ""
    """Empty for the requested quantity."""
    tax_rate: str = ""
    """A percentage, for a line without SKU. Its price is then net."""


class SendRfq(RpcRequest[RfqView], tag="rfq.send"):
    """Ask chosen sellers for prices. None of them learns who else was asked."""

    permission = Permission.PURCHASING_WRITE
    members: Sequence[str]
    title: str
    items: Sequence[str]
    """Free text that starts with the quantity, such as `200 kg rye`."""
    text: str = ""
    days: int = 7
    """By when the answers are wanted."""
    shipping_address: PostalAddress | None = None
    """Defaults to the address in the invoice settings."""


class ListRfqQuotes(RpcRequest[RfqQuoteList], tag="rfq.quotes"):
    """Compare the quotes for your requests, and list the requests that you can quote.

    Order a quote with `coopnode order place`.
    """

    permission = Permission.PURCHASING_READ


class QuoteRfq(RpcRequest[RfqView], tag="rfq.quote"):
    """Answer an RFQ with prices. The answer replaces any earlier one."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    order: str
    lines: Sequence[QuotedItemInput]
    days: int = 14
    """How long the prices are valid."""
    shipping_fee: str = ""
    """Empty if the goods are not shipped."""
    currency: str = ""
    """Needed only if no line has a listing with a price."""
    text: str = ""
    is_shipping_net: bool | None = None
    """Whether tax is added to the shipping fee. By default, as is usual in the shop's country."""
    delivery_date: str = ""
    """YYYY-MM-DD. With it, the goods need not be in stock."""
    expires: str = ""
    """The last valid day, instead of `days`."""
    payment: str = ""
    """The name of a payment method. By default, the buyer chooses."""
    payment_days: str = ""


class CloseRfq(RpcRequest[RfqView], tag="rfq.close"):
    """Tell the sellers that you need no more quotes for REQUEST."""

    permission = Permission.PURCHASING_WRITE
    rfq: Annotated[str, Argument("REQUEST")]


# Requests that are posted for all members


class PostedRfq(PublishResult):
    """The record key and title of a new RFQ."""

    key: str
    title: str


class OpenRfqList(Struct):
    """All members' open requests for quotation (RFQs), newest first."""

    rfqs: list[RfqSchema]


class AddRfq(RpcRequest[PostedRfq], tag="rfq.add"):
    """Post a public request for ITEM, written like a shopping list line."""

    permission = Permission.PURCHASING_WRITE
    item: str
    """Written as a shopping list line, such as "200 kg rye"."""
    description: Annotated[str, Option("Description.")] = ""
    days: Annotated[int, Option("Days until the request expires.", limits=(1, 366), show_default=True)] = 30
    purpose: Annotated[str, Option("The intended purpose, if you do not know which product you need.")] = ""
    location: Annotated[str, Option("Where you need it.")] = ""
    budget: Annotated[str, Option("Budget, such as '1200 EUR'.")] = ""
    """An amount with its currency, such as "1200 EUR"."""
    kind: Annotated[
        str, Option("Ask for help or offer it, instead of requesting a product.", choices=("help", "offer"))
    ] = ""
    """Either "help" to ask for help, "offer" to offer it, or empty for goods and services."""


class RemoveRfq(RpcRequest[PublishResult], tag="rfq.remove"):
    """Withdraw a request."""

    permission = Permission.PURCHASING_WRITE
    rfq: Annotated[str, Argument("REQUEST")]
    """Its key or title."""


class ListRfqs(RpcRequest[OpenRfqList], tag="rfq.list"):
    """List all members' requests."""

    permission = Permission.PURCHASING_READ


class SentRfqResponse(Struct, kw_only=True):
    """Confirmation of a response, with the requester and the title of their RFQ."""

    id: str
    member: str
    member_name: str
    title: str


class RespondToRfq(RpcRequest[SentRfqResponse], tag="rfq.respond"):
    """Respond privately to a request from MEMBER."""

    permission = Permission.PURCHASING_WRITE
    member: str
    rfq: Annotated[str, Argument("REQUEST")]
    """Key or title prefix. Any earlier response to it is replaced."""
    text: Annotated[str, Option("Your message.")]
    kind: Annotated[
        str,
        Option(
            "Offer a product, propose to discuss the goal first, or offer help.",
            choices=("offer", "goal", "help"),
            show_default=True,
        ),
    ] = "offer"
    skus: Annotated[Sequence[str], Option("One of your products that fits the request. Repeatable.", "--sku")] = ()


class RfqResponseView(Struct, kw_only=True):
    """A sent or received response to a request for quotation (RFQ)."""

    id: str
    member: str
    """The other member."""
    member_name: str
    rfq: str
    title: str
    """The RFQ's title; empty if it was withdrawn."""
    is_rfq_open: bool
    kind: str
    text: str
    skus: list[str]
    at_ms: int
    room: str | None
    delivery_error: str
    """Why a sent response has not been delivered yet, or empty."""


class RfqResponseList(Struct):
    """The member's RFQ responses, newest first."""

    received: list[RfqResponseView]
    sent: list[RfqResponseView]


class ListRfqResponses(RpcRequest[RfqResponseList], tag="rfq.responses"):
    """List the responses you have received and sent."""

    permission = Permission.PURCHASING_READ


class AcceptRfqResponses(RpcRequest[RoomResponse], tag="rfq.accept"):
    """Open a goal room with the authors of RESPONSES.

    Identify each response by its ID or its author. Those whom you accept together read each other's responses and
    offers; accept them one by one for separate rooms.
    """

    permission = Permission.PURCHASING_WRITE
    responses: Sequence[str]
    title: Annotated[str, Option("Title of the room. Default: that of your request.")] = ""
