"""Rules for each kind of signed statement (proposal, ballot, ...) beyond shape and signature.

Each validator returns the statement's topic, the key under which related statements are stored. Statements are
validated against the co-op state after the latest finalized block. Anything that a block already includes or could
never include is rejected, since it would otherwise be relayed forever.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace

from msgspec import Struct

from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC, ConsensusVoteLimiter
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import admission, blocks, effects, parameters, polls, presence, statements
from coopnode.protocol.governance.actions import membership_changes, poll_lifecycle, procedure
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections, trustees
from coopnode.protocol.governance.state import AttestationEntry, CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import COMMENT_WINDOW_MS, MAX_BLOCK_AGE_MS
from coopnode.protocol.p2p.items import ItemKind

OFF_CHAIN_KINDS = frozenset({statements.CONTACT, statements.COMMENT, statements.OUTCOME, statements.HEARTBEAT})
"""Kinds of signed statement that no block depends on; they stay valid after a key rotation."""
NON_ACTION_KINDS = frozenset(
    {
        statements.CONTACT,
        statements.BALLOT,  # a block has only their count
        statements.COMMENT,
        statements.OUTCOME,
        statements.BLOCK,
        statements.ACCEPT,
        statements.SKIP,
        statements.FINAL,
        statements.RECONVENE,
        statements.HEARTBEAT,
    }
)
"""Kinds of signed statement that blocks never include, so their arrival needs no new block proposal."""


CONSENSUS_KINDS = frozenset({statements.BLOCK, statements.ACCEPT, statements.SKIP, statements.FINAL})
"""Kinds of consensus message that a teller signs at most once per round (slot)."""


class ValidationContext(Struct, frozen=True):
    """The transaction, co-op state and time that a signed statement is validated against."""

    tx: Transaction
    coop: LocalCoopView
    now_ms: int
    reconvened_state: CoopState | None = None
    """The co-op state with replacement tellers, while unresponsive ones are being replaced."""
    vote_limiter: ConsensusVoteLimiter | None = None
    """Limits on tellers' votes, if they are enforced."""

    @property
    def state(self) -> CoopState:
        """The co-op state after the latest finalized block."""
        return self.coop.state

    def iter_statements(self, topic: bytes, kind: str) -> Iterable[SignedStatement]:
        """Yield the stored signed statements of one *kind* that are indexed under *topic*, such as a poll ID."""
        stored = (statements.decode_statement(item.data) for item in self.tx.gossip_items.list_by_topic(topic))
        return (statement for statement in stored if statement.kind == kind)


def validate_statement(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Check a signed statement against the rules for its kind; return the topic (index key) to store it under.

    Raises ProtocolError. The reason is `superseded` if a block already includes this statement or a newer one, and
    `unknown_proposal` if the caller should retry later. Other reasons depend on the kind.
    """
    if statement.kind not in OFF_CHAIN_KINDS and statement.kind != statements.TRUSTEE:  # see its validator
        validation.state.check_key_epoch(statement)
    validator = _VALIDATORS.get(statement.kind)
    return statement.kind.encode() if validator is None else validator(statement, validation)


def verify_proofs(statement: SignedStatement, state: CoopState) -> None:
    """Verify the proofs in a statement that `validate_statement` has accepted. Raises ProtocolError.

    This is slow, and the result never changes, so stored statements are not checked again.
    """
    if statement.kind == statements.BALLOT:
        elections.verify_ballot(statement, state.polls[statement.fields["proposal"]], state.coop_id)


def verify_author(statement: SignedStatement, coop: LocalCoopView) -> None:
    """Verify a statement's signature. Raises ProtocolError.

    Consensus messages are verified as in a certificate. Tellers may have bound themselves to a block because of a
    message whose key was overridden afterwards, and could never end that round without it.
    """
    if statement.kind in CONSENSUS_KINDS or statement.kind == statements.RECONVENE:
        lookup = coop.build_block_context().for_finalized_blocks().get_identity
        coop.state.verify_statement(statement, lookup)
    else:
        statements.verify_author(statement, coop.coop_id, coop.get_identity)


def check_signing_time(statement: SignedStatement, now_ms: int) -> None:
    """Raise ProtocolError (future) for a commitment by a node whose clock is days ahead, so that it can rewind."""
    is_binding = statement.kind in (statements.BLOCK, statements.ACCEPT, statements.FINAL, statements.RECONVENE)
    if is_binding and statement.revision // 1_000 > now_ms + MAX_BLOCK_AGE_MS:
        raise ProtocolError(RejectionReason.FUTURE, f"the {statement.kind} is dated ahead of this node's clock")


def check_author(statement: SignedStatement, state: CoopState) -> None:
    """Raise ProtocolError (not_member) if a statement's author is no member. Applications and ballots are exempt.

    So are trustee messages, which the other trustees need even if their author has left.
    """
    exempt = (statements.APPLICATION, statements.BALLOT, statements.TRUSTEE)
    if statement.kind not in exempt and not state.is_member(statement.member_id):
        raise ProtocolError(
            RejectionReason.NOT_MEMBER, f"the author of the {statement.kind} is not a member of the co-op"
        )


def _validate_invitation(invitation: SignedStatement, validation: ValidationContext) -> bytes:
    used = validation.state.invitation_uses.get(invitation.slot, 0)
    is_expired = validation.state.time_ms > admission.get_last_admission_ms(invitation, validation.state)
    if is_expired or used >= invitation.fields["uses"]:
        raise ProtocolError(RejectionReason.SUPERSEDED, "the invitation has expired or has been used up")
    return invitation.kind.encode()


def _validate_application(application: SignedStatement, validation: ValidationContext) -> bytes:
    if application.member_id in validation.state.members:
        raise ProtocolError(RejectionReason.SUPERSEDED, "the applicant is already on the roster")
    admission.verify_application(application.signed.to_bytes(), validation.state)
    invitation_data = validation.tx.gossip_items.get_by_slot(ItemKind.STATEMENT, application.fields["invitation"])
    if invitation_data is None:  # not received yet, or used up and dropped; `_validate_invitation` tells which
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the invitation for this application is not known yet")
    state = validation.state
    invitation = admission.check_invitation(invitation_data, application, state, validation.coop.get_identity)
    admission.check_proof(invitation, application, state)
    return application.kind.encode()


# Member voting


def _validate_proposal(proposal: SignedStatement, validation: ValidationContext) -> bytes:
    if proposal.statement_id in validation.state.polls or proposal.statement_id in validation.state.outcomes:
        raise ProtocolError(RejectionReason.SUPERSEDED, "the proposal is already in the chain")
    effects.get_effect_definition(proposal)
    return proposal.kind.encode()


def _validate_second(second: SignedStatement, validation: ValidationContext) -> bytes:
    proposal_id = bytes(second.fields["proposal"])
    if proposal_id in validation.state.polls or proposal_id in validation.state.outcomes:
        raise ProtocolError(RejectionReason.SUPERSEDED, "the proposal has already been put to a vote")
    _require_proposal(proposal_id, validation)
    return proposal_id


def _validate_comment(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Validate a comment on a proposal, or the proposer's summary of the outcome."""
    proposal_id = bytes(statement.fields["proposal"])
    _require_proposal(proposal_id, validation)
    return proposal_id


def _require_proposal(proposal_id: bytes, validation: ValidationContext) -> None:
    outcome = validation.state.outcomes.get(proposal_id)
    if outcome is not None and outcome.time_ms + COMMENT_WINDOW_MS <= validation.state.time_ms:
        raise ProtocolError(RejectionReason.POLL_CLOSED, "the poll closed too long ago")
    if (
        outcome is None
        and proposal_id not in validation.state.polls
        and not validation.tx.gossip_items.contains(proposal_id)
    ):
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the proposal is not known yet")


def _validate_procedure(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Validate a statement such as an amendment or a proxy by trying it on the next block's state."""
    state = validation.state
    proposal_id = statement.fields.get("proposal")
    if proposal_id is not None and proposal_id not in state.polls and proposal_id not in state.outcomes:
        _require_proposal(proposal_id, validation)  # It waits for the poll to open.
    elif statement.kind == statements.AMENDMENT:
        procedure.check_amendment(statement, replace(state, slot=state.slot + 1))  # It waits for endorsements.
    else:
        # The latest block can be months old, and a proxy's end is relative to the block that will record it.
        time_ms = max(state.time_ms, validation.now_ms) if statement.kind == statements.PROXY else state.time_ms
        procedure.STATEMENT_HANDLERS[statement.kind](statement, replace(state, slot=state.slot + 1, time_ms=time_ms))
    return statement.kind.encode()


def _validate_seat_or_version(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Treat a repeat as known: a seller node cannot see that its statement has taken effect (core.md §9.4.2)."""
    state = validation.state
    recorded = (state.seats if statement.kind == statements.SEAT else state.versions).get(statement.member_id)
    if recorded is not None and statement.order <= (recorded.epoch, recorded.revision):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the chain already has this or a newer statement")
    if statement.fields.get("rules") == state.get_supported_version(statement.member_id):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the chain already has this version")
    return _validate_procedure(statement, validation)


def list_withdrawals(tx: Transaction) -> set[tuple[bytes, bytes]]:
    """Return (proposal ID, author ID) for each withdrawal that no block records.

    A proposal that is withdrawn before its poll opens never enters the chain.
    """
    items = tx.gossip_items.list_by_topic(statements.WITHDRAWAL.encode())
    withdrawals = (statements.decode_statement(item.data) for item in items)
    return {(withdrawal.fields["proposal"], withdrawal.member_id) for withdrawal in withdrawals}


def _validate_ballot(ballot: SignedStatement, validation: ValidationContext) -> bytes:
    poll = validation.state.require_open_poll(ballot.fields["proposal"])
    polls.check_ballot(ballot, poll)
    poll_lifecycle.check_countable(ballot, poll, validation.state)
    # Use the closing time, not the next tally time: there may be an earlier tally whose block is late.
    deadline_ms = get_ballot_deadline_ms(poll, validation.state)
    if validation.now_ms > deadline_ms and not _is_awaited_by_sole_teller(ballot, poll, deadline_ms, validation):
        raise ProtocolError(
            RejectionReason.COUNT_IN_PROGRESS, "the poll is being tallied; the ballot is deferred in case it continues"
        )
    return poll.poll_id


def _is_awaited_by_sole_teller(
    ballot: SignedStatement, poll: PollState, deadline_ms: int, validation: ValidationContext
) -> bool:
    """Return whether a ballot that is dated in time may arrive late, because the only teller has not counted yet.

    That teller may have lost it in a rollback, and no other list would bring it back.
    """
    if len(validation.state.tellers) > 1 or ballot.revision // 1_000 > deadline_ms:
        return False
    lists = validation.iter_statements(poll.poll_id, statements.BALLOT_LIST)
    return all(ballot_list.fields["count_index"] != poll.count_index for ballot_list in lists)


def get_ballot_deadline_ms(poll: PollState, state: CoopState) -> int:
    """Return the time until which nodes accept a poll's ballots."""
    return poll.closes_at_ms + parameters.get_int_parameter(state.policy, "ballot_grace_ms")


def get_ballot_list_time_ms(poll: PollState, state: CoopState) -> int:
    """Return the time at which tellers list the ballots that they received: the poll's end plus a grace period."""
    assert poll.due_ms is not None
    return poll.due_ms + parameters.get_int_parameter(state.policy, "ballot_grace_ms")


def _validate_ballot_list(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Validate a teller's list of the ballots it received in time, or its republished copies of them."""
    poll = validation.state.require_open_poll(statement.fields["poll"])
    if "attended" in statement.fields and poll.rules_version < 2:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "'attended' needs rules version 2")
    if statement.fields["count_index"] < poll.count_index:
        raise ProtocolError(RejectionReason.SUPERSEDED, "this tally is already in the chain")
    if statement.fields["count_index"] > poll.count_index:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the previous tally is not known yet")
    _require_teller(statement, validation.reconvened_state or validation.state)
    return poll.poll_id


def _validate_trustee_message(message: SignedStatement, validation: ValidationContext) -> bytes:
    trustees.check_message(message, validation.state)
    return message.kind.encode()


# Consensus


def _validate_consensus_message(statement: SignedStatement, validation: ValidationContext) -> bytes:
    """Validate a block proposal or a teller's vote."""
    state = validation.state
    if (
        validation.reconvened_state is not None
        and statement.fields["teller_epoch"] == validation.reconvened_state.teller_epoch
    ):
        state = validation.reconvened_state
    if (statement.fields["teller_epoch"], statement.fields["slot"]) <= (state.teller_epoch, state.slot):
        raise ProtocolError(RejectionReason.SUPERSEDED, "this slot is already finalized")
    if statement.fields["teller_epoch"] > state.teller_epoch:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the block that appoints these tellers is not known yet")
    _require_teller(statement, state)
    if validation.vote_limiter is not None:
        validation.vote_limiter.check(statement, validation.tx, state)
    return CONSENSUS_TOPIC


def _require_teller(statement: SignedStatement, state: CoopState) -> None:
    if statement.member_id not in state.tellers:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, f"only a teller can send a {statement.kind}")


def _validate_reconvene(statement: SignedStatement, validation: ValidationContext) -> bytes:
    parent = bytes(statement.fields["parent"])
    proposals = map(blocks.parse_block, validation.iter_statements(CONSENSUS_TOPIC, statements.BLOCK))
    if parent != validation.state.block_id and all(block.block_id != parent for block in proposals):
        raise ProtocolError(
            RejectionReason.WRONG_PARENT, "the parent is neither the latest block nor a known block proposal"
        )
    if not validation.state.is_active(statement.member_id):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only active members can reconvene the co-op")
    return statement.kind.encode()


# Membership status and attestations


def _validate_status_change(statement: SignedStatement, validation: ValidationContext) -> bytes:
    entry = validation.state.members[statement.member_id]
    if statement.fields["slot"] < entry.since_slot or (
        statement.kind == statements.REACTIVATE and not validation.state.can_reactivate(entry)
    ):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the chain already has this or a newer statement")
    return statement.kind.encode()


def _validate_ready(statement: SignedStatement, validation: ValidationContext) -> bytes:
    state = validation.state
    if statement.fields["slot"] > state.slot:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the block that the statement names is not known yet")
    entry = state.members[statement.member_id]
    if not presence.can_become_ready(entry, state) or statement.fields["until_ms"] < state.time_ms:
        raise ProtocolError(RejectionReason.SUPERSEDED, "the statement has expired, or the member cannot become ready")
    return _validate_status_change(statement, validation)


def _validate_rename(statement: SignedStatement, validation: ValidationContext) -> bytes:
    if statement.fields["slot"] > validation.state.slot:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the block that the statement names is not known yet")
    if membership_changes.is_rename_obsolete(statement, validation.state):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the chain already has this or a newer name")
    return statement.kind.encode()


def _validate_attestation(statement: SignedStatement, validation: ValidationContext) -> bytes:
    fields = statement.fields
    existing = validation.state.attested.get((fields["about"], fields["criterion"]), ())
    if AttestationEntry(statement.member_id, fields["until_ms"]) in existing or (
        not fields["until_ms"] and all(attestation.attester_id != statement.member_id for attestation in existing)
    ):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the chain already has this attestation")
    admission.check_attestation(statement, validation.state)
    return statement.kind.encode()


_VALIDATORS: dict[str, Callable[[SignedStatement, ValidationContext], bytes]] = {
    statements.INVITATION: _validate_invitation,
    statements.APPLICATION: _validate_application,
    statements.PROPOSAL: _validate_proposal,
    statements.SECOND: _validate_second,
    statements.COMMENT: _validate_comment,
    statements.OUTCOME: _validate_comment,
    statements.BALLOT: _validate_ballot,
    statements.BALLOT_LIST: _validate_ballot_list,
    statements.EXHIBIT: _validate_ballot_list,
    statements.TRUSTEE: _validate_trustee_message,
    statements.BLOCK: _validate_consensus_message,
    statements.ACCEPT: _validate_consensus_message,
    statements.SKIP: _validate_consensus_message,
    statements.FINAL: _validate_consensus_message,
    statements.RECONVENE: _validate_reconvene,
    statements.LEAVE: _validate_status_change,
    statements.REACTIVATE: _validate_status_change,
    statements.READY: _validate_ready,
    statements.RENAME: _validate_rename,
    statements.RETURN: _validate_status_change,
    statements.ATTESTATION: _validate_attestation,
    **dict.fromkeys(procedure.STATEMENT_HANDLERS, _validate_procedure),
    statements.SEAT: _validate_seat_or_version,
    statements.VERSION: _validate_seat_or_version,
}
