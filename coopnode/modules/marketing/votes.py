"""The votes that put a promotion on every site, or take it off.

They are ordinary resolutions or spending proposals with a fixed first line, so members on any release can vote on them
and read what they decide. See protocol/spec/catalog.md, section 1.15.
"""

from __future__ import annotations

import re

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import offices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.effects import MOTION

_DECISION_LINE = re.compile(r"(?P<verb>Show|Stop showing) \[this promotion\]\((?P<path>[a-z0-9/#]+)\) on every site\.")


def format_decision(path: str, details: str, *, is_shown: bool) -> str:
    """Return the text of a proposal about the promotion that voters can see at *path*."""
    verb = "Show" if is_shown else "Stop showing"
    return f"{verb} [this promotion]({path}) on every site.\n\n{details}"


def find_approved_proposer(tx: Transaction, context: NodeContext, catalog: CatalogReader, path: str) -> bytes | None:
    """Return who proposed the latest decision about the promotion at *path*, or None unless it is to show it."""
    return catalog.get_or_compute("promotion decisions", lambda: _load_decisions(tx, context)).get(path)


def _load_decisions(tx: Transaction, context: NodeContext) -> dict[str, bytes | None]:
    decisions = {}
    for proposal, _outcome in offices.list_passed_proposals(tx, context.require_coop()):
        # A choice among options passes whichever of them wins.
        if proposal.effect["kind"] not in ("resolve", "spend") or proposal.fields["method"] != MOTION:
            continue
        first_line = proposal.fields.get("text", "").partition("\n")[0].rstrip()
        if match := _DECISION_LINE.fullmatch(first_line):
            decisions[match["path"]] = proposal.member_id if match["verb"] == "Show" else None
    return decisions
