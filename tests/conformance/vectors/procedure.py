"""Vectors for dates, recusal, withdrawals, amendments, nominations, resignations and proxies (voting.md)."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction
from functools import partial
from typing import Any

from msgspec import structs

from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.revisions import WORDING_FIELDS
from coopnode.protocol.governance.state import ProxyEntry
from tests.conformance.vectors.actions import AT_MS, BASE_STATE, COOP, ActionFields, add_block_vector
from tests.conformance.vectors.builders import NOW_MS, Vector, get_object_id, make_member_id
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, make_member_entry, parse_statement
from tests.conformance.vectors.proposals import make_election_effect, make_member_effect, make_poll, make_proposal

SPEND = {"kind": "spend", "amount_minor": 900, "currency": "EUR", "to": "Van", "payee": make_member_id("cleo")}
MOTION = make_poll(make_proposal(SPEND))
ELECTION = make_poll(
    make_proposal(make_election_effect("bert"), method="ranked", options=["Bert"], revision=2, title="Board")
)
IN_NOTICE = BASE_STATE.with_polls(MOTION, ELECTION)


def make_action(kind: str, by: str, revision: int = 1, **fields: Any) -> ActionFields:
    return {"kind": kind, "statement": COOP.sign_statement(kind, by, fields, revision=revision)}


def make_amendment(by: str, poll: PollState = MOTION, **changes: Any) -> ActionFields:
    wording = {name: poll.proposal.fields[name] for name in WORDING_FIELDS} | {"text": "A used van", **changes}
    return make_action("amendment", by, **{"proposal": poll.poll_id, "base": poll.poll_id, **wording})


def make_endorsement(by: str, amendment: ActionFields) -> ActionFields:
    amendment_id = get_object_id(amendment["statement"])
    return make_action("endorsement", by, proposal=MOTION.poll_id, base=MOTION.poll_id, amendment=amendment_id)


def make_proxy(by: str, holder: str, revision: int = 1, until_ms: int = AT_MS + 99 * DAY_MS) -> ActionFields:
    return make_action("proxy", by, revision, holder=make_member_id(holder), until_ms=until_ms)


def add_case(
    vectors: list[Vector],
    name: str,
    description: str,
    expect: str,
    *actions: ActionFields,
    fixture: StateFixture = IN_NOTICE,
    at_ms: int = AT_MS,
) -> None:
    add_block_vector(vectors, name, description, actions, expect, fixture=fixture, at_ms=at_ms)


def build_opening_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add(name: str, description: str, proposal: bytes, fixture: StateFixture = BASE_STATE) -> None:
        add_case(
            vectors, name, description, "ok", {"kind": "open", "proposal": proposal, "seconds": []}, fixture=fixture
        )

    add("dates", "both are kept", make_proposal(opens_ms=AT_MS + DAY_MS, closes_ms=AT_MS + 2 * DAY_MS, time_zone="UTC"))
    add("dates in the past", "full notice and period", make_proposal(SPEND, opens_ms=1, closes_ms=2))
    add("distant date", "90 days after the notice", make_proposal(opens_ms=AT_MS + 999 * DAY_MS))
    expulsion = make_proposal(make_member_effect("expel", "bert"))
    add("payee", "is recused", make_proposal(SPEND))
    add("payee, not recused", "the charter says so", make_proposal(SPEND), BASE_STATE.with_policy(recuse_payee="no"))
    add("subject", "is recused", expulsion)
    add("subject without a vote", "nobody is recused", make_proposal(make_member_effect("expel", "fred")))
    pair = BASE_STATE.with_changes(*(make_member_entry(name, "left") for name in ("cleo", "dora")))
    add("subject, two members", "is not recused", expulsion, pair)
    return vectors


def build_single_vote_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    for name, description, effect in (
        ("resolution", "passes", {"kind": "resolve"}),
        ("spending without a payee", "two are needed", {key: SPEND[key] for key in SPEND if key != "payee"}),
        ("expulsion of a dormant member", "two are needed", make_member_effect("expel", "fred")),
    ):
        poll = make_poll(make_proposal(effect))
        poll = structs.replace(poll, rule=structs.replace(poll.rule, quorum=Fraction(0)), extension_ms=0)
        ballot = parse_statement(COOP.sign_statement("ballot", "anna", {"proposal": poll.poll_id, "choice": "yes"}))
        count = poll_lifecycle.build_count_action(poll, [(make_member_id("anna"), bytes(32))], [ballot])
        fixture = BASE_STATE.with_polls(poll)
        add_case(vectors, f"one yes, {name}", description, "ok", count, fixture=fixture, at_ms=poll.closes_at_ms)
    return vectors


def build_amendment_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    add = partial(add_case, vectors)
    withdraw = partial(make_action, "withdrawal", proposal=MOTION.poll_id)
    add("withdrawn", "just before voting opens", "ok", withdraw("anna"), at_ms=MOTION.opens_at_ms - 1)
    add("withdrawn too late", "voting has opened", "poll_closed", withdraw("anna"), at_ms=MOTION.opens_at_ms)
    add("withdrawn by another", "not the proposer", "not_entitled", withdraw("bert"))
    add("withdrawn twice", "it has an outcome", "poll_closed", withdraw("anna"), withdraw("anna"))
    add("withdrawn, unknown", "no such poll", "unknown_proposal", withdraw("anna"), fixture=BASE_STATE)
    current = BASE_STATE.with_polls(structs.replace(MOTION, rules_version=2))
    last_ms = MOTION.closes_at_ms - 1
    add("refused by the payee", "just before voting closes", "ok", withdraw("cleo"), fixture=current, at_ms=last_ms)
    add("refused too late", "voting has closed", "poll_closed", withdraw("cleo"), fixture=current, at_ms=last_ms + 1)
    add("refused by another", "not the payee", "not_entitled", withdraw("bert"), fixture=current)
    add("refused, version 1", "only the proposer can", "not_entitled", withdraw("cleo"))
    own = make_amendment("anna")
    other = make_amendment("bert", effect={**SPEND, "amount_minor": 500})
    majority = (make_endorsement("dora", other), other)
    add("amended by the proposer", "the notice starts again", "ok", own, at_ms=MOTION.opens_at_ms - 1)
    add("amended too late", "voting has opened", "poll_closed", own, at_ms=MOTION.opens_at_ms)
    add("amendment replayed", "already adopted", "bad_action", own, own)
    add("amended by one member", "no majority", "bad_action", other)
    add("amended by a majority", "two of three voters", "ok", *majority)
    add("majority after the proposer", "endorsements are kept", "ok", majority[0], own, other)
    add("proposer after a majority", "the base has changed", "bad_action", *majority, own)
    add("withdrawn after a majority", "it belongs to the members", "not_entitled", *majority, withdraw("anna"))
    add("amended, then withdrawn", "the outcome names the amendment", "ok", own, withdraw("anna"))
    add("endorsed twice", "already recorded", "bad_action", majority[0], majority[0])
    add("endorsed by the payee", "who is recused", "not_entitled", make_endorsement("cleo", other))
    add("another payee", "not germane", "bad_action", make_amendment("anna", effect={**SPEND, "to": "Anna"}))
    add("invalid amount", "checked again", "out_of_range", make_amendment("anna", effect={**SPEND, "amount_minor": 0}))
    return vectors


def build_election_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    add = partial(add_case, vectors)

    def nominate(by: str, name: str, poll: PollState = ELECTION) -> ActionFields:
        return make_action("nomination", by, proposal=poll.poll_id, candidate=make_member_id(name))

    accept, decline = (
        partial(make_action, "candidacy", proposal=ELECTION.poll_id, accept=is_yes) for is_yes in (True, False)
    )
    add("nominated", "another and oneself", "ok", nominate("cleo", "dora"), nominate("cleo", "cleo"), accept("dora"))
    add("nominated, then amended", "stays", "ok", nominate("cleo", "dora"), make_amendment("anna", ELECTION, seats=3))
    add("two nominations", "for one seat", "bad_action", nominate("cleo", "dora"), nominate("cleo", "anna"))
    add("nominated again", "already a candidate", "bad_action", nominate("cleo", "bert"))
    add("associate nominated", "has no vote", "not_member", nominate("cleo", "emil"))
    add("nominated by an associate", "has no vote", "not_entitled", nominate("emil", "cleo"))
    add("nominated in a motion", "not an election", "bad_action", nominate("anna", "dora", MOTION))
    add("nominated too late", "voting has opened", "poll_closed", nominate("cleo", "dora"), at_ms=ELECTION.opens_at_ms)
    add("accepted, then declined", "while voting", "ok", accept("bert"), decline("bert"), at_ms=ELECTION.opens_at_ms)
    add("declined, then accepted", "declining is final", "bad_action", decline("bert"), accept("bert"))
    add("accepted by another", "not nominated", "not_entitled", accept("cleo"))
    add("accepted too late", "voting has closed", "poll_closed", accept("bert"), at_ms=ELECTION.closes_at_ms)
    until_ms = AT_MS + DAY_MS
    bert = make_member_id("bert")
    in_office = BASE_STATE.with_changes(
        offices={"board": ((bert, until_ms),)}, elected=(bert,), elected_until_ms=until_ms
    )
    for office in ("board", "tellers"):
        resign = partial(make_action, "resignation", "bert", office=office)
        add(f"resigned from {office}", "the time is recorded", "ok", resign(until_ms=until_ms), fixture=in_office)
        add(f"resigned from {office} before", "another term", "bad_action", resign(until_ms=9), fixture=in_office)
    return vectors


def build_proxy_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    add = partial(add_case, vectors)
    given = make_proxy("bert", "anna")
    revoked = make_action("proxy", "bert", 2, until_ms=0)
    add("proxy", "applies to both polls", "ok", given)
    add("proxy to the payee", "applies only to the election", "ok", make_proxy("bert", "cleo"))
    add("short proxy", "ends before the election closes", "ok", make_proxy("bert", "anna", 1, MOTION.closes_at_ms))
    add("proxy after closing", "applies only to the election", "ok", given, at_ms=MOTION.closes_at_ms)
    add("proxy revoked", "applies to none", "ok", given, revoked)
    add("proxy replayed", "after its revocation", "bad_action", revoked, given)
    add("proxy passed on", "a chain", "bad_action", given, make_proxy("anna", "cleo"))
    add("proxy to a giver", "a chain", "bad_action", given, make_proxy("cleo", "bert"))
    add("third proxy", "the limit is 2", "bad_action", given, make_proxy("cleo", "anna"), make_proxy("dora", "anna"))
    add("proxy to a dormant member", "has no vote", "not_entitled", make_proxy("bert", "fred"))
    add("long proxy", "over 366 days", "out_of_range", make_proxy("bert", "anna", 1, AT_MS + 366 * DAY_MS + 1))
    anna = make_member_id("anna")
    bert = make_member_id("bert")
    poll = structs.replace(MOTION, proxies=((bert, anna),), extension_ms=0)
    entry = ProxyEntry(anna, NOW_MS, poll.closes_at_ms, 0, 1)
    closed = BASE_STATE.with_polls(poll).with_changes(proxies={bert: entry})
    for name, choices in (("counted", {"anna": "yes"}), ("overridden", {"anna": "yes", "bert": "no"})):
        ballots = [
            parse_statement(COOP.sign_statement("ballot", voter, {"proposal": poll.poll_id, "choice": choices[voter]}))
            for voter in sorted(choices, key=make_member_id)
        ]
        count = poll_lifecycle.build_count_action(poll, [(anna, bytes(32))], ballots)
        add(f"proxy {name}", "two voters", "ok", count, fixture=closed, at_ms=poll.closes_at_ms)
    rotated = closed.with_changes(replace(closed.state.members[bert], epoch=1))
    add("proxy of a replaced key", "void even after closing", "ok", fixture=rotated, at_ms=poll.closes_at_ms)
    another = {make_member_id("dora"): entry}
    for name, description, version, rows, expect in (
        ("only proxy deleted, version 1", "the poll keeps it", 1, {}, "ok"),
        ("only proxy deleted, version 2", "the poll loses it", 2, {}, "ok"),
        ("one proxy deleted, version 1", "the count must come first", 1, another, "bad_action"),
        ("one proxy deleted, version 2", "the poll loses it", 2, another, "ok"),
    ):
        recovered = closed.with_changes(proxies=rows).with_policy(rules_version=version)
        add(name, description, expect, fixture=recovered, at_ms=poll.closes_at_ms)
    return vectors


def build_procedure_vectors() -> list[Vector]:
    return [
        *build_opening_vectors(),
        *build_single_vote_vectors(),
        *build_amendment_vectors(),
        *build_election_vectors(),
        *build_proxy_vectors(),
    ]
