"""Tests for readiness and silence. The `ready` and `silent` vectors in actions.json cover the boundaries."""

from __future__ import annotations

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import presence, reconvene
from tests.protocol.builders import make_coop, make_member, raises_rejection
from tests.protocol.governance.member_statements import make_member_action

pytestmark = pytest.mark.quick


def test_member_who_never_starts_is_no_obstacle_to_reconvening() -> None:
    harness = make_coop(2, wait_ms=0)
    state = harness.admit(make_member(50), make_member(51))
    assert (len(state.active), len(state.tellers)) == (4, 2)
    assert reconvene.get_rule(state).is_majority({min(state.tellers)})


def test_active_members_serve_if_none_is_ready() -> None:
    harness = make_coop(1, wait_ms=0)
    joiner = make_member(50)
    harness.admit(joiner)
    assert harness.commit_block(make_member_action(harness, harness.members[0], "leave")).tellers == (joiner.member_id,)


def test_readiness_cannot_be_replayed_after_silence() -> None:
    harness = make_coop(1, wait_ms=0)
    joiner = make_member(50)
    harness.admit(joiner)
    offer = harness.make_ready_action(joiner)
    harness.commit_block(offer)
    harness.commit_block({"kind": "silent", "members": [joiner.member_id], "dormant": False}, days=7)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(offer)


def test_default_heartbeat_interval_is_a_quarter_of_a_week() -> None:
    assert 4 * presence.get_heartbeat_interval_ms(make_coop(1).state) == 7 * DAY_MS
