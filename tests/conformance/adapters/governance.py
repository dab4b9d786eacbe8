"""Vector adapters for blocks, the co-op state and polls."""

from __future__ import annotations

import json
from dataclasses import asdict, replace

from coopnode.protocol import encoding, validation
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.governance import (
    admission,
    ballot_timeliness,
    block_validation,
    blocks,
    parameters,
    polls,
    state,
    state_restoration,
    statements,
)
from coopnode.protocol.governance.actions.poll_lifecycle import check_countable
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.invitation import compute_nonce, sign_proof
from coopnode.protocol.governance.state import CoopState
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def action_context_from_input(inputs: VectorInput, coop_state: CoopState) -> BlockContext:
    """Return the action context of a node with this state and the vector's identity statements."""
    logs: dict[bytes, list[identity.IdentityStatement]] = {}
    member_of: dict[bytes | None, bytes] = {}
    for statement in sorted(
        (identity.decode_identity_statement(unhex(encoded)) for encoded in inputs["identities"]),
        key=lambda statement: statement.seq,
    ):
        member_id = member_of[statement.statement_id] = (
            statement.member_id if statement.prev is None else member_of[statement.prev]
        )
        logs.setdefault(member_id, []).append(statement)
    identities: dict[bytes, MemberIdentity] = {}
    for member_id, log in logs.items():
        entry = coop_state.members.get(member_id)
        identities[member_id] = identity.resolve_identity(log, member_id, None if entry is None else entry.identity_id)
    return BlockContext(identities.get)


def state_from_input(inputs: VectorInput) -> CoopState:
    block = blocks.parse_block(statements.decode_statement_as(unhex(inputs["block"]), statements.BLOCK))
    genesis = blocks.CoopGenesis(unhex(inputs["coop"]), "", (), 0, {}, {}, b"")
    return state_restoration.restore_state(
        ((unhex(key), unhex(value)) for key, value in inputs["rows"]), genesis, block
    )


def _rows(coop_state: CoopState) -> dict[str, str]:
    return {key.hex(): value.hex() for key, value in sorted(coop_state.rows())}


def op_genesis(inputs: VectorInput) -> VectorOutput:
    genesis = blocks.verify_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"]))
    coop_state = state.create_genesis_state(genesis)
    founders = [item.member_id.hex() for item in genesis.founders]
    rows = [list(item) for item in _rows(coop_state).items()]
    return {"name": genesis.name, "founders": founders, "rows": rows, "state": coop_state.state_hash.hex()}


def op_invitation_proof(inputs: VectorInput) -> VectorOutput:
    secret = unhex(inputs["secret"])
    proof = sign_proof(secret, unhex(inputs["coop"]), unhex(inputs["member"]))
    return {"nonce": compute_nonce(secret).hex(), "proof": proof.hex()}


def op_application(inputs: VectorInput) -> VectorOutput:
    genesis = blocks.verify_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"]))
    coop_state = replace(state.create_genesis_state(genesis), time_ms=inputs["time_ms"])
    founders = {founder.member_id: founder for founder in genesis.founders}
    invitation_data, application_data = encoding.decode(unhex(inputs["data"]), 2**16)
    applicant, application = admission.verify_application(application_data, coop_state)
    invitation = admission.check_invitation(invitation_data, application, coop_state, founders.get)
    admitted = admission.admit_member(coop_state, applicant, application, invitation.member_id)
    return {"member": applicant.member_id.hex(), "status": admitted.members[applicant.member_id].status}


def op_parameter(inputs: VectorInput) -> VectorOutput:
    policy = inputs["policy"]
    name = inputs["name"]
    parameter = parameters.PARAMETERS.get(name)
    if parameter is not None and parameter.choices:
        return {"value": parameters.get_choice_parameter(policy, name), "range": None}
    reach = list(parameters.get_allowed_range(policy, name))
    return {"value": parameters.get_int_parameter(policy, name), "range": reach}


def op_actions(inputs: VectorInput) -> VectorOutput:
    before = state_from_input(inputs)
    action_list = encoding.decode(unhex(inputs["actions"]), 16384)
    validation.array(lambda value, name: validation.check_fields(value, {}, allow_extra=True), 0, 64)(
        action_list, "actions"
    )
    slot, time_ms = inputs["at"]
    after = block_validation.execute_block(
        before, before, slot, time_ms, action_list, action_context_from_input(inputs, before)
    )
    old = _rows(before)
    new = _rows(after)
    changed = [[key, new.get(key)] for key in sorted(old.keys() | new.keys()) if old.get(key) != new.get(key)]
    return {"changed": changed, "state": after.state_hash.hex()}


def op_certificates(inputs: VectorInput) -> VectorOutput:
    coop_state = state.create_genesis_state(blocks.verify_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"])))
    action_context = action_context_from_input(inputs, coop_state)
    for data in inputs["certificates"]:
        new_blocks = block_validation.trim_certificate(blocks.decode_certificate(unhex(data)), coop_state)
        if new_blocks is not None:
            coop_state = block_validation.verify_certificate(new_blocks, coop_state, action_context)
            action_context = action_context.with_block_identities(coop_state)
    return {
        "slot": coop_state.slot,
        "block": coop_state.block_id.hex(),
        "teller_epoch": coop_state.teller_epoch,
        "tellers": [item.hex() for item in coop_state.tellers],
        "state": coop_state.state_hash.hex(),
    }


def op_block_time(inputs: VectorInput) -> VectorOutput:
    block_validation.check_block_time(
        blocks.parse_block(statements.decode_statement_as(unhex(inputs["block"]), statements.BLOCK)), inputs["now_ms"]
    )
    return {}


def op_ballot(inputs: VectorInput) -> VectorOutput:
    coop_state = state_from_input(inputs)
    ballot = statements.decode_statement_as(unhex(inputs["ballot"]), statements.BALLOT)
    check_countable(ballot, coop_state.require_open_poll(ballot.fields["proposal"]), coop_state)
    return {}


def op_tally(inputs: VectorInput) -> VectorOutput:
    coop_state = state_from_input(inputs)
    ballots = [statements.decode_statement_as(unhex(item), statements.BALLOT) for item in inputs["ballots"]]
    tally = polls.tally_ballots(coop_state.polls[unhex(inputs["poll"])], ballots)
    return {
        "count": json.loads(json.dumps(asdict(tally.count))),
        "eligible": tally.eligible_count,
        "quorum": tally.quorum,
        "equivocators": tally.equivocator_count,
        "has_quorum": tally.has_quorum,
        "passed": tally.is_passed,
    }


def op_ballot_lists(inputs: VectorInput) -> VectorOutput:
    parts = [statements.decode_statement_as(unhex(item), statements.BALLOT_LIST) for item in inputs["ballot_list"]]
    lists = ballot_timeliness.assemble_ballot_lists(parts, list(map(unhex, inputs["tellers"])))
    return {"lists": {teller.hex(): [ballot_id.hex() for ballot_id in item.ids] for teller, item in lists.items()}}


def op_ballot_selection(inputs: VectorInput) -> VectorOutput:
    ballots = [
        ballot_timeliness.make_ballot_ref(statements.decode_statement_as(unhex(item), statements.BALLOT))
        for item in inputs["ballots"]
    ]
    lists = [ballot_timeliness.make_ballot_list(map(unhex, item)) for item in inputs["lists"]]
    by_id = {item.ballot_id: item for item in ballots}
    if "authors" in inputs:
        by_teller = {
            unhex(teller): ballot_timeliness.BallotList(item.list_hash, item.ids, teller in inputs["attended"])
            for teller, item in zip(inputs["authors"], lists, strict=True)
        }
        lists = ballot_timeliness.drop_own_ballots(by_teller, by_id, is_interim=inputs["preliminary"])
    chosen = ballot_timeliness.select_ballots(lists, by_id, inputs["tellers"])
    return {
        "counted": [item.ballot_id.hex() for item in chosen.counted],
        "equivocators": [item.hex() for item in chosen.equivocators],
        "root": ballot_timeliness.hash_ballots(chosen.counted).hex(),
    }
