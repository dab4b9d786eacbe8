"""Reference for withdrawals, amendments, nominations, resignations and proxies (protocol/spec/voting.md)."""

from __future__ import annotations

from copy import deepcopy
from typing import Any

from tests.conformance.reference.effects import check_effect, get_proposal
from tests.conformance.reference.encoding import require
from tests.conformance.reference.identity import parse_statement
from tests.conformance.reference.polls import draw_lots, get_period, get_question, get_voters, names_own_key
from tests.conformance.reference.state import DAY, ReferenceState, StateRow
from tests.conformance.reference.tally import check_question

MEMBER_KINDS = ("resignation", "proxy", "support", "version", "seat")
KINDS = ("withdrawal", "amendment", "endorsement", "nomination", "candidacy", *MEMBER_KINDS)
VERSION, AMENDMENT, BASE, ADOPTED, ENDORSEMENTS, NOMINATIONS, RESPONSES = range(7)
Statement = dict[str, Any]


def apply_procedure(state: ReferenceState, kind: str, data: bytes) -> None:
    statement = parse_statement(data, kind)
    state.verify(statement)
    if kind in MEMBER_KINDS:
        handlers = {"resignation": resign, "proxy": give_proxy, "support": support, "version": announce, "seat": seat}
        handlers[kind](state, statement)
        return
    poll = state.polls.get(statement["proposal"])
    require(statement["proposal"] not in state.outcomes and (poll is None or poll["enact"] is None), "poll_closed")
    require(poll is not None, "unknown_proposal")
    assert poll is not None
    require(poll["slot"] < state.slot and statement["proposal"] not in state.objections(), "bad_action")
    if kind == "withdrawal" and "rules" in poll and state.time_ms < poll["closes"]:
        effect = parse_statement(poll["proposal"])["effect"]
        if effect["kind"] == "spend" and effect.get("payee") == statement["member"]:
            state.close_poll(statement["proposal"], "withdrawn")
            return
    has_no_deadline = kind == "withdrawal" and "rules" in poll and names_own_key(parse_statement(poll["proposal"]))
    require(has_no_deadline or state.time_ms < poll["closes" if kind == "candidacy" else "opens"], "poll_closed")
    if kind == "withdrawal":
        require(statement["member"] == get_controller(poll), "not_entitled")
        state.close_poll(statement["proposal"], "withdrawn")
    else:
        {"amendment": amend, "endorsement": endorse, "nomination": nominate, "candidacy": respond}[kind](
            state, poll, statement
        )


def get_controller(poll: StateRow) -> bytes | None:
    return get_proposal(poll)["member"] if poll["revisions"][BASE] is None else None


def check_amendable(poll: StateRow, statement: Statement) -> None:
    require(get_proposal(poll)["effect"]["kind"] not in ("appeal", "hold"), "bad_action")
    require(statement["member"] in [*get_voters(poll), get_controller(poll)], "not_entitled")
    require(statement["base"] == (poll["revisions"][BASE] or statement["proposal"]), "bad_action")


def endorse(state: ReferenceState, poll: StateRow, statement: Statement) -> None:
    check_amendable(poll, statement)
    pairs = poll["revisions"][ENDORSEMENTS]
    own = [amendment for amendment, member in pairs if member == statement["member"]]
    require(statement["amendment"] not in own and len(own) < 16, "bad_action")
    poll["revisions"][ENDORSEMENTS] = sorted([*pairs, [statement["amendment"], statement["member"]]])


def amend(state: ReferenceState, poll: StateRow, statement: Statement) -> None:
    check_amendable(poll, statement)
    revisions = poll["revisions"]
    require(len(statement["data"]) - 64 <= 12288, "too_large")
    require(statement["id"] not in revisions[ADOPTED], "bad_action")
    if (
        revisions[AMENDMENT] is not None
        and (current := parse_statement(revisions[AMENDMENT]))["member"] == statement["member"]
    ):
        require((current["epoch"], current["revision"]) <= (statement["epoch"], statement["revision"]), "bad_action")
    effects = [deepcopy(source["effect"]) for source in (parse_statement(poll["proposal"]), statement)]
    for effect in effects:
        for name in ("value", "rule", "term_ms", "amount_minor", "for_ms"):
            effect.pop(name, None)
    require(effects[0] == effects[1], "bad_action")
    revisions[AMENDMENT] = statement["data"]
    start_version(state, poll)
    check_effect(state, get_proposal(poll))
    check_question(get_question(poll))
    notice = max(poll["rule"][0], min(poll["rule"][1], DAY))
    earliest = max(poll["opens"], state.time_ms + notice)
    poll["opens"], poll["closes"] = get_period(get_proposal(poll), poll["rule"], earliest)
    supporters = {member for amendment, member in revisions[ENDORSEMENTS] if amendment == statement["id"]}
    supporters.add(statement["member"])
    voters = get_voters(poll)
    if 2 * sum(voter in supporters for voter in voters) > len(voters):
        revisions[BASE], revisions[ADOPTED], revisions[ENDORSEMENTS] = statement["id"], [], []
    else:
        require(get_controller(poll) in supporters and len(revisions[ADOPTED]) < 16, "bad_action")
        revisions[ADOPTED].append(statement["id"])


def start_version(state: ReferenceState, poll: StateRow) -> None:
    poll["revisions"][VERSION] += 1
    poll["tie_break_order"] = draw_lots(state, len(get_proposal(poll)["options"]))


def nominate(state: ReferenceState, poll: StateRow, statement: Statement) -> None:
    proposal = get_proposal(poll)
    revisions = poll["revisions"]
    author = statement["member"]
    candidate = statement["candidate"]
    require(proposal["effect"]["kind"] == "elect", "bad_action")
    require(author in get_voters(poll), "not_entitled")
    require(state.is_active(candidate), "not_member")
    require(candidate not in proposal["effect"]["candidates"] and len(proposal["options"]) < 32, "bad_action")
    if candidate == author:
        revisions[RESPONSES] = sorted([*revisions[RESPONSES], [author, True]])
    else:
        earlier = [
            nominee for nominee, nominator in revisions[NOMINATIONS] if nominator == author and nominee != author
        ]
        require(len(earlier) < proposal["seats"], "bad_action")
    revisions[NOMINATIONS] = sorted([*revisions[NOMINATIONS], [candidate, author]])
    start_version(state, poll)


def respond(state: ReferenceState, poll: StateRow, statement: Statement) -> None:
    member = statement["member"]
    answers = dict(poll["revisions"][RESPONSES])
    require(member in get_proposal(poll)["effect"].get("candidates", []), "not_entitled")
    require(member not in answers or (answers[member] and not statement["accept"]), "bad_action")
    answers[member] = statement["accept"]
    poll["revisions"][RESPONSES] = sorted(map(list, answers.items()))


def resign(state: ReferenceState, statement: Statement) -> None:
    member = statement["member"]
    office = statement["office"]
    if office == "tellers":
        require(member in state.elected and state.elected_until == statement["until_ms"], "bad_action")
        state.elected.remove(member)
    else:
        require(state.offices.get(office, {}).pop(member, None) == statement["until_ms"], "bad_action")
    state.resigned.setdefault(member + office.encode(), []).append(state.time_ms)


def list_valid_proxies(state: ReferenceState) -> list[tuple[bytes, bytes]]:
    """Return (giver, holder) pairs, oldest first."""
    valid = []
    for giver, (holder, since, until, epoch, _) in state.proxies.items():
        if holder is None or until <= state.time_ms or epoch < state.members[giver]["epoch"]:
            continue
        if all(state.is_member(member) and state.members[member]["since_ms"] <= since for member in (giver, holder)):
            valid.append((since, giver, holder))
    return [(giver, holder) for _, giver, holder in sorted(valid)]


def give_proxy(state: ReferenceState, statement: Statement) -> None:
    giver = statement["member"]
    holder = statement.get("holder")
    require(state.is_member(giver), "not_member")
    require(giver not in state.proxies or statement["order"] > tuple(state.proxies[giver][3:]), "bad_action")
    if holder is not None:
        require(holder != giver and state.is_active(giver) and state.is_active(holder), "not_entitled")
        others = [pair for pair in list_valid_proxies(state) if pair[0] != giver]
        require(all(pair[0] != holder and pair[1] != giver for pair in others), "bad_action")
        require(sum(pair[1] == holder for pair in others) < state.get_number("max_proxies"), "bad_action")
        require(0 < statement["until_ms"] - state.time_ms <= 366 * DAY, "out_of_range")
    state.proxies[giver] = [holder, state.time_ms, statement["until_ms"], *statement["order"]]
    state.proxy_salt = statement["data"][:16]


def update_proxies(state: ReferenceState) -> None:
    is_version_1 = state.get_number("rules_version") < 2
    if is_version_1 and not state.proxies:
        return
    for poll in state.polls.values():
        if poll["enact"] is not None:
            continue
        if state.time_ms >= poll["closes"]:
            recorded = [pair for pair in poll["proxies"] if pair[0] in state.proxies]
            require(recorded == poll["proxies"] or not is_version_1, "bad_action")
            poll["proxies"] = [
                pair for pair in recorded if state.proxies[pair[0]][3] >= state.members[pair[0]]["epoch"]
            ]
            continue
        impartial = [voter for voter in get_voters(poll) if voter != poll["interested"]]
        pairs: list[list[bytes]] = []
        is_rekey = "rules" in poll and get_proposal(poll)["effect"]["kind"] == "rekey"
        for giver, holder in [] if poll["secret"] or is_rekey else list_valid_proxies(state):
            has_room = sum(pair[1] == holder for pair in pairs) < state.get_number("max_proxies")
            if has_room and giver in impartial and holder in impartial and state.proxies[giver][2] >= poll["closes"]:
                pairs.append([giver, holder])
        poll["proxies"] = sorted(pairs)


def announce(state: ReferenceState, statement: Statement) -> None:
    require(state.is_member(statement["member"]), "not_member")
    rules, *order = state.versions.get(statement["member"], [1])
    require([statement["epoch"], statement["revision"]] > order, "bad_action")
    require(rules != statement["rules"] >= state.get_number("rules_version"), "bad_action")
    state.versions[statement["member"]] = [statement["rules"], statement["epoch"], statement["revision"]]


def support(state: ReferenceState, statement: dict[str, Any]) -> None:
    require(state.is_active(statement["member"]), "not_entitled")
    require(statement["newcomer"] in state.probations, "bad_action")
    first, supported_ms = state.probations[statement["newcomer"]]
    require(supported_ms == 0 and first != statement["member"], "bad_action")
    state.probations[statement["newcomer"]] = [first, state.time_ms] if first else [statement["member"], 0]


def seat(state: ReferenceState, statement: dict[str, Any]) -> None:
    member = statement["member"]
    require(state.get_number("rules_version") >= 2, "bad_action")
    require(state.is_member(member), "not_member")
    _, is_standby, *order = state.seats.get(member, [False, False, 0, 0])
    require([statement["epoch"], statement["revision"]] > order, "bad_action")
    is_standby = is_standby or statement["standby"]
    state.seats[member] = [statement["declined"], is_standby, statement["epoch"], statement["revision"]]
    if statement["standby"] and state.members[member]["ready_ms"] is not None:
        state.members[member]["ready_ms"] = state.time_ms
