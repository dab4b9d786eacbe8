"""Status reports for the node operator: publication state, replication and problems to fix.

Read-only. Texts are in the current locale.
"""

from __future__ import annotations

from coopnode.common.i18n import _, format_integer
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import AuthorFault, PublicationStatus, ReplicationStatus
from coopnode.node.catalog.schemas import MemberSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import HaltReason, PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.quota import AuthorQuota
from coopnode.protocol.p2p.catalog_sync import describe_head_mismatch


def get_publication_status(tx: Transaction, context: NodeContext) -> PublicationStatus:
    """Return whether this node is publishing its changes and, if not, why."""
    phase = context.publisher.phase
    halt_reason = context.publisher.halt_reason
    reason = "" if halt_reason is None else halt_reason.label.translate()
    if context.coop is None:
        reason = _("this node has not joined a co-op yet")
    elif context.publisher.is_awaiting_key_vote(context.coop):
        reason = _("the members have not approved your new key yet; run `coopnode key show` for details")
    elif not (context.is_member or context.has_left):
        reason = _("this node has not been admitted yet")
    elif phase is PublisherPhase.MERGING:
        reason = _("this shop's products are being fetched back from other members")
    elif context.publish_due_ms is not None:
        wait_s = -(-(context.publish_due_ms - context.env.monotonic_ms()) // 1000)
        rule = describe_rate_quota(context.get_quota(context.member_id), context.exhausted_bucket)
        reason = _(
            "your co-op's quota allows {rule}; the remaining changes will be published in {seconds} s",
            rule=rule,
            seconds=max(wait_s, 1),
        )
    has_duplicate_node = halt_reason is HaltReason.DUPLICATE_NODE
    return PublicationStatus(phase.value, reason, tx.pending_edits.count(), has_duplicate_node)


def get_replication_status(context: NodeContext, members: list[MemberSchema]) -> ReplicationStatus:
    """Return which catalogs of other members this node is configured to store, and how much it has stored."""
    others = [member for member in members if member.member != context.member_id.hex()]
    config = context.config
    return ReplicationStatus(
        mode=context.scope.replica.value,
        members=list(config.replica_members),
        regions=list(config.replica_regions),
        collections=list(config.replica_collections),
        max_records=config.replica_max_records,
        errors=list(context.scope_resolver.problems),
        complete_catalogs=sum(member.complete for member in others),
        other_members=len(others),
        records=sum(member.records for member in others),
        signed_records=sum(member.signed_records or 0 for member in others),
        database_bytes=context.database.get_size_bytes(),
    )


def list_quota_warnings(context: NodeContext, own_head: SignedHead | None) -> list[str]:
    """Return a warning if this node's own catalog is larger than the co-op's quota allows."""
    if own_head is None or context.coop is None:
        return []
    quota = context.get_quota(context.member_id)
    if quota.allows_head(own_head):
        return []
    excess = describe_size_excess(own_head, quota)
    return [_("Your catalog has {excess}, so other members will not replicate it.", excess=excess)]


def list_author_faults(tx: Transaction, catalog: CatalogReader) -> list[AuthorFault]:
    """Return the members whose signed catalog is inconsistent. Only the member who signed it can fix that."""
    faults = []
    for stream, head, record_count, size, desync in tx.catalogs.iter_stream_totals():
        reason = desync or describe_head_mismatch(catalog_head.decode_head(head), record_count, size)
        if reason is not None:
            faults.append(AuthorFault(stream.member_id.hex(), catalog.get_member_name(stream.member_id), reason))
    return faults


def describe_rate_quota(quota: AuthorQuota, bucket: str) -> str:
    """Describe one limit on how fast a member may publish, such as "60 publications per minute".

    *bucket* selects the limit: "heads" (catalog publications), "statements", "changes" or "bytes".
    """
    return {
        "heads": _("{number} publications per minute", number=format_integer(quota.heads_per_minute)),
        "statements": _("{number} statements per minute", number=format_integer(quota.statements_per_minute)),
        "changes": _("{number} changed records per minute", number=format_integer(quota.changes_per_minute)),
        "bytes": _("{number} bytes per minute", number=format_integer(quota.bytes_per_minute)),
    }[bucket]


def describe_size_excess(head: SignedHead, quota: AuthorQuota) -> str:
    """Describe a catalog's size in comparison with the quota that it exceeds."""
    return _(
        "{records} records and {size} bytes, which exceeds your co-op's limit of {max_records} records or "
        "{max_bytes} bytes",
        records=format_integer(head.record_count),
        size=format_integer(head.record_bytes),
        max_records=format_integer(quota.records),
        max_bytes=format_integer(quota.bytes),
    )
