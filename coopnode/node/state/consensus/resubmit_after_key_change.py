"""Sign this member's pending statements (such as proposals and ballots) again after a key change.

Recording a key change voids all pending statements signed with the old key, because that key may have been stolen. Only
statements that this node remembers signing itself are signed again. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from coopnode.node.state.consensus.tally import PublishStatement
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.actions import procedure
from coopnode.protocol.governance.statements import ATTESTATION, BALLOT, PROPOSAL, SECOND, SignedStatement
from coopnode.protocol.p2p.items import GossipItem

RESUBMITTED_KINDS = (PROPOSAL, SECOND, ATTESTATION, BALLOT, *procedure.STATEMENT_HANDLERS)
"""Not invitations: a thief who copied the old key has their secrets too."""
OWN_PENDING_KEY = "own_pending_statements"
"""Key in `meta`: concatenated IDs of this node's pending statements."""
RESUBMIT_QUEUE_KEY = "resubmit_queue"
"""Key in `meta`: voided statements waiting to be signed again."""
ID_BYTES = 32


def track_statement(tx: Transaction, statement: SignedStatement) -> None:
    """Record that this node signed a statement, so that it can be signed again after a key change."""
    if statement.kind in RESUBMITTED_KINDS:
        withdrawn_id = statement.fields["proposal"] if statement.kind == statements.WITHDRAWAL else None
        pending_ids = [
            own.statement_id
            for own in _load_own_statements(tx)
            if own.statement_id != withdrawn_id and not _are_in_same_poll(own, statement)
        ]
        tx.meta.set(OWN_PENDING_KEY, b"".join([*pending_ids, statement.statement_id]))


def _are_in_same_poll(first: SignedStatement, second: SignedStatement) -> bool:
    return first.kind == second.kind == BALLOT and first.fields["proposal"] == second.fields["proposal"]


def queue_voided_statements(tx: Transaction, epoch: int) -> None:
    """After a key change, queue our pending statements (such as ballots) to be signed again.

    `epoch` is the first major version number of the new key.
    """
    voided = [statement.signed.to_bytes() for statement in _load_own_statements(tx) if statement.epoch < epoch]
    tx.meta.set(RESUBMIT_QUEUE_KEY, encode(voided) if voided else None)


def resubmit_statements(tx: Transaction, publish: PublishStatement) -> Iterator[GossipItem]:
    """Sign again the statements (such as ballots) that a key change voided, skipping any no longer valid."""
    queued = tx.meta.get(RESUBMIT_QUEUE_KEY)
    if queued is None:
        return
    tx.meta.set(RESUBMIT_QUEUE_KEY, None)
    # Release 0.3 also tracked invitations.
    voided = (entry for entry in map(statements.decode_statement, unpack(queued)) if entry.kind in RESUBMITTED_KINDS)
    yield from _sign_again(tx, sorted(voided, key=lambda entry: RESUBMITTED_KINDS.index(entry.kind)), publish)


def recast_ballots(validation: ValidationContext, epoch: int, publish: PublishStatement) -> Iterator[GossipItem]:
    """Sign our ballots in open polls with a new key at once: they may close before a block records that key.

    `epoch` is the first major version number of the new key.
    """
    open_ids = {poll.poll_id for poll in validation.state.polls.values() if validation.now_ms < poll.closes_at_ms}
    ballots = [own for own in _load_own_statements(validation.tx) if own.kind == BALLOT and own.epoch < epoch]
    return _sign_again(validation.tx, [ballot for ballot in ballots if ballot.fields["proposal"] in open_ids], publish)


def _sign_again(tx: Transaction, own: Iterable[SignedStatement], publish: PublishStatement) -> Iterator[GossipItem]:
    for statement in own:
        if "election" in statement.fields:
            continue  # A secret ballot's proofs name the old key, and only the voter knows the choice.
        fields = {name: value for name, value in statement.fields.items() if name != "earlier"}
        try:
            yield publish(tx, statement.kind, fields)
        except ProtocolError:
            continue


def _load_own_statements(tx: Transaction) -> list[SignedStatement]:
    ids = tx.meta.get(OWN_PENDING_KEY) or b""
    items = (tx.gossip_items.get_by_id(ids[offset : offset + ID_BYTES]) for offset in range(0, len(ids), ID_BYTES))
    return [statements.decode_statement(item.data) for item in items if item is not None]
