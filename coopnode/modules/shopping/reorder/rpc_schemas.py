"""Requests and results of the operations on reorder rules."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ReorderRuleView(Struct):
    """A product's reorder rule and current stock. Quantities are decimal numbers."""

    sku: str
    title: str
    quantity: str | None
    reorder_point: str
    line: str
    """What to buy, as a shopping list line."""
    is_low: bool


class ReorderRuleList(Struct):
    """All reorder rules, and a shopping list of the products that are low on stock."""

    rules: list[ReorderRuleView]
    shopping_list: str


class ReorderRuleRemoved(Struct):
    """The product whose reorder rule was removed."""

    sku: str


class SetReorderRule(RpcRequest[ReorderRuleView], tag="reorder.set"):
    """Set a product's reorder point and what to buy when its stock falls to it."""

    permission = Permission.PURCHASING_WRITE
    sku: str
    reorder_point_milli: int
    quantity: int = 1
    line: str = ""
    """A shopping list line to buy instead of `quantity` of the same product."""


class RemoveReorderRule(RpcRequest[ReorderRuleRemoved], tag="reorder.remove"):
    """Remove a product's reorder point."""

    permission = Permission.PURCHASING_WRITE
    sku: str


class ListReorderRules(RpcRequest[ReorderRuleList], tag="reorder.list"):
    """List the reorder rules."""

    permission = Permission.PURCHASING_READ
