"""Restoring the co-op state from the snapshot rows that a finalized block commits to."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import blocks, state_restoration
from tests.protocol.builders import FAST_SETTINGS, make_coop, make_member, raises_rejection
from tests.protocol.governance.coop_histories import make_populated_coop

HARNESS = make_populated_coop()
ROWS = HARNESS.state.rows()
LAST_BLOCK = blocks.decode_certificate(HARNESS.chain[-1]).blocks[-1]


@FAST_SETTINGS
@given(st.permutations(ROWS))
def test_snapshot_rows_restore_state_in_any_order(rows: list[tuple[bytes, bytes]]) -> None:
    assert state_restoration.restore_state(rows, HARNESS.genesis, LAST_BLOCK) == HARNESS.state


def test_chain_continues_from_restored_state() -> None:
    harness = make_coop(3)
    harness.commit_block(harness.make_admit_action(make_member(50)))
    poll = harness.open_poll()
    harness.state = state_restoration.restore_state(
        harness.state.rows(), harness.genesis, blocks.decode_certificate(harness.chain[-1]).blocks[-1]
    )
    harness.count_poll(poll, "yyy")
    harness.count_poll(poll, "yyy")
    assert harness.state.outcomes


@pytest.mark.parametrize("index", range(0, len(ROWS), 5))
def test_rows_not_committed_by_block_are_rejected_before_parsing(index: int) -> None:
    key, value = ROWS[index]
    others = [*ROWS[:index], *ROWS[index + 1 :]]
    for tampered in (others, [*others, (key, b"\xc1")], [*others, (b"unknown", value)], [*ROWS, (b"more", b"")]):
        with raises_rejection(RejectionReason.WRONG_STATE):
            state_restoration.restore_state(tampered, HARNESS.genesis, LAST_BLOCK)
    with raises_rejection(RejectionReason.WRONG_STATE):
        state_restoration.restore_state(ROWS, HARNESS.genesis, blocks.decode_certificate(HARNESS.chain[0]).blocks[-1])
    assert state_restoration.restore_state([*others, (key, value)], HARNESS.genesis, LAST_BLOCK).slot == LAST_BLOCK.slot
