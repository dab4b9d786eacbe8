"""Standby and declined seats: members who vote, but on whose nodes decisions do not depend. Since rules version 2.

A member who lost their seat by absence returns on *standby*, and is a teller only where the others can do without
them (`CoopState.tellers`). A member can also *decline* a seat. Both remain in the electorate of a reconvening, so any
majority can still go on. Model-checked in `seats.pml`. See protocol/spec/consensus.md §2.4.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import presence
from coopnode.protocol.governance.state import TELLER_SEATS, CoopState, SeatEntry
from coopnode.protocol.governance.statements import SignedStatement

SINCE_VERSION = 2


def record_seat(statement: SignedStatement, state: CoopState) -> CoopState:
    """Apply a `seat` statement. It cannot end a standby. Raises ProtocolError (bad_action, not_member)."""
    if state.rules_version < SINCE_VERSION:
        raise ProtocolError(RejectionReason.BAD_ACTION, f"seats can be declined from rules version {SINCE_VERSION} on")
    member = state.require_member(statement.member_id)
    recorded = state.get_seat(member.member_id)
    if statement.order <= (recorded.epoch, recorded.revision):
        raise ProtocolError(RejectionReason.BAD_ACTION, "this or a newer statement is already recorded")
    steps_back = statement.fields["standby"]
    if steps_back and member.ready_ms is not None:
        # The standby is measured from the member's readiness.
        state = state.with_member(replace(member, ready_ms=state.time_ms))
    seat = SeatEntry(statement.fields["declined"], recorded.is_standby or steps_back, *statement.order)
    return replace(state, seats={**state.seats, member.member_id: seat})


def begin_standby(state: CoopState, member_ids: Iterable[bytes]) -> CoopState:
    """Return the state with these absent members on standby. Earlier rules have no standby."""
    if state.rules_version < SINCE_VERSION:
        return state
    seats = {member_id: state.get_seat(member_id)._replace(is_standby=True) for member_id in member_ids}
    return replace(state, seats={**state.seats, **seats})


def end_standby(state: CoopState, member_ids: Iterable[bytes]) -> CoopState:
    """Return the state in which none of these members is on standby."""
    seats = {
        member_id: state.seats[member_id]._replace(is_standby=False)
        for member_id in member_ids
        if member_id in state.seats
    }
    return replace(state, seats={**state.seats, **seats})


def reset_seats(state: CoopState, callers: Iterable[bytes]) -> CoopState:
    """Return the state in which all of a reconvening's callers can be tellers.

    The new tellers thus follow from the public roster, which is all that a light client has. A node that declines
    says so again in the first block.
    """
    seats = {
        member_id: state.seats[member_id]._replace(is_declined=False, is_standby=False)
        for member_id in callers
        if member_id in state.seats
    }
    return replace(state, seats={**state.seats, **seats})


def get_standby_ms(state: CoopState) -> int:
    """Return how long a member on standby must stay ready. A node that stops sooner is found silent before then."""
    return presence.get_silence_ms(state, is_dormant=False) + presence.get_silence_ms(state, is_dormant=True)


def end_served_standbys(state: CoopState) -> CoopState:
    """End the standby of those who have stayed ready, unless decisions would then depend on each of them."""
    latest_ms = state.time_ms - get_standby_ms(state)
    served = [
        member_id
        for member_id in state.standby_candidates
        if (ready_ms := state.members[member_id].ready_ms) is not None and ready_ms <= latest_ms
    ]
    if not served or len(state.regular_candidates) + len(served) < TELLER_SEATS[0]:
        return state
    return end_standby(state, served)
