"""Operations that hide listings and members on this site, propose holds, and list everybody's decisions."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from typing import NamedTuple

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import _
from coopnode.common.unicode import normalize_visible
from coopnode.node.catalog import member_names, visibility
from coopnode.node.catalog.queries import CatalogReader, parse_sku
from coopnode.node.governance import proposal_checks, service
from coopnode.node.governance.operations import serialize_proposal
from coopnode.node.governance.proposal_builder import ROSTER_COMMAND, resolve_member
from coopnode.node.governance.rpc_schemas import ProposalView
from coopnode.node.p2p import remote_catalogs
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.moderation import HidingRecord, ModerationTarget, compute_fingerprints
from coopnode.protocol.catalog.records import HIDDEN, LISTING
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import holds
from coopnode.protocol.governance.effect_types import ListingHold
from coopnode.protocol.governance.revisions import MAX_HOLD_WINDOW_MS
from coopnode.protocol.governance.state import HoldEntry
from coopnode.protocol.limits import STREAM_MEMBERS, STREAM_PUBLIC
from coopnode.shop.moderation import reports, rpc_schemas
from coopnode.shop.moderation.tables import ListingReportTable

HISTORY_MS = 365 * DAY_MS
"""How long an ended decision stays in the log, so that hiding a competitor for a weekend leaves a trace."""
MAX_RECORDS_PER_SITE = 1_000
"""Limits what one member can make the others read, and the size of the filter in every search."""


def hide_target(tx: Transaction, context: NodeContext, request: rpc_schemas.HideTarget) -> rpc_schemas.HidingResult:
    """Hide a listing or member, or change the reason. Raises InvalidInputError or NotFoundError."""
    reason = reports.parse_text(request.reason, "reason", is_required=True)
    member_id = _resolve_seller(tx, context, request.member)
    target = _resolve_target(tx, context, member_id, request.sku, request.title)
    now_ms = context.env.now_ms()
    if target.member_id == context.member_id:
        raise InvalidInputError("You cannot hide your own shop or products. Delete the product instead.")
    own = {record.target.record_key: record for record in visibility.list_own_hiding_records(tx, context)}
    previous = own.pop(target.record_key, None)
    if previous is not None and not previous.ended_ms:  # The seller may have edited the listing since.
        target = previous.target
        now_ms = previous.at_ms
    expired = [key for key, record in own.items() if 0 < record.ended_ms < context.env.now_ms() - HISTORY_MS]
    if len(own) - len(expired) >= MAX_RECORDS_PER_SITE and target.sku and previous is None:
        raise InvalidInputError(
            "You have reached the limit of {limit} decisions. Hide the member instead.", limit=MAX_RECORDS_PER_SITE
        )
    tx.pending_edits.add((HIDDEN, key, None) for key in expired)
    result = _publish(tx, context, HidingRecord(target, reason, now_ms))
    reports.close_hidden_reports(tx, context, target.member_id, reason)
    return result


def unhide_target(tx: Transaction, context: NodeContext, request: rpc_schemas.UnhideTarget) -> rpc_schemas.HidingResult:
    """End one of this operator's decisions. Raises NotFoundError."""
    subject = _resolve_seller(tx, context, request.member), request.sku
    for record in visibility.list_own_hiding_records(tx, context):
        if record.target[:2] == subject and not record.ended_ms:
            return end_decision(tx, context, record)
    raise NotFoundError("You have not hidden this. Only a vote can lift a hold or a suspension.")


def end_decision(tx: Transaction, context: NodeContext, record: HidingRecord) -> rpc_schemas.HidingResult:
    """Show a decision's target again. The decision stays in the log."""
    return _publish(tx, context, replace(record, ended_ms=context.env.now_ms()))


def _publish(tx: Transaction, context: NodeContext, record: HidingRecord) -> rpc_schemas.HidingResult:
    key = record.target.record_key
    own_records.publish_records(tx, context, [(HIDDEN, key, record.to_fields())])
    visibility.invalidate_visibility(tx, context)
    view = _serialize_record(CatalogReader(tx, context), context.member_id, record)
    return rpc_schemas.HidingResult(view, is_published=not tx.pending_edits.get(HIDDEN, key)[0])


def propose_hold(tx: Transaction, context: NodeContext, request: rpc_schemas.ProposeHold) -> ProposalView:
    """Submit a hold. An interim hold applies with the next block. Raises NodeError."""
    reason = reports.parse_text(request.reason, "reason", is_required=True)
    state = context.require_state()
    target = _resolve_target(tx, context, resolve_member(tx, context, request.member), request.sku)
    if request.is_interim and not holds.is_steward(state, context.member_id):
        raise NodeError("Only an elected steward can place a hold before the vote. You can propose one instead.")
    effect = ListingHold(kind="hold", member=target.member_id, for_ms=request.for_ms, interim=request.is_interim)
    if target.sku:
        effect["sku"] = target.sku
    if target.fingerprints:
        effect["fingerprints"] = list(target.fingerprints)
    proposal_checks.check_effect(state, effect)
    if (request.window_ms or 0) > MAX_HOLD_WINDOW_MS:
        raise InvalidInputError("The vote on a hold cannot be made longer than one day. Leave out the voting period.")
    title = _("Hold on a listing") if target.sku else _("Hold on a member's listings")
    proposal = service.submit_proposal(
        tx, context, service.ProposalDraft(title, reason, effect, window_ms=request.window_ms)
    )
    context.process_pending(tx)
    return serialize_proposal(tx, context, proposal)


def _resolve_seller(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Find a member, or else a seller from outside the co-op. After a restore, a hidden one may have only an ID."""
    try:
        return resolve_member(tx, context, text)
    except NotFoundError:
        hidden = {record.target.member_id: "?" for record in visibility.list_own_hiding_records(tx, context)}
        sellers = hidden | CatalogReader(tx, context).external_sellers
        return member_names.resolve_member(text, sellers.items(), ROSTER_COMMAND)


def _resolve_target(
    tx: Transaction, context: NodeContext, member_id: bytes, sku: str, title: str = ""
) -> ModerationTarget:
    """Find a member or listing, even if it is hidden. A catalog that is not stored here may have any valid SKU."""
    if not sku:
        return ModerationTarget(member_id)
    if listing := _load_listing(tx, member_id, sku):
        return ModerationTarget(
            member_id, sku, compute_fingerprints(normalize_visible(listing["title"]), listing.get("gtin", ""))
        )
    if titles := [row.title for row in tx.table(ListingReportTable).list_open(member_id) if row.sku == sku]:
        return ModerationTarget(member_id, sku, compute_fingerprints(normalize_visible(titles[-1])))
    catalog = CatalogReader(tx, context)
    if (member_id in catalog.external_sellers or catalog.is_remote(member_id)) and parse_sku(sku.encode()) is not None:
        return ModerationTarget(member_id, sku, compute_fingerprints(normalize_visible(title)) if title else ())
    raise NotFoundError("This member has no product with the SKU '{sku}'.", sku=truncate_input(sku)).for_field("sku")


def _load_listing(tx: Transaction, member_id: bytes, sku: str) -> ListingRecord:
    """Return a stored listing whether or not this site shows it, or {} if it is missing or invalid."""
    if remote_catalogs.is_valid_sku(sku) and (remote := remote_catalogs.read_listing(tx, member_id, sku)) is not None:
        value = remote.listing.value
    else:
        value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), LISTING, sku.encode())
    try:
        return {} if value is None else records.decode_listing(sku.encode(), value)
    except ProtocolError:
        return {}


def get_moderation_log(
    tx: Transaction, context: NodeContext, _request: rpc_schemas.GetModerationLog
) -> rpc_schemas.ModerationLog:
    """Return the holds in force and the decisions of all current members."""
    catalog = CatalogReader(tx, context)
    state = context.require_state()
    in_force = sorted(visibility.get_holds_in_force(context).items())
    hidden = (_serialize_record(catalog, *entry) for entry in _iter_records(tx, context))
    return rpc_schemas.ModerationLog(
        holds=[_serialize_hold(tx, catalog, poll_id, hold) for poll_id, hold in in_force],
        hidden=sorted(hidden, key=lambda view: -view.at_ms),
        is_steward=holds.is_steward(state, context.member_id),
    )


class ModerationTasks(NamedTuple):
    """What the dashboard tells an operator about moderation."""

    open_reports: int
    is_affected: bool
    """Whether a hold or another site's decision currently concerns this member's own catalog."""


def get_tasks(tx: Transaction, context: NodeContext) -> ModerationTasks:
    """Return what needs the operator's attention."""
    targets = chain(
        (hold.target for hold in visibility.get_holds_in_force(context).values()),
        (record.target for _site_id, record in _iter_records(tx, context) if not record.ended_ms),
    )
    return ModerationTasks(
        tx.table(ListingReportTable).count()[1], any(target.member_id == context.member_id for target in targets)
    )


def _iter_records(tx: Transaction, context: NodeContext) -> Iterator[tuple[bytes, HidingRecord]]:
    """Yield (operator's member ID, decision)."""
    state = context.require_state()
    for record in visibility.list_own_hiding_records(tx, context):
        yield context.member_id, record
    for site_id in tx.catalogs.get_collection_roots(HIDDEN):
        if site_id != context.member_id and state.is_member(site_id):
            rows = tx.catalogs.iter_records(StreamId(site_id, STREAM_MEMBERS), HIDDEN)
            for record in visibility.parse_hiding_records(islice(rows, MAX_RECORDS_PER_SITE + len(state.members))):
                yield site_id, record


def _serialize_hold(tx: Transaction, catalog: CatalogReader, poll_id: bytes, hold: HoldEntry) -> rpc_schemas.HoldView:
    member_id, sku, _fingerprints = hold.target
    listing = _load_listing(tx, member_id, sku)
    return rpc_schemas.HoldView(
        proposal=poll_id.hex(),
        member=member_id.hex(),
        member_name=catalog.get_member_name(member_id),
        sku=sku,
        until_ms=hold.until_ms,
        is_confirmed=hold.is_confirmed,
        title=listing.get("title", ""),
        text=listing.get("text", ""),
    )


def _serialize_record(catalog: CatalogReader, site_id: bytes, record: HidingRecord) -> rpc_schemas.HidingView:
    member_id = record.target.member_id
    return rpc_schemas.HidingView(
        site=site_id.hex(),
        site_name=catalog.get_member_name(site_id),
        member=member_id.hex(),
        member_name=catalog.external_sellers.get(member_id) or catalog.get_member_name(member_id),
        sku=record.target.sku,
        reason=record.reason,
        at_ms=record.at_ms,
        ended_ms=record.ended_ms or None,
    )


OPERATIONS = (
    mutation(rpc_schemas.HideTarget, hide_target),
    mutation(rpc_schemas.UnhideTarget, unhide_target),
    mutation(rpc_schemas.ProposeHold, propose_hold),
    query(rpc_schemas.GetModerationLog, get_moderation_log),
)
