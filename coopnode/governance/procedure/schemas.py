"""What a member sees of a proposal's amendments, candidates, recusal and proxies."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.governance.schemas import WordingChangeSchema

CandidateStatus = Literal["nominated", "accepted", "declined"]


class PendingAmendment(Struct):
    """An amendment that has not been adopted."""

    id: str
    author_name: str
    changes: tuple[WordingChangeSchema, ...]
    """Compared with the current wording."""
    support: str
    """Who supports it, and what its adoption needs."""
    can_endorse: bool


class AdoptedAmendment(Struct):
    """An amendment as the minutes record it."""

    block: int
    text: str
    changes: tuple[WordingChangeSchema, ...]


class ElectionCandidate(Struct):
    """A candidate and their answer to the nomination."""

    member: str
    name: str
    status: CandidateStatus
    status_text: str


class ProposalProcedure(Struct):
    """The procedural state of a proposal, and what this node's member can do about it."""

    notes: tuple[str, ...]
    """Who is recused and why, and which of this member's proxies apply."""
    pending: tuple[PendingAmendment, ...]
    adopted: tuple[AdoptedAmendment, ...]
    candidates: tuple[ElectionCandidate, ...]
    can_withdraw: bool
    can_amend: bool
    can_nominate: bool
    can_accept: bool
    can_decline: bool
