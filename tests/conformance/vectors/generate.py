"""Deterministically generate the protocol's test vectors and the specification's worked examples.

Run `python -m tests.conformance.vectors.generate` to write them, or add `--check` to exit with 1 if a file would change. Expected
verdicts are written by hand, and both implementations must agree with them before anything is written. Changing a
vector changes the protocol.
"""

from __future__ import annotations

import hashlib
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from coopnode.protocol.catalog import trie
from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from tests.conformance.reference import encoding, hpke
from tests.conformance.vectors import (
    actions,
    ballot_lists,
    catalog,
    chain,
    counting,
    enactment,
    goal_rooms,
    messaging,
    objects,
    orders,
    proposals,
    state_proofs,
    treasury,
    voting,
    wire,
)
from tests.conformance.vectors.builders import (
    COOP,
    PROBLEMS,
    Vector,
    compact_shared,
    get_object_id,
    make_head,
    make_identity,
    make_member_id,
    make_public_key,
    make_records,
    make_seed,
    make_statement,
)

ROOT = Path(__file__).resolve().parents[3]
VECTORS_DIR = ROOT / "protocol" / "vectors"
README = ROOT / "protocol" / "README.md"
BEGIN_MARKER = "<!-- examples: written by tests/conformance/vectors/generate.py -->\n"
END_MARKER = "<!-- end of examples -->\n"

FILES: dict[str, tuple[str, str, Callable[[], list[Vector]]]] = {
    "encoding": ("2", "values in their one encoding; deflated bodies", objects.build_encoding_vectors),
    "keys": ("3.1", "strict Ed25519", objects.build_key_vectors),
    "signing": ("3.3", "signed objects of each kind", objects.build_signing_vectors),
    "identity": ("4", "identity statements, logs, fencing", objects.build_identity_vectors),
    "statements": ("5", "every kind of statement", objects.build_statement_vectors),
    "records": ("6", "every kind of record", objects.build_record_vectors),
    "trie": ("7.1 to 7.5, 8.3, 9.4", "roots, chunks, operations, walks", catalog.build_trie_vectors),
    "proofs": ("7.6, 7.7", "presence and absence", catalog.build_proof_vectors),
    "heads": ("8", "heads and which of two holds", catalog.build_head_vectors),
    "messages": ("9.3", "every message", wire.build_wire_message_vectors),
    "reconciliation": ("9.6", "one exchange from both sides, and liars", wire.build_reconciliation_vectors),
    "sessions": ("9.2, 9.3", "handshakes", wire.build_session_vectors),
    "minutes": ("10.1 to 10.3, 10.7, 10.8, 10.10", "charters, runs of pages, reconvening", chain.build_chain_vectors),
    "acts": ("10.4, 10.5", "every act of a page, and what time brings", actions.build_action_vectors),
    "invitations": ("10.11", "the text that a newcomer gets", wire.build_invitation_vectors),
    "extracts": (
        "10.13",
        "lines proved from the co-op id alone, and lies about them",
        state_proofs.build_state_proof_vectors,
    ),
    "openings": (
        "11.1, 11.13",
        "which proposals come to a vote, and what a page pins",
        proposals.build_proposal_vectors,
    ),
    "polls": ("11.2, 11.3, 11.11, 11.12", "ballots, counts, and what follows", voting.build_voting_vectors),
    "seen": ("11.11", "closing without a common clock", ballot_lists.build_ballot_list_vectors),
    "effects": ("11.13", "what carried proposals do when their time has come", enactment.build_enactment_vectors),
    "counts": ("11.4 to 11.10", "questions, choices, and every method of counting", counting.build_counting_vectors),
    "letters": (
        "13.1, 13.2, 13.5",
        "letters, private parts, and the order of a thread",
        messaging.build_direct_message_vectors,
    ),
    "mail": ("13.3, 13.4, 13.6", "envelopes sealed and opened, receipts, calls", messaging.build_envelope_vectors),
    "orders": ("14", "every step of an order, and sums", orders.build_order_vectors),
    "treasury": ("6.10, 15.2", "accounts beside each other; what witnesses settle", treasury.build_treasury_vectors),
    "rooms": ("16", "goal rooms: entries, what they come to, and references", goal_rooms.build_goal_room_vectors),
}


FILES_WITH_SHARED_VALUES = ("minutes", "acts", "openings", "polls", "effects", "orders", "rooms")
"""Files that store repeated values only once."""


def render_examples() -> str:
    """Return the specification's worked examples."""

    def format_example(title: str, *lines: tuple[str, Any]) -> str:
        output = []
        for name, value in lines:
            text = value.hex() if type(value) is bytes else str(value)
            parts = [text[i : i + 96] for i in range(0, len(text), 96)] or [""]
            output += [f"    {name:<14}{parts[0]}", *(f"    {'':<14}{part}" for part in parts[1:])]
        return f"### {title}\n\n" + "\n".join(output) + "\n"

    key, value = b"RYE", encode({"title": "Rye bread"})
    few, many = trie.make_entries([(key, value)]), trie.make_entries(make_records(17))
    children = [trie.hash_subtree(part, 1) for part in trie.split_entries(many, 0)]
    summary = trie.summarize_entries(few)
    text = b"bread and salt"
    ballot = make_statement("ballot", "anna", objects.STATEMENT_FIELDS["ballot"])
    signed_head = make_head(root=trie.compute_state_root({"listing": summary}), records=1, bytes=summary.size)
    handshake = wire.make_transcript("dialer", "anna", "bert")
    message = messaging.make_message(body={"step": "say", "text": "Good morning"})
    envelope_fields = messaging.make_envelope_fields(message)
    return "\n".join(
        [
            "All keys are made from seeds: SHA-256(`coopnode vector seed ` and a name).\n",
            format_example(
                "Entry and leaf (7.1, 7.2)",
                ("key", key),
                ("value", value),
                ("entry", few),
                ("count, size", f"{summary.count}, {summary.size}"),
                ("leaf hash", summary.hash),
            ),
            format_example(
                "Node (7.3)",
                ("records", '17: key "sku-0" to "sku-16", value {"title": "Article 0"} and so on'),
                *[(f"child {i:x}", child) for i, child in enumerate(children)],
                ("count, size", f"17, {trie.sum_entry_sizes(many)}"),
                ("node hash", trie.hash_subtree(many, 0)),
            ),
            format_example(
                "State root (7.4)",
                ("state body", trie.encode_state_body({"listing": summary})),
                ("state root", trie.compute_state_root({"listing": summary})),
            ),
            format_example(
                "Signed object (3.3)",
                ("seed", make_seed("anna key 0")),
                ("public key", make_public_key("anna key 0")),
                ("key id", keys.compute_key_id(make_public_key("anna key 0"))),
                ("what", "ballot"),
                ("co-op id", COOP),
                ("body", text),
                ("covered", signing.build_signing_input("ballot", COOP, text)),
                ("signature", keys.sign(make_seed("anna key 0"), signing.build_signing_input("ballot", COOP, text))),
                ("id", hashlib.sha256(text).digest()),
            ),
            format_example(
                "Identity statement (4.1)",
                ("whole", make_identity("anna")),
                ("id", get_object_id(make_identity("anna"))),
                ("member id", make_member_id("anna")),
            ),
            format_example(
                "Statement (5)",
                ("value", encoding.format_diagnostic(encoding.decode_canonical(ballot[64:], 16384))),
                ("whole", ballot),
                ("id", get_object_id(ballot)),
                ("slot", statements.decode_statement(ballot).slot),
            ),
            format_example(
                "Head (8.2)",
                ("body", signed_head[64:]),
                ("signature", signed_head[:64]),
                ("id", get_object_id(signed_head)),
            ),
            format_example(
                "Handshake transcript (9.2)",
                ("dialer", "anna"),
                ("listener", "bert"),
                ("speaker", "dialer"),
                ("transcript", handshake),
                ("proof", signing.sign_object("link", COOP, handshake, make_seed("anna key 0")).signature),
            ),
            format_example(
                "Sealed letter (13.1 to 13.3)",
                ("value", encoding.format_diagnostic(encoding.decode_canonical(message[64:], 16384))),
                ("letter id", get_object_id(message)),
                ("content", encode([message, None])),
                ("content key", make_seed("content key")),
                ("box", envelope_fields["box"]),
                ("mail key", make_seed("bert mail key")),
                ("its public", hpke.derive_public_key(make_seed("bert mail key"))),
                ("info", messaging.make_hpke_info(get_object_id(message))),
                ("short-lived", make_seed("short-lived")),
                ("wrapped", envelope_fields["wrapped"]),
            ),
        ]
    )


def render_files() -> dict[Path, str]:
    """Return the contents of every generated file, by path."""
    files = {}
    for name, (section, about, build_vectors) in FILES.items():
        vectors = build_vectors()
        names = [item["name"] for item in vectors]
        duplicates = sorted({item for item in names if names.count(item) > 1})
        if duplicates:
            PROBLEMS.append(f"{name}: named twice: {duplicates}")
        shared: dict[str, Any] = {}
        if name in FILES_WITH_SHARED_VALUES:
            vectors = [{**item, "in": compact_shared(item["in"], shared)} for item in vectors]
        lines = ",\n".join(json.dumps(item, ensure_ascii=False) for item in vectors)
        header = {"about": about, "section": section, **({"shared": shared} if shared else {})}
        top = json.dumps(header, ensure_ascii=False)[:-1]
        files[VECTORS_DIR / f"{name}.json"] = f'{top}, "vectors": [\n{lines}\n]}}\n'
    if PROBLEMS:
        raise SystemExit("\n".join(PROBLEMS))
    text = README.read_text()
    before, _, rest = text.partition(BEGIN_MARKER)
    files[README] = before + BEGIN_MARKER + "\n" + render_examples() + "\n" + END_MARKER + rest.partition(END_MARKER)[2]
    return files


def main() -> int:
    """Write the files, or only compare them with `--check`. Return the exit code."""
    changed = [path for path, text in render_files().items() if not path.exists() or path.read_text() != text]
    if "--check" in sys.argv:
        for path in changed:
            print(f"would change: {path.relative_to(ROOT)}")
        return 1 if changed else 0
    for path, text in render_files().items():
        path.write_text(text)
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
