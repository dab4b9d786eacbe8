"""Freeze what an elected officeholder published (guides, brands, treasury entries) when their term ends.

A few randomly chosen members, the witnesses, each publish a signed list of the hashes of the officeholder's records.
Some also keep copies. From then on only the listed records count, so neither the author nor a successor can backdate,
change or remove them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from coopnode.node.governance import offices
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import countersignatures, records
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.countersignatures import COUNTERSIGNED, RECORD_COPIES, RawRecord, WitnessList
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.office_records import BRAND, BRAND_LICENSE, EDITOR, GUIDE, HANDBOOK, STEWARD, OfficeTerm
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_VALUE_BYTES
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.treasury.journal import JOURNAL_COLLECTION, TREASURER_OFFICE
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION

COLLECTIONS = {EDITOR: (GUIDE, HANDBOOK), STEWARD: (BRAND, BRAND_LICENSE), TREASURER_OFFICE: (JOURNAL_COLLECTION,)}
"""The catalog collections (record types) that the holders of each elected office write."""
MEMBER_OFFICE = "member"
"""Stands for the office in witness lists of a former member's sales reports."""
GRACE_MS = 10 * 60 * 1000
"""Wait after a term of office ends, for records in transit. Until twice this, witnesses ignore each other's lists."""
WITNESS_ROTATION_MS = 3600 * 1000
"""If too few witnesses have countersigned, other groups of members take turns of this length."""
CATALOG_WAIT_MS = 24 * 3600 * 1000
"""How long to wait for a former officeholder's latest catalog."""
MAX_ARCHIVE_BATCH = 500
"""The most records archived per pass."""
_ARCHIVE_OVERHEAD_BYTES = 256
TermsByMember = Mapping[bytes, Sequence[OfficeTerm]]
RecordChange = tuple[str, bytes, dict[str, Any] | None]
WitnessLists = Mapping[bytes, frozenset[bytes]]
"""Member ID of a witness -> hashes of the records that it countersigned."""


class OfficeRecords:
    """The valid records published by the holders of one elected office, including archived copies."""

    def __init__(self, tx: Transaction, context: NodeContext, office: str, terms: TermsByMember) -> None:
        self._tx = tx
        self._context = context
        self._state = context.require_state()
        self._office = office
        self._collections = (ACCOUNT_COLLECTION,) if office == MEMBER_OFFICE else COLLECTIONS[office]
        self._terms = terms
        self._now_ms = context.env.now_ms()
        witness_ids = {*tx.catalogs.get_collection_roots(COUNTERSIGNED), context.member_id}
        self._witnesses = frozenset(member_id for member_id in witness_ids if self._state.is_member(member_id))
        self._lists: dict[bytes, WitnessLists] = {}

    def get_valid_records(self, author: bytes) -> dict[bytes, RawRecord]:
        """Return the records (guides, brands, ...) of an officeholder that are still valid, by hash.

        Once their term has ended and enough members have countersigned their records, only the countersigned ones
        count.
        """
        published = self._get_author_records(author)
        is_member = self._state.is_member(author)
        if offices.is_office_holder(self._terms, author, self._now_ms) and is_member:
            return published
        lists = self._get_witness_lists(author)
        digests, departed_digests = (
            countersignatures.get_confirmed_digests(lists, author, is_deleted=is_gone) for is_gone in (False, True)
        )
        if digests is None or departed_digests is None:
            return published if is_member else published | dict(self._iter_archived_records(author))
        return {digest: row for digest, row in published.items() if digest in digests} | dict(
            self._iter_archived_records(author, departed_digests - published.keys())
        )

    def build_countersignatures(self, author: bytes) -> Iterator[RecordChange]:
        """Yield the catalog records that countersign what a former officeholder published, to prevent later changes.

        They hold the hashes of the officeholder's records and, on some nodes, full copies.
        """
        own_id = self._context.member_id
        lists = self._get_witness_lists(author)
        overdue_ms = self._now_ms - max(last_ms for _, last_ms in self._terms[author]) - GRACE_MS
        if overdue_ms < 0 and self._state.is_member(author):
            return
        is_archiver = (
            own_id in countersignatures.order_witnesses(author, {*lists, own_id})[: countersignatures.COPY_HOLDERS]
        )
        if self._get_witness_list(own_id, author) is None:
            rows = self._get_records_to_list(author, overdue_ms) if self._is_on_duty(author, len(lists)) else None
            if rows is None:
                return
            for key, value in countersignatures.build_witness_list(self._office, author, sorted(rows), self._now_ms):
                yield COUNTERSIGNED, key, value
        elif is_archiver:
            rows = self.get_valid_records(author)
        if is_archiver and rows:
            archived_keys = own_records.get_own_records(self._tx, self._context, RECORD_COPIES).keys()
            rows_by_key = {countersignatures.make_copy_key(author, digest): row for digest, row in rows.items()}
            for key in sorted(rows_by_key.keys() - archived_keys)[:MAX_ARCHIVE_BATCH]:
                if len(rows_by_key[key][2]) <= MAX_VALUE_BYTES - _ARCHIVE_OVERHEAD_BYTES:
                    yield RECORD_COPIES, key, countersignatures.make_record_copy(rows_by_key[key])

    def _get_records_to_list(self, author: bytes, overdue_ms: int) -> dict[bytes, RawRecord] | None:
        if not self._has_complete_catalog(author, overdue_ms):
            return None
        # Other witnesses may lie, so rely on their lists only once the author could have changed its records.
        is_early = overdue_ms <= GRACE_MS or len(self._get_witness_lists(author)) < countersignatures.MIN_WITNESSES
        rows = self._get_author_records(author) if is_early else self.get_valid_records(author)
        return rows if rows or self._state.is_member(author) else None  # or the catalog was never replicated here

    def _get_author_records(self, author: bytes) -> dict[bytes, RawRecord]:
        """Return an officeholder's records for this office by hash, including unpublished ones if they are ours."""
        return {
            countersignatures.compute_record_digest(collection, key, value): (collection, key, value)
            for collection in self._collections
            for key, value in self._get_records(author, collection)
        }

    def _iter_archived_records(
        self, author: bytes, missing: Iterable[bytes] | None = None
    ) -> Iterator[tuple[bytes, RawRecord]]:
        """Yield (hash, record) for a former officeholder's records, read from the copies that other members keep.

        With `missing`, yield only the records with those hashes.
        """
        prefix = f"{author.hex()}/".encode()
        wanted_keys = {countersignatures.make_copy_key(author, digest) for digest in missing or ()}
        if missing is not None and not wanted_keys:
            return
        for archiver in countersignatures.order_witnesses(author, self._get_witness_lists(author)):
            if missing is None:
                copies = [row for row in self._get_records(archiver, RECORD_COPIES) if row[0].startswith(prefix)]
            else:
                rows = ((key, self._get_record(archiver, RECORD_COPIES, key)) for key in sorted(wanted_keys))
                copies = [(key, value) for key, value in rows if value is not None]
            for key, value in copies:
                try:
                    row = countersignatures.decode_record_copy(author, key, value)
                except ProtocolError:
                    continue  # invalid records are treated as absent
                wanted_keys.discard(key)
                if row[0] in self._collections:
                    yield countersignatures.compute_record_digest(*row), row

    def _get_witness_lists(self, author: bytes) -> WitnessLists:
        """Return the hashes of a former officeholder's records, grouped by the member who countersigned them.

        At most `MAX_WITNESSES` members are included, chosen in the same order on every node.
        """
        if author not in self._lists:
            lists: dict[bytes, frozenset[bytes]] = {}
            for witness in countersignatures.order_witnesses(author, self._witnesses):
                digests = self._get_witness_list(witness, author)
                if digests is not None:
                    lists[witness] = digests
                if len(lists) == countersignatures.MAX_WITNESSES:
                    break
            self._lists[author] = lists
        return self._lists[author]

    def _get_witness_list(self, member_id: bytes, author: bytes) -> frozenset[bytes] | None:
        term_start_ms = max((first_ms for first_ms, _ in self._terms[author]), default=0)
        parts = {member_id: self._iter_list_parts(member_id, author)}
        return countersignatures.merge_witness_lists(parts, self._office, author, term_start_ms).get(member_id)

    def _iter_list_parts(self, member_id: bytes, author: bytes) -> Iterator[WitnessList]:
        """Yield, part by part, the list of a former officeholder's record hashes that `member_id` countersigned."""
        for number in range(countersignatures.MAX_LIST_PARTS):
            key = countersignatures.make_witness_list_key(self._office, author, number)
            value = self._get_record(member_id, COUNTERSIGNED, key)
            if value is None:
                return
            with suppress(ProtocolError):
                yield countersignatures.decode_witness_list(key, value)

    def _get_records(self, member_id: bytes, collection: str) -> Iterable[tuple[bytes, bytes]]:
        if member_id == self._context.member_id:
            return own_records.get_own_records(self._tx, self._context, collection).items()
        return self._tx.catalogs.iter_records(StreamId(member_id, records.get_stream_number(collection)), collection)

    def _get_record(self, member_id: bytes, collection: str, key: bytes) -> bytes | None:
        if member_id == self._context.member_id:
            return own_records.get_own_record(self._tx, self._context, collection, key)
        return self._tx.catalogs.get(StreamId(member_id, records.get_stream_number(collection)), collection, key)

    def _is_on_duty(self, author: bytes, list_count: int) -> bool:
        """Return whether it is this node's turn to countersign a former officeholder's records.

        Members are split into random groups. The first group always signs; the other groups take turns until there are
        enough signatures.
        """
        ranking = countersignatures.order_witnesses(author, self._state.current)
        group = ranking.index(self._context.member_id) // countersignatures.MAX_WITNESSES
        groups = -(-len(ranking) // countersignatures.MAX_WITNESSES)
        has_turn = self._now_ms // WITNESS_ROTATION_MS % groups == group
        return group == 0 or (has_turn and list_count <= countersignatures.MIN_WITNESSES)

    def _has_complete_catalog(self, author: bytes, overdue_ms: int) -> bool:
        """Return whether this node has a former officeholder's latest catalog in full, as needed to countersign it.

        After `CATALOG_WAIT_MS` an older version is enough, because the officeholder may be withholding the latest.
        """
        for item in self._tx.gossip_items.list_by_kind(ItemKind.HEAD, author):
            head = catalog_head.decode_head(item.data)
            state = self._tx.catalogs.get_stream(head.stream)
            if self._tx.gossip_items.get_by_slot(ItemKind.HEAD, get_head_slot(head)) != item.data:
                continue  # superseded by a later head
            if state is None or state.head is None or not state.remote_summaries.keys().isdisjoint(self._collections):
                return False
            if state.head != item.data and overdue_ms < CATALOG_WAIT_MS and self._state.is_member(author):
                return False
        return True


def countersign_ended_terms(tx: Transaction, context: NodeContext) -> None:
    """Countersign the records (guides, brands, ...) of officeholders whose term ended, to prevent later changes.

    Does nothing unless this member is among those randomly chosen to countersign. Some of them also keep copies.
    """
    now_ms = context.env.now_ms()
    if context.coop is None or not context.is_member:
        return
    for office in COLLECTIONS:
        terms = offices.get_terms(tx, context.coop, office)
        office_records = OfficeRecords(tx, context, office, terms)
        state = context.coop.state
        for author, author_terms in terms.items():
            if author == context.member_id or not author_terms:  # recalled, but the election is not replicated yet
                continue
            if offices.is_office_holder(terms, author, now_ms) and state.is_member(author):
                continue
            rows = list(office_records.build_countersignatures(author))
            if rows:
                own_records.publish_records(tx, context, rows)
