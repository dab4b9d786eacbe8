"""Propose, list and end advertisements."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TypeVar

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import _
from coopnode.modules.marketing import promotions
from coopnode.modules.marketing.advertisements import rpc_schemas as schemas
from coopnode.modules.marketing.advertisements import service
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.governance.operations import create_proposal
from coopnode.node.governance.rpc_schemas import CreateProposal, ProposalView
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import (
    URL_PATTERN,
    AdvertisementContent,
    SharedPromotion,
    format_approval,
    format_stop,
)

ViewT = TypeVar("ViewT", schemas.AdvertisementView, schemas.ContributionView)


def list_advertisements(tx: Transaction, context: NodeContext, _request: object = None) -> schemas.AdvertisementList:
    """Return all advertisements and contributions, latest first."""
    catalog = CatalogReader(tx, context)
    contributions = sorted(service.load_contributions(tx, context, catalog).values(), key=lambda view: -view.at_ms)
    return schemas.AdvertisementList(service.build_views(tx, context, catalog), contributions)


def add_advertisement(tx: Transaction, context: NodeContext, request: schemas.AddAdvertisement) -> ProposalView:
    """Publish an advertisement and submit the proposal to show it. Raises NodeError."""
    common = promotions.parse_content(context, request.title, request.first_day, request.last_day, request.image)
    if not re.match(URL_PATTERN, request.url):
        raise InvalidInputError(
            "Enter a link such as https://example.org, without spaces, accents or a user name."
        ).for_field("url")
    if common.image is None:
        raise InvalidInputError("Upload an image.").for_field("file")
    contribution = _require_by_id(list_advertisements(tx, context).contributions, request.contribution)
    content = AdvertisementContent(
        **asdict(common), sponsor=contribution.sponsor, url=request.url, contribution=bytes.fromhex(contribution.id)
    )
    advertisement = _load_advertisement(tx, context, promotions.add_promotion(tx, context, content))
    title = _("Show an advertisement for {name}", name=content.sponsor)
    text = format_approval(advertisement)
    return create_proposal(tx, context, CreateProposal(title, text, closes=request.closes))


def stop_advertisement(tx: Transaction, context: NodeContext, request: schemas.StopAdvertisement) -> ProposalView:
    """Submit the proposal to end an advertisement early. Raises NodeError."""
    view = _require_by_id(list_advertisements(tx, context).advertisements, request.advertisement)
    # Only the ID is quoted: the advertiser could choose a name that no proposal may contain.
    title = _("End the advertisement {id}", id=view.id[:8])
    text = format_stop(_load_advertisement(tx, context, view.id))
    return create_proposal(tx, context, CreateProposal(title, text, closes=request.closes))


def remove_advertisement(tx: Transaction, context: NodeContext, request: schemas.RemoveAdvertisement) -> PublishResult:
    """Withdraw one of this member's advertisements. Raises NodeError."""
    view = _require_by_id(list_advertisements(tx, context).advertisements, request.advertisement)
    if not view.is_own:
        raise NodeError("Another member proposed this advertisement. Propose to end it instead.")
    if view.status in ("upcoming", "running"):  # The approval would outlast the record.
        raise NodeError("The members have approved this advertisement. Propose to end it instead.")
    promotions.remove_copy(tx, context, view.id)
    return PublishResult(get_publication_status(tx, context))


def _load_advertisement(
    tx: Transaction, context: NodeContext, advertisement_id: str
) -> SharedPromotion[AdvertisementContent]:
    return promotions.load_promotions(tx, context, CatalogReader(tx, context), AdvertisementContent)[advertisement_id]


def _require_by_id(views: Iterable[ViewT], text: str) -> ViewT:
    matches = [view for view in views if text and view.id.startswith(text.lower())]
    if len(matches) != 1:
        raise NotFoundError(
            "'{text}' does not identify one entry. Enter an ID from the list.", text=truncate_input(text)
        )
    return matches[0]


OPERATIONS = (
    query(schemas.ListAdvertisements, list_advertisements),
    mutation(schemas.AddAdvertisement, add_advertisement),
    mutation(schemas.StopAdvertisement, stop_advertisement),
    mutation(schemas.RemoveAdvertisement, remove_advertisement),
)
