"""Vectors for ballots, provisional and final counts, and their results (protocol/spec/voting.md)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from msgspec import structs

from coopnode.protocol.governance.polls import InterimResult, PollState
from tests.conformance.vectors.actions import AT_MS, BASE_STATE, COOP, add_block_vector
from tests.conformance.vectors.builders import Vector, make_bytes, make_member_id, make_vector
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, mark_passed
from tests.conformance.vectors.proposals import make_member_effect, make_poll, make_proposal, make_rejected_state_fields

PROPOSAL = make_proposal(window_ms=7 * DAY_MS)
POLL = make_poll(PROPOSAL)
OPEN_POLL_STATE = BASE_STATE.with_polls(POLL)


def make_ballot(name: str, choice: Any, revision: int = 1, *, poll: PollState = POLL, epoch: int = 0) -> bytes:
    return COOP.sign_statement(
        "ballot", name, {"proposal": poll.poll_id, "choice": choice}, revision=revision, epoch=epoch
    )


def build_ballot_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, ballot: bytes, expect: str = "ok", fixture: StateFixture = OPEN_POLL_STATE
    ) -> None:
        vectors.append(make_vector(name, description, "ballot", expect, **fixture.to_inputs(), ballot=ballot.hex()))

    good = make_ballot("anna", "yes")
    add_case("ballot", "valid", good)
    add_case("proposal not known", "no block here has opened it", good, "unknown_proposal", BASE_STATE)
    add_case(
        "poll passed",
        "it waits for its timelock",
        good,
        "poll_closed",
        BASE_STATE.with_polls(mark_passed(POLL, AT_MS)),
    )
    add_case(
        "poll ended",
        "an outcome is recorded",
        good,
        "poll_closed",
        OPEN_POLL_STATE.with_changes(**make_rejected_state_fields(OPEN_POLL_STATE, PROPOSAL)),
    )
    add_case("no voter", "an associate", make_ballot("emil", "yes"), "not_entitled")
    add_case("another choice", "maybe", make_ballot("anna", "maybe"), "wrong_choice")
    changed = OPEN_POLL_STATE.with_changes(replace(OPEN_POLL_STATE.state.members[make_member_id("anna")], epoch=1))
    add_case("of before a key change", "a thief may have cast it", good, "epoch_not_fenced", changed)
    add_case("of after a key change", "cast again", make_ballot("anna", "yes", epoch=1), "ok", changed)
    gone = OPEN_POLL_STATE.with_changes(replace(OPEN_POLL_STATE.state.members[make_member_id("anna")], status="left"))
    add_case("voter who has left", "keeps this vote", good, "ok", gone)
    return vectors


def build_tally_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, *ballots: bytes, fixture: StateFixture = OPEN_POLL_STATE, poll: PollState = POLL
    ) -> None:
        inputs = {"poll": poll.poll_id.hex(), "ballots": [ballot.hex() for ballot in ballots]}
        vectors.append(make_vector(name, description, "tally", **fixture.to_inputs(), **inputs))

    a, b, c, d = COOP.names
    add_case("nobody votes", "two of four are needed")
    add_case("quorum missed", "one votes", make_ballot(a, "yes"))
    add_case("quorum with abstentions", "they count for it alone", make_ballot(a, "yes"), make_ballot(b, "abstain"))
    add_case(
        "changed mind",
        "the later ballot wins",
        make_ballot(a, "no", 2),
        make_ballot(a, "yes", 1),
        make_ballot(b, "yes"),
    )
    add_case(
        "later epoch",
        "outweighs the revision",
        make_ballot(a, "no", 9),
        make_ballot(a, "yes", 1, epoch=1),
        make_ballot(b, "yes"),
    )
    add_case(
        "equivocation",
        "neither counts",
        make_ballot(a, "no"),
        make_ballot(a, "yes"),
        make_ballot(b, "yes"),
        make_ballot(c, "yes"),
    )
    add_case(
        "equivocation superseded",
        "by a later one",
        make_ballot(a, "no"),
        make_ballot(a, "yes"),
        make_ballot(a, "yes", 2),
        make_ballot(b, "yes"),
    )
    add_case(
        "earlier equivocation",
        "does no harm to a later one",
        make_ballot(a, "yes", 2),
        make_ballot(a, "no"),
        make_ballot(a, "yes"),
    )
    add_case("the same twice", "is one", make_ballot(a, "yes"), make_ballot(a, "yes"), make_ballot(b, "yes"))
    invalid = make_ballot("emil", "no"), make_ballot(c, "maybe")
    add_case("non-members and invalid choices", "are ignored", make_ballot(a, "yes"), make_ballot(b, "yes"), *invalid)
    add_case(
        "invalid ballot after a valid one",
        "the valid one counts",
        make_ballot(a, "yes"),
        make_ballot(a, "maybe", 2),
        make_ballot(b, "yes"),
    )
    changed = OPEN_POLL_STATE.with_changes(replace(OPEN_POLL_STATE.state.members[make_member_id(a)], epoch=1))
    add_case(
        "ballot of before a key change",
        "is ignored",
        make_ballot(a, "no", 9),
        make_ballot(a, "yes", epoch=1),
        make_ballot(b, "yes"),
        fixture=changed,
    )
    ranked_poll = make_poll(make_proposal(method="ranked", options=["red", "green", "blue"]))
    ranked = [
        make_ballot(a, [0], poll=ranked_poll),
        make_ballot(b, [1, 0], poll=ranked_poll),
        make_ballot(d, [2], poll=ranked_poll),
    ]
    add_case(
        "ranked",
        "ties go by the tie-break order",
        *ranked,
        fixture=BASE_STATE.with_polls(ranked_poll),
        poll=ranked_poll,
    )
    return vectors


def make_count_action(poll: PollState, votes: str, /, **changes: Any) -> dict[str, Any]:
    """Return the count action for a motion. `votes` has y, n, a or - (no ballot) for each voter."""
    yes, no, abstain = (votes.count(code) for code in "yna")
    is_passed = yes > no and yes >= (yes + no) * poll.rule.threshold
    voted = "".join("0" if code == "-" else "1" for code in votes).ljust(8, "0")
    return {
        "kind": "count",
        "poll": poll.poll_id,
        "count_index": poll.count_index,
        "lists": [[make_member_id("anna"), make_bytes("list", 32)]],
        "ballots": make_bytes("ballots", 32),
        "voted": bytes([int(voted, 2)]),
        "result": [yes + no + abstain, abstain, is_passed and yes + no > 0, [], [["votes", [], [], [yes, no]]]],
        **changes,
    }


def build_result_vectors() -> list[Vector]:
    """Return vectors for the results of a final count, which is trusted without its ballots."""
    vectors: list[Vector] = []
    early_ms = POLL.closes_at_ms - DAY_MS
    close_ms = POLL.closes_at_ms

    def add_case(
        name: str, description: str, votes: str, poll: PollState, at_ms: int, expect: str = "ok", /, **changes: Any
    ) -> None:
        fixture = changes.pop("fixture", BASE_STATE).with_polls(poll)
        add_block_vector(
            vectors,
            f"count: {name}",
            description,
            [make_count_action(poll, votes, **changes)],
            expect,
            fixture=fixture,
            at_ms=at_ms,
        )

    with_interim_count = structs.replace(POLL, count_index=1, last_count=InterimResult(True, True, (), 3))
    add_case("before closing", "recorded as the interim result", "yyn-", POLL, early_ms)
    add_case("a millisecond before that", "too early", "yyn-", POLL, early_ms - 1, "bad_action")
    add_case("before closing, written after it", "the poll is counted again", "yyn-", POLL, close_ms + 9)
    add_case("passed", "and in force at once, without a timelock", "yyn-", with_interim_count, close_ms)
    add_case("a millisecond before closing", "too early", "yyn-", with_interim_count, close_ms - 1, "bad_action")
    add_case("result changed", "open for another day", "ynn-", with_interim_count, close_ms + 5)
    extended = structs.replace(
        with_interim_count,
        count_index=2,
        last_count=InterimResult(True, False, (), 3),
        closes_at_ms=close_ms + DAY_MS,
        is_extended=True,
    )
    add_case("result changed again", "once only", "yyn-", extended, close_ms + DAY_MS)
    add_case("rejected", "as it was before", "ynn-", extended, close_ms + DAY_MS)
    add_case("no quorum", "open once more, for as long", "y---", with_interim_count, close_ms + 7)
    reopened = structs.replace(
        with_interim_count,
        count_index=2,
        last_count=InterimResult(False, False, (), 1),
        closes_at_ms=close_ms + 9,
        is_reopened=True,
    )
    add_case("no quorum again", "it ends", "n---", reopened, close_ms + 9)
    add_case("passed at the second time", "no extension", "yyy-", reopened, close_ms + 9)
    hidden = make_poll(make_proposal(hidden=True, window_ms=7 * DAY_MS))
    add_case("hidden", "no interim count", "yyyy", hidden, early_ms, "bad_action")
    add_case("hidden, at closing", "the only count", "yyyy", hidden, close_ms)
    add_case("no interim count", "the policy has none", "yyyy", structs.replace(POLL, extension_ms=0), close_ms)
    short = structs.replace(POLL, opens_at_ms=early_ms)
    add_case("open no longer than the extension period", "none before closing", "yyyy", short, close_ms)

    fee = structs.replace(
        make_poll(make_proposal({"kind": "set_parameter", "name": "fee_bp", "value": 250})), extension_ms=0
    )
    add_case("passed, with a timelock", "waits a week", "yyyy", fee, fee.closes_at_ms)
    expulsion = structs.replace(make_poll(make_proposal(make_member_effect("expel", "bert"))), extension_ms=0)
    add_case("expulsion passed", "suspended until then", "yyy", expulsion, expulsion.closes_at_ms)
    add_case("expulsion, two thirds", "three quarters are needed", "yyn", expulsion, expulsion.closes_at_ms)

    end_ms = close_ms + DAY_MS
    voters = [BASE_STATE.state.members[voter] for voter in BASE_STATE.state.active]
    absent = [replace(voter, absent_since_ms=end_ms - 180 * DAY_MS) for voter in voters]
    gone = BASE_STATE.with_changes(absent[2])
    add_case("absent for long", "dormant from now on", "yy-y", extended, end_ms, fixture=gone)
    late = BASE_STATE.with_changes(replace(absent[2], absent_since_ms=end_ms - 180 * DAY_MS + 1))
    add_case("absent for a millisecond less", "still active", "yy-y", extended, end_ms, fixture=late)
    add_case("voted after a long absence", "absent no more", "yyyy", extended, end_ms, fixture=gone)
    everybody = BASE_STATE.with_changes(
        *(replace(voter, absent_since_ms=close_ms + 9 - 180 * DAY_MS) for voter in voters)
    )
    add_case("all absent for long", "nobody becomes dormant", "----", reopened, close_ms + 9, fixture=everybody)
    never = gone.with_policy(dormant_ms=0)
    add_case("absent with dormancy disabled", "the policy says never", "yy-y", extended, end_ms, fixture=never)

    add_case(
        "another count index", "the next one counts", "yyyy", with_interim_count, close_ms, "bad_action", count_index=0
    )
    add_case("another poll", "not known", "yyyy", with_interim_count, close_ms, "bad_action", poll=make_bytes("x", 32))
    add_case(
        "passed already", "no count is due", "yyyy", mark_passed(with_interim_count, end_ms), close_ms, "bad_action"
    )
    add_case(
        "two bytes of bits", "one bit a voter", "yyyy", with_interim_count, close_ms, "wrong_shape", voted=b"\xf0\0"
    )
    add_case(
        "bit of a fifth voter", "there are four", "yyyy", with_interim_count, close_ms, "wrong_shape", voted=b"\xf8"
    )
    add_case("more voters than bits", "by one", "yyy-", with_interim_count, close_ms, "wrong_count", voted=b"\xc0")

    def add_invalid_result(name: str, description: str, poll: PollState, *result_fields: Any) -> None:
        add_case(name, description, "yyyy", poll, poll.closes_at_ms, "wrong_count", result=[4, *result_fields, []])

    add_invalid_result("passed by abstentions", "abstentions cannot pass a poll", with_interim_count, 4, True, [])
    add_invalid_result("more abstentions than voters", "by one", with_interim_count, 5, False, [])
    add_invalid_result("a motion that chooses", "it has no options", with_interim_count, 0, True, [0])
    board = make_poll(make_proposal(method="approval", options=["red", "green"], hidden=True))
    add_invalid_result("nothing chosen and passed", "one of them", board, 0, True, [])
    add_invalid_result("chosen and not passed", "one of them", board, 0, False, [1])
    add_invalid_result("two chosen", "for one seat", board, 0, True, [0, 1])
    add_invalid_result("option 2 chosen", "0 or 1", board, 0, True, [2])
    both = make_poll(make_proposal(method="approval", options=["red", "green"], seats=2, hidden=True))
    add_invalid_result("one chosen twice", "for two seats", both, 0, True, [1, 1])
    number = make_poll(make_proposal({"kind": "set_by_median", "name": "fee_bp"}, hidden=True))
    add_invalid_result("number beyond its bounds", "no ballot can name it", number, 0, True, [251])
    return vectors


def build_voting_vectors() -> list[Vector]:
    return [*build_ballot_vectors(), *build_tally_vectors(), *build_result_vectors()]
