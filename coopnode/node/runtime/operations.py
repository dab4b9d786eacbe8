"""RPC operations on the node itself: status, publishing overrides, the member's profile and backup files."""

from __future__ import annotations

from itertools import chain, islice

import msgspec

from coopnode.common import regions
from coopnode.common.branding import parse_color
from coopnode.common.errors import InvalidInputError, NameInUseError, NodeError, NotFoundError
from coopnode.common.i18n import Message, _, use_zone
from coopnode.common.text import fold_name, slugify
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.queries import CatalogReader, format_profile
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import MAX_SHOP_PAGES, CoverageSchema, MemberSchema, ProfileSchema
from coopnode.node.governance.ballot_status import list_unconfirmed_ballots
from coopnode.node.governance.operator_alerts import (
    get_alerts,
    get_term_end_warning,
    get_treasurer_warning,
    is_losing_second_teller,
)
from coopnode.node.governance.views import GovernanceView
from coopnode.node.runtime import rpc_schemas
from coopnode.node.runtime.backups import holder
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.runtime.backups.status import build_shop_report
from coopnode.node.runtime.connectivity.report import get_stored_report
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.liveness.findings import MAX_NAMES
from coopnode.node.runtime.recovery.destinations import REVIEW_ADVICE, diagnose_destinations
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import list_warnings, profile_changed
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import PAGE, PROFILE, PROFILE_KEY, decode_record
from coopnode.protocol.governance import presence, statements
from coopnode.protocol.governance.state import DORMANT


def get_status(tx: Transaction, context: NodeContext, request: rpc_schemas.GetStatus) -> rpc_schemas.NodeStatus:
    """Return the node's status as read from the database. A running node adds `runtime` and live reports."""
    coop = context.coop
    catalog = CatalogReader(tx, context)
    members = msgspec.convert(catalog.list_members(include_hidden=True), list[MemberSchema])
    head = context.publisher.get_own_head(tx)
    entry = None if coop is None else coop.state.members.get(context.member_id)
    polls = [] if coop is None else GovernanceView(tx, context, catalog).list_awaiting_ballot()
    version = (
        None if head is None else rpc_schemas.PublishedVersion(head.version.epoch, head.version.rev, head.record_count)
    )
    membership_status = None
    if entry is not None:
        membership_status = "suspended" if entry.suspended_until_ms else entry.status
    with use_zone(context.config.zone):
        alerts = get_alerts(tx, context)
        warnings = [
            *publication_status.list_quota_warnings(context, head),
            *(f"'{ballot.title}': {ballot.text}" for ballot in list_unconfirmed_ballots(tx, context)),
            *chain(*list_warnings.run(tx)),
            *_list_membership_warnings(tx, context),
            *_list_recovery_warnings(tx, context),
        ]
    return rpc_schemas.NodeStatus(
        publication=publication_status.get_publication_status(tx, context),
        name=context.config.name,
        member=context.member_id.hex(),
        data_dir=str(context.data_dir.path),
        coop=None if coop is None else coop.state.name,
        coop_id=None if coop is None else coop.coop_id.hex(),
        is_member=context.is_member,
        membership_status=membership_status,
        block=None if coop is None else coop.state.slot,
        polls_awaiting_ballot=len(polls),
        members=members,
        coverage=None if coop is None else msgspec.convert(catalog.get_coverage(), CoverageSchema),
        replication=publication_status.get_replication_status(context, members),
        published_version=version,
        frontier=tx.gossip_items.get_frontier().hex(),
        deferred_items=context.ingest.deferred_count,
        rejected_items=tx.meta.get_rejection_counts(),
        equivocations=len(tx.gossip_items.list_evidence()),
        alerts=alerts,
        warnings=warnings,
        faults=publication_status.list_author_faults(tx, catalog),
        connectivity=get_stored_report(tx, context),
        liveness=liveness.build_report(tx, context, connected=None),
        backup=build_shop_report(tx, context),
    )


def _list_recovery_warnings(tx: Transaction, context: NodeContext) -> list[str]:
    paused = diagnose_destinations(tx, context)
    return [] if paused is None else [f"{paused.text.translate()} {REVIEW_ADVICE.translate()}"]


def _list_membership_warnings(tx: Transaction, context: NodeContext) -> list[str]:
    """Return warnings if this member is dormant (cannot vote), members are leaving or a term is ending."""
    if context.coop is None:
        return []
    state = context.coop.state
    warnings = []
    entry = state.members.get(context.member_id)
    # A member who is dormant only because their node was off gets the vote back by running it.
    if (
        context.is_member
        and entry is not None
        and entry.status == DORMANT
        and not presence.can_become_ready(entry, state)
    ):
        warnings.append(
            _("Your membership is dormant, so you cannot vote. Run `coopnode coop reactivate` to reactivate it.")
        )
    for notice in islice(tx.gossip_items.list_statements(statements.LEAVE.encode()), MAX_NAMES):
        if context.is_member:
            name = context.get_trading_names(tx).get_name(notice.member_id)
            warnings.append(
                _(
                    "{member} has given notice to leave. The notice period starts once the tellers record it.",
                    member=name,
                )
            )
    departures = sorted((time_ms, member_id) for member_id, time_ms in state.departures.items())
    for time_ms, member_id in departures[:MAX_NAMES]:
        if context.is_member and member_id != context.member_id:  # Our own notice is an alert.
            name = context.get_trading_names(tx).get_name(member_id)
            text = Message("{member} gives notice to leave on {time:datetime}.", member=name, time=time_ms)
            warnings.append(text.translate())
    if is_losing_second_teller(state):
        warnings.append(
            _(
                "Soon only one member will record decisions: propose an election with "
                "`coopnode vote propose 'Our tellers' --elect tellers --candidate NAME ...`."
            )
        )
    if term_warning := get_term_end_warning(state, context.env.now_ms()):
        warnings.append(term_warning)
    if treasurer_warning := get_treasurer_warning(tx, context):
        warnings.append(treasurer_warning)
    return warnings


def take_over_publishing(
    tx: Transaction, context: NodeContext, request: rpc_schemas.TakeOverPublishing
) -> PublishResult:
    """Resume publishing from this node after another node with the same keys was detected."""
    context.require_coop()
    context.publisher.take_over(tx)
    context.process_pending(tx)
    return PublishResult(publication_status.get_publication_status(tx, context))


def get_profile(tx: Transaction, context: NodeContext, request: rpc_schemas.GetProfile) -> ProfileSchema:
    """Return the member's profile, including unpublished changes. Without one, only the configured name is set."""
    value = own_records.get_own_record(tx, context, PROFILE, PROFILE_KEY)
    if value is None:
        return ProfileSchema(name=context.config.name)
    record = decode_record(PROFILE, PROFILE_KEY, value)
    return msgspec.convert(format_profile(record), ProfileSchema)


def set_profile(tx: Transaction, context: NodeContext, request: rpc_schemas.SetProfile) -> PublishResult:
    """Publish the member's profile. Raises InvalidInputError."""
    context.check_name(tx, request.profile.name or "")
    record = msgspec.to_builtins(request.profile)
    if request.profile.opening_hours is not None:
        from coopnode.node.catalog import opening_hours

        record["opening_hours"] = opening_hours.parse_opening_hours(request.profile.opening_hours)
    if request.profile.logo:
        record["logo"] = bytes.fromhex(request.profile.logo)
    if request.profile.cover:
        record["cover"] = bytes.fromhex(request.profile.cover)
    if request.profile.color is not None:
        record["color"] = parse_color(request.profile.color)
    if country := request.profile.country or context.config.country:
        record["country"] = regions.parse_country(country)
    if request.profile.languages:
        record["languages"] = list(dict.fromkeys(map(regions.parse_language, request.profile.languages)))
    own_records.publish_records(tx, context, [(PROFILE, PROFILE_KEY, record)])
    profile_changed.run(tx, context)
    return PublishResult(publication_status.get_publication_status(tx, context))


def set_shop_page(tx: Transaction, context: NodeContext, request: rpc_schemas.SetShopPage) -> PublishResult:
    """Publish one of the shop's own pages. Raises InvalidInputError."""
    key = slugify(request.page or request.name).encode()
    if not key:
        raise InvalidInputError("Enter a title with letters or digits.")
    saved = own_records.get_own_records(tx, context, PAGE)
    if not request.page and key in saved:  # A renamed page keeps its key.
        saved_name = decode_record(PAGE, key, saved[key])["name"]
        if fold_name(saved_name) != fold_name(request.name):
            raise NameInUseError(saved_name)
    if len({key, *saved}) > MAX_SHOP_PAGES:
        raise InvalidInputError("A shop can have {limit} pages. Remove one first.", limit=MAX_SHOP_PAGES)
    record = {"name": request.name.strip(), "text": request.text.strip().replace("\r\n", "\n")}
    own_records.publish_records(tx, context, [(PAGE, key, record)])
    return PublishResult(publication_status.get_publication_status(tx, context))


def remove_shop_page(tx: Transaction, context: NodeContext, request: rpc_schemas.RemoveShopPage) -> PublishResult:
    """Delete one of the shop's own pages. Raises NotFoundError."""
    key = slugify(request.page).encode()
    if key not in own_records.get_own_records(tx, context, PAGE):
        raise NotFoundError("This shop has no such page.")
    own_records.publish_records(tx, context, [(PAGE, key, None)])
    return PublishResult(publication_status.get_publication_status(tx, context))


def copy_shop(tx: Transaction, context: NodeContext, request: rpc_schemas.CopyShop) -> BackupInfo:
    """Write a single copy for a backup file. Its path is fixed, so that RPC callers cannot overwrite other files."""
    from coopnode.node.runtime.backups import files

    try:
        return files.copy_shop(tx, context)
    except OSError as error:
        raise NodeError("Cannot write the backup: {reason}.", reason=error.strerror) from error


OPERATIONS = (
    query(rpc_schemas.GetStatus, get_status),
    mutation(rpc_schemas.TakeOverPublishing, take_over_publishing),
    query(rpc_schemas.GetProfile, get_profile),
    mutation(rpc_schemas.SetProfile, set_profile),
    mutation(rpc_schemas.SetShopPage, set_shop_page),
    mutation(rpc_schemas.RemoveShopPage, remove_shop_page),
    query(rpc_schemas.CopyShop, copy_shop),
    query(rpc_schemas.ExportHeldBackup, holder.find_held),
)
