"""Requests and results of the RPC operations on guests: a seller's limits, and erasure."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class GuestLimits(Struct):
    """What a seller risks on orders that are not paid yet."""

    stock_percent: int = 50
    """The share of a product's stock, a day's places or a code's uses that unsecured orders hold together."""
    confirmed_percent: int = 75
    """The share up to which buyers can still order whose email address was confirmed on this site."""
    payment_days: int = 7
    """Days until an order expires that is not paid in advance as agreed, or a guest's order that is not accepted."""
    pickup_days: int = 10
    """Days until a guest's unpaid order expires if it is not collected."""


class BlockedBuyer(Struct):
    """Someone who cannot order from this seller. A `member` includes their site; a `site` spares the member."""

    id: str
    kind: Literal["member", "site", "company", "email", "phone"]
    name: str


class GuestSettingsView(Struct):
    """A seller's guest limits and blocked buyers."""

    limits: GuestLimits
    blocked: list[BlockedBuyer]


class GetGuestSettings(RpcRequest[GuestSettingsView], tag="guest.show"):
    """Show your limits and the blocked buyers."""

    permission = Permission.SETTINGS_READ


class SetGuestLimits(RpcRequest[GuestSettingsView], tag="guest.set"):
    """Change your limits. They also apply to open orders."""

    permission = Permission.SETTINGS_WRITE
    # None keeps a value.
    stock_percent: Annotated[
        int | None, Option("Share of a product's stock or a day's places that unpaid orders may hold.")
    ] = None
    confirmed_percent: Annotated[int | None, Option("The same, for buyers who are signed in on your site.")] = None
    payment_days: Annotated[
        int | None, Option("Days after the due date until an order not paid in advance expires.")
    ] = None
    pickup_days: Annotated[int | None, Option("Days until a guest's unpaid order expires if it is not picked up.")] = (
        None
    )


class BlockBuyer(RpcRequest[GuestSettingsView], tag="guest.block"):
    """Refuse or admit a buyer, given either as `buyer` or by one of their orders."""

    permission = Permission.SETTINGS_WRITE
    buyer: str = ""
    """An email address, or the name or ID of a member, a company or a blocked buyer."""
    is_blocked: bool = True
    order: str = ""
    site_only: bool = False
    """Refuse those who order through a member's site, but not the member."""


class ErasedGuestData(Struct):
    """The numbers of checkouts, goal rooms and reports from which a guest was erased."""

    checkouts: int
    rooms: int
    reports: int


class EraseGuestData(RpcRequest[ErasedGuestData], tag="guest.erase"):
    """Erase the checkouts, goal rooms and reports of the guest who entered EMAIL on your site.

    Orders that are not accepted yet are canceled. Your own sales records and invoices are kept.
    """

    permission = Permission.SETTINGS_WRITE
    email: str
