"""The job that posts cXML documents to procurement systems. A repeated attempt has the same ID."""

from __future__ import annotations

import asyncio

from coopnode.common.i18n import Message
from coopnode.modules.punchout import notices, service
from coopnode.modules.punchout.destinations import is_connection_paused
from coopnode.modules.punchout.tables import PUNCHOUT_JOB, PunchOutTable
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobKind, JobResult
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.shop.webhooks.deliveries import RETRY_DELAYS_S
from coopnode.shop.webhooks.http_jobs import post_request

MAX_RESPONSE_BYTES = 64 * 1024


async def _send_document(host: NodeHost, job: JobRow) -> JobResult:
    request = await host.read(notices.build_request, host.context, job)
    result, body = await post_request(host, request, service.OUTBOUND_POLICY, MAX_RESPONSE_BYTES)
    return result if result.cause else await asyncio.to_thread(notices.check_response, body)


JOB_KINDS = (
    JobKind(
        PUNCHOUT_JOB,
        Message("PunchOut document"),
        _send_document,
        RETRY_DELAYS_S,
        discard=lambda tx, _context, job: tx.table(PunchOutTable).delete_document(job.subject_id, job.key),
        is_paused=is_connection_paused,
    ),
)
