"""Public read-only views of governance data, shared by the API and the web pages.

An instance is created per request and bound to one snapshot. Data that concerns only the node's operator is left out.
"""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance import labels, minutes, parameter_history
from coopnode.governance.block_summary import BlockChange
from coopnode.governance.labels import PhraseRenderer
from coopnode.governance.minutes import BlockSummary
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance.polls import PollTally
from coopnode.storage import Transaction

ACTIVE_STATES = ("open", "notice", "proposed", "counting", "carried")
"""States of unfinished proposals, in display order."""


class GovernanceViews:
    """Governance queries for one request."""

    def __init__(self, tx: Transaction, context: NodeContext, catalog: CatalogReader) -> None:
        self._tx = tx
        self._context = context
        self._chronicle = minutes.get_minutes_cache(context)
        self._voice = PhraseRenderer(lambda member_id: self._chronicle.get_member_name(catalog, member_id))
        self.governance = GovernanceView(tx, context, catalog)

    def list_proposals(self, limit: int, offset: int) -> Json:
        """Return a page of proposals: open, then other active ones, then finished ones newest first."""
        polls = sorted(self.governance.list_polls(), key=_proposal_sort_key)
        counts = self._get_final_counts()
        items = [self._with_final_tally(poll, counts) for poll in polls[offset : offset + limit]]
        return {"total": len(polls), "limit": limit, "offset": offset, "proposals": items}

    def get_proposal(self, proposal_id: bytes) -> Json:
        """Return a proposal with its text, ballots, comments and entries in the minutes. Raises NotFoundError."""
        proposal = next(
            (candidate for candidate in self.governance.list_proposals() if candidate.statement_id == proposal_id), None
        )
        if proposal is None:
            raise NotFoundError("Proposal not found.")
        details = self._with_final_tally(self.governance.serialize_detail(proposal), self._get_final_counts())
        del details["mine"]
        entries = [
            {"page": block.slot, "time_ms": block.time_ms} | entry
            for block in self._get_blocks()
            if any(change.poll is not None and change.poll.poll_id == proposal_id for change in block.changes)
            for entry in minutes.serialize_block(block, self._voice)["entries"]
            if entry["poll"] == proposal_id.hex()
        ]
        return details | {"minutes": entries}

    def list_minutes(self, limit: int, offset: int) -> Json:
        """Return a page of the minutes, newest block first."""
        blocks = self._get_blocks()
        selected = blocks[::-1][offset : offset + limit]
        items = [minutes.serialize_block(block, self._voice, all_voters=False) for block in selected]
        return {"total": len(blocks), "limit": limit, "offset": offset, "pages": items}

    def get_block(self, slot: str) -> Json:
        """Return one block of the minutes with the full list of voters. Raises NotFoundError."""
        block = next((candidate for candidate in self._get_blocks() if str(candidate.slot) == slot), None)
        if block is None:
            raise NotFoundError("The minutes have no entry with this number. Some numbers are skipped.")
        return minutes.serialize_block(block, self._voice)

    def get_policy(self, name: str) -> Json:
        """Return a policy parameter with its history. Raises NotFoundError."""
        policy = next((candidate for candidate in self.governance.list_policy() if candidate["name"] == name), None)
        if policy is None:
            raise NotFoundError("Policy not found.")
        return policy | {
            "history": parameter_history.get_parameter_history(self._tx, self._context.require_membership(), name)
        }

    def list_members(self, limit: int, offset: int) -> Json:
        """Return a page of all current and former members, in order of joining."""
        members = self.governance.list_roster()
        return {"total": len(members), "limit": limit, "offset": offset, "members": members[offset : offset + limit]}

    def _get_blocks(self) -> Sequence[BlockSummary]:
        return self._chronicle.get_blocks(self._tx, self._context)

    def _with_final_tally(self, proposal: Json, counts: dict[str, BlockChange]) -> Json:
        """Add the deciding tally to a proposal that has been decided."""
        change = counts.get(proposal["id"])
        if change is None or change.poll is None or change.count is None or proposal["state"] in ("open", "counting"):
            return proposal
        tally = PollTally(change.count, len(change.poll.voters), change.poll.quorum)
        return proposal | {"tally": labels.serialize_tally(tally, self.governance.get_fields(change.poll.proposal))}

    def _get_final_counts(self) -> dict[str, BlockChange]:
        """Return the latest finalized count of each poll."""
        changes = (change for block in self._get_blocks() for change in block.changes)
        return {
            counted.poll.poll_id.hex(): counted
            for counted in changes
            if counted.poll is not None and counted.count is not None
        }


def _proposal_sort_key(proposal: Json) -> tuple[int, int]:
    """Sort active proposals by state and closing time. Finished ones keep their newest-first order."""
    if proposal["state"] not in ACTIVE_STATES:
        return len(ACTIVE_STATES), 0
    return ACTIVE_STATES.index(proposal["state"]), proposal["closes_ms"] or -proposal["updated_at_ms"]
