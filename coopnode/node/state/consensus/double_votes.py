"""Conflicting votes of finalized slots, kept until a block records them. See protocol/spec/consensus.md, section 9.7.

The votes of a finalized slot are pruned and peers no longer accept them, so this node's copy may be the only evidence.
It can be a long time until this node proposes a block, so the copy must survive restarts and rollbacks.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import combinations

from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance.actions.membership_changes import is_equivocation
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import BLOCK, SignedStatement, decode_statement

VotePair = tuple[SignedStatement, SignedStatement]

_PAIRS_KEY = "teller_double_votes"
"""Key in `meta`: a list of [signed vote, signed vote], at most one for each member."""


def load_pairs(tx: Transaction) -> list[VotePair]:
    """Return the conflicting votes of finalized slots that no finalized block has recorded."""
    data = tx.meta.get(_PAIRS_KEY)
    rows = [] if data is None else unpack(data)
    return [(decode_statement(first), decode_statement(second)) for first, second in rows]


def update_pairs(tx: Transaction, before: CoopState, after: CoopState) -> None:
    """Save the conflicts in newly finalized slots and drop those that are settled. Call it before pruning votes."""
    rows: dict[bytes, list[bytes]] = {}
    for pair in (*load_pairs(tx), *_iter_stored_pairs(tx, before.teller_epoch)):
        if all(_can_record(vote, after) for vote in pair):
            rows.setdefault(pair[0].member_id, [vote.signed.to_bytes() for vote in pair])
    tx.meta.set(_PAIRS_KEY, encode(list(rows.values())) if rows else None)


def _iter_stored_pairs(tx: Transaction, teller_epoch: int) -> Iterator[VotePair]:
    votes_by_author_and_slot: defaultdict[tuple[bytes, int], list[SignedStatement]] = defaultdict(list)
    for statement in tx.gossip_items.list_statements(CONSENSUS_TOPIC):
        if statement.kind != BLOCK and statement.fields["teller_epoch"] == teller_epoch:
            votes_by_author_and_slot[statement.member_id, statement.fields["slot"]].append(statement)
    for votes in votes_by_author_and_slot.values():
        yield from (pair for pair in combinations(votes, 2) if is_equivocation(*pair))


def _can_record(vote: SignedStatement, state: CoopState) -> bool:
    """Return whether a vote is from a finalized slot, and a block could still hold it against its author."""
    if not state.is_member(vote.member_id):
        return False
    author = state.members[vote.member_id]
    return bool(vote.epoch >= author.epoch and author.fault_slot < vote.fields["slot"] <= state.slot)
