"""Requests and results of the operations on shares, rebates and the annual report."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.catalog.schemas import PriceSchema

UNCONFIRMED = "unconfirmed"
"""The error code of a division that needs `DivideRebate.checked`."""


class ShareView(NamedMember):
    """A current or former member's share, in one currency."""

    is_current: bool
    since_ms: int
    subscribed: PriceSchema
    paid: PriceSchema
    repaid: PriceSchema
    outstanding: PriceSchema
    """What the member still has to pay. Negative if the co-op has to repay it."""


class ShareRegister(Struct):
    """One share for each member, sorted by name."""

    as_of_ms: int
    price: PriceSchema
    shares: list[ShareView]


class RebatePartView(NamedMember):
    """A member's purchases from a supplier, and the resulting part of the rebate."""

    purchases: PriceSchema
    amount: PriceSchema


class RebateView(Struct):
    """A supplier's rebate. Without `parts`, it is income of the co-op."""

    id: str
    at_ms: int
    supplier: str
    description: str
    amount: PriceSchema
    purchases: PriceSchema
    parts: list[RebatePartView]
    month: int | None
    """The month, as YYYYMM, whose statements have the parts."""


class OwnPurchasesView(Struct):
    """The member's shares of group buys with a supplier: by its own orders, and as `reported` by the organizers."""

    supplier: str
    year: int
    is_understated: bool
    billed: PriceSchema
    """With tax, deposits and freight, which earn no rebate."""
    net: PriceSchema
    canceled: PriceSchema
    """Net, including returns."""
    reported: PriceSchema


class RebateList(Struct):
    """The rebates in force and the reversed ones, each newest first."""

    rebates: list[RebateView]
    is_treasurer: bool
    own_purchases: list[OwnPurchasesView]
    reversed_rebates: list[RebateView]


class DecisionView(Struct):
    """A finished vote."""

    title: str
    at_ms: int
    is_passed: bool
    voter_count: int
    eligible_count: int


class AnnualFigure(Struct):
    """One amount of the annual report."""

    name: str
    label: Message
    amount: PriceSchema
    heading: Message
    """Of its section, whose figures are consecutive."""


class AnnualReport(Struct):
    """A calendar year in UTC, like the treasury's months."""

    year: int
    has_ended: bool
    joined_count: int
    left_count: int
    member_count: int
    turnout_percent: int | None
    """The share of all eligible members' ballots that were cast; None without votes."""
    decisions: list[DecisionView]
    finances: dict[str, list[AnnualFigure]]
    """By currency."""
    refunds_due: dict[str, PriceSchema]
    """The year's patronage refunds that are unpaid today. They grow as fees come in, so no closing fixes them."""
    is_closed: bool
    """Whether the treasurer has closed the year. Until then, its figures are provisional."""


class GetShareRegister(RpcRequest[ShareRegister], tag="ownership.shares"):
    """Show what each member has subscribed, paid and been repaid."""

    permission = Permission.TREASURY_READ


class ListRebates(RpcRequest[RebateList], tag="ownership.rebates"):
    """List the suppliers' rebates with each member's part."""

    permission = Permission.TREASURY_READ


class DivideRebate(RpcRequest[RebateView], tag="ownership.divide"):
    """Divide a recorded rebate by the members' purchases from its supplier. Treasurer only."""

    permission = Permission.TREASURY_WRITE

    rebate: str
    """The ID of the journal entry, or its start."""
    report: str
    """CSV with a member's name or ID and their purchases in each row."""
    total: str
    """All purchases according to the supplier, which the rows must add up to."""
    year: str = ""
    """In place of a report: use this year's group buys with the supplier."""
    checked: bool = False
    """Whether the treasurer has checked the year's group buys against the supplier's invoices."""


class GetAnnualReport(RpcRequest[AnnualReport], tag="ownership.report"):
    """Show the annual report for the members' meeting. YEAR defaults to the last finished one, if any."""

    permission = Permission.TREASURY_READ

    year: Annotated[str, Argument()] = ""
