"""Mempool: derives the next block's actions (its transactions) from the signed statements received so far.

An action that is invalid now or does not fit is skipped and reconsidered for the next block, so it never blocks others.
See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import TypeVar

from coopnode.node.state.ingest.pipeline import get_object_id
from coopnode.node.state.ingest.statement_rules import ValidationContext, list_withdrawals
from coopnode.node.state.isolation import CONSENSUS_JOB, set_aside, try_consensus_item
from coopnode.node.storage.database import is_storage_failure
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import actions, statements
from coopnode.protocol.governance.actions import Action, procedure
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_BLOCK_ACTIONS, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import ItemKind

T = TypeVar("T")
MAX_ACTIONS_BYTES = MAX_STATEMENT_BYTES - 1_024
"""Space for actions in a block; the rest is reserved for its other fields."""


def select_actions(
    state: CoopState,
    candidates: Iterable[Action],
    block_context: BlockContext,
    on_error: Callable[[Action, Exception], None] = lambda *_: None,
) -> list[Action]:
    """Return the candidate actions that are valid in sequence and fit in one block.

    `state` must already have the new block's number (slot) and time. `on_error` is told of each action that is
    skipped because of an unexpected exception.
    """
    selected: list[Action] = []
    remaining_bytes = MAX_ACTIONS_BYTES
    for action in candidates:
        size = len(encode(action))
        if size > remaining_bytes or len(selected) == MAX_BLOCK_ACTIONS:
            continue
        try:
            after = actions.apply_actions([action], state, block_context)
        except ProtocolError:
            continue
        except Exception as error:
            if is_storage_failure(error):
                raise
            on_error(action, error)
            continue
        if action["kind"] == "attest" and after.attested == state.attested:
            continue  # Already included in a block that is not finalized yet.
        state = after
        selected.append(action)
        remaining_bytes -= size
    return selected


def set_action_aside(validation: ValidationContext, action: Action, error: Exception) -> None:
    """Report a failing action under the author of the statement that it carries, if any."""
    statement = next((action[name] for name in ("statement", "proposal", "invitation", "first") if name in action), b"")
    statement = action.get("attestations", [statement])[0]
    item_id = get_object_id(statement) if statement else action.get("poll", b"")
    author = validation.tx.gossip_items.get_member_id(item_id) or action.get("member", b"")
    set_aside(
        validation.tx, CONSENSUS_JOB, f"{action['kind']} {item_id.hex()}", error, validation.now_ms, member_id=author
    )


def for_each_poll(
    validation: ValidationContext, polls: Iterable[PollState], work: Callable[[PollState], Iterator[T]]
) -> Iterator[T]:
    """Run the generator *work* for each poll. A poll for which it raises is reported and delays no other."""
    for poll in polls:
        collect: Callable[[], list[T]] = partial(list, work(poll))
        yield from (
            try_consensus_item(validation.tx, poll.poll_id, poll.proposal.member_id, validation.now_ms, collect) or ()
        )


def iter_candidate_actions(
    validation: ValidationContext,
    evidence: Iterable[tuple[SignedStatement, SignedStatement]],
    get_count_actions: Callable[[], Iterable[Action]],
    online_since_ms: Mapping[bytes, int],
) -> Iterator[Action]:
    """Yield everything that the next block could include (key changes, counts, proposals, ...) in priority order.

    *online_since_ms* tells, where that is known, when a member's node came online and could use a new key.
    """
    yield from _iter_key_actions(validation, online_since_ms)
    for kind in (statements.RETURN, statements.REACTIVATE, statements.LEAVE, statements.READY, statements.RENAME):
        for statement in validation.iter_statements(kind.encode(), kind):
            yield {"kind": kind, "statement": statement.signed.to_bytes()}
    for first, second in evidence:
        yield {"kind": "evidence", "first": first.signed.to_bytes(), "second": second.signed.to_bytes()}
    yield from get_count_actions()
    for kind in procedure.STATEMENT_HANDLERS:
        for statement in validation.iter_statements(kind.encode(), kind):
            yield {"kind": kind, "statement": statement.signed.to_bytes()}
    withdrawn = list_withdrawals(validation.tx)
    for proposal in validation.iter_statements(statements.PROPOSAL.encode(), statements.PROPOSAL):
        if (proposal.statement_id, proposal.member_id) not in withdrawn:
            yield {
                "kind": "open",
                "proposal": proposal.signed.to_bytes(),
                "seconds": _get_valid_seconds(proposal, validation),
            }
    for application in validation.iter_statements(statements.APPLICATION.encode(), statements.APPLICATION):
        invitation = validation.tx.gossip_items.get_by_slot(ItemKind.STATEMENT, application.fields["invitation"])
        if invitation is not None:
            yield {"kind": "admit", "invitation": invitation, "application": application.signed.to_bytes()}
    # One action per attestation, so that an expired one does not block the others.
    for statement in validation.iter_statements(statements.ATTESTATION.encode(), statements.ATTESTATION):
        yield {"kind": "attest", "attestations": [statement.signed.to_bytes()]}


def _iter_key_actions(validation: ValidationContext, online_since_ms: Mapping[bytes, int]) -> Iterator[Action]:
    """Yield block actions for the members' key changes that no block records yet.

    Conflicting key changes by one member are left out, because a vote must decide between them.
    """
    for entry in validation.state.members.values():
        identity = validation.coop.get_identity(entry.member_id)
        if identity is None or identity.current.statement_id == entry.identity_id:
            continue
        log = [statement for statement in identity.log if statement.epoch > entry.epoch][:8]
        online_ms = online_since_ms.get(entry.member_id, 0)
        if log and not _awaits_count(validation, entry.member_id, log[0].statement_id, online_ms):
            yield {"kind": "key", "member": entry.member_id, "log": [statement.signed.to_bytes() for statement in log]}


def _awaits_count(validation: ValidationContext, member_id: bytes, key_change_id: bytes, online_ms: int) -> bool:
    """Return whether the member has a ballot in an uncounted poll that closed before they could use their new key.

    Recording the key would void a ballot that they can no longer cast again, only because the count is late. For a
    former member, that is true of open polls too. But a key change that voids a `rekey` never waits, or a thief could
    hold it back with a ballot until that poll has passed.
    """
    open_effects = (poll.effect for poll in validation.state.polls.values())
    if any(effect["kind"] == "rekey" and effect["member"] == member_id for effect in open_effects):
        return False
    key_change = validation.tx.gossip_items.get_by_id(key_change_id)
    changed_ms = max(online_ms, 0 if key_change is None else key_change.received_ms)
    has_left = validation.coop.is_former_member(member_id)
    return any(
        ballot.member_id == member_id
        for poll in validation.state.polls.values()
        if poll.due_ms is not None and (has_left or poll.closes_at_ms <= changed_ms)
        for ballot in validation.iter_statements(poll.poll_id, statements.BALLOT)
    )


def _get_valid_seconds(proposal: SignedStatement, validation: ValidationContext) -> list[bytes]:
    """Return the endorsements (seconds) of a proposal that come from other active members.

    The rest are dropped, because a single invalid endorsement would keep the poll from opening.
    """
    seconds = validation.iter_statements(proposal.statement_id, statements.SECOND)
    valid_seconds = [
        second
        for second in seconds
        if second.member_id != proposal.member_id and validation.state.is_active(second.member_id)
    ]
    return [second.signed.to_bytes() for second in valid_seconds][:20]
