"""Notifies the operator of the first call to reconvene, and again when there are enough calls."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.core.ingest.statement_rules import ValidationContext
from coopnode.node.liveness import evidence, findings, report
from coopnode.node.notifications.builders import describe_sender
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.storage import Transaction

CALLED, SCHEDULED = KINDS = ("reconvene_called", "reconvene_scheduled")


def build_notices(tx: Transaction, context: NodeContext, url: str) -> Iterator[OutgoingNotification]:
    """Yield a notice about the current calls to reconvene, if there are any."""
    membership = context.require_membership()
    calls = evidence.find_reconvene_calls(ValidationContext(tx, membership, context.env.now_ms()))
    if calls is None:
        return
    kind = CALLED if calls.start_ms is None else SCHEDULED
    # Named after the finalized block, so that a member who calls again and again causes only one notice.
    notification_id = f"{membership.roster.block_id.hex()}.{kind}"
    finding = findings.describe_calls(report.describe_calls(tx, context, calls))
    subject = _("{coop}: members are calling to reconvene.", coop=membership.roster.name)
    body = {
        "id": notification_id,
        "kind": kind,
        "text": f"{subject} {finding.text.translate()} {finding.advice.translate()} {url}/admin",
        **describe_sender(context),
    }
    yield OutgoingNotification(notification_id, body, subject)
