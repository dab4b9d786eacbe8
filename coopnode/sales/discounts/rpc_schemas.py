"""Requests and results of the RPC operations on member discounts."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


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
    is_expired: bool


class DiscountList(PublishResult):
    """The discounts that this member gives and receives."""

    discounts: list[DiscountView]
    available: list[DiscountView]
    """Other members' discounts that apply to this member."""


class ListDiscounts(RpcRequest[DiscountList], tag="discount.list"):
    """List the discounts you give and receive."""

    permission = Permission.MARKETING_READ


class SetDiscount(RpcRequest[PublishResult], tag="discount.set"):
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
    skus: Annotated[tuple[str, ...], Input("SKUs", max_length=5000)] = ()
    min_quantity: Annotated[str, Input("Minimum quantity", max_length=9)] = ""
    applies_to_tiers: bool = False
    until: Annotated[str, Input("End date", "date")] = ""
    """The last valid day, such as "2026-12-31"."""


class RemoveDiscount(RpcRequest[PublishResult], tag="discount.remove"):
    """Remove a discount."""

    permission = Permission.PRODUCTS_WRITE
    name: str
