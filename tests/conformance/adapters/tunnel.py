"""Vector adapter for the HTTP tunnel."""

from __future__ import annotations

from coopnode.protocol.crypto.identity import decode_identity_statement
from coopnode.protocol.p2p.tunnel import decode_listener_proof, verify_listener_proof
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def op_listener_proof(inputs: VectorInput) -> VectorOutput:
    proof = decode_listener_proof(unhex(inputs["data"]))
    known_log = [decode_identity_statement(unhex(encoded)) for encoded in inputs["log"]]
    recorded_id = unhex(inputs["recorded_id"]) if "recorded_id" in inputs else None
    verify_listener_proof(proof, unhex(inputs["coop"]), unhex(inputs["handshake_hash"]), known_log, recorded_id)
    return {"member": proof.member_id.hex()}
