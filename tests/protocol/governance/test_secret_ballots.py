"""The rules of secret polls: when they apply, the trustees' steps, ballots and totals."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from coopnode.protocol.crypto.belenios import key_generation
from coopnode.protocol.crypto.belenios.ballots import BallotOwner
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import polls, scheduled_effects, state_restoration, statements, tally
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.secret_ballots import elections, secrecy, trustees
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import TrusteeStep
from coopnode.protocol.governance.statements import SignedStatement
from tests.protocol.builders import CoopHarness, derive_bytes, make_coop, make_member, raises_rejection
from tests.support.belenios_attacks import falsify

pytestmark = pytest.mark.quick


BAD_ACTION = RejectionReason.BAD_ACTION
WRONG_COUNT = RejectionReason.WRONG_COUNT


class SecretPollHarness:
    """Plays the trustees and voters of one secret poll."""

    def __init__(self, coop: CoopHarness | None = None, what: str = "resolve", **fields: Any) -> None:
        self.coop = coop or make_coop(5)
        self.poll_id = self.coop.open_poll(what, secret=True, **fields).poll_id
        self.data: dict[bytes, bytes] = {}
        self.shares: dict[bytes, bytes] = {}
        self.ballots: list[SignedStatement] = []

    @property
    def poll(self) -> PollState:
        return self.coop.state.polls[self.poll_id]

    @property
    def step(self) -> TrusteeStep:
        ids = self.poll.require_secret().message_ids
        return TrusteeStep(self.poll, self.coop.state, tuple(tuple(map(self.data.__getitem__, row)) for row in ids))

    def sign_message(self, author: bytes, data: bytes, /, **changes: Any) -> SignedStatement:
        secret = self.step.secret
        fields = {"poll": self.poll_id, "attempt": secret.attempt, "step": secret.step.value, "data": data, **changes}
        message = self.coop.sign_statement(self.coop.get_member(author), statements.TRUSTEE, **fields)
        self.data[message.statement_id] = data
        return message

    def make_messages(self, *, silent: tuple[bytes, ...] = (), liar: bytes = b"") -> dict[bytes, SignedStatement]:
        step = self.step
        messages = {}
        for author in sorted(set(trustees.list_participants(step.secret, self.coop.state)).difference(silent)):
            if step.secret.step is SecretStep.DECRYPT:
                data = step.make_decryption(self.shares[author], self.ballots)
            else:
                seed = derive_bytes(f"{author.hex()} {step.secret.attempt}")
                data, self.shares[author] = step.make_key_message(author, seed) or (None, b"")
            assert data is not None
            messages[author] = self.sign_message(author, falsify(step, author, data) if author == liar else data)
        return messages

    def make_action(self, **behavior: Any) -> dict[str, Any]:
        """Return the action that ends the step, after the deadline if it must wait for that."""
        messages = self.make_messages(**behavior)
        action = self.step.build_action(messages, is_overdue=False)
        if action is None:
            self.coop.now_ms = self.step.secret.deadline_ms
            action = self.step.build_action(messages, is_overdue=True)
        assert action is not None
        return action

    def run_until(self, step: SecretStep) -> SecretPollHarness:
        while self.step.secret.step is not step:
            self.coop.commit_block(self.make_action())
        return self

    def make_ballot(self, index: int, choice: Any) -> SignedStatement:
        voter = self.coop.get_member(self.poll.voters[index])
        owner = BallotOwner(voter.member_id, 0, next(self.coop.revisions))
        fields = elections.encrypt_choice(self.poll, self.coop.coop_id, choice, owner, derive_bytes(index))
        return voter.sign_statement(statements.BALLOT, coop=self.coop.coop_id, revision=owner.revision, **fields)

    def make_count(self, *choices: Any) -> dict[str, Any]:
        self.run_until(SecretStep.VOTE)
        self.ballots = [self.make_ballot(index, choice) for index, choice in enumerate(choices)]
        self.coop.now_ms = self.poll.closes_at_ms
        return self.coop.make_count_action(self.poll, self.ballots)

    def count(self, *choices: Any) -> SecretPollHarness:
        self.coop.commit_block(self.make_count(*choices))
        return self


@pytest.mark.parametrize(
    ("size", "rule", "fields", "expected"),
    [
        (5, "optional", {}, False),
        (5, "optional", {"secret": True}, True),
        (5, "default", {}, True),
        (5, "default", {"secret": False}, False),
        (5, "default", {"method": "score", "options": ["a"]}, False),
        (5, "required", {"method": "approval", "options": ["a"]}, True),
        (4, "required", {}, False),
        (4, "optional", {"secret": True}, BAD_ACTION),
        (5, "required", {"secret": False}, BAD_ACTION),
        (5, "required", {"method": "ranked", "options": ["a"]}, RejectionReason.WRONG_METHOD),
        (5, "optional", {"secret": True, "method": "number"}, RejectionReason.WRONG_METHOD),
    ],
)
def test_when_a_poll_is_secret(size: int, rule: str, fields: dict[str, Any], expected: Any) -> None:
    coop = make_coop(size, secret_ordinary=rule)
    if isinstance(expected, RejectionReason):
        with raises_rejection(expected):
            coop.open_poll(**fields)
    else:
        poll = coop.open_poll(**fields)
        assert (poll.secret is not None, poll.is_interim_count, poll.allows_proxies) == (expected, *[not expected] * 2)
        assert [poll.needs_witness(tellers) for tellers in (2, 3, 4)] == [False, poll.rules_version >= 2, False]


def test_ballot_values_are_round_and_include_the_current_one() -> None:
    assert secrecy.list_ballot_values(33, 233, 133, is_duration=False) == tuple(range(33, 234, 10))
    assert secrecy.list_ballot_values(4, 13, 7, is_duration=False) == tuple(range(4, 14))
    days = secrecy.list_ballot_values(0, 366 * DAY_MS, 30 * DAY_MS, is_duration=True)
    assert days == tuple(day * DAY_MS for day in range(10, 367, 20))


@pytest.mark.parametrize(
    ("what", "fields", "choices", "chosen"),
    [
        ("resolve", {}, ["yes", "yes", "no", "abstain"], ()),
        ("set_by_median", {"name": "fee_bp", "method": "number"}, [0, 200, 120, 130], (120,)),
        ("resolve", {"method": "approval", "options": ["a", "b"]}, [[0], [1], [1], "abstain"], (1,)),
    ],
)
def test_totals_give_the_result_of_open_ballots(what: str, fields: Any, choices: list[Any], chosen: Any) -> None:
    run = SecretPollHarness(None, what, **fields).count(*choices)
    poll = run.poll
    for ballot in run.ballots:
        elections.verify_ballot(ballot, poll, run.coop.coop_id)
    action = run.make_action(liar=poll.require_secret().trustees[0])
    assert [author for author, _ in action["messages"]] == list(poll.require_secret().trustees[1:4])
    result = elections.count_totals(poll, action["totals"])
    assert (result, result.chosen) == (tally.count_choices(poll.question, choices), chosen)
    block = run.coop.make_block(action)
    assert state_restoration.restore_state(run.coop.validate_block(block).rows(), run.coop.genesis, block).polls == (
        run.coop.validate_block(block).polls
    )
    run.coop.commit_block(action, days=8)
    run.coop.commit_block(days=8)
    assert run.coop.get_poll_result(poll) is PollResult.PASSED


def test_empty_approval_is_a_vote_against_in_an_election() -> None:
    coop = make_coop(5)
    fields = {"office": "board", "candidates": [coop.state.active[0]], "term_ms": DAY_MS}
    run = SecretPollHarness(coop, "elect", method="approval", options=["a"], **fields).count([0], [], [], "abstain")
    poll = run.poll
    action = run.make_action()
    assert action["totals"] == [1, 1]
    coop.commit_block(action)
    assert coop.get_poll_result(poll) is PollResult.REJECTED
    with raises_rejection(WRONG_COUNT):
        elections.count_totals(poll, [1, 4])


def test_poll_lapses_if_the_coop_has_too_few_tellers_for_a_key() -> None:
    coop = make_coop(5)
    poll = coop.open_poll(secret=True)
    lapse_ms = poll.require_secret().deadline_ms + 14 * DAY_MS
    shrunk = coop.state.with_members(replace(coop.state.members[key], status="left") for key in coop.state.active[2:])

    assert scheduled_effects.next_due_ms(shrunk) == lapse_ms
    assert poll.poll_id in scheduled_effects.begin_block(replace(shrunk, time_ms=lapse_ms - 1)).polls
    assert poll.poll_id in scheduled_effects.begin_block(replace(coop.state, time_ms=lapse_ms)).polls
    outcomes = scheduled_effects.begin_block(replace(shrunk, time_ms=lapse_ms)).outcomes
    assert outcomes[poll.poll_id].result is PollResult.NO_QUORUM


def test_late_key_postpones_the_whole_voting_period() -> None:
    run = SecretPollHarness().run_until(SecretStep.CONFIRM)
    assert run.poll.due_ms is None
    run.coop.commit_block(run.make_action(), days=30)
    assert (run.poll.opens_at_ms, run.poll.closes_at_ms) == (run.coop.now_ms, run.coop.now_ms + 7 * DAY_MS)


@pytest.mark.parametrize("step", [SecretStep.COMMIT, SecretStep.DEAL, SecretStep.CONFIRM])
def test_liar_is_excluded_from_the_next_attempt(step: SecretStep) -> None:
    run = SecretPollHarness().run_until(step)
    liar, *others = run.step.secret.trustees
    run.coop.commit_block(run.make_action(liar=liar))
    secret = run.run_until(SecretStep.VOTE).step.secret
    assert (secret.attempt, secret.excluded, secret.trustees) == (1, (liar,), tuple(others))


def test_false_complaint_exposes_its_author() -> None:
    run = SecretPollHarness().run_until(SecretStep.CONFIRM)
    author = run.step.secret.trustees[0]
    assert run.step.find_liar(run.sign_message(author, bytes(key_generation.COMPLAINT_BYTES))) == author
    assert run.step.make_key_message(author, derive_bytes("the seed of another attempt")) is None


def test_excluded_trustees_return_only_when_a_quorum_needs_them() -> None:
    run = SecretPollHarness().run_until(SecretStep.COMMIT)
    first, second, third, *_ = tellers = run.coop.state.tellers
    run.coop.commit_block(run.make_action(silent=(first, second)))
    assert run.step.build_action(run.make_messages(), is_overdue=False) is None
    assert run.step.build_action(run.make_messages(silent=(first, third)), is_overdue=True) is None
    run.coop.commit_block(run.make_action())
    assert run.step.secret.trustees == tuple(teller for teller in tellers if teller != second)


def test_trustee_decrypts_only_the_sum_that_it_has_computed() -> None:
    run = SecretPollHarness().count("yes", "no", "no")
    other_ballots = [*run.ballots[:2], run.make_ballot(2, "yes")]
    assert run.step.make_decryption(run.shares[run.poll.voters[0]], other_ballots) is None
    with raises_rejection(RejectionReason.POLL_CLOSED):
        run.coop.state.require_open_poll(run.poll_id)


def test_trustee_does_not_decrypt_a_count_padded_with_one_voters_ballots() -> None:
    run = SecretPollHarness()
    action = run.make_count("yes", "no", "no")
    padded = [*run.ballots[:2], run.make_ballot(1, "yes")]
    run.coop.ballots.clear()  # A node without the ballots accepts the count as signed.
    run.coop.commit_block({**action, "sum": elections.sum_ballots(run.poll, padded)})
    assert run.step.make_decryption(run.shares[run.poll.voters[0]], padded) is None


def test_count_without_quorum_has_no_sum_and_reopens() -> None:
    run = SecretPollHarness()
    action = run.make_count("yes")
    with raises_rejection(WRONG_COUNT):
        run.coop.commit_block({**action, "sum": bytes(192)})
    run.coop.ballots.clear()
    run.coop.commit_block(action)
    assert (action["sum"], run.poll.is_reopened, run.step.secret.step) == (b"", True, SecretStep.VOTE)


def test_false_counts_are_rejected() -> None:
    run = SecretPollHarness()
    action = run.make_count("yes", "no")
    plain = {name: value for name, value in action.items() if name != "sum"} | {"result": [2, 0, False, [], []]}
    copy = structs.replace(run.ballots[1], fields=run.ballots[0].fields)
    for false in ({**action, "sum": action["sum"][::-1]}, plain):
        with raises_rejection(WRONG_COUNT):
            run.coop.commit_block(false)
    assert elections.drop_shared_credentials([run.ballots[0], copy]) == []
    with raises_rejection(WRONG_COUNT):
        run.coop.commit_block(run.coop.make_count_action(run.poll, [run.ballots[0], copy]))


def test_undecrypted_vote_is_held_again_with_a_new_key() -> None:
    run = SecretPollHarness().count("yes", "no")
    old_ballot = run.ballots[0]
    silent = run.step.secret.trustees[2:]
    run.coop.commit_block(run.make_action(silent=silent))
    assert (run.step.secret.excluded, run.poll.count_index) == (silent, 1)
    with raises_rejection(RejectionReason.UNKNOWN_PROPOSAL):
        polls.check_ballot(old_ballot, run.poll)
    run.run_until(SecretStep.VOTE)
    assert run.poll.closes_at_ms == run.coop.now_ms + 7 * DAY_MS
    with raises_rejection(RejectionReason.SUPERSEDED):
        poll_lifecycle.check_countable(old_ballot, run.poll, run.coop.state)


def test_ballot_must_be_encrypted_exactly_if_the_poll_is_secret() -> None:
    run = SecretPollHarness().run_until(SecretStep.VOTE)
    ballot = run.make_ballot(0, "yes")
    open_poll = structs.replace(run.poll, secret=None)
    for poll, changes in ((run.poll, {"choice": "yes"}), (run.poll, {"reason": "No"}), (open_poll, {"choice": "yes"})):
        with raises_rejection(RejectionReason.WRONG_CHOICE):
            polls.check_ballot(structs.replace(ballot, fields=ballot.fields | changes), poll)
    elections.verify_ballot(ballot, open_poll, run.coop.coop_id)
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        elections.verify_ballot(structs.replace(ballot, member_id=run.poll.voters[1]), run.poll, run.coop.coop_id)


def test_which_trustee_messages_are_kept() -> None:
    run = SecretPollHarness()
    messages = run.make_messages()
    run.coop.commit_block(run.step.build_action(messages, is_overdue=False) or {})
    author = run.poll.voters[0]
    open_id = run.coop.open_poll().poll_id
    for message in (messages[author], run.sign_message(author, b"any")):
        trustees.check_message(message, run.coop.state)
    rejected = [
        (RejectionReason.SUPERSEDED, run.sign_message(author, b"late", step="keys")),
        (RejectionReason.SUPERSEDED, run.sign_message(author, b"open", poll=open_id)),
        (RejectionReason.UNKNOWN_PROPOSAL, run.sign_message(author, b"early", attempt=1, step="keys")),
        (RejectionReason.UNKNOWN_PROPOSAL, run.sign_message(author, b"unknown", poll=bytes(32))),
        (
            RejectionReason.NOT_ENTITLED,
            structs.replace(run.sign_message(author, b"x"), member_id=make_member(9).member_id),
        ),
    ]
    for reason, message in rejected:
        with raises_rejection(reason):
            trustees.check_message(message, run.coop.state)


def test_quorum_of_tellers_waits_for_the_others_until_the_deadline() -> None:
    run = SecretPollHarness()
    late, *others = run.coop.state.tellers
    assert run.step.build_action(run.make_messages(silent=(late,)), is_overdue=False) is None
    run.coop.commit_block(run.make_action(silent=(late,)))
    assert run.step.secret.trustees == tuple(others)
