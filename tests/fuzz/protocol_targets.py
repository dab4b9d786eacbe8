"""Fuzz targets for every protocol decoder, seeded from the test vectors.

A case is a vector's input with bytes in place of hex. A target may reject it with one of its declared errors; any other
exception is a failure. Attackers can sign with their own keys, so `accept_all_signatures` disables verification to
reach the code behind it.
"""

from __future__ import annotations

import json
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, TypeVar
from unittest.mock import patch

from coopnode.protocol import encoding
from coopnode.protocol.catalog import chunks, head, proved_records, records
from coopnode.protocol.crypto import identity, keys
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms import changes, entry, testimonial
from coopnode.protocol.governance import blocks, invitation, offer_proof, state, state_proofs, statements
from coopnode.protocol.limits import KIB, MAX_CHUNK_BYTES, MAX_MESSAGE_BYTES, MIB, REQUEST_TIMEOUT_MS
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.p2p import catchup, channel, messages, reconciliation, session
from tests.conformance import adapters
from tests.protocol.builders import COOP, derive_bytes, make_local_peer, make_member, make_sessions
from tests.protocol.goal_rooms.entries import COMMENTS, SALT

FuzzCase = dict[str, Any]
T = TypeVar("T")
_MAX_MEMOIZED = 2_000
_VECTORS = Path(__file__).parents[2] / "protocol" / "vectors"
_HEX = re.compile(r"(([0-9a-f]{2})+(\*[0-9]+)?( |$))*")
_TEXT_FIELDS = frozenset({"collection", "prefix", "name", "role", "policy"})
"""Vector fields that are text even if they look like hex."""


@dataclass(frozen=True, slots=True)
class FuzzTarget:
    """A parser of untrusted input."""

    name: str
    seeds: Callable[[], list[FuzzCase]]
    """Returns the seed cases, both valid and invalid."""
    parse: Callable[[FuzzCase], object]
    max_bytes: int = 64 * KIB
    """Maximum input size."""
    fields: tuple[str, ...] = ("data",)
    """The fields of a case that an attacker controls."""
    expected_errors: tuple[type[Exception], ...] = (ProtocolError,)


@contextmanager
def accept_all_signatures() -> Iterator[None]:
    """Treat every signature as valid, and memoize expensive fixed inputs."""

    def verify_leniently(public_key: bytes, signature: bytes, message: bytes) -> None:
        keys.check_point(public_key)

    with ExitStack() as patches:
        patches.enter_context(patch.object(keys, "verify_signature", verify_leniently))
        for module in (
            adapters.base,
            adapters.channel,
            adapters.governance,
            adapters.state_proofs,
            adapters.goal_rooms,
            adapters.orders,
        ):
            if hasattr(module, "unhex"):
                patches.enter_context(patch.object(module, "unhex", _as_bytes))
        # Parse inputs that are never mutated only once.
        patches.enter_context(patch.object(keys, "sign", lru_cache(maxsize=1_000)(keys.sign)))
        patches.enter_context(patch.object(blocks, "verify_genesis", lru_cache(maxsize=50)(blocks.verify_genesis)))
        patches.enter_context(
            patch.object(state, "create_genesis_state", _memoize_by_identity(state.create_genesis_state))
        )
        patches.enter_context(
            patch.object(
                adapters.governance,
                "state_from_input",
                _memoize_by_identity(adapters.governance.state_from_input, "rows"),
            )
        )
        patches.enter_context(
            patch.object(
                adapters.governance,
                "action_context_from_input",
                _memoize_by_identity(adapters.governance.action_context_from_input, "identities"),
            )
        )
        patches.enter_context(
            patch.object(adapters.base, "ids_from_input", _memoize_by_identity(adapters.base.ids_from_input, "ids"))
        )
        patches.enter_context(
            patch.object(reconciliation, "_SaltedIdSet", _memoize_by_identity(reconciliation._SaltedIdSet))
        )
        yield


_original_verify = keys.verify_signature


@cache
def _load_vectors() -> dict[str, list[FuzzCase]]:
    """Return the inputs of all vectors, by operation."""
    cases: dict[str, list[FuzzCase]] = {}
    for path in sorted(_VECTORS.glob("*.json")):
        file = json.loads(path.read_text())
        for vector in file["vectors"]:
            inputs = _resolve_shared(vector["in"], file.get("shared", {}))
            cases.setdefault(vector["op"], []).append({name: decode_hex(value, name) for name, value in inputs.items()})
    return cases


def _resolve_shared(value: Any, shared: dict[str, Any]) -> Any:
    if type(value) is str and value.startswith("@"):
        return shared[value[1:]]
    if type(value) is dict:
        return {key: _resolve_shared(item, shared) for key, item in value.items()}
    return [_resolve_shared(item, shared) for item in value] if type(value) is list else value


def decode_hex(value: Any, name: str = "") -> Any:
    """Convert the hex strings in a vector value to bytes."""
    if type(value) is str and name not in _TEXT_FIELDS and _HEX.fullmatch(value):
        return adapters.base.unhex(value)
    if type(value) is dict:
        return {key: decode_hex(item, key) for key, item in value.items()}
    return [decode_hex(item, name) for item in value] if type(value) is list else value


def encode_hex(value: Any) -> Any:
    """Convert the bytes in a case to hex strings."""
    if isinstance(value, bytes):
        return value.hex()
    if type(value) is dict:
        return {key: encode_hex(item) for key, item in value.items()}
    return [encode_hex(item) for item in value] if type(value) is list else value


def _seeds_from(op: str, field: str = "data") -> Callable[[], list[FuzzCase]]:
    return lambda: [{"data": vector[field]} for vector in _load_vectors()[op] if isinstance(vector[field], bytes)]


def _wrap_bytes_parser(read: Callable[[bytes], object]) -> Callable[[FuzzCase], object]:
    def parse(case: FuzzCase) -> None:
        read(case["data"])

    return parse


def _vector_target(op: str, *fields: str) -> FuzzTarget:
    """Return a target that runs a vector operation, including its signature checks and lookups."""
    return FuzzTarget(op, lambda: _load_vectors()[op], adapters.OPERATIONS[op], fields=fields)


def _as_bytes(text: str | bytes) -> bytes:
    """Accept bytes where the vectors use hex."""
    return text if isinstance(text, bytes) else _unhex(text)


def _memoize_by_identity(read: Callable[..., T], field: str = "") -> Callable[..., T]:
    """Memoize by argument identity. With `field`, use that item of the first argument instead."""
    results: OrderedDict[tuple[int, ...], tuple[object, T]] = OrderedDict()

    def memoized(*args: Any) -> T:
        objects = (args[0][field] if field else args[0], *args[1:])
        key = tuple(map(id, objects))
        if key not in results:
            results[key] = objects, read(*args)  # Keep the objects alive so that their ids are not reused.
            if len(results) > _MAX_MEMOIZED:
                results.popitem(last=False)
        return results[key][1]

    return memoized


_unhex = adapters.base.unhex


# Multi-step parsers


def _parse_record(case: FuzzCase) -> None:
    records.decode_record(case["collection"], case["key"], case["value"])


def _parse_message_content(case: FuzzCase) -> None:
    messages_module.decode_private_part(*messages_module.decode_plaintext(case["data"]))


def _parse_chunk(case: FuzzCase) -> None:
    chunks.read_chunk_value(case["data"], b"sku-1", bytes(32), 0.5)
    chunks.decode_chunk(case["data"], case["prefix"])


def _parse_charter(data: bytes) -> None:
    blocks.verify_genesis(data, blocks.compute_coop_id(data))


def _state_proof_seeds() -> list[FuzzCase]:
    return [{"data": vector["data"]} for vector in _load_vectors()["state_proof"]]


def _testimonial_seeds() -> list[FuzzCase]:
    return [{"data": vector["data"]} for vector in _load_vectors()["testimonial"]]


def _offer_seeds() -> list[FuzzCase]:
    from tests.protocol.offer_cases import offer_cases

    return [{"data": example.data} for example in offer_cases()]


def _invitation_seeds() -> list[FuzzCase]:
    texts = ["".join(vector["text"].split()) for vector in _load_vectors()["invitation"]]
    return [{"data": urlsafe_b64decode(f"{text.removeprefix(invitation.SCHEME)}===")} for text in texts[:2]]


def _parse_invitation(case: FuzzCase) -> None:
    invitation.parse_invitation(invitation.SCHEME + urlsafe_b64encode(case["data"]).decode().rstrip("="))


def _entry_body_seeds() -> list[FuzzCase]:
    return [{"data": entry.encode_payload(COMMENTS, SALT)}]


def _parse_entry_body(case: FuzzCase) -> None:
    """Parse an entry body without checking its hash, since the author controls both."""
    value = encoding.decode(case["data"][len(SALT) :], 64 * KIB)
    entry._PAYLOAD(value, "payload")
    for change in value:
        changes.validate_change(change)


def _verify_signature(case: FuzzCase) -> None:
    _original_verify(case["public"], case["signature"], case["message"])


# Channels


def _channel_piece_seeds() -> list[FuzzCase]:
    full = (channel.MAX_FRAME_PAYLOAD_BYTES - 2).to_bytes(4, "big").ljust(channel.MAX_FRAME_PAYLOAD_BYTES, b"a")
    return [{"pieces": pieces} for pieces in ([b"\0\0\0\3one", bytes(4)], [full, b"aa", b"\0\0\0\1b"])]


def _run_channel_pieces(case: FuzzCase) -> None:
    """Encrypt arbitrary pieces with the right key, as anyone who has completed a key agreement can."""
    initiator = channel.ChannelInitiator(COOP, channel.ChannelService.GOSSIP, derive_bytes("dialer"))
    listener, response = channel.accept_channel(COOP, initiator.request, derive_bytes("listener"))
    cipher = initiator.finish(response)._send_cipher
    frames = []
    accepted = []
    for piece in case["pieces"]:
        frames.append(cipher.encrypt(piece))
        if (message := listener.decrypt(frames[-1])) is not None:
            accepted.append(message)
    # A message has only one valid sequence of frames.
    sender = channel.ChannelInitiator(COOP, channel.ChannelService.GOSSIP, derive_bytes("dialer")).finish(response)
    expected = [frame for message in accepted for frame in sender.encrypt(message)]
    assert frames[: len(expected)] == expected


def _run_channel(case: FuzzCase) -> None:
    if case["receive"]:
        adapters.channel.op_channel({**case, "send": []})


# Sessions

_ME = make_local_peer(make_member(2))
_IDS = [derive_bytes(f"id {number}") for number in range(100)]
_SALT = derive_bytes("salt")[:16]


def _session_seeds() -> list[FuzzCase]:
    """Return sessions in which a peer authenticates and then sends each message type as a response."""
    dialer, listener = make_sessions()
    (hello,) = dialer.data_to_send()
    listener.receive(hello, 0)
    for data in listener.data_to_send():
        dialer.receive(data, 0)
    (proof,) = dialer.data_to_send()
    payloads = [vector["data"] for vector in _load_vectors()["message"] if len(vector["data"]) < 4 * KIB]
    numbered = [data for data in payloads if len(data) > 2 and data[2] < 128]
    responses = [data[:2] + bytes([request]) + data[3:] for data in numbered for request in (1, 2)]
    return [
        {"receive": [hello, proof, *batch], "asks": asks}
        for offset in range(0, len(responses), 3)
        for batch, asks in [(responses[offset : offset + 3], offset % 2)]
    ]


def _run_session(case: FuzzCase) -> str:
    """Feed the messages to a session and return the distinct events and errors."""
    peer_session = session.PeerSession(_ME, session.SessionRole.LISTENER, derive_bytes("handshake hash"), 0)
    ids = _IDS if case["asks"] else []
    exchange = catchup.CatchUpExchange(None, bytes(32), ids or None, _SALT)
    now_ms = 0
    outcomes = dict[str, None]()
    for number, data in enumerate(case["receive"]):
        now_ms += REQUEST_TIMEOUT_MS if number % 7 == 6 else 500
        for event in peer_session.receive(data, now_ms):
            outcomes[f"{event.reason}" if isinstance(event, session.SessionClosed) else type(event).__name__] = None
            try:
                if isinstance(event, session.ResponseReceived):
                    exchange.receive(event.request, event.response)
                if isinstance(event, (session.ResponseReceived, session.SessionOpened)):
                    for request in exchange.next_requests():
                        peer_session.send_request(request, now_ms)
            except ProtocolError as error:
                outcomes[error.detail] = None
                peer_session.close(error.reason, error.detail)
        peer_session.tick(now_ms)
        for outgoing in peer_session.data_to_send():
            messages.decode_wire_message(outgoing)  # Whatever the input, our own output must be valid.
        assert (peer_session.next_deadline() is None) == (peer_session.state is session.SessionState.CLOSED)
    return ", ".join(outcomes)


PROTOCOL_TARGETS = (
    FuzzTarget(
        "encoding",
        _seeds_from("decode"),
        _wrap_bytes_parser(lambda data: encoding.decode(data, MAX_MESSAGE_BYTES)),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget(
        "deflated",
        _seeds_from("inflate"),
        _wrap_bytes_parser(lambda data: encoding.inflate(data, MAX_CHUNK_BYTES)),
        MIB,
    ),
    FuzzTarget("head", _seeds_from("head_decode"), _wrap_bytes_parser(head.decode_head)),
    FuzzTarget("identity", _seeds_from("identity_decode"), _wrap_bytes_parser(identity.decode_identity_statement)),
    FuzzTarget("statement", _seeds_from("statement_decode"), _wrap_bytes_parser(statements.decode_statement)),
    FuzzTarget("message", _seeds_from("message"), _wrap_bytes_parser(messages.decode_wire_message), MAX_MESSAGE_BYTES),
    FuzzTarget(
        "direct message",
        _seeds_from("direct_message_decode"),
        _wrap_bytes_parser(messages_module.decode_direct_message),
        MIB,
    ),
    FuzzTarget("message plaintext", _seeds_from("direct_message_plaintext"), _parse_message_content, MIB),
    FuzzTarget("packet", _seeds_from("packet_decode"), _wrap_bytes_parser(envelopes.decode_packet), MIB),
    FuzzTarget(
        "packet batch",
        _seeds_from("packet_batch"),
        _wrap_bytes_parser(envelopes.decode_packet_batch),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget(
        "delivery results",
        _seeds_from("delivery_results"),
        _wrap_bytes_parser(envelopes.decode_delivery_results),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget("record", lambda: _load_vectors()["record"], _parse_record, 16 * KIB, ("key", "value")),
    FuzzTarget("chunk", lambda: _load_vectors()["chunk"], _parse_chunk, MIB),
    FuzzTarget(
        "proved records",
        _seeds_from("record_bundle"),
        _wrap_bytes_parser(proved_records.decode_proved_records),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget("charter", _seeds_from("genesis", "bundle"), _wrap_bytes_parser(_parse_charter)),
    FuzzTarget(
        "state_proof",
        _state_proof_seeds,
        _wrap_bytes_parser(lambda data: state_proofs.verify_state_proof(data, None)),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget(
        "offer",
        _offer_seeds,
        _wrap_bytes_parser(lambda data: offer_proof.verify_offer_proof(data, None)),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget("invitation", _invitation_seeds, _parse_invitation),
    FuzzTarget("entry", _seeds_from("room_entry"), _wrap_bytes_parser(entry.decode_entry)),
    FuzzTarget("entry payload", _entry_body_seeds, _parse_entry_body),
    FuzzTarget(
        "testimonial",
        _testimonial_seeds,
        _wrap_bytes_parser(lambda data: testimonial.verify_testimonial_proof(data, None)),
        MAX_MESSAGE_BYTES,
    ),
    FuzzTarget(
        "signature", lambda: _load_vectors()["verify"], _verify_signature, fields=("public", "signature", "message")
    ),
    FuzzTarget("channel", lambda: _load_vectors()["channel"], _run_channel, 256 * KIB, ("receive",)),
    FuzzTarget("channel pieces", _channel_piece_seeds, _run_channel_pieces, 256 * KIB, ("pieces",)),
    FuzzTarget("session", _session_seeds, _run_session, fields=("receive",)),
    _vector_target("duplicate_proof", "proof"),
    _vector_target("identity_resolve", "log"),
    _vector_target("actions", "actions", "identities"),
    _vector_target("certificates", "certificates"),
    _vector_target("ballot", "ballot"),
    _vector_target("tally", "ballots"),
    _vector_target("ballot_lists", "ballot_list"),
    _vector_target("ballot_selection", "ballots"),
    _vector_target("order", "letters"),
    _vector_target("room", "entries"),
    _vector_target("delta", "bodies"),
    _vector_target("trie_sync_state", "state"),
    _vector_target("trie_sync_nodes", "nodes"),
    _vector_target("reconcile_initiate", "responses"),
    _vector_target("reconcile_respond", "question"),
    _vector_target("envelope_decrypt", "data"),
    _vector_target("proof", "proof", "key", "value"),
)
