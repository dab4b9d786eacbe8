"""Tests for the co-op state after a block: members, tellers and the state hash."""

from __future__ import annotations

import os
import random
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import fields, is_dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import Struct, structs

from coopnode.protocol.catalog import trie
from coopnode.protocol.governance import state
from coopnode.protocol.governance.charter import VotingRule
from coopnode.protocol.governance.polls import InterimResult, PollResult
from coopnode.protocol.governance.revisions import ProposalRevisions
from coopnode.protocol.governance.secret_ballots.progress import SecretProgress
from coopnode.protocol.governance.state import (
    ACTIVE,
    ASSOCIATE,
    DORMANT,
    EXPELLED,
    LEFT,
    NEWCOMER,
    CoopState,
    ProbationEntry,
    ProxyEntry,
)
from tests.protocol.builders import FAST_SETTINGS, make_coop, make_member
from tests.protocol.governance.coop_histories import elect_members, make_populated_coop


def test_initial_state_contains_the_founders() -> None:
    harness = make_coop(3)
    state = harness.state
    assert state.active == state.current == state.tellers == tuple(sorted(who.member_id for who in harness.members))
    assert (state.slot, state.block_id, state.teller_epoch) == (0, harness.coop_id, 0)
    assert all(entry.sponsor is None for entry in state.members.values())
    assert not state.is_member(make_member(50).member_id)


@pytest.mark.parametrize(
    ("status", "suspended", "belongs", "sells", "votes"),
    [
        (ACTIVE, False, True, True, True),
        (ACTIVE, True, True, False, False),
        (NEWCOMER, False, True, True, False),
        (ASSOCIATE, False, True, True, False),
        (DORMANT, False, True, True, False),
        (LEFT, False, False, False, False),
        (EXPELLED, False, False, False, False),
    ],
)
def test_status_determines_membership_selling_and_voting(
    status: str, suspended: bool, belongs: bool, sells: bool, votes: bool
) -> None:
    state = make_coop(2).state
    member_id = state.active[0]
    state = state.with_member(replace(state.members[member_id], status=status, suspended_until_ms=int(suspended)))
    assert (state.is_member(member_id), state.can_sell(member_id), state.is_active(member_id)) == (
        belongs,
        sells,
        votes,
    )
    assert (member_id in state.current, member_id in state.active, member_id in state.tellers) == (
        belongs,
        votes,
        votes,
    )


# Tellers


@pytest.mark.parametrize(
    ("active", "configured", "seats"),
    [
        *[(number, wanted, number) for number in range(1, 7) for wanted in (4, 13)],
        *[(7, 4, 4), (7, 6, 4), (7, 7, 7), (7, 13, 7)],
        *[(9, 13, 7), (10, 13, 10), (12, 13, 10), (13, 13, 13), (5_000, 13, 13), (5_000, 9, 7)],
    ],
)
def test_teller_count_is_all_up_to_six_then_4_7_10_or_13(active: int, configured: int, seats: int) -> None:
    assert state.count_teller_seats(active, configured) == seats


def test_elected_tellers_come_first_then_longest_serving_members() -> None:
    harness = make_coop(4, wait_ms=0, teller_seats=4)
    for number in range(6):
        harness.advance_clock(days=1).seat(make_member(60 + number))
    founders = {who.member_id for who in harness.members[:4]}
    assert set(harness.state.tellers) == founders
    elect_members(harness, 9, 8, office="tellers", seats=2)
    elected = [harness.members[9].member_id, harness.members[8].member_id]
    assert harness.state.elected == tuple(elected)
    assert len(set(harness.state.tellers) & founders) == 2
    assert set(elected) < set(harness.state.tellers)
    dormant = replace(harness.state.members[elected[0]], status=DORMANT)
    assert elected[0] not in harness.state.with_member(dormant).tellers, (
        "a dormant teller's seat goes to another member"
    )
    equivocator = min(founders & set(harness.state.tellers))
    after = harness.state.with_member(replace(harness.state.members[equivocator], fault_slot=1))
    assert equivocator not in after.tellers


# State hash


def test_populated_coop_has_lines_of_every_kind() -> None:
    state = make_populated_coop().state
    kinds = {key.split(b"/")[0].decode() for key, _ in state.rows()}
    assert kinds == {
        "member",
        "name",
        "tellers",
        "policy",
        "charter",
        "office",
        "attested",
        "invitation",
        "poll",
        "outcome",
    }
    assert len(state.rows()) == len({key for key, _ in state.rows()}) > 40


def shuffle_state(state: CoopState, rng: random.Random) -> CoopState:
    """Return the same state with every table in a different insertion order."""

    def shuffle_table(table: Any) -> Any:
        rows = list(table.items())
        rng.shuffle(rows)
        return type(table)(rows)

    values = {spec.name: getattr(state, spec.name) for spec in fields(CoopState)}
    return replace(
        state, **{name: shuffle_table(table) for name, table in values.items() if isinstance(table, Mapping)}
    )


@FAST_SETTINGS
@given(st.randoms(use_true_random=False))
def test_state_hash_is_independent_of_insertion_order(rng: random.Random) -> None:
    state = make_populated_coop().state
    reordered = shuffle_state(state, rng)
    assert reordered.state_hash == state.state_hash == trie.hash_subtree(trie.make_entries(state.rows()), 0)
    assert (reordered.tellers, reordered.active, reordered.current) == (state.tellers, state.active, state.current)


def test_state_hash_is_independent_of_founder_order() -> None:
    genesis = make_coop(3).genesis
    backwards = structs.replace(genesis, founders=genesis.founders[::-1])
    assert state.create_genesis_state(backwards).state_hash == state.create_genesis_state(genesis).state_hash


def make_different_value(value: Any) -> Any:
    """Return a different value of the same type."""
    match value:
        case PollResult():
            return PollResult.NO_QUORUM
        case bool():
            return not value
        case int():
            return value + 1
        case str():
            return value + "x"
        case bytes():
            return bytes(len(value))
        case InterimResult():
            return value._replace(voters=value.voters + 1)
        case ProposalRevisions():
            return structs.replace(value, version=value.version + 1)
        case SecretProgress():
            return structs.replace(value, attempt=value.attempt + 1)
        case tuple():
            return value[1:] if value else ((1,),)
        case None:
            return 1
        case Fraction():
            return (value + 1) / 2
        case VotingRule():
            return structs.replace(value, notice_ms=value.notice_ms + 1)
    raise AssertionError(value)


KEY_FIELDS = {"member_id", "poll_id", "proposal"}
"""Identifying fields, from which a line's key is built."""


def make_table_variants(table: Mapping[Any, Any], key: Any) -> list[Mapping[Any, Any]]:
    """Return variants of `table`: one without line `key`, and one for each changed field of that line."""
    line = table[key]
    if isinstance(line, Struct):
        values = {name: value for name, value in structs.asdict(line).items() if name not in KEY_FIELDS}
        changed: list[Any] = [
            structs.replace(line, **{name: make_different_value(value)}) for name, value in values.items()
        ]
    elif is_dataclass(line):
        names = [item.name for item in fields(line) if item.name not in KEY_FIELDS]
        changed = [replace(line, **{name: make_different_value(getattr(line, name))}) for name in names]  # type: ignore[type-var]
    else:
        changed = [make_different_value(line)]
    variants = [
        {item: value for item, value in table.items() if item != key},
        *({**table, key: item} for item in changed),
    ]
    return [type(table)(item) for item in variants]  # type: ignore[call-arg]


def test_every_part_of_state_affects_hash() -> None:
    state = make_populated_coop().state
    poll = next(
        candidate
        for candidate in state.polls.values()
        if candidate.last_count is not None and candidate.tie_break_order
    )
    lines: dict[str, object] = {
        "members": state.active[0],
        "policy_entries": "fee_bp",
        "charter": "ordinary",
        "offices": "board",
        "polls": poll.poll_id,
        "outcomes": min(state.outcomes),
        "attested": min(state.attested),
        "invitation_uses": min(state.invitation_uses),
    }
    state = replace(state, proxies={b"giver": ProxyEntry(b"holder", 1, 2, 3, 4)}, resignations={(b"a", "board"): (1,)})
    lines |= {"proxies": b"giver", "resignations": (b"a", "board")}
    state = state.with_poll(structs.replace(poll, secret=SecretProgress((), 1), rules_version=2))
    others = [replace(state, teller_epoch=99), replace(state, elected=state.elected[::-1])]
    for name, key in lines.items():
        others += [replace(state, **{name: table}) for table in make_table_variants(getattr(state, name), key)]  # type: ignore[arg-type]
    hashes = {state.state_hash, *(variant.state_hash for variant in others)}
    assert len(hashes) == 1 + len(others) > 50


def test_poll_line_includes_signed_proposal() -> None:
    state = make_populated_coop().state
    poll = next(iter(state.polls.values()))
    assert poll.proposal.signed.to_bytes() in dict(state.rows())[b"poll/" + poll.poll_id]


ROOT = Path(__file__).resolve().parents[3]
SCRIPT = (
    "\nfrom tests.protocol.governance.coop_histories import make_populated_coop\nstate = "
    "make_populated_coop().state\nprint(state.state_hash.hex(), state.block_id.hex())\n"
)


def test_state_hash_is_independent_of_python_hash_seed() -> None:
    printed = []
    for hash_seed in ("0", "1", "12345"):
        run = subprocess.run(
            [sys.executable, "-c", SCRIPT],
            env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)},
            capture_output=True,
            text=True,
            check=True,
        )
        printed.append(run.stdout.split())
    state = make_populated_coop().state
    assert printed == [[state.state_hash.hex(), state.block_id.hex()]] * 3


def test_member_is_vouched_for_unless_their_probation_lacks_support() -> None:
    state = make_populated_coop().state
    member_id = state.active[0]
    assert state.is_vouched_for(member_id)
    assert not state.is_vouched_for(bytes(20))
    assert not state.with_probation(member_id, ProbationEntry(None, 0)).is_vouched_for(member_id)
