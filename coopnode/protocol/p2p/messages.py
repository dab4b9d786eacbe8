"""Peer-to-peer wire messages and their encoding.

A message is a MessagePack array that starts with its type number. Unlike signed objects it need not be canonical, but
every field is validated on decoding, by the validator in its annotation. See protocol/spec/core.md §9.1 and gossip.md.
"""

from collections.abc import Callable
from typing import Annotated, Any, ClassVar, get_args

import msgpack
from msgspec import Struct, structs

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.encoding import check_value_count, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p.backup_messages import BackupRequest, BackupResponse
from coopnode.protocol.p2p.circuits import CircuitMessage
from coopnode.protocol.p2p.dial_back import DialBackRequest, DialBackResponse
from coopnode.protocol.p2p.message_fields import (
    COLLECTION,
    HANDSHAKE_PROOF,
    HASH,
    HEAD,
    HEAD_WITH_DELTA,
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

    version: Annotated[int, validation.integer(0, 255)]
    coop_id: Annotated[bytes, HASH]
    member_id: Annotated[bytes, MEMBER]
    instance: Annotated[bytes, SHORT_ID]
    log: Annotated[list[bytes], IDENTITY_LOG]
    """The sender's signed key changes, so that a node that does not know the sender can verify its handshake."""
    number: ClassVar[int] = 1


class AuthMessage(Struct, frozen=True):
    """Signature over both hellos, proving possession of the key for this session."""

    signature: Annotated[bytes, validation.binary(64)]
    number: ClassVar[int] = 2


class StatusMessage(Struct, frozen=True):
    """First message after the handshake: the sender's latest block and which versions of the recipient's catalogs it
    has.

    `replica` says how much of other members' catalogs the sender stores. It defaults to everything.
    """

    slot: Annotated[int, U64]
    block_id: Annotated[bytes, HASH]
    store_nonce: Annotated[bytes, SHORT_ID]
    your_heads: Annotated[list[bytes], validation.array(HEAD, 0, limits.MAX_STREAM + 1)]
    time_ms: Annotated[int, U64] = 0
    """The sender's wall clock, or 0 if it does not say."""
    replica: Annotated[str, REPLICA] = ReplicaMode.FULL
    number: ClassVar[int] = 10


class PushMessage(Struct, frozen=True):
    """Pushes new signed objects: catalog heads (versions), statements such as ballots, and key changes."""

    heads: Annotated[list[bytes], HEADS]
    statements: Annotated[list[bytes], STATEMENTS]
    identities: Annotated[list[bytes], STATEMENTS]
    number: ClassVar[int] = 11


class DeltaPushMessage(Struct, frozen=True):
    """Pushes heads with their changes, as `[head, [[collection, deflated body], ...]]`."""

    updates: Annotated[list[list[Any]], validation.array(HEAD_WITH_DELTA, 1, limits.MAX_PUSHED_DELTAS)]
    number: ClassVar[int] = 40


class NeighborsMessage(Struct, frozen=True):
    """Says to whom the sender is connected, as `plumtree.hash_neighbors`, and that it accepts a DeltaPushMessage."""

    neighbors_hash: Annotated[bytes, HASH]
    number: ClassVar[int] = 41


class ChangesRequest(Struct, frozen=True):
    """Request for the gossip items that the peer has stored since position `cursor`.

    `store_nonce` identifies the database in which that position is valid.
    """

    request: Annotated[int, U32]
    store_nonce: Annotated[bytes, SHORT_ID]
    cursor: Annotated[int, U64]
    frontier: Annotated[bytes, HASH]
    number: ClassVar[int] = 12


class ChangesResponse(Struct, frozen=True):
    """Gossip items in the order stored, up to `cursor`. `is_in_sync` is set if both nodes hold the same items."""

    request: Annotated[int, U32]
    store_nonce: Annotated[bytes, SHORT_ID]
    cursor: Annotated[int, U64]
    is_in_sync: Annotated[bool, validation.boolean]
    has_more: Annotated[bool, validation.boolean]
    heads: Annotated[list[bytes], HEADS]
    statements: Annotated[list[bytes], STATEMENTS]
    identities: Annotated[list[bytes], STATEMENTS]
    number: ClassVar[int] = 13


class DeltaRequest(Struct, frozen=True):
    """Request for the changes to a member's catalog since the version (`epoch`, `from_rev`)."""

    request: Annotated[int, U32]
    member_id: Annotated[bytes, MEMBER]
    stream: Annotated[int, STREAM]
    epoch: Annotated[int, U64]
    from_rev: Annotated[int, U64]
    number: ClassVar[int] = 14


class DeltaResponse(Struct, frozen=True):
    """The responder's signed version (`head`) of a catalog, and the changes (`segments`) that lead to it.

    Each segment is `[revision, [[collection, deflated body], ...]]`. If there are none, the requester must sync by
    comparing Merkle tries. `head` is None if the responder does not have the catalog.
    """

    request: Annotated[int, U32]
    head: Annotated[bytes | None, validation.nullable(HEAD)]
    segments: Annotated[list[list[Any]], validation.array(SEGMENT, 0, limits.MAX_ITEMS)]
    number: ClassVar[int] = 15


class TrieRequest(Struct, frozen=True):
    """Request for the Merkle trie nodes at `prefixes` in one collection (record type) of a member's catalog.

    An empty `collection` asks for the list of collections instead.
    """

    request: Annotated[int, U32]
    member_id: Annotated[bytes, MEMBER]
    stream: Annotated[int, STREAM]
    state_root: Annotated[bytes, HASH]
    collection: Annotated[str, COLLECTION]
    prefixes: Annotated[list[str], validation.array(validate_prefix, 0, limits.MAX_TRIE_PREFIXES)]
    number: ClassVar[int] = 16


class TrieResponse(Struct, frozen=True):
    """Merkle trie nodes as `[prefix, 0, 16 summaries]` or `[prefix, 1, chunk]`, possibly fewer than requested.

    If the responder does not have the requested catalog version, it returns only its own signed version, `head`.
    """

    request: Annotated[int, U32]
    head: Annotated[bytes | None, validation.nullable(HEAD)]
    state: Annotated[bytes, validation.blob(0, 128 * limits.MAX_COLLECTIONS)]
    items: Annotated[list[list[Any]], validation.array(validate_trie_node, 0, limits.MAX_TRIE_PREFIXES)]
    number: ClassVar[int] = 17


class BlocksRequest(Struct, frozen=True):
    """Request for the finalized blocks after consensus round `after_slot`."""

    request: Annotated[int, U32]
    after_slot: Annotated[int, U64]
    number: ClassVar[int] = 18


class BlocksResponse(Struct, frozen=True):
    """Blocks with the votes that finalized them, and the signed key changes needed to verify those votes."""

    request: Annotated[int, U32]
    has_more: Annotated[bool, validation.boolean]
    certificates: Annotated[
        list[bytes], validation.array(validation.blob(1, limits.MAX_MESSAGE_BYTES), 0, limits.MAX_ITEMS)
    ]
    identities: Annotated[list[bytes], STATEMENTS]
    number: ClassVar[int] = 19


class PingMessage(Struct, frozen=True):
    """Liveness probe."""

    nonce: Annotated[int, U64]
    number: ClassVar[int] = 20


class PongMessage(Struct, frozen=True):
    """Reply to a ping."""

    nonce: Annotated[int, U64]
    number: ClassVar[int] = 21


class DuplicateNodeMessage(Struct, frozen=True):
    """Warning that another running node uses the recipient's identity.

    `instance` is that node's random process ID, and `proof` is its signed handshake.
    """

    instance: Annotated[bytes, SHORT_ID]
    proof: Annotated[bytes, HANDSHAKE_PROOF] = b""
    number: ClassVar[int] = 22


class CloseMessage(Struct, frozen=True):
    """Closes the session. `reason` is a rejection reason or 'leaving'."""

    reason: Annotated[str, validation.text(1, 40)]
    detail: Annotated[str, validation.text(0, 500)]
    number: ClassVar[int] = 23


class ReconcileRequest(Struct, frozen=True):
    """Set reconciliation request. Each key range is skipped, fingerprinted or listed."""

    request: Annotated[int, U32]
    salt: Annotated[bytes, validation.binary(16)]
    ranges: Annotated[list[list[Any]], make_ranges_validator(validation.validate_nil, RANGE_FINGERPRINT, RECON_KEYS)]
    number: ClassVar[int] = 24


class ReconcileResponse(Struct, frozen=True):
    """Response to a set reconciliation request, which compares two nodes' gossip item IDs range by range.

    For each key range it gives nothing, a fingerprint, a list of IDs, or `[IDs the requester lacks, keys the responder
    lacks]`. `cursor` is the responder's current position in its change log.
    """

    request: Annotated[int, U32]
    store_nonce: Annotated[bytes, SHORT_ID]
    cursor: Annotated[int, U64]
    ranges: Annotated[
        list[list[Any]],
        make_ranges_validator(
            validation.validate_nil, RANGE_FINGERPRINT, IDS, validation.tuple_of(("have", IDS), ("need", RECON_KEYS))
        ),
    ]
    number: ClassVar[int] = 25


class ItemsRequest(Struct, frozen=True):
    """Request for gossip items (signed catalog versions, statements and key changes) by ID."""

    request: Annotated[int, U32]
    ids: Annotated[list[bytes], validation.array(HASH, 1, limits.MAX_ITEMS)]
    number: ClassVar[int] = 26


class ItemsResponse(Struct, frozen=True):
    """The requested gossip items that the responder still has, possibly not all of them."""

    request: Annotated[int, U32]
    heads: Annotated[list[bytes], HEADS]
    statements: Annotated[list[bytes], STATEMENTS]
    identities: Annotated[list[bytes], STATEMENTS]
    number: ClassVar[int] = 27


class HaveMessage(Struct, frozen=True):
    """Plumtree IHAVE: announces gossip items by their shortened IDs instead of sending them."""

    ids: Annotated[bytes, SHORT_IDS]
    number: ClassVar[int] = 28


class GraftMessage(Struct, frozen=True):
    """Plumtree GRAFT: requests announced gossip items, and asks for future ones in full (eager push)."""

    ids: Annotated[bytes, SHORT_IDS]
    number: ClassVar[int] = 29


class PruneMessage(Struct, frozen=True):
    """Plumtree PRUNE: asks the peer to only announce future gossip instead of sending it in full (lazy push)."""

    number: ClassVar[int] = 30


class BusyMessage(Struct, frozen=True):
    """Declines a request because of load. Ask another peer or retry after `retry_ms`."""

    request: Annotated[int, U32]
    retry_ms: Annotated[int, validation.integer(1, limits.MAX_RETRY_MS)]
    number: ClassVar[int] = 31


WireMessage = (
    HelloMessage
    | AuthMessage
    | StatusMessage
    | PushMessage
    | DeltaPushMessage
    | NeighborsMessage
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
    | BackupRequest
    | BackupResponse
)
DataRequest = ChangesRequest | DeltaRequest | TrieRequest | BlocksRequest | ReconcileRequest | ItemsRequest
DataResponse = ChangesResponse | DeltaResponse | TrieResponse | BlocksResponse | ReconcileResponse | ItemsResponse
PeerRequest = DataRequest | DialBackRequest | BackupRequest
PeerResponse = DataResponse | DialBackResponse | BackupResponse
RESPONSE_TYPES: dict[type[PeerRequest], type[PeerResponse]] = {
    ChangesRequest: ChangesResponse,
    DeltaRequest: DeltaResponse,
    TrieRequest: TrieResponse,
    BlocksRequest: BlocksResponse,
    ReconcileRequest: ReconcileResponse,
    ItemsRequest: ItemsResponse,
    DialBackRequest: DialBackResponse,
    BackupRequest: BackupResponse,
}


def _get_shape(kind: type[WireMessage]) -> tuple[tuple[str, validation.FieldValidator], ...]:
    """Return the name and validator of each of a message's fields, in wire order.

    The modules of the messages do not postpone their annotations, because parsing them would slow down every start.
    """
    return tuple((name, kind.__annotations__[name].__metadata__[0]) for name in kind.__struct_fields__)


MESSAGE_TYPES: dict[int, Callable[..., WireMessage]] = {kind.number: kind for kind in get_args(WireMessage)}
OPTIONAL_LAST_FIELD_TYPES: tuple[type[WireMessage], ...] = (StatusMessage, DuplicateNodeMessage)
"""Messages whose last field is optional and omitted when it has its default value."""
_SHAPES = {kind.number: _get_shape(kind) for kind in get_args(WireMessage)}
# Shape without the optional last field, and that field's default.
_SHORT_FORMS = {
    kind.number: (_SHAPES[kind.number][:-1], kind.__struct_defaults__[-1]) for kind in OPTIONAL_LAST_FIELD_TYPES
}
# Reused because each new Packer allocates 1 MB; see `encoding`.
_pack = msgpack.Packer(use_bin_type=True).pack


def encode_wire_message(message: WireMessage) -> bytes:
    """Encode a wire message."""
    row = [message.number, *structs.astuple(message)]
    if message.number in _SHORT_FORMS and row[-1] == _SHORT_FORMS[message.number][1]:
        row.pop()
    return bytes(_pack(row))


def decode_wire_message(data: bytes) -> WireMessage:
    """Decode a wire message and validate every field.

    Raises ProtocolError for invalid encoding or shape, or (unknown_kind) for an unknown type.
    """
    if len(data) > limits.MAX_MESSAGE_BYTES:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"the message exceeds {limits.MAX_MESSAGE_BYTES} bytes")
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
