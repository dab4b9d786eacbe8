"""Decides which members and listings this site shows.

Three things take a catalog or a listing off a site: its seller's suspension or departure, a co-op-wide hold, and the
operator's own decision to hide it. Everything that reads catalogs for buyers (`CatalogReader`, `SearchService`,
`RecordProver`, `SellerTerms`) asks `CatalogVisibility`. Storage, indexing and replication do not, so other sites are
unaffected and a decision takes effect, or is undone, without reindexing. A former member's site shows only them.

A seller who has long been away is only left out of searches and orders. Their pages stay, to say so.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from hashlib import sha256
from typing import NamedTuple
from weakref import WeakKeyDictionary

from coopnode.common.unicode import normalize_visible
from coopnode.node.catalog.absences import SellerAbsence, load_absences
from coopnode.node.catalog.holiday_calendar import HolidayCalendar
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import moderation, records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.catalog.records import HIDDEN, LISTING
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance.state import CoopState, HoldEntry
from coopnode.protocol.limits import STREAM_PUBLIC

_REVISION_KEY = "hidden_revision"
"""Key in `meta` that changes with the operator's decisions, which apply even while they wait to be published."""


class CatalogVisibility:
    """What one site shows at one moment. Immutable."""

    def __init__(
        self,
        state: CoopState | None,
        targets: Iterable[moderation.ModerationTarget] = (),
        absences: Mapping[bytes, SellerAbsence] | None = None,
        *,
        sole_seller: bytes | None = None,
    ) -> None:
        self._state = state
        self.sole_seller = sole_seller
        """The operator, if they have left the co-op."""
        self.targets = frozenset(targets)
        """What is hidden or on hold."""
        self.absences = absences or {}
        """The sellers who are away, by member ID."""
        target_rows = [[*target[:2], list(target[2])] for target in sorted(self.targets)]
        absence_rows = [[member_id, absence.value] for member_id, absence in sorted(self.absences.items())]
        self.tag = sha256(encode([*target_rows, *absence_rows])).hexdigest()[:12]
        """Identifies `targets` and `absences` in cache keys and ETags."""
        self._skus: defaultdict[bytes, set[str]] = defaultdict(set)
        self._fingerprints: defaultdict[bytes, set[bytes]] = defaultdict(set)
        for member_id, sku, fingerprints in self.targets:
            self._skus[member_id].add(sku)
            self._fingerprints[member_id].update(fingerprints)

    @cached_property
    def _hidden_members(self) -> set[bytes]:
        state = self._state
        if state is None:
            barred = set()
        elif self.sole_seller is not None:
            barred = set(state.members) - {self.sole_seller}
        else:
            barred = {member_id for member_id in state.members if not state.can_sell(member_id)}
        return {*barred, *(target.member_id for target in self.targets if not target.sku)}

    @cached_property
    def hidden_sellers(self) -> frozenset[str]:
        """Hex IDs of the current and former members that searches leave out."""
        member_ids = () if self._state is None else self._state.members
        return frozenset(member_id.hex() for member_id in member_ids if not self.takes_orders(member_id))

    @cached_property
    def hidden_listings(self) -> frozenset[moderation.ModerationTarget]:
        """The targets that are single listings."""
        return frozenset(target for target in self.targets if target.sku)

    @cached_property
    def restrictions(self) -> frozenset[tuple[bytes, Hashable]]:
        """(member ID, restriction) pairs. A member's pairs differ if their catalog is shown differently."""
        hidden_members = ((member_id, "hidden") for member_id in self._hidden_members)
        targets = ((target.member_id, target) for target in self.targets)
        return frozenset((*hidden_members, *targets, *self.absences.items()))

    def shows_member(self, member_id: bytes) -> bool:
        """Return False if a member is hidden, on hold or suspended, or has left."""
        return member_id not in self._hidden_members

    def takes_orders(self, member_id: bytes) -> bool:
        """Return False if a member is not shown, or has been away for too long."""
        return self.shows_member(member_id) and self.absences.get(member_id) is not SellerAbsence.CLOSED

    def shows_listing(self, member_id: bytes, sku: str, listing: ListingDetails | None) -> bool:
        """Return whether a listing is shown. Without its decoded record, only its seller and SKU are checked."""
        if member_id in self._hidden_members or sku in self._skus.get(member_id, ()):
            return False
        fingerprints = self._fingerprints.get(member_id)
        if not fingerprints or listing is None:
            return True
        titles = {normalize_visible(listing["title"]), listing["title"]}  # Version 0.3's decisions name the latter.
        gtin = listing.get("gtin", "")
        return all(fingerprints.isdisjoint(moderation.compute_fingerprints(title, gtin)) for title in titles)

    def shows_encoded(self, member_id: bytes, sku: str, value: bytes | None) -> bool:
        """Like `shows_listing`, for an encoded record. It is decoded only if that can change the answer."""
        listing = None
        if value is not None and self._fingerprints.get(member_id):
            with suppress(ProtocolError):
                listing = records.decode_listing(sku.encode(), value)
        return self.shows_listing(member_id, sku, listing)

    def shows_stored(self, tx: Transaction, member_id: bytes, sku: str) -> bool:
        """Like `shows_listing`, for the version that this node stores, if any."""
        stream = StreamId(member_id, STREAM_PUBLIC)
        is_needed = self._fingerprints.get(member_id)
        value = tx.catalogs.get(stream, LISTING, sku.encode(errors="replace")) if is_needed else None
        return self.shows_encoded(member_id, sku, value)

    def list_hidden_skus(self, member_id: bytes) -> list[str]:
        """Return the SKUs of a member that a decision names. Copies under other SKUs are not included."""
        return sorted(filter(None, self._skus.get(member_id, ())))


class _CachedVisibility(NamedTuple):
    revision: tuple[int, bytes | None]
    state: CoopState
    holds: tuple[moderation.ModerationTarget, ...]
    absences: Mapping[bytes, SellerAbsence]
    calendar: HolidayCalendar
    visibility: CatalogVisibility


_CACHE: WeakKeyDictionary[NodeContext, _CachedVisibility] = WeakKeyDictionary()


def load_visibility(tx: Transaction, context: NodeContext, change_seq: int | None = None) -> CatalogVisibility:
    """Return what this site shows now. Thread-safe. Pass the catalogs' *change_seq* if known, to save a query."""
    if context.coop is None:
        return CatalogVisibility(None)
    state = context.coop.state
    sole_seller = context.member_id if context.has_left else None
    holds = () if sole_seller else tuple(hold.target for hold in get_holds_in_force(context).values())
    revision = tx.catalogs.get_last_change_seq() if change_seq is None else change_seq, tx.meta.get(_REVISION_KEY)
    cached = _CACHE.get(context)
    calendar = HolidayCalendar() if cached is None else cached.calendar
    if cached is None or cached.revision != revision:
        calendar = calendar.refresh(tx)
    absences = _add_holidays(load_absences(tx, context), calendar.list_closed(context.env.now_ms()))
    if (
        cached is None
        or cached.state is not state
        or (cached.revision, cached.holds, cached.absences) != (revision, holds, absences)
    ):
        hidden = (record.target for record in list_own_hiding_records(tx, context) if not record.ended_ms)
        visibility = CatalogVisibility(state, (*holds, *hidden), absences, sole_seller=sole_seller)
        if cached is not None and cached.state is state and cached.visibility.tag == visibility.tag:
            visibility = cached.visibility  # Most changes to catalogs leave it as it is; keep what it has computed.
        cached = _CACHE[context] = _CachedVisibility(revision, state, holds, absences, calendar, visibility)
    return cached.visibility


def _add_holidays(absences: Mapping[bytes, SellerAbsence], on_holiday: list[bytes]) -> Mapping[bytes, SellerAbsence]:
    """A holiday explains a seller's silence, until that has lasted so long that their products leave the searches."""
    open_ids = [member_id for member_id in on_holiday if absences.get(member_id) is not SellerAbsence.CLOSED]
    return {**absences, **dict.fromkeys(open_ids, SellerAbsence.HOLIDAY)} if open_ids else absences


def get_holds_in_force(context: NodeContext) -> dict[bytes, HoldEntry]:
    """Return the holds by poll ID. They end by this node's clock, so they lapse even if consensus has stalled."""
    state = context.require_state()
    now_ms = max(context.env.now_ms(), state.time_ms)
    return {poll_id: hold for poll_id, hold in state.holds.items() if hold.until_ms > now_ms}


def invalidate_visibility(tx: Transaction, context: NodeContext) -> None:
    """Make every process of this node reload the operator's decisions once *tx* commits."""
    tx.meta.set(_REVISION_KEY, context.env.random_bytes(8))


def list_own_hiding_records(tx: Transaction, context: NodeContext) -> list[moderation.HidingRecord]:
    """Return the operator's current and ended decisions, including unpublished ones."""
    return list(parse_hiding_records(own_records.get_own_records(tx, context, HIDDEN).items()))


def parse_hiding_records(rows: Iterable[tuple[bytes, bytes]]) -> Iterator[moderation.HidingRecord]:
    """Decode (key, value) rows of the `hidden` collection. An invalid record counts as absent."""
    for key, value in rows:
        with suppress(ProtocolError):
            yield moderation.decode_hiding_record(key, value)
