"""Requests and results of the operations on pickup routes."""

from __future__ import annotations

from msgspec import Struct

from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.sales.orders.rpc_schemas import OrderView


class PickupRouteTermsView(Struct):
    """The fees and limits of one of this member's pickup routes."""

    name: str
    fee_minor: int
    currency: str
    per_stop_minor: int
    per_km_minor: int
    within_m: int | None
    max_weight_g: int | None
    tax_bp: int | None
    countries: tuple[str, ...]
    days: tuple[int, int] | None


class PickupRouteList(PublishResult):
    """The member's pickup routes."""

    pickup_routes: list[PickupRouteTermsView]


class ListPickupRoutes(RpcRequest[PickupRouteList], tag="pickup_route.list"):
    """List your pickup routes."""

    permission = Permission.SETTINGS_READ


class SetPickupRoute(RpcRequest[PublishResult], tag="pickup_route.set"):
    """Create or replace a pickup route."""

    permission = Permission.SETTINGS_WRITE
    name: str
    fee_minor: int
    """Base fee per route."""
    currency: str
    per_stop_minor: int = 0
    per_km_minor: int = 0
    within_m: int | None = None
    """Maximum distance of the sellers and the buyer from this member."""
    max_weight_g: int | None = None
    """Maximum load."""
    tax_bp: int | None = None
    """Tax rate included in the fees."""
    countries: tuple[str, ...] = ()
    """ISO 3166-1 codes; empty for any country."""
    days: tuple[int, int] | None = None
    """Minimum and maximum delivery time."""


class RemovePickupRoute(RpcRequest[PublishResult], tag="pickup_route.remove"):
    """Remove a pickup route."""

    permission = Permission.SETTINGS_WRITE
    name: str


class RouteDeliveryList(Struct):
    """Consolidated deliveries, oldest first."""

    orders: list[OrderView]


class ListRouteDeliveries(RpcRequest[RouteDeliveryList], tag="pickup_route.deliveries"):
    """List the open consolidated deliveries that this member carries, with their stops."""

    permission = Permission.ORDERS_READ
