"""Reference for actions, scheduled effects, blocks and finality certificates (protocol/spec/consensus.md)."""

from __future__ import annotations

from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from tests.conformance.reference import procedure, secret_polls
from tests.conformance.reference.effects import enact_poll, get_proposal, has_appeal, pending_expulsions
from tests.conformance.reference.encoding import (
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    decode_canonical,
    encode_canonical,
    one_of,
    require,
    sha256,
    signing_input,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import (
    MEMBER,
    overrides,
    parse_identity_statement,
    parse_statement,
    successor_priority,
)
from tests.conformance.reference.polls import count_poll, end_trustee_step, get_voters, open_poll
from tests.conformance.reference.state import QUORUM_SIZES, ReferenceState, parse_genesis, state_from_input

SIGNED = binary(65, 16448)
ACTION_SCHEMAS: dict[str, dict[str, Validator]] = {
    "admit": {"invitation": SIGNED, "application": SIGNED},
    "attest": {"attestations": array_of(1, 64, SIGNED)},
    "key": {"member": MEMBER, "log": array_of(1, 8, SIGNED)},
    "leave": {"statement": SIGNED},
    "reactivate": {"statement": SIGNED},
    "ready": {"statement": SIGNED},
    "rename": {"statement": SIGNED},
    "silent": {"members": array_of(1, 256, MEMBER), "dormant": boolean},
    "return": {"statement": SIGNED},
    "evidence": {"first": SIGNED, "second": SIGNED},
    "open": {"proposal": SIGNED, "seconds": array_of(0, 20, SIGNED)},
    **{kind: {"statement": SIGNED} for kind in procedure.KINDS},
}


def apply_action(state: ReferenceState, action: dict[str, Any]) -> None:
    name = action.get("kind")
    require(type(name) is str, "bad_action")
    assert name is not None
    if name in ("count", "trustees"):
        (count_poll if name == "count" else end_trustee_step)(state, action)
        return
    require(name in ACTION_SCHEMAS, "bad_action")
    check_fields(action, {"kind": one_of(name), **ACTION_SCHEMAS[name]})
    match name:
        case "admit":
            apply_admit(state, action["invitation"], action["application"])
        case "attest":
            for data in action["attestations"]:
                apply_attestation(state, data)
        case "key":
            apply_key_change(state, action["member"], action["log"])
        case "evidence":
            apply_evidence(state, action["first"], action["second"])
        case "rename":
            apply_rename(state, action["statement"])
        case "silent":
            apply_silence(state, action["members"], is_dormant=action["dormant"])
        case "open":
            open_poll(state, action["proposal"], action["seconds"])
        case _ if name in procedure.KINDS:
            procedure.apply_procedure(state, name, action["statement"])
        case _:
            apply_status_change(state, name, action["statement"])


def apply_admit(state: ReferenceState, invitation_data: bytes, application_data: bytes) -> None:
    require(state.get_choice("admission") == "invitation", "bad_action")
    application = state.check_application(application_data)
    invitation = parse_statement(invitation_data, "invitation")
    inviter = state.members.get(invitation["member"])
    require(inviter is not None, "invitation_void")
    assert inviter is not None
    require(inviter["status"] in ("active", "newcomer") and inviter["suspended_ms"] == 0, "invitation_void")
    state.verify(invitation)
    used = state.uses.get(invitation["slot_id"], 0)
    require(application["invitation"] == invitation["slot_id"], "invitation_void")
    has_grace = state.get_number("rules_version") >= 2 and application["revision"] // 1000 <= invitation["until_ms"]
    last_ms = invitation["until_ms"] + (90 * 86_400_000 if has_grace else 0)
    require(state.time_ms <= last_ms and used < invitation["uses"], "invitation_void")
    require(not invitation.get("revoked"), "invitation_void")
    if state.get_number("rules_version") >= 2:
        require(state.probations.get(invitation["member"], [None, 1])[1] > 0, "invitation_void")
        applicant = sha256(signing_input("invitation-proof", state.coop, application["member"]))
        signed = [(sha256(item["by"])[:16], item["next"]) for item in map(parse_identity_statement, application["log"])]
        require((invitation["nonce"], applicant) in signed, "invitation_void")
    state.admit(application, invitation["member"])
    state.uses[invitation["slot_id"]] = used + 1

    founded_ms = sorted(row["since_ms"] for row in state.members.values())[1] + state.get_number("founding_ms")
    is_founded = state.time_ms >= founded_ms or any(outcome[0] == "admission" for outcome in state.outcomes.values())
    is_exempt = len(state.active()) < 2 or not is_founded
    if state.get_number("rules_version") >= 2:
        is_exempt = not is_founded and inviter["sponsor"] is None
    if not is_exempt and not application.get("associate"):
        state.probations[application["member"]] = [
            invitation["member"] if inviter["status"] == "active" else None,
            state.time_ms if state.active() == [invitation["member"]] else 0,
        ]


def apply_attestation(state: ReferenceState, data: bytes) -> None:
    parsed = parse_statement(data, "attestation")
    require(state.is_active(parsed["member"]) and parsed["member"] != parsed["about"], "not_entitled")
    require(parsed["criterion"] in state.criteria(), "unknown_criterion")
    require(parsed["until_ms"] == 0 or parsed["until_ms"] > state.time_ms, "bad_action")
    others = {
        about
        for (about, _), attesters in state.attested.items()
        if parsed["member"] in attesters and about != parsed["about"]
    }
    if parsed["until_ms"] and parsed["about"] not in state.members:
        require(sum(subject_id not in state.members for subject_id in others) < 16, "bad_action")
    state.verify(parsed)
    authors = state.attested.setdefault((parsed["about"], parsed["criterion"]), {})
    authors.pop(parsed["member"], None)
    if parsed["until_ms"]:
        authors[parsed["member"]] = parsed["until_ms"]


def apply_key_change(state: ReferenceState, member: bytes, encoded_log: list[bytes]) -> None:
    require(member in state.members, "not_member")
    member_row = state.members[member]
    previous = state.logs.get(member, {}).get(member_row["identity"])
    require(previous is not None, "unknown_author")
    assert previous is not None
    first = parse_identity_statement(encoded_log[0])
    ancestor = previous
    while ancestor["id"] != first["prev"] and ancestor["prev"] is not None:
        ancestor = state.logs[member][ancestor["prev"]]
    if ancestor["id"] == first["prev"] and overrides(first, previous):
        previous = ancestor
    for current in map(parse_identity_statement, encoded_log):
        successor_priority(current, previous)
        previous = current
    state.record_identity(member, encoded_log)


def apply_rename(state: ReferenceState, data: bytes) -> None:
    parsed = parse_statement(data, "rename")
    require(state.is_member(parsed["member"]), "not_member")
    state.verify(parsed)
    history = state.names.get(parsed["member"], [])
    name, slot, _ = history[-1] if history else (None, 0, 0)
    require(slot <= parsed["slot"] < state.slot and parsed["name"] != name, "bad_action")
    state.names[parsed["member"]] = [*history[-3:], [parsed["name"], state.slot, state.time_ms]]


def apply_status_change(state: ReferenceState, kind: str, data: bytes) -> None:
    parsed = parse_statement(data, kind)
    member = parsed["member"]
    require(state.is_member(member), "not_member")
    state.verify(parsed)
    member_row = state.members[member]
    require(member_row["since_slot"] <= parsed["slot"] < state.slot, "bad_action")
    if kind == "leave":
        require(state.possible_tellers() != [member], "bad_action")
        state.departures[member] = state.time_ms + state.get_number("leave_ms")
    if kind == "reactivate":
        require(state.departures.pop(member, None) is not None or member_row["status"] == "dormant", "bad_action")
    if kind in ("ready", "reactivate") and member_row["status"] == "dormant":
        add_returning_voter(state, member)
    if kind == "reactivate" and member_row["status"] == "dormant":
        member_row.update(status="active", absent_ms=0)
    if kind == "ready":
        require(state.supports(member, state.get_number("rules_version")), "bad_action")
        apply_readiness(state, member_row, parsed["until_ms"])
    else:
        member_row["since_slot"] = state.slot


def add_returning_voter(state: ReferenceState, member: bytes) -> None:
    if state.get_number("rules_version") >= 2 and len(state.active()) < 2:
        for entry in state.probations.values():
            entry[1] = 0
    for poll_id, poll in list(state.polls.items()):
        effect = get_proposal(poll)["effect"]
        is_named = member == effect.get("payee" if effect["kind"] == "spend" else "member")
        is_interested = is_named and effect["kind"] in ("spend", "suspend", "hold", "expel", "recall")
        is_interested = is_interested or member == poll["interested"]
        if "rules" in poll and poll["secret"] is None and state.time_ms < poll["opens"] and not is_interested:
            poll["voters"] = b"".join(sorted({*get_voters(poll), member}))
        elif "rules" in poll and member not in get_voters(poll) and rests_on_one_vote(poll):
            require(poll["slot"] < state.slot, "bad_action")
            state.close_poll(poll_id, "void")
            if effect["kind"] == "expel" and poll["enact"] and effect["member"] not in pending_expulsions(state):
                state.members[effect["member"]]["suspended_ms"] = 0


def rests_on_one_vote(poll: dict[str, Any]) -> bool:
    effect = get_proposal(poll)["effect"]
    if effect["kind"] == "rekey":
        return poll["interested"] is None and len(set(get_voters(poll)) - {effect["member"]}) == 1
    if effect["kind"] in ("resolve", "appeal", "grant_vote") or len(get_voters(poll)) != 1:
        return False
    return effect["kind"] in ("spend", "suspend", "hold", "expel", "recall") or poll["rule"][2][0] > 0


def apply_readiness(state: ReferenceState, member_row: dict[str, Any], until_ms: int) -> None:
    require(state.time_ms <= until_ms, "bad_action")
    if member_row["status"] == "dormant":
        absent_ms = member_row["absent_ms"]
        limit_ms = state.get_number("dormant_ms")
        require(absent_ms == 0 or limit_ms == 0 or state.time_ms < absent_ms + limit_ms, "bad_action")
        member_row.update(status="active", since_slot=state.slot)
    else:
        require(member_row["status"] in ("active", "newcomer") and member_row["ready_ms"] is None, "bad_action")
    member_row["ready_ms"] = state.time_ms


def apply_silence(state: ReferenceState, members: list[bytes], *, is_dormant: bool) -> None:
    require(all(map(state.is_member, members)), "not_member")
    period_ms = max(state.get_number("teller_silence_ms"), state.get_number("member_silence_ms") * is_dormant)
    for member in members:
        ready_ms = state.members[member]["ready_ms"]
        require(state.is_active(member) if is_dormant else ready_ms is not None, "bad_action")
        seen_ms = state.members[member]["since_ms"] if ready_ms is None else ready_ms
        require(seen_ms + period_ms <= state.time_ms, "bad_action")
    require(any(member not in members for member in state.teller_candidates()), "bad_action")
    for member in members:
        if state.members[member]["ready_ms"] is not None:
            state.set_standby(member, is_standby=True)
        state.members[member].update(ready_ms=None, since_slot=state.slot)
        if is_dormant:
            state.members[member]["status"] = "dormant"


def apply_evidence(state: ReferenceState, first_data: bytes, second_data: bytes) -> None:
    first = parse_statement(first_data)
    second = parse_statement(second_data)
    require(first["member"] == second["member"] and is_equivocation(first, second), "bad_action")
    require(state.is_member(first["member"]), "not_member")
    member_row = state.members[first["member"]]
    if first["kind"] == "reconvene":
        require(member_row["fault"] == 0, "bad_action")
    else:
        require(member_row["fault"] < first["slot"] <= state.slot, "bad_action")
    state.verify(first)
    state.verify(second)
    member_row["fault"] = state.slot if first["kind"] == "reconvene" else first["slot"]
    state.elected = [member for member in state.elected if member != first["member"]]


def is_equivocation(first: dict[str, Any], second: dict[str, Any]) -> bool:
    kinds = tuple(sorted((first["kind"], second["kind"])))
    if kinds == ("reconvene", "reconvene"):
        are_confirmations = first["group"] != b"" and second["group"] != b""
        return bool(are_confirmations and first["parent"] == second["parent"] and first["group"] != second["group"])
    if kinds not in (("block", "block"), ("accept", "accept"), ("final", "final"), ("final", "skip")):
        return False
    if (first["teller_epoch"], first["slot"]) != (second["teller_epoch"], second["slot"]):
        return False
    if kinds == ("block", "block"):
        return bool(first["id"] != second["id"])
    return kinds == ("final", "skip") or first["block"] != second["block"]


# Scheduled effects


def activate_newcomers(state: ReferenceState) -> None:
    second_join_ms = sorted(row["since_ms"] for row in state.members.values())[:2][-1]
    for member, row in state.members.items():
        wait_ms = min(state.get_number("wait_ms"), row["since_ms"] - second_join_ms)
        start_ms = row["since_ms"] + wait_ms
        if member in state.probations:
            if state.probations[member][1] == 0 or member in state.objections().values():
                continue
            if state.get_number("rules_version") < 2:
                wait_ms = state.get_number("wait_ms")
            start_ms = state.probations[member][1] + wait_ms
        if row["status"] == "newcomer" and start_ms <= state.time_ms:
            row["status"] = "active"


def end_memberships(state: ReferenceState) -> None:
    for member in sorted(state.departures):
        if (
            state.departures[member] <= state.time_ms
            and state.is_member(member)
            and state.possible_tellers() != [member]
        ):
            state.members[member].update(status="left", suspended_ms=0, ready_ms=None, since_slot=state.slot)
    state.departures = {key: ms for key, ms in state.departures.items() if ms > state.time_ms and state.is_member(key)}
    state.probations = {key: row for key, row in state.probations.items() if state.members[key]["status"] == "newcomer"}


def end_standbys(state: ReferenceState) -> None:
    silence_ms = state.get_number("teller_silence_ms")
    period_ms = silence_ms + max(silence_ms, state.get_number("member_silence_ms"))
    ready_times = {member: state.members[member]["ready_ms"] for member in state.list_willing(is_standby=True)}
    served = [member for member, ms in ready_times.items() if ms is not None and ms + period_ms <= state.time_ms]
    if len(served) + len(state.list_willing(is_standby=False)) >= 4:
        for member in served:
            state.set_standby(member, is_standby=False)


def apply_due_effects(state: ReferenceState) -> None:
    while True:
        now = state.time_ms
        activate_newcomers(state)
        leaving = pending_expulsions(state)
        for member, member_row in state.members.items():
            if member_row["suspended_ms"] <= now and member not in leaving:
                member_row["suspended_ms"] = 0
        end_memberships(state)
        for holders in state.offices.values():
            for member in [
                member_id for member_id, until in holders.items() if until <= now or not state.is_member(member_id)
            ]:
                del holders[member]
        if state.elected_until <= now:
            state.elected = []
        for authors in state.attested.values():
            for member in [member_id for member_id, until in authors.items() if until <= now]:
                del authors[member]
        due = [
            (poll["enact"], poll_id)
            for poll_id, poll in state.polls.items()
            if poll["enact"] is not None
            and poll["enact"] <= now
            and not has_appeal(state, poll_id)
            and get_proposal(poll)["effect"].get("name") != "rules_version"
        ]
        if not due:
            procedure.update_proxies(state)
            return
        enact_poll(state, min(due)[1])


def activate_version(state: ReferenceState) -> bool:
    passed = [
        (poll["enact"], poll_id)
        for poll_id, poll in state.polls.items()
        if poll["enact"] is not None and get_proposal(poll)["effect"].get("name") == "rules_version"
    ]
    before = state.get_number("rules_version")
    if passed and min(passed)[0] <= state.time_ms:
        enact_poll(state, min(passed)[1])
    version = state.get_number("rules_version")
    if version == before:
        return False
    for member, row in state.members.items():
        if not state.supports(member, version):
            row["ready_ms"] = None
    return True


# Blocks and finality certificates


def validate_block(parent: ReferenceState, epoch_state: ReferenceState, block: dict[str, Any]) -> ReferenceState:
    """Validate a block against its parent's state and return the resulting state."""
    tellers = epoch_state.tellers()
    require(block["teller_epoch"] == epoch_state.teller_epoch and block["slot"] > parent.slot, "wrong_slot")
    require(block["parent"] == parent.block_id, "wrong_parent")
    require(block["member"] == tellers[block["slot"] % len(tellers)], "wrong_leader")
    require(block["time_ms"] >= parent.time_ms, "wrong_time")
    parent.verify(block)
    state = execute_block(parent, epoch_state, block["slot"], block["time_ms"], block["actions"])
    require(state.hash() == block["state"], "wrong_state")
    state.block_id = block["block_id"]
    return state


def execute_block(
    parent: ReferenceState, epoch_state: ReferenceState, slot: int, time_ms: int, actions: list[dict[str, Any]]
) -> ReferenceState:
    state = parent.copy()
    state.slot = slot
    state.time_ms = time_ms
    if parent.teller_epoch != epoch_state.teller_epoch:
        require(not actions, "bad_action")
        return state
    require(parent.get_number("rules_version") <= 2, "wrong_version")
    for poll_id, poll in list(state.polls.items()):
        secret = secret_polls.get_secret(poll)
        is_stuck = secret.get("step") == "keys" and len(parent.tellers()) < 3
        if is_stuck and secret["deadline"] + state.get_number("decryption_ms") <= time_ms:
            state.close_poll(poll_id, "no_quorum")
    end_standbys(state)
    for poll_id, (*_, until, is_confirmed) in list(state.holds.items()):
        if time_ms >= (until if is_confirmed else until + 3 * state.get_number("hold_ms")):
            del state.holds[poll_id]
    apply_due_effects(state)
    for action in actions:
        apply_action(state, action)
        apply_due_effects(state)
    if activate_version(state) or state.tellers() != epoch_state.tellers():
        state.teller_epoch += 1
    return state


def apply_certificate(before: ReferenceState, data: bytes) -> ReferenceState:
    value = decode_canonical(data, 2**21)
    tuple_of(array_of(1, 2048, SIGNED), array_of(1, 13, SIGNED), array_of(0, 10000, SIGNED))(value)
    blocks = [parse_statement(item, "block") for item in value[0]]
    finals = [parse_statement(item, "final") for item in value[1]]
    calls = [parse_statement(item, "reconvene") for item in value[2]]
    call_parent = calls[0]["parent"] if calls else None
    ids = [item["block_id"] for item in blocks]
    if before.block_id in ids:  # the certificate overlaps the local chain
        blocks = blocks[ids.index(before.block_id) + 1 :]
        ids = ids[ids.index(before.block_id) :]
        calls = calls if call_parent in ids else []
        if not blocks or (not calls and blocks[0]["teller_epoch"] != before.teller_epoch):
            return before
    elif blocks[0]["slot"] <= before.slot:
        return before
    require(not calls or call_parent != blocks[-1]["block_id"], "wrong_parent")
    before = before.copy()
    before.is_certified = True
    state = latest = epoch_state = before
    waiting = bool(calls)
    for block in blocks:
        if waiting and (call_parent == state.block_id or call_parent not in ids):
            state = latest = epoch_state = apply_reconvene(state, before, calls, block["time_ms"])
            group = sha256(encode_canonical([call_parent, sorted({call["member"] for call in calls})]))
            confirmers = {call["member"] for call in calls if call["group"] == group}
            require(is_majority(before, confirmers & set(before.teller_candidates())), "not_enough_finals")
            waiting = False
        was_over = state.teller_epoch != epoch_state.teller_epoch
        state = validate_block(state, epoch_state, block)
        latest = latest if was_over else state
    tellers = epoch_state.tellers()
    epoch_state.logs = state.logs
    for final in finals:
        named = (final["teller_epoch"], final["slot"], final["block"])
        require(named == (blocks[-1]["teller_epoch"], blocks[-1]["slot"], blocks[-1]["block_id"]), "wrong_slot")
        require(final["member"] in tellers, "not_entitled")
        epoch_state.verify(final)
    require(len({final["member"] for final in finals}) >= QUORUM_SIZES[len(tellers)], "not_enough_finals")
    return latest


def apply_reconvene(
    before: ReferenceState, finalized: ReferenceState, calls: list[dict[str, Any]], time_ms: int
) -> ReferenceState:
    active = before.teller_candidates()
    call_times: dict[bytes, int] = {}
    for call in calls:
        require(call["parent"] == before.block_id, "wrong_parent")
        require(call["member"] in active, "not_entitled")
        before.verify(call)
        call_times[call["member"]] = max(call["updated_at_ms"], before.time_ms, call_times.get(call["member"], 0))
    state = hand_over(before, set(call_times), calls)
    group = sha256(encode_canonical([before.block_id, sorted(call_times)]))
    confirmers = {call["member"] for call in calls if call["group"] == group}
    if before.get_number("rules_version") >= 2 and confirmers >= {*active, *finalized.teller_candidates()}:
        return state

    def called_before(wait_ms: int) -> set[bytes]:
        return {member for member, called_ms in call_times.items() if called_ms + wait_ms <= time_ms}

    short_ms = before.get_number("reconvene_ms")
    long_ms = max(short_ms, before.get_number("reconvene_majority_ms"))
    is_supermajority = 3 * len(called_before(short_ms)) > 2 * len(active)
    if before.get_number("rules_version") >= 2 and len(active) == 3:
        is_supermajority = len(called_before(short_ms)) >= 2
    require(is_supermajority or is_majority(before, called_before(long_ms)), "wrong_time")
    return state


def is_majority(state: ReferenceState, members: set[bytes]) -> bool:
    candidates = state.teller_candidates()
    has_senior = min(candidates, key=state.rank) in members
    return 2 * len(members) > len(candidates) or (2 * len(members) == len(candidates) and has_senior)


def hand_over(before: ReferenceState, callers: set[bytes], signed: list[dict[str, Any]]) -> ReferenceState:
    """Return the reconvened state, if a majority confirms the callers."""
    group = sha256(encode_canonical([before.block_id, sorted(callers)]))
    require(is_majority(before, {call["member"] for call in signed if call["group"] == group}), "not_enough_finals")
    state = before.copy()
    for member in set(before.teller_candidates()) - callers:
        state.members[member].update(status="dormant", since_slot=before.slot, ready_ms=None)
        state.set_standby(member, is_standby=True)
    for member in callers & state.seats.keys():
        state.seats[member][:2] = [False, False]
    state.elected = []
    state.teller_epoch += 1000
    return state


# Vector operations


def op_invitation_proof(inputs: VectorInput) -> VectorOutput:
    key = Ed25519PrivateKey.from_private_bytes(sha256(b"coopnode/invitation-key/v1\0" + unhex(inputs["secret"])))
    public = key.public_key().public_bytes_raw()
    applicant = sha256(signing_input("invitation-proof", unhex(inputs["coop"]), unhex(inputs["member"])))
    first = {"v": 1, "kind": "identity", "seq": 0, "prev": None, "epoch": 0}
    body = encode_canonical({**first, "by": public, "key": public, "rotation": [public], "next": applicant})
    proof = key.sign(signing_input("identity", bytes(32), body)) + body
    return {"nonce": sha256(public)[:16].hex(), "proof": proof.hex()}


def op_application(inputs: VectorInput) -> VectorOutput:
    state, _ = parse_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"]))
    state.time_ms = inputs["time_ms"]
    invitation, application = decode_canonical(unhex(inputs["data"]), 2**16)
    apply_admit(state, invitation, application)
    member = parse_statement(application)["member"]
    return {"member": member.hex(), "status": state.members[member]["status"]}


def op_actions(inputs: VectorInput) -> VectorOutput:
    """Apply one block to the given state. Return the changed rows and the state hash."""
    before = state_from_input(inputs)
    actions = decode_canonical(unhex(inputs["actions"]), 16384)
    array_of(0, 64, lambda value: require(type(value) is dict, "wrong_shape"))(actions)
    after = execute_block(before, before, inputs["at"][0], inputs["at"][1], actions)
    old = before.rows()
    new = after.rows()
    changed = {key: new.get(key) for key in old.keys() | new.keys() if old.get(key) != new.get(key)}
    rows = [[key.hex(), None if value is None else value.hex()] for key, value in sorted(changed.items())]
    return {"changed": rows, "state": after.hash().hex()}


def op_certificates(inputs: VectorInput) -> VectorOutput:
    state, _ = parse_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"]))
    state.add_identities([unhex(item) for item in inputs["identities"]])
    for data in inputs["certificates"]:
        state = apply_certificate(state, unhex(data))
    return {
        "slot": state.slot,
        "block": state.block_id.hex(),
        "teller_epoch": state.teller_epoch,
        "tellers": [item.hex() for item in state.tellers()],
        "state": state.hash().hex(),
    }


def op_block_time(inputs: VectorInput) -> VectorOutput:
    ahead_ms = parse_statement(unhex(inputs["block"]), "block")["time_ms"] - inputs["now_ms"]
    require(-86400000 <= ahead_ms <= 300000, "wrong_time")
    return {}
