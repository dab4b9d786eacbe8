"""Statements: individually signed messages, such as proposals and ballots, that all nodes gossip and store.

Each statement has a *slot*, a key derived from its kind, author and subject (unrelated to consensus slots). Only the
newest statement per slot is kept, so an author can correct one by replacing it. Versions are compared by `epoch`, which
rises when the author changes keys or restores a backup, and then by `revision`. See protocol/spec/core.md §3.5 and
identity.md §2.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.parameters import MAX_RULES_VERSION
from coopnode.protocol.governance.secret_ballots.progress import TRUSTEE_STEPS

CONTACT = "contact"
INVITATION = "invitation"
APPLICATION = "application"
PROPOSAL = "proposal"
SECOND = "second"
BALLOT = "ballot"
COMMENT = "comment"
OUTCOME = "outcome"
BALLOT_LIST = "ballot_list"
EXHIBIT = "exhibit"
TRUSTEE = "trustee"
WITHDRAWAL = "withdrawal"
AMENDMENT = "amendment"
ENDORSEMENT = "endorsement"
NOMINATION = "nomination"
CANDIDACY = "candidacy"
RESIGNATION = "resignation"
PROXY = "proxy"
ATTESTATION = "attestation"
LEAVE = "leave"
REACTIVATE = "reactivate"
BLOCK = "block"
ACCEPT = "accept"
SKIP = "skip"
FINAL = "final"
RETURN = "return"
RECONVENE = "reconvene"
READY = "ready"
HEARTBEAT = "heartbeat"
RENAME = "rename"
SUPPORT = "support"
VERSION = "version"
SEAT = "seat"

_MS = validation.integer(0, 2**53)
_HASH = validation.binary(32)
_MEMBER = validation.binary(MEMBER_ID_BYTES)
SALT_BYTES = 16
_SALT = validation.binary(SALT_BYTES)
"""Random bytes in a statement whose ID is public, so that nobody can confirm a guess about its content."""
_SLOT = validation.integer(1, 2**48)
_CHAIN_SLOT = validation.integer(0, 2**48)
_TELLER_EPOCH = validation.integer(0, 2**48)
_GROUP = validation.packed_array(32, 1)

HEADER_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(0, 255),
    "kind": validation.text(1, 32),
    "member": _MEMBER,
    "epoch": validation.integer(0, 2**48),
    "revision": validation.integer(0, limits.MAX_INT),
}


def _validate_endpoint(value: Any, name: str) -> None:
    validation.text(1, limits.MAX_ENDPOINT_BYTES)(value, name)
    if not value.startswith(("http://", "https://")):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must begin with http:// or https://")


def _validate_choice(value: Any, name: str) -> None:
    """Validate a ballot's choice: a string, an integer, a list of option indexes or, if it is secret, bytes."""
    if type(value) is bytes:
        validation.blob(1, limits.MAX_SECRET_BALLOT_BYTES)(value, name)
    elif type(value) is str:
        validation.text(1, 32)(value, name)
    elif type(value) is int:
        validation.integer(-(2**53), 2**53)(value, name)
    else:
        validation.array(validation.integer(0, limits.MAX_OPTIONS), 0, limits.MAX_OPTIONS)(value, name)


def _validate_effect(value: Any, name: str) -> None:
    """Validate that a proposal's effect has a `kind` field. Its other fields are validated in `effects`."""
    validation.check_fields(value, {"kind": validation.text(1, 32)}, allow_extra=True)


SLOT_BY_ID = "id"
"""Used as a key field, makes a statement's own ID its key (slot), so that no later statement replaces it."""


class StatementSchema(Struct, frozen=True):
    """The fields of one kind of signed statement. `slot_fields` identify its subject; the newest per subject wins."""

    required: Mapping[str, validation.FieldValidator]
    slot_fields: tuple[str, ...] = ()
    optional: Mapping[str, validation.FieldValidator] | None = None
    allow_extra: bool = False


_WORDING: dict[str, validation.FieldValidator] = {
    "title": validation.text(1, limits.MAX_TITLE_BYTES),
    "text": validation.text(0, limits.MAX_TEXT_BYTES, multiline=True),
    "options": validation.array(validation.text(1, 100), 0, limits.MAX_OPTIONS),
    "seats": validation.integer(1, limits.MAX_OPTIONS),
    "effect": _validate_effect,
}

STATEMENT_SCHEMAS: dict[str, StatementSchema] = {
    # How to reach a member's node. Unknown fields are ignored for forward compatibility.
    CONTACT: StatementSchema(
        {
            "name": validation.text(1, limits.MAX_NAME_BYTES),
            "endpoints": validation.array(_validate_endpoint, 0, limits.MAX_ENDPOINTS),
            # Message relays, which store direct messages while the node is offline.
            "relays": validation.array(_MEMBER, 0, limits.MAX_RELAYS),
        },
        optional={
            "replica": validation.text(1, limits.MAX_REPLICA_BYTES),
            "site": _validate_endpoint,  # where a hosted shop, which has no endpoints, serves its pages
            "software": validation.text(1, 32),
            **dict.fromkeys(("former", "suspended"), validation.array(_MEMBER, 0, limits.MAX_REPORTED_MEMBERS)),
            "encryption_key": _HASH,
            # The members that forward connections to a node behind NAT.
            "circuit_relays": validation.array(_MEMBER, 0, limits.MAX_CIRCUIT_RELAYS),
            # The node was restored and asks for redelivery of all messages since this time.
            "recover_since_ms": _MS,
        },
        allow_extra=True,
    ),
    PROPOSAL: StatementSchema(
        {
            **_WORDING,
            "method": validation.text(1, 32),
            # Applies only if longer than the charter's voting window.
            "window_ms": _MS,
            "hidden": validation.boolean,
            "review_ms": _MS,
        },
        # Each proposal has its own slot, so it cannot be edited.
        slot_fields=("epoch", "revision"),
        # The requested dates for voting come with the IANA time zone in which to show them.
        optional={
            "salt": _SALT,
            "secret": validation.boolean,
            "opens_ms": _MS,
            "closes_ms": _MS,
            "time_zone": validation.text(1, 64),
        },
    ),
    WITHDRAWAL: StatementSchema({"proposal": _HASH}, slot_fields=("proposal",)),
    # A complete substitute for the wording. `base` is the proposal, or the latest amendment that a majority adopted.
    AMENDMENT: StatementSchema(
        {"proposal": _HASH, "base": _HASH, **_WORDING}, slot_fields=("proposal",), optional={"salt": _SALT}
    ),
    ENDORSEMENT: StatementSchema(
        {"proposal": _HASH, "base": _HASH, "amendment": _HASH}, slot_fields=("proposal", "amendment")
    ),
    NOMINATION: StatementSchema({"proposal": _HASH, "candidate": _MEMBER}, slot_fields=("proposal", "candidate")),
    CANDIDACY: StatementSchema({"proposal": _HASH, "accept": validation.boolean}, slot_fields=("proposal",)),
    RESIGNATION: StatementSchema(
        {"office": validation.text(1, limits.MAX_NAME_BYTES), "until_ms": _MS}, slot_fields=("office",)
    ),
    # Without a holder, it revokes the author's proxy.
    PROXY: StatementSchema({"until_ms": _MS}, optional={"holder": _MEMBER}),
    SUPPORT: StatementSchema({"newcomer": _MEMBER}, slot_fields=("newcomer",)),
    VERSION: StatementSchema({"rules": validation.integer(1, MAX_RULES_VERSION)}),
    SEAT: StatementSchema({"declined": validation.boolean, "standby": validation.boolean}),
    SECOND: StatementSchema({"proposal": _HASH}, slot_fields=("proposal",)),
    BALLOT: StatementSchema(
        {"proposal": _HASH, "choice": _validate_choice},
        slot_fields=("proposal",),
        optional={
            "reason": validation.text(1, 2000),
            "earlier": validation.packed_array(32, limits.MAX_EARLIER_BALLOTS),
            "version": validation.integer(1, 2**32),
            "election": _HASH,
            # The voter agrees to closing the poll early; see `early_closing`.
            "final": validation.boolean,
        },
    ),
    # The ballots that a teller had received by closing time; see `ballot_timeliness`.
    BALLOT_LIST: StatementSchema(
        {
            "poll": _HASH,
            "count_index": validation.integer(0, limits.MAX_COUNT_INDEX),
            "part": validation.integer(0, limits.MAX_BALLOT_LIST_PARTS - 1),
            "parts": validation.integer(1, limits.MAX_BALLOT_LIST_PARTS),
            "list_hash": _HASH,
            "count": validation.integer(0, limits.MAX_BALLOT_LIST_PARTS * limits.BALLOT_LIST_PART_IDS),
            "ids": validation.packed_array(32, limits.BALLOT_LIST_PART_IDS),
        },
        slot_fields=("poll", "count_index", "part"),
        optional={
            "base": _HASH,
            "removed_ids": validation.packed_array(32, limits.BALLOT_LIST_PART_IDS),
            "attended": validation.boolean,
        },
    ),
    # Listed ballots that other tellers' lists lack.
    EXHIBIT: StatementSchema(
        {
            "poll": _HASH,
            "count_index": validation.integer(0, limits.MAX_COUNT_INDEX),
            "part": validation.integer(0, 255),
            "ballots": validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 1, 256),
        },
        slot_fields=("poll", "count_index", "part"),
    ),
    # A step of a secret poll's key generation or decryption. Blocks name these by ID, so none may replace another.
    TRUSTEE: StatementSchema(
        {
            "poll": _HASH,
            "attempt": validation.integer(0, 2**32),
            "step": validation.one_of(*TRUSTEE_STEPS),
            "data": validation.blob(1, limits.MAX_TRUSTEE_DATA_BYTES),
        },
        slot_fields=(SLOT_BY_ID,),
    ),
    COMMENT: StatementSchema(
        {
            "proposal": _HASH,
            "number": validation.integer(0, limits.MAX_COMMENTS - 1),
            "text": validation.text(0, limits.MAX_TEXT_BYTES, multiline=True),
        },
        slot_fields=("proposal", "number"),
    ),
    OUTCOME: StatementSchema(
        {"proposal": _HASH, "text": validation.text(0, limits.MAX_TEXT_BYTES, multiline=True)},
        slot_fields=("proposal",),
    ),
    ATTESTATION: StatementSchema(
        {
            "about": _MEMBER,
            "criterion": validation.text(1, limits.MAX_CRITERION_BYTES),
            "until_ms": _MS,
            "reason": validation.text(0, 2000),
        },
        slot_fields=("about", "criterion"),
    ),
    # Statements about one's own status name the latest known slot to prevent replay.
    LEAVE: StatementSchema({"slot": _CHAIN_SLOT, "reason": validation.text(0, 2000)}),
    REACTIVATE: StatementSchema({"slot": _CHAIN_SLOT}),
    RENAME: StatementSchema({"slot": _CHAIN_SLOT, "name": validation.text(1, limits.MAX_NAME_BYTES)}),
    INVITATION: StatementSchema(
        {
            "nonce": validation.binary(16),
            "until_ms": _MS,
            "uses": validation.integer(1, limits.MAX_INVITATION_USES),
        },
        slot_fields=("nonce",),
        optional={"revoked": validation.boolean},
    ),
    APPLICATION: StatementSchema(
        {
            "invitation": _HASH,
            "name": validation.text(1, limits.MAX_NAME_BYTES),
            "log": validation.array(validation.blob(65, limits.MAX_SIGNED_BYTES), 1, limits.MAX_IDENTITY_STATEMENTS),
        },
        slot_fields=("invitation",),
        # Apply to trade without voting rights.
        optional={"associate": validation.boolean},
    ),
    # Conflicting proposals and votes must all be kept as evidence, so each proposal has its own slot and each vote has
    # one per block.
    BLOCK: StatementSchema(
        {
            "teller_epoch": _TELLER_EPOCH,
            "slot": _SLOT,
            "parent": _HASH,
            "time_ms": _MS,
            "actions": validation.array(
                lambda value, name: validation.check_fields(value, {}, allow_extra=True), 0, limits.MAX_BLOCK_ACTIONS
            ),
            "state": _HASH,
        },
        slot_fields=(SLOT_BY_ID,),
        optional={"salt": _SALT},
    ),
    ACCEPT: StatementSchema(
        {"teller_epoch": _TELLER_EPOCH, "slot": _SLOT, "block": _HASH}, slot_fields=("teller_epoch", "slot", "block")
    ),
    SKIP: StatementSchema({"teller_epoch": _TELLER_EPOCH, "slot": _SLOT}, slot_fields=("teller_epoch", "slot")),
    FINAL: StatementSchema(
        {"teller_epoch": _TELLER_EPOCH, "slot": _SLOT, "block": _HASH}, slot_fields=("teller_epoch", "slot", "block")
    ),
    RETURN: StatementSchema({"slot": _CHAIN_SLOT, "nonce": validation.binary(16)}),
    READY: StatementSchema({"slot": _CHAIN_SLOT, "until_ms": _MS}),
    HEARTBEAT: StatementSchema({"updated_at_ms": _MS, "group": _GROUP}),
    # A call has an empty group. Confirmations of different groups are all kept, as evidence.
    RECONVENE: StatementSchema({"parent": _HASH, "updated_at_ms": _MS, "group": _GROUP}, slot_fields=("group",)),
}


class SignedStatement(Struct, frozen=True):
    """A member's signed message that all nodes store, such as a ballot. Check its signature with `verify_statement`."""

    signed: SignedObject
    statement_id: bytes
    kind: str
    member_id: bytes
    epoch: int
    revision: int
    fields: dict[str, Any]

    @property
    def effect(self) -> Effect:
        """What a proposal or amendment does. Until `effects.get_effect_definition` accepts it, rely only on `kind`."""
        effect: Effect = self.fields["effect"]
        return effect

    @property
    def order(self) -> tuple[int, int]:
        """The version, as (key epoch, revision). Of two statements on the same subject, the higher wins."""
        return (self.epoch, self.revision)

    @property
    def slot(self) -> bytes:
        """The 32-byte key for the statement's subject. A newer statement with the same key replaces this one."""
        values = {**self.fields, "epoch": self.epoch, "revision": self.revision, SLOT_BY_ID: self.statement_id}
        return compute_slot(
            self.kind, self.member_id, *(values[name] for name in STATEMENT_SCHEMAS[self.kind].slot_fields)
        )


def compute_slot(kind: str, member_id: bytes, *values: Any) -> bytes:
    """Hash a signed statement's kind, author and subject into its slot key. Only the newest per key is kept."""
    return hashlib.sha256(encode([kind, member_id, *values])).digest()


def is_salted(kind: str) -> bool:
    """Return whether the author of a statement of this kind must add SALT_BYTES random bytes as its `salt`."""
    return "salt" in (STATEMENT_SCHEMAS[kind].optional or {})


def sign_statement(
    kind: str, *, member_id: bytes, epoch: int, revision: int, coop_id: bytes, seed: bytes, fields: dict[str, Any]
) -> SignedStatement:
    """Create a signed statement, such as a ballot. Raises ProtocolError for invalid fields, which may be user input."""
    value = {"v": 1, "kind": kind, "member": member_id, "epoch": epoch, "revision": revision, **fields}
    return decode_statement(signing.sign_object(kind, coop_id, encode(value), seed).to_bytes())


@lru_cache(maxsize=64)  # Whoever looks for an address decodes the members' contact statements.
def decode_statement(data: bytes) -> SignedStatement:
    """Decode a statement of any kind without checking its signature.

    Raises ProtocolError for invalid encoding or shape, unknown_kind or wrong_version.
    """
    signed = signing.parse_signed_object(data, limits.MAX_STATEMENT_BYTES)
    value = decode(signed.body, limits.MAX_STATEMENT_BYTES)
    validation.check_fields(value, HEADER_FIELDS, allow_extra=True)
    schema = STATEMENT_SCHEMAS.get(value["kind"])
    if schema is None:
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, f"unknown statement kind '{value['kind']}'")
    if value["v"] != 1:
        raise ProtocolError(RejectionReason.WRONG_VERSION, f"unsupported {value['kind']} version {value['v']}")
    validation.check_fields(
        value, {**HEADER_FIELDS, **schema.required}, dict(schema.optional or {}), allow_extra=schema.allow_extra
    )
    fields = {name: item for name, item in value.items() if name not in HEADER_FIELDS}
    return SignedStatement(
        signed, signed.object_id, value["kind"], value["member"], value["epoch"], value["revision"], fields
    )


def decode_statement_as(data: bytes, kind: str) -> SignedStatement:
    """Decode a statement and raise ProtocolError (unknown_kind) unless it is of the given kind."""
    statement = decode_statement(data)
    if statement.kind != kind:
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, f"expected a statement of kind {kind}, got {statement.kind}")
    return statement


def verify_statement(statement: SignedStatement, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify the author's signature. Raises ProtocolError (bad_signature, epoch_not_fenced, identity_frozen)."""
    identity.verify(statement.signed, statement.kind, coop_id, statement.epoch)


def check_statement_supersedes(new: SignedStatement, current: SignedStatement | None) -> None:
    """Raise ProtocolError unless the signed statement `new` is a newer version than `current`.

    The error's reason is `superseded` if `new` is older or identical. It is `equivocation` if the two have the same
    version but different content.
    """
    if current is None or new.order > current.order:
        return
    if new.order == current.order and new.statement_id != current.statement_id:
        raise ProtocolError(
            RejectionReason.EQUIVOCATION, f"the author signed two different {new.kind}s with the same revision"
        )
    raise ProtocolError(RejectionReason.SUPERSEDED, f"this or a newer {new.kind} from this author is already known")


IdentityLookup = Callable[[bytes], MemberIdentity | None]
"""Returns a member's identity, or None if it is unknown."""


def verify_author(statement: SignedStatement, coop_id: bytes, get_identity: IdentityLookup) -> None:
    """Look up the author's identity and verify the signature.

    Raises ProtocolError (unknown_author), or as `verify_statement` does.
    """
    identity = get_identity(statement.member_id)
    if identity is None:
        raise ProtocolError(
            RejectionReason.UNKNOWN_AUTHOR, f"the identity of the {statement.kind}'s author is unknown to this node"
        )
    verify_statement(statement, coop_id, identity)
