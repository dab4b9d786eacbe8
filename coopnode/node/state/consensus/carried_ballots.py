"""Cast this member's ballot again after a nomination has voided it, with no support for the new candidate.

Otherwise anyone could wipe out the ballots that were cast during an election's discussion. A secret ballot cannot be
carried over, because its choice is not kept. See protocol/spec/voting.md, section 1.4.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.consensus.tally import PublishStatement
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.statements import BALLOT, SignedStatement
from coopnode.protocol.governance.tally import ABSTAIN
from coopnode.protocol.p2p.items import GossipItem

_KEY_PREFIX = "own_election_ballot/"
"""Followed by a poll ID in hex, the key in `meta` of a `_CastBallot`."""


class _CastBallot(Struct, array_like=True):
    """A choice, and the election as it was then."""

    choice: Any
    reason: str
    candidates: list[bytes]
    amendment_id: bytes


def track_ballot(tx: Transaction, ballot: SignedStatement, poll: PollState) -> None:
    """Record what a ballot that this node has just signed refers to, if a nomination could still void it."""
    if poll.effect["kind"] == "elect" and poll.secret is None:
        candidates = list(list_candidates(poll.effect))
        cast = _CastBallot(
            ballot.fields["choice"], ballot.fields.get("reason", ""), candidates, _get_amendment_id(poll)
        )
        tx.meta.set(_KEY_PREFIX + poll.poll_id.hex(), msgspec.msgpack.encode(cast))


def carry_ballots(validation: ValidationContext, member_id: bytes, publish: PublishStatement) -> Iterator[GossipItem]:
    """Sign the ballots again that only nominations have voided, unless the member has voted since."""
    tx = validation.tx
    for poll in validation.state.polls.values():
        if not poll.revisions.nominations or validation.now_ms >= poll.closes_at_ms:
            continue
        key = _KEY_PREFIX + poll.poll_id.hex()
        if (data := tx.meta.get(key)) is None:
            continue
        cast = msgspec.msgpack.decode(data, type=_CastBallot)
        if cast.candidates == list(list_candidates(poll.effect)):
            continue
        tx.meta.set(key, None)
        if cast.amendment_id != _get_amendment_id(poll) or poll.poll_id in own_ballots.get_pending_ballots(
            tx, member_id
        ):
            continue
        fields = {"proposal": poll.poll_id, "choice": _renumber(cast, poll), "version": poll.revisions.version}
        with suppress(ProtocolError):  # The member has lost their vote since.
            yield publish(tx, BALLOT, fields | ({"reason": cast.reason} if cast.reason else {}))


def _renumber(cast: _CastBallot, poll: PollState) -> str | list[int]:
    """Return the same choice in the option numbers of an election with more candidates."""
    if cast.choice == ABSTAIN:
        return ABSTAIN
    candidates: Sequence[bytes] = list_candidates(poll.effect)
    if poll.question.method in ("score", "star"):
        scores = dict(zip(cast.candidates, cast.choice, strict=True))
        return [scores.get(candidate, 0) for candidate in candidates]
    return [candidates.index(cast.candidates[option]) for option in cast.choice]


def _get_amendment_id(poll: PollState) -> bytes:
    return b"" if poll.revisions.amendment is None else poll.revisions.amendment.statement_id
