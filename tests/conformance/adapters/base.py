"""Vector adapters for encoding, identity, catalogs, the wire protocol, invitations and tally methods."""

from __future__ import annotations

import hashlib
import json
from dataclasses import asdict
from fractions import Fraction
from typing import Any

from coopnode.protocol import encoding
from coopnode.protocol.catalog import chunks, head, proof, proved_records, records, trie
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.signing import rank_conflicting
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import invitation, statements, tally
from coopnode.protocol.limits import REQUEST_TIMEOUT_MS
from coopnode.protocol.p2p import catalog_sync, duplicate_nodes, messages, reconciliation, session
from coopnode.protocol.p2p.catalog_sync import describe_head_mismatch

COMPARED_MESSAGE_TYPES = (messages.HelloMessage, messages.AuthMessage, messages.PongMessage)
VectorInput = dict[str, Any]
VectorOutput = dict[str, Any]


def unhex(text: str) -> bytes:
    """Decode space-separated parts of the form `hex` or `hex*count`: `61*3 62` is 61616162."""
    parts = [part.partition("*") for part in text.split()]
    return b"".join(bytes.fromhex(digits) * int(times or "1") for digits, _, times in parts)


def format_diagnostic(value: Any) -> str:
    """Format a value in diagnostic notation: nil, true, 12, "text", h'00', [..], {..}."""
    match value:
        case None:
            return "nil"
        case bytes():
            return f"h'{value.hex()}'"
        case list():
            return f"[{', '.join(map(format_diagnostic, value))}]"
        case dict():
            pairs = (f"{format_diagnostic(key)}: {format_diagnostic(item)}" for key, item in value.items())
            return "{" + ", ".join(pairs) + "}"
        case _:
            return json.dumps(value)


def identity_from_input(inputs: VectorInput) -> identity.MemberIdentity:
    member_id = unhex(inputs["member"]) if inputs.get("member") else None
    recorded_id = unhex(inputs["recorded_id"]) if inputs.get("recorded_id") else None
    return identity.resolve_identity(
        [identity.decode_identity_statement(unhex(encoded)) for encoded in inputs["log"]], member_id, recorded_id
    )


def summary_to_json(summary: trie.SubtreeSummary) -> VectorOutput:
    return {"count": summary.count, "size": summary.size, "hash": summary.hash.hex()}


def summarize_pairs(pairs: list[list[str]]) -> trie.SubtreeSummary:
    return trie.summarize_entries(trie.make_entries((unhex(key), unhex(value)) for key, value in pairs))


def op_decode(inputs: VectorInput) -> VectorOutput:
    return {"value": format_diagnostic(encoding.decode(unhex(inputs["data"]), inputs["max_bytes"]))}


def op_inflate(inputs: VectorInput) -> VectorOutput:
    return {"raw": encoding.inflate(unhex(inputs["data"]), inputs["max_bytes"]).hex()}


def op_verify(inputs: VectorInput) -> VectorOutput:
    keys.verify_signature(unhex(inputs["public"]), unhex(inputs["signature"]), unhex(inputs["message"]))
    return {"key_id": keys.compute_key_id(unhex(inputs["public"])).hex()}


def op_signed(inputs: VectorInput) -> VectorOutput:
    signed = signing.parse_signed_object(unhex(inputs["data"]), inputs["max_body"])
    signing.verify_object(signed, inputs["kind"], unhex(inputs["coop"]), unhex(inputs["public"]))
    signing_input = signing.build_signing_input(inputs["kind"], unhex(inputs["coop"]), signed.body)
    return {"id": signed.object_id.hex(), "signing_input": signing_input.hex()}


def op_identity_decode(inputs: VectorInput) -> VectorOutput:
    parsed = identity.decode_identity_statement(unhex(inputs["data"]))
    return {"id": parsed.statement_id.hex(), "seq": parsed.seq, "epoch": parsed.epoch}


def op_identity_resolve(inputs: VectorInput) -> VectorOutput:
    resolved = identity_from_input(inputs)
    return {
        "member": resolved.member_id.hex(),
        "log": [statement.statement_id.hex() for statement in resolved.log],
        "frozen": resolved.is_frozen,
    }


def op_identity_successor(inputs: VectorInput) -> VectorOutput:
    return {
        "priority": identity.get_signer_priority(
            identity.decode_identity_statement(unhex(inputs["new"])),
            identity.decode_identity_statement(unhex(inputs["before"])),
        )
    }


def op_statement_decode(inputs: VectorInput) -> VectorOutput:
    parsed = statements.decode_statement(unhex(inputs["data"]))
    return {
        "kind": parsed.kind,
        "id": parsed.statement_id.hex(),
        "member": parsed.member_id.hex(),
        "slot": parsed.slot.hex(),
    }


def op_statement_verify(inputs: VectorInput) -> VectorOutput:
    statements.verify_statement(
        statements.decode_statement(unhex(inputs["data"])), unhex(inputs["coop"]), identity_from_input(inputs)
    )
    return {}


def op_statement_supersedes(inputs: VectorInput) -> VectorOutput:
    statements.check_statement_supersedes(
        statements.decode_statement(unhex(inputs["new"])), statements.decode_statement(unhex(inputs["current"]))
    )
    return {}


def op_record(inputs: VectorInput) -> VectorOutput:
    records.check_collection(inputs["collection"])
    return {
        "value": format_diagnostic(
            records.decode_record(inputs["collection"], unhex(inputs["key"]), unhex(inputs["value"]))
        )
    }


def op_trie(inputs: VectorInput) -> VectorOutput:
    return summary_to_json(summarize_pairs(inputs["records"]))


def op_state(inputs: VectorInput) -> VectorOutput:
    collections = {name: summarize_pairs(pairs) for name, pairs in inputs["collections"].items()}
    return {"body": trie.encode_state_body(collections).hex(), "root": trie.compute_state_root(collections).hex()}


def op_chunk(inputs: VectorInput) -> VectorOutput:
    chunk = chunks.decode_chunk(unhex(inputs["data"]), inputs["prefix"])
    summary = trie.summarize_entries(chunk.entries, len(inputs["prefix"]))
    if inputs.get("expected") not in (None, summary.hash.hex()):
        raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the chunk hash does not match the expected hash")
    return summary_to_json(summary)


def op_delta(inputs: VectorInput) -> VectorOutput:
    bodies = {name: unhex(body) for name, body in inputs["bodies"].items()}
    chunks.decode_delta(bodies)
    summary = chunks.summarize_delta(bodies)
    if "head" in inputs:
        parsed = head.decode_head(unhex(inputs["head"]))
        if (summary.root, summary.count, summary.size) != (
            parsed.delta_root,
            parsed.delta_op_count,
            parsed.delta_bytes,
        ):
            raise ProtocolError(RejectionReason.DELTA_MISMATCH, "the deltas do not match the head")
    return {"root": summary.root.hex(), "count": summary.count, "size": summary.size}


def _start_sync(inputs: VectorInput) -> catalog_sync.TrieSync:
    # Pretend that every local subtree differs, so that all non-empty subtrees are requested.
    other = trie.SubtreeSummary(1, 1, bytes([255] * 32))
    sync = catalog_sync.TrieSync(head.decode_head(unhex(inputs["head"])), {}, lambda _collection, _prefix: other)
    (request,) = sync.next_requests()
    sync.receive(request, messages.TrieResponse(1, None, unhex(inputs["state"]), []))
    return sync


def op_trie_sync_state(inputs: VectorInput) -> VectorOutput:
    sync = _start_sync(inputs)
    assert sync.collections is not None
    records, size = (sum(getattr(summary, name) for summary in sync.collections.values()) for name in ("count", "size"))
    return {
        "collections": list(sync.collections),
        "author_fault": describe_head_mismatch(sync.head, records, size) is not None,
    }


def op_trie_sync_nodes(inputs: VectorInput) -> VectorOutput:
    """Check one response for the root prefix of the `listing` collection."""
    sync = _start_sync(inputs)
    (request,) = sync.next_requests()
    response = messages.decode_wire_message(unhex(inputs["nodes"]))
    assert isinstance(response, messages.TrieResponse)
    sync.receive(request, response)
    return {"next_prefixes": [prefix for pending in sync.next_requests() for prefix in pending.prefixes]}


def op_proof(inputs: VectorInput) -> VectorOutput:
    key = unhex(inputs["key"])
    finding = proof.verify_record_proof(
        unhex(inputs["proof"]), head.decode_head(unhex(inputs["head"])), inputs["collection"], key
    )
    if "value" in inputs:
        finding.check_value(key, unhex(inputs["value"]))
    return {"entry": None if finding.entry is None else finding.entry.hex()}


def op_record_bundle(inputs: VectorInput) -> VectorOutput:
    bundle = proved_records.decode_proved_records(unhex(inputs["data"]))
    for row in bundle.rows:
        row.verify()
    return {
        "rows": [
            [row.head.stream.member_id.hex(), row.collection, row.key.hex(), row.value is not None]
            for row in bundle.rows
        ]
    }


def op_head_decode(inputs: VectorInput) -> VectorOutput:
    parsed = head.decode_head(unhex(inputs["data"]))
    return {
        "id": parsed.head_id.hex(),
        "epoch": parsed.version.epoch,
        "rev": parsed.version.rev,
        "root": parsed.state_root.hex(),
    }


def op_head_verify(inputs: VectorInput) -> VectorOutput:
    head.verify_head(head.decode_head(unhex(inputs["data"])), unhex(inputs["coop"]), identity_from_input(inputs))
    return {}


def op_head_supersedes(inputs: VectorInput) -> VectorOutput:
    head.check_head_supersedes(head.decode_head(unhex(inputs["new"])), head.decode_head(unhex(inputs["current"])))
    return {}


def op_head_tie(inputs: VectorInput) -> VectorOutput:
    winner = rank_conflicting([unhex(inputs["one"]), unhex(inputs["other"])])[0]
    return {"winner": head.decode_head(winner).head_id.hex()}


def op_head_time(inputs: VectorInput) -> VectorOutput:
    head.check_not_future(head.decode_head(unhex(inputs["data"])), inputs["now_ms"])
    return {}


def op_message(inputs: VectorInput) -> VectorOutput:
    return {"number": messages.decode_wire_message(unhex(inputs["data"])).number}


def ids_from_input(inputs: VectorInput) -> list[bytes]:
    return [hashlib.sha256(f"item {k}".encode()).digest() for begin, end in inputs["ids"] for k in range(begin, end)]


def ranges_to_json(ranges: list[list[Any]]) -> list[list[Any]]:
    def to_hex(value: Any) -> Any:
        if isinstance(value, list):
            return [to_hex(item) for item in value]
        return None if value is None else value.hex()

    return [[bound.hex(), mode, to_hex(payload)] for bound, mode, payload in ranges]


def op_reconcile_respond(inputs: VectorInput) -> VectorOutput:
    request = messages.decode_wire_message(unhex(inputs["question"]))
    assert isinstance(request, messages.ReconcileRequest)
    return {
        "ranges": ranges_to_json(
            reconciliation.build_reconcile_response(ids_from_input(inputs), request, bytes(8), 0).ranges
        )
    }


def op_reconcile_initiate(inputs: VectorInput) -> VectorOutput:
    reconciler = reconciliation.SetReconciler(ids_from_input(inputs), unhex(inputs["salt"]))
    waiting = reconciler.next_requests()
    requests = list(waiting)
    missing = set[bytes]()
    extra = set[bytes]()
    for data in inputs["responses"]:
        response = messages.decode_wire_message(unhex(data))
        assert isinstance(response, messages.ReconcileResponse)
        difference = reconciler.receive(waiting.pop(0), response)
        missing.update(difference.remote_only)
        extra.update(difference.local_only)
        new_requests = reconciler.next_requests()
        waiting += new_requests
        requests += new_requests
    return {
        "requested_ranges": [ranges_to_json(item.ranges) for item in requests],
        "missing": sorted(item.hex() for item in missing),
        "extra": sorted(item.hex() for item in extra),
        "done": reconciler.is_done,
    }


def op_transcript(inputs: VectorInput) -> VectorOutput:
    dialer = messages.decode_wire_message(unhex(inputs["dialer"]))
    listener = messages.decode_wire_message(unhex(inputs["listener"]))
    assert isinstance(dialer, messages.HelloMessage)
    assert isinstance(listener, messages.HelloMessage)
    sides = [[hello.member_id, hello.instance] for hello in (dialer, listener)]
    handshake_hash = unhex(inputs["handshake_hash"])
    return {role: encoding.encode([role, *sides, handshake_hash]).hex() for role in ("dialer", "listener")}


def op_duplicate_proof(inputs: VectorInput) -> VectorOutput:
    instance = duplicate_nodes.verify_duplicate_proof(
        unhex(inputs["proof"]), unhex(inputs["coop"]), identity_from_input(inputs)
    )
    return {"instance": instance.hex()}


def op_session(inputs: VectorInput) -> VectorOutput:
    """Run one side of a session against the other side's recorded messages."""
    own_identity = identity.resolve_identity(
        [identity.decode_identity_statement(unhex(encoded)) for encoded in inputs["log"]]
    )
    local = session.LocalPeer(unhex(inputs["coop"]), own_identity, unhex(inputs["seed"]), unhex(inputs["instance"]))
    connection = session.PeerSession(local, session.SessionRole(inputs["role"]), unhex(inputs["handshake_hash"]), 0)
    requests = [messages.decode_wire_message(unhex(encoded)) for encoded in inputs.get("requests", [])]
    now_ms = 0
    answered = 0
    sent = connection.data_to_send()
    for data in map(unhex, inputs["receive"]):
        for event in connection.receive(data, now_ms):
            if isinstance(event, session.SessionClosed) and event.reason is not None:
                raise ProtocolError(event.reason, event.detail)
            if isinstance(event, session.ResponseReceived):
                answered += 1
            if isinstance(event, session.SessionOpened):
                for request in requests:
                    assert isinstance(request, messages.PeerRequest)
                    connection.send_request(request, now_ms)
                if inputs.get("late"):
                    now_ms = REQUEST_TIMEOUT_MS
                    connection.tick(now_ms)
        sent += connection.data_to_send()
    # When to send requests and pings is up to the implementation, so vectors omit them.
    compared = [
        encoded.hex() for encoded in sent if isinstance(messages.decode_wire_message(encoded), COMPARED_MESSAGE_TYPES)
    ]
    return {"state": connection.state.name.lower(), "sent": compared, "answered": answered}


def op_invitation(inputs: VectorInput) -> VectorOutput:
    parsed = invitation.parse_invitation(inputs["text"])
    return {
        "coop": parsed.coop_id.hex(),
        "statement": parsed.statement.statement_id.hex(),
        "endpoints": list(parsed.endpoints),
        **({"secret": parsed.secret.hex()} if parsed.secret else {}),
    }


def _question_from_input(inputs: VectorInput) -> tally.PollQuestion:
    fields = dict(inputs["question"])
    option_count = fields.pop("options")
    tie_break_order = tuple(fields.pop("tie_break_order"))
    fields["threshold"] = Fraction(*fields["threshold"])
    if "accepted" in fields:
        fields["accepted"] = frozenset(fields["accepted"])
    return tally.PollQuestion(**fields, option_count=option_count, tie_break_order=tie_break_order)


def op_count(inputs: VectorInput) -> VectorOutput:
    # Round-trip through JSON to turn tuples into lists.
    result: VectorOutput = json.loads(
        json.dumps(asdict(tally.count_choices(_question_from_input(inputs), inputs["choices"])))
    )
    return result


def op_choice(inputs: VectorInput) -> VectorOutput:
    tally.check_choice(_question_from_input(inputs), inputs["choice"])
    return {}
