"""The types of order events and their parts. protocol/spec/core.md §11.1 and orders.md define the fields.

`events` validates them and says which are required. An event may have further fields from a later version.
`int | str` is a number for `decode_decimal`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict, TypeVar, cast

_FieldsT = TypeVar("_FieldsT", bound=Mapping[str, object])
Rows = list[Any]
"""Lists of fixed length, such as [SKU, quantity]."""


class NamedTaxFields(TypedDict, total=False):
    """One of the taxes on a line."""

    place: str
    tax_bp: int | str
    combined: bool
    exempts_shipping: bool
    name: str


class TaxFields(TypedDict, total=False):
    """The tax that a line states."""

    exemption_reason: str
    tax_bp: int | str
    tax_category: str


class LinePrice(TypedDict, total=False):
    """The fields of a line that an amendment's `price` replaces."""

    unit_price_minor: int | str
    allowance_minor: int | str
    allowance_reason: str
    discounts: list[str]
    list_price_minor: int | str
    markdown_minor: int | str
    tier_quantity: int


class QuotedTax(TaxFields, total=False):
    """The fields of a line that an amendment's `tax` replaces."""

    tax_included: bool
    taxes: list[NamedTaxFields]


class QuoteLine(LinePrice, QuotedTax, total=False):
    """A quantity of one product, or its deposit."""

    sku: str
    title: str
    quantity: int | str
    base_quantity: int
    commission_bp: int
    deposit: bool
    fulfillment: str
    gtin: str
    pack_milli: int
    unit: str
    unshipped: bool
    weight_g: int
    weight_tolerance_bp: int


class LineChange(TypedDict, total=False):
    """An amendment's new price, quantity or tax for one line."""

    line: int
    price: LinePrice
    quantity: int | str
    tax: QuotedTax


class LineTax(TaxFields, total=False):
    """An invoice's tax for a line that was quoted without any."""

    line: int


class ShippingFee(TypedDict, total=False):
    """The fields of a shipping method that an amendment can replace."""

    fee_minor: int
    tax_included: bool


class QuotedShipping(ShippingFee, total=False):
    """One of a quote's shipping methods."""

    name: str
    kind: str
    days: list[int]
    location: str
    text: str


class IbanAccount(TypedDict, total=False):
    """An event's `account`."""

    name: str
    iban: str
    bic: str
    reference: str


class PayeeAccount(IbanAccount, total=False):
    """The bank account to pay into: an `account`, or a `national_account` that its reader has checked."""

    routing_number: str
    sort_code: str
    transit_number: str
    institution_number: str
    bsb: str
    bank_code: str
    account_number: str


class JointPaymentTerms(TypedDict, total=False):
    """How the buyer pays their site for several orders at once."""

    subject: bytes
    currency: str
    in_advance: bool
    method: str
    order_count: int
    due_days: int


class QuotedPayment(TypedDict, total=False):
    """One of a quote's payment methods."""

    name: str
    kind: str
    account: IbanAccount
    at_door: object  # not validated
    check: object  # not validated
    collected: bool
    due_days: int
    monthly_invoice: bool
    national_account: object  # not validated
    on_account: bool
    text: str
    url: str


class ReferrerFields(TypedDict, total=False):
    """The storefront that referred the buyer."""

    member: bytes
    storefront: str


class CommissionFields(ReferrerFields, total=False):
    """The storefront that earns the lines' commissions."""

    on_statement: bool


class RfqFields(TypedDict, total=False):
    """What a person is asked to make an offer for."""

    title: str
    descriptions: list[str]
    until_ms: int


class CollectiveFields(TypedDict, total=False):
    """The invoice for several orders of which an event is one part."""

    total_minor: int
    document: bytes


class PickupReport(TypedDict, total=False):
    """The state of one stop of a consolidated delivery."""

    member: bytes
    number: str
    status: str
    date: str
    goods: Rows


class RequestBody(TypedDict, total=False):
    """A `request_quote` event."""

    event: str
    items: Rows
    company: dict[str, bytes]
    country: str
    delivery_date: str
    discount_key: bytes
    email_by_seller: bool
    emails_buyer: bool
    entered_by_seller: bool
    exemption: list[str]
    taxable: bool
    trade_account: bytes
    for_group_buy: str
    group_buy: str
    guest: bool
    joint_payment: JointPaymentTerms
    language: str
    legal: Rows
    max_prices: list[int]
    named_taxes: bool
    offer: bytes
    place: dict[str, int]
    postcode: str
    purchase_order_number: str
    referrer: ReferrerFields
    region: str
    requires_shipping: bool
    return_url: str
    rfq: RfqFields
    stops: Rows
    text: str
    tolerances_bp: list[int]
    vat_id: str


class QuoteBody(TypedDict, total=False):
    """A `quote` event."""

    event: str
    currency: str
    lines: list[QuoteLine]
    shipping_methods: list[QuotedShipping]
    until_ms: int
    accepts_remaining: bool
    block: int
    commission: CommissionFields
    delivery_dates: Rows
    discount_code: str
    emails_payment_details: bool
    lacks_tax: bool
    export: bool
    fixed_discount: bool
    fee_bp: int
    fee_payer: bytes
    legal: Rows
    offer: bytes
    on_statement: bool
    binding_receipt: bool
    payment_methods: list[QuotedPayment]
    payment_reference: str
    reserved_until_ms: int
    rfq_lines: Rows
    tax_country: str
    tax_exemption: str
    text: str
    unavailable: Rows


class EventBody(TypedDict, total=False):
    """Any other event. Only the fields of its own kind are validated, so read no others without a check."""

    event: str
    lines: Rows
    number: str
    reason: str
    text: str
    total_minor: int
    # Placing
    collector: bytes
    delivery_date: str
    payment_method: int
    purchase_order_number: str
    quote: bytes
    shipping_method: int
    # Amendments
    additions: list[QuoteLine]
    amendment: bytes
    changes: list[LineChange]
    shipping: ShippingFee
    # Fulfillment
    acknowledged: bool
    carrier: str
    eta_ms: int
    shipped_ms: int
    location: str
    pickups: list[PickupReport]
    keep_shipping: bool
    remaining: Rows
    restock: bool
    shipment: int
    status: str
    tracking_number: str
    # Invoices and credit notes
    account: IbanAccount
    booked_ms: int
    collective: CollectiveFields
    due_ms: int
    includes_shipping: bool
    invoice: str
    issued_ms: int
    receipt: bool
    seller: dict[str, str]
    taxes: list[LineTax]
    # Payments
    amount_minor: int
    currency: str
    method: str
    credited_minor: int
    debited_minor: int
    paid_ms: int
    payment_id: str
    transactions: Rows
    until_ms: int
    url: str


def omit_fields(fields: _FieldsT, *names: str) -> _FieldsT:
    """Return a copy without the named fields."""
    return cast("_FieldsT", {name: value for name, value in fields.items() if name not in names})


def select_fields(fields: _FieldsT, *names: str) -> _FieldsT:
    """Return a copy with only the named fields."""
    return cast("_FieldsT", {name: value for name, value in fields.items() if name in names})
