"""Requests and results of the RPC operations on the co-op's brands."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult


class BrandLicense(Struct):
    """A member's right to use a brand, for all products unless limited by category, tag or SKUs."""

    member: str
    member_name: str
    category: list[str]
    tag: str
    skus: list[str]
    until_ms: int | None
    until: str
    """The last valid day in this shop's time zone as YYYY-MM-DD, or empty."""
    is_expired: bool
    guide: str
    """The guide that the member must confirm having read, if any."""
    is_guide_unread: bool

    @property
    def is_in_force(self) -> bool:
        """Whether the member may use the brand now."""
        return not self.is_expired and not self.is_guide_unread


class BrandView(Struct):
    """A co-op brand with its licenses."""

    key: str
    name: str
    logo_url: str
    logo_version: str
    description: str
    guide: str
    licenses: list[BrandLicense]


class BrandList(Struct):
    """The co-op's brands."""

    brands: list[BrandView]


class ListBrands(RpcRequest[BrandList], tag="brand.list"):
    """List brands and their licenses."""

    permission = Permission.GOVERNANCE_READ


class SavedBrand(PublishResult):
    """The key of a created or updated brand."""

    key: str


class SetBrand(RpcRequest[SavedBrand], tag="brand.set"):
    """Create or update the brand NAME."""

    permission = Permission.GOVERNANCE_VOTE
    # None keeps a field and an empty string clears it.
    name: str
    description: Annotated[str | None, Option("Description of the brand.")] = None
    guide: Annotated[str | None, Option("Name of the guide that describes the brand's requirements.")] = None
    """The name of the guide with the brand's requirements."""
    logo_url: Annotated[str | None, Option("URL of the logo shown next to products.", "--logo")] = None


class RemoveBrand(RpcRequest[PublishResult], tag="brand.remove"):
    """Remove the brand NAME."""

    permission = Permission.GOVERNANCE_VOTE
    brand: Annotated[str, Argument("NAME")]


class GrantBrandLicense(RpcRequest[PublishResult], tag="brand.grant"):
    """License the brand NAME to MEMBER."""

    permission = Permission.GOVERNANCE_VOTE
    brand: Annotated[str, Argument("NAME")]
    member: str
    category: Annotated[str, Option("Limit to this category, such as 'Food > Bread'.")] = ""
    tag: Annotated[str, Option("Limit to products with this tag.")] = ""
    skus: Annotated[tuple[str, ...], Option("Limit to this product. Repeatable.", "--sku")] = ()
    until: Annotated[str, Option("Last valid day, such as 2027-12-31.")] = ""
    """The last valid day, such as 2027-12-31."""
    required_guide: Annotated[str, Option("Name of a guide that the member must first confirm having read.")] = ""


class RevokeBrandLicense(RpcRequest[PublishResult], tag="brand.revoke"):
    """Revoke MEMBER's license for the brand NAME."""

    permission = Permission.GOVERNANCE_VOTE
    brand: Annotated[str, Argument("NAME")]
    member: str
