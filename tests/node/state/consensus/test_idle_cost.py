"""Tests that the cost of idle consensus does not grow with the number of members."""

from __future__ import annotations

import sys
from collections import Counter
from types import FrameType
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import ACTIVE, CoopState, MemberEntry
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.voting import advance_time, get_coop_state, open_poll

pytestmark = [pytest.mark.batch, pytest.mark.all_parts]

FOUR = ("anna", "bert", "cora", "dora")
EXTRA_MEMBERS = 1_000


def add_fake_members(net: InMemoryCoop, poll: PollState | None = None) -> None:
    """Add many newer members, none of them tellers, to anna's in-memory state."""
    context = net["anna"].context
    state = get_coop_state(net)
    entries = dict(state.members)
    for number in range(EXTRA_MEMBERS):
        member_id = number.to_bytes(20, "big")
        entries[member_id] = MemberEntry(member_id, ACTIVE, bytes(32), bytes(32), 0, None, 1, state.time_ms + 1)
    large: CoopState = state.with_members(entries.values())
    assert net["anna"].member_id in large.tellers
    context.ingest.coop = replace(context.require_coop(), state=large)


def count_calls(context: NodeContext, action: Any, *args: Any) -> int:
    """Count the function calls of an action in a transaction. Unlike timing, this is independent of load."""
    calls: Counter[str] = Counter()

    def count(frame: FrameType, event: str, arg: object) -> None:
        calls[event] += 1

    def run(tx: Transaction) -> None:
        sys.setprofile(count)
        try:
            action(tx, *args)
        finally:
            sys.setprofile(None)

    context.write(run)
    return calls["call"]


@pytest.mark.on_file  # the PostgreSQL driver's calls would be counted too
def test_idle_check_cost_is_independent_of_member_count(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    context = net["anna"].context
    context.write(context.process_pending)
    baseline = count_calls(context, context.process_pending)
    add_fake_members(net)
    context.write(context.process_pending)
    assert count_calls(context, context.process_pending) <= baseline < 400


def test_ballot_cost_is_independent_of_member_count(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    poll = open_poll(net, window_ms=3_600_000)
    context = net["anna"].context

    def ingest_ballot(tx: Transaction, revision: int) -> None:
        data = sign_statement(
            net["bert"], statements.BALLOT, revision=revision, proposal=bytes.fromhex(poll), choice="yes"
        )
        context.ingest_items(tx, [(ItemKind.STATEMENT, data)])

    context.write(ingest_ballot, 1)
    baseline = count_calls(context, ingest_ballot, 2)
    add_fake_members(net)
    context.write(context.process_pending)
    assert count_calls(context, ingest_ballot, 3) <= baseline + 20


def test_finished_polls_and_slots_are_freed(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    for _ in range(3):
        open_poll(net)
        advance_time(net, 8)
    engine = net["anna"].context.consensus
    assert not engine.ballot_counter._ballot_boxes
    assert engine._rounds is not None
    assert (len(engine._rounds._states), engine._rounds._vote_statements, engine._rounds._deferred) == (1, {}, [])
