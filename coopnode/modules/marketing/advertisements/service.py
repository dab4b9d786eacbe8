"""Decide which advertisements run, and whose turn it is. Nothing here knows the visitor, and nothing is counted."""

from __future__ import annotations

from collections import defaultdict

from coopnode.modules.marketing import votes
from coopnode.modules.marketing.advertisements.rpc_schemas import (
    AdvertisementStatus,
    AdvertisementView,
    ContributionView,
)
from coopnode.modules.marketing.promotions import get_image_path, get_today, load_promotions
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import AdvertisementContent, SharedPromotion
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.shop.treasury.journal_books import get_payee
from coopnode.shop.treasury.reports import load_journal

ADMIN_PATH = "/admin/advertisements"
ROTATION_MS = 60_000


def load_contributions(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> dict[str, ContributionView]:
    """Return the contributions that name their donor and were not reversed, by ID."""

    def load() -> dict[str, ContributionView]:
        views = (
            ContributionView(
                entry.entry_id.hex(), name, PriceSchema.from_minor(entry.amount_minor, entry.currency), entry.at_ms
            )
            for entry in load_journal(tx, context).valid_entries
            if entry.kind is JournalEntryKind.CONTRIBUTION and (name := get_payee(entry, catalog.get_member_name))
        )
        return {view.id: view for view in views}

    return catalog.get_or_compute("contributions", load)


def build_views(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> list[AdvertisementView]:
    """Return all advertisements, latest first."""
    advertisements = load_promotions(tx, context, catalog, AdvertisementContent).values()
    return [_build_view(tx, context, catalog, advertisement) for advertisement in advertisements]


def choose_advertisement(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> AdvertisementView | None:
    """Return the advertisement to show now. Sponsors get equal time, however many advertisements they have."""
    by_sponsor = defaultdict(list)
    for advertisement in load_promotions(tx, context, catalog, AdvertisementContent).values():
        if advertisement.content.get_phase(get_today(context)) != "running":  # saves reading the journal and the votes
            continue
        view = _build_view(tx, context, catalog, advertisement)
        if view.status == "running":
            by_sponsor[view.sponsor.casefold()].append(view)
    if not by_sponsor:
        return None
    cycle, position = divmod(context.env.now_ms() // ROTATION_MS, len(by_sponsor))
    views = list(by_sponsor.values())[position]
    return views[cycle % len(views)]


def _build_view(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, advertisement: SharedPromotion[AdvertisementContent]
) -> AdvertisementView:
    content = advertisement.content
    contribution = load_contributions(tx, context, catalog).get(content.contribution.hex())
    status: AdvertisementStatus = content.get_phase(get_today(context))
    if contribution is None or contribution.sponsor != content.sponsor:
        status = "unpaid"
    elif not votes.is_approved(tx, context, catalog, advertisement):
        status = "unapproved"
    return AdvertisementView(
        id=advertisement.id,
        sponsor=content.sponsor,
        title=content.title,
        url=content.url,
        image_path=get_image_path(advertisement) if context.config.images else "",
        first_day=content.first_day,
        last_day=content.last_day,
        status=status,
        contribution=contribution,
        is_own=context.member_id in advertisement.publishers,
    )
