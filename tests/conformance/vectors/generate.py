"""Deterministically generate the protocol's test vectors and the specification's worked examples.

Run `python -m tests.conformance.vectors.generate` to write them, or add `--check` to exit with 1 if a file would
change. Expected verdicts are written by hand, and both implementations must agree with them before anything is
written. Changing a vector changes the protocol.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.conformance.spec import SPEC_DIR
from tests.conformance.vectors import (
    actions,
    backups,
    ballot_lists,
    belenios,
    catalog,
    chain,
    channel,
    counting,
    early_closing,
    enactment,
    examples,
    goal_rooms,
    holds,
    joining,
    messaging,
    objects,
    orders,
    procedure,
    promotions,
    proposals,
    seats,
    secret_polls,
    state_proofs,
    trade_accounts,
    treasury,
    tunnel,
    voting,
    wire,
)
from tests.conformance.vectors.builders import PROBLEMS, Vector, compact_shared

ROOT = Path(__file__).resolve().parents[3]
VECTORS_DIR = ROOT / "protocol" / "vectors"
EXAMPLE_BLOCK = re.compile(r"(<!-- example: ([a-z-]+) -->\n).*?(<!-- end of example -->)", re.DOTALL)

FILES: dict[str, tuple[str, str, Callable[[], list[Vector]]]] = {
    "encoding": ("core.md 2.1, 2.2", "canonical encoding and compression", objects.build_encoding_vectors),
    "keys": ("core.md 2.3", "strict Ed25519", objects.build_key_vectors),
    "signing": ("core.md 2.4", "signed objects", objects.build_signing_vectors),
    "identity": ("core.md 3.1 to 3.4", "identity statements, logs and epoch fencing", objects.build_identity_vectors),
    "statements": ("core.md 3.5, 3.6; identity.md 2", "statements of every kind", objects.build_statement_vectors),
    "records": ("core.md 8.1; catalog.md 1", "record schemas", objects.build_record_vectors),
    "promotions": ("catalog.md 1.15", "campaigns and advertisements", promotions.build_promotion_vectors),
    "trie": (
        "core.md 4.1, 8.2, 9.5; catalog.md 2.1, 3.2; gossip.md 2.2",
        "roots, chunks, deltas and trie sync",
        catalog.build_trie_vectors,
    ),
    "proofs": ("core.md 4.2; catalog.md 2.2, 2.3", "Merkle proofs and record bundles", catalog.build_proof_vectors),
    "heads": ("core.md 8.2; catalog.md 3.3", "heads and their precedence", catalog.build_head_vectors),
    "channel": ("core.md 6.1, 6.2", "the encrypted channel", channel.build_channel_vectors),
    "tunnel": ("core.md 6.3; backups.md 5", "the proofs in an HTTP tunnel", tunnel.build_tunnel_vectors),
    "backups": ("backups.md 2, 3", "the entries and keys of a backup", backups.build_backup_vectors),
    "dial_back": ("transport.md 2", "dial-back proofs", wire.build_dial_back_vectors),
    "wire_messages": ("core.md 9.1; gossip.md 1.1", "wire messages", wire.build_wire_message_vectors),
    "reconciliation": ("gossip.md 4.2", "set reconciliation", wire.build_reconciliation_vectors),
    "sessions": (
        "core.md 9.2, 9.3; gossip.md 5",
        "handshakes, requests and duplicate nodes",
        wire.build_session_vectors,
    ),
    "chain": (
        "core.md 5.1; consensus.md 1 to 3, 7, 8, 10",
        "genesis, finality certificates and reconvening",
        chain.build_chain_vectors,
    ),
    "actions": ("consensus.md 4 to 6", "actions and scheduled transitions", actions.build_action_vectors),
    "seats": ("consensus.md 2.4", "standby and declined seats", seats.build_seat_vectors),
    "invitations": ("core.md 7.1", "invitation codes", wire.build_invitation_vectors),
    "state_proofs": ("core.md 5.4, 5.5", "state proofs", state_proofs.build_state_proof_vectors),
    "roster_proofs": ("core.md 5.6", "roster proofs", joining.build_roster_proof_vectors),
    "applications": ("core.md 7.2", "applications for membership", joining.build_application_vectors),
    "proposals": ("voting.md 1, 13", "opening polls", proposals.build_proposal_vectors),
    "procedure": (
        "voting.md 1.1 to 1.5, 3.1, 13.2",
        "dates, withdrawals, amendments, nominations, recusal, proxies and resignations",
        procedure.build_procedure_vectors,
    ),
    "polls": (
        "core.md 12.2; voting.md 2, 3, 11, 12",
        "ballots, counts and the poll lifecycle",
        voting.build_voting_vectors,
    ),
    "ballot_lists": ("voting.md 11", "ballot lists", ballot_lists.build_ballot_list_vectors),
    "effects": ("voting.md 13", "effects of passed proposals", enactment.build_enactment_vectors),
    "holds": ("voting.md 13.3", "placing, confirming and lifting holds", holds.build_hold_vectors),
    "early_closing": ("voting.md 1.5, 12.1", "polls under version 2", early_closing.build_early_closing_vectors),
    "tally_methods": ("voting.md 4 to 10", "tally methods", counting.build_counting_vectors),
    "secret_polls": (
        "secret-ballots.md 2",
        "when a poll is secret, and its trustees' steps",
        secret_polls.build_secret_poll_vectors,
    ),
    "belenios": (
        "secret-ballots.md, Cryptography",
        "key generation, encrypted ballots and decryption",
        belenios.build_belenios_vectors,
    ),
    "direct_messages": (
        "core.md 10.1, 10.2, 10.6",
        "direct messages and their order",
        messaging.build_direct_message_vectors,
    ),
    "packets": ("core.md 10.3, 10.4", "encryption and packets", messaging.build_envelope_vectors),
    "orders": ("core.md 11; orders.md", "order events and totals", orders.build_order_vectors),
    "trade_accounts": ("trade-accounts.md", "messages of trade accounts", trade_accounts.build_trade_account_vectors),
    "treasury": (
        "catalog.md 1.10.1; treasury.md 2, 8",
        "countersigning, account reconciliation and direct debit mandates",
        treasury.build_treasury_vectors,
    ),
    "goal_rooms": ("goal-rooms.md", "goal rooms and testimonials", goal_rooms.build_goal_room_vectors),
}


FILES_WITH_SHARED_VALUES = (
    "channel",
    "chain",
    "actions",
    "seats",
    "proposals",
    "procedure",
    "polls",
    "effects",
    "orders",
    "goal_rooms",
)
"""Files that store repeated values only once."""


def render_spec() -> dict[Path, str]:
    """Return the documents of the specification with their worked examples filled in, by path."""
    unused = examples.build_examples()
    documents = {
        path: EXAMPLE_BLOCK.sub(lambda match: match[1] + unused.pop(match[2]) + match[3], path.read_text("utf-8"))
        for path in sorted(SPEC_DIR.glob("*.md"))
    }
    if unused:
        raise SystemExit(f"examples without a marker in the specification: {sorted(unused)}")
    return documents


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
    return files | render_spec()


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
