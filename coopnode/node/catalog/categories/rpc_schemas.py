"""Requests and results of the RPC operations on categories."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult


class CoopCategory(Struct):
    """A category of the co-op's tree."""

    id: str
    """Such as food/baking."""
    labels: list[str]
    """Of the category's ancestors and then of itself, in the requested language."""


class OwnCategory(Struct):
    """One of the seller's own categories, and where buyers find its products."""

    name: str
    """Such as "Food > Flour"."""
    chosen: str
    """ID of the co-op category that the seller chose for it; empty if that is left to the automatic mapping."""
    result: CoopCategory | None
    """None if it is unclear. A product's title may still lead to a category, or to a more specific one."""


class CategoryOverview(PublishResult):
    """The co-op's tree, each category before its subcategories, and the seller's categories by name."""

    tree: list[CoopCategory]
    own: list[OwnCategory]


class ListCategories(RpcRequest[CategoryOverview], tag="category.list"):
    """List the co-op's categories, and how this member's own categories map onto them."""

    permission = Permission.PRODUCTS_READ
    language: str = "en"


class MapCategories(RpcRequest[PublishResult], tag="category.map"):
    """Choose the co-op category for some of this member's own categories and their subcategories."""

    permission = Permission.PRODUCTS_WRITE
    choices: dict[str, str]
    """A co-op category's ID by the name of an own category. An empty ID restores the automatic mapping."""
