"""Move a node from its co-op to a successor in one transaction.

The member's keys, catalog, orders, invoices and goal rooms stay as they are. The predecessor's minutes, treasury and
signed blocks are archived as files in the database, so that backups include them. Everything else that belongs to the
predecessor is deleted.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from coopnode.common.i18n import format_datetime
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import minutes_document, operations
from coopnode.node.governance.rpc_schemas import GetMinutes
from coopnode.node.p2p.join import save_invitation
from coopnode.node.state.consensus import state_proofs
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import StorageError, Transaction
from coopnode.node.storage.tables.predecessors import SCHEDULED_KEY
from coopnode.protocol.catalog.countersignatures import COUNTERSIGNED, RECORD_COPIES
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.durations import to_month
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.invitation import InvitationCode, format_invitation, parse_invitation
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury.journal import COST_COLLECTION, JOURNAL_COLLECTION
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION
from coopnode.shop.ledger.saved_entries import save_entries
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.treasury import operations as treasury
from coopnode.shop.treasury import rpc_schemas as treasury_schemas
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable

COOP_META_PREFIXES = ("application", "invitation", "own_ballot/", "own_pending_", "resubmit_", "teller_", "trustee_")
"""Prefixes of the keys in `meta` that describe unfinished business in the predecessor."""
TREASURY_COLLECTIONS = (ACCOUNT_COLLECTION, COST_COLLECTION, COUNTERSIGNED, JOURNAL_COLLECTION, RECORD_COPIES)
"""This member's records that would make the successor's treasury charge or pay the same amounts again."""


def schedule_handover(tx: Transaction, successor: CoopGenesis, invitation: InvitationCode | None) -> None:
    """Record that the node is to move to a verified successor."""
    invitation_text = None if invitation is None else format_invitation(invitation)
    tx.meta.set(SCHEDULED_KEY, encode([successor.coop_id, successor.bundle, invitation_text]))


def is_handover_scheduled(tx: Transaction) -> bool:
    """Return whether the node moves to a successor when it is next opened."""
    return tx.meta.get(SCHEDULED_KEY) is not None


def complete_handover(context: NodeContext) -> NodeContext:
    """Carry out a scheduled move, if any. Call before any service starts, and use only the returned context."""
    if not context.database.read(is_handover_scheduled):
        return context
    try:
        context.write(_hand_over, context)
    except (OSError, StorageError):
        raise  # the next start tries again
    except Exception:
        context.write(lambda tx: tx.meta.set(SCHEDULED_KEY, None))  # or the node could never start again
        raise
    return NodeContext(context.data_dir, context.keys, context.config, context.system_env, context.database)


def _hand_over(tx: Transaction, context: NodeContext) -> None:
    scheduled = tx.meta.get(SCHEDULED_KEY)
    assert scheduled is not None
    coop_id, bundle, invitation_text = unpack(scheduled)
    directory = context.require_coop().coop_id.hex()[:12]
    for path, data in _export_records(tx, context, coop_id):
        tx.predecessors.add_file(f"{directory}/{path}", data)
    _archive_members(tx, context)
    save_entries(tx, f"predecessor/{directory}", CoopBooks(tx, context).iter_member_entries())
    _delete_predecessor(tx, context)
    context.import_genesis(tx, bundle, coop_id)
    for statement in context.keys.identity.log:
        context.ingest.store_identity(tx, context.member_id, statement)
    context.publisher.sign_for_successor(tx, coop_id)
    if invitation_text is not None:  # the running node submits the application until it is admitted
        code = parse_invitation(invitation_text)
        save_invitation(tx, code)
        tx.meta.set("application", context.create_application(tx, code))
    tx.meta.set(SCHEDULED_KEY, None)


def _export_records(tx: Transaction, context: NodeContext, successor_id: bytes) -> Iterator[tuple[str, bytes]]:
    """Yield the path and contents of each file of the predecessor's archive."""
    genesis = context.require_coop().genesis
    last_slot = context.require_state().slot
    minutes = operations.get_minutes(tx, context, GetMinutes())
    moved_at = format_datetime(context.env.now_ms())
    note = f"On {moved_at}, the member who kept these minutes moved to the successor with ID {successor_id.hex()}."
    yield "minutes.html", minutes_document.render_html(minutes, closing_note=note).encode()
    yield "minutes.json", msgspec.json.encode(minutes)
    for year in range(to_month(genesis.time_ms) // 100, to_month(context.env.now_ms()) // 100 + 1):
        journal = treasury.export_journal(tx, context, treasury_schemas.ExportJournal(format="csv", period=str(year)))
        statements = treasury.export_statements(tx, context, treasury_schemas.ExportStatements(period=str(year)))
        yield f"treasury-journal-{year}.csv", journal.text.encode()
        yield f"treasury-statements-{year}.csv", statements.text.encode()
    yield "signed/chain.msgpack", encode([genesis.bundle, *tx.blocks.list_after(0, last_slot)])
    for poll_id, statements_of_poll in tx.predecessors.iter_poll_statements():
        yield f"signed/poll-{poll_id.hex()}.msgpack", encode(statements_of_poll)


def _archive_members(tx: Transaction, context: NodeContext) -> None:
    """Keep what is needed to show and prove orders with members who do not follow."""
    coop = context.require_coop()
    catalog = CatalogReader(tx, context)
    partners = tx.table(OrderTable).list_trading_partners()
    for member_id in coop.state.members:
        keys = [MEMBER_PREFIX + party_id for party_id in sorted({member_id, context.member_id})]
        proof = state_proofs.build_state_proof(tx, coop, keys) if member_id in partners else None
        tx.predecessors.save_member(member_id, catalog.get_member_name(member_id), proof)


def _delete_predecessor(tx: Transaction, context: NodeContext) -> None:
    for stream_state in tx.catalogs.list_streams(include_incomplete=True):
        if stream_state.stream.member_id != context.member_id:
            tx.catalogs.delete_stream_data(stream_state)
    own_stream = StreamId(context.member_id, STREAM_MEMBERS)
    for collection in TREASURY_COLLECTIONS:
        keys = {key for key, _ in tx.catalogs.iter_records(own_stream, collection)}
        keys.update(tx.pending_edits.get_collection_edits(collection))
        tx.pending_edits.add((collection, key, None) for key in sorted(keys))
    tx.table(TreasurySaleTable).delete_coop_data()
    tx.table(TreasuryTotalsTable).delete_coop_data()
    tx.predecessors.delete_coop_data(context.member_id)
    for prefix in COOP_META_PREFIXES:
        tx.meta.delete_by_prefix(prefix)
