"""Standby and declined seats (protocol/spec/consensus.md §2.4). The vectors cover the single transitions."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.governance import reconvene, scheduled_effects, visibility
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import SeatEntry
from coopnode.protocol.governance.state_restoration import restore_public_state, restore_state
from tests.protocol.builders import make_coop
from tests.protocol.governance.coop_histories import reconvene_after

STATES = {size: make_coop(size, rules_version=2).state for size in (2, 3, 4, 5, 6, 7, 9, 14)}


@given(st.sampled_from(sorted(STATES)), st.lists(st.tuples(st.booleans(), st.booleans()), min_size=14, max_size=14))
def test_regular_tellers_never_need_the_others(size: int, flags: list[tuple[bool, bool]]) -> None:
    seats = {member_id: SeatEntry(*flag) for member_id, flag in zip(STATES[size].active, flags, strict=False)}
    state = replace(STATES[size], seats=seats)
    regular = {member_id for member_id, seat in seats.items() if seat == SeatEntry()}
    assert state.tellers
    assert reconvene.get_rule(state).electorate == set(seats)
    if regular:
        assert len(regular.intersection(state.tellers)) >= quorum_size(len(state.tellers))
        assert not any(seats[teller].is_declined for teller in state.tellers)


def test_member_without_a_seat_helps_to_replace_a_teller() -> None:
    coop = make_coop(3, rules_version=2)
    stayer, lost, returner = coop.members
    reconvene_after(coop, [stayer, lost])
    coop.commit_block(coop.make_ready_action(returner))
    coop.commit_block(coop.make_procedure_action(returner, "seat", declined=True, standby=False))
    assert coop.state.is_active(returner.member_id)
    assert set(coop.state.tellers) == {stayer.member_id, lost.member_id}

    reconvene_after(coop, [stayer, returner])

    assert set(coop.state.tellers) == {stayer.member_id, returner.member_id}


def test_snapshots_have_the_same_tellers() -> None:
    coop = make_coop(4, rules_version=2)
    state = coop.commit_block(coop.make_procedure_action(coop.members[0], "seat", declined=True, standby=False))
    block = coop.certificates[-1].blocks[0]
    assert len(state.tellers) == 3
    assert restore_state(state.rows(), coop.genesis, block).seats == state.seats
    assert restore_public_state(visibility.redact_state(state), coop.genesis, block).tellers == state.tellers


@pytest.mark.parametrize(
    ("size", "is_safe"), [(2, True), (3, True), (4, False), (5, True), (6, False), (7, False), (14, False)]
)
def test_partition_is_harmless_only_where_majorities_share_an_honest_teller(size: int, is_safe: bool) -> None:
    assert reconvene.get_rule(STATES[size]).is_partition_safe is is_safe


@pytest.mark.parametrize(("size", "threshold"), [(2, 1), (3, 1), (4, 2), (6, 2), (7, 3), (14, 3)])
def test_nodes_join_more_calls_than_there_can_be_dishonest_tellers(size: int, threshold: int) -> None:
    assert reconvene.get_rule(STATES[size]).join_threshold == threshold


@pytest.mark.parametrize(("rules_version", "stays"), [(1, False), (2, True)])
def test_last_ready_member_stays_rather_than_seat_a_seller_node(rules_version: int, stays: bool) -> None:
    state = make_coop(2, rules_version=rules_version).state
    teller, seller = state.active
    state = state.with_member(replace(state.members[seller], ready_ms=None)).with_departure(teller, state.time_ms)
    assert scheduled_effects.apply_due_effects(state).tellers == (teller if stays else seller,)
