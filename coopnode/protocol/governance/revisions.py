"""How a proposal changes between its submission and the vote: amendments, nominations and dates.

A revised proposal keeps the ID, author and signed bytes of the original. Only its `fields` differ, so code that reads
them sees the wording that members vote on. See protocol/spec/voting.md, section 1.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.charter import RULE_BOUNDS, VotingRule
from coopnode.protocol.governance.statements import SignedStatement

WORDING_FIELDS = ("title", "text", "options", "seats", "effect")
"""The fields of a proposal that an amendment replaces."""
MAX_HOLD_WINDOW_MS = DAY_MS
"""The longest voting period that a hold can ask for. A longer one in the voting rule still applies."""
AMENDABLE_EFFECT_FIELDS = frozenset({"value", "rule", "term_ms", "amount_minor", "for_ms"})
"""All other fields say what or whom a proposal is about, and an amendment must be germane."""
NOMINATED = "nominated"
ACCEPTED = "accepted"
DECLINED = "declined"


class ProposalRevisions(Struct, frozen=True):
    """The amendments and nominations that blocks have recorded for a poll."""

    version: int = 0
    """Number of changes to the wording or the list of candidates. A ballot counts only for the version it names."""
    amendment: SignedStatement | None = None
    """The latest adopted amendment."""
    base_id: bytes | None = None
    """ID of the latest amendment that a majority adopted. After one, the proposer has no special rights."""
    adopted_ids: tuple[bytes, ...] = ()
    """The amendments that the proposer has adopted, none of which can be adopted again."""
    endorsements: tuple[tuple[bytes, bytes], ...] = ()
    """Sorted (amendment ID, member ID) pairs, since `base_id`."""
    nominations: tuple[tuple[bytes, bytes], ...] = ()
    """Sorted (candidate ID, nominator ID) pairs for the candidates whom the proposal does not name."""
    responses: tuple[tuple[bytes, bool], ...] = ()
    """Sorted (candidate ID, whether they accept) pairs."""

    def get_status(self, candidate_id: bytes) -> str:
        """Return NOMINATED, ACCEPTED or DECLINED for a candidate."""
        return {None: NOMINATED, True: ACCEPTED, False: DECLINED}[dict(self.responses).get(candidate_id)]

    def to_row(self) -> list[Any]:
        """Return the list that is stored in the poll's state entry."""
        amendment = None if self.amendment is None else self.amendment.signed.to_bytes()
        tables = ([list(pair) for pair in pairs] for pairs in (self.endorsements, self.nominations, self.responses))
        return [self.version, amendment, self.base_id, list(self.adopted_ids), *tables]


def parse_revisions(row: list[Any]) -> ProposalRevisions:
    """Return the revisions in a poll's decoded state entry."""
    version, amendment, base_id, adopted_ids, *tables = row
    return ProposalRevisions(
        version,
        None if amendment is None else statements.decode_statement(amendment),
        base_id,
        tuple(adopted_ids),
        *(tuple(map(tuple, pairs)) for pairs in tables),
    )


def revise_proposal(
    proposal: SignedStatement, amendment: SignedStatement | None, nominees: Iterable[bytes] = ()
) -> SignedStatement:
    """Return a proposal with the wording of `amendment` and with `nominees` added to its candidates, in ID order."""
    fields = dict(statements.decode_statement(proposal.signed.to_bytes()).fields)
    if amendment is not None:
        fields |= {name: amendment.fields[name] for name in WORDING_FIELDS}
    if added := sorted(nominees):
        fields["effect"] = {**fields["effect"], "candidates": [*fields["effect"]["candidates"], *added]}
        fields["options"] = [*fields["options"], *(nominee.hex() for nominee in added)]
    return replace(proposal, fields=fields)


def check_germane(proposal: SignedStatement, amendment: SignedStatement) -> None:
    """Raise ProtocolError (bad_action) if an amendment changes what or whom the original proposal is about."""
    original, amended = (
        {name: value for name, value in statement.effect.items() if name not in AMENDABLE_EFFECT_FIELDS}
        for statement in (revise_proposal(proposal, None), amendment)
    )
    if original != amended:
        raise ProtocolError(RejectionReason.BAD_ACTION, "an amendment cannot change what or whom a proposal is about")


def get_voting_period(fields: Mapping[str, Any], rule: VotingRule, earliest_ms: int) -> tuple[int, int]:
    """Return when voting on a proposal opens and closes, if its notice period ends at `earliest_ms`.

    Requested dates give way to the rule: a proposal recorded late still gets its full notice and minimum voting period.
    """
    if fields["effect"]["kind"] in ("hold", "grant_vote"):  # The proposer gains from every day without a result.
        return earliest_ms, earliest_ms + rule.get_window_ms(min(fields["window_ms"], MAX_HOLD_WINDOW_MS))
    # An open appeal delays an expulsion, so the appellant cannot postpone it.
    requested_ms = 0 if fields["effect"]["kind"] == "appeal" else fields.get("opens_ms", 0)
    opens_ms = max(earliest_ms, min(requested_ms, earliest_ms + RULE_BOUNDS["notice_ms"][1]))
    window_ms = fields["closes_ms"] - opens_ms if "closes_ms" in fields else fields["window_ms"]
    return opens_ms, opens_ms + rule.get_window_ms(window_ms)
