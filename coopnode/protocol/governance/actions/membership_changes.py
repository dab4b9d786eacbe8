"""Block actions on membership: admission, attestation, key change, renaming, leaving, presence and misconduct evidence.

Each action but `silent` carries the signed statements it is based on, so a block's proposer can delay an action but
cannot forge one. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from msgspec import structs

from coopnode.protocol import validation
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    admission,
    parameters,
    presence,
    probation,
    reconvene,
    recusal,
    seats,
    statements,
)
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.member_effects import record_key_change, void_poll
from coopnode.protocol.governance.state import ACTIVE, DORMANT, CoopState
from coopnode.protocol.limits import MAX_SIGNED_BYTES, MAX_SILENT_MEMBERS

Action = dict[str, Any]
_SIGNED = validation.blob(65, MAX_SIGNED_BYTES)


def _action_fields(name: str, **extra_fields: validation.FieldValidator) -> dict[str, validation.FieldValidator]:
    return {"kind": validation.one_of(name), **extra_fields}


_ADMIT = _action_fields("admit", invitation=_SIGNED, application=_SIGNED)
_ATTEST = _action_fields("attest", attestations=validation.array(_SIGNED, 1, 64))
_KEY = _action_fields("key", member=validation.binary(MEMBER_ID_BYTES), log=validation.array(_SIGNED, 1, 8))
_EVIDENCE = _action_fields("evidence", first=_SIGNED, second=_SIGNED)
_SELF_STATEMENT_FIELDS = {
    name: _action_fields(name, statement=_SIGNED)
    for name in (statements.LEAVE, statements.REACTIVATE, statements.READY, statements.RENAME, statements.RETURN)
}
_SILENT = _action_fields(
    "silent",
    members=validation.array(validation.binary(MEMBER_ID_BYTES), 1, MAX_SILENT_MEMBERS),
    dormant=validation.boolean,
)


def apply_admit(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Admit an applicant on the invitation of an active member.

    Raises ProtocolError (bad_action if the co-op admits by vote, invitation_void, criteria_unmet) or if the application
    is invalid.
    """
    validation.check_fields(action, _ADMIT)
    if parameters.get_choice_parameter(state.policy, "admission") != "invitation":
        raise ProtocolError(RejectionReason.BAD_ACTION, "this co-op admits members by vote")
    newcomer, application = admission.verify_application(action["application"], state)
    invitation = admission.check_invitation(action["invitation"], application, state, block_context.get_identity)
    state = admission.admit_member(state, newcomer, application, invitation.member_id)
    state = probation.begin_probation(state, newcomer.member_id, invitation.member_id)
    return admission.record_invitation_use(state, invitation)


def apply_attest(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record attestations that members meet a membership criterion. Raises ProtocolError if one is invalid."""
    validation.check_fields(action, _ATTEST)
    return admission.apply_attestations(state, action["attestations"], block_context.get_identity)


def apply_key_change(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record a member's new signing key in the co-op state, overriding any conflicting key change.

    Raises ProtocolError (not_member, unknown_author, not_successor, epoch_not_fenced).
    """
    validation.check_fields(action, _KEY)
    entry = state.members.get(action["member"])
    if entry is None:
        raise ProtocolError(RejectionReason.NOT_MEMBER, "the member is not on the roster")
    member_identity = block_context.get_identity(entry.member_id)
    log = [identity.decode_identity_statement(data) for data in action["log"]]
    identity.check_recordable(log, member_identity.branches if member_identity else (), entry.identity_id)
    return record_key_change(state, entry.member_id, log)


def apply_leave(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record a member's notice to leave. The delay lets them undo a notice given with a stolen key.

    Raises ProtocolError (not_member; bad_action if no teller would remain).
    """
    statement = _verify_self_statement(action, statements.LEAVE, state, block_context)
    if state.is_indispensable(statement.member_id):
        raise ProtocolError(
            RejectionReason.BAD_ACTION, "the last teller candidate cannot leave: no teller would remain"
        )
    state = state.with_member(replace(state.members[statement.member_id], since_slot=state.slot))
    return state.with_departure(
        statement.member_id, state.time_ms + parameters.get_int_parameter(state.policy, "leave_ms")
    )


def apply_reactivate(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """End a dormancy and cancel a notice to leave. Raises ProtocolError (bad_action) if there is neither."""
    statement = _verify_self_statement(action, statements.REACTIVATE, state, block_context)
    entry = state.require_member(statement.member_id)
    if not state.can_reactivate(entry):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the member is not dormant")
    if entry.status == DORMANT:
        state = _include_in_polls(probation.end_sole_support(state), entry.member_id)
        entry = replace(state.members[entry.member_id], status=ACTIVE, absent_since_ms=0)
    return state.with_member(replace(entry, since_slot=state.slot)).with_departure(entry.member_id, None)


def apply_ready(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record that a member's node runs and has caught up. Raises ProtocolError (bad_action) if that has no effect."""
    statement = _verify_self_statement(action, statements.READY, state, block_context)
    entry = state.members[statement.member_id]
    if not presence.can_become_ready(entry, state) or statement.fields["until_ms"] < state.time_ms:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the statement has expired, or the member cannot become ready")
    if entry.status == DORMANT:
        state = _include_in_polls(probation.end_sole_support(state), entry.member_id)
        entry = replace(state.members[entry.member_id], status=ACTIVE, since_slot=state.slot)
    return state.with_member(replace(entry, ready_ms=state.time_ms))


def _include_in_polls(state: CoopState, member_id: bytes) -> CoopState:
    """Give a member who returns from dormancy a say in the unfinished polls. See protocol/spec/voting.md §12.2.

    They join those that are in their notice period. What one member was about to decide alone must be proposed again.
    """
    for poll in state.polls.values():
        if poll.rules_version < 2 or member_id in poll.electorate:
            continue
        # The setup of a secret poll depends on its voters.
        is_joinable = poll.secret is None and state.time_ms < poll.opens_at_ms
        if is_joinable and member_id not in (poll.interested_id, recusal.get_interested_id(poll.effect)):
            state = state.with_poll(structs.replace(poll, voters=tuple(sorted({*poll.voters, member_id}))))
        # Ending an appeal or an objection would let through what it contests.
        elif poll.min_supporters == 1 and poll.effect["kind"] not in ("appeal", "grant_vote"):
            if poll.slot == state.slot:  # The minutes describe a block by comparing each poll before and after it.
                raise ProtocolError(RejectionReason.BAD_ACTION, "the poll was opened in this block")
            state = void_poll(poll, state)
    return state


def apply_rename(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record a member's new trading name. Raises ProtocolError (not_member, bad_action)."""
    validation.check_fields(action, _SELF_STATEMENT_FIELDS[statements.RENAME])
    statement = statements.decode_statement_as(action["statement"], statements.RENAME)
    state.require_member(statement.member_id)
    state.verify_statement(statement, block_context.get_identity)
    if is_rename_obsolete(statement, state) or statement.fields["slot"] >= state.slot:
        raise ProtocolError(
            RejectionReason.BAD_ACTION, "the name is unchanged, or the statement names an outdated or future slot"
        )
    return state.with_name(statement.member_id, statement.fields["name"])


def is_rename_obsolete(statement: statements.SignedStatement, state: CoopState) -> bool:
    """Return whether a `rename` statement repeats its author's current name or was signed before that was recorded."""
    return any(
        statement.fields["slot"] < current.slot or statement.fields["name"] == current.name
        for current in state.names.get(statement.member_id, ())[-1:]
    )


def apply_silent(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Take the readiness, and with `dormant` also the vote, from members whose nodes have gone silent.

    Tellers vouch for the silence (see `presence`). Raises ProtocolError (not_member; bad_action if the chain itself
    contradicts it, or no teller candidate would remain).
    """
    validation.check_fields(action, _SILENT)
    is_dormant = action["dormant"]
    entries = [state.require_member(member_id) for member_id in action["members"]]
    latest_ms = state.time_ms - presence.get_silence_ms(state, is_dormant=is_dormant)
    for entry in entries:
        if not presence.can_be_silenced(entry, is_dormant=is_dormant):
            raise ProtocolError(RejectionReason.BAD_ACTION, "the member's silence is already recorded")
        if presence.get_recorded_presence_ms(entry) > latest_ms:
            raise ProtocolError(RejectionReason.BAD_ACTION, "the member has not been silent for long enough")
    if state.members.teller_candidates.issubset(action["members"]):
        raise ProtocolError(RejectionReason.BAD_ACTION, "no teller candidate would remain")
    state = seats.begin_standby(state, (entry.member_id for entry in entries if entry.ready_ms is not None))
    return state.with_members(entry.without_readiness(state.slot, DORMANT if is_dormant else None) for entry in entries)


def apply_teller_return(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record that a teller is back after restoring their node from a backup.

    The action carries a nonce that the teller signed, so they can tell that the block is newer than the restore.
    """
    statement = _verify_self_statement(action, statements.RETURN, state, block_context)
    return state.with_member(replace(state.members[statement.member_id], since_slot=state.slot))


def _verify_self_statement(
    action: Action, kind: str, state: CoopState, block_context: BlockContext
) -> statements.SignedStatement:
    """Decode and verify a member's signed statement about their own status, such as a request to leave.

    To prevent replay, the statement names a past consensus round, which must not predate the member's last status
    change. Raises ProtocolError (not_member, bad_action).
    """
    validation.check_fields(action, _SELF_STATEMENT_FIELDS[kind])
    statement = statements.decode_statement_as(action["statement"], kind)
    entry = state.require_member(statement.member_id)
    state.verify_statement(statement, block_context.get_identity)
    if not entry.since_slot <= statement.fields["slot"] < state.slot:
        raise ProtocolError(
            RejectionReason.BAD_ACTION,
            "the statement names a slot before the member's last status change or in the future",
        )
    return statement


def apply_evidence(action: Action, state: CoopState, block_context: BlockContext) -> CoopState:
    """Record that a teller signed conflicting consensus messages. They lose their elected seat and their seniority.

    Raises ProtocolError for an invalid signature, or (bad_action) if the messages do not conflict or are not newer than
    the last recorded offense.
    """
    validation.check_fields(action, _EVIDENCE)
    first, second = (statements.decode_statement(action[name]) for name in ("first", "second"))
    if first.member_id != second.member_id or not is_equivocation(first, second):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the two statements do not conflict")
    entry = state.require_member(first.member_id)
    # Confirmations name no slot, so to prevent replay they count only as a first offense.
    confirmation_slot = 0 if entry.fault_slot else state.slot
    slot = confirmation_slot if first.kind == statements.RECONVENE else first.fields["slot"]
    # Evidence for a future slot would block all other evidence until that slot.
    if not entry.fault_slot < slot <= state.slot:
        raise ProtocolError(
            RejectionReason.BAD_ACTION, "the evidence is for a future slot or is not newer than the recorded evidence"
        )
    for statement in (first, second):
        state.verify_statement(statement, block_context.get_identity)
    return state.with_member(replace(entry, fault_slot=slot)).without_elected(entry.member_id)


def is_equivocation(first: statements.SignedStatement, second: statements.SignedStatement) -> bool:
    """Return whether two consensus messages for the same round contradict each other.

    They do if they are proposals, accept votes or final votes for different blocks, or a skip vote and a final vote,
    or if they confirm different groups to reconvene.
    """
    kinds = {first.kind, second.kind}
    if kinds == {statements.RECONVENE}:
        return reconvene.is_double_confirmation(first, second)
    if not kinds <= {statements.BLOCK, statements.ACCEPT, statements.SKIP, statements.FINAL}:
        return False
    if any(first.fields[name] != second.fields[name] for name in ("teller_epoch", "slot")):
        return False
    if kinds == {statements.SKIP, statements.FINAL}:
        return True
    if len(kinds) > 1:
        return False
    if first.kind == statements.BLOCK:
        return first.statement_id != second.statement_id
    return first.kind != statements.SKIP and first.fields["block"] != second.fields["block"]
