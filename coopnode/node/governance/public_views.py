"""Read-only views of governance data, shared by the API and the web pages.

An instance is created per request and reads one database snapshot. Members' business is left out unless the
reader is this node's member; see `redaction`.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import asdict, replace

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import minutes, redaction, schemas
from coopnode.node.governance.labels import PhraseRenderer
from coopnode.node.governance.minutes import BlockSummary
from coopnode.node.governance.redaction import ProposalT
from coopnode.node.governance.views import ACTIVE_STATES, GovernanceView
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction


class PublicGovernanceView:
    """Governance queries for one request. `format_message` turns entries of the minutes into text.

    Set `is_member` only for a reader who has logged in. The `governance` attribute is never redacted.
    """

    def __init__(
        self,
        tx: Transaction,
        context: NodeContext,
        catalog: CatalogReader,
        format_message: Callable[[Message], str] = Message.translate,
        *,
        is_member: bool = False,
    ) -> None:
        self.is_member = is_member
        self._renderer = PhraseRenderer(catalog.get_member_name, format_message)
        self.governance = GovernanceView(tx, context, catalog)

    def list_proposals(self, limit: int, offset: int) -> schemas.ProposalListResponse:
        """Return a page of proposals: open, then other active ones, then finished ones newest first."""
        polls = sorted(self.governance.list_polls(), key=_proposal_sort_key)
        proposals = tuple(map(self.redact, polls[offset : offset + limit]))
        return schemas.ProposalListResponse(total=len(polls), limit=limit, offset=offset, proposals=proposals)

    def get_proposal(self, proposal_id: bytes) -> schemas.ProposalDetailResponse:
        """Return a proposal with its text, ballots, comments and entries in the minutes. Raises NotFoundError."""
        details = self.redact(self.governance.serialize_detail(self.governance.require_proposal(proposal_id)))
        entries = tuple(
            schemas.DatedMinutesEntrySchema(**asdict(entry), block=block.slot, time_ms=block.time_ms)
            for block in self.governance.chain.blocks
            if any(change.poll is not None and change.poll.poll_id == proposal_id for change in block.changes)
            for entry in self._serialize_block(block).entries
            if entry.poll == proposal_id.hex()
        )
        return schemas.ProposalDetailResponse(**asdict(details), minutes=entries)

    def list_minutes(self, limit: int, offset: int) -> schemas.MinutesResponse:
        """Return one page of the minutes (the co-op's record of decisions), newest block first."""
        summaries = self.governance.chain.blocks
        selected = summaries[::-1][offset : offset + limit]
        blocks = tuple(self._serialize_block(block, all_voters=False) for block in selected)
        return schemas.MinutesResponse(
            total=len(summaries), limit=limit, offset=offset, is_complete=len(blocks) == len(summaries), blocks=blocks
        )

    def get_block(self, slot: str) -> schemas.MinutesBlockSchema:
        """Return one block of the minutes with the full list of voters. Raises NotFoundError."""
        block = next((candidate for candidate in self.governance.chain.blocks if str(candidate.slot) == slot), None)
        if block is None:
            raise NotFoundError("The minutes have no entry with this number. Some numbers are skipped.")
        return self._serialize_block(block)

    def get_policy(self, name: str) -> schemas.PolicyHistoryResponse:
        """Return a policy parameter with its history. Raises NotFoundError."""
        parameter = self.governance.get_policy_parameter(name)
        if parameter is None:
            raise NotFoundError("Policy not found.")
        return parameter

    def list_members(self, limit: int, offset: int) -> schemas.RosterResponse:
        """Return a page of all current and former members, in order of joining."""
        members = self.governance.list_roster()
        if not self.is_member:
            members = [replace(member, absent_since_ms=None) for member in members]
        return schemas.RosterResponse(
            total=len(members), limit=limit, offset=offset, members=tuple(members[offset : offset + limit])
        )

    def redact(self, proposal: ProposalT) -> ProposalT:
        """Return as much of a proposal as the reader may see."""
        return proposal if self.is_member else redaction.redact_proposal(proposal, self.governance.chain)

    def _serialize_block(self, block: BlockSummary, *, all_voters: bool = True) -> schemas.MinutesBlockSchema:
        chain = self.governance.chain
        serialized = minutes.serialize_block(block, chain.decisions, self._renderer, all_voters=all_voters)
        if self.is_member:
            return serialized
        entries = (
            redaction.redact_entry(entry, change, chain, self._renderer)
            for entry, change in zip(serialized.entries, block.changes, strict=True)
        )
        return replace(serialized, entries=tuple(filter(None, entries)))


def _proposal_sort_key(proposal: schemas.ProposalSchema) -> tuple[int, int]:
    """Sort key that puts active proposals first, by state and closing time. Finished ones keep their order."""
    if proposal.state not in ACTIVE_STATES:
        return len(ACTIVE_STATES), 0
    return ACTIVE_STATES.index(proposal.state), proposal.closes_ms or -proposal.updated_at_ms
