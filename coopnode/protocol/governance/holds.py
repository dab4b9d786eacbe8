"""Holds: a listing, or a member's whole catalog, is taken off every site for a limited time.

A hold is a proposal. A steward can mark it *interim*, so that it applies as soon as its poll opens; the poll then
confirms or lifts it. Holds are kept apart from the roster, so they cannot affect who votes or who is a teller. See
protocol/spec/voting.md, section 13.3.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TypeGuard

from coopnode.protocol import validation
from coopnode.protocol.catalog.moderation import FINGERPRINTS, ModerationTarget
from coopnode.protocol.catalog.office_records import STEWARD
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.effect_types import Effect, ListingHold
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState, HoldEntry
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_SKU_BYTES

MAX_HOLD_MS = 366 * DAY_MS
COOLDOWN_FACTOR = 3
"""After an unconfirmed hold, its member is safe from interim holds for this many times `hold_ms`."""
HOLD_FIELDS: dict[str, validation.FieldValidator] = {
    "member": validation.binary(MEMBER_ID_BYTES),
    "for_ms": validation.integer(1, MAX_HOLD_MS),
    "interim": validation.boolean,
}
OPTIONAL_HOLD_FIELDS = {"sku": validation.text(1, MAX_SKU_BYTES), "fingerprints": FINGERPRINTS}


def is_interim(effect: Effect) -> TypeGuard[ListingHold]:
    """Return whether an effect is a hold that applies before the vote."""
    return effect["kind"] == "hold" and effect.get("interim") is True


def is_steward(state: CoopState, member_id: bytes) -> bool:
    """Return whether a member holds the office that can place interim holds."""
    return member_id in dict(state.offices.get(STEWARD, ()))


def check_hold(effect: ListingHold, proposal: SignedStatement, state: CoopState) -> None:
    """Require that a hold is about a current member. Raises ProtocolError (not_member)."""
    state.require_member(effect["member"])


def get_interim_end_ms(proposal: SignedStatement, state: CoopState) -> int:
    """Return when an interim hold that is placed now would lapse. Raises ProtocolError (not_entitled, bad_action).

    The unconfirmed holds on one member end together and are followed by a cooldown, so stewards cannot chain them by
    taking turns or by naming one listing after another.
    """
    assert proposal.effect["kind"] == "hold"
    target = _get_target(proposal.effect)
    hold_ms = parameters.get_int_parameter(state.policy, "hold_ms")
    if not hold_ms or not is_steward(state, proposal.member_id):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only a steward can place a hold, and only if hold_ms is set")
    earlier = [hold for hold in state.holds.values() if hold.target.member_id == target.member_id]
    if any(hold.target.sku in ("", target.sku) and hold.until_ms > state.time_ms for hold in earlier):
        raise ProtocolError(RejectionReason.BAD_ACTION, "this is already on hold")
    end_ms = min([state.time_ms + hold_ms, *(hold.until_ms for hold in earlier if not hold.is_confirmed)])
    if end_ms <= state.time_ms:
        raise ProtocolError(RejectionReason.BAD_ACTION, "a recent hold on this member was not confirmed")
    return end_ms


def place_interim_hold(poll: PollState, state: CoopState) -> CoopState:
    """Return the state with the hold of a poll that has just opened, if it is an interim hold."""
    if not is_interim(poll.effect):
        return state
    hold = HoldEntry(_get_target(poll.effect), get_interim_end_ms(poll.proposal, state), is_confirmed=False)
    return replace(state, holds={**state.holds, poll.poll_id: hold})


def enact_hold(effect: ListingHold, poll: PollState, state: CoopState) -> CoopState:
    """Confirm a hold for the period that the members voted on, even if it has lapsed in the meantime."""
    hold = HoldEntry(_get_target(effect), state.time_ms + effect["for_ms"], is_confirmed=True)
    return replace(state, holds={**state.holds, poll.poll_id: hold})


def list_member_holds(state: CoopState, member_id: bytes) -> list[bytes]:
    """Return the poll IDs of the holds that are in force on a current member or their listings."""
    return [
        poll_id
        for poll_id, hold in state.holds.items()
        if hold.target.member_id == member_id and hold.until_ms > state.time_ms and state.is_member(member_id)
    ]


def remove_expired_holds(state: CoopState) -> CoopState:
    """Remove the holds that have ended and start no cooldown, or whose cooldown is over.

    Called once per block. Nodes compare a hold's end with their own clock, so no block is made just for this.
    """
    cooldown_ms = COOLDOWN_FACTOR * parameters.get_int_parameter(state.policy, "hold_ms")
    remaining = {
        poll_id: hold
        for poll_id, hold in state.holds.items()
        if hold.until_ms + (0 if hold.is_confirmed else cooldown_ms) > state.time_ms
    }
    return state if len(remaining) == len(state.holds) else replace(state, holds=remaining)


def _get_target(effect: ListingHold) -> ModerationTarget:
    return ModerationTarget(effect["member"], effect.get("sku", ""), tuple(effect.get("fingerprints", ())))
