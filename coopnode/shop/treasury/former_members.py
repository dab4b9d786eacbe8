"""Preserve former members' sales reports, whose catalogs are no longer replicated. See protocol/spec/treasury.md."""

from __future__ import annotations

from hashlib import sha256

from coopnode.node.governance.countersignatures import MEMBER_OFFICE, WITNESS_ROTATION_MS, OfficeRecords
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.countersignatures import COUNTERSIGNED, RECORD_COPIES, RawRecord, tally_account_digests
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import STREAM_MEMBERS, STREAM_PUBLIC
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable
from coopnode.shop.treasury.totals import TradeSnapshot

_INPUTS_KEY = "former_accounts_inputs"
"""Key in `meta`: a hash of what the last pass depended on."""


class _FormerAccounts(OfficeRecords):
    def load_confirmed(self, author: bytes, *, allow_undecided: bool = False) -> dict[bytes, RawRecord] | None:
        """Return the reports that most witnesses list, or None if that is undecided or copies are missing."""
        left = self._state.members[author]
        members = (self._state.members[key] for key in self._state.current)
        peer_count = sum(peer.since_ms <= left.since_ms or peer.since_slot <= left.since_slot for peer in members)
        digests, is_decided = tally_account_digests(self._get_witness_lists(author), author, peer_count)
        rows = {digest: row for digest, row in self._get_author_records(author).items() if digest in digests}
        rows.update(self._iter_archived_records(author, digests - rows.keys()))
        return rows if rows.keys() == digests and (is_decided or (allow_undecided and rows)) else None

    def get_valid_records(self, author: bytes) -> dict[bytes, RawRecord]:
        return self.load_confirmed(author) or self._get_author_records(author)

    def _get_records_to_list(self, author: bytes, _overdue_ms: int) -> dict[bytes, RawRecord] | None:
        get_stream = self._tx.catalogs.get_stream
        stream = get_stream(StreamId(author, STREAM_MEMBERS)) or get_stream(StreamId(author, STREAM_PUBLIC))
        if stream and stream.all_summaries and ACCOUNT_COLLECTION not in stream.remote_summaries:
            return self._get_author_records(author)
        return self.load_confirmed(author)


def preserve_accounts(tx: Transaction, context: NodeContext) -> None:
    """Countersign former members' reports if this member is a witness, and store the confirmed ones in the totals."""
    coop = context.require_coop()
    now_ms = context.env.now_ms()
    terms = {key: [(row.since_ms, now_ms)] for key, row in coop.state.members.items() if not row.is_current}
    roots = [sorted(tx.catalogs.get_collection_roots(name).items()) for name in (COUNTERSIGNED, RECORD_COPIES)]
    inputs = sha256(repr((sorted(terms), roots, now_ms // WITNESS_ROTATION_MS)).encode()).digest()
    if not context.is_member or tx.meta.get(_INPUTS_KEY) == inputs:
        return
    tx.meta.set(_INPUTS_KEY, inputs)
    accounts = _FormerAccounts(tx, context, MEMBER_OFFICE, terms)
    trades = TradeSnapshot(tx, coop, 0)
    known = tx.catalogs.get_collection_roots(ACCOUNT_COLLECTION) | tx.table(TreasuryTotalsTable).get_roots()
    for author in terms:
        rows = accounts.load_confirmed(author, allow_undecided=author not in known)
        if rows is not None and (root := sha256(b"".join(sorted(rows))).digest()) != known.get(author):
            trades.set_account(author, root, sorted(row[1:] for row in rows.values()))
    trades.save()
    if changes := [change for author in terms for change in accounts.build_countersignatures(author)]:
        own_records.publish_records(tx, context, changes)
