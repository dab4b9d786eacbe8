"""Requests and results of the operations on pickup routes."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.shop.orders.rpc_schemas import OrderView


class PickupRouteTermsView(Struct):
    """The fees and limits of one of this member's pickup routes."""

    name: str
    fee_minor: int
    currency: str
    per_stop_minor: int
    per_km_minor: int
    within_m: int | None
    max_weight_g: int | None
    tax_bp: int | str | None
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
    name: Annotated[str, Input("Name", max_length=100)]
    fee_minor: Annotated[int, Input("Base fee", "amount", "fee")]
    """Base fee per route."""
    currency: Annotated[str, Input("Currency", "currency")]
    per_stop_minor: Annotated[int, Input("Fee per seller", "amount", "per_stop")] = 0
    per_km_minor: Annotated[int, Input("Fee per kilometer", "amount", "per_km")] = 0
    within_m: Annotated[int | None, Input("Range (km)", "quantity", "within_km")] = None
    """Maximum distance of the sellers and the buyer from this member."""
    max_weight_g: Annotated[int | None, Input("Maximum load (kg)", "quantity", "max_kg")] = None
    """Maximum load."""
    tax_bp: Annotated[int | str | None, Input("Tax included in the fees (%)", "percentage", "tax")] = None
    """Tax rate included in the fees. A fraction of a basis point is a string: 8.875 % is "887.5"."""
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
    """List your open deliveries with their stops, goods and readiness."""

    permission = Permission.ORDERS_READ
