"""Reference for the state of secret polls (protocol/spec/secret-ballots.md). Belenios checks the cryptography."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.effects import get_proposal
from tests.conformance.reference.encoding import Validator, array_of, check_fields, integer, one_of, require, tuple_of
from tests.conformance.reference.identity import KEY, MEMBER
from tests.conformance.reference.state import DAY, ReferenceState

Poll = dict[str, Any]
SECRET_FIELDS = (
    *("values", "deadline", "attempt", "excluded", "step", "trustees", "messages", "key", "verification_keys"),
    *("period", "ballots", "voted", "sum"),
)
TRUSTEES_ACTION: dict[str, Validator] = {
    "kind": one_of("trustees"),
    "poll": KEY,
    "attempt": integer(0, 2**32),
    "step": one_of("keys", "commit", "deal", "confirm", "decrypt"),
    "messages": array_of(0, 13, tuple_of(MEMBER, KEY)),
}
RESULTS: dict[str, Validator] = {
    "faulty": MEMBER,
    "keys": array_of(1, 14, KEY),
    "totals": array_of(1, 33, integer(0, 2**53)),
}
MIN_TRUSTEES = {1: 3, 2: 3, 3: 3, 4: 3, 5: 4, 6: 4, 7: 5, 8: 6, 9: 6, 10: 7, 11: 8, 12: 8, 13: 9}


def get_secret(poll: Poll) -> dict[str, Any]:
    """Return a poll's secret row by field name, or {} if the poll is open."""
    return dict(zip(SECRET_FIELDS, poll["secret"], strict=True)) if poll["secret"] else {}


def update_secret(poll: Poll, **changes: Any) -> None:
    poll["secret"] = list((get_secret(poll) | changes).values())


def start_attempt(state: ReferenceState, poll: Poll, values: list[int], attempt: int, excluded: list[bytes]) -> None:
    deadline = state.time_ms + (attempt + 1) * state.get_number("trustee_step_ms")
    poll["secret"] = [values, deadline, attempt, excluded, "keys", [], [], b"", [], 0, b"", b"", b""]


def decide_secrecy(state: ReferenceState, poll: Poll) -> None:
    """Make a new poll secret if section 1 says so."""
    proposal = get_proposal(poll)
    rule = state.get_choice("secret_" + poll["class"])
    requested = proposal.get("secret")
    effect = proposal["effect"]
    if rule != "required" and (requested is False or (requested is None and rule == "optional")):
        return
    if len(state.tellers()) < 3 or len(poll["voters"]) < 5 * 20:
        require(requested is not True, "bad_action")
        return
    require(requested is not False, "bad_action")
    if proposal["method"] not in ("yes_no", "approval") and effect["kind"] != "set_by_median":
        require(requested is None and rule == "default", "wrong_method")
        return
    values = []
    if effect["kind"] == "set_by_median":
        values = list_values(poll["bounds"][0], poll["bounds"][1], state.get_number(effect["name"]), effect["name"])
    poll["late"] = 0
    start_attempt(state, poll, values, 0, [])


def list_values(low: int, high: int, current: int, name: str) -> list[int]:
    unit = max(
        unit for unit in (1, 60_000, 3_600_000, DAY) if unit == 1 or (name[-3:] == "_ms" and high - low >= 10 * unit)
    )
    while True:
        for spacing in (unit, 2 * unit, 5 * unit):
            below = (current - low) // spacing
            above = (high - current) // spacing
            if below + above < 31:
                return [current + offset * spacing for offset in range(-below, above + 1)]
        unit *= 10


def list_answers(poll: Poll) -> list[Any]:
    options = range(len(get_proposal(poll)["options"]))
    return list(options or get_secret(poll)["values"] or ("yes", "no"))


def end_step(state: ReferenceState, action: dict[str, Any]) -> list[Any] | None:
    """Apply a `trustees` action. If it has totals, return choices that have them, for the caller to count."""
    check_fields(action, TRUSTEES_ACTION, RESULTS)
    poll = state.polls.get(action["poll"])
    secret = get_secret(poll) if poll else {}
    require((secret.get("attempt"), secret.get("step")) == (action["attempt"], action["step"]), "bad_action")
    assert poll is not None
    step = action["step"]
    authors = [entry[0] for entry in action["messages"]]
    trustees = secret["trustees"]
    entitled = state.tellers() if step == "keys" else trustees
    require(authors == [member for member in entitled if member in authors], "bad_action")
    results = [name for name in RESULTS if name in action]
    is_late = state.time_ms >= secret["deadline"]
    needed = len(trustees) // 2 + 1 if step == "decrypt" else len(trustees)
    if step == "keys":
        require(not results and len(authors) >= MIN_TRUSTEES[len(entitled)], "bad_action")
        require(is_late or all(member in authors + secret["excluded"] for member in entitled), "bad_action")
        update_secret(poll, trustees=authors)
    elif results == ["faulty"] and step != "decrypt":
        require(action["faulty"] in trustees and len(authors) == 1, "bad_action")
        start_over(state, poll, [action["faulty"]])
        return None
    elif len(authors) < needed:
        require(is_late and not results, "bad_action")
        start_over(state, poll, [member for member in trustees if member not in authors])
        return None
    require(results == {"confirm": ["keys"], "decrypt": ["totals"]}.get(step, []), "bad_action")
    update_secret(poll, messages=[*secret["messages"], [entry[1] for entry in action["messages"]]])
    if step == "decrypt":
        require(len(authors) == needed, "bad_action")
        update_secret(poll, step="done", deadline=0, sum=b"")
        return list_choices(poll, action["totals"])
    if step == "confirm":
        require(len(action["keys"]) == 1 + len(trustees), "bad_action")
        period = poll["closes"] - poll["opens"]
        delay = max(0, state.time_ms - poll["opens"])
        poll.update(opens=poll["opens"] + delay, closes=poll["closes"] + delay)
        update_secret(
            poll, step="vote", deadline=0, key=action["keys"][0], verification_keys=action["keys"][1:], period=period
        )
    else:
        deadline = state.time_ms + (secret["attempt"] + 1) * state.get_number("trustee_step_ms")
        update_secret(poll, step={"keys": "commit", "commit": "deal", "deal": "confirm"}[step], deadline=deadline)
    return None


def start_over(state: ReferenceState, poll: Poll, excluded: list[bytes]) -> None:
    secret = get_secret(poll)
    if secret["step"] == "decrypt":
        poll.update(opens=state.time_ms, closes=state.time_ms + secret["period"], lead=None, reopened=False)
        poll["count_index"] = (poll["count_index"] + 1) % 15
    earlier = [member for member in secret["excluded"] if member not in excluded]
    start_attempt(state, poll, secret["values"], secret["attempt"] + 1, earlier + excluded)


def list_choices(poll: Poll, totals: list[int]) -> list[Any]:
    answers = list_answers(poll)
    proposal = get_proposal(poll)
    cast = sum(f"{byte:b}".count("1") for byte in get_secret(poll)["voted"]) - totals[0]
    require(len(totals) == 1 + len(answers), "wrong_count")
    selections = [answer for answer, total in zip(answers, totals[1:], strict=True) for _ in range(total)]
    if proposal["method"] != "approval":
        require(sum(totals[1:]) == cast, "wrong_count")
        return selections + ["abstain"] * totals[0]
    require(all(total <= cast for total in totals[1:]), "wrong_count")
    ballots: list[Any] = [[] for _ in range(cast)]
    for position, option in enumerate(selections):
        ballots[position % cast].append(option)
    is_election = proposal["effect"]["kind"] == "elect"
    return [ballot if ballot or is_election else "abstain" for ballot in ballots] + ["abstain"] * totals[0]
