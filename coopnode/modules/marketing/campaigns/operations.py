"""Start, join and leave campaigns, propose them to the members, and report this shop's results."""

from __future__ import annotations

import re
from collections import defaultdict

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _
from coopnode.common.money import parse_price_input
from coopnode.common.unicode import normalize_unicode
from coopnode.modules.marketing import promotions
from coopnode.modules.marketing.campaigns import rpc_schemas as schemas
from coopnode.modules.marketing.campaigns.schemas import CampaignSchema
from coopnode.modules.marketing.campaigns.service import CampaignReader, JointCampaign
from coopnode.modules.marketing.promotions import get_today
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.operations import create_proposal
from coopnode.node.governance.rpc_schemas import CreateProposal, ProposalView, ResolveEffect, SpendEffect
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import (
    CODE_PREFIX_PATTERN,
    MAX_TEXT_CHARS,
    CampaignContent,
    format_approval,
    format_stop,
    get_code,
)
from coopnode.protocol.crypto.discount_codes import normalize_code
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.discounts.operations import build_code_view, set_discount_code
from coopnode.shop.discounts.rpc_schemas import DiscountCodeView, SetDiscountCode
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import OrderTable


def list_campaigns(tx: Transaction, context: NodeContext, _request: schemas.ListCampaigns) -> schemas.CampaignList:
    """Return the campaigns that have not ended, and those that this member took part in."""
    reader = CampaignReader(tx, context)
    views = [
        reader.build_view(campaign)
        for campaign in reader.campaigns.values()
        if context.member_id in campaign.publishers or campaign.content.get_phase(get_today(context)) != "ended"
    ]
    return schemas.CampaignList(views)


def get_campaign(tx: Transaction, context: NodeContext, request: schemas.GetCampaign) -> schemas.CampaignReport:
    """Return a campaign with this shop's offer and results, which no other member sees."""
    reader = CampaignReader(tx, context)
    campaign = reader.require(request.campaign)
    own = _find_own_code(tx, context, campaign)
    return schemas.CampaignReport(
        campaign=reader.build_view(campaign),
        is_participant=context.member_id in campaign.publishers,
        own_offer=None if own is None else build_code_view(tx, context, own),
        results=_sum_sales(tx, get_code(campaign)),
    )


def add_campaign(tx: Transaction, context: NodeContext, request: schemas.AddCampaign) -> CampaignSchema:
    """Start a campaign. Raises InvalidInputError."""
    common = promotions.parse_content(context, request.title, request.first_day, request.last_day, request.image)
    text = _parse_text(request.text)
    prefix = normalize_code(request.code_prefix) or _suggest_prefix(common.title)
    if not re.match(CODE_PREFIX_PATTERN, prefix):
        raise InvalidInputError("Use up to 20 letters from A to Z and digits.").for_field("code_prefix")
    content = CampaignContent(**asdict(common), text=text, code_prefix=prefix)
    campaign_id = promotions.add_promotion(tx, context, content)
    reader = CampaignReader(tx, context)
    return reader.build_view(reader.require(campaign_id))


def join_campaign(tx: Transaction, context: NodeContext, request: schemas.JoinCampaign) -> DiscountCodeView:
    """Create or replace this shop's discount code for a campaign, and make it public. Raises NodeError."""
    campaign = _require_open(tx, context, request.campaign)
    code = get_code(campaign)
    if not request.skus:
        raise InvalidInputError("Choose at least one product.").for_field("skus")
    if codes.load_code(tx, code) and not campaign.publishers.get(context.member_id):
        raise InvalidInputError("You already use the code {name} for something else. Remove it first.", name=code)
    terms = SetDiscountCode(
        code=code,
        percent=request.percent,
        amount=request.amount,
        minimum=request.minimum,
        first_day=campaign.content.first_day,
        last_day=campaign.content.last_day,
        max_uses=request.max_uses,
        skus=request.skus,
        replace=True,
    )
    view = set_discount_code(tx, context, terms)
    own = codes.load_code(tx, code)
    assert own is not None, "it has just been saved"
    promotions.publish_copy(tx, context, campaign.encoded, own.key)
    return view


def leave_campaign(tx: Transaction, context: NodeContext, request: schemas.LeaveCampaign) -> PublishResult:
    """Withdraw this shop's offer and its copy of the campaign. Orders that have been placed keep their discount."""
    campaign = CampaignReader(tx, context).require(request.campaign)
    if own := _find_own_code(tx, context, campaign):
        codes.delete_code(tx, context, own)
    promotions.remove_copy(tx, context, campaign.id)
    return PublishResult(get_publication_status(tx, context))


def propose_campaign(tx: Transaction, context: NodeContext, request: schemas.ProposeCampaign) -> ProposalView:
    """Submit the proposal to put a campaign on every home page, or to take it off. Raises NodeError."""
    campaign = _require_open(tx, context, request.campaign)
    content = campaign.content
    if request.stop:
        title = _("Take “{title}” off the home pages", title=content.title)
    else:
        title = _("Put “{title}” on every home page", title=content.title)
    text = format_stop(campaign) if request.stop else format_approval(campaign)
    effect = _parse_budget(request, context.config.currency)
    return create_proposal(tx, context, CreateProposal(title, text, effect, closes=request.closes))


def _parse_text(text: str) -> str:
    if len(text.strip()) > MAX_TEXT_CHARS:
        error = InvalidInputError("Shorten the text to {limit} characters.", limit=MAX_TEXT_CHARS)
        raise error.for_field("text")
    return text.strip()


def _parse_budget(request: schemas.ProposeCampaign, currency: str) -> ResolveEffect | SpendEffect:
    recipient = request.to.strip()
    amount_minor = parse_price_input(request.budget or "0", currency, "budget")
    if bool(amount_minor) != bool(recipient):
        raise InvalidInputError("Enter both a budget and who receives it, or neither.").for_field("to")
    return SpendEffect(amount_minor, currency, recipient) if recipient else ResolveEffect()


def _require_open(tx: Transaction, context: NodeContext, text: str) -> JointCampaign:
    campaign = CampaignReader(tx, context).require(text)
    if campaign.content.get_phase(get_today(context)) == "ended":
        raise NodeError("This campaign has ended.")
    return campaign


def _suggest_prefix(title: str) -> str:
    unaccented = normalize_unicode("NFKD", title.upper()).encode("ascii", "ignore").decode()
    word = re.search("[A-Z0-9]{4,20}", unaccented)
    return word[0] if word else "COOP"


def _find_own_code(tx: Transaction, context: NodeContext, campaign: JointCampaign) -> codes.OwnCode | None:
    key = campaign.publishers.get(context.member_id, b"")
    terms = codes.find_terms(SellerTerms(tx, context, context.member_id), key)
    if terms is None:
        return None
    # After a restore, peers may have returned the published terms of a code that the backup lacks.
    return codes.load_code(tx, terms.code) or codes.OwnCode(key, terms, None)


def _sum_sales(tx: Transaction, code: str) -> list[schemas.CampaignSales]:
    by_currency: defaultdict[str, list[OrderTotal]] = defaultdict(list)
    for thread_id in tx.table(OrderTable).list_discount_uses(code):
        if order := reduce_thread(load_thread(tx, thread_id)):
            by_currency[order.currency].append(order.total)
    results = []
    for currency, totals in sorted(by_currency.items()):
        total_minor = sum(total.total_minor for total in totals)
        discount_minor = sum(share.amount_minor for total in totals for share in total.allowances)
        results.append(
            schemas.CampaignSales(
                len(totals),
                PriceSchema.from_minor(total_minor, currency),
                PriceSchema.from_minor(discount_minor, currency),
            )
        )
    return results


OPERATIONS = (
    query(schemas.ListCampaigns, list_campaigns),
    query(schemas.GetCampaign, get_campaign),
    mutation(schemas.AddCampaign, add_campaign),
    mutation(schemas.JoinCampaign, join_campaign),
    mutation(schemas.LeaveCampaign, leave_campaign),
    mutation(schemas.ProposeCampaign, propose_campaign),
)
