"""The votes that put a promotion on every site, or take it off.

They are ordinary resolutions or spending proposals with a fixed first line, so members on any release can vote on them
and read what they decide. See protocol/spec/catalog.md, section 1.15.
"""

from __future__ import annotations

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import offices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import PromotionDecision, parse_decision
from coopnode.protocol.governance.effects import MOTION


def find_approved_proposer(tx: Transaction, context: NodeContext, catalog: CatalogReader, path: str) -> bytes | None:
    """Return who proposed the latest decision about the promotion at *path*, or None unless it is to be shown."""
    proposers = catalog.get_or_compute("promotion decisions", lambda: _load_latest_decisions(tx, context))
    return proposers.get(PromotionDecision(path, is_shown=True))


def _load_latest_decisions(tx: Transaction, context: NodeContext) -> dict[PromotionDecision, bytes]:
    by_path = {}
    for proposal, _outcome in offices.list_passed_proposals(tx, context.require_coop()):
        # A choice among options passes whichever of them wins.
        if proposal.effect["kind"] not in ("resolve", "spend") or proposal.fields["method"] != MOTION:
            continue
        if decision := parse_decision(proposal.fields.get("text", "")):
            by_path[decision.path] = (decision, proposal.member_id)
    return dict(by_path.values())
