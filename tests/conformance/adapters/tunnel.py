"""Vector adapter for the HTTP tunnel."""

from __future__ import annotations

from coopnode.protocol.crypto.identity import decode_identity_statement, resolve_identity
from coopnode.protocol.p2p.tunnel import decode_listener_proof, verify_listener_proof, verify_recovery_proof
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def op_listener_proof(inputs: VectorInput) -> VectorOutput:
    proof = decode_listener_proof(unhex(inputs["data"]))
    known_log = [decode_identity_statement(unhex(encoded)) for encoded in inputs["log"]]
    recorded_id = unhex(inputs["recorded_id"]) if "recorded_id" in inputs else None
    verify_listener_proof(proof, unhex(inputs["coop"]), unhex(inputs["handshake_hash"]), known_log, recorded_id)
    return {"member": proof.member_id.hex()}


def op_recovery_proof(inputs: VectorInput) -> VectorOutput:
    identity = resolve_identity(decode_identity_statement(unhex(encoded)) for encoded in inputs["log"])
    channel = unhex(inputs["coop"]), unhex(inputs["handshake_hash"])
    return {"member": verify_recovery_proof(unhex(inputs["data"]), *channel, {identity.member_id: identity}).hex()}
