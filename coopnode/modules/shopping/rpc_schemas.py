"""Requests and results of the RPC operations on shopping lists."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.shopping import schemas

MAX_MEMBER_SOLVER_S = 3_600
"""The node's own member may use more solver time than callers of the public API."""


class SavedListSummary(Struct):
    """A saved shopping list."""

    name: str
    encoded: str
    """The list and its product preferences, encoded as in a share link."""
    updated_at_ms: int


class SavedListCollection(Struct):
    """All saved shopping lists, most recently updated first."""

    lists: list[SavedListSummary]


class SavedListView(SavedListSummary):
    """A saved shopping list with its contents."""

    text: str
    lines: list[str]


class RemovedShoppingList(Struct):
    """The name of a deleted list."""

    name: str


class ProductPreferenceView(Struct):
    """The products to use or avoid for a shopping list item, by product number."""

    key: str
    """The item's GTIN or normalized words."""
    only: list[int]
    exclude: list[int]


class SaveShoppingList(RpcRequest[SavedListView], tag="shopping_list.add"):
    """Save a named shopping list, given as plain text or in the link encoding that includes product preferences."""

    permission = Permission.PURCHASING_WRITE
    name: str
    text: str = ""
    encoded: str = ""


class RemoveShoppingList(RpcRequest[RemovedShoppingList], tag="shopping_list.remove"):
    """Remove a saved list."""

    permission = Permission.PURCHASING_WRITE
    name: str


class ListShoppingLists(RpcRequest[SavedListCollection], tag="shopping_list.list"):
    """List your saved lists."""

    permission = Permission.PURCHASING_READ


class GetShoppingList(RpcRequest[SavedListView], tag="shopping_list.show"):
    """Show the contents of a saved list."""

    permission = Permission.PURCHASING_READ
    name: str


class SetProductPreference(RpcRequest[ProductPreferenceView], tag="shopping_list.set_preference"):
    """Save which products to use or avoid for an item on any shopping list. Giving none clears the preference."""

    permission = Permission.PURCHASING_WRITE
    line: str
    only: schemas.ProductNumbers = ()
    exclude: schemas.ProductNumbers = ()


class MatchShoppingList(RpcRequest[schemas.ListMatchResponse], tag="shopping_list.match"):
    """Match a shopping list against the other members' products. Needs a running node."""

    permission = Permission.PURCHASING_READ
    text: str
    near: str = ""
    """Coordinates, or a town with members."""
    ask_partners: bool = True


class PlanShoppingTrip(RpcRequest[schemas.TripPlanResponse], tag="shopping_list.plan"):
    """Plan a trip as `TripPlanRequest` does, but `near` and `end` may also be towns. Needs a running node."""

    permission = Permission.PURCHASING_READ
    is_long_running = True

    text: str
    near: str = ""
    end: str = ""
    departure: str = ""
    vehicle: schemas.VehicleName = "car"
    mode: schemas.TripModeName = "best"
    max_stops: schemas.MaxStops | None = None
    max_distance_m: schemas.MaxDistanceM | None = None
    max_minutes: schemas.MaxMinutes | None = None
    budget_minor: schemas.MaxBudgetMinor | None = None
    substitutes: bool = False
    criteria: tuple[str, ...] = ()
    solver_time_s: Annotated[int, Meta(ge=0, le=MAX_MEMBER_SOLVER_S)] = 0
    ask_partners: bool = True
