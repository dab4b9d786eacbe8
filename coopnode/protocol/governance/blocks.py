"""Encoding of the genesis (the co-op's founding document), consensus blocks and finality certificates.

A quorum of tellers' final votes for a block also finalizes its ancestors, so a certificate holds one or more blocks and
the final votes for the last. Blocks are for members only. Outsiders get their headers, which commit to the actions by
hash. Validation is in `block_validation`. See protocol/spec/core.md §5 and consensus.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto import identity, signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.charter import RuleRow, validate_charter
from coopnode.protocol.governance.statements import BLOCK, FINAL, RECONVENE, STATEMENT_SCHEMAS, SignedStatement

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
        validation.text(0, limits.MAX_POLICY_TEXT_BYTES)(value, name)
    else:
        validation.integer(-(2**53), 2**53)(value, name)


_GENESIS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "kind": validation.one_of(GENESIS_DOMAIN),
    "name": validation.text(1, limits.MAX_NAME_BYTES),
    "founders": validation.array(validation.binary(MEMBER_ID_BYTES), 1, limits.MAX_FOUNDERS),
    "time_ms": validation.integer(0, 2**53),
    "nonce": validation.binary(16),
    "charter": validate_charter,
    "policy": _validate_policy,
}
_GENESIS_OPTIONAL = {
    "names": validation.array(validation.text(1, limits.MAX_NAME_BYTES), 1, limits.MAX_FOUNDERS),
    "predecessors": validation.array(validation.binary(32), 1, limits.MAX_PREDECESSORS),
}
_BUNDLE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("body", validation.blob(1, limits.MAX_STATEMENT_BYTES)),
    ("signatures", validation.array(validation.binary(64), 1, limits.MAX_FOUNDERS)),
    ("identities", validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 1, 4 * limits.MAX_FOUNDERS)),
)
_CERTIFICATE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("blocks", validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 1, limits.MAX_CERTIFICATE_BLOCKS)),
    ("finals", validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 1, limits.MAX_TELLERS)),
    ("calls", validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 0, 10_000)),
)
_HEADER: tuple[tuple[str, validation.FieldValidator], ...] = (
    *(
        (name, STATEMENT_SCHEMAS[BLOCK].required[name])
        for name in ("teller_epoch", "slot", "parent", "time_ms", "state")
    ),
    ("body", validation.binary(32)),
)
HEADERS = validation.array(validation.tuple_of(*_HEADER), 0, limits.MAX_CERTIFICATE_BLOCKS)
"""Validates a list of results of `BlockHeader.to_row`."""
_HEADER_CERTIFICATE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("headers", validation.array(validation.tuple_of(*_HEADER), 1, limits.MAX_CERTIFICATE_BLOCKS)),
    *_CERTIFICATE[1:],
)


class CoopGenesis(Struct, frozen=True):
    """The verified founding document of a co-op, signed by all founders. Its hash is the co-op ID."""

    coop_id: bytes
    name: str
    founders: tuple[MemberIdentity, ...]
    time_ms: int
    charter: Mapping[str, RuleRow]
    """Voting rules that differ from the defaults, by class of decision."""
    policy: Mapping[str, int | str]
    bundle: bytes
    predecessors: tuple[bytes, ...] = ()
    """IDs of the co-ops that this one claims to continue, oldest first."""
    founder_names: Mapping[bytes, str] = msgspec.field(default_factory=dict)
    """The founders' trading names by member ID; empty if the genesis gives none."""

    @property
    def origin_id(self) -> bytes:
        """The ID of the oldest predecessor, or else the co-op ID.

        Direct messages, goal room entries and testimonials are signed with it, so they remain valid in a successor.
        """
        return self.predecessors[0] if self.predecessors else self.coop_id


def encode_genesis_body(
    *,
    name: str,
    founders: Iterable[bytes],
    time_ms: int,
    nonce: bytes,
    policy: Mapping[str, int | str],
    charter: Mapping[str, RuleRow] | None = None,
    predecessors: Sequence[bytes] = (),
    founder_names: Mapping[bytes, str] | None = None,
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
            **({"names": [name for _, name in sorted(founder_names.items())]} if founder_names else {}),
            **({"predecessors": list(predecessors)} if predecessors else {}),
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
    body: bytes = validation.check_row(decode(bundle, limits.MAX_MESSAGE_BYTES), _BUNDLE)[0]
    return hashlib.sha256(body).digest()


def verify_genesis(bundle: bytes, coop_id: bytes) -> CoopGenesis:
    """Decode the co-op's signed founding document and verify it against a co-op ID from a trusted source.

    Raises ProtocolError (wrong_coop, wrong_version, not_canonical, unknown_author, bad_signature), or for invalid
    encoding or identities.
    """
    body, signatures, log = validation.check_row(decode(bundle, limits.MAX_MESSAGE_BYTES), _BUNDLE)
    if hashlib.sha256(body).digest() != coop_id:
        raise ProtocolError(RejectionReason.WRONG_COOP, "the genesis does not match the co-op ID")
    value = decode(body, limits.MAX_STATEMENT_BYTES)
    validation.check_version(value, "a charter")
    validation.check_fields(value, _GENESIS, _GENESIS_OPTIONAL)
    if value["founders"] != sorted(set(value["founders"])):
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "the founders must be sorted and unique")
    if len(value.get("names", value["founders"])) != len(value["founders"]):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "the genesis needs exactly one name per founder, or none")
    identity_by_id = resolve_identities(log)
    if len(signatures) != len(value["founders"]):
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the genesis needs exactly one signature per founder")
    founders = []
    for member_id, signature in zip(value["founders"], signatures, strict=True):
        identity = identity_by_id.get(member_id)
        if identity is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the identity of a founder is missing")
        _verify_founder_signature(SignedObject(signature, body), coop_id, identity)
        founders.append(identity)
    predecessors = tuple(value.get("predecessors", ()))
    return CoopGenesis(
        coop_id,
        value["name"],
        tuple(founders),
        value["time_ms"],
        value["charter"],
        value["policy"],
        bundle,
        predecessors,
        dict(zip(value["founders"], value.get("names", ()), strict=False)),
    )


def verify_founder_key(genesis: CoopGenesis, member_id: bytes, key: bytes) -> None:
    """Raise ProtocolError (bad_signature) unless the founder `member_id` signed the genesis with `key`.

    `verify_genesis` also accepts a key that the founder has replaced, since it knows only the history in the bundle.
    """
    body, signatures, _ = decode(genesis.bundle, limits.MAX_MESSAGE_BYTES)
    index = [founder.member_id for founder in genesis.founders].index(member_id)
    signing.verify_object(SignedObject(signatures[index], body), GENESIS_DOMAIN, genesis.coop_id, key)


def _verify_founder_signature(signed: SignedObject, coop_id: bytes, founder: MemberIdentity) -> None:
    """Accept the founder's first or latest key. Someone who rotated keys before founding no longer has the first."""
    try:
        signing.verify_object(signed, GENESIS_DOMAIN, coop_id, founder.log[0].key)
    except ProtocolError:
        signing.verify_object(signed, GENESIS_DOMAIN, coop_id, founder.current.key)


def resolve_identities(log: Iterable[bytes]) -> dict[bytes, MemberIdentity]:
    """Decode the signed key changes of several members and return their identities by member ID."""
    logs = identity.group_by_member(map(identity.decode_identity_statement, log))
    return {member_id: identity.resolve_identity(member_log, member_id) for member_id, member_log in logs.items()}


@dataclass(frozen=True)
class BlockHeader:
    """The public part of a block, from which its ID is computed."""

    teller_epoch: int
    slot: int
    parent: bytes
    time_ms: int
    state_hash: bytes
    body_hash: bytes
    """ID of the block's signed statement. The statement's salt keeps outsiders from guessing the actions."""

    @cached_property
    def block_id(self) -> bytes:
        """SHA-256 of the encoded header: 32 bytes."""
        return hashlib.sha256(encode(self.to_row())).digest()

    def to_row(self) -> list[Any]:
        """Return the header's fields in their wire order."""
        return [self.teller_epoch, self.slot, self.parent, self.time_ms, self.state_hash, self.body_hash]


@dataclass(frozen=True)
class Block(BlockHeader):
    """A decoded block. Validate it with `validate_block`."""

    statement: SignedStatement
    actions: tuple[dict[str, Any], ...]

    @property
    def leader(self) -> bytes:
        """Member ID of the block's proposer."""
        return self.statement.member_id


@dataclass(frozen=True)
class HeaderCertificate:
    """The public part of a finality certificate, as state proofs carry it."""

    blocks: tuple[BlockHeader, ...]
    """In chain order."""
    finals: tuple[SignedStatement, ...]
    """The tellers' votes to finalize the last block."""
    calls: tuple[SignedStatement, ...] = ()
    """Members' signed calls to replace unresponsive tellers, if that happened."""


@dataclass(frozen=True)
class FinalityCertificate(HeaderCertificate):
    """Blocks with the votes that finalize them. Verify it with `verify_certificate`."""

    blocks: tuple[Block, ...]


def parse_block(statement: SignedStatement) -> Block:
    """Return the block contained in a signed statement of kind `block`."""
    fields = statement.fields
    return Block(
        fields["teller_epoch"],
        fields["slot"],
        fields["parent"],
        fields["time_ms"],
        fields["state"],
        statement.statement_id,
        statement,
        tuple(fields["actions"]),
    )


def encode_certificate(
    blocks: Iterable[Block], finals: Iterable[SignedStatement], calls: Iterable[SignedStatement] = ()
) -> bytes:
    """Encode a finality certificate: blocks, the votes for them and any members' calls to replace the tellers.

    Votes and calls are sorted by member ID.
    """
    return encode(
        [[block.statement.signed.to_bytes() for block in blocks], _sort_by_author(finals), _sort_by_author(calls)]
    )


def decode_certificate(data: bytes) -> FinalityCertificate:
    """Decode a finality certificate without verifying it."""
    blocks, finals, calls = validation.check_row(decode(data, limits.MAX_MESSAGE_BYTES), _CERTIFICATE)
    return FinalityCertificate(
        tuple(map(parse_block, _decode_all(blocks, BLOCK))), _decode_all(finals, FINAL), _decode_all(calls, RECONVENE)
    )


def encode_header_certificate(certificate: HeaderCertificate) -> bytes:
    """Encode a certificate with headers in place of blocks. No action is included, even if the blocks are complete."""
    headers = [header.to_row() for header in certificate.blocks]
    return encode([headers, _sort_by_author(certificate.finals), _sort_by_author(certificate.calls)])


def decode_header_certificate(data: bytes) -> HeaderCertificate:
    """Decode a header certificate without verifying it."""
    headers, finals, calls = validation.check_row(decode(data, limits.MAX_MESSAGE_BYTES), _HEADER_CERTIFICATE)
    return HeaderCertificate(
        tuple(BlockHeader(*row) for row in headers), _decode_all(finals, FINAL), _decode_all(calls, RECONVENE)
    )


def _sort_by_author(group: Iterable[SignedStatement]) -> list[bytes]:
    return [statement.signed.to_bytes() for statement in sorted(group, key=lambda statement: statement.member_id)]


def _decode_all(group: Iterable[bytes], kind: str) -> tuple[SignedStatement, ...]:
    return tuple(statements.decode_statement_as(data, kind) for data in group)
