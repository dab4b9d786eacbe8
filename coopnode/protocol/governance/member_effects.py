"""Poll effects on members: admit, suspend, expel, reinstate, appeal and replace a key.

A passed expulsion suspends the member until it takes effect. During that time they may appeal, and an open appeal
delays the expulsion. See protocol/spec/voting.md.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import effect_types, holds
from coopnode.protocol.governance.admission import admit_member, verify_application
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import ACTIVE, DORMANT, EXPELLED, NEWCOMER, CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import EPOCHS_PER_ERA

MAX_SUSPENSION_MS = 180 * DAY_MS


def check_admit(effect: effect_types.Admission, proposal: SignedStatement, state: CoopState) -> None:
    """Raise ProtocolError if the membership application in an admission proposal is invalid."""
    verify_application(effect["application"], state)


def enact_admit(effect: effect_types.Admission, poll: PollState, state: CoopState) -> CoopState:
    """Admit an applicant after a vote, recording the poll's proposer as their sponsor."""
    newcomer, application = verify_application(effect["application"], state)
    return admit_member(state, newcomer, application, poll.proposal.member_id)


def check_not_last_voter(
    effect: effect_types.Suspension | effect_types.Expulsion, proposal: SignedStatement, state: CoopState
) -> None:
    """Require that the target of a suspension or an expulsion is a member and not the only voter.

    Raises ProtocolError (not_member, bad_action).
    """
    member_id = effect["member"]
    state.require_member(member_id)
    if state.is_indispensable(member_id):
        raise ProtocolError(
            RejectionReason.BAD_ACTION,
            "the member is the only voter who can be a teller: no further block could be finalized",
        )


def enact_suspend(effect: effect_types.Suspension, poll: PollState, state: CoopState) -> CoopState:
    """Suspend the member, without shortening an existing suspension."""
    entry = state.require_member(effect["member"])
    until_ms = max(state.time_ms + effect["for_ms"], entry.suspended_until_ms)
    return state.with_member(replace(entry, suspended_until_ms=until_ms))


def enact_expel(effect: effect_types.Expulsion, poll: PollState, state: CoopState) -> CoopState:
    """Mark the member as expelled. Their roster entry is kept to verify what they signed earlier."""
    entry = state.require_member(effect["member"]).without_readiness(state.slot, EXPELLED)
    return state.with_member(replace(entry, suspended_until_ms=0))


def suspend_pending_expulsion(poll: PollState, state: CoopState) -> CoopState:
    """Suspend the target of a passed expulsion until it takes effect, unless no teller would remain."""
    if poll.effect["kind"] != "expel" or poll.enact_at_ms is None:
        return state
    entry = state.members[poll.effect["member"]]
    if not entry.is_current or state.is_indispensable(entry.member_id):
        return state
    return state.with_member(replace(entry, suspended_until_ms=max(poll.enact_at_ms, entry.suspended_until_ms)))


def get_pending_expulsions(state: CoopState) -> frozenset[bytes]:
    """Return the IDs of members whose expulsion has passed but is not yet in effect."""
    passed = (poll.effect for poll in state.polls.values() if poll.enact_at_ms is not None)
    return frozenset(effect["member"] for effect in passed if effect["kind"] == "expel")


def check_reinstate(effect: effect_types.Reinstatement, proposal: SignedStatement, state: CoopState) -> None:
    """Require that the person to reinstate is suspended, on hold, or a non-voting or former member.

    Raises ProtocolError (bad_action) otherwise, or if their expulsion is pending.
    """
    entry = state.members.get(effect["member"])
    if entry is None or (
        entry.status in (ACTIVE, NEWCOMER, DORMANT)
        and not entry.suspended_until_ms
        and not holds.list_member_holds(state, entry.member_id)
    ):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the member does not need to be reinstated")
    if entry.member_id in get_pending_expulsions(state):
        raise ProtocolError(RejectionReason.BAD_ACTION, "a passed expulsion can only be lifted by an appeal")


def enact_reinstate(effect: effect_types.Reinstatement, poll: PollState, state: CoopState) -> CoopState:
    """Do the first that applies: end a suspension, lift the member's holds, or readmit them as a newcomer."""
    entry = state.members[effect["member"]]
    if entry.suspended_until_ms:
        return state.with_member(replace(entry, suspended_until_ms=0))
    if poll_ids := holds.list_member_holds(state, entry.member_id):
        return state.with_holds_lifted(poll_ids)
    return state.with_member(
        replace(
            entry,
            status=NEWCOMER,
            sponsor=poll.proposal.member_id,
            since_slot=state.slot,
            since_ms=state.time_ms,
            absent_since_ms=0,
        )
    )


def check_appeal(effect: effect_types.Appeal, proposal: SignedStatement, state: CoopState) -> None:
    """Require that the member who appeals has a pending expulsion. Raises ProtocolError (bad_action, not_entitled)."""
    poll = state.polls.get(effect["poll"])
    if poll is None or poll.effect["kind"] != "expel" or poll.enact_at_ms is None:
        raise ProtocolError(
            RejectionReason.BAD_ACTION, "only an expulsion that has passed but is not yet in effect can be appealed"
        )
    if poll.effect["member"] != proposal.member_id:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only the member concerned can appeal")
    if any(appeal.proposal.statement_id != proposal.statement_id for appeal in get_open_appeals(poll, state)):
        raise ProtocolError(RejectionReason.BAD_ACTION, "an appeal is already open")


def get_open_appeals(poll: PollState, state: CoopState) -> list[PollState]:
    """Return the open appeals against a poll, which prevent it from taking effect."""
    return [
        other
        for other in state.polls.values()
        if other.effect["kind"] == "appeal" and other.effect["poll"] == poll.poll_id
    ]


def enact_appeal(effect: effect_types.Appeal, poll: PollState, state: CoopState) -> CoopState:
    """Cancel the appealed expulsion. Raises ProtocolError (not_member) if the appellant has gone meanwhile."""
    state.require_member(poll.proposal.member_id)
    return void_poll(state.polls[effect["poll"]], state)


def void_poll(poll: PollState, state: CoopState) -> CoopState:
    """End a poll without effect. If it was a member's only pending expulsion, this lifts their suspension."""
    after = state.with_outcome(poll, PollResult.VOID)
    spared = get_pending_expulsions(state) - get_pending_expulsions(after)
    return after.with_members(replace(after.members[member_id], suspended_until_ms=0) for member_id in spared)


def check_rekey(effect: effect_types.KeyReplacement, proposal: SignedStatement, state: CoopState) -> None:
    """Require that a key change put to a vote directly follows the member's last recorded key change.

    It does not matter who signed it. Raises ProtocolError (not_successor).
    """
    _decode_rekey_statement(effect, state)


def enact_rekey(effect: effect_types.KeyReplacement, poll: PollState, state: CoopState) -> CoopState:
    """Record a member's key change that a vote approved.

    A vote can approve a change that lacks an authorized signature, or choose between conflicting changes.
    """
    return record_key_change(state, effect["member"], [_decode_rekey_statement(effect, state)])


def _decode_rekey_statement(effect: effect_types.KeyReplacement, state: CoopState) -> IdentityStatement:
    entry = state.require_member(effect["member"])
    statement = identity.decode_identity_statement(effect["statement"])
    if statement.prev != entry.identity_id or statement.epoch <= entry.epoch:
        raise ProtocolError(
            RejectionReason.NOT_SUCCESSOR, "the key change does not follow the recorded identity statement"
        )
    return statement


def record_key_change(state: CoopState, member_id: bytes, log: list[IdentityStatement]) -> CoopState:
    """Return the co-op state with the member's key set by the last key change in `log`.

    The recorded change takes precedence over any conflicting ones. A recovery cancels a notice to leave and a proxy.
    """
    last = log[-1]
    if last.era > state.members[member_id].epoch // EPOCHS_PER_ERA:
        proxies = {giver_id: proxy for giver_id, proxy in state.proxies.items() if giver_id != member_id}
        state = replace(
            state.with_departure(member_id, None), proxies=proxies, proxy_salt=state.proxy_salt if proxies else b""
        )
    entry = replace(state.members[member_id], identity_id=last.statement_id, key=last.key, epoch=last.epoch)
    return replace(
        state.with_member(entry),
        new_identity_statements=(*state.new_identity_statements, *((member_id, statement) for statement in log)),
    )
