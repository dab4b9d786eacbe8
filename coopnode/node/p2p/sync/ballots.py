"""Fetch the ballots of polls that closed while this node was away, or before it joined.

Ballots are stored only if they hash to the root in the block, so the responding node cannot add, change or omit any.
See protocol/spec/gossip.md.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Sequence

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.peer_client import BALLOTS_PATH
from coopnode.node.p2p.query_forwarding import QueryForwarder
from coopnode.node.state.consensus import missed_counts
from coopnode.node.state.consensus.trustees import verify_counted_ballots
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.encoding import check_value_count, unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import BALLOT, TRUSTEE, SignedStatement
from coopnode.protocol.limits import MAX_ITEMS, MAX_SIGNED_BYTES

_RESPONSE_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("more", validation.boolean),
    ("ballots", validation.array(validation.blob(65, MAX_SIGNED_BYTES), 0, MAX_ITEMS)),
)
MAX_PAGES = 256


async def fetch_ballots(
    host: PeerHost, forwarder: QueryForwarder, poll_id: bytes, root: bytes, *, is_last_count: bool = False
) -> bool:
    """Fetch and store a poll's ballots if their combined hash equals *root*; return whether any node had them.

    With *is_last_count*, they replace any that were fetched for an earlier count, such as a void one.
    """
    async for fetch in forwarder.iter_fetchers():
        ballots = await _fetch_pages(fetch, poll_id, BALLOT)
        is_complete = hashlib.sha256(b"".join(ballot.statement_id for ballot in ballots)).digest() == root
        if is_complete and await asyncio.to_thread(_can_decrypt, host.context.require_coop(), poll_id, ballots):
            if is_last_count:
                await host.write(_replace_ballots, poll_id, root, ballots)
            else:
                await host.write(_store_ballots, poll_id, ballots)
            return True
    return False


async def fetch_trustee_messages(
    host: PeerHost, forwarder: QueryForwarder, poll_id: bytes, message_ids: set[bytes]
) -> None:
    """Fetch and store those of a secret poll's trustee messages that are not archived. Blocks name the IDs."""
    archived = await host.read(lambda tx: tx.poll_archive.list_statements(poll_id, TRUSTEE))
    missing = message_ids.difference(statements.decode_statement(data).statement_id for data in archived)
    if not missing:
        return
    async for fetch in forwarder.iter_fetchers():
        messages = [item for item in await _fetch_pages(fetch, poll_id, TRUSTEE) if item.statement_id in missing]
        await host.write(_store_ballots, poll_id, messages)
        missing.difference_update(message.statement_id for message in messages)
        if not missing:
            return


def _can_decrypt(coop: LocalCoopView, poll_id: bytes, ballots: Sequence[SignedStatement]) -> bool:
    """Return False if trustees are about to decrypt the sum of these ballots and any of them is forged.

    Otherwise tellers could reveal one ballot by counting it together with ballots that they have made up.
    """
    poll = coop.state.polls.get(poll_id)
    if poll is None or poll.secret is None:
        return True
    try:
        verify_counted_ballots(ballots, poll, coop)
    except ProtocolError:
        return False
    return True


async def _fetch_pages(
    fetch: Callable[[str], Awaitable[bytes | None]], poll_id: bytes, kind: str
) -> list[SignedStatement]:
    fetched: list[SignedStatement] = []
    for _ in range(MAX_PAGES):
        after = fetched[-1].member_id.hex() if fetched else ""
        data = await fetch(f"{BALLOTS_PATH}/{poll_id.hex()}?kind={kind}&after={after}")
        page = None if data is None else _parse_response(data, kind)
        if page is None:
            break
        has_more, page_statements = page
        fetched.extend(page_statements)
        if not has_more or not page_statements:
            break
    return fetched


def _parse_response(data: bytes, kind: str) -> tuple[bool, list[SignedStatement]] | None:
    try:
        check_value_count(data)
        has_more, ballots = validation.check_row(unpack(data), _RESPONSE_SHAPE)
        return has_more, [statements.decode_statement_as(ballot, kind) for ballot in ballots]
    except ProtocolError:
        return None


def _store_ballots(tx: Transaction, poll_id: bytes, ballots: Sequence[SignedStatement]) -> None:
    tx.poll_archive.add_statements(poll_id, ballots)


def _replace_ballots(tx: Transaction, poll_id: bytes, root: bytes, ballots: Sequence[SignedStatement]) -> None:
    tx.poll_archive.delete_statements(poll_id, BALLOT)
    tx.poll_archive.add_statements(poll_id, ballots)
    if missed_counts.load_missed_counts(tx).get(poll_id) == root:  # or the poll was counted again meanwhile
        missed_counts.forget_missed_count(tx, poll_id)
