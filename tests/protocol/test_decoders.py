"""Mutation tests for every decoder: truncation, trailing bytes and single-byte changes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from coopnode.protocol.catalog import chunks, head, proof, trie
from coopnode.protocol.crypto import identity
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import entry, testimonial
from coopnode.protocol.governance import block_validation, blocks, invitation, statements
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.p2p import messages
from tests.protocol.builders import (
    COOP,
    IdentityScenario,
    MemoryCatalog,
    derive_bytes,
    make_coop,
    make_listing,
    make_listings,
    make_member,
)
from tests.protocol.goal_rooms.entries import COMMENTS, SALT, make_entry
from tests.protocol.goal_rooms.testimonials import make_testimonial
from tests.protocol.governance.sample_statements import EXAMPLE_FIELDS
from tests.protocol.messaging.sample_envelopes import SAMPLES
from tests.protocol.messaging.sample_messages import PRIVATE_PART, make_message
from tests.protocol.p2p.sample_messages import EXAMPLES

pytestmark = pytest.mark.quick


AUTHOR = make_member(1)
CATALOG = MemoryCatalog({"listing": make_listings(40), "stock": {b"sku-1\0": b"\x80"}})
HEAD = CATALOG.sign_head(AUTHOR)


@dataclass(frozen=True)
class DecoderCase:
    """Valid bytes, and a function that decodes and verifies them into a comparable value."""

    name: str
    valid: bytes
    decode: Callable[[bytes], Any]


def decode_and_verify_head(data: bytes) -> Any:
    decoded = head.decode_head(data)
    head.verify_head(decoded, COOP, AUTHOR.identity)
    return decoded


def decode_and_verify_statement(data: bytes) -> Any:
    decoded = statements.decode_statement(data)
    statements.verify_statement(decoded, COOP, AUTHOR.identity)
    return decoded


SAMPLE_COOP = make_coop(2)
NEWCOMER = make_member(9)
CERTIFICATE = SAMPLE_COOP.make_certificate(SAMPLE_COOP.make_block(SAMPLE_COOP.make_admit_action(NEWCOMER)))


def decode_and_verify_certificate(data: bytes) -> Any:
    return block_validation.verify_certificate(
        blocks.decode_certificate(data), SAMPLE_COOP.state, SAMPLE_COOP.action_context
    )


RECORDS = CATALOG.records_under("listing", "3")
CHUNK = chunks.encode_chunk(RECORDS)
CHUNK_SUMMARY = CATALOG.summary("listing", "3")


def decode_and_verify_deltas(data: bytes) -> Any:
    decoded = chunks.decode_delta({"listing": data})
    if chunks.summarize_delta({"listing": data}) != DELTA_SUMMARY:
        raise ProtocolError(RejectionReason.DELTA_MISMATCH, "the deltas do not match the head")
    return decoded


DELTA_BODIES = chunks.encode_delta({"listing": {b"sku-1": b"\x80", b"sku-2": None, b"sku-3": encode({"title": "x"})}})
DELTA_SUMMARY = chunks.summarize_delta(DELTA_BODIES)
KEY, VALUE = make_listing(7)
PROOF = proof.build_record_proof(
    CATALOG.summaries(),
    "listing",
    KEY,
    lambda prefix: CATALOG.entries_under("listing", prefix),
    lambda prefix: CATALOG.summary("listing", prefix),
)


def decode_and_verify_proof(data: bytes) -> Any:
    result = proof.verify_record_proof(data, HEAD, "listing", KEY)
    result.check_value(KEY, VALUE)
    return result


def decode_and_verify_message(data: bytes) -> Any:
    decoded = messages_module.decode_direct_message(data)
    messages_module.verify_direct_message(decoded, COOP, AUTHOR.identity)
    return decoded


def decode_and_verify_content(data: bytes) -> Any:
    decoded, private = messages_module.decode_plaintext(data)
    messages_module.verify_direct_message(decoded, COOP, AUTHOR.identity)
    return decoded, messages_module.decode_private_part(decoded, private)


def decode_and_verify_envelope(data: bytes) -> Any:
    decoded = envelopes.decode_packet(data)
    envelopes.verify_packet(decoded, COOP, AUTHOR.identity)
    return decoded


ENTRY = make_entry()
TESTIMONIAL = make_testimonial(
    AUTHOR, subject=make_member(2).member_id, buyer=messages_module.make_party_id(AUTHOR.member_id)
)


def decode_and_verify_entry(data: bytes) -> Any:
    decoded = entry.decode_entry(data)
    entry.verify_entry(decoded, COOP, AUTHOR.identity)
    return decoded


def decode_and_verify_testimonial(data: bytes) -> Any:
    decoded = testimonial.decode_testimonial(data)
    testimonial.verify_testimonial(decoded, COOP, AUTHOR.identity)
    return decoded


SECOND_IDENTITY_STATEMENT = IdentityScenario("A1 -> A2").statements["A2"].signed.to_bytes()

SIGNED = [
    DecoderCase("head", HEAD.signed.to_bytes(), decode_and_verify_head),
    *[
        DecoderCase(
            kind, AUTHOR.sign_statement(kind, **EXAMPLE_FIELDS[kind]).signed.to_bytes(), decode_and_verify_statement
        )
        for kind in EXAMPLE_FIELDS
    ],
    DecoderCase("first identity statement", AUTHOR.log[0], identity.decode_identity_statement),
    DecoderCase("second identity statement", SECOND_IDENTITY_STATEMENT, identity.decode_identity_statement),
    DecoderCase(
        "genesis bundle", SAMPLE_COOP.genesis.bundle, lambda data: blocks.verify_genesis(data, SAMPLE_COOP.coop_id)
    ),
    DecoderCase(
        "finalized block",
        blocks.encode_certificate(CERTIFICATE.blocks, CERTIFICATE.finals),
        decode_and_verify_certificate,
    ),
    DecoderCase("operations", DELTA_BODIES["listing"], decode_and_verify_deltas),
    DecoderCase("proof", PROOF, decode_and_verify_proof),
    DecoderCase("letter", make_message().signed.to_bytes(), decode_and_verify_message),
    DecoderCase(
        "message content",
        messages_module.encode_plaintext(make_message(private=PRIVATE_PART), PRIVATE_PART),
        decode_and_verify_content,
    ),
    *[DecoderCase(kind, decoded.to_bytes(), decode_and_verify_envelope) for kind, decoded in SAMPLES.items()],
    DecoderCase("entry", ENTRY.signed.to_bytes(), decode_and_verify_entry),
    DecoderCase(
        "words",
        entry.encode_payload(COMMENTS, SALT),
        lambda data: entry.decode_payload(ENTRY, data),
    ),
    DecoderCase("testimonial", TESTIMONIAL.signed.to_bytes(), decode_and_verify_testimonial),
]
UNSIGNED = [
    DecoderCase(type(decoded).__name__, messages.encode_wire_message(decoded), messages.decode_wire_message)
    for decoded in EXAMPLES
]


def format_case_id(example: DecoderCase) -> str:
    return example.name.replace(" ", "-")


def mutate_each_byte(valid: bytes) -> list[bytes]:
    """Return copies of `valid` with one byte XORed by one of up to five masks, for every position."""
    mutations = []
    for index, byte in enumerate(valid):
        random_mask = derive_bytes(index)[0] or 1
        for mask in {0x01, 0x80, 0x10, 0xFF, random_mask}:
            mutations.append(valid[:index] + bytes([byte ^ mask]) + valid[index + 1 :])
    return mutations


@pytest.mark.parametrize("example", [*SIGNED, *UNSIGNED], ids=format_case_id)
def test_valid_bytes_are_accepted(example: DecoderCase) -> None:
    assert example.decode(example.valid) == example.decode(example.valid)


@pytest.mark.parametrize("example", [*SIGNED, *UNSIGNED], ids=format_case_id)
def test_truncated_bytes_are_rejected(example: DecoderCase) -> None:
    for length in range(len(example.valid)):
        with pytest.raises(ProtocolError):
            example.decode(example.valid[:length])


@pytest.mark.parametrize("example", [*SIGNED, *UNSIGNED], ids=format_case_id)
def test_trailing_bytes_are_rejected(example: DecoderCase) -> None:
    for suffix in (b"\0", b"\xc0", b"\xff", example.valid):
        with pytest.raises(ProtocolError):
            example.decode(example.valid + suffix)


@pytest.mark.parametrize("example", SIGNED, ids=format_case_id)
@pytest.mark.batch
def test_signed_or_hashed_bytes_reject_any_single_byte_change(example: DecoderCase) -> None:
    for mutated in mutate_each_byte(example.valid):
        with pytest.raises(ProtocolError):
            example.decode(mutated)


@pytest.mark.parametrize("example", UNSIGNED, ids=format_case_id)
def test_mutated_wire_message_is_rejected_or_differs(example: DecoderCase) -> None:
    original = example.decode(example.valid)
    for mutated in mutate_each_byte(example.valid):
        try:
            assert example.decode(mutated) != original
        except ProtocolError:
            continue


def test_mutated_chunk_is_rejected_or_has_same_records() -> None:
    """Deflate can encode the same content in several ways (e.g. the level byte), and only the content is signed."""
    valid = chunks.decode_chunk(CHUNK, "3")
    assert trie.summarize_entries(valid.entries, 1) == CHUNK_SUMMARY
    equivalent_count = 0
    for mutated in [*mutate_each_byte(CHUNK), *(CHUNK[:length] for length in range(len(CHUNK))), CHUNK + b"\0"]:
        try:
            chunk = chunks.decode_chunk(mutated, "3")
        except ProtocolError:
            continue
        if trie.summarize_entries(chunk.entries, 1) == CHUNK_SUMMARY:
            assert chunk == valid
            equivalent_count += 1
    assert equivalent_count <= 4


@pytest.mark.parametrize("accept", [chunks.decode_delta, chunks.summarize_delta])
def test_mutated_deltas_decode_or_raise_protocol_error(accept: Callable[[dict[str, bytes]], Any]) -> None:
    body = DELTA_BODIES["listing"]
    assert accept({"listing": body})
    for mutated in [*mutate_each_byte(body), *(body[:length] for length in range(len(body)))]:
        try:
            accept({"listing": mutated})
        except ProtocolError:
            continue


INVITATION = invitation.InvitationCode(
    SAMPLE_COOP.coop_id, SAMPLE_COOP.make_invitation(), ("https://a.example", "http://b")
)
INVITATION_TEXT = invitation.format_invitation(INVITATION)


def decode_and_verify_invitation(text: str) -> invitation.InvitationCode:
    decoded = invitation.parse_invitation(text)
    statements.verify_statement(decoded.statement, decoded.coop_id, SAMPLE_COOP.members[0].identity)
    return decoded


def test_invitation_rejects_any_change_outside_its_addresses() -> None:
    assert decode_and_verify_invitation(INVITATION_TEXT) == INVITATION
    addresses_start = len(INVITATION_TEXT) - 40
    for index, char in enumerate(INVITATION_TEXT):
        for other in {"A", "_", "0", "z", "=", "é", "\0"} - {char}:
            changed = INVITATION_TEXT[:index] + other + INVITATION_TEXT[index + 1 :]
            try:
                decoded = decode_and_verify_invitation(changed)
            except ProtocolError:
                continue
            assert index > addresses_start
            assert decoded != INVITATION
            assert decoded.statement == INVITATION.statement
    for length in range(len(INVITATION_TEXT)):
        with pytest.raises(ProtocolError):
            decode_and_verify_invitation(INVITATION_TEXT[:length])
    for suffix in ("A", "AA", "=", "!"):
        with pytest.raises(ProtocolError):
            decode_and_verify_invitation(INVITATION_TEXT + suffix)


@pytest.mark.parametrize("seed", range(40))
def test_random_bytes_are_rejected_by_every_decoder(seed: int) -> None:
    noise = b"".join(derive_bytes(f"noise {seed} {part}") for part in range(4))
    decoders = [example.decode for example in (*SIGNED, *UNSIGNED)]
    decoders += [lambda data: chunks.decode_chunk(data, ""), lambda data: decode(data, 1000)]
    for decoder in decoders:
        for data in (noise, noise[:1] * 128, bytes(65) + noise):
            with pytest.raises(ProtocolError):
                decoder(data)
