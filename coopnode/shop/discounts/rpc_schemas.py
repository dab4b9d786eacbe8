"""Requests and results of the RPC operations on member discounts and discount codes."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Argument, Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.node.catalog.schemas import PriceSchema


class DiscountView(Struct):
    """A member discount. It has either `discount_bp` or a fixed `unit_price`."""

    name: str
    seller: NamedMember
    audience: str
    criterion: str
    discount_bp: int | None
    unit_price: PriceSchema | None
    category: list[str]
    tag: str
    skus: list[str]
    min_quantity: int | None
    applies_to_tiers: bool
    until_ms: int | None
    until: str
    """The last valid day in this shop's time zone as YYYY-MM-DD, or empty."""
    is_expired: bool


class DiscountList(PublishResult):
    """The discounts that this member gives and receives."""

    discounts: list[DiscountView]
    available: list[DiscountView]
    """Other members' discounts that apply to this member."""


class ListDiscounts(RpcRequest[DiscountList], tag="discount.list"):
    """List the discounts you give and receive."""

    permission = Permission.MARKETING_READ


class SavedDiscount(PublishResult):
    """The result of saving a member discount."""

    unknown_skus: list[str]
    """Its SKUs that are not among this member's published products."""


class SetDiscount(RpcRequest[SavedDiscount], tag="discount.set"):
    """Create or replace a discount. Amounts and dates are given as the user typed them."""

    permission = Permission.PRODUCTS_WRITE
    name: Annotated[str, Input("Name", max_length=90)]
    audience: str = "members"
    """One of the audiences in `protocol.catalog.discounts`."""
    criterion: str = ""
    percent: Annotated[str, Input("Percentage off", "percentage", max_length=10)] = ""
    price: Annotated[str, Input("Or fixed unit price", "amount")] = ""
    """A fixed unit price, instead of `percent`."""
    currency: Annotated[str, Input("Currency", "currency")] = ""
    category: Annotated[str, Input("Category", max_length=500)] = ""
    """A category path, such as "Food > Bread"."""
    tag: Annotated[str, Input("Tag", max_length=100)] = ""
    skus: Annotated[tuple[str, ...], Input("SKUs")] = ()
    min_quantity: Annotated[str, Input("Minimum quantity", max_length=9)] = ""
    applies_to_tiers: bool = False
    until: Annotated[str, Input("End date", "date")] = ""
    """The last valid day, such as "2026-12-31"."""
    allow_unknown_skus: bool = True
    """Scripts may save a discount before they add its products."""


class RemoveDiscount(RpcRequest[PublishResult], tag="discount.remove"):
    """Remove a discount."""

    permission = Permission.PRODUCTS_WRITE
    name: str


class DiscountCodeView(Struct):
    """A discount code. It has either `discount_bp` or an `amount`. Days are YYYY-MM-DD in your time zone, or empty."""

    code: str
    discount_bp: int
    amount: PriceSchema | None
    minimum: PriceSchema | None
    first_day: str
    last_day: str
    max_uses: int | None
    use_count: int
    skus: tuple[str, ...]
    """The only products that it applies to; empty for all."""


class DiscountCodeList(Struct):
    """Your discount codes."""

    codes: list[DiscountCodeView]


class ListDiscountCodes(RpcRequest[DiscountCodeList], tag="discount_code.list"):
    """List your discount codes and how often they were used."""

    permission = Permission.CUSTOMER_PRICES_READ
    http = "GET /discount-codes"


class SetDiscountCode(RpcRequest[DiscountCodeView], tag="discount_code.set"):
    """Create a discount code, which buyers can enter on any member's site."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    http = "POST /discount-codes"

    code: Annotated[str, Argument(), Input("Discount code", max_length=40)] = ""
    """Empty for a random one."""
    percent: Annotated[str, Option("Percentage off, such as 10."), Input("Percentage off", "percentage")] = ""
    amount: Annotated[str, Option("Amount off the order, instead."), Input("Or amount off", "amount")] = ""
    """In your currency, such as "5.00". It includes tax, except in the United States and Canada."""
    minimum: Annotated[str, Option("Least value of the goods."), Input("Minimum order", "amount")] = ""
    first_day: Annotated[str, Option("First valid day, such as 2027-03-01.", "--from"), Input("Start date", "date")] = (
        ""
    )
    last_day: Annotated[str, Option("Last valid day.", "--until"), Input("End date", "date")] = ""
    max_uses: Annotated[int | None, Option("How many orders can use it."), Input("Usage limit", limits=(1, None))] = (
        None
    )
    replace: Annotated[bool, Option("Replace all terms of an existing code. Its uses still count.")] = False
    skus: Annotated[tuple[str, ...], Option("Limit to this product. Repeatable.", "--sku")] = ()


class RemoveDiscountCode(RpcRequest[DiscountCodeView], tag="discount_code.remove"):
    """Withdraw a discount code. Orders that have been placed keep their discount."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    http = "DELETE /discount-codes/{code}"

    code: str
