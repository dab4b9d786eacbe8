"""Tests for applying actions in order, and for invariants that hold after any sequence of them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, scheduled_effects, state_restoration
from coopnode.protocol.governance.polls import PollState
from tests.protocol.builders import (
    FAST_SETTINGS,
    Action,
    CoopHarness,
    MemberSigner,
    derive_bytes,
    make_coop,
    make_member,
    raises_rejection,
)
from tests.protocol.governance.member_statements import (
    make_attestation,
    make_evidence_action,
    make_member_action,
    make_teller_statements,
)


@pytest.mark.parametrize("action", [{}, {"kind": 1}, {"kind": "crown"}, {"kind": "Admit"}])
def test_unknown_action_is_rejected(action: Action) -> None:
    with raises_rejection(RejectionReason.BAD_ACTION):
        make_coop(1).commit_block(action)


@pytest.mark.parametrize(
    "name", ["admit", "attest", "count", "evidence", "key", "leave", "open", "return", "reactivate"]
)
def test_action_with_missing_fields_is_rejected(name: str) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        make_coop(1).commit_block({"kind": name})


def test_action_sees_effects_of_earlier_actions() -> None:
    harness = make_coop(2, poll_extension_ms=0)
    poll = harness.open_poll("set_parameter", name="admission", value="vote")
    harness.now_ms = poll.closes_at_ms
    harness.commit_block(harness.make_count_action(poll, harness.make_ballots(poll, "yy")))
    harness.advance_clock(days=14)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_admit_action(make_member(50)))  # Admission now requires a vote.
    harness = make_coop(2, {"charter": [0, 1_000, [0, 1], [1, 2], 0]}, poll_extension_ms=0)
    poll = harness.open_poll("set_parameter", name="admission", value="vote")
    harness.now_ms = poll.closes_at_ms
    count = harness.make_count_action(poll, harness.make_ballots(poll, "yy"))
    admission = harness.make_admit_action(make_member(50))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(count, admission)
    assert harness.commit_block(admission, count).is_member(make_member(50).member_id)


# Random action sequences

ActionFactory = Callable[[CoopHarness, int, int], Action]
"""Builds an action, usually a valid one, from two integers."""


def pick_member(harness: CoopHarness, number: int) -> MemberSigner:
    return harness.members[number % len(harness.members)]


def make_admission(harness: CoopHarness, by: int, uses: int) -> Action:
    applicant = make_member(100 + len(harness.members))
    return harness.make_admit_action(
        applicant, harness.make_invitation(pick_member(harness, by), uses=1 + uses), associate=uses == 3
    )


def proposal_factory(effect: str, **extra_fields: Any) -> ActionFactory:
    """Return a factory for proposals by one member, about another if the effect needs a target."""

    def make(harness: CoopHarness, by: int, about: int) -> Action:
        fields = (
            {"member": pick_member(harness, about).member_id} if effect in ("suspend", "expel", "reinstate") else {}
        )
        return harness.make_open_action(
            harness.make_proposal(effect, proposer=pick_member(harness, by), **fields, **extra_fields)
        )

    return make


def make_election(harness: CoopHarness, by: int, about: int) -> Action:
    candidates = list(dict.fromkeys(pick_member(harness, number).member_id for number in (by, about)))
    extra_fields: dict[str, Any] = {
        "options": ["x"] * len(candidates),
        "method": "ranked",
        "office": ("board", "tellers")[by % 2],
    }
    return harness.make_open_action(
        harness.make_proposal("elect", candidates=candidates, term_ms=9 * DAY_MS, **extra_fields)
    )


def make_appeal(harness: CoopHarness, by: int, index: int) -> Action:
    expulsions = [poll for poll in harness.state.polls.values() if poll.effect["kind"] == "expel"]
    against = expulsions[index % len(expulsions)] if expulsions else None
    appellant = (
        pick_member(harness, by) if against is None else harness.get_member(against.proposal.fields["effect"]["member"])
    )
    return harness.make_open_action(
        harness.make_proposal(
            "appeal", proposer=appellant, poll=derive_bytes(index) if against is None else against.poll_id
        )
    )


def advance_to_due_poll(harness: CoopHarness, index: int) -> PollState | None:
    """Advance the clock to the next due count and return one of the polls awaiting a count."""
    polls = sorted((poll for poll in harness.state.polls.values() if poll.due_ms), key=lambda poll: poll.due_ms or 0)
    if polls:
        harness.now_ms = max(harness.now_ms, polls[0].due_ms or 0)
    return polls[index % len(polls)] if polls else None


def make_count(harness: CoopHarness, index: int, variant: int) -> Action:
    poll = advance_to_due_poll(harness, index // 3)
    if poll is None:
        return {"kind": "count"}
    choices: list[Any] = ["yes"] if poll.question.method == "yes_no" else [list(range(poll.question.option_count))]
    voter_choices = [
        (*choices, "abstain", "-")[(variant + place * (variant % 3)) % 3] for place in range(len(poll.voters))
    ]
    return harness.make_count_action(poll, harness.make_ballots(poll, voter_choices))


def make_forged_count(harness: CoopHarness, index: int, variant: int) -> Action:
    """Return a count for which no ballots exist."""
    poll = advance_to_due_poll(harness, index)
    if poll is None:
        return {"kind": "count"}
    action = harness.make_count_action(poll, harness.make_ballots(poll, []))
    bits = bytes([0xFF << (-len(poll.voters)) % 8 & 0xFF]) if len(poll.voters) <= 8 else action["voted"]
    result = [len(poll.voters), variant % 2, variant % 3 > 0, [[], [0], [variant], [0, 0]][index % 4], []]
    return {**action, "ballots": derive_bytes(variant), "voted": bits, "result": result}


ACTION_FACTORIES: list[ActionFactory] = [
    make_admission,
    *[proposal_factory(what) for what in ("expel", "reinstate")],
    proposal_factory("suspend", for_ms=20 * DAY_MS),
    proposal_factory("set_parameter", name="dormant_ms", value=DAY_MS),
    proposal_factory("set_parameter", name="wait_ms", value=0),
    make_election,
    make_appeal,
    *[make_count] * 6,
    make_forged_count,
    lambda harness, by, slot: make_member_action(
        harness, pick_member(harness, by), ("leave", "reactivate", "return")[slot % 3]
    ),
    lambda harness, by, about: make_attestation(harness, pick_member(harness, by), pick_member(harness, about)),
    lambda harness, by, _: make_evidence_action(
        *list(make_teller_statements(harness, pick_member(harness, by), slot=harness.state.slot).values())[:2]
    ),
]


@settings(FAST_SETTINGS, max_examples=50)
@given(
    st.integers(1, 8),
    st.lists(
        st.tuples(st.integers(0, len(ACTION_FACTORIES) - 1), st.integers(0, 8), st.integers(0, 8), st.integers(0, 40)),
        max_size=40,
    ),
)
@pytest.mark.batch
def test_invariants_hold_after_any_action_sequence(founders: int, steps: list[tuple[int, int, int, int]]) -> None:
    """Actions only raise ProtocolError, a voter always remains, nothing is overdue, and the snapshot round-trips."""
    harness = make_coop(founders, attesters=1, criterion_local="")
    for number, first, second, days in steps:
        try:
            state = harness.commit_block(
                ACTION_FACTORIES[number](harness.advance_clock(days=days // 10), first, second)
            )
        except ProtocolError:
            state = harness.commit_block()
        assert state.active
        assert set(state.tellers) <= set(state.active)
        next_ms = scheduled_effects.next_due_ms(state)
        assert next_ms is None or next_ms > harness.now_ms
        block = blocks.decode_certificate(harness.chain[-1]).blocks[-1]
        assert state_restoration.restore_state(state.rows(), harness.genesis, block) == state


def test_most_action_factories_produce_valid_actions() -> None:
    """The property test above would be vacuous if every generated action were rejected."""
    succeeded = set()
    for number, factory in enumerate(ACTION_FACTORIES):
        harness = make_coop(5, criterion_local="Is it near?")
        harness.decide_poll("expel", member=harness.members[4].member_id)
        harness.open_poll()
        harness.commit_block()
        try:
            harness.commit_block(factory(harness, 0, 1))
        except ProtocolError:
            continue
        succeeded.add(number)
    assert len(succeeded) >= len(ACTION_FACTORIES) - 3
