"""The votes that put a promotion on every site, or take it off.

They are ordinary resolutions or spending proposals with a fixed text, so members on any release can vote on them
and read what they decide. See protocol/spec/catalog.md, section 1.15.
"""

from __future__ import annotations

from collections import defaultdict

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import offices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import promotions
from coopnode.protocol.catalog.promotions import PromotionContent, SharedPromotion
from coopnode.protocol.governance.effects import MOTION


def is_approved(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, promotion: SharedPromotion[PromotionContent]
) -> bool:
    """Return whether the members have voted to show a promotion, and not since to stop it."""
    texts_by_id = catalog.get_or_compute("promotion decisions", lambda: _load_passed_texts(tx, context))
    return promotions.is_approved(promotion, texts_by_id.get(promotion.id, ()))


def _load_passed_texts(tx: Transaction, context: NodeContext) -> dict[str, list[str]]:
    texts_by_id = defaultdict(list)
    for proposal, _outcome in offices.list_passed_proposals(tx, context.require_coop()):
        # A choice among options passes whichever of them wins.
        if proposal.effect["kind"] not in ("resolve", "spend") or proposal.fields["method"] != MOTION:
            continue
        text = proposal.fields.get("text", "")
        if decision := promotions.parse_decision(text):
            texts_by_id[decision.promotion_id].append(text)
    return texts_by_id


def is_endorsed(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, promotion: SharedPromotion[PromotionContent]
) -> bool:
    """Return whether this site shows a promotion's text and image: its member publishes it, or it is approved."""
    return context.member_id in promotion.publishers or is_approved(tx, context, catalog, promotion)
