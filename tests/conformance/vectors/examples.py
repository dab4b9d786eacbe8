"""Worked examples of the specification. `generate.py` writes each between its markers in protocol/spec/."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proof, trie
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import offer_proof, statements
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from tests.conformance.reference import encoding, hpke
from tests.conformance.vectors import channel, messaging, objects, wire
from tests.conformance.vectors.builders import (
    COOP,
    NOW_MS,
    get_object_id,
    make_head,
    make_head_row,
    make_identity,
    make_member_id,
    make_public_key,
    make_records,
    make_seed,
    make_statement,
    sign_object,
)
from tests.conformance.vectors.state_proofs import ProvableChain

LABEL_WIDTH = 18
VALUE_WIDTH = 80
SKU = b"RYE"

Row = tuple[str, object]


def build_examples() -> dict[str, str]:
    """Return the Markdown code block of every example, by marker name."""
    examples = _catalog_examples() | _signature_examples() | _messaging_examples() | _offer_proof_examples()
    examples |= _channel_examples()
    return {name: _format_block(rows) for name, rows in examples.items()}


def _format_block(rows: list[Row]) -> str:
    lines = []
    for label, value in rows:
        text = value.hex() if isinstance(value, bytes) else str(value)
        for line in text.splitlines():
            for start in range(0, len(line), VALUE_WIDTH):
                lines.append(f"{label:<{LABEL_WIDTH}}{line[start : start + VALUE_WIDTH]}".rstrip())
                label = ""
    return "\n".join(["```text", *lines, "```", ""])


def _sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def _decode(data: bytes) -> Any:
    return encoding.decode_canonical(data, MAX_MESSAGE_BYTES)


def _describe(data: bytes) -> str:
    """Return a canonical map or array in diagnostic notation, one element per line."""
    value = _decode(data)
    if isinstance(value, dict):
        return "\n".join(f"{key}: {encoding.format_diagnostic(item)}" for key, item in value.items())
    return "\n".join(f"{index}: {encoding.format_diagnostic(item)}" for index, item in enumerate(value))


def _signed_rows(data: bytes) -> list[Row]:
    return [
        ("signature", data[:64]),
        ("body", data[64:]),
        ("decoded", _describe(data[64:])),
        ("ID", get_object_id(data)),
    ]


def _catalog_examples() -> dict[str, list[Row]]:
    value = encode({"title": "Rye bread"})
    leaf = trie.make_entries([(SKU, value)])
    entries = trie.make_entries(make_records(17))
    children = [trie.hash_subtree(part, 1) for part in trie.split_entries(entries, 0)]
    summary = trie.summarize_entries(leaf)
    root = trie.compute_state_root({"listing": summary})
    return {
        "leaf": [
            ("key", SKU),
            ("value", value),
            ("entry", leaf),
            ("count, size", f"{summary.count}, {summary.size}"),
            ("leaf hash", summary.hash),
        ],
        "inner-node": [
            ("records", '17 with keys "sku-0" to "sku-16" and values {"title": "Article 0"} etc.'),
            *[(f"child {index}", child) for index, child in enumerate(children)],
            ("count, size", f"17, {trie.sum_entry_sizes(entries)}"),
            ("node hash", trie.hash_subtree(entries, 0)),
        ],
        "state-root": [("state body", trie.encode_state_body({"listing": summary})), ("state root", root)],
        "head": [("co-op ID", COOP), *_signed_rows(make_head(root=root, records=1, bytes=summary.size))],
    }


def _signature_examples() -> dict[str, list[Row]]:
    body = b"bread and salt"
    key_name = "anna key 0"
    signing_input = signing.build_signing_input("ballot", COOP, body)
    ballot = make_statement("ballot", "anna", objects.STATEMENT_FIELDS["ballot"])
    transcript = wire.make_transcript("dialer", "anna", "bert", channel.AGREEMENT.handshake_hash)
    return {
        "signed-object": [
            ("key name", key_name),
            ("seed", make_seed(key_name)),
            ("public key", make_public_key(key_name)),
            ("key ID", keys.compute_key_id(make_public_key(key_name))),
            ("context", "ballot"),
            ("co-op ID", COOP),
            ("body", body),
            ("signing input", signing_input),
            ("signature", keys.sign(make_seed(key_name), signing_input)),
            ("ID", _sha256(body)),
        ],
        "identity-statement": [*_signed_rows(make_identity("anna")), ("member ID", make_member_id("anna"))],
        "statement": [("co-op ID", COOP), *_signed_rows(ballot), ("slot", statements.decode_statement(ballot).slot)],
        "handshake": [
            ("co-op ID", COOP),
            ("dialer's key", make_public_key(key_name)),
            ("handshake hash", channel.AGREEMENT.handshake_hash),
            ("transcript", transcript),
            ("signature", signing.sign_object("handshake", COOP, transcript, make_seed(key_name)).signature),
        ],
    }


def _channel_examples() -> dict[str, list[Row]]:
    agreement = channel.AGREEMENT
    piece = channel.make_piece(b"bread")
    return {
        "channel": [
            ("co-op ID", COOP),
            ("dialer secret", channel.SECRETS["dialer"]),
            ("listener secret", channel.SECRETS["listener"]),
            ("frame 1", agreement.first_frame),
            ("frame 2", agreement.second_frame),
            ("handshake hash", agreement.handshake_hash),
            ("dialer's key", agreement.dialer_key),
            ("listener's key", agreement.listener_key),
            ("piece", piece),
            ("frame 3", channel.encrypt_pieces(piece)[0]),
        ]
    }


def _messaging_examples() -> dict[str, list[Row]]:
    message = messaging.make_message(body={"event": "comment", "text": "Good morning"})
    envelope = messaging.make_envelope_fields(message)
    return {
        "direct-message": [
            ("message", _describe(message[64:])),
            ("message ID", get_object_id(message)),
            ("plaintext", encode([message, None])),
            ("content key", make_seed("content key")),
            ("ciphertext", envelope["ciphertext"]),
            ("recipient secret", make_seed("bert encryption key")),
            ("recipient public", hpke.derive_public_key(make_seed("bert encryption key"))),
            ("info", messaging.make_hpke_info(get_object_id(message))),
            ("ephemeral secret", make_seed("short-lived")),
            ("wrapped_key", envelope["wrapped_key"]),
        ]
    }


def build_offer_proof() -> tuple[bytes, bytes]:
    """Return the co-op ID and the offer proof of example.md: Anna has admitted Bert, who sells rye bread."""
    chain = ProvableChain("anna", has_fee=False).admit("bert")  # The state must fit in one leaf.
    state_proof = chain.encode_proof([chain.make_step(0, MEMBER_PREFIX + make_member_id("bert"))], ["bert"])
    wanted = {"listing": SKU, "stock": SKU + b"\0", "profile": b"self"}
    catalog = {
        "listing": {
            **dict(make_records(16)),
            SKU: encode({"title": "Rye bread", "price_minor": 450, "currency": "EUR"}),
        },
        "stock": {wanted["stock"]: encode({"quantity_milli": 12_000, "updated_at_ms": NOW_MS})},
        "profile": {wanted["profile"]: encode({"name": "Bert's Bakery"})},
    }
    entries = {name: trie.make_entries(records.items()) for name, records in catalog.items()}
    summaries = {name: trie.summarize_entries(packed) for name, packed in entries.items()}
    body = make_head_row(
        member=make_member_id("bert"),
        root=trie.compute_state_root(summaries),
        records=sum(summary.count for summary in summaries.values()),
        bytes=sum(summary.size for summary in summaries.values()),
    )
    head = catalog_head.decode_head(sign_object("head", "bert key 0", body, chain.coop.coop_id))
    rows = [
        ProvedRecord(head, name, key, catalog[name][key], _prove_record(summaries, name, key, entries[name]))
        for name, key in wanted.items()
    ]
    return chain.coop.coop_id, offer_proof.encode_offer_proof(rows, state_proof)


def _prove_record(summaries: Mapping[str, trie.SubtreeSummary], collection: str, key: bytes, entries: bytes) -> bytes:
    return proof.build_record_proof(
        summaries,
        collection,
        key,
        lambda prefix: trie.filter_by_prefix(entries, prefix),
        lambda prefix: trie.summarize_entries(trie.filter_by_prefix(entries, prefix), len(prefix)),
    )


def _offer_proof_examples() -> dict[str, list[Row]]:
    """Take the proof apart as example.md describes, recomputing its hashes without the product's trie code."""
    coop_id, data = build_offer_proof()
    offer = offer_proof.verify_offer_proof(data, coop_id)
    _, record_bundle, state_proof = _decode(data)
    seller_id = offer.seller.member_id
    return {
        "request": [
            ("co-op ID", coop_id),
            ("request", f"GET /api/v1/proof/listing/{seller_id.hex()}/{offer.sku}"),
            ("response", f"200 OK\nContent-Type: application/msgpack\nContent-Length: {len(data)}"),
        ],
        **_state_proof_steps(state_proof),
        **_record_bundle_steps(record_bundle),
        "result": [
            ("co-op", offer.state.name),
            ("seller", seller_id),
            ("SKU", offer.sku),
            ("head time (ms)", offer.head.signed_at_ms),
            ("block time (ms)", offer.state.time_ms),
        ],
        "offer-proof": [("response body", data)],
    }


def _state_proof_steps(state_proof: bytes) -> dict[str, list[Row]]:
    _, bundle, (seller_identity,), ((certificate, (roster_entry,), _),) = _decode(state_proof)
    genesis, (genesis_signature,), (founder,) = _decode(bundle)
    (header,), (vote,), _ = _decode(certificate)
    block_fields = dict(zip(("teller_epoch", "slot", "parent", "time_ms", "state", "body"), header, strict=True))
    key, value, levels, leaf = roster_entry
    assert not levels
    assert _sha256(b"\x01" + leaf) == block_fields["state"]
    return {
        "genesis": [("body", genesis), ("decoded", _describe(genesis)), ("SHA-256", _sha256(genesis))],
        "founder": [*_signed_rows(founder), ("genesis signature", genesis_signature)],
        "block": [
            ("header", encode(header)),
            ("ID", _sha256(encode(header))),
            *[(name, block_fields[name]) for name in ("teller_epoch", "slot", "time_ms", "state")],
        ],
        "final-vote": _signed_rows(vote),
        "roster-entry": [
            *_record_rows(key, value, leaf),
            ("leaf", leaf),
            ("leaf hash", _sha256(b"\x01" + leaf)),
        ],
        "seller-identity": _signed_rows(seller_identity),
    }


def _record_bundle_steps(record_bundle: bytes) -> dict[str, list[Row]]:
    _, _, (head,), (listing, *others) = _decode(record_bundle)
    _, _, key, value, listing_proof = listing
    _, collections, ((count, size, siblings),), leaf = _decode(listing_proof)
    position = _sha256(key)[0] >> 4
    node = _sha256(b"\x01" + leaf)
    path: list[Row] = [("position", f"{position} (binary {position:04b})"), ("count, size", f"{count}, {size}")]
    for height, sibling in enumerate(siblings):
        is_left = position >> height & 1
        tag = b"\x03" if height < 3 else b"\x02" + count.to_bytes(8, "big") + size.to_bytes(8, "big")
        hash_input = tag + (sibling + node if is_left else node + sibling)
        node = _sha256(hash_input)
        side = "left" if is_left else "right"
        path += [(f"sibling {height}, {side}", sibling), ("  hash input", hash_input), ("  SHA-256", node)]
    assert ["listing", count, size, node] in collections
    other_rows: list[Row] = []
    for _, collection, other_key, other_value, other_proof in others:
        other_leaf = _decode(other_proof)[3]
        other_rows += [("collection", collection), *_record_rows(other_key, other_value, other_leaf)]
        other_rows.append(("leaf hash", _sha256(b"\x01" + other_leaf)))
    return {
        "seller-head": _signed_rows(head),
        "collections": [
            *[(name, f"count {total}, size {length}\n{root.hex()}") for name, total, length, root in collections],
            ("state body", encode(collections)),
            ("state root", _sha256(b"\x04" + encode(collections))),
        ],
        "listing-leaf": [*_record_rows(key, value, leaf), ("leaf", leaf), ("leaf hash", _sha256(b"\x01" + leaf))],
        "listing-path": path,
        "stock-and-profile": other_rows,
    }


def _record_rows(key: bytes, value: bytes, leaf: bytes) -> list[Row]:
    entry = _sha256(key) + _sha256(value) + (len(key) + len(value)).to_bytes(4, "big")
    assert entry in leaf
    return [("key", key), ("value", value), ("decoded", _describe(value)), ("key hash", _sha256(key)), ("entry", entry)]
