"""Reference for the proofs in an HTTP tunnel (protocol/spec/core.md, section 6.3, and backups.md, section 5)."""

from __future__ import annotations

from tests.conformance.reference.encoding import (
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    check_signature,
    decode_canonical,
    encode_canonical,
    require,
    sha256,
    signing_input,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import ResolvedIdentity, parse_identity_statement


def op_listener_proof(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 2**21)
    tuple_of(binary(20), array_of(1, 256, binary(65, 16448)), binary(64))(value)
    member, log, signature = value
    statements = [parse_identity_statement(encoded) for encoded in [*log, *map(unhex, inputs["log"])]]
    identity = ResolvedIdentity(statements, member, unhex(inputs["recorded_id"]) if "recorded_id" in inputs else None)
    body = encode_canonical([member, unhex(inputs["handshake_hash"])])
    check_signature(identity.log[-1]["key"], signature, signing_input("tunnel", unhex(inputs["coop"]), body))
    return {"member": member.hex()}


def op_recovery_proof(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 2**21)
    tuple_of(binary(20), binary(32), binary(64))(value)
    member, key, signature = value
    identity = ResolvedIdentity([parse_identity_statement(unhex(encoded)) for encoded in inputs["log"]])
    require(identity.log[0]["id"][:20] == member, "unknown_author")
    require(identity.log[-1]["next"] == sha256(key), "bad_signature")
    body = encode_canonical([member, unhex(inputs["handshake_hash"])])
    check_signature(key, signature, signing_input("tunnel-recovery", unhex(inputs["coop"]), body))
    return {"member": member.hex()}
