"""Read campaigns with their offers.

An offer is an ordinary discount code whose key the seller has made public. Pages therefore show the very terms that
the checkout applies, also while the seller is offline.
"""

from __future__ import annotations

from hashlib import sha256

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.modules.marketing import votes
from coopnode.modules.marketing.campaigns.schemas import CampaignOfferSchema, CampaignSchema
from coopnode.modules.marketing.promotions import get_image_path, get_today, load_promotions
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import CampaignContent, SharedPromotion, get_code
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes

JointCampaign = SharedPromotion[CampaignContent]
_MIN_ID_CHARS = 8


def get_path(campaign: JointCampaign) -> str:
    """Return the path of a campaign's link."""
    return f"/campaigns/{campaign.id}"


def find_offer(campaign: JointCampaign, seller: SellerTerms) -> codes.CodeTerms | None:
    """Return the terms on which a seller takes part, or None if they do not, or no longer."""
    terms = codes.find_terms(seller, campaign.publishers.get(seller.member_id, b""))
    if terms is None or terms.code != get_code(campaign) or terms.is_used_up or seller.now_ms >= terms.until_ms:
        return None
    return terms


class CampaignReader:
    """The campaigns that this site shows, from one snapshot."""

    def __init__(self, tx: Transaction, context: NodeContext, catalog: CatalogReader | None = None) -> None:
        self._tx = tx
        self._context = context
        self._catalog = catalog or CatalogReader(tx, context)
        self.campaigns = load_promotions(tx, context, self._catalog, CampaignContent)

    def find_matches(self, text: str) -> list[JointCampaign]:
        """Return the campaigns that a code, a title or the start of an ID can mean.

        Any member can copy a title, or try texts until they get another campaign's code. Only what they cannot forge
        settles a tie of codes: the members' vote, and that this shop takes part. Nothing settles one of titles.
        """
        campaigns = self.campaigns.values()
        by_id = [campaign for campaign in campaigns if len(text) >= _MIN_ID_CHARS and campaign.id.startswith(text)]
        by_code = [campaign for campaign in campaigns if get_code(campaign) == text.upper()]
        by_title = [campaign for campaign in campaigns if campaign.content.title.upper() == text.upper()]
        matches = by_id or list(filter(self._is_featured, by_code)) or by_code
        return (
            [campaign for campaign in matches if self._context.member_id in campaign.publishers] or matches or by_title
        )

    def require(self, text: str) -> JointCampaign:
        """Return the campaign with a code, a title or the start of an ID. Raises NodeError for none or several."""
        matches = self.find_matches(text)
        if not matches:
            raise NotFoundError("This campaign does not exist, or has been withdrawn.")
        if len(matches) > 1:
            choices = "; ".join(
                f"{view.id} ({', '.join(view.publisher_names)})" for view in map(self.build_view, matches)
            )
            raise InvalidInputError(
                "Several campaigns match '{text}'. Enter one of these IDs: {choices}.",
                text=truncate_input(text),
                choices=choices,
            )
        return matches[0]

    def list_public(self) -> list[CampaignSchema]:
        """Return the running and upcoming campaigns with offers that this shop has joined or the members voted for."""
        views = (
            self.build_view(campaign)
            for campaign in self.campaigns.values()
            if campaign.content.get_phase(get_today(self._context)) != "ended" and self.is_endorsed(campaign)
        )
        return [view for view in views if view.offers]

    def list_featured(self) -> list[CampaignSchema]:
        """Return the running campaigns with offers that the members have voted onto every home page."""
        views = (
            self.build_view(campaign)
            for campaign in self.campaigns.values()
            if campaign.content.get_phase(get_today(self._context)) == "running" and self._is_featured(campaign)
        )
        return [view for view in views if view.offers]

    def build_view(self, campaign: JointCampaign) -> CampaignSchema:
        """Return a campaign with its offers. Their order changes daily, so that no shop is always first."""
        content = campaign.content
        today = get_today(self._context).encode()
        sellers = sorted(campaign.publishers, key=lambda member_id: sha256(today + member_id).digest())
        return CampaignSchema(
            id=campaign.id,
            path=get_path(campaign),
            title=content.title,
            text=content.text,
            image_path=get_image_path(campaign) if self._context.config.images else "",
            code=get_code(campaign),
            first_day=content.first_day,
            last_day=content.last_day,
            phase=content.get_phase(get_today(self._context)),
            is_featured=self._is_featured(campaign),
            publisher_names=tuple(map(self._catalog.get_member_name, sellers)),
            offers=tuple(offer for seller in sellers if (offer := self._build_offer(campaign, seller))),
        )

    def build_public_view(self, campaign: JointCampaign) -> CampaignSchema:
        """Return a campaign for buyers, without the text and image unless this site endorses it."""
        view = self.build_view(campaign)
        return view if self.is_endorsed(campaign) else replace(view, text="", image_path="")

    def is_endorsed(self, campaign: JointCampaign) -> bool:
        """Return whether this shop has joined a campaign or the members have voted for it."""
        return votes.is_endorsed(self._tx, self._context, self._catalog, campaign)

    def _is_featured(self, campaign: JointCampaign) -> bool:
        return votes.is_approved(self._tx, self._context, self._catalog, campaign)

    def _build_offer(self, campaign: JointCampaign, member_id: bytes) -> CampaignOfferSchema | None:
        terms = find_offer(campaign, SellerTerms(self._tx, self._context, member_id))
        if terms is None or not self._catalog.visibility.takes_orders(member_id):
            return None
        return CampaignOfferSchema(
            member=member_id.hex(),
            member_name=self._catalog.get_member_name(member_id),
            discount_bp=terms.discount_bp,
            amount=PriceSchema.from_minor(terms.amount_minor, terms.currency) if terms.amount_minor else None,
            minimum=PriceSchema.from_minor(terms.minimum_minor, terms.currency) if terms.minimum_minor else None,
            skus=terms.skus,
        )
