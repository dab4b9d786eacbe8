"""Requests and results of the RPC operations on advertisements. The start of an ID is enough."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.rpc_schemas import ProposalView

AdvertisementStatus = Literal["unapproved", "unpaid", "upcoming", "running", "ended"]


class ContributionView(Struct):
    """A named contribution in the treasury's journal."""

    id: str
    sponsor: str
    amount: PriceSchema
    at_ms: int


class AdvertisementView(Struct):
    """An advertisement. Buyers see it only while it is `running`."""

    id: str
    sponsor: str
    title: str
    url: str
    image_path: str
    first_day: str
    last_day: str
    status: AdvertisementStatus
    contribution: ContributionView | None
    """None if the journal lacks it, or it was reversed."""
    is_own: bool
    """Whether this member publishes it."""


class AdvertisementList(Struct):
    """All advertisements, and the contributions for which one can be proposed."""

    advertisements: list[AdvertisementView]
    contributions: list[ContributionView]


class ListAdvertisements(RpcRequest[AdvertisementList], tag="advertisement.list"):
    """List advertisements and contributions."""

    permission = Permission.GOVERNANCE_READ


class AddAdvertisement(RpcRequest[ProposalView], tag="advertisement.add"):
    """Propose an advertisement in return for a contribution."""

    permission = Permission.GOVERNANCE_VOTE
    contribution: str
    title: Annotated[str, Input("Title", max_length=100)]
    url: Annotated[str, Input("Link", "url", max_length=400)]
    image: str
    """The hex hash of an uploaded image."""
    last_day: Annotated[str, Input("End date", "date")]
    first_day: Annotated[str, Input("Start date", "date")] = ""
    closes: str = ""


class StopAdvertisement(RpcRequest[ProposalView], tag="advertisement.stop"):
    """Propose to end ADVERTISEMENT early."""

    permission = Permission.GOVERNANCE_VOTE
    advertisement: str
    closes: Annotated[str, Option("When voting closes, or how long it lasts.")] = ""


class RemoveAdvertisement(RpcRequest[PublishResult], tag="advertisement.remove"):
    """Withdraw an ADVERTISEMENT of yours that is not approved or has ended."""

    permission = Permission.GOVERNANCE_VOTE
    advertisement: str
