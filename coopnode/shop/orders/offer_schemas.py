"""An offer at negotiated prices, as its seller enters it and as its buyer sees it. All fields are valid JSON."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Struct

from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.protocol.orders.bodies import QuotedPayment, QuotedShipping, QuoteLine
from coopnode.protocol.orders.events import ShippingKind

DELIVERY_METHOD_NAME = "delivery"


class OfferItem(Struct, frozen=True, omit_defaults=True):
    """What a seller enters for one line of an offer."""

    sku: str
    """Of a listing, or any other code for goods or services that are not in the catalog."""
    quantity: Quantity
    unit_price_minor: int
    """For a listing: gross or net and per base quantity, like its own price."""
    title: str = ""
    """Required without a listing. Like the tax fields, it is ignored if there is one."""
    tax_bp: int | str | None = None
    tax_included: bool = True
    is_service: bool = False
    unit: str = ""
    """The code of the measure in which something outside the catalog is sold; empty for pieces."""


class SellerOffer(Struct, frozen=True, omit_defaults=True):
    """Fixed quantities at fixed prices. The ID lets a buyer order them once, so send it only encrypted."""

    id: str
    """Hex."""
    currency: str
    lines: list[QuoteLine]
    """Quote lines (protocol/spec/orders.md, section 2.1), including deposits."""
    until_ms: int
    shipping_fee_minor: int | None = None
    """None if the goods are not shipped."""
    text: str = ""
    payment: QuotedPayment | None = None
    """The agreed method, without account or link. None leaves the choice to the buyer."""
    is_intangible: bool = False
    """Whether there is nothing to ship or collect."""
    is_shipping_net: bool = False
    """Whether tax is added to the shipping fee."""
    delivery_date: str = ""
    """YYYY-MM-DD. With it, the goods need not be in stock when they are ordered."""
    version: Annotated[int, Meta(ge=1, le=10**6)] = 1
    """One more than that of the offer that it replaces."""

    @property
    def items(self) -> tuple[tuple[str, Quantity], ...]:
        """(SKU, quantity) for the quote request that accepts the offer."""
        return tuple((line["sku"], decode_decimal(line["quantity"])) for line in self.lines if not line.get("deposit"))

    @property
    def encoded_items(self) -> list[list[Any]]:
        """The items as in an order event."""
        return [[sku, encode_decimal(quantity)] for sku, quantity in self.items]

    @property
    def delivery(self) -> QuotedShipping | None:
        """The shipping method of the quote, or None."""
        if self.shipping_fee_minor is None:
            return None
        method: QuotedShipping = {
            "name": DELIVERY_METHOD_NAME,
            "kind": ShippingKind.SHIP.value,
            "fee_minor": self.shipping_fee_minor,
        }
        return method | {"tax_included": False} if self.is_shipping_net else method
