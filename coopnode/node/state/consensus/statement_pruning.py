"""Pruning of gossiped statements (ballots, proposals, votes) that finalized blocks have included or voided.

All nodes with the same blocks must end up with the same statements, however recently they joined; otherwise
anti-entropy would never converge. Proposals and counted ballots are archived first.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from coopnode.node.state import last_contacts
from coopnode.node.state.consensus import missed_counts
from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.node.state.ingest.pipeline import get_object_id
from coopnode.node.state.ingest.statement_rules import ValidationContext, check_author, validate_statement
from coopnode.node.storage.tables.gossip_items import StoredItem
from coopnode.protocol.catalog import head
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.actions import Action, procedure
from coopnode.protocol.governance.actions.validation_inputs import BallotLookup
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import COMMENT_WINDOW_MS
from coopnode.protocol.p2p.items import ItemKind

PENDING_KINDS = (
    statements.APPLICATION,
    statements.PROPOSAL,
    *procedure.STATEMENT_HANDLERS,  # After the proposals that they depend on.
    statements.ATTESTATION,
    statements.LEAVE,
    statements.REACTIVATE,
    statements.READY,
    statements.RENAME,
    statements.RETURN,
    statements.RECONVENE,
    statements.TRUSTEE,
    statements.INVITATION,  # After the applications that depend on it.
)
"""Kinds of signed statement that wait for inclusion in a block. They are stored under the kind's name."""
ARCHIVED_KINDS = (statements.COMMENT, statements.OUTCOME)
"""Kinds of signed statement that are archived permanently."""
PROPOSAL_DEPENDENT_KINDS = (statements.SECOND, *ARCHIVED_KINDS, *procedure.STATEMENT_HANDLERS)
"""Kinds of signed statement that refer to a proposal. They become permanently invalid once it is pruned."""
TRANSIENT_REASONS = frozenset(
    {RejectionReason.UNKNOWN_PROPOSAL, RejectionReason.UNKNOWN_AUTHOR, RejectionReason.COUNT_IN_PROGRESS}
)


def archive_polls(
    validation: ValidationContext, certificate: FinalityCertificate, get_ballots: BallotLookup, own_id: bytes
) -> None:
    """Archive the proposals that newly finalized blocks opened or revised, and the ballots of their final counts.

    `validation` holds the co-op state after the blocks in `certificate`.
    """
    for block in certificate.blocks:
        for action in block.actions:
            if action["kind"] == "open":
                proposal = statements.decode_statement(action["proposal"])
                validation.tx.poll_archive.add_statements(proposal.statement_id, [proposal])
            elif action["kind"] in (statements.AMENDMENT, statements.NOMINATION):
                revision = statements.decode_statement(action["statement"])
                validation.tx.poll_archive.add_statements(revision.fields["proposal"], [revision])
            elif action["kind"] == "count":
                poll = validation.state.polls.get(action["poll"])
                if poll is None or poll.due_ms is None:
                    _archive_count(validation, action, get_ballots(action), own_id)


def _archive_count(
    validation: ValidationContext, action: Action, ballots: Sequence[SignedStatement] | None, own_id: bytes
) -> None:
    """Archive a count's ballots, or have them fetched. A newcomer fetches those from before their time on request."""
    if ballots is not None:
        validation.tx.poll_archive.add_statements(action["poll"], ballots)
        missed_counts.forget_missed_count(validation.tx, action["poll"])
    elif any(action["voted"]) and validation.state.is_member(own_id):
        missed_counts.record_missed_count(validation.tx, action["poll"], action["ballots"])


def prune_statements(
    validation: ValidationContext, certificate: FinalityCertificate, before: CoopState, own_id: bytes
) -> None:
    """Delete the signed statements that newly finalized blocks included or voided.

    `validation` holds the new co-op state and `before` the old one.
    """
    items = validation.tx.gossip_items
    after = validation.state
    topics = [CONSENSUS_TOPIC, *(kind.encode() for kind in PENDING_KINDS)]
    if after.tellers != before.tellers:  # Only ballot lists from current tellers count.
        topics.extend(poll.poll_id for poll in after.polls.values() if poll.due_ms and poll.due_ms <= after.time_ms)
    for block in certificate.blocks:
        for action in block.actions:
            for data in iter_included_statements(action):
                items.delete(get_object_id(data))
            if action["kind"] == "open":
                topics.append(get_object_id(action["proposal"]))
            elif action["kind"] == "count":
                topics.append(action["poll"])
            elif action["kind"] in (statements.AMENDMENT, statements.NOMINATION, statements.WITHDRAWAL):
                topics.append(statements.decode_statement(action["statement"]).fields["proposal"])  # Early ballots.
    for topic in topics:
        _prune_invalid(items.list_by_topic(topic), validation)
    for entry in after.members.values() if after.members is not before.members else ():
        old_entry = before.members.get(entry.member_id)
        if old_entry is None or (old_entry.is_current, old_entry.epoch) == (entry.is_current, entry.epoch):
            continue
        if not entry.is_current:
            last_contacts.keep_contact(validation.tx, entry.member_id)
        _prune_invalid(items.list_by_kind(ItemKind.STATEMENT, entry.member_id), validation)
        if not entry.is_current and entry.member_id != own_id:
            for item in items.list_by_kind(ItemKind.HEAD, entry.member_id):
                items.delete(item.item_id)
                validation.tx.catalogs.clear_head(head.decode_head(item.data).stream)
    for poll_id, outcome in after.outcomes.items():
        if before.time_ms < outcome.time_ms + COMMENT_WINDOW_MS <= after.time_ms:
            _prune_invalid(items.list_by_topic(poll_id), validation)


def _prune_invalid(items: Iterable[StoredItem], validation: ValidationContext) -> None:
    """Delete the stored signed statements (such as ballots) that the current co-op state makes invalid for good."""
    for item in items:
        statement = statements.decode_statement(item.data)
        if _is_obsolete(statement, validation):
            if statement.kind in ARCHIVED_KINDS:
                validation.tx.poll_archive.add_statements(statement.fields["proposal"], [statement])
            validation.tx.gossip_items.delete(item.item_id)
            if statement.kind == statements.PROPOSAL:  # New nodes could not accept statements about a pruned proposal.
                _prune_invalid(validation.tx.gossip_items.list_by_topic(item.item_id), validation)


def iter_included_statements(action: dict[str, object]) -> Iterator[bytes]:
    """Yield the signed statements, such as proposals, embedded in a block's action.

    Key changes and reusable invitations are left out.
    """
    for name, value in action.items():
        if name in ("log", "invitation"):
            continue
        for element in value if isinstance(value, list) else [value]:
            if isinstance(element, bytes) and len(element) > 64:
                yield element


def _is_obsolete(statement: SignedStatement, validation: ValidationContext) -> bool:
    if statement.kind in (statements.BLOCK, statements.ACCEPT, statements.SKIP, statements.FINAL):
        return (statement.fields["teller_epoch"], statement.fields["slot"]) <= (
            validation.state.teller_epoch,
            validation.state.slot,
        )
    try:
        check_author(statement, validation.state)
        validate_statement(statement, validation)
    except ProtocolError as error:
        return error.reason not in TRANSIENT_REASONS or statement.kind in PROPOSAL_DEPENDENT_KINDS
    return False
