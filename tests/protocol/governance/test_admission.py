"""Tests for admission: invitations, votes, waiting periods and attested criteria."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, NEWCOMER
from coopnode.protocol.limits import MAX_ATTESTED_NON_MEMBERS, MAX_STATEMENT_BYTES
from tests.protocol.builders import (
    Action,
    CoopHarness,
    IdentityScenario,
    MemberSigner,
    derive_bytes,
    make_coop,
    make_member,
    raises_rejection,
    to_wire,
)
from tests.protocol.governance.member_statements import make_attestation

pytestmark = pytest.mark.quick


APPLICANT = make_member(50)


def test_invitation_admits_a_newcomer() -> None:
    harness = make_coop(3)
    invitation = harness.make_invitation()
    action = harness.make_admit_action(APPLICANT, invitation)
    entry = harness.commit_block(action).members[APPLICANT.member_id]
    assert (entry.status, entry.sponsor, entry.since_slot) == (NEWCOMER, invitation.member_id, 1)
    assert (entry.since_ms, entry.key) == (harness.now_ms, APPLICANT.identity.current.key)
    assert harness.state.invitation_uses == {invitation.slot: 1}
    assert harness.state.new_identity_statements == ((APPLICANT.member_id, APPLICANT.identity.current),)


def test_associate_can_sell_but_never_vote() -> None:
    harness = make_coop(1)
    harness.commit_block(harness.make_admit_action(APPLICANT, associate=True))
    assert harness.advance_clock(days=400).commit_block().members[APPLICANT.member_id].status == ASSOCIATE
    assert harness.state.can_sell(APPLICANT.member_id)
    assert not harness.state.is_active(APPLICANT.member_id)


# Invitations and applications

ActionFactory = Callable[[CoopHarness], Action]


def admission_with_other_invitation(harness: CoopHarness) -> Action:
    return {**harness.make_admit_action(APPLICANT), "invitation": to_wire(harness.make_invitation())}


def admission_with_swapped_fields(harness: CoopHarness) -> Action:
    action = harness.make_admit_action(APPLICANT)
    return {**action, "invitation": action["application"], "application": action["invitation"]}


FORKED = IdentityScenario("A1 -> A2, A1 -> A3")


def admission_with_forked_log(harness: CoopHarness, key: str = "A1", epoch: int = 0) -> Action:
    """Return an admission whose identity log has an unresolved fork, signed before or after the fork."""
    applicant = replace(APPLICANT, seed=FORKED.signing_seed(key), identity=FORKED.resolve())
    return harness.make_admit_action(applicant, epoch=epoch, log=[to_wire(item) for item in FORKED.statements.values()])


def admission_invited_by_suspended_member(harness: CoopHarness) -> Action:
    harness.enact("suspend", member=harness.members[1].member_id, for_ms=90 * DAY_MS)
    return harness.make_admit_action(APPLICANT, harness.make_invitation(harness.members[1]))


def admission_invited_by_associate(harness: CoopHarness) -> Action:
    harness.commit_block(harness.make_admit_action(make_member(51), associate=True))
    return harness.make_admit_action(APPLICANT, harness.make_invitation(make_member(51)))


INVALID_ADMISSIONS: list[tuple[str, ActionFactory, RejectionReason]] = [
    (
        "expired",
        lambda harness: harness.make_admit_action(APPLICANT, harness.make_invitation(days=-1)),
        RejectionReason.INVITATION_VOID,
    ),
    (
        "invited by a non-member",
        lambda harness: harness.make_admit_action(APPLICANT, harness.make_invitation(make_member(51))),
        RejectionReason.INVITATION_VOID,
    ),
    (
        "invited by the applicant",
        lambda harness: harness.make_admit_action(APPLICANT, harness.make_invitation(APPLICANT)),
        RejectionReason.INVITATION_VOID,
    ),
    ("invited by a suspended member", admission_invited_by_suspended_member, RejectionReason.INVITATION_VOID),
    ("invited by an associate", admission_invited_by_associate, RejectionReason.INVITATION_VOID),
    ("application names another invitation", admission_with_other_invitation, RejectionReason.INVITATION_VOID),
    (
        "forged",
        lambda harness: harness.make_admit_action(
            APPLICANT, harness.make_invitation(replace(harness.members[0], seed=APPLICANT.seed))
        ),
        RejectionReason.BAD_SIGNATURE,
    ),
    (
        "forged application",
        lambda harness: harness.make_admit_action(replace(APPLICANT, seed=derive_bytes("thief"))),
        RejectionReason.BAD_SIGNATURE,
    ),
    (
        "application with another identity log",
        lambda harness: harness.make_admit_action(APPLICANT, log=make_member(51).log),
        RejectionReason.UNKNOWN_AUTHOR,
    ),
    ("application with a forked log", admission_with_forked_log, RejectionReason.IDENTITY_FROZEN),
    (
        "application signed after the fork",
        lambda harness: admission_with_forked_log(harness, "A2", 1),
        RejectionReason.IDENTITY_FROZEN,
    ),
    (
        "applicant is already a member",
        lambda harness: harness.make_admit_action(harness.members[1]),
        RejectionReason.BAD_ACTION,
    ),
    ("swapped fields", admission_with_swapped_fields, RejectionReason.UNKNOWN_KIND),
    ("extra field", lambda harness: {**harness.make_admit_action(APPLICANT), "more": 1}, RejectionReason.WRONG_SHAPE),
]


@pytest.mark.parametrize(
    ("make", "reason"), [row[1:] for row in INVALID_ADMISSIONS], ids=[row[0] for row in INVALID_ADMISSIONS]
)
def test_invalid_admission_is_rejected(make: ActionFactory, reason: RejectionReason) -> None:
    harness = make_coop(3)
    action = make(harness)
    with raises_rejection(reason):
        harness.commit_block(action)
    harness.admit(APPLICANT)
    assert harness.state.is_member(APPLICANT.member_id)


def test_invitation_is_valid_until_it_expires() -> None:
    harness = make_coop(1)
    action = harness.make_admit_action(APPLICANT, harness.make_invitation(days=3))
    harness.advance_clock(days=3)
    assert harness.validate_block(harness.make_block(action)).is_member(APPLICANT.member_id)
    with raises_rejection(RejectionReason.INVITATION_VOID):
        harness.advance_clock(ms=1).commit_block(action)


def test_timely_application_outlasts_its_invitation_since_version_2() -> None:
    harness = make_coop(1, rules_version=2)
    action = harness.make_admit_action(APPLICANT, harness.make_invitation(days=3))
    harness.advance_clock(days=93)
    assert harness.validate_block(harness.make_block(action)).is_member(APPLICANT.member_id)
    with raises_rejection(RejectionReason.INVITATION_VOID):
        harness.advance_clock(ms=1).commit_block(action)


def test_invitation_use_limit_applies_within_and_across_blocks() -> None:
    harness = make_coop(1)
    twice = harness.make_invitation(uses=2)
    actions = [harness.make_admit_action(make_member(number), twice) for number in (60, 61, 62)]
    with raises_rejection(RejectionReason.INVITATION_VOID):
        harness.commit_block(*actions)
    harness.commit_block(actions[0])
    harness.commit_block(actions[1])
    with raises_rejection(RejectionReason.INVITATION_VOID):
        harness.commit_block(actions[2])
    assert harness.state.invitation_uses == {twice.slot: 2}


def test_existing_or_expelled_member_cannot_be_admitted() -> None:
    harness = make_coop(3)
    twice = harness.make_invitation(uses=2)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_admit_action(APPLICANT, twice), harness.make_admit_action(APPLICANT, twice))
    harness.enact("expel", member=harness.members[2].member_id)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_admit_action(harness.members[2]))


def test_invitation_from_another_coop_is_rejected() -> None:
    harness = make_coop(1)
    other = make_coop(2)
    foreign = other.make_invitation(harness.members[0])
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.commit_block(harness.make_admit_action(APPLICANT, foreign))


def test_newcomer_is_admitted_with_latest_key() -> None:
    harness = make_coop(1)
    keys = IdentityScenario("A1 -> A2")
    applicant = keys.member_at("A2")
    entry = harness.commit_block(harness.make_admit_action(applicant)).members[applicant.member_id]
    assert (entry.epoch, entry.key, entry.identity_id) == (
        1,
        applicant.identity.current.key,
        keys.statements["A2"].statement_id,
    )
    assert harness.identities[applicant.member_id] == applicant.identity


def test_admission_too_large_for_a_block_is_rejected() -> None:
    harness = make_coop(1)
    # Unconnected statements are deferred, so they pad the application without changing the identity.
    padding = list(
        map(to_wire, IdentityScenario(" -> ".join(f"B{number}" for number in range(48))).statements.values())
    )
    free_bytes = MAX_STATEMENT_BYTES - len(harness.make_application(APPLICANT).signed.body)
    max_statements = free_bytes // (len(padding[-1]) + 3)  # Three bytes for each length prefix.
    assert max_statements < len(padding)
    with raises_rejection(RejectionReason.TOO_LARGE):
        harness.make_block(harness.make_admit_action(APPLICANT, log=[*APPLICANT.log, *padding[:max_statements]]))
    assert harness.make_block(
        harness.make_admit_action(APPLICANT, log=[*APPLICANT.log, *padding[: max_statements - 2]])
    )


# Admission by vote


def test_invitation_is_rejected_when_admission_requires_a_vote() -> None:
    harness = make_coop(3, admission="vote")
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_admit_action(APPLICANT))
    application = to_wire(harness.make_application(APPLICANT))
    harness.enact("admit", application=application, proposer=harness.members[1])
    entry = harness.state.members[APPLICANT.member_id]
    assert (entry.status, entry.sponsor) == (NEWCOMER, harness.members[1].member_id)


@pytest.mark.parametrize(
    ("rules_version", "votes", "is_used_up"), [(2, "nnn", True), (2, "yyy", False), (1, "nnn", False)]
)
def test_rejected_admission_uses_up_its_invitation_since_version_2(
    rules_version: int, votes: str, *, is_used_up: bool
) -> None:
    harness = make_coop(3, rules_version=rules_version)
    invitation = harness.make_invitation(uses=3)
    poll = harness.open_poll("admit", application=harness.make_admit_action(APPLICANT, invitation)["application"])
    while harness.state.polls:
        harness.count_poll(poll, votes)
    second_identity = harness.make_admit_action(make_member(61), invitation)
    with raises_rejection(RejectionReason.INVITATION_VOID) if is_used_up else nullcontext():
        harness.commit_block(second_identity)


def test_duplicate_admission_poll_is_void() -> None:
    harness = make_coop(3)
    application = to_wire(harness.make_application(APPLICANT))
    polls = [harness.open_poll("admit", application=application) for _ in range(2)]
    for poll in polls * 2:
        harness.count_poll(poll, "yyy")
    assert [harness.get_poll_result(poll) for poll in polls] == ["passed", "void"]
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("admit", application=application)


# Waiting period


def admit_allies(harness: CoopHarness, count: int) -> list[MemberSigner]:
    """Admit `count` allies of the first founder in one block."""
    allies = [make_member(100 + index) for index in range(count)]
    invitation = harness.make_invitation(harness.members[0], uses=count)
    harness.commit_block(*(harness.make_admit_action(ally, invitation) for ally in allies))
    return allies


def attempt_takeover(harness: CoopHarness) -> tuple[int, int, str]:
    """Return the attacker's number of tellers, the total number of tellers and the result of their motion."""
    harness.advance_clock(days=60).commit_block()
    admitted = admit_allies(harness, 4)
    harness.commit_block(*map(harness.make_ready_action, admitted))
    allies = {ally.member_id for ally in admitted} | {harness.members[0].member_id}
    poll = harness.decide_poll(
        "resolve", "".join("y" if voter in allies else "n" for voter in harness.open_poll().voters)
    )
    return len(allies & set(harness.state.tellers)), len(harness.state.tellers), harness.get_poll_result(poll)


def test_waiting_period_prevents_takeover_by_new_members() -> None:
    assert attempt_takeover(make_coop(3)) == (1, 3, "rejected")
    # Without a waiting period, one of three founders immediately controls the tellers and the majority.
    assert attempt_takeover(make_coop(3, wait_ms=0)) == (5, 7, "passed")


def test_waiting_period_is_30_days_capped_by_coop_age() -> None:
    for age_days, waits_days in ((0, 0), (1, 1), (7, 7), (30, 30), (300, 30)):
        harness = make_coop(2)
        harness.now_ms = harness.genesis.time_ms + age_days * DAY_MS
        harness.admit(APPLICANT)
        if waits_days:
            assert (
                harness.advance_clock(days=waits_days, ms=-1).commit_block().members[APPLICANT.member_id].status
                == NEWCOMER
            )
            harness.advance_clock(ms=1)
        assert harness.commit_block().members[APPLICANT.member_id].status == ACTIVE, age_days


def test_first_member_joining_a_sole_founder_votes_immediately() -> None:
    harness = make_coop(1)
    first = make_member(50)
    second = make_member(51)
    harness.advance_clock(days=300).admit(first)
    assert harness.state.is_active(first.member_id)
    harness.advance_clock(days=2).admit(second)
    assert not harness.state.is_active(second.member_id)
    assert harness.advance_clock(days=2).commit_block().is_active(second.member_id)


def test_newcomer_can_invite_during_waiting_period() -> None:
    harness = make_coop(1)
    harness.admit(APPLICANT)
    after = harness.commit_block(harness.make_admit_action(make_member(51), harness.make_invitation(APPLICANT)))
    assert after.members[make_member(51).member_id].sponsor == APPLICANT.member_id


# Criteria


def make_coop_with_criteria(attesters: int = 2) -> CoopHarness:
    return make_coop(4, attesters=attesters, criterion_local="Is it near?", criterion_fair="Is it fair?")


def test_applicant_needs_enough_attestations_for_every_criterion() -> None:
    harness = make_coop_with_criteria()
    first, second, third, _ = harness.members
    for by, criterion in ((first, "local"), (second, "local"), (third, "fair")):
        harness.commit_block(make_attestation(harness, by, APPLICANT, criterion))
        with raises_rejection(RejectionReason.CRITERIA_UNMET):
            harness.admit(APPLICANT)
    harness.commit_block(make_attestation(harness, first, APPLICANT, "fair"))
    assert harness.admit(APPLICANT).is_member(APPLICANT.member_id)
    assert make_coop_with_criteria(0).admit(APPLICANT).is_member(APPLICANT.member_id), (
        "no attestations are needed when attesters is 0"
    )


def test_attestation_counts_while_unexpired_and_author_is_active() -> None:
    harness = make_coop(3, attesters=1, criterion_local="Is it near?")
    first, second, _ = harness.members
    harness.commit_block(make_attestation(harness, first, APPLICANT, days=5))
    assert harness.state.meets_criterion(APPLICANT.member_id, "local", harness.now_ms + 5 * DAY_MS - 1)
    assert not harness.state.meets_criterion(APPLICANT.member_id, "local", harness.now_ms + 5 * DAY_MS)
    with raises_rejection(RejectionReason.CRITERIA_UNMET):
        harness.advance_clock(days=5).commit_block(harness.make_admit_action(APPLICANT))
    harness.commit_block(make_attestation(harness, second, APPLICANT))
    harness.enact("suspend", member=second.member_id, for_ms=90 * DAY_MS)
    with raises_rejection(RejectionReason.CRITERIA_UNMET):
        harness.commit_block(harness.make_admit_action(APPLICANT))
    assert (
        harness.advance_clock(days=91).commit_block(harness.make_admit_action(APPLICANT)).is_member(APPLICANT.member_id)
    )


def test_attestation_can_be_renewed_and_withdrawn() -> None:
    harness = make_coop_with_criteria()
    subject = (APPLICANT.member_id, "local")
    harness.commit_block(make_attestation(harness, harness.members[0], APPLICANT, days=1))
    harness.commit_block(make_attestation(harness, harness.members[0], APPLICANT, days=9))
    harness.commit_block(make_attestation(harness, harness.members[1], APPLICANT, days=2))
    assert {attestation.attester_id: attestation.until_ms for attestation in harness.state.attested[subject]} == {
        harness.members[0].member_id: harness.now_ms + 9 * DAY_MS,
        harness.members[1].member_id: harness.now_ms + 2 * DAY_MS,
    }
    assert [attestation.attester_id for attestation in harness.state.attested[subject]] == sorted(
        attestation.attester_id for attestation in harness.state.attested[subject]
    )
    harness.commit_block(make_attestation(harness, harness.members[0], APPLICANT, days=0))
    harness.commit_block(make_attestation(harness, harness.members[1], APPLICANT, days=0))
    assert harness.state.attested == {}


def test_attestations_about_non_members_are_limited_per_member() -> None:
    harness = make_coop_with_criteria()
    first, second, third, _ = harness.members
    for number in range(MAX_ATTESTED_NON_MEMBERS):
        harness.commit_block(make_attestation(harness, first, make_member(100 + number), days=10 if number else 1))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(make_attestation(harness, first, APPLICANT))
    harness.commit_block(make_attestation(harness, first, make_member(101), "fair"))  # This subject is already counted.
    harness.commit_block(make_attestation(harness, first, third))
    harness.commit_block(make_attestation(harness, second, APPLICANT))
    harness.commit_block(make_attestation(harness, first, make_member(101), days=0))
    harness.commit_block(make_attestation(harness, first, make_member(101), "fair", days=0))
    assert (
        len(harness.commit_block(make_attestation(harness, first, APPLICANT)).attested[APPLICANT.member_id, "local"])
        == 2
    )
    harness.advance_clock(days=1).commit_block(
        make_attestation(harness, first, make_member(101))
    )  # The first attestation has expired.


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (
            lambda harness: make_attestation(harness, harness.members[0], harness.members[0]),
            RejectionReason.NOT_ENTITLED,
        ),
        (lambda harness: make_attestation(harness, make_member(51), APPLICANT), RejectionReason.NOT_ENTITLED),
        (
            lambda harness: make_attestation(harness, harness.members[0], APPLICANT, "cheap"),
            RejectionReason.UNKNOWN_CRITERION,
        ),
        (
            lambda harness: make_attestation(harness, harness.members[0], APPLICANT, until_ms=harness.now_ms),
            RejectionReason.BAD_ACTION,
        ),
        (
            lambda harness: make_attestation(harness, replace(harness.members[0], seed=APPLICANT.seed), APPLICANT),
            RejectionReason.BAD_SIGNATURE,
        ),
    ],
    ids=["about self", "by a non-member", "unknown criterion", "expired", "forged"],
)
def test_invalid_attestation_is_rejected(make: ActionFactory, reason: RejectionReason) -> None:
    harness = make_coop_with_criteria()
    with raises_rejection(reason):
        harness.commit_block(make(harness))
    assert harness.commit_block(make_attestation(harness, harness.members[0], APPLICANT)).attested
