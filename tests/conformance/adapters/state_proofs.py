"""Vector adapters for state proofs and roster proofs."""

from __future__ import annotations

from coopnode.protocol.governance import state_proofs
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def op_state_proof(inputs: VectorInput) -> VectorOutput:
    verified = state_proofs.verify_state_proof(unhex(inputs["data"]), unhex(inputs["coop"]))
    rows = [[key.hex(), None if value is None else value.hex()] for key, value in sorted(verified.entries.items())]
    return {"name": verified.name, "slot": verified.slot, "time_ms": verified.time_ms, "lines": rows}


def op_roster_proof(inputs: VectorInput) -> VectorOutput:
    state, identities = state_proofs.verify_roster_proof(unhex(inputs["data"]), unhex(inputs["coop"]))
    members = [
        [member_id.hex(), state.members[member_id].status, identities[member_id].current.key.hex()]
        for member_id in sorted(state.members)
    ]
    tellers = [member_id.hex() for member_id in state.tellers]
    return {"slot": state.slot, "block": state.block_id.hex(), "tellers": tellers, "members": members}
