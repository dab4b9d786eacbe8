"""Read-only catalog queries: members, and listings with price, stock and age (time since the last update).

Results are JSON-ready dicts. Whatever this site does not show (see `visibility`) is omitted, as are search hits that
are no longer in the database. Sellers' records are untrusted: only allow-listed fields are returned, and stock
timestamps are capped at the time the seller signed its catalog.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, lru_cache
from hashlib import sha256
from itertools import chain
from typing import Any, NamedTuple, Protocol, TypeVar, cast
from weakref import WeakKeyDictionary

import msgspec
from msgspec import Struct

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.common.money import format_milli
from coopnode.common.schemas import Json
from coopnode.node.catalog import hooks
from coopnode.node.catalog.badges import list_badges
from coopnode.node.catalog.categories.classifier import classify_listing
from coopnode.node.catalog.categories.mappings import load_mappings
from coopnode.node.catalog.categories.tree import Category, CategoryTree, build_tree
from coopnode.node.catalog.listing_views import ListingView, StockView
from coopnode.node.catalog.models import ListingHits
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.catalog.schemas import ProfileSchema
from coopnode.node.catalog.skipped_records import load_valid_counts
from coopnode.node.catalog.unit_prices import format_listing_price
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.p2p.cut_off import get_cut_off_since_ms
from coopnode.node.state.context import NodeContext
from coopnode.node.state.trading_names import SHORT_ID_LENGTH
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import head, records
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK, try_decode_record
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind

T = TypeVar("T")
LISTING_FIELDS = (*ListingDetails.__annotations__, "images")
"""Listing fields that are returned unchanged. Price and currency are combined into `price`."""
PROFILE_FIELDS = ProfileSchema.__struct_fields__
MAX_CACHED_LISTINGS = 2_000

_TREES: WeakKeyDictionary[NodeContext, tuple[object, CategoryTree]] = WeakKeyDictionary()
_parse_head = lru_cache(maxsize=1_024)(head.decode_head)  # Heads are read far more often than they change.


class StoreVersion(NamedTuple):
    """Identifies a database state. Equal versions imply identical data."""

    change_seq: int
    item_seq: int
    block_slot: int
    cut_off_since_ms: int | None
    """Since when the node has received no updates from other members, or None if it is not cut off."""
    visibility_tag: str
    lookup_failures: int
    """Invalidates what was derived while other nodes did not supply current listings."""

    def __str__(self) -> str:
        return f"{self.change_seq}.{self.item_seq}.{self.block_slot}.{self.cut_off_since_ms or 0}.{self.visibility_tag}"


class _MemberSummary(Struct, frozen=True):
    """A member's public data, without the age of its catalog, which changes with time."""

    data: Json
    as_of_ms: int | None
    is_complete: bool
    is_remote: bool
    """Whether its listings or stock are not replicated on this node."""


class _ShownSeller(NamedTuple):
    """The stored catalog of a member who may sell here."""

    state: StreamState
    head: SignedHead


class _CachedState(Struct):
    """Values computed for one database version. Several threads may fill it concurrently."""

    version: StoreVersion
    names: dict[bytes, str] = msgspec.field(default_factory=dict)
    signed_at_ms: list[int] | None = None
    """When each fully replicated catalog was last signed, oldest first."""
    remote_count: int = 0
    """Number of members whose listings are not replicated. Computed together with `signed_at_ms`."""
    sellers: dict[bytes, _ShownSeller] = msgspec.field(default_factory=dict)
    members: dict[bytes, _MemberSummary] = msgspec.field(default_factory=dict)
    listings: dict[tuple[bytes, str], ListingView] = msgspec.field(default_factory=dict)
    extras: dict[str, Any] = msgspec.field(default_factory=dict)
    """Values cached by higher layers, by name."""


class CatalogCache:
    """Caches values for the latest database version, shared between `CatalogReader` instances."""

    def __init__(self, count_unranked: Callable[[], int] = int) -> None:
        self.count_unranked = count_unranked
        """Returns how many listings the search index has yet to analyze."""
        self._state: _CachedState | None = None

    def get_state(self, tx: Transaction, version: StoreVersion) -> _CachedState:
        """Return the cached values for *version*, that of *tx*. Only those of unchanged members outlive a version."""
        previous = self._state
        if previous is not None and previous.version == version:
            return previous
        state = _CachedState(version)
        if previous is not None and (changed := _list_changed_members(tx, previous.version, version)) is not None:
            state.names = previous.names
            state.sellers = previous.sellers.copy()
            state.members = previous.members.copy()
            state.listings = {
                key: listing
                for key, listing in previous.listings.copy().items()
                if key[0] not in changed and "is_stale" not in listing  # Only other nodes' answers have that field.
            }
            for member_id in changed:
                state.sellers.pop(member_id, None)
                state.members.pop(member_id, None)
        self._state = state
        return state


def _list_changed_members(tx: Transaction, old: StoreVersion, new: StoreVersion) -> set[bytes] | None:
    """Return the members whose catalogs or gossip items have changed, or None if anything else may have too."""
    is_later = old.change_seq <= new.change_seq and old.item_seq <= new.item_seq
    if not is_later or old.block_slot < 0 or old._replace(change_seq=new.change_seq, item_seq=new.item_seq) != new:
        return None
    authors = tx.gossip_items.list_authors_after(old.item_seq)
    return {*authors, *(stream.member_id for stream, _ in tx.catalogs.list_changed_since(old.change_seq))}


class ListingPricer(Protocol):
    """The prices of one business customer."""

    customer_id: bytes

    def apply(self, listing: ListingView) -> ListingView:
        """Return a copy of the listing with the customer's prices. The argument is shared and must not be changed."""


class CatalogReader:
    """Catalog queries for pages, the API and the CLI. Create one per request; it is bound to one snapshot.

    *prices* adds a signed-in customer's individual prices to each listing. Without it, only public data is returned.
    """

    def __init__(
        self,
        tx: Transaction,
        context: NodeContext,
        cache: CatalogCache | None = None,
        prices: ListingPricer | None = None,
    ) -> None:
        self._tx = tx
        self._context = context
        self._prices = prices
        self.shows_images = context.config.images
        self._now_ms = context.env.now_ms()
        coop = context.coop
        block_slot = -1 if coop is None else coop.state.slot
        change_seq = tx.catalogs.get_last_change_seq()
        self.visibility = load_visibility(tx, context, change_seq)
        lookups = remote_catalogs.get_lookups()
        self.version = StoreVersion(
            change_seq,
            tx.gossip_items.get_last_seq(),
            block_slot,
            get_cut_off_since_ms(tx),
            self.visibility.tag,
            0 if lookups is None else lookups.catalogs.failure_count,
        )
        self.unranked_count = 0 if cache is None else cache.count_unranked()
        self._cache = (cache or CatalogCache()).get_state(tx, self.version)

    @property
    def customer_id(self) -> bytes | None:
        """The member or company whose prices the results include, which nobody else may see; None for public prices."""
        return None if self._prices is None else self._prices.customer_id

    @cached_property
    def categories(self) -> CategoryTree:
        """The co-op's category tree."""
        return get_category_tree(self._context)

    @cached_property
    def external_sellers(self) -> dict[bytes, str]:
        """The names, by ID, of the sellers from outside the co-op whom a module has shown to buyers."""
        results = hooks.list_external_sellers.run_with_disabled(self._tx)
        return {seller_id: name for names in results for seller_id, name in names.items()}

    @cached_property
    def _valid_counts(self) -> dict[bytes, int]:
        return load_valid_counts(self._tx)

    def list_listing_categories(self, listing: ListingView) -> tuple[Category, ...]:
        """Return the co-op's categories that a listing is in, from the top down."""
        member = listing["member"]
        mappings = self.get_or_compute(f"categories/{member}", lambda: load_mappings(self._tx, bytes.fromhex(member)))
        own_path = tuple(listing.get("category", ()))
        path = classify_listing(own_path, listing["title"], listing.get("language", ""), mappings)
        return self.categories.list_ancestors(path)

    def personalize(self, listing: ListingView) -> ListingView:
        """Return a listing with the special prices, if any, that its seller grants to the signed-in customer."""
        return listing if self._prices is None else self._prices.apply(listing)

    def get_or_compute(self, name: str, compute: Callable[[], T]) -> T:
        """Return the result of *compute*, cached under *name* until the database changes."""
        if name not in self._cache.extras:
            self._cache.extras[name] = compute()
        value: T = self._cache.extras[name]
        return value

    def build_search_page(self, hits: ListingHits, limit: int, offset: int) -> Json:
        """Return one page of search results."""
        self.prefetch_listings((hit.member_id, hit.sku) for hit in hits.hits)
        listings = [listing for hit in hits.hits if (listing := self.get_listing(hit.member_id, hit.sku)) is not None]
        return {
            "total": hits.total,
            "limit": limit,
            "offset": offset,
            "listings": listings,
            "coverage": self.get_coverage(),
        }

    def prefetch_listings(self, keys: Iterable[tuple[bytes, str]]) -> None:
        """Load listings, given as (member ID, SKU), in one round trip. Call it before reading many of them."""
        remote_catalogs.prefetch_listings(self._tx, keys)

    def get_listing(self, member_id: bytes, sku: str) -> ListingView | None:
        """Return a listing with its stock, or None if it is missing, invalid or hidden."""
        cache_key = (member_id, sku)
        listing = self._cache.listings.get(cache_key)
        if listing is None or listing.get("is_stale"):
            listing = self._load_listing(member_id, sku)
            if listing is None:
                return None
            if len(self._cache.listings) >= MAX_CACHED_LISTINGS:
                self._cache.listings.clear()
            self._cache.listings[cache_key] = listing
        return self.personalize(self._add_ages(listing))

    def list_listings_after(self, member_id: bytes, key_hash: bytes) -> tuple[list[ListingView], bytes | None]:
        """Return the next batch of a member's listings and the cursor after it, which is None at the end.

        Listings are ordered by the SHA-256 of their keys, so the order is stable under inserts and deletes.
        """
        if (seller := self._get_seller(member_id)) is None:
            return [], None
        head = seller.head
        stream = seller.head.stream
        cursor_hex = key_hash.hex()
        for prefix in self._tx.catalogs.list_chunk_prefixes(stream, LISTING):
            if prefix < cursor_hex[: len(prefix)]:
                continue
            rows = self._tx.catalogs.get_records_by_prefix(stream, LISTING, prefix)
            remaining = [(key, value) for key, value in rows if sha256(key).digest() > key_hash]
            if remaining:
                listings = (self._decode_row(head, key, value) for key, value in remaining)
                return [listing for listing in listings if listing is not None], sha256(remaining[-1][0]).digest()
        return [], None

    def list_skus_by_hash_prefix(self, member_id: bytes, hash_prefix: str) -> list[str]:
        """Return the SKUs of a member's listings for which the SKU's hex SHA-256 starts with *hash_prefix*."""
        if self._get_seller(member_id) is None:
            return []
        catalogs = self._tx.catalogs
        stream = StreamId(member_id, STREAM_PUBLIC)
        rows = chain.from_iterable(
            catalogs.get_records_by_prefix(stream, LISTING, prefix)
            for prefix in catalogs.list_chunk_prefixes(stream, LISTING)
            if prefix.startswith(hash_prefix) or hash_prefix.startswith(prefix)
        )
        return [
            sku
            for key, value in rows
            if sha256(key).hexdigest().startswith(hash_prefix)
            and (sku := parse_sku(key)) is not None
            and self.visibility.shows_encoded(member_id, sku, value)
            and (member_id not in self._valid_counts or try_decode_record(LISTING, key, value) is not None)
        ]

    def _decode_listing(self, head: SignedHead, sku: str, listing: bytes, stock: bytes | None) -> ListingView | None:
        """Build a listing without ages from encoded records, or return None if it is invalid or hidden."""
        member_id = head.stream.member_id
        prepared = prepare_listing(listing)
        if prepared is None or not self.visibility.shows_listing(member_id, sku, prepared):
            return None
        signed_at_ms = head.signed_at_ms
        return {
            "member": member_id.hex(),
            "member_name": self.get_member_name(member_id),
            "sku": sku,
            **prepared,
            "stock": [] if stock is None else prepare_stock(stock, signed_at_ms),
            "as_of_ms": signed_at_ms,
            "state_root": head.state_root.hex(),
            **self._get_absence_field(member_id),
        }

    def _get_absence_field(self, member_id: bytes) -> ListingView:
        absence = self.visibility.absences.get(member_id)
        return {} if absence is None else {"absence": absence.value}

    def _add_ages(self, listing: ListingView) -> ListingView:
        aged = listing.copy()
        now_ms = self._now_ms
        aged["stock"] = [entry | {"age_s": max(0, now_ms - entry["updated_at_ms"]) // 1000} for entry in aged["stock"]]
        aged["age_s"] = max(0, now_ms - aged["as_of_ms"]) // 1000
        return aged

    def list_member_ids(self, *, include_hidden: bool = False) -> list[bytes]:
        """Return the sorted IDs of the current members that this site shows."""
        member_ids = self._context.seller_ids
        return [member_id for member_id in member_ids if include_hidden or self.visibility.shows_member(member_id)]

    def list_member_names(self, *, include_hidden: bool = False) -> list[tuple[str, str]]:
        """Return (hex ID, name) of the members, sorted by name. *include_hidden* is for the operator only."""
        member_ids = self.list_member_ids(include_hidden=include_hidden)
        names = [(member_id.hex(), self.get_member_name(member_id)) for member_id in member_ids]
        return sorted(names, key=lambda entry: (entry[1].casefold(), entry[0]))

    def list_members(self, limit: int | None = None, offset: int = 0, *, include_hidden: bool = False) -> list[Json]:
        """Return a page of `list_member_names`, as `get_member` does."""
        page = self.list_member_names(include_hidden=include_hidden)[offset:][:limit]
        return self.get_members([bytes.fromhex(member) for member, _ in page], include_hidden=include_hidden)

    def list_largest_members(self, limit: int) -> list[Json]:
        """Return the members who publish the most listings, as `get_member` does."""
        counts = self._tx.catalogs.count_by_member(LISTING) | self._valid_counts
        member_ids = [bytes.fromhex(member) for member, _ in self.list_member_names()]
        member_ids.sort(key=lambda member_id: -counts.get(member_id, 0))
        return self.get_members(member_ids[:limit])

    def get_members(self, member_ids: Sequence[bytes], *, include_hidden: bool = False) -> list[Json]:
        """Like `get_member` for many members, whose catalogs are read together."""
        self._load_member_summaries(member_ids)
        return [self.get_member(member_id, include_hidden=include_hidden) for member_id in member_ids]

    def get_member(self, member_id: bytes, *, include_hidden: bool = False) -> Json:
        """Return a member's name, profile, replication status and catalog age.

        A member that this site does not show has no profile and no listings, except with *include_hidden*.
        """
        summary = self._get_member_summary(member_id)
        age_s = None if summary.as_of_ms is None else max(0, self._now_ms - summary.as_of_ms) // 1000
        member = {**summary.data, "age_s": age_s, **self._get_absence_field(member_id)}
        member["listings"] = self._valid_counts.get(member_id, member["listings"])
        member["badges"] = self.list_badges(member_id)
        if include_hidden:
            return member
        if not self.visibility.shows_member(member_id):
            return member | {"profile": {}, "listings": 0}
        for sku in self.visibility.list_hidden_skus(member_id):
            member["listings"] -= (
                self._get_record(StreamId(member_id, STREAM_PUBLIC), LISTING, sku.encode()) is not None
            )
        return member

    def get_profile(self, member_id: bytes) -> Json:
        """Return only the profile of `get_member`."""
        is_shown = self.visibility.shows_member(member_id)
        return self._get_member_summary(member_id).data["profile"] if is_shown else {}

    def has_records(self, member_id: bytes, collection: str) -> bool:
        """Return whether a member is shown and has records of a collection here. It saves a query for none."""
        seller = self._get_seller(member_id)
        return seller is not None and collection in seller.state.local_summaries

    def list_badges(self, member_id: bytes) -> list[Json]:
        """Return the membership criteria that a member meets, with who attested them and until when."""
        if self._context.coop is None:
            return []
        return list_badges(self._context.coop.state, member_id, self._now_ms, self.get_member_name)

    def require_shown_member(self, member_id: bytes) -> None:
        """Raise NotFoundError unless a member has a page here. Former members keep one, with only their name."""
        state = self._context.require_state()
        if member_id not in state.members:
            raise NotFoundError("Member not found in this co-op.")
        if state.is_member(member_id) and not self.visibility.shows_member(member_id):
            raise NotFoundError("This seller is not available on this site.")

    def get_member_name(self, member_id: bytes) -> str:
        """Return the name under which a member is shown everywhere. It is never confusable with another member's."""
        context = self._context
        names = self._cache.names
        if member_id not in names:
            coop = context.coop
            if member_id == context.member_id and (coop is None or member_id not in coop.state.names):
                return context.config.name
            if coop is None:
                return member_id.hex()[:SHORT_ID_LENGTH]
            names[member_id] = context.get_trading_names(self._tx).get_name(member_id)
        return names[member_id]

    def has_left(self, member_id: bytes) -> bool:
        """Return whether this is a former member."""
        entry = self._context.require_state().members.get(member_id)
        return entry is not None and not entry.is_current

    def get_named_member(self, member_id: bytes) -> NamedMember:
        """Return a member's ID together with its name."""
        return NamedMember(member_id.hex(), self.get_member_name(member_id))

    def get_coverage(self) -> Json:
        """Return how much of the co-op's catalog is replicated, and therefore searchable, on this node."""
        member_ids = self._context.seller_ids
        if self._cache.signed_at_ms is None:
            self._load_member_summaries(member_ids)
            summaries = [self._cache.members[member_id] for member_id in member_ids]
            self._cache.remote_count = sum(summary.is_remote for summary in summaries)
            self._cache.signed_at_ms = sorted(
                summary.as_of_ms for summary in summaries if summary.is_complete and summary.as_of_ms is not None
            )
        return {
            "members": len(member_ids),
            "complete": len(self._cache.signed_at_ms),
            "stale": bisect_left(self._cache.signed_at_ms, self._now_ms - DAY_MS),
            "replica": self._context.scope.replica.value,
            "not_replicated": self._cache.remote_count,
            **self.get_cut_off_fields(),
            **({"unranked": self.unranked_count} if self.unranked_count else {}),
        }

    def require_ranked(self) -> None:
        """Raise NodeError (503) if a product may be missing only because its listings are not grouped yet."""
        if self.unranked_count:
            message = Message(
                "Many new products are being added. Their order and the filters will be complete shortly."
            )
            raise NodeError(message, status=503, code="search_index")

    def get_cut_off_fields(self) -> Json:
        """Return the API field that says since when other sellers' data is not updated, if the node is cut off."""
        since_ms = self.version.cut_off_since_ms
        return {} if since_ms is None else {"cut_off_since_ms": since_ms}

    def is_remote(self, member_id: bytes) -> bool:
        """Return whether a member's listings or stock are not replicated on this node."""
        return self._get_member_summary(member_id).is_remote

    def _get_member_summary(self, member_id: bytes) -> _MemberSummary:
        self._load_member_summaries([member_id])
        return self._cache.members[member_id]

    def _load_member_summaries(self, member_ids: Iterable[bytes]) -> None:
        missing = [member_id for member_id in member_ids if member_id not in self._cache.members]
        if not missing:
            return
        states = self._tx.catalogs.get_streams(missing, STREAM_PUBLIC)
        profiles = self._tx.catalogs.get_from_each(states.values(), PROFILE, PROFILE_KEY)
        slots = [member_id + bytes([STREAM_PUBLIC]) for member_id in missing]
        heads = self._tx.gossip_items.get_by_slots(ItemKind.HEAD, slots)
        for member_id in missing:
            self._cache.members[member_id] = self._build_member_summary(
                member_id, states.get(member_id), heads.get(member_id), profiles.get(member_id)
            )

    def _build_member_summary(
        self, member_id: bytes, state: StreamState | None, latest: bytes | None, profile: bytes | None
    ) -> _MemberSummary:
        """*latest* is the newest known head, which may be ahead of the stored catalog."""
        head = None
        summaries = {}
        remote_collections = {}
        if state is not None and state.head is not None:
            head = _parse_head(state.head)
            summaries = state.local_summaries
            remote_collections = state.remote_summaries
        latest_head = None if latest is None else _parse_head(latest)
        complete = latest is not None and state is not None and state.head == latest and not remote_collections
        as_of_ms = None if head is None else head.signed_at_ms
        data: Json = {
            "member": member_id.hex(),
            "name": self.get_member_name(member_id),
            "listings": (summaries | remote_collections).get(LISTING, EMPTY_SUMMARY).count,
            "records": sum(summary.count for summary in summaries.values()),
            "signed_records": None if latest_head is None else latest_head.record_count,
            "remote_collections": sorted(remote_collections),
            "state_root": None if head is None else head.state_root.hex(),
            "as_of_ms": as_of_ms,
            "complete": complete,
            "profile": {} if head is None else self._decode_profile(member_id, profile),
        }
        return _MemberSummary(data, as_of_ms, complete, not {LISTING, STOCK}.isdisjoint(remote_collections))

    def _get_seller(self, member_id: bytes) -> _ShownSeller | None:
        """Return a member's stored catalog, or None if there is none or the member may not sell here."""
        if (seller := self._cache.sellers.get(member_id)) is not None:
            return seller
        coop = self._context.coop
        if coop and self._context.is_seller(member_id) and self.visibility.shows_member(member_id):
            state = self._tx.catalogs.get_stream(StreamId(member_id, STREAM_PUBLIC))
            if state is not None and state.head is not None:
                seller = self._cache.sellers[member_id] = _ShownSeller(state, _parse_head(state.head))
        return seller

    def _load_listing(self, member_id: bytes, sku: str) -> ListingView | None:
        """Load a listing with its stock. The `age_s` fields are left out, because they depend on the current time."""
        seller = self._get_seller(member_id)
        try:
            key = records.make_listing_key(sku)
        except ProtocolError:
            return None
        if seller is None or not self.visibility.shows_listing(member_id, sku, None):
            return None
        if (remote := remote_catalogs.read_listing(self._tx, member_id, sku)) is not None:
            if remote.listing.value is None:
                return None
            decoded = self._decode_listing(remote.listing.head, sku, remote.listing.value, remote.stock.value)
            return decoded and decoded | {"is_stale": remote.is_stale}
        read = self._tx.catalogs.get_from_state
        if (value := read(seller.state, LISTING, key)) is None:
            return None
        return self._decode_listing(seller.head, sku, value, read(seller.state, STOCK, key + b"\0"))

    def _decode_row(self, head: SignedHead, key: bytes, value: bytes) -> ListingView | None:
        """Build a listing from its stored key and value and add its stock. Return None if the listing is invalid."""
        sku = parse_sku(key)
        if sku is None:
            return None
        stock = self._tx.catalogs.get(head.stream, STOCK, records.make_stock_key(sku))
        listing = self._decode_listing(head, sku, value, stock)
        return None if listing is None else self._add_ages(listing)

    def _decode_profile(self, member_id: bytes, value: bytes | None) -> Json:
        profile = format_profile(try_decode_record(PROFILE, PROFILE_KEY, value) or {})
        if "name" in profile:
            profile["name"] = self._context.get_trading_names(self._tx).screen_name(profile["name"], member_id)
        return profile

    def _get_record(self, stream: StreamId, collection: str, key: bytes) -> Json | None:
        """Return a decoded catalog record, or None if it is missing or invalid."""
        return try_decode_record(collection, key, self._tx.catalogs.get(stream, collection, key))


def get_category_tree(context: NodeContext) -> CategoryTree:
    """Return the co-op's category tree, or the default one if there is no co-op yet."""
    if context.coop is None:
        return build_tree({})
    state = context.coop.state
    cached = _TREES.get(context)
    if cached is None or cached[0] is not state:
        cached = _TREES[context] = state, build_tree(state.policy)
    return cached[1]


def _select_fields(record: Mapping[str, Any], names: Iterable[str]) -> Json:
    """Return the fields *names* of a catalog record, with image hashes converted to hex."""
    selected = {name: record[name] for name in names if name in record}
    if "images" in selected:
        selected["images"] = [digest.hex() for digest in selected["images"]]
    return selected


def format_profile(record: Mapping[str, Any]) -> Json:
    """Return the fields of a record that `ProfileSchema` has, with its images and color in hex."""
    profile = _select_fields(record, PROFILE_FIELDS)
    for name in profile.keys() & {"logo", "cover"}:
        profile[name] = profile[name].hex()
    if "color" in profile:
        profile["color"] = f"{profile['color']:06x}"
    return profile


def parse_sku(key: bytes) -> str | None:
    """Return the SKU of a listing key, or None if the key is invalid."""
    try:
        sku = key.decode()
        records.check_sku(sku)
    except (UnicodeDecodeError, ProtocolError):
        return None
    return sku


@lru_cache(maxsize=64)
def _list_public_fields(names: tuple[str, ...]) -> list[str]:
    return [name for name in LISTING_FIELDS if name in names]


@lru_cache(maxsize=512)
def prepare_listing(value: bytes) -> ListingView | None:
    """Return the public fields and the price of an encoded listing, or None if it is invalid. The result is shared."""
    if (listing := try_decode_record(LISTING, b"-", value)) is None:
        return None
    prepared = _select_fields(listing, _list_public_fields(tuple(listing)))
    prepared["price"] = format_listing_price(cast(ListingRecord, listing))
    return cast(ListingView, prepared)


@lru_cache(maxsize=256)  # Records from one import differ only in quantity.
def prepare_stock(value: bytes, signed_at_ms: int) -> list[StockView]:
    """Return the stock at the default location, or none if its record is invalid. The result is shared."""
    if (stock := try_decode_record(STOCK, b"-\0", value)) is None:
        return []
    quantity = stock.get("quantity_milli")
    view: StockView = {
        "location": "",
        "quantity_milli": quantity,
        "quantity": None if quantity is None else format_milli(quantity),
        "available": stock["available"] if quantity is None else quantity > 0,
        # Cap at the head's timestamp; a future date would otherwise look fresh indefinitely.
        "updated_at_ms": min(stock["updated_at_ms"], signed_at_ms),
    }
    return [view]
