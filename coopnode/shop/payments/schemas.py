"""API schemas for payment methods and an order's payment status."""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from msgspec import Meta

from coopnode.common.schemas import ApiRequest, ApiResponse, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema

PaymentMethodName = Annotated[
    str, Meta(max_length=120, description="Name or kind of the payment method; empty selects the seller's first.")
]
ManualMethod = Literal["", "cash", "card", "check", "transfer"]
"""How money that a person records has moved, whatever the order's payment method; "" for the usual way."""
MANUAL_METHODS = get_args(ManualMethod)[1:]
PaymentKindName = Literal["pickup", "door", "invoice", "transfer", "link", "check", "stripe"]
PaymentStatusName = Literal["", "unpaid", "partly_paid", "overdue", "paid", "refund_due", "refunded", "written_off"]
PaymentLinkStatus = Literal["", "preparing", "delayed", "ready", "expired"]


class PaymentOptionSchema(ApiResponse, frozen=True, kw_only=True):
    """A payment method that a seller offers."""

    name: str
    kind: Annotated[
        PaymentKindName,
        describe_field(
            "pickup: in person. invoice: after an invoice. transfer: bank transfer in advance. link: on a fixed page "
            "of a payment provider. check: in advance. stripe: by card or wallet on a page created for the order. "
            "door: on delivery."
        ),
    ]
    due_days: Annotated[int | None, describe_field("Days to pay, from the invoice or else from acceptance.")] = None
    text: Annotated[str, describe_field("The seller's instructions.")] = ""
    shipping_methods: Annotated[tuple[str, ...], describe_field("For door: only with these; empty for all.")] = ()

    def suits(self, shipping_kind: str, shipping_name: str) -> bool:
        """Return whether it goes with a shipping method. Goods that another member collects have the kind hub."""
        if self.kind == "door":
            return shipping_kind == "ship" and (not self.shipping_methods or shipping_name in self.shipping_methods)
        return self.kind != "pickup" or shipping_kind == "pickup"


class BankAccountSchema(ApiResponse, frozen=True, kw_only=True):
    """A bank account that the seller has signed."""

    name: str
    iban: Annotated[str, describe_field("Empty if the account has an `account_number` instead.")]
    routing_number: str = ""
    sort_code: str = ""
    transit_number: str = ""
    institution_number: str = ""
    bsb: str = ""
    bank_code: str = ""
    account_number: str = ""
    bic: str = ""


class TransactionSchema(ApiResponse, frozen=True, kw_only=True):
    """A payment or refund that the seller has confirmed."""

    amount: Annotated[PriceSchema, describe_field("Negative for a refund or a correction.")]
    paid_ms: TimestampMs
    method: str
    payment_id: Annotated[str, describe_field("The provider's or bank's ID; empty if it was entered by hand.")]


class OrderPaymentSchema(ApiResponse, frozen=True, kw_only=True):
    """How far an order is paid, and how to pay the rest."""

    status: Annotated[PaymentStatusName, describe_field("Empty if there is nothing to pay to the seller.")]
    method: PaymentOptionSchema | None
    due_ms: Annotated[TimestampMs | None, describe_field("When the oldest unpaid amount is due.")]
    amount_due: Annotated[PriceSchema | None, describe_field("What to pay now; null if nothing is owed.")]
    awaits_tax: Annotated[bool, describe_field("Whether it is too early to pay, because the total lacks its tax.")] = (
        False
    )
    awaits_stock: Annotated[bool, describe_field("Whether it is too early to pay, because goods have run short.")] = (
        False
    )
    reference: Annotated[str, describe_field("To be quoted with the payment; an ISO 11649 creditor reference.")]
    account: Annotated[BankAccountSchema | None, describe_field("Where to transfer `amount_due`.")]
    url: Annotated[str, describe_field("Where to pay `amount_due` online.")]
    link_status: Annotated[
        PaymentLinkStatus,
        describe_field(
            "For the kind stripe. delayed: the seller or their provider is not responding. expired: submit "
            "`request_payment_link`."
        ),
    ]
    is_test: Annotated[
        bool, describe_field("Whether the payment page is in its provider's test mode, where no real money is paid.")
    ]
    is_emailed_by_seller: Annotated[
        bool | None,
        describe_field(
            "Whether the seller's own node emails `account` and `url` to a buyer who gave an address. Null unless the "
            "order was placed on another member's site."
        ),
    ]
    transactions: tuple[TransactionSchema, ...]
    other_currencies: Annotated[
        tuple[PriceSchema, ...], describe_field("Money received in other currencies, which does not pay for the order.")
    ]
    is_collected: Annotated[
        bool, describe_field("Whether it is part of a joint payment to the buyer's site. If so, pay only that.")
    ] = False
    shared_invoice: Annotated[
        str, describe_field("The number of an open invoice for several orders, of which `amount_due` is one share.")
    ] = ""


class JointPaymentOfferSchema(ApiResponse, frozen=True, kw_only=True):
    """An offer to pay this site once for the orders of several sellers."""

    member_name: Annotated[str, describe_field("Who collects the money.")]
    sellers: Annotated[
        tuple[str, ...], describe_field("The IDs of the members whose orders in the total's currency it covers.")
    ]
    total: PriceSchema
    methods: Annotated[
        tuple[PaymentOptionSchema, ...],
        describe_field("To choose one, set the `payment_method` of these orders to `joint:` followed by its name."),
    ]

    def covers(self, member: str, currency: str) -> bool:
        """Return whether it includes a seller's order."""
        return member in self.sellers and currency == self.total.currency


class JointPaymentSchema(ApiResponse, frozen=True, kw_only=True):
    """One payment to this site for several orders."""

    id: Annotated[
        str, describe_field("Takes the place of an order's ID for `request_payment_link` and `report_payment`.")
    ]
    member_name: Annotated[str, describe_field("Who collects the money.")]
    orders: Annotated[tuple[str, ...], describe_field("The IDs of the orders that it pays for.")]
    paid: Annotated[PriceSchema, describe_field("Less refunds.")]
    reported_paid: Annotated[PriceSchema, describe_field("According to the buyer, less refunds.")]
    balance_due: Annotated[PriceSchema, describe_field("Negative if a refund is due.")]
    pending_refund: Annotated[PriceSchema, describe_field("Credited to the balance once the sellers approve it.")]
    payment: OrderPaymentSchema

    @property
    def asks_for_part(self) -> bool:
        """Whether the amount due leaves out an order with a shortage."""
        return self.payment.amount_due is not None and self.payment.amount_due.minor < self.balance_due.minor


class TransferFileRequest(ApiRequest, frozen=True, kw_only=True):
    """The buyer's account, from which a checkout's bank transfers are paid. It is not stored."""

    account_holder: Annotated[str, Meta(min_length=1, max_length=70)]
    iban: Annotated[str, Meta(min_length=15, max_length=42)]
    bic: Annotated[str, Meta(max_length=11)] = ""
    execution_date: Annotated[str, Meta(max_length=10, description="Such as 2027-01-15; empty for today.")] = ""
