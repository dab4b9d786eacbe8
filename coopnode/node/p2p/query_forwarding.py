"""Forward queries to nodes that store more catalogs than this one. See protocol/spec/gossip.md section 7.1.

Every listing must come with a Merkle proof under a head (the catalog's version and root hash, signed by its author),
and is marked stale if a newer head is known locally. A query goes to a few nodes at most, with bounded time and size.
Requests use the HTTP tunnel, so only the node that is asked can read them or answer.

Limitation: the responding node can omit search results undetectably.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from typing import TypeVar

import msgspec

from coopnode.node.p2p.dialer import load_peer_addresses
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, list_relays
from coopnode.node.p2p.peer_client import LISTINGS_PATH, SEARCH_PATH, PeerClient, PeerRequestError, TunnelResponse
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proved_records, records
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.catalog.replica_modes import ReplicaMode, parse_replica_mode
from coopnode.protocol.encoding import check_value_count
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_PROVED_BYTES, MAX_PROVED_ROWS, STREAM_PUBLIC
from coopnode.protocol.p2p.circuits import is_circuit_url
from coopnode.protocol.p2p.items import ItemKind

T = TypeVar("T")
log = logging.getLogger(__name__)

MAX_NODES_PER_QUERY = 3
"""Maximum number of nodes tried in sequence for one query."""
MAX_URLS_PER_NODE = 2
REQUEST_TIMEOUT_S = 3.0
QUERY_TIMEOUT_S = 6.0
MAX_CONCURRENT_QUERIES = 8
"""Concurrency limit, so that anonymous traffic here cannot flood other nodes."""
MAX_PENDING_QUERIES = 32
FAILURE_PENALTY_MS = 60_000
"""How long a node that gave no usable response is tried last."""
MAX_LISTINGS_PER_REQUEST = MAX_PROVED_ROWS // 2
ListingKey = tuple[bytes, str]
"""(member ID, SKU)"""


class ForwardingTarget(msgspec.Struct, frozen=True):
    """A node to query and its addresses."""

    member_id: bytes
    addresses: tuple[PeerAddressRow, ...]


class VerifiedListing(msgspec.Struct, frozen=True):
    """A listing and its stock, or their absence, as proved under one head."""

    listing: ProvedRecord
    stock: ProvedRecord
    is_stale: bool
    """Whether a newer version of its catalog is known locally."""

    @property
    def size(self) -> int:
        """The approximate memory use in bytes."""
        return sum(len(row.value or b"") + len(row.proof) + 500 for row in (self.listing, self.stock))


class QueryForwarder:
    """Forwards queries to other nodes."""

    def __init__(self, host: PeerHost, client: PeerClient) -> None:
        self.host = host
        self._client = client
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)
        self._pending = 0
        self._failed_ms: dict[bytes, int] = {}
        self.counts: Counter[str] = Counter()
        """Forwarded, answered and failed queries since startup."""

    async def search(self, body: bytes, decode: Callable[[bytes], T]) -> T | None:
        """Send an encoded search to a node that stores all catalogs. Return the decoded answer, or None.

        *decode* raises msgspec.DecodeError for an answer that is malformed.
        """
        answers: list[T] = []

        async def ask(target: ForwardingTarget) -> bool:
            answer = (await self._request(target, SEARCH_PATH, body)).body
            check_value_count(answer)
            answers.append(decode(answer))
            return True

        await self._forward(None, ask)
        return answers[0] if answers else None

    async def fetch_listings(self, keys: Sequence[ListingKey]) -> dict[ListingKey, VerifiedListing]:
        """Fetch listings with proofs of their presence or absence. Those that no node proves are left out."""
        listings: dict[ListingKey, VerifiedListing] = {}
        for start in range(0, len(keys), MAX_LISTINGS_PER_REQUEST):
            batch = keys[start : start + MAX_LISTINGS_PER_REQUEST]
            sellers = {member_id for member_id, _sku in batch}
            await self._forward(sellers.pop() if len(sellers) == 1 else None, partial(self._fetch, batch, listings))
        return listings

    async def _fetch(
        self, keys: Sequence[ListingKey], listings: dict[ListingKey, VerifiedListing], target: ForwardingTarget
    ) -> bool:
        """Ask one node for the *keys* that are missing or stale in *listings*. Return whether all are now current."""
        while missing := [key for key in keys if key not in listings or listings[key].is_stale]:
            response = await self._request(target, LISTINGS_PATH, msgspec.msgpack.encode({"listings": missing}))
            verified, rejections = await self.host.read(verify_listings, self.host.context, response.body, missing)
            is_progress = not verified.keys() <= listings.keys()
            for key, listing in verified.items():
                if key not in listings or listing.listing.head.version > listings[key].listing.head.version:
                    listings[key] = listing
            if rejections:
                raise rejections[0]
            # Only a response that is cut off at the size limit is worth a second request to the same node.
            if not is_progress or len(response.body) < MAX_PROVED_BYTES // 2:
                break
        return all(key in listings and not listings[key].is_stale for key in keys)

    async def iter_fetchers(self) -> AsyncIterator[Callable[[str], Awaitable[bytes | None]]]:
        """Yield one download function for each of a few nodes that store all catalogs.

        Each function takes a URL path and returns the response body, or None on failure.
        """
        targets = await self._select_targets(None)
        for target in targets[:MAX_NODES_PER_QUERY]:
            yield partial(self._fetch_from_target, target)

    async def fetch_member_file(self, member_id: bytes, path: str) -> bytes | None:
        """Fetch a public file from one member's node or, if that has no address, its host's. Return None on failure."""
        source = await self.host.read(_get_file_source, member_id)
        target = next((target for target in await self._select_targets(source) if target.member_id == source), None)
        return None if target is None else await self._fetch_from_target(target, path)

    async def _fetch_from_target(self, target: ForwardingTarget, path: str) -> bytes | None:
        try:
            return (await self._request(target, path)).body
        except PeerRequestError:
            return None

    # Requests

    async def _forward(self, author: bytes | None, ask: Callable[[ForwardingTarget], Awaitable[bool]]) -> None:
        """Call *ask* for one node after another until it returns True, or the time is up."""
        if self._pending >= MAX_PENDING_QUERIES:
            self.counts["too_many"] += 1
            return
        self.counts["forwarded"] += 1
        self._pending += 1
        is_answered = False
        try:
            async with asyncio.timeout(QUERY_TIMEOUT_S), self._semaphore:
                for target in (await self._select_targets(author))[:MAX_NODES_PER_QUERY]:
                    try:
                        if is_answered := await ask(target):
                            break
                    except (PeerRequestError, ProtocolError, msgspec.DecodeError, ValueError, RecursionError) as error:
                        await self._record_failure(target, error)
        except TimeoutError:
            self.counts["timed_out"] += 1
        finally:
            self._pending -= 1
        self.counts["answered" if is_answered else "unanswered"] += 1

    async def _record_failure(self, target: ForwardingTarget, error: Exception) -> None:
        log.debug("No usable response from %s: %s", target.member_id.hex()[:8], error)
        env = self.host.context.env
        self.counts["unusable"] += 1
        self._failed_ms[target.member_id] = env.monotonic_ms()
        if isinstance(error, ProtocolError):
            await self.host.write(lambda tx: tx.meta.record_rejection(error.reason.value, error.detail, env.now_ms()))

    async def _select_targets(self, author: bytes | None) -> list[ForwardingTarget]:
        """Return the nodes to forward a query to, best first.

        The node of the catalog's *author* comes first, then connected nodes that store all catalogs, then the most
        recently seen ones.
        """
        context = self.host.context
        connections = self.host.get_connections()
        addresses, replicas = await self.host.read(_load_addresses_and_replicas)
        if context.coop is None:
            return []
        by_member: dict[bytes, list[PeerAddressRow]] = {}
        counts: Counter[tuple[bytes | None, bool]] = Counter()
        for address in sorted(addresses, key=lambda address: address.is_hint):
            group = address.member_id, is_circuit_url(address.url)  # outdated direct URLs must not displace circuits
            counts[group] += 1
            if address.member_id is not None and counts[group] <= MAX_URLS_PER_NODE:
                by_member.setdefault(address.member_id, []).append(address)
        for peer, connection in connections.items():
            replicas[peer] = connection.replica
        candidates = [
            member_id
            for member_id in by_member
            if context.coop.state.is_member(member_id) and member_id != context.member_id
            if member_id == author or replicas.get(member_id, ReplicaMode.FULL) is ReplicaMode.FULL
        ]
        # Shuffle to spread the load over connected peers.
        candidates = context.env.shuffle(sorted(candidates))
        cutoff_ms = context.env.monotonic_ms() - FAILURE_PENALTY_MS
        self._failed_ms = {peer: failed_ms for peer, failed_ms in self._failed_ms.items() if failed_ms > cutoff_ms}
        candidates.sort(
            key=lambda member_id: (
                member_id in self._failed_ms,
                member_id != author,
                is_circuit_url(by_member[member_id][-1].url),  # spare the relays' traffic
                member_id not in connections,
                0 if member_id in connections else -max(address.last_seen_ms for address in by_member[member_id]),
            )
        )
        return [ForwardingTarget(member_id, tuple(by_member[member_id])) for member_id in candidates]

    async def _request(self, target: ForwardingTarget, path: str, body: bytes | None = None) -> TunnelResponse:
        return await self._client.request_member(
            target.member_id, target.addresses, path, body, max_bytes=MAX_PROVED_BYTES, timeout_s=REQUEST_TIMEOUT_S
        )


def verify_listings(
    tx: Transaction, context: NodeContext, data: bytes, requested: Sequence[ListingKey]
) -> tuple[dict[ListingKey, VerifiedListing], list[ProtocolError]]:
    """Return the requested listings that a response proves, and why others in it were rejected.

    A listing and its stock must be proved under the same signed catalog version. Otherwise a responder could pair an
    old price with new stock, or omit the stock. Raises ProtocolError if the response is malformed.
    """
    bundle = proved_records.decode_proved_records(data)
    rows = {(row.head.stream.member_id, row.collection, row.key): row for row in bundle.rows}
    verifier = _RowVerifier(tx, context)
    listings = {}
    rejections = []
    for member_id, sku in requested:
        listing = rows.pop((member_id, LISTING, records.make_listing_key(sku)), None)
        stock = rows.pop((member_id, STOCK, records.make_stock_key(sku)), None)
        if listing is None:
            continue
        try:
            if stock is None or listing.head.head_id != stock.head.head_id:
                raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a listing is missing its stock proof")
            listings[member_id, sku] = verifier.verify(listing, stock)
        except ProtocolError as rejection:
            rejections.append(rejection)
    if rows:
        rejections.append(ProtocolError(RejectionReason.PROOF_MISMATCH, "a record was not requested"))
    return listings, rejections


class _RowVerifier:
    """Verifies the listings of a forwarded response, checking each catalog's signature only once."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self._tx = tx
        self._context = context
        self._stale_by_head: dict[bytes, bool | ProtocolError] = {}

    def verify(self, listing: ProvedRecord, stock: ProvedRecord) -> VerifiedListing:
        """Verify a forwarded listing and its stock level. Raises ProtocolError unless the seller signed both."""
        head = listing.head
        if head.head_id not in self._stale_by_head:
            try:
                self._stale_by_head[head.head_id] = self._is_stale(head)
            except ProtocolError as rejection:
                self._stale_by_head[head.head_id] = rejection
        staleness = self._stale_by_head[head.head_id]
        if isinstance(staleness, ProtocolError):
            raise staleness
        listing.verify()
        stock.verify()
        return VerifiedListing(listing, stock, staleness)

    def _is_stale(self, head: SignedHead) -> bool:
        """Return whether we know a newer version of a catalog than *head*.

        Raises ProtocolError if *head* is invalid, or differs from the one that we hold under the same version number.
        """
        coop = self._context.require_coop()
        identity = coop.get_identity(head.stream.member_id)
        if identity is None or not coop.state.can_sell(head.stream.member_id):
            raise ProtocolError(RejectionReason.NOT_MEMBER, "the author of a record is not on the roster")
        if head.stream.number != STREAM_PUBLIC:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a record is not from a public catalog")
        catalog_head.verify_head(head, coop.coop_id, identity)
        catalog_head.check_not_future(head, self._context.env.now_ms())
        stored = self._tx.gossip_items.get_by_slot(ItemKind.HEAD, get_head_slot(head))
        local_head = None if stored is None else catalog_head.decode_head(stored)
        if local_head is not None and local_head.version == head.version and local_head.head_id != head.head_id:
            raise ProtocolError(
                RejectionReason.EQUIVOCATION, "the author signed a different head with the same version"
            )
        return local_head is not None and head.version < local_head.version


def _get_file_source(tx: Transaction, member_id: bytes) -> bytes:
    """Return a member, or their first message relay if they cannot be reached: a hosted member names its host there."""
    if any(address.member_id == member_id for address in load_peer_addresses(tx)):
        return member_id
    return next(iter(list_relays(get_contact(tx, member_id))), member_id)


def _load_addresses_and_replicas(tx: Transaction) -> tuple[list[PeerAddressRow], dict[bytes, ReplicaMode]]:
    """Return all peer addresses, and each member's advertised replica mode (how much catalog data it stores)."""
    contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
    replicas = {contact.member_id: parse_replica_mode(contact.fields.get("replica")) for contact in contacts}
    return load_peer_addresses(tx), replicas


def load_invitation_urls(tx: Transaction) -> list[str]:
    """Return the peer URLs from the invitation. They affect whether loopback addresses may be dialed."""
    return [address.url for address in tx.peers.list_addresses() if address.is_from_invitation]
