"""Encoding of the genesis (the co-op's founding document), consensus blocks and finality certificates.

A quorum of tellers' final votes for a block also finalizes its ancestors, so a certificate holds one or more blocks and
the final votes for the last. Validation is in `block_validation`. See protocol/spec/consensus.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.crypto import identity, signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.charter import RuleRow, validate_charter
from coopnode.protocol.governance.statements import BLOCK, FINAL, RECONVENE, SignedStatement
from coopnode.protocol.limits import (
    MAX_CERTIFICATE_BLOCKS,
    MAX_FOUNDERS,
    MAX_MESSAGE_BYTES,
    MAX_NAME_BYTES,
    MAX_POLICY_TEXT_BYTES,
    MAX_SIGNED_BYTES,
    MAX_STATEMENT_BYTES,
    MAX_TELLERS,
)

GENESIS_DOMAIN = "genesis"


def _validate_policy(value: Any, name: str) -> None:
    if type(value) is not dict or len(value) > 64:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be a map of at most 64 entries")
    for key, item in value.items():
        validation.text(1, 64)(key, name)
        validate_policy_value(item, key)


def validate_policy_value(value: Any, name: str) -> None:
    """Validate a policy parameter's value, which is a string or an integer."""
    if type(value) is str:
        validation.text(0, MAX_POLICY_TEXT_BYTES)(value, name)
    else:
        validation.integer(-(2**53), 2**53)(value, name)


_GENESIS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "kind": validation.one_of(GENESIS_DOMAIN),
    "name": validation.text(1, MAX_NAME_BYTES),
    "founders": validation.array(validation.binary(MEMBER_ID_BYTES), 1, MAX_FOUNDERS),
    "time_ms": validation.integer(0, 2**53),
    "nonce": validation.binary(16),
    "charter": validate_charter,
    "policy": _validate_policy,
}
_BUNDLE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("body", validation.blob(1, MAX_STATEMENT_BYTES)),
    ("signatures", validation.array(validation.binary(64), 1, MAX_FOUNDERS)),
    ("identities", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 1, 4 * MAX_FOUNDERS)),
)
_CERTIFICATE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("blocks", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 1, MAX_CERTIFICATE_BLOCKS)),
    ("finals", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 1, MAX_TELLERS)),
    ("calls", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 0, 10_000)),
)


@dataclass(frozen=True, slots=True)
class CoopGenesis:
    """The verified founding document of a co-op, signed by all founders. Its hash is the co-op ID."""

    coop_id: bytes
    name: str
    founders: tuple[MemberIdentity, ...]
    time_ms: int
    charter: Mapping[str, RuleRow]
    """Voting rules that differ from the defaults, by class of decision."""
    policy: Mapping[str, int | str]
    bundle: bytes


def encode_genesis_body(
    *,
    name: str,
    founders: Iterable[bytes],
    time_ms: int,
    nonce: bytes,
    policy: Mapping[str, int | str],
    charter: Mapping[str, RuleRow] | None = None,
) -> bytes:
    """Encode the co-op's founding document (genesis), whose SHA-256 is the co-op ID."""
    return encode(
        {
            "v": 1,
            "kind": GENESIS_DOMAIN,
            "name": name,
            "founders": sorted(founders),
            "time_ms": time_ms,
            "nonce": nonce,
            "charter": {decision: list(rule) for decision, rule in (charter or {}).items()},
            "policy": dict(policy),
        }
    )


def sign_genesis(body: bytes, seed: bytes) -> bytes:
    """Return one founder's 64-byte signature of the co-op's founding document (genesis)."""
    return signing.sign_object(GENESIS_DOMAIN, hashlib.sha256(body).digest(), body, seed).signature


def encode_genesis_bundle(body: bytes, signatures: Sequence[bytes], identity_log: Iterable[bytes]) -> bytes:
    """Bundle the co-op's founding document with the founders' signatures (by member ID) and key histories."""
    return encode([body, list(signatures), list(identity_log)])


def compute_coop_id(bundle: bytes) -> bytes:
    """Return the co-op ID of a signed founding document. The caller must compare it with the expected ID."""
    body: bytes = validation.check_row(decode(bundle, MAX_MESSAGE_BYTES), _BUNDLE)[0]
    return hashlib.sha256(body).digest()


def verify_genesis(bundle: bytes, coop_id: bytes) -> CoopGenesis:
    """Decode the co-op's signed founding document and verify it against a co-op ID from a trusted source.

    Raises ProtocolError (wrong_coop, wrong_version, not_canonical, unknown_author, bad_signature), or for invalid
    encoding or identities.
    """
    body, signatures, log = validation.check_row(decode(bundle, MAX_MESSAGE_BYTES), _BUNDLE)
    if hashlib.sha256(body).digest() != coop_id:
        raise ProtocolError(RejectionReason.WRONG_COOP, "the genesis does not match the co-op ID")
    value = decode(body, MAX_STATEMENT_BYTES)
    validation.check_version(value, "a charter")
    validation.check_fields(value, _GENESIS)
    if value["founders"] != sorted(set(value["founders"])):
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "the founders must be sorted and unique")
    identity_by_id = resolve_identities(log)
    if len(signatures) != len(value["founders"]):
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the genesis needs exactly one signature per founder")
    founders = []
    for member_id, signature in zip(value["founders"], signatures, strict=True):
        identity = identity_by_id.get(member_id)
        if identity is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the identity of a founder is missing")
        signed = SignedObject(signature, body)
        signing.verify_object(signed, GENESIS_DOMAIN, coop_id, identity.get_key_for_epoch(identity.log[0].epoch))
        founders.append(identity)
    return CoopGenesis(
        coop_id, value["name"], tuple(founders), value["time_ms"], value["charter"], value["policy"], bundle
    )


def resolve_identities(log: Iterable[bytes]) -> dict[bytes, MemberIdentity]:
    """Decode the signed key changes of several members and return their identities by member ID."""
    by_statement = {statement.statement_id: statement for statement in map(identity.decode_identity_statement, log)}
    logs: dict[bytes, list[identity.IdentityStatement]] = {}
    for statement in by_statement.values():
        first = statement
        while first.prev is not None and first.prev in by_statement:
            first = by_statement[first.prev]
        logs.setdefault(first.member_id, []).append(statement)
    return {member_id: identity.resolve_identity(member_log, member_id) for member_id, member_log in logs.items()}


@dataclass(frozen=True, slots=True)
class Block:
    """A decoded block. Validate it with `validate_block`."""

    statement: SignedStatement
    teller_epoch: int
    slot: int
    parent: bytes
    time_ms: int
    actions: tuple[dict[str, Any], ...]
    state_hash: bytes

    @property
    def block_id(self) -> bytes:
        """SHA-256 of the body: 32 bytes."""
        return self.statement.statement_id

    @property
    def leader(self) -> bytes:
        """Member ID of the block's proposer."""
        return self.statement.member_id


@dataclass(frozen=True, slots=True)
class FinalityCertificate:
    """Blocks with the votes that finalize them. Verify it with `verify_certificate`."""

    blocks: tuple[Block, ...]
    """In chain order."""
    finals: tuple[SignedStatement, ...]
    """The tellers' votes to finalize the last block."""
    calls: tuple[SignedStatement, ...] = ()
    """Members' signed calls to replace unresponsive tellers, if that happened."""


def parse_block(statement: SignedStatement) -> Block:
    """Return the block contained in a signed statement of kind `block`."""
    fields = statement.fields
    return Block(
        statement,
        fields["teller_epoch"],
        fields["slot"],
        fields["parent"],
        fields["time_ms"],
        tuple(fields["actions"]),
        fields["state"],
    )


def encode_certificate(
    blocks: Iterable[Block], finals: Iterable[SignedStatement], calls: Iterable[SignedStatement] = ()
) -> bytes:
    """Encode a finality certificate: blocks, the votes for them and any members' calls to replace the tellers.

    Votes and calls are sorted by member ID.
    """
    groups = [sorted(group, key=lambda statement: statement.member_id) for group in (finals, calls)]
    return encode(
        [
            [block.statement.signed.to_bytes() for block in blocks],
            *([statement.signed.to_bytes() for statement in group] for group in groups),
        ]
    )


def decode_certificate(data: bytes) -> FinalityCertificate:
    """Decode a finality certificate without verifying it."""
    blocks, finals, calls = validation.check_row(decode(data, MAX_MESSAGE_BYTES), _CERTIFICATE)
    return FinalityCertificate(
        tuple(parse_block(statements.decode_statement_as(block, BLOCK)) for block in blocks),
        tuple(statements.decode_statement_as(final, FINAL) for final in finals),
        tuple(statements.decode_statement_as(call, RECONVENE) for call in calls),
    )
