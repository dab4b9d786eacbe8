"""The member's own latest ballot in each poll, and the tellers that have confirmed holding it.

The record outlives the poll. A ballot that was not counted is pruned from gossip and never archived, so without the
record the voter would be told that they did not vote.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p.items import ItemKind

KEY_PREFIX = "own_ballot/"
"""Followed by a poll ID in hex, the key in `meta` of [signed ballot, IDs of the tellers that confirmed it]."""


class OwnBallot(Struct, frozen=True):
    """A ballot of this member."""

    statement: SignedStatement
    confirmed_by: frozenset[bytes] = frozenset()
    """Other members that returned this very ballot when asked as tellers."""

    def get_holders(self, state: CoopState) -> frozenset[bytes]:
        """Return the current tellers known to hold the ballot, which include the voter if they are one."""
        return self.confirmed_by.union([self.statement.member_id]).intersection(state.tellers)

    def is_delivered(self, state: CoopState) -> bool:
        """Return whether a quorum of tellers holds the ballot. See protocol/spec/voting.md, section 11.4."""
        return len(self.get_holders(state)) >= quorum_size(len(state.tellers))


def save_ballot(tx: Transaction, ballot: OwnBallot) -> None:
    """Replace the record for the ballot's poll."""
    row = [ballot.statement.signed.to_bytes(), sorted(ballot.confirmed_by)]
    tx.meta.set(KEY_PREFIX + ballot.statement.fields["proposal"].hex(), encode(row))


def load_ballot(tx: Transaction, poll_id: bytes) -> OwnBallot | None:
    """Return the last ballot recorded for a poll, whether or not it can still count."""
    data = tx.meta.get(KEY_PREFIX + poll_id.hex())
    if data is None:
        return None
    signed, confirmed_by = unpack(data)
    return OwnBallot(statements.decode_statement(signed), frozenset(confirmed_by))


def get_pending_ballots(tx: Transaction, member_id: bytes) -> dict[bytes, OwnBallot]:
    """Return, by poll ID, the member's ballots that await a final count.

    They are read from gossip, which also has those that a node restored from a backup got back from its peers.
    """
    items = tx.gossip_items.list_by_kind(ItemKind.STATEMENT, member_id)
    ballots = {}
    for statement in sorted((statements.decode_statement(item.data) for item in items), key=lambda item: item.order):
        if statement.kind == statements.BALLOT:
            record = load_ballot(tx, statement.fields["proposal"])
            is_recorded = record is not None and record.statement.statement_id == statement.statement_id
            ballots[statement.fields["proposal"]] = record if record and is_recorded else OwnBallot(statement)
    return ballots


def record_confirmations(tx: Transaction, member_id: bytes, teller_id: bytes, returned: Collection[bytes]) -> None:
    """Record that a teller returned these signed statements. Only the member's pending ballots are considered."""
    for ballot in get_pending_ballots(tx, member_id).values():
        if ballot.statement.signed.to_bytes() in returned:
            save_ballot(tx, replace(ballot, confirmed_by=ballot.confirmed_by | {teller_id}))
