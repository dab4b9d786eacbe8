"""What the minute book costs while nothing is to be written: next to nothing, however many members there are."""

from __future__ import annotations

import sys
from collections import Counter
from dataclasses import replace
from types import FrameType
from typing import Any

import pytest

from coopnode.core import Core
from coopnode.store import Tables
from protocol import statements
from protocol.items import ItemKind
from protocol.polls import Poll
from protocol.roster import ACTIVE, MemberEntry, Roster
from tests.node.deciding import put, roster, wait
from tests.node.scenes import Net, said

FOUR = ("anna", "bert", "cora", "dora")
MANY = 1_000


def grow(net: Net, poll: Poll | None = None) -> None:
    """Let anna's node believe that there are many members, who came later and are no tellers."""
    core = net["anna"].core
    state = roster(net)
    entries = dict(state.members)
    for number in range(MANY):
        member_id = number.to_bytes(20, "big")
        entries[member_id] = MemberEntry(member_id, ACTIVE, bytes(32), bytes(32), 0, None, 1, state.time_ms + 1)
    large: Roster = state.with_members(entries.values())
    assert net["anna"].member_id in large.tellers
    core.ingest.membership = replace(core.need_membership(), roster=large)


def steps(core: Core, action: Any, *args: Any) -> int:
    """Count the function calls that something takes in a transaction: no clock of a busy machine is asked."""
    calls: Counter[str] = Counter()

    def count(frame: FrameType, event: str, arg: object) -> None:
        calls[event] += 1

    def run(tables: Tables) -> None:
        sys.setprofile(count)
        try:
            action(tables, *args)
        finally:
            sys.setprofile(None)

    core.write(run)
    return calls["call"]


@pytest.mark.on_file  # the calls of PostgreSQL's driver would be counted too
def test_looking_at_a_book_in_which_nothing_waits_does_not_depend_on_the_members(net: Net) -> None:
    net.found(*FOUR)
    core = net["anna"].core
    core.write(core.look)
    few = steps(core, core.look)
    grow(net)
    core.write(core.look)
    assert steps(core, core.look) <= few < 400


def test_a_ballot_costs_the_same_however_many_may_vote(net: Net) -> None:
    net.found(*FOUR)
    poll = put(net, window_ms=3_600_000)
    core = net["anna"].core

    def take(tables: Tables, revision: int) -> None:
        data = said(net["bert"], statements.BALLOT, revision=revision, proposal=bytes.fromhex(poll), choice="yes")
        core.take(tables, [(ItemKind.STATEMENT, data)])

    core.write(take, 1)
    few = steps(core, take, 2)
    grow(net)
    core.write(core.look)
    assert steps(core, take, 3) <= few + 20


def test_nothing_is_remembered_of_what_is_over(net: Net) -> None:
    net.found(*FOUR)
    for _ in range(3):
        put(net)
        wait(net, 8)
    clerk = net["anna"].core.clerk
    assert not clerk.counting._boxes
    assert clerk._term is not None
    assert (len(clerk._term._states), clerk._term._said, clerk._term._waiting) == (1, {}, [])
