"""Vector adapter for state proofs."""

from __future__ import annotations

from coopnode.protocol.governance import state_proofs
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def op_state_proof(inputs: VectorInput) -> VectorOutput:
    verified = state_proofs.verify_state_proof(unhex(inputs["data"]), unhex(inputs["coop"]))
    rows = [[key.hex(), None if value is None else value.hex()] for key, value in sorted(verified.entries.items())]
    return {"name": verified.name, "slot": verified.slot, "time_ms": verified.time_ms, "lines": rows}
