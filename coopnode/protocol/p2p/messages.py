"""Peer-to-peer wire messages and their encoding.

A message is a MessagePack array that starts with its type number. Unlike signed objects it need not be canonical, but
every field is validated on decoding. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, ClassVar, get_args

import msgpack
from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.encoding import check_value_count, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import (
    MAX_COLLECTIONS,
    MAX_ITEMS,
    MAX_MESSAGE_BYTES,
    MAX_RETRY_MS,
    MAX_STREAM,
    MAX_TRIE_PREFIXES,
)
from coopnode.protocol.p2p.circuits import CircuitMessage
from coopnode.protocol.p2p.dial_back import DialBackRequest, DialBackResponse
from coopnode.protocol.p2p.message_fields import (
    COLLECTION,
    HANDSHAKE_PROOF,
    HASH,
    HEAD,
    HEADS,
    IDENTITY_LOG,
    IDS,
    MEMBER,
    RANGE_FINGERPRINT,
    RECON_KEYS,
    REPLICA,
    SEGMENT,
    SHORT_ID,
    SHORT_IDS,
    STATEMENTS,
    STREAM,
    U32,
    U64,
    make_ranges_validator,
    validate_prefix,
    validate_trie_node,
)


class HelloMessage(Struct, frozen=True):
    """First handshake message: the sender's identity and process instance."""

    version: int
    coop_id: bytes
    member_id: bytes
    instance: bytes
    log: list[bytes]
    """The sender's signed key changes, so that a node that does not know the sender can verify its handshake."""
    number: ClassVar[int] = 1
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        validation.integer(0, 255),
        HASH,
        MEMBER,
        SHORT_ID,
        IDENTITY_LOG,
    )


class AuthMessage(Struct, frozen=True):
    """Signature over both hellos, proving possession of the key for this session."""

    signature: bytes
    number: ClassVar[int] = 2
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (validation.binary(64),)


class StatusMessage(Struct, frozen=True):
    """First message after the handshake: the sender's latest block and which versions of the recipient's catalogs it
    has.

    `replica` says how much of other members' catalogs the sender stores. It defaults to everything.
    """

    slot: int
    block_id: bytes
    store_nonce: bytes
    your_heads: list[bytes]
    time_ms: int = 0
    """The sender's wall clock, or 0 if it does not say."""
    replica: str = ReplicaMode.FULL
    number: ClassVar[int] = 10
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U64,
        HASH,
        SHORT_ID,
        validation.array(HEAD, 0, MAX_STREAM + 1),
        U64,
        REPLICA,
    )


class PushMessage(Struct, frozen=True):
    """Pushes new signed objects: catalog heads (versions), statements such as ballots, and key changes."""

    heads: list[bytes]
    statements: list[bytes]
    identities: list[bytes]
    number: ClassVar[int] = 11
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (HEADS, STATEMENTS, STATEMENTS)


class ChangesRequest(Struct, frozen=True):
    """Request for the gossip items that the peer has stored since position `cursor`.

    `store_nonce` identifies the database in which that position is valid.
    """

    request: int
    store_nonce: bytes
    cursor: int
    frontier: bytes
    number: ClassVar[int] = 12
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, SHORT_ID, U64, HASH)


class ChangesResponse(Struct, frozen=True):
    """Gossip items in the order stored, up to `cursor`. `is_in_sync` is set if both nodes hold the same items."""

    request: int
    store_nonce: bytes
    cursor: int
    is_in_sync: bool
    has_more: bool
    heads: list[bytes]
    statements: list[bytes]
    identities: list[bytes]
    number: ClassVar[int] = 13
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        SHORT_ID,
        U64,
        validation.boolean,
        validation.boolean,
        HEADS,
        STATEMENTS,
        STATEMENTS,
    )


class DeltaRequest(Struct, frozen=True):
    """Request for the changes to a member's catalog since the version (`epoch`, `from_rev`)."""

    request: int
    member_id: bytes
    stream: int
    epoch: int
    from_rev: int
    number: ClassVar[int] = 14
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, MEMBER, STREAM, U64, U64)


class DeltaResponse(Struct, frozen=True):
    """The responder's signed version (`head`) of a catalog, and the changes (`segments`) that lead to it.

    Each segment is `[revision, [[collection, deflated body], ...]]`. If there are none, the requester must sync by
    comparing Merkle tries. `head` is None if the responder does not have the catalog.
    """

    request: int
    head: bytes | None
    segments: list[list[Any]]
    number: ClassVar[int] = 15
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        validation.nullable(HEAD),
        validation.array(SEGMENT, 0, MAX_ITEMS),
    )


class TrieRequest(Struct, frozen=True):
    """Request for the Merkle trie nodes at `prefixes` in one collection (record type) of a member's catalog.

    An empty `collection` asks for the list of collections instead.
    """

    request: int
    member_id: bytes
    stream: int
    state_root: bytes
    collection: str
    prefixes: list[str]
    number: ClassVar[int] = 16
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        MEMBER,
        STREAM,
        HASH,
        COLLECTION,
        validation.array(validate_prefix, 0, MAX_TRIE_PREFIXES),
    )


class TrieResponse(Struct, frozen=True):
    """Merkle trie nodes as `[prefix, 0, 16 summaries]` or `[prefix, 1, chunk]`, possibly fewer than requested.

    If the responder does not have the requested catalog version, it returns only its own signed version, `head`.
    """

    request: int
    head: bytes | None
    state: bytes
    items: list[list[Any]]
    number: ClassVar[int] = 17
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        validation.nullable(HEAD),
        validation.blob(0, 128 * MAX_COLLECTIONS),
        validation.array(validate_trie_node, 0, MAX_TRIE_PREFIXES),
    )


class BlocksRequest(Struct, frozen=True):
    """Request for the finalized blocks after consensus round `after_slot`."""

    request: int
    after_slot: int
    number: ClassVar[int] = 18
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, U64)


class BlocksResponse(Struct, frozen=True):
    """Blocks with the votes that finalized them, and the signed key changes needed to verify those votes."""

    request: int
    has_more: bool
    certificates: list[bytes]
    identities: list[bytes]
    number: ClassVar[int] = 19
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        validation.boolean,
        validation.array(validation.blob(1, MAX_MESSAGE_BYTES), 0, MAX_ITEMS),
        STATEMENTS,
    )


class PingMessage(Struct, frozen=True):
    """Liveness probe."""

    nonce: int
    number: ClassVar[int] = 20
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U64,)


class PongMessage(Struct, frozen=True):
    """Reply to a ping."""

    nonce: int
    number: ClassVar[int] = 21
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U64,)


class DuplicateNodeMessage(Struct, frozen=True):
    """Warning that another running node uses the recipient's identity.

    `instance` is that node's random process ID, and `proof` is its signed handshake.
    """

    instance: bytes
    proof: bytes = b""
    number: ClassVar[int] = 22
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (SHORT_ID, HANDSHAKE_PROOF)


class CloseMessage(Struct, frozen=True):
    """Closes the session. `reason` is a rejection reason or 'leaving'."""

    reason: str
    detail: str
    number: ClassVar[int] = 23
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (validation.text(1, 40), validation.text(0, 500))


class ReconcileRequest(Struct, frozen=True):
    """Set reconciliation request. Each key range is skipped, fingerprinted or listed."""

    request: int
    salt: bytes
    ranges: list[list[Any]]
    number: ClassVar[int] = 24
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        validation.binary(16),
        make_ranges_validator(validation.validate_nil, RANGE_FINGERPRINT, RECON_KEYS),
    )


class ReconcileResponse(Struct, frozen=True):
    """Response to a set reconciliation request, which compares two nodes' gossip item IDs range by range.

    For each key range it gives nothing, a fingerprint, a list of IDs, or `[IDs the requester lacks, keys the responder
    lacks]`. `cursor` is the responder's current position in its change log.
    """

    request: int
    store_nonce: bytes
    cursor: int
    ranges: list[list[Any]]
    number: ClassVar[int] = 25
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (
        U32,
        SHORT_ID,
        U64,
        make_ranges_validator(
            validation.validate_nil, RANGE_FINGERPRINT, IDS, validation.tuple_of(("have", IDS), ("need", RECON_KEYS))
        ),
    )


class ItemsRequest(Struct, frozen=True):
    """Request for gossip items (signed catalog versions, statements and key changes) by ID."""

    request: int
    ids: list[bytes]
    number: ClassVar[int] = 26
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, validation.array(HASH, 1, MAX_ITEMS))


class ItemsResponse(Struct, frozen=True):
    """The requested gossip items that the responder still has, possibly not all of them."""

    request: int
    heads: list[bytes]
    statements: list[bytes]
    identities: list[bytes]
    number: ClassVar[int] = 27
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, HEADS, STATEMENTS, STATEMENTS)


class HaveMessage(Struct, frozen=True):
    """Plumtree IHAVE: announces gossip items by their shortened IDs instead of sending them."""

    ids: bytes
    number: ClassVar[int] = 28
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (SHORT_IDS,)


class GraftMessage(Struct, frozen=True):
    """Plumtree GRAFT: requests announced gossip items, and asks for future ones in full (eager push)."""

    ids: bytes
    number: ClassVar[int] = 29
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (SHORT_IDS,)


class PruneMessage(Struct, frozen=True):
    """Plumtree PRUNE: asks the peer to only announce future gossip instead of sending it in full (lazy push)."""

    number: ClassVar[int] = 30
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = ()


class BusyMessage(Struct, frozen=True):
    """Declines a request because of load. Ask another peer or retry after `retry_ms`."""

    request: int
    retry_ms: int
    number: ClassVar[int] = 31
    checks: ClassVar[tuple[validation.FieldValidator, ...]] = (U32, validation.integer(1, MAX_RETRY_MS))


WireMessage = (
    HelloMessage
    | AuthMessage
    | StatusMessage
    | PushMessage
    | ChangesRequest
    | ChangesResponse
    | DeltaRequest
    | DeltaResponse
    | TrieRequest
    | TrieResponse
    | BlocksRequest
    | BlocksResponse
    | PingMessage
    | PongMessage
    | DuplicateNodeMessage
    | CloseMessage
    | ReconcileRequest
    | ReconcileResponse
    | ItemsRequest
    | ItemsResponse
    | HaveMessage
    | GraftMessage
    | PruneMessage
    | BusyMessage
    | DialBackRequest
    | DialBackResponse
    | CircuitMessage
)
DataRequest = ChangesRequest | DeltaRequest | TrieRequest | BlocksRequest | ReconcileRequest | ItemsRequest
DataResponse = ChangesResponse | DeltaResponse | TrieResponse | BlocksResponse | ReconcileResponse | ItemsResponse
PeerRequest = DataRequest | DialBackRequest
PeerResponse = DataResponse | DialBackResponse
RESPONSE_TYPES: dict[type[PeerRequest], type[PeerResponse]] = {
    ChangesRequest: ChangesResponse,
    DeltaRequest: DeltaResponse,
    TrieRequest: TrieResponse,
    BlocksRequest: BlocksResponse,
    ReconcileRequest: ReconcileResponse,
    ItemsRequest: ItemsResponse,
    DialBackRequest: DialBackResponse,
}

MESSAGE_TYPES: dict[int, Callable[..., WireMessage]] = {kind.number: kind for kind in get_args(WireMessage)}
OPTIONAL_LAST_FIELD_TYPES: tuple[type[WireMessage], ...] = (StatusMessage, DuplicateNodeMessage)
"""Messages whose last field is optional and omitted when it has its default value."""
_FIELD_NAMES = {kind.number: kind.__struct_fields__ for kind in get_args(WireMessage)}
_SHAPES = {
    kind.number: tuple(zip(_FIELD_NAMES[kind.number], kind.checks, strict=True)) for kind in get_args(WireMessage)
}
# Shape without the optional last field, and that field's default.
_SHORT_FORMS = {
    kind.number: (_SHAPES[kind.number][:-1], kind.__struct_defaults__[-1]) for kind in OPTIONAL_LAST_FIELD_TYPES
}
# Reused because each new Packer allocates 1 MB; see `encoding`.
_pack = msgpack.Packer(use_bin_type=True).pack


def encode_wire_message(message: WireMessage) -> bytes:
    """Encode a wire message."""
    names = _FIELD_NAMES[message.number]
    row = [message.number, *[getattr(message, name) for name in names]]
    if message.number in _SHORT_FORMS and row[-1] == _SHORT_FORMS[message.number][1]:
        row.pop()
    return bytes(_pack(row))


def decode_wire_message(data: bytes) -> WireMessage:
    """Decode a wire message and validate every field.

    Raises ProtocolError for invalid encoding or shape, or (unknown_kind) for an unknown type.
    """
    if len(data) > MAX_MESSAGE_BYTES:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"the message exceeds {MAX_MESSAGE_BYTES} bytes")
    check_value_count(data)
    row = unpack(data)
    if type(row) is not list or not row or type(row[0]) is not int:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "a message must be a list that starts with its type number")
    message_type: Any = MESSAGE_TYPES.get(row[0])
    if message_type is None:
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, f"unknown message type {row[0]}")
    checks = _SHAPES[row[0]]
    if row[0] in _SHORT_FORMS and len(row) == len(checks):
        checks = _SHORT_FORMS[row[0]][0]
    validation.check_row(row[1:], checks)
    message: WireMessage = message_type(*row[1:])
    return message
