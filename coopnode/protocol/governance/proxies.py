"""Proxies: a member who casts no ballot is counted with the choice of the member who holds their proxy.

Each poll stores the proxies that apply to it, so a recount needs only the poll and its ballots. See
protocol/spec/voting.md, section 3.1.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from msgspec import structs

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState, ProxyEntry
from coopnode.protocol.governance.statements import SignedStatement

MAX_PROXY_MS = 366 * DAY_MS


def get_valid_proxies(state: CoopState) -> dict[bytes, bytes]:
    """Return giver ID -> holder ID, oldest first, for the proxies that are neither revoked nor lapsed.

    A proxy lapses when it expires, when the giver's key changes, since a thief may have signed it, and when either
    membership ends. It never revives, so the checks in `record_proxy` keep holding.
    """
    return {
        giver_id: entry.holder_id
        for giver_id, entry in sorted(state.proxies.items(), key=lambda item: (item[1].since_ms, item[0]))
        if entry.holder_id is not None
        and state.time_ms < entry.until_ms
        and entry.epoch >= state.members[giver_id].epoch
        and all(
            state.is_member(member_id) and state.members[member_id].since_ms <= entry.since_ms
            for member_id in (giver_id, entry.holder_id)
        )
    }


def record_proxy(statement: SignedStatement, state: CoopState) -> CoopState:
    """Return the state with a member's proxy given, replaced or revoked. The caller verifies the signature.

    Raises ProtocolError (not_member, not_entitled, out_of_range, bad_action).
    """
    giver_id = statement.member_id
    holder_id = statement.fields.get("holder")
    until_ms = statement.fields["until_ms"]
    state.require_member(giver_id)
    recorded = state.proxies.get(giver_id)
    if recorded is not None and statement.order <= (recorded.epoch, recorded.revision):
        raise ProtocolError(RejectionReason.BAD_ACTION, "this or a newer proxy is already recorded")
    if holder_id is not None:
        _check_holder(giver_id, holder_id, state)
        if not state.time_ms < until_ms <= state.time_ms + MAX_PROXY_MS:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a proxy must end within the next 366 days")
    entry = ProxyEntry(holder_id, state.time_ms, until_ms, *statement.order)
    # Only members know the signature, and every node derives the same salt from it.
    return replace(state, proxies={**state.proxies, giver_id: entry}, proxy_salt=statement.signed.signature[:16])


def _check_holder(giver_id: bytes, holder_id: bytes, state: CoopState) -> None:
    if giver_id == holder_id or not state.is_active(giver_id) or not state.is_active(holder_id):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "a proxy needs two different active members")
    others = {giver: holder for giver, holder in get_valid_proxies(state).items() if giver != giver_id}
    if holder_id in others or giver_id in others.values():
        raise ProtocolError(RejectionReason.BAD_ACTION, "a member cannot both give and hold a proxy")
    if list(others.values()).count(holder_id) >= parameters.get_int_parameter(state.policy, "max_proxies"):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the holder has as many proxies as the charter allows")


def update_poll_proxies(state: CoopState) -> CoopState:
    """Return the state with the current proxies copied into each poll that has not closed.

    Raises ProtocolError (bad_action) under rules version 1, if a closed poll has a proxy that a recovery has deleted.
    """
    if not state.proxies and state.rules_version < 2:
        return state  # A fault of these rules: polls keep the last proxy after a recovery has deleted it.
    valid = get_valid_proxies(state)
    for poll in state.polls.values():
        if poll.enact_at_ms is None and (selected := _select_proxies(poll, valid, state)) != poll.proxies:
            state = state.with_poll(structs.replace(poll, proxies=selected))
    return state


def _has_current_key(giver_id: bytes, state: CoopState) -> bool:
    entry = state.proxies.get(giver_id)
    if entry is None and state.rules_version < 2:  # Release 0.3 cannot execute such a block.
        raise ProtocolError(RejectionReason.BAD_ACTION, "a closed poll with a deleted proxy must be counted first")
    return entry is not None and entry.epoch >= state.members[giver_id].epoch


def _select_proxies(poll: PollState, valid: dict[bytes, bytes], state: CoopState) -> tuple[tuple[bytes, bytes], ...]:
    if state.time_ms >= poll.closes_at_ms:
        # Nobody can change their vote after closing, but a key change still voids it, as it does a ballot.
        return tuple(pair for pair in poll.proxies if _has_current_key(pair[0], state))
    if not poll.allows_proxies:
        return ()
    limit = parameters.get_int_parameter(state.policy, "max_proxies")
    selected = []
    held = Counter[bytes]()
    for pair in valid.items():
        giver_id, holder_id = pair
        if (
            poll.electorate.issuperset(pair)
            and poll.interested_id not in pair
            and state.proxies[giver_id].until_ms >= poll.closes_at_ms
            and held[holder_id] < limit  # The charter may have lowered the limit since.
        ):
            selected.append(pair)
            held[holder_id] += 1
    return tuple(sorted(selected))
