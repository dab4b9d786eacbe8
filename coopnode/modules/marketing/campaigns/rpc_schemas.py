"""Requests and results of the RPC operations on campaigns. `campaign` is a code, a title or the start of an ID."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.marketing.campaigns.schemas import CampaignSchema
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.rpc_schemas import ProposalView
from coopnode.shop.discounts.rpc_schemas import DiscountCodeView


class CampaignList(Struct):
    """Campaigns, latest first."""

    campaigns: list[CampaignSchema]


class CampaignSales(Struct):
    """A shop's own orders with a campaign's code in one currency, less cancellations."""

    order_count: int
    total: PriceSchema
    """With tax and shipping, after discounts."""
    discount: PriceSchema


class CampaignReport(Struct):
    """A campaign with this shop's part in it."""

    campaign: CampaignSchema
    is_participant: bool
    own_offer: DiscountCodeView | None
    results: list[CampaignSales]


class ListCampaigns(RpcRequest[CampaignList], tag="campaign.list"):
    """List the campaigns that you can join or have taken part in."""

    permission = Permission.CUSTOMER_PRICES_READ


class GetCampaign(RpcRequest[CampaignReport], tag="campaign.show"):
    """Show CAMPAIGN with its offers and your own results."""

    permission = Permission.CUSTOMER_PRICES_READ
    campaign: str


class AddCampaign(RpcRequest[CampaignSchema], tag="campaign.add"):
    """Start a campaign that all members can join."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    title: Annotated[str, Input("Title", max_length=100)]
    last_day: Annotated[str, Input("End date", "date")]
    first_day: Annotated[str, Input("Start date", "date")] = ""
    text: str = ""
    image: str = ""
    """The hex hash of an uploaded image."""
    code_prefix: Annotated[str, Input("Start of the discount code", max_length=20)] = ""


class JoinCampaign(RpcRequest[DiscountCodeView], tag="campaign.join"):
    """Honor the code of CAMPAIGN for some of your products, replacing any earlier offer."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    campaign: str
    skus: Annotated[tuple[str, ...], Option("One of your products. Repeatable.", "--sku")]
    percent: Annotated[str, Option("Percentage off, such as 10."), Input("Percentage off", "percentage")] = ""
    amount: Annotated[str, Option("Amount off the order, instead."), Input("Or amount off", "amount")] = ""
    minimum: Annotated[str, Option("Least value of the goods."), Input("Minimum order", "amount")] = ""
    max_uses: Annotated[int | None, Option("How many orders can use it."), Input("Usage limit", limits=(1, None))] = (
        None
    )


class LeaveCampaign(RpcRequest[PublishResult], tag="campaign.leave"):
    """Withdraw from CAMPAIGN. It goes on as long as another member takes part."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    campaign: str


class ProposeCampaign(RpcRequest[ProposalView], tag="campaign.propose"):
    """Propose to show CAMPAIGN on every home page, and optionally to pay for it from the treasury."""

    permission = Permission.GOVERNANCE_VOTE
    campaign: str
    budget: Annotated[str, Option("The amount that the treasurer may spend.")] = ""
    to: Annotated[str, Option("Who receives the money.")] = ""
    stop: Annotated[bool, Option("Propose to take it off the home pages instead.")] = False
    closes: Annotated[str, Option("When voting closes, or how long it lasts.")] = ""
