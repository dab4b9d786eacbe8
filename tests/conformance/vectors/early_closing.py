"""Vectors for polls under rules version 2: early closing, returning voters, yes votes, fees and own key requests."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

from msgspec import structs

from coopnode.protocol.governance.polls import InterimResult, PollState
from coopnode.protocol.governance.state import ASSOCIATE, DORMANT, NEWCOMER, ProbationEntry, ProxyEntry, VersionEntry
from tests.conformance.vectors.actions import (
    AT_MS,
    BASE_STATE,
    COOP,
    add_block_vector,
    make_application,
    make_invitation,
)
from tests.conformance.vectors.builders import Vector, make_identity, make_key_change, make_member_id, make_vector
from tests.conformance.vectors.coop_builders import (
    DAY_MS,
    StateFixture,
    make_member_entry,
    mark_passed,
    parse_statement,
)
from tests.conformance.vectors.proposals import make_election_effect, make_member_effect, make_poll, make_proposal
from tests.conformance.vectors.voting import make_ballot, make_count_action

STATE = BASE_STATE.with_policy(rules_version=2)
PROPOSAL = make_proposal({"kind": "resolve"}, "anna", secret=False)
POLL = make_poll(PROPOSAL, STATE)


def open_poll(effect: dict[str, Any], **fields: Any) -> PollState:
    return make_poll(make_proposal(effect, "anna", secret=False, **fields), STATE)


def build_early_count_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, text: str, poll: PollState, votes: str, expect: str = "ok", **changes: Any) -> None:
        action = make_count_action(poll, votes, lists=[], **changes)
        add_block_vector(vectors, f"early count: {name}", text, [action], expect, fixture=STATE.with_polls(poll))

    opening = {"kind": "open", "proposal": PROPOSAL, "seconds": []}
    add_block_vector(vectors, "poll under version 2", "its entry records the version", [opening], fixture=STATE)
    add_case("all agree", "it passes during its notice period", POLL, "yyyy")
    add_case("all ballots final", "they need not be the same", POLL, "ynnn")
    losing = structs.replace(POLL, count_index=1, last_count=InterimResult(True, False, (), 1))
    add_case("result changed", "there is no extension", losing, "yyyy")
    add_case("timelock", "it still applies", open_poll({"kind": "set_parameter", "name": "x", "value": 1}), "yyyy")
    admission = open_poll({"kind": "admit", "application": make_application(make_invitation())})
    add_case("admission rejected", "it uses up the invitation", admission, "nnnn")
    add_case("one ballot missing", "every voter must agree", POLL, "yyy-", "wrong_count")
    represented = structs.replace(POLL, proxies=((POLL.voters[3], POLL.voters[0]),))
    result = [4, 0, True, [], [["votes", [], [], [4, 0]]]]
    add_case("one by proxy", "a proxy is no agreement", represented, "yyy-", "wrong_count", result=result)
    add_case("sole voter", "there are other members", structs.replace(POLL, voters=POLL.voters[:1]), "y", "bad_action")
    add_case("expulsion", "the hearing stays", open_poll(make_member_effect("expel", "bert")), "yyy", "bad_action")
    election = open_poll(make_election_effect("bert"), method="approval", options=["Bert"])
    add_case("election", "a candidate has not answered", election, "yyyy", "bad_action")
    add_case("older poll", "it opened under version 1", make_poll(PROPOSAL), "yyyy", "bad_action")
    return vectors


def build_final_ballot_vectors() -> list[Vector]:
    ballot = COOP.sign_statement("ballot", "anna", {"proposal": POLL.poll_id, "choice": "yes", "final": True})
    return [
        make_vector(name, text, "ballot", expect, **STATE.with_polls(poll).to_inputs(), ballot=ballot.hex())
        for name, text, poll, expect in (
            ("final ballot", "under version 2", POLL, "ok"),
            ("final ballot in an older poll", "it opened under version 1", make_poll(PROPOSAL), "wrong_choice"),
        )
    ]


def build_own_yes_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    spending = open_poll({"kind": "spend", "amount_minor": 100, "currency": "EUR", "to": "Printer"})
    poll = structs.replace(spending, count_index=1, proxies=((make_member_id("bert"), make_member_id("anna")),))
    proxy = ProxyEntry(make_member_id("anna"), STATE.state.time_ms, poll.closes_at_ms, epoch=0, revision=1)
    fixture = STATE.with_changes(proxies={make_member_id("bert"): proxy}).with_polls(poll)
    for name, text, voters in (
        ("holder alone", "one person is not two yes votes", ["anna"]),
        ("holder and another", "two people, and the proxy counts too", ["anna", "cleo"]),
    ):
        ballots = [make_ballot(voter, "yes", poll=poll).hex() for voter in voters]
        vectors.append(
            make_vector(
                f"spending: {name}", text, "tally", **fixture.to_inputs(), poll=poll.poll_id.hex(), ballots=ballots
            )
        )
    votes = "".join("y" if voter == make_member_id("anna") else "-" for voter in poll.voters)
    action = make_count_action(poll, votes, result=[2, 0, True, [], [["votes", [], [], [2, 0]]]])
    add_block_vector(
        vectors,
        "spending: passed by a holder alone",
        "noticed without the ballots",
        [action],
        "wrong_count",
        fixture=fixture,
        at_ms=max(AT_MS, poll.closes_at_ms),
    )
    return vectors


def build_returning_voter_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    outdated = STATE.with_changes(make_member_entry("dora", status=DORMANT, ready_ms=None))
    fixture = outdated.with_changes(versions={make_member_id("dora"): VersionEntry(2, 0, 0)})
    slot = fixture.state.slot
    ready = COOP.sign_statement("ready", "dora", {"slot": slot, "until_ms": AT_MS + 1})
    offer = {"kind": "ready", "statement": ready}
    reactivate = COOP.sign_statement("reactivate", "dora", {"slot": slot})

    def announce(effect: dict[str, Any]) -> PollState:
        return structs.replace(make_poll(make_proposal(effect, "anna", secret=False), fixture), opens_at_ms=AT_MS + 1)

    poll = announce({"kind": "resolve"})
    payment = {"kind": "spend", "amount_minor": 100, "currency": "EUR", "to": "Dora", "payee": make_member_id("dora")}
    for name, text, case in (
        ("notice period", "they become a voter", poll),
        ("voting has started", "the voters stay", structs.replace(poll, opens_at_ms=AT_MS)),
        ("their expulsion", "the voters stay", announce(make_member_effect("expel", "dora"))),
        ("a payment to them", "the voters stay", announce(payment)),
        ("older poll", "it opened under version 1", structs.replace(poll, rules_version=1)),
    ):
        add_block_vector(vectors, f"returning voter: {name}", text, [offer], fixture=fixture.with_polls(case))
    expulsion = structs.replace(announce(make_member_effect("expel", "dora")), voters=(make_member_id("anna"),))
    passed = mark_passed(expulsion, AT_MS + DAY_MS)
    suspended = make_member_entry("dora", status=DORMANT, ready_ms=None, suspended_until_ms=AT_MS + DAY_MS)
    for name, text, before in (
        ("announced", "it is void", fixture.with_polls(expulsion)),
        ("passed", "it is void, and the suspension ends", fixture.with_changes(suspended).with_polls(passed)),
    ):
        add_block_vector(vectors, f"returning voter: a sole voter's expulsion, {name}", text, [offer], fixture=before)
    alone = fixture.with_changes(
        *(make_member_entry(name, DORMANT) for name in ("bert", "cleo")),
        make_member_entry("emil", NEWCOMER, since_ms=AT_MS),
        probations={make_member_id("emil"): ProbationEntry(make_member_id("anna"), AT_MS)},
    )
    add_block_vector(vectors, "returning voter: a sole voter's invitee", "they need support", [offer], fixture=alone)
    fresh = fixture.with_polls(structs.replace(expulsion, slot=slot + 1))
    add_block_vector(vectors, "returning voter: same block", "it cannot end yet", [offer], "bad_action", fixture=fresh)
    text = "their node does not support version 2"
    add_block_vector(vectors, "returning voter: not upgraded", text, [offer], "bad_action", fixture=outdated)
    action = {"kind": "reactivate", "statement": reactivate}
    add_block_vector(vectors, "returning voter: reactivated", "likewise", [action], fixture=fixture.with_polls(poll))
    return vectors


def build_late_enactment_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    fee = {"kind": "set_parameter", "name": "fee_bp", "value": 50}
    for name, text, effect, fixture in (
        ("fee", "it is dated at its enactment time", fee, STATE),
        ("median fee", "likewise", {"kind": "set_by_median", "name": "fee_bp"}, STATE),
        ("fee, version 1", "it is dated at the block", fee, BASE_STATE),
        ("other parameter", "it is dated at the block", {**fee, "name": "seconders", "value": 2}, STATE),
    ):
        poll = mark_passed(make_poll(make_proposal(effect, "anna", secret=False), fixture), AT_MS, (50,))
        add_block_vector(
            vectors, f"late enactment: {name}", text, [], fixture=fixture.with_polls(poll), at_ms=AT_MS + DAY_MS
        )
    return vectors


def build_own_key_request_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def propose(name: str, by: str = "", **fields: Any) -> bytes:
        statement = make_key_change(name, make_identity(name), "thief")
        return make_proposal(make_member_effect("rekey", name, statement=statement), by or name, **fields)

    def add_opening(name: str, text: str, proposal: bytes, fixture: StateFixture, expect: str = "ok") -> None:
        action = {"kind": "open", "proposal": proposal, "seconds": []}
        add_block_vector(vectors, f"own key request: {name}", text, [action], expect, fixture=fixture)

    def add_count(name: str, text: str, poll: PollState, votes: str) -> None:
        poll = structs.replace(poll, count_index=1)
        actions = [make_count_action(poll, votes)]
        fixture = STATE.with_polls(poll)
        add_block_vector(vectors, f"own key request: {name}", text, actions, fixture=fixture, at_ms=poll.closes_at_ms)

    seconded = STATE.with_policy(seconders=1)
    dormant = STATE.with_changes(make_member_entry("dora", status=DORMANT, ready_ms=None))
    add_opening("opens", "without seconders, secrecy or its author's vote", propose("anna", secret=True), seconded)
    add_opening("dormant author", "they need no vote", propose("dora"), dormant)
    add_opening("for another member", "it needs seconders", propose("anna", "bert"), seconded, "bad_action")
    add_opening("for another, in secret", "it opens with open ballots", propose("anna", "bert", secret=True), STATE)
    add_opening("version 1", "it needs seconders", propose("anna"), BASE_STATE.with_policy(seconders=1), "bad_action")
    poll = make_poll(propose("anna"), STATE)
    strict = structs.replace(poll, rule=structs.replace(poll.rule, quorum=Fraction(2, 3)))
    reopened = structs.replace(strict, is_reopened=True)
    add_count("quorum for it", "it passes at once", poll, "yy-")
    add_count("one yes", "it is reopened, although that is a quorum", poll, "y--")
    proxy = ProxyEntry(make_member_id("bert"), STATE.state.time_ms, poll.closes_at_ms + DAY_MS, epoch=0, revision=1)
    add_opening(
        "proxy", "it does not apply", propose("anna"), STATE.with_changes(proxies={make_member_id("cleo"): proxy})
    )
    add_count("quorum against it", "it is rejected at once", poll, "n--")
    add_count("only abstentions", "it is reopened for three periods", poll, "aa-")
    add_count("no quorum", "likewise", strict, "y--")
    add_count("unopposed", "it passes, and nobody counts as absent", reopened, "---")
    add_count("one objection", "it is rejected without a quorum", reopened, "n--")
    add_count("one supporter", "it passes without a quorum", reopened, "y--")
    withdrawal = COOP.sign_statement("withdrawal", "anna", {"proposal": poll.poll_id})
    for name, text, version, expect in (
        ("withdrawn", "although voting has started", 2, "ok"),
        ("withdrawn, version 1", "voting has started", 1, "poll_closed"),
    ):
        fixture = STATE.with_polls(structs.replace(poll, opens_at_ms=AT_MS, rules_version=version))
        actions = [{"kind": "withdrawal", "statement": withdrawal}]
        add_block_vector(vectors, f"own key request: {name}", text, actions, expect, fixture=fixture)
    announced = structs.replace(make_poll(propose("dora"), dormant), opens_at_ms=AT_MS + 1)
    reactivate = COOP.sign_statement("reactivate", "dora", {"slot": dormant.state.slot})
    add_block_vector(
        vectors,
        "own key request: its author returns",
        "they do not become a voter",
        [{"kind": "reactivate", "statement": reactivate}],
        fixture=dormant.with_polls(announced),
    )
    return vectors


def build_rekey_vectors() -> list[Vector]:
    effect = make_member_effect("rekey", "dora", statement=make_key_change("dora", make_identity("dora"), "thief"))
    poll = open_poll(effect)
    pair = structs.replace(poll, voters=tuple(sorted(map(make_member_id, ("anna", "dora")))))
    vectors = []
    for name, text, counted, voters in (
        ("one yes", "nobody takes over a member alone", poll, ["anna"]),
        ("own yes", "the member's old key is no second supporter", poll, ["anna", "dora"]),
        ("two yes", "it passes", poll, ["anna", "cleo"]),
        ("co-op of two", "the only other voter suffices", pair, ["anna"]),
        ("version 1", "one yes vote suffices", make_poll(make_proposal(effect, "anna", secret=False)), ["anna"]),
    ):
        ballots = [make_ballot(voter, "yes", poll=counted).hex() for voter in voters]
        inputs = STATE.with_polls(counted).to_inputs()
        vectors.append(make_vector(f"rekey: {name}", text, "tally", **inputs, poll=poll.poll_id.hex(), ballots=ballots))
    return vectors


def build_lone_voter_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    with_associate = STATE.with_changes(make_member_entry("emil", ASSOCIATE))
    poll = make_poll(make_proposal(make_member_effect("reinstate", "emil"), "anna", secret=False), with_associate)
    for name, text, voters in (("one yes", "it fails", ["anna"]), ("two yes", "it passes", ["anna", "bert"])):
        ballots = [make_ballot(voter, "yes", poll=poll).hex() for voter in voters]
        inputs = with_associate.with_polls(poll).to_inputs()
        vectors.append(
            make_vector(f"reinstate: {name}", text, "tally", **inputs, poll=poll.poll_id.hex(), ballots=ballots)
        )
    grant = make_proposal(make_member_effect("grant_vote", "emil"), "bert", secret=False)
    objection = structs.replace(poll, proposal=parse_statement(grant))
    inputs = with_associate.with_polls(objection).to_inputs()
    ballots = [make_ballot("anna", "yes", poll=objection).hex()]
    vectors.append(
        make_vector("objection: one yes", "it fails", "tally", **inputs, poll=objection.poll_id.hex(), ballots=ballots)
    )
    absent = [make_member_entry(name, absent_since_ms=1) for name in ("anna", "bert", "cleo", "dora")]
    closing = structs.replace(POLL, count_index=1)
    fixture = STATE.with_changes(*absent).with_polls(closing)
    for name, text, votes in (("three", "the other becomes dormant", "yyy-"), ("two", "nobody does", "yy--")):
        actions = [make_count_action(closing, votes)]
        add_block_vector(
            vectors, f"dormancy: {name} would remain", text, actions, fixture=fixture, at_ms=closing.closes_at_ms
        )
    return vectors


def build_supporter_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    policy = open_poll({"kind": "set_parameter", "name": "fee_bp", "value": 50})
    quorum_free = structs.replace(policy, rule=structs.replace(policy.rule, quorum=Fraction(0)))
    median = open_poll({"kind": "set_by_median", "name": "rank_title"}, method="number")
    election = open_poll(make_election_effect("anna"), method="approval", options=["Anna"])
    ranked = open_poll(make_election_effect("anna", "bert"), method="ranked", options=["Anna", "Bert"])
    opening = {"kind": "open", "proposal": median.proposal.signed.to_bytes(), "seconds": []}
    add_block_vector(vectors, "median under version 2", "its entry records the baseline", [opening], fixture=STATE)
    passed = structs.replace(mark_passed(median, AT_MS), chosen=(50,))
    for name, text, value in (("current", "it is enacted", 60), ("outdated", "it is void, and 70 stays", 70)):
        fixture = STATE.with_policy(rules_version=2, rank_title=value).with_polls(passed)
        add_block_vector(vectors, f"median with its baseline {name}", text, [], fixture=fixture)
    cases: list[tuple[str, str, PollState, list[Any]]] = [
        ("policy, one yes", "it fails, although an abstention makes the quorum", policy, ["yes", "abstain"]),
        ("policy, two yes", "it passes", policy, ["yes", "yes"]),
        ("rule without a quorum", "one yes suffices", quorum_free, ["yes"]),
        ("resolution", "one yes suffices", POLL, ["yes"]),
        ("election, one ballot", "nobody elects themselves", election, [[0]]),
        ("election, two ballots", "it passes", election, [[0], [0]]),
        ("ranked election", "the only candidate who accepted has one supporter", ranked, [[0], [1], [1]]),
        ("one number", "it fails", median, [0, "abstain"]),
        ("two numbers around the baseline", "it stays at 60", median, [0, 70]),
        ("two lower numbers", "both support 50", median, [0, 50]),
        ("two higher numbers", "both support 70", median, [70, 100]),
        ("three numbers", "the median decides", median, [0, 10, 70]),
    ]
    for name, text, poll, choices in cases:
        votes = zip(("anna", "bert", "cleo"), choices, strict=False)
        ballots = [make_ballot(voter, choice, poll=poll).hex() for voter, choice in votes]
        inputs = STATE.with_polls(poll).to_inputs()
        vectors.append(
            make_vector(f"supporters: {name}", text, "tally", **inputs, poll=poll.poll_id.hex(), ballots=ballots)
        )
    return vectors


def build_proxy_supporter_vectors() -> list[Vector]:
    median = open_poll({"kind": "set_by_median", "name": "rank_title"}, method="number")
    election = open_poll(make_election_effect("anna"), method="approval", options=["Anna"])
    cases: list[tuple[str, str, PollState, list[Any]]] = [
        ("lower number, opposed", "it fails, since only the holder wants less than 60", median, [0, 60]),
        ("higher number, opposed", "it fails, since only the holder wants more than 60", median, [70, 0]),
        ("lower number, supported", "both want less than 60, and the proxy counts too", median, [0, 50]),
        ("unchanged number", "the baseline needs no supporters", median, [60, 0]),
        ("election, opposed", "a vote against is no support", election, [[0], []]),
        ("election, supported", "it passes", election, [[0], [0]]),
    ]
    vectors: list[Vector] = []
    for name, text, poll, choices in cases:
        represented = structs.replace(poll, proxies=((make_member_id("bert"), make_member_id("anna")),))
        votes = zip(("anna", "cleo"), choices, strict=True)
        ballots = [make_ballot(voter, choice, poll=poll).hex() for voter, choice in votes]
        inputs = STATE.with_polls(represented).to_inputs()
        vectors.append(
            make_vector(f"proxy holder: {name}", text, "tally", **inputs, poll=poll.poll_id.hex(), ballots=ballots)
        )
    return vectors


def build_early_closing_vectors() -> list[Vector]:
    return [
        *build_early_count_vectors(),
        *build_final_ballot_vectors(),
        *build_own_yes_vectors(),
        *build_proxy_supporter_vectors(),
        *build_returning_voter_vectors(),
        *build_late_enactment_vectors(),
        *build_own_key_request_vectors(),
        *build_rekey_vectors(),
        *build_lone_voter_vectors(),
        *build_supporter_vectors(),
    ]
