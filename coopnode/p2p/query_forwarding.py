"""Forward buyer queries to nodes that replicate more catalogs than this one, and verify the responses.

Every record must come with a Merkle proof under a head (the catalog's version and root hash, signed by its author), and
is marked stale if a newer head is known locally. A query goes to a few nodes at most, with bounded time and size, and
carries `local_only=1` so that it is not forwarded again. Requests use fixed paths in the HTTP tunnel, so only the node
that is asked can read them or answer. The buyer is never redirected.

Limitation: the responding node can omit records undetectably.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Concatenate, ParamSpec, Protocol, TypeVar
from urllib.parse import parse_qs, urlencode

from coopnode.core.context import NodeContext
from coopnode.core.ingest.pipeline import get_head_slot
from coopnode.p2p.connection import PeerConnection
from coopnode.p2p.dialer import load_peer_addresses
from coopnode.p2p.peer_client import PeerClient, PeerRequestError, TunnelResponse
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proved_records, records
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.catalog.replica_modes import ReplicaMode, parse_replica_mode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_PROVED_BYTES, MAX_PROVED_ROWS, STREAM_PUBLIC
from coopnode.protocol.p2p.circuits import is_circuit_url
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction
from coopnode.storage.tables.peers import PeerAddressRow

P = ParamSpec("P")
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
SEARCH_PATH, LISTING_PATH = "/api/v1/proved/listings", "/api/v1/proved/listing"
PRODUCTS_PATH = "/api/v1/proved/products"
_CURSOR = re.compile(r"[0-9a-f.]{1,200}")


class ForwardingHost(Protocol):
    """Node services that query forwarding needs."""

    @property
    def context(self) -> NodeContext:
        """The node context."""

    def get_connections(self) -> Mapping[bytes, PeerConnection]:
        """Return the open connections by member ID."""

    async def read(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* on a reader thread."""

    async def write(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* in a write transaction."""


@dataclass(frozen=True, slots=True)
class ForwardingTarget:
    """A node to query and its addresses."""

    member_id: bytes
    addresses: tuple[PeerAddressRow, ...]


@dataclass(frozen=True, slots=True)
class VerifiedListing:
    """A verified listing and its stock. *is_stale* means that a newer version of its catalog is known locally."""

    sku: str
    listing: ProvedRecord
    stock: ProvedRecord
    is_stale: bool


@dataclass(frozen=True, slots=True)
class ForwardedResult:
    """The verified listings from a query forwarded to another node. The match count, *total*, is unverified."""

    member_id: bytes
    total: int
    listings: tuple[VerifiedListing, ...]
    rejections: tuple[ProtocolError, ...] = ()
    """Why records were dropped."""
    cursor: str = ""
    """Unverified cursor of the next page, valid on any node."""

    @property
    def stale_count(self) -> int:
        """Number of records from an older catalog version than the latest one known locally."""
        return sum(listing.is_stale for listing in self.listings)


class UnusableResponseError(Exception):
    """A node gave no usable response to a forwarded query."""


ResponseVerifier = Callable[[Transaction, NodeContext, bytes, bytes], ForwardedResult]
"""Called with (tx, context, responder's member ID, response bytes)."""


class QueryForwarder:
    """Forwards queries to other nodes."""

    def __init__(self, host: ForwardingHost, client: PeerClient) -> None:
        self._host = host
        self._client = client
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)
        self._pending = 0
        self._failed_ms: dict[bytes, int] = {}
        self.counts: Counter[str] = Counter()
        """Forwarded, answered and failed queries since startup."""

    async def search(self, text: str, limit: int, offset: int) -> ForwardedResult | None:
        """Search on a node that stores all catalogs; return None if no node gave a valid response."""
        path = f"{SEARCH_PATH}?{urlencode({'q': text, 'limit': limit, 'offset': offset, 'local_only': 1})}"
        return await self._forward(path, None, partial(verify_search_response, limit=limit))

    async def fetch_listing(self, member_id: bytes, sku: str) -> ForwardedResult | None:
        """Fetch one listing, or a proof of its absence, trying its author's node first."""
        path = f"{LISTING_PATH}?{urlencode({'member': member_id.hex(), 'sku': sku, 'local_only': 1})}"
        return await self._forward(path, member_id, partial(verify_listing_response, requested=(member_id, sku)))

    async def search_products(self, params: Mapping[str, str | int], limit: int) -> ForwardedResult | None:
        """Search on a node that stores all catalogs. Return up to *limit* products, each with only its first offer."""
        return await self._forward(
            f"{PRODUCTS_PATH}?{urlencode(params)}", None, partial(verify_search_response, limit=limit)
        )

    async def fetch_product(self, product_id: str, params: Mapping[str, str | int]) -> ForwardedResult | None:
        """Fetch all offers for one product."""
        path = f"{PRODUCTS_PATH}/{product_id}?{urlencode(params)}"
        return await self._forward(path, None, partial(verify_search_response, limit=MAX_PROVED_ROWS))

    async def iter_fetchers(self) -> AsyncIterator[Callable[[str], Awaitable[bytes | None]]]:
        """Yield one download function for each of a few nodes that store all catalogs.

        Each function takes a URL path and returns the response body, or None on failure.
        """
        targets = await self._select_targets(None)
        for target in targets[:MAX_NODES_PER_QUERY]:
            yield partial(self._fetch_from_target, target)

    async def fetch_member_file(self, member_id: bytes, path: str) -> bytes | None:
        """Fetch a public file from one member's node; return None on failure."""
        targets = await self._select_targets(member_id)
        target = next((candidate for candidate in targets if candidate.member_id == member_id), None)
        return None if target is None else await self._fetch_from_target(target, path)

    async def _fetch_from_target(self, target: ForwardingTarget, path: str) -> bytes | None:
        try:
            return (await self._request(target, path)).body
        except PeerRequestError:
            return None

    # Requests

    async def _forward(self, path: str, author: bytes | None, verify: ResponseVerifier) -> ForwardedResult | None:
        if self._pending >= MAX_PENDING_QUERIES:
            self.counts["too_many"] += 1
            return None
        self.counts["forwarded"] += 1
        self._pending += 1
        best: ForwardedResult | None = None
        try:
            async with asyncio.timeout(QUERY_TIMEOUT_S), self._semaphore:
                targets = await self._select_targets(author)
                for target in targets[:MAX_NODES_PER_QUERY]:
                    try:
                        result = await self._query_target(target, path, verify)
                    except UnusableResponseError as error:
                        log.debug("No usable response from %s: %s", target.member_id.hex()[:8], error)
                        self.counts["unusable"] += 1
                        self._failed_ms[target.member_id] = self._host.context.env.monotonic_ms()
                        continue
                    if best is None or _rank_result(result) < _rank_result(best):
                        best = result
                    if not result.rejections and not result.stale_count:
                        break
        except TimeoutError:
            self.counts["timed_out"] += 1
        finally:
            self._pending -= 1
        self.counts["unanswered" if best is None else "answered"] += 1
        return best

    async def _select_targets(self, author: bytes | None) -> list[ForwardingTarget]:
        """Return the nodes to forward a query to, best first.

        The node of the catalog's *author* comes first, then connected nodes that store all catalogs, then the most
        recently seen ones.
        """
        context, connections = self._host.context, self._host.get_connections()
        addresses, replicas = await self._host.read(_load_addresses_and_replicas)
        if context.membership is None:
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
        members = [
            member_id
            for member_id in by_member
            if context.membership.roster.is_member(member_id) and member_id != context.member_id
        ]
        candidates = [
            member_id
            for member_id in members
            if member_id == author or replicas.get(member_id, ReplicaMode.FULL) is ReplicaMode.FULL
        ]
        last_seen_ms = {
            member_id: max(address.last_seen_ms for address in by_member[member_id]) for member_id in candidates
        }
        # Shuffle to spread the load over connected peers.
        candidates = context.env.shuffle(sorted(candidates))
        cutoff_ms = context.env.monotonic_ms() - FAILURE_PENALTY_MS
        self._failed_ms = {
            member_id: failed_ms for member_id, failed_ms in self._failed_ms.items() if failed_ms > cutoff_ms
        }
        candidates.sort(
            key=lambda member_id: (
                member_id in self._failed_ms,
                member_id != author,
                is_circuit_url(by_member[member_id][-1].url),  # spare the relays' traffic
                member_id not in connections,
                0 if member_id in connections else -last_seen_ms[member_id],
            )
        )
        return [ForwardingTarget(member_id, tuple(by_member[member_id])) for member_id in candidates]

    async def _query_target(self, target: ForwardingTarget, path: str, verify: ResponseVerifier) -> ForwardedResult:
        """Send a forwarded query to one node and return the verified result. Raises UnusableResponseError."""
        try:
            response = await self._request(target, path)
            result = await self._host.read(verify, self._host.context, target.member_id, response.body)
        except PeerRequestError as error:
            raise UnusableResponseError(str(error)) from error
        except ProtocolError as rejection:
            await self._host.write(_record_rejections, [rejection], self._host.context.env.now_ms())
            raise UnusableResponseError(str(rejection)) from rejection
        if result.rejections:
            await self._host.write(_record_rejections, result.rejections, self._host.context.env.now_ms())
        return replace(result, cursor=_parse_cursor(response.next_url))

    async def _request(self, target: ForwardingTarget, path: str) -> TunnelResponse:
        return await self._client.request_member(
            target.member_id, target.addresses, path, max_bytes=MAX_PROVED_BYTES, timeout_s=REQUEST_TIMEOUT_S
        )


def _parse_cursor(next_url: str) -> str:
    """Return the cursor from the next-page link, or "" if it is missing or malformed."""
    cursor = parse_qs(next_url.partition("?")[2]).get("cursor", [""])[0]
    return cursor if _CURSOR.fullmatch(cursor) else ""


def _rank_result(result: ForwardedResult) -> tuple[int, int, int]:
    """Return the sort key for a node's response: fewest invalid listings, then fewest outdated, then most listings."""
    return len(result.rejections), result.stale_count, -len(result.listings)


# Verification (runs in a read snapshot)


def verify_search_response(
    tx: Transaction, context: NodeContext, responder_id: bytes, data: bytes, *, limit: int
) -> ForwardedResult:
    """Return the verified listings of a search response. Raises ProtocolError if it is malformed.

    A listing and its stock must be proved under the same signed catalog version. Otherwise a responder could pair an
    old price with new stock, or omit the stock.
    """
    bundle = proved_records.decode_proved_records(data)
    verifier = _RowVerifier(tx, context)
    listings: list[VerifiedListing] = []
    rejections: list[ProtocolError] = []
    stocks = {(row.head.head_id, row.key): row for row in bundle.rows if row.collection == STOCK}
    for row in [
        candidate for candidate in bundle.rows if candidate.collection == LISTING and candidate.value is not None
    ][:limit]:
        try:
            sku = row.key.decode()
            stock = stocks.get((row.head.head_id, records.make_stock_key(sku)))
            if stock is None:
                raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a listing is missing its stock proof")
            listings.append(verifier.verify(sku, row, stock))
        except UnicodeDecodeError:
            continue  # the author's error: an invalid record is treated as absent
        except ProtocolError as rejection:
            rejections.append(rejection)
    return ForwardedResult(responder_id, bundle.total, tuple(listings), tuple(rejections))


def verify_listing_response(
    tx: Transaction, context: NodeContext, responder_id: bytes, data: bytes, *, requested: tuple[bytes, str]
) -> ForwardedResult:
    """Verify another node's response to a query for one listing.

    Raises ProtocolError if the Merkle proof fails or the response is about a different listing.
    """
    member_id, sku = requested
    rows = {
        (row.head.stream.member_id, row.collection, row.key): row
        for row in proved_records.decode_proved_records(data).rows
    }
    listing = rows.get((member_id, LISTING, records.make_listing_key(sku)))
    stock = rows.get((member_id, STOCK, records.make_stock_key(sku)))
    if listing is None or stock is None or listing.head.head_id != stock.head.head_id:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the response does not contain the requested record")
    return ForwardedResult(responder_id, 1, (_RowVerifier(tx, context).verify(sku, listing, stock),))


class _RowVerifier:
    """Verifies the listings of a forwarded response, checking each catalog's signature only once."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self._tx = tx
        self._context = context
        self._stale_by_head: dict[bytes, bool | ProtocolError] = {}

    def verify(self, sku: str, listing: ProvedRecord, stock: ProvedRecord) -> VerifiedListing:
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
        return VerifiedListing(sku, listing, stock, staleness)

    def _is_stale(self, head: SignedHead) -> bool:
        """Return whether we know a newer version of a catalog than *head*.

        Raises ProtocolError if *head* is invalid, or differs from the one that we hold under the same version number.
        """
        membership = self._context.require_membership()
        identity = membership.get_identity(head.stream.member_id)
        if identity is None or not membership.roster.can_sell(head.stream.member_id):
            raise ProtocolError(RejectionReason.NOT_MEMBER, "the author of a record is not on the roster")
        if head.stream.number != STREAM_PUBLIC:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a record is not from a public catalog")
        catalog_head.verify_head(head, membership.coop_id, identity)
        catalog_head.check_not_future(head, self._context.env.now_ms())
        stored = self._tx.gossip_items.get_by_slot(ItemKind.HEAD, get_head_slot(head))
        local_head = None if stored is None else catalog_head.decode_head(stored)
        if local_head is not None and local_head.version == head.version and local_head.head_id != head.head_id:
            raise ProtocolError(
                RejectionReason.EQUIVOCATION, "the author signed a different head with the same version"
            )
        return local_head is not None and head.version < local_head.version


def _load_addresses_and_replicas(tx: Transaction) -> tuple[list[PeerAddressRow], dict[bytes, ReplicaMode]]:
    """Return all peer addresses, and each member's advertised replica mode (how much catalog data it stores)."""
    contacts = (
        statements.decode_statement(item.data) for item in tx.gossip_items.list_by_topic(statements.CONTACT.encode())
    )
    return load_peer_addresses(tx), {
        contact.member_id: parse_replica_mode(contact.fields.get("replica")) for contact in contacts
    }


def load_invitation_urls(tx: Transaction) -> list[str]:
    """Return the peer URLs from the invitation. They affect whether loopback addresses may be dialed."""
    addresses = load_peer_addresses(tx)
    return [address.url for address in addresses if address.is_from_invitation]


def _record_rejections(tx: Transaction, rejections: Sequence[ProtocolError], now_ms: int) -> None:
    for rejection in rejections:
        tx.meta.record_rejection(rejection.reason.value, rejection.detail, now_ms)
