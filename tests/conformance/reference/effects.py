"""Reference for the effects of passed proposals (protocol/spec/voting.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    array_of,
    binary,
    boolean,
    check_fields,
    integer,
    one_of,
    require,
    text_field,
)
from tests.conformance.reference.identity import KEY, MEMBER, parse_identity_statement, parse_statement
from tests.conformance.reference.state import (
    CHOICE_PARAMETERS,
    DAY,
    DEFAULT_RULES,
    NUMERIC_PARAMETERS,
    RULE,
    ReferenceState,
    check_policy_value,
)

SIGNED = binary(65, 16448)
MOTION = ("yes_no",)
OFFICE = {"office": text_field(1, 120)}
# effect kind -> (fields, decision class, allowed methods; empty means any)
EFFECTS: dict[str, tuple[dict[str, Validator], str, tuple[str, ...]]] = {
    "resolve": ({}, "ordinary", ()),
    "set_parameter": ({"name": text_field(1, 64), "value": check_policy_value}, "", MOTION),
    "set_by_median": ({"name": text_field(1, 64)}, "", ("number",)),
    "set_rule": ({"decision": one_of(*DEFAULT_RULES), "rule": RULE}, "charter", MOTION),
    "elect": (
        {**OFFICE, "candidates": array_of(1, 32, MEMBER), "term_ms": integer(1000, 3660 * DAY)},
        "election",
        ("ranked", "approval", "score", "star"),
    ),
    "recall": ({**OFFICE, "member": MEMBER}, "recall", MOTION),
    "spend": (
        {"amount_minor": integer(1, 10**15), "currency": text_field(3, 3), "to": text_field(1, 120)},
        "spending",
        MOTION,
    ),
    "admit": ({"application": SIGNED}, "admission", MOTION),
    "suspend": ({"member": MEMBER, "for_ms": integer(1, 180 * DAY)}, "suspension", MOTION),
    "hold": ({"member": MEMBER, "for_ms": integer(1, 366 * DAY), "interim": boolean}, "suspension", MOTION),
    "expel": ({"member": MEMBER}, "expulsion", MOTION),
    "appeal": ({"poll": KEY}, "appeal", MOTION),
    "grant_vote": ({"member": MEMBER}, "admission", MOTION),
    "reinstate": ({"member": MEMBER}, "admission", MOTION),
    "rekey": ({"member": MEMBER, "statement": SIGNED}, "admission", MOTION),
}
OPTIONAL_FIELDS: dict[str, dict[str, Validator]] = {
    "elect": {"replace": boolean},
    "spend": {"payee": MEMBER},
    "hold": {"sku": text_field(1, 64), "fingerprints": array_of(1, 2, binary(8))},
}


def get_proposal(poll: dict[str, Any]) -> dict[str, Any]:
    """Return a poll's proposal with its current wording and candidates."""
    proposal = parse_statement(poll["proposal"], "proposal")
    (_, amendment, _, _, _, nominations, _) = poll["revisions"]
    if amendment is not None:
        proposal |= {name: parse_statement(amendment)[name] for name in ("title", "text", "options", "seats", "effect")}
    for nominee, _ in nominations:
        proposal["effect"]["candidates"].append(nominee)
        proposal["options"].append(nominee.hex())
    return proposal


def pending_expulsions(state: ReferenceState) -> set[bytes]:
    """Return the members whose expulsion has passed but is not yet in effect."""
    passed = [get_proposal(poll)["effect"] for poll in state.polls.values() if poll["enact"] is not None]
    return {effect["member"] for effect in passed if effect["kind"] == "expel"}


def has_appeal(state: ReferenceState, poll_id: bytes) -> bool:
    effects = [get_proposal(poll)["effect"] for poll in state.polls.values()]
    return any(effect["kind"] == "appeal" and effect["poll"] == poll_id for effect in effects)


def check_activation(state: ReferenceState, version: Any) -> None:
    require(type(version) is int and state.get_number("rules_version") < version <= 65535, "out_of_range")
    candidates = state.teller_candidates()
    ready = [member for member in candidates if state.members[member]["ready_ms"] is not None]
    require(3 * sum(state.supports(member, version) for member in ready) >= 2 * len(candidates), "bad_action")


def check_effect(state: ReferenceState, proposal: dict[str, Any]) -> str:
    """Reject an effect that cannot be applied in this state. Return its decision class."""
    effect = proposal["effect"]
    kind = effect["kind"]
    require(kind in EFFECTS, "unknown_effect")
    fields, decision, methods = EFFECTS[kind]
    check_fields(effect, {"kind": text_field(1, 32), **fields}, OPTIONAL_FIELDS.get(kind))
    require(not methods or proposal["method"] in methods, "wrong_method")
    member = effect.get("member", b"")
    match kind:
        case "set_parameter" | "set_by_median" if effect["name"] == "rules_version":
            check_activation(state, effect.get("value"))
            decision = "number"
        case "set_parameter" | "set_by_median":
            name = effect["name"]
            if kind == "set_by_median":
                state.allowed_range(name)
            elif name in NUMERIC_PARAMETERS:
                low, high = state.allowed_range(name)
                require(type(effect["value"]) is int and low <= effect["value"] <= high, "out_of_range")
            elif name in CHOICE_PARAMETERS:
                require(effect["value"] in CHOICE_PARAMETERS[name], "out_of_range")
            elif name in ("branding", "share_price"):
                require(type(effect["value"]) is str, "out_of_range")
            require(name in state.policy or len(state.policy) < 256, "out_of_range")
            decision = NUMERIC_PARAMETERS[name][4] if name in NUMERIC_PARAMETERS else "charter"
            decision = "ordinary" if name == "branding" or name.startswith("category_") else decision
        case "elect":
            require("replace" not in effect or state.get_number("rules_version") >= 2, "wrong_shape")
            candidates = effect["candidates"]
            require(len(candidates) == len(proposal["options"]) == len(set(candidates)), "out_of_range")
            require(any(map(state.is_active, candidates)), "not_member")
        case "recall":
            holders = state.elected if effect["office"] == "tellers" else state.offices.get(effect["office"], {})
            require(member in holders, "bad_action")
        case "admit":
            state.check_application(effect["application"])
        case "suspend" | "expel":
            require(state.is_member(member), "not_member")
            require(state.possible_tellers() != [member], "bad_action")
        case "hold":
            require(state.is_member(member), "not_member")
        case "appeal":
            require(effect["poll"] in state.polls, "bad_action")
            poll = state.polls[effect["poll"]]
            appealed_effect = get_proposal(poll)["effect"]
            require(appealed_effect["kind"] == "expel" and poll["enact"] is not None, "bad_action")
            require(appealed_effect["member"] == proposal["member"], "not_entitled")
            others = {poll_id: other_poll for poll_id, other_poll in state.polls.items() if poll_id != proposal["id"]}
            other_state = state.copy()
            other_state.polls = others
            require(not has_appeal(other_state, effect["poll"]), "bad_action")
        case "grant_vote":
            is_open = any(subject == member and key != proposal["id"] for key, subject in state.objections().items())
            require(member in state.probations and not is_open, "bad_action")
            require(state.probations[member][0] not in (None, proposal["member"]), "not_entitled")
        case "reinstate":
            require(member in state.members and member not in pending_expulsions(state), "bad_action")
            member_row = state.members[member]
            require(
                member_row["suspended_ms"] > 0
                or len(state.holds_in_force(member)) > 0
                or member_row["status"] in ("associate", "left", "expelled"),
                "bad_action",
            )
        case "rekey":
            require(state.is_member(member), "not_member")
            new_identity = parse_identity_statement(effect["statement"])
            member_row = state.members[member]
            require(
                new_identity["prev"] == member_row["identity"] and new_identity["epoch"] > member_row["epoch"],
                "not_successor",
            )
    return decision


def make_hold_row(effect: dict[str, Any], until: int, *, is_confirmed: bool) -> list[Any]:
    return [effect["member"], effect.get("sku", ""), effect.get("fingerprints", []), until, is_confirmed]


def place_interim_hold(state: ReferenceState, proposal: dict[str, Any]) -> None:
    effect = proposal["effect"]
    period = state.get_number("hold_ms")
    require(period > 0 and proposal["member"] in state.offices.get("steward", {}), "not_entitled")
    for row in state.holds_in_force(effect["member"]):
        require(row[1] != "" and row[1] != effect.get("sku"), "bad_action")
    until = state.time_ms + period
    for member, _, _, other_until, is_confirmed in state.holds.values():
        if member == effect["member"] and not is_confirmed:
            require(state.time_ms < other_until, "bad_action")
            until = min(until, other_until)
    state.holds[proposal["id"]] = make_hold_row(effect, until, is_confirmed=False)


def enact_poll(state: ReferenceState, poll_id: bytes) -> None:
    """Apply a passed poll that is due, or end it as `void` if its effect is no longer possible."""
    poll = state.polls[poll_id]
    proposal = get_proposal(poll)
    try:
        check_effect(state, proposal)
        if poll.get("baseline") is not None:
            require(state.get_number(proposal["effect"]["name"]) == poll["baseline"], "bad_action")
        apply_effect(state, proposal, poll["chosen"])
    except RejectionError:
        state.close_poll(poll_id, "void")
        return
    state.close_poll(poll_id, "passed")
    if proposal["effect"].get("name") == "fee_bp" and state.get_number("rules_version") >= 2:
        state.policy["fee_bp"][2] = state.outcomes[poll_id][3] = poll["enact"]


def apply_effect(state: ReferenceState, proposal: dict[str, Any], chosen: list[int]) -> None:
    effect = proposal["effect"]
    now = state.time_ms
    member_row = state.members.get(effect.get("member", b""), {})
    match effect["kind"]:
        case "set_parameter":
            state.policy[effect["name"]] = [effect["value"], state.slot, now]
        case "set_by_median":
            low, high = state.allowed_range(effect["name"])
            state.policy[effect["name"]] = [min(max(chosen[0], low), high), state.slot, now]
        case "set_rule":
            state.charter[effect["decision"]] = effect["rule"]
        case "elect":
            elected = [effect["candidates"][candidate] for candidate in chosen]
            if effect["office"] == "tellers":
                state.elected = elected
                state.elected_until = now + effect["term_ms"]
                for member in elected:
                    state.set_standby(member, is_standby=False)
            else:
                if effect.get("replace"):
                    require(any(map(state.is_active, elected)), "not_member")
                    state.offices[effect["office"]] = {}
                holders = state.offices.setdefault(effect["office"], {})
                holders.update(
                    {candidate: now + effect["term_ms"] for candidate in elected if state.is_active(candidate)}
                )
        case "recall" if effect["office"] == "tellers":
            state.elected = [candidate for candidate in state.elected if candidate != effect["member"]]
        case "recall":
            del state.offices[effect["office"]][effect["member"]]
        case "admit":
            state.admit(state.check_application(effect["application"]), proposal["member"])
        case "suspend":
            member_row["suspended_ms"] = max(member_row["suspended_ms"], now + effect["for_ms"])
        case "hold":
            state.holds[proposal["id"]] = make_hold_row(effect, now + effect["for_ms"], is_confirmed=True)
        case "expel":
            member_row.update(status="expelled", suspended_ms=0, since_slot=state.slot, ready_ms=None)
        case "appeal":
            member = proposal["member"]
            require(state.is_member(member), "not_member")
            state.close_poll(effect["poll"], "void")
            if member not in pending_expulsions(state):
                state.members[member]["suspended_ms"] = 0
        case "grant_vote":
            del state.probations[effect["member"]]
        case "reinstate" if member_row["suspended_ms"]:
            member_row["suspended_ms"] = 0
        case "reinstate" if state.holds_in_force(effect["member"]):
            for row in state.holds_in_force(effect["member"]):
                row[3] = now
        case "reinstate":
            member_row.update(
                status="newcomer", sponsor=proposal["member"], since_slot=state.slot, since_ms=now, absent_ms=0
            )
        case "rekey":
            state.record_identity(effect["member"], [effect["statement"]])
