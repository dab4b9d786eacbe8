"""Fetch the ballots of polls that closed before this node joined, for a recount.

Used only when the operator verifies the chain. Ballots are stored only if they hash to the root in the block, so the
responding node cannot add, change or omit any. See protocol/spec/gossip.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from coopnode.p2p.peer_client import BALLOTS_PATH
from coopnode.p2p.query_forwarding import ForwardingHost, QueryForwarder
from coopnode.protocol import validation
from coopnode.protocol.encoding import unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import BALLOT, SignedStatement
from coopnode.protocol.limits import MAX_ITEMS, MAX_SIGNED_BYTES
from coopnode.storage import Transaction

_RESPONSE_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("more", validation.boolean),
    ("ballots", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 0, MAX_ITEMS)),
)
MAX_PAGES = 256


async def fetch_ballots(host: ForwardingHost, forwarder: QueryForwarder, poll_id: bytes, root: bytes) -> bool:
    """Fetch and store a poll's ballots if their combined hash equals *root*; return whether any node had them."""
    async for fetch in forwarder.iter_fetchers():
        ballots: list[SignedStatement] = []
        for _ in range(MAX_PAGES):
            after = ballots[-1].member_id.hex() if ballots else ""
            data = await fetch(f"{BALLOTS_PATH}/{poll_id.hex()}?after={after}")
            page = None if data is None else _parse_response(data)
            if page is None:
                break
            has_more, page_ballots = page
            ballots.extend(page_ballots)
            if not has_more or not page_ballots:
                break
        if hashlib.sha256(b"".join(ballot.statement_id for ballot in ballots)).digest() == root:
            await host.write(_store_ballots, poll_id, ballots)
            return True
    return False


def _parse_response(data: bytes) -> tuple[bool, list[SignedStatement]] | None:
    try:
        has_more, ballots = validation.check_row(unpack(data), _RESPONSE_SHAPE)
        return has_more, [statements.decode_statement_as(ballot, BALLOT) for ballot in ballots]
    except ProtocolError:
        return None


def _store_ballots(tx: Transaction, poll_id: bytes, ballots: Sequence[SignedStatement]) -> None:
    tx.poll_archive.add_statements(poll_id, ballots)
