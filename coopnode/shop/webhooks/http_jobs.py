"""The job that posts webhooks. A repeated attempt has the same ID."""

from __future__ import annotations

from http import HTTPStatus

import aiohttp
from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressNotAllowedError, AddressPolicy, open_client
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobKind, JobResult
from coopnode.node.state.vault import SecretDecryptionError
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.shop.webhooks.deliveries import RETRY_DELAYS_S, SignedRequest, build_request
from coopnode.shop.webhooks.tables.webhooks import WEBHOOK_JOB, WebhookTable, decode_event

REQUEST_TIMEOUT_S = 15.0
PAUSE_CHECK_MS = 300_000


async def _send_webhook(host: NodeHost, job: JobRow) -> JobResult:
    endpoint = await host.read(lambda tx: tx.table(WebhookTable).get_endpoint(job.destination))
    if endpoint is None or endpoint.is_paused:
        return JobResult(next_ms=host.context.env.now_ms() + PAUSE_CHECK_MS, is_skipped=True, is_outage=True)
    try:
        request = await host.read(build_request, host.context, endpoint, decode_event(job))
    except SecretDecryptionError:
        return JobResult(Message("The secret was encrypted with keys that have been replaced. Rotate it."))
    from coopnode.shop.webhooks import webhooks

    result, _body = await post_request(host, request, webhooks.get_address_policy(host.context.config, request.url))
    if result.response_status == HTTPStatus.GONE:
        await host.write(_pause_endpoint, endpoint.name)
    return result


def _is_unconfirmed(tx: Transaction, _context: NodeContext, name: str) -> bool:
    from coopnode.shop.webhooks import webhooks

    return webhooks.is_unconfirmed(tx, name)


def _pause_endpoint(tx: Transaction, name: str) -> None:
    if endpoint := tx.table(WebhookTable).get_endpoint(name):
        tx.table(WebhookTable).save_endpoint(replace(endpoint, is_paused=1))


async def post_request(
    host: NodeHost, request: SignedRequest, policy: AddressPolicy, max_body_bytes: int = 0
) -> tuple[JobResult, bytes]:
    """Return the result, which has no text from the receiver, who could quote the order, and the start of the body."""
    body = b""
    timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_S)
    try:
        async with (
            open_client(policy) as client,
            client.post(
                request.url, data=request.body, headers=request.headers, timeout=timeout, allow_redirects=False
            ) as response,
        ):
            status = response.status
            retry_after = response.headers.get("Retry-After", "")
            while len(body) < max_body_bytes and (chunk := await response.content.read(max_body_bytes)):
                body += chunk
    except AddressNotAllowedError:
        return JobResult(Message("The address is not allowed. A public address needs https://.")), b""
    except (aiohttp.ClientError, OSError, ValueError) as error:  # OSError includes TimeoutError
        return JobResult(Message("No response ({name}).", name=type(error).__name__)), b""
    if 200 <= status < 300:
        return JobResult(response_status=status), body
    cause = Message("Status {status}.", status=status)
    if 300 <= status < 400:
        cause = Message("Status {status}. Redirects are not followed.", status=status)
    retry_after_s = int(retry_after) if retry_after.isdecimal() and len(retry_after) < 10 else 0
    next_ms = host.context.env.now_ms() + 1_000 * min(retry_after_s, RETRY_DELAYS_S[-1])
    return JobResult(cause, next_ms=next_ms, response_status=status), b""


JOB_KINDS = (
    JobKind(WEBHOOK_JOB, Message("Webhook"), _send_webhook, RETRY_DELAYS_S, keeps_log=True, is_paused=_is_unconfirmed),
)
