"""Reference for direct messages, envelopes and thread ordering (protocol/spec/core.md §10)."""

from __future__ import annotations

from typing import Any

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.conformance.reference import hpke
from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    check_fields,
    check_map,
    check_version,
    decode_canonical,
    format_diagnostic,
    integer,
    nil_or,
    one_of,
    packed_array,
    require,
    sha256,
    split_signed,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import ResolvedIdentity, parse_identity_statement

MAX_MESSAGE_BYTES = 2**20
PARTY = binary(21)
HASH = binary(32)
MESSAGE_SCHEMA: dict[str, Validator] = {
    "v": integer(1, 1),
    "kind": text_field(1, 32),
    "author": PARTY,
    "epoch": integer(0, 2**48),
    "thread": binary(16),
    "number": integer(0, 9999),
    "to": array_of(1, 64, PARTY),
    "read": array_of(1, 64, integer(0, 10000)),
    "sent_ms": integer(0, 2**53),
    "salt": binary(16),
    "private": nil_or(HASH),
    "body": check_map,
}


def parse_message(data: bytes) -> dict[str, Any]:
    _, body = split_signed(data, MAX_MESSAGE_BYTES)
    value = decode_canonical(body, MAX_MESSAGE_BYTES)
    check_version(value)
    check_fields(value, MESSAGE_SCHEMA)
    require(len(value["to"]) == len(value["read"]), "wrong_shape")
    require(value["to"] == sorted(set(value["to"])) and value["author"] not in value["to"], "not_canonical")
    return {**value, "id": sha256(body)}


def parse_private_part(message: dict[str, Any], part: bytes | None) -> dict[str, Any] | None:
    if part is None:
        return None
    require(message["private"] == sha256(part), "proof_mismatch")
    value: dict[str, Any] = decode_canonical(part[16:], 786432)
    check_map(value)
    return value


def parse_content(data: bytes) -> tuple[dict[str, Any], dict[str, Any] | None]:
    value = decode_canonical(data, MAX_MESSAGE_BYTES)
    tuple_of(binary(65, MAX_MESSAGE_BYTES), nil_or(binary(17, 786432)))(value)
    message = parse_message(value[0])
    return message, parse_private_part(message, value[1])


MEMBER = binary(20)
ENVELOPE_HEADER: dict[str, Validator] = {
    "v": integer(0, 255),
    "kind": one_of("envelope", "receipt", "fetch"),
    "member": MEMBER,
    "epoch": integer(0, 2**48),
    "to": MEMBER,
}
ENVELOPE_SCHEMAS: dict[str, dict[str, Validator]] = {
    "envelope": {
        "message_id": HASH,
        "key": binary(8),
        "wrapped_key": binary(80),
        "ciphertext": binary(17, MAX_MESSAGE_BYTES + 16),
        "receipt": nil_or(binary(65, 512)),
    },
    "receipt": {"message_id": HASH, "at_ms": integer(0, 2**53)},
    "fetch": {"acknowledged": packed_array(32, 1000)},
}


def parse_envelope(data: bytes) -> dict[str, Any]:
    _, body = split_signed(data, MAX_MESSAGE_BYTES + 1024 - 64)
    value = decode_canonical(body, MAX_MESSAGE_BYTES + 1024)
    check_fields(value, ENVELOPE_HEADER, allow_unknown=True)
    check_version(value)
    check_fields(value, {**ENVELOPE_HEADER, **ENVELOPE_SCHEMAS[value["kind"]]})
    return {**value, "id": sha256(body)}


def decrypt_envelope(
    envelope: dict[str, Any], coop: bytes, secret: bytes
) -> tuple[dict[str, Any], dict[str, Any] | None]:
    info = b"coopnode/direct-message/v1\x00" + coop + envelope["member"] + envelope["to"] + envelope["message_id"]
    key = hpke.unseal(envelope["wrapped_key"], secret, info)
    try:
        decrypted = parse_content(
            ChaCha20Poly1305(key).decrypt(bytes(12), envelope["ciphertext"], envelope["message_id"])
        )
    except InvalidTag:
        raise RejectionError("decryption_failed") from None
    require(decrypted[0]["id"] == envelope["message_id"], "proof_mismatch")
    return decrypted


def order_thread(leading: list[dict[str, Any]], other: list[dict[str, Any]]) -> list[dict[str, Any]]:
    ordered: list[dict[str, Any]] = []
    next_index = 0
    for message in leading:
        if message["read"][0] > len(other):
            return ordered
        while next_index < message["read"][0]:
            ordered.append(other[next_index])
            next_index += 1
        ordered.append(message)
    for message in other[next_index:]:
        if message["read"][0] > len(leading):
            break
        ordered.append(message)
    return ordered


def op_direct_message_decode(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["data"]))
    return {
        "id": message["id"].hex(),
        "kind": message["kind"],
        "starts_thread": message["number"] == 0 and set(message["read"]) == {0},
    }


def compute_thread(suffix: bytes, starter: bytes, responder: bytes, kind: str) -> bytes:
    return sha256(b"coopnode/thread/v1\x00" + suffix + starter[:20] + responder[:20] + kind.encode())[:8] + suffix


def op_direct_message_thread(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["data"]))
    require(len(message["to"]) == 1, "not_a_party")
    thread = message["thread"]
    author = message["author"]
    recipient = message["to"][0]
    if thread != compute_thread(thread[8:], author, recipient, message["kind"]):
        require(message["read"] != [0], "not_a_party")
        require(thread == compute_thread(thread[8:], recipient, author, message["kind"]), "not_a_party")
    return {}


def op_commission_dispute(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["data"]))
    fields = {"order": binary(16), "reason": text_field(0, 2000)}
    check_fields({name: value for name, value in message["body"].items() if name in fields}, fields)
    thread = compute_thread(sha256(message["body"]["order"])[:8], message["author"], message["to"][0], message["kind"])
    require(message["thread"] == thread, "not_a_party")
    return {}


def op_direct_message_verify(inputs: VectorInput) -> VectorOutput:
    data = unhex(inputs["data"])
    message = parse_message(data)
    identity = ResolvedIdentity(
        [parse_identity_statement(unhex(encoded)) for encoded in inputs["log"]], message["author"][:20]
    )
    identity.verify("direct_message", unhex(inputs["coop"]), message["epoch"], data)
    return {}


def op_direct_message_plaintext(inputs: VectorInput) -> VectorOutput:
    message, private = parse_content(unhex(inputs["data"]))
    return {"message_id": message["id"].hex(), "private": None if private is None else format_diagnostic(private)}


def op_direct_message_order(inputs: VectorInput) -> VectorOutput:
    leading, other = ([parse_message(unhex(message)) for message in inputs[side]] for side in ("leading", "other"))
    return {"message_ids": [message["id"].hex() for message in order_thread(leading, other)]}


def op_packet_decode(inputs: VectorInput) -> VectorOutput:
    envelope = parse_envelope(unhex(inputs["data"]))
    return {"id": envelope["id"].hex(), "kind": envelope["kind"]}


def op_packet_verify(inputs: VectorInput) -> VectorOutput:
    data = unhex(inputs["data"])
    envelope = parse_envelope(data)
    identity = ResolvedIdentity(
        [parse_identity_statement(unhex(encoded)) for encoded in inputs["log"]], envelope["member"]
    )
    identity.verify(envelope["kind"], unhex(inputs["coop"]), envelope["epoch"], data)
    return {}


def op_envelope_decrypt(inputs: VectorInput) -> VectorOutput:
    message, private = decrypt_envelope(
        parse_envelope(unhex(inputs["data"])), unhex(inputs["coop"]), unhex(inputs["secret"])
    )
    return {"message_id": message["id"].hex(), "private": None if private is None else format_diagnostic(private)}


def op_packet_batch(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 2**21)
    array_of(0, 256, binary(65, MAX_MESSAGE_BYTES + 1024))(value)
    return {"packets": len(value)}


def op_delivery_results(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 2**21)
    array_of(0, 256, tuple_of(text_field(1, 32), binary(0, 1024)))(value)
    return {"statuses": [verdict for verdict, _ in value]}
