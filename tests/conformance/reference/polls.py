"""Reference for opening polls, validating ballots and applying counts (protocol/spec/voting.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference import secret_polls
from tests.conformance.reference.effects import check_effect, get_proposal, place_interim_hold
from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    integer,
    packed_array,
    require,
    sha256,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.encoding import one_of as word_of
from tests.conformance.reference.identity import KEY, MEMBER, parse_statement
from tests.conformance.reference.state import DAY, POLL_FIELDS, ReferenceState, state_from_input
from tests.conformance.reference.tally import check_question, is_valid_choice, tally_choices

NUMBER = integer(0, 2**53)
NUMBERS = array_of(0, 128, integer(-(2**53), 2**53))
COUNT_ACTION: dict[str, Validator] = {
    "kind": word_of("count"),
    "poll": KEY,
    "count_index": integer(0, 15),
    "lists": array_of(1, 13, tuple_of(MEMBER, KEY)),
    "ballots": KEY,
    "voted": binary(0, 16448),
    "result": tuple_of(
        NUMBER,
        NUMBER,
        boolean,
        array_of(0, 32, integer(-(2**53), 2**53)),
        array_of(0, 128, tuple_of(text_field(0, 32), NUMBERS, NUMBERS, NUMBERS)),
    ),
}


def open_poll(state: ReferenceState, data: bytes, seconds: list[bytes]) -> None:
    proposal = parse_statement(data, "proposal")
    state.verify(proposal)
    author = proposal["member"]
    is_appeal = proposal["effect"]["kind"] == "appeal"
    require(len(data) - 64 <= 12288, "too_large")
    require(proposal["id"] not in state.polls and proposal["id"] not in state.outcomes, "bad_action")
    is_own_key = state.get_number("rules_version") >= 2 and names_own_key(proposal)
    if not is_appeal:
        require(state.is_active(author) or (is_own_key and len(state.polls) < 128), "not_entitled")
        authors_polls = [item for item in state.polls.values() if parse_statement(item["proposal"])["member"] == author]
        require(len(state.polls) < 256 and len(authors_polls) < 16, "bad_action")
    decision = check_effect(state, proposal)
    is_interim = proposal["effect"].get("interim", False)
    if is_interim:
        place_interim_hold(state, proposal)
    rule = state.charter[decision]
    if state.get_number("rules_version") >= 2 and proposal["effect"]["kind"] == "set_by_median":
        numerator, denominator = rule[3]
        require(2 * numerator <= denominator, "wrong_method")
    voters, interested = select_voters(state, proposal["effect"])
    if is_own_key:
        voters = [voter for voter in voters if voter != author]
        interested = author
    responses = [[author, True]] if author in proposal["effect"].get("candidates", []) else []
    bounds = [0, 0]
    if proposal["method"] == "number":
        bounds = [-(2**53), 2**53]
        if proposal["effect"]["kind"] == "set_by_median":
            bounds = list(state.allowed_range(proposal["effect"]["name"]))
    tie_break_order = draw_lots(state, len(proposal["options"]))
    values = [
        *(data, decision, rule, state.slot, *get_period(proposal, rule, state.time_ms + rule[0])),
        *(
            state.get_number("poll_extension_ms"),
            b"".join(voters),
            tie_break_order,
            bounds,
            0,
            None,
            False,
            False,
            None,
            [],
        ),
        *([0, None, None, [], [], [], responses], interested, []),
        None,
    ]
    if state.get_number("rules_version") >= 2:
        values.append(state.get_number("rules_version"))
        effect = proposal["effect"]
        values.append(state.get_number(effect["name"]) if effect["kind"] == "set_by_median" else None)
    poll = dict(zip(POLL_FIELDS, values, strict=False))
    check_question(get_question(poll))
    if not ("rules" in poll and proposal["effect"]["kind"] == "rekey"):
        secret_polls.decide_secrecy(state, poll)
    for second in (parse_statement(item, "second") for item in seconds):
        require(second["proposal"] == proposal["id"], "bad_action")
        require(state.is_active(second["member"]) and second["member"] != author, "not_entitled")
        state.verify(second)
    is_urgent = is_interim and ("sku" in proposal["effect"] or "rules" not in poll)
    needed = (
        0
        if is_appeal or is_urgent or is_own_key or proposal["effect"]["kind"] == "grant_vote"
        else min(
            state.get_number("seconders"), len(state.active()) // 2 if "rules" in poll else len(state.active()) - 1
        )
    )
    require(len({parse_statement(item)["member"] for item in seconds}) >= needed, "bad_action")
    state.polls[proposal["id"]] = poll


def names_own_key(proposal: dict[str, Any]) -> bool:
    return bool(proposal["effect"]["kind"] == "rekey" and proposal["effect"].get("member") == proposal["member"])


def draw_lots(state: ReferenceState, options: int) -> list[int]:
    return sorted(range(options), key=lambda option: sha256(state.block_id + option.to_bytes(4, "big")))


def get_period(proposal: dict[str, Any], rule: list[Any], earliest: int) -> tuple[int, int]:
    if proposal["effect"]["kind"] in ("hold", "grant_vote"):
        return earliest, earliest + max(rule[1], min(proposal["window_ms"], DAY))
    opens = earliest
    if proposal["effect"]["kind"] != "appeal" and proposal.get("opens_ms", 0) > earliest:
        opens = min(proposal["opens_ms"], earliest + 90 * DAY)
    closes = proposal.get("closes_ms", opens + proposal["window_ms"])
    return opens, min(max(closes, opens + rule[1]), opens + 90 * DAY)


def select_voters(state: ReferenceState, effect: dict[str, Any]) -> tuple[list[bytes], bytes | None]:
    """Return a new poll's voters and its interested member."""
    voters = state.active()
    is_spending = effect["kind"] == "spend"
    member = effect.get("payee" if is_spending else "member")
    if effect["kind"] not in ("spend", "suspend", "hold", "expel", "recall") or member not in voters:
        return voters, None
    if len(voters) >= 3 and state.get_choice("recuse_payee" if is_spending else "recuse_subject") == "yes":
        voters.remove(member)
    return voters, member


def get_question(poll: dict[str, Any]) -> dict[str, Any]:
    proposal = get_proposal(poll)
    accepted = [
        option
        for option, candidate in enumerate(proposal["effect"].get("candidates", []))
        if [candidate, True] in poll["revisions"][6]
    ]
    needs_two = proposal["effect"]["kind"] in ("spend", "suspend", "hold", "expel", "recall")
    needs_two |= "rules" in poll and proposal["effect"]["kind"] not in ("resolve", "rekey") and poll["rule"][2][0] > 0
    if "rules" in poll and proposal["effect"]["kind"] == "rekey" and poll["interested"] is None:
        needs_two = len(set(get_voters(poll)) - {proposal["effect"]["member"]}) > 1
    return {
        "method": proposal["method"],
        "options": len(proposal["options"]),
        "seats": proposal["seats"],
        "tie_break_order": poll["tie_break_order"],
        "threshold": poll["rule"][3],
        "low": poll["bounds"][0],
        "high": poll["bounds"][1],
        "baseline": poll.get("baseline"),
        "min_yes": 2 if needs_two and len(get_voters(poll)) > 1 else 1,
        "accepted": accepted if proposal["effect"]["kind"] == "elect" else None,
    }


def get_voters(poll: dict[str, Any]) -> list[bytes]:
    return [poll["voters"][offset : offset + 20] for offset in range(0, len(poll["voters"]), 20)]


def get_quorum(poll: dict[str, Any]) -> int:
    numerator, denominator = poll["rule"][2]
    quotient, remainder = divmod(len(get_voters(poll)) * numerator, denominator)
    return int(max(1, quotient + (remainder > 0)))


def check_ballot(state: ReferenceState, ballot: dict[str, Any]) -> dict[str, Any]:
    """Validate a ballot and return its poll."""
    poll = state.polls.get(ballot["proposal"])
    require(ballot["proposal"] not in state.outcomes and (poll is None or poll["enact"] is None), "poll_closed")
    require(poll is not None, "unknown_proposal")
    assert poll is not None
    require(ballot["member"] in get_voters(poll), "not_entitled")
    require(ballot.get("version", 0) <= poll["revisions"][0], "unknown_proposal")
    require(ballot.get("version", 0) == poll["revisions"][0], "wrong_choice")
    require("final" not in ballot or "rules" in poll, "wrong_choice")
    require(is_valid_choice(get_question(poll), ballot["choice"]), "wrong_choice")
    require(ballot["epoch"] >= state.members[ballot["member"]]["epoch"], "epoch_not_fenced")
    return poll


def is_early_count(poll: dict[str, Any]) -> bool:
    """Return whether the next count is the preliminary one before closing."""
    open_for = poll["closes"] - poll["opens"]
    return poll["count_index"] == 0 and 0 < poll["late"] < open_for and not parse_statement(poll["proposal"])["hidden"]


def count_poll(state: ReferenceState, action: dict[str, Any]) -> None:
    fields = dict(COUNT_ACTION)
    if "sum" in action:
        del fields["result"]
        fields["sum"] = packed_array(64, 33)
    if state.get_number("rules_version") >= 2:
        fields["lists"] = array_of(0, 13, tuple_of(MEMBER, KEY))
    check_fields(action, fields)
    poll = state.polls.get(action["poll"])
    require(poll is not None and poll["enact"] is None and poll["count_index"] == action["count_index"], "bad_action")
    assert poll is not None
    now = state.time_ms
    early = is_early_count(poll)
    secret = secret_polls.get_secret(poll)
    require(secret.get("step", "vote") == "vote", "bad_action")
    require(not action["lists"] or now >= poll["closes"] - (poll["late"] if early else 0), "bad_action")
    voters = get_voters(poll)
    bits = "".join(f"{byte:08b}" for byte in action["voted"])
    require(len(action["voted"]) == (len(voters) + 7) // 8 and "1" not in bits[len(voters) :], "wrong_shape")
    voted = list_voted(poll, action["voted"])
    own_count = len(voted)
    voted += [giver for giver, holder in poll["proxies"] if holder in voted and giver not in voted]
    require(("sum" in action) == bool(secret), "wrong_count")
    if not action["lists"]:
        close_early(state, poll, own_count)
    if not secret:
        require(not action["result"][2] or own_count >= count_own_yes_needed(poll), "wrong_count")
        check_result(poll, action["result"], len(voted))
        conclude_count(state, action["poll"], voted, action["result"][2], action["result"][3], action["result"][1])
    elif len(voted) < get_quorum(poll):
        require(not action["sum"], "wrong_count")
        conclude_count(state, action["poll"], voted, False, [])
    else:
        require(len(action["sum"]) == 64 * (1 + len(secret_polls.list_answers(poll))), "wrong_count")
        copied = {name: action[name] for name in ("ballots", "voted", "sum")}
        secret_polls.update_secret(poll, step="decrypt", deadline=now + state.get_number("decryption_ms"), **copied)


def close_early(state: ReferenceState, poll: dict[str, Any], own_count: int) -> None:
    """Apply voting.md section 12.1, as far as that is possible without the ballots."""
    effect = get_proposal(poll)["effect"]
    voters = get_voters(poll)
    answered = [candidate for candidate, _ in poll["revisions"][6]]
    require("rules" in poll, "bad_action")
    require(effect["kind"] not in ("suspend", "hold", "expel", "recall", "rekey", "appeal", "grant_vote"), "bad_action")
    require(len(voters) > 1 or voters == list(filter(state.is_member, state.members)), "bad_action")
    require(all(candidate in answered for candidate in effect.get("candidates", [])), "bad_action")
    require(own_count == len(voters), "wrong_count")
    poll.update(opens=min(poll["opens"], state.time_ms), closes=state.time_ms, late=0, lead=None)


def count_own_yes_needed(poll: dict[str, Any]) -> int:
    return 2 if "rules" in poll and get_question(poll)["min_yes"] == 2 else 0


def list_voted(poll: dict[str, Any], bitmap: bytes) -> list[bytes]:
    bits = "".join(f"{byte:08b}" for byte in bitmap)
    return [voter for voter, bit in zip(get_voters(poll), bits, strict=False) if bit == "1"]


def end_trustee_step(state: ReferenceState, action: dict[str, Any]) -> None:
    choices = secret_polls.end_step(state, action)
    if choices is not None:
        poll = state.polls[action["poll"]]
        result = tally_choices(get_question(poll), choices)
        voted = list_voted(poll, secret_polls.get_secret(poll)["voted"])
        conclude_count(state, action["poll"], voted, result["passed"], result["chosen"])


def conclude_count(
    state: ReferenceState, poll_id: bytes, voted: list[bytes], has_result: bool, chosen: list[int], abstentions: int = 0
) -> None:
    poll = state.polls[poll_id]
    now = state.time_ms
    number = len(voted)
    voters = get_voters(poll)
    early = is_early_count(poll)
    reached = number >= get_quorum(poll)
    passed = reached and has_result
    before = poll["lead"]
    poll["lead"] = [reached, passed, chosen, number]
    poll["count_index"] += 1
    if early:
        return
    has_changed = before is not None and [reached, passed, chosen] != before[:3]
    if has_changed and reached and not poll["extended"] and not poll["reopened"]:
        poll.update(extended=True, closes=now + poll["late"])
        return
    if "rules" in poll and names_own_key(get_proposal(poll)):
        is_silent = number == abstentions
        is_lone = has_result and number - abstentions == 1 and len(voters) > 1
        if voters and not poll["reopened"] and (is_silent or not reached or is_lone):
            poll.update(reopened=True, closes=now + 3 * poll["rule"][1])
        elif is_silent or has_result:
            poll["enact"] = now + poll["rule"][4]
        else:
            state.close_poll(poll_id, "rejected")
        return
    if not reached and not poll["reopened"]:
        poll.update(reopened=True, closes=now + poll["closes"] - poll["opens"])
        return
    record_absences(state, voters, voted, 3 if "rules" in poll else 0)
    state.absence_salt = poll["proposal"][:16]
    if not passed:
        state.close_poll(poll_id, "rejected" if reached else "no_quorum")
        return
    poll.update(enact=now + poll["rule"][4], chosen=chosen)
    effect = get_proposal(poll)["effect"]
    if (
        effect["kind"] == "expel"
        and state.is_member(effect["member"])
        and state.possible_tellers() != [effect["member"]]
    ):
        member_row = state.members[effect["member"]]
        member_row["suspended_ms"] = max(member_row["suspended_ms"], poll["enact"])


def check_result(poll: dict[str, Any], result: list[Any], voted: int) -> None:
    """Validate a result as far as possible without the ballots."""
    voters, abstain, passed, chosen, _ = result
    question = get_question(poll)
    require(voters == voted, "wrong_count")
    require(len(set(chosen)) == len(chosen) <= question["seats"], "wrong_count")
    require(question["accepted"] is None or set(chosen) <= set(question["accepted"]), "wrong_count")
    if question["method"] == "yes_no":
        require(not chosen, "wrong_count")
    else:
        low = question["low"]
        high = question["high"]
        if question["method"] != "number":
            low = 0
            high = question["options"] - 1
        require(all(low <= item <= high for item in chosen) and passed == bool(chosen), "wrong_count")
    require(abstain < voters or (abstain == voters and not passed), "wrong_count")


def record_absences(state: ReferenceState, voters: list[bytes], voted: list[bytes], must_remain: int) -> None:
    now = state.time_ms
    limit = state.get_number("dormant_ms")
    dormant = []
    for voter in voters:
        member_row = state.members[voter]
        if voter in voted:
            member_row["absent_ms"] = 0
            continue
        member_row["absent_ms"] = member_row["absent_ms"] or now
        if limit and now - member_row["absent_ms"] >= limit and state.is_active(voter):
            dormant.append(voter)
    if not set(state.teller_candidates()) <= set(dormant) and len(state.active()) - len(dormant) >= must_remain:
        for voter in dormant:
            state.members[voter].update(status="dormant", since_slot=state.slot, ready_ms=None)


# Vector operations


def op_ballot(inputs: VectorInput) -> VectorOutput:
    check_ballot(state_from_input(inputs), parse_statement(unhex(inputs["ballot"]), "ballot"))
    return {}


def op_tally(inputs: VectorInput) -> VectorOutput:
    """Tally a poll. Signatures are assumed to be verified."""
    state = state_from_input(inputs)
    poll = state.polls[unhex(inputs["poll"])]
    latest: dict[bytes, dict[bytes, dict[str, Any]]] = {}
    for ballot in (parse_statement(unhex(item), "ballot") for item in inputs["ballots"]):
        try:
            require(check_ballot(state, ballot) is poll, "unknown_proposal")
        except RejectionError:
            continue
        candidates = latest.setdefault(ballot["member"], {})
        highest = max((item["order"] for item in candidates.values()), default=(-1, -1))
        if ballot["order"] > highest:
            candidates.clear()
        if ballot["order"] >= highest:
            candidates[ballot["id"]] = ballot
    single = [next(iter(candidates.values())) for candidates in latest.values() if len(candidates) == 1]
    own = {item["member"]: item["choice"] for item in single}
    by_proxy = [own[holder] for giver, holder in poll["proxies"] if holder in own and giver not in own]
    result = tally_choices(get_question(poll), [*own.values(), *by_proxy])
    needed = count_own_yes_needed(poll)
    effect = get_proposal(poll)["effect"]
    if "rules" in poll and effect["kind"] == "rekey" and poll["interested"] is None:
        own.pop(effect["member"], None)
        needed = min(2, len(set(get_voters(poll)) - {effect["member"]}))
    if sum(choice not in ("no", "abstain") for choice in own.values()) < needed:
        result.update(passed=False, chosen=[])
    if needed == 2 and result["chosen"] and effect["kind"] == "elect":
        votes_for = tally_choices(get_question(poll), list(own.values()))["rounds"][-1][3]
        elected = [option for option in result["chosen"] if votes_for[option] >= 2]
        result.update(passed=bool(elected), chosen=elected)
    if needed == 2 and result["chosen"] and effect["kind"] == "set_by_median":
        numbers = sorted(choice for choice in own.values() if choice != "abstain")
        (median,) = result["chosen"]
        if median < poll["baseline"] <= numbers[1] or numbers[-2] <= poll["baseline"] < median:
            result.update(passed=False, chosen=[])
    reached = result["voters"] >= get_quorum(poll)
    return {
        "count": result,
        "eligible": len(get_voters(poll)),
        "quorum": get_quorum(poll),
        "equivocators": len(latest) - len(single),
        "has_quorum": reached,
        "passed": reached and result["passed"],
    }
