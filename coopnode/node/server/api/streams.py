"""Streaming endpoints: NDJSON export of all listings, and server-sent change events.

Only one catalog chunk is held in memory and there are no per-client queues, so a slow reader delays only itself. Both
streams can be resumed, from the last line or event ID.
"""

from __future__ import annotations

import asyncio
import logging
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from hashlib import sha256

import msgspec
from aiohttp import hdrs, web

from coopnode.common.i18n import Message
from coopnode.common.quotas import ClientUsage, Quota
from coopnode.common.schemas import Json
from coopnode.node.catalog.change_feed import CatalogChangeEvent, CatalogChangeKind
from coopnode.node.catalog.listing_links import add_links
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import ChangeStreamRequest, ListingExportRequest
from coopnode.node.catalog.visibility import CatalogVisibility, load_visibility
from coopnode.node.governance.public_views import PublicGovernanceView
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import endpoints
from coopnode.node.server.api.catalog import require_coop
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.middleware.responses import RETRY_AFTER_S, accepts_gzip, require_acceptable
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction

log = logging.getLogger(__name__)
_ENCODER = msgspec.json.Encoder()
EXPORT_QUOTA = Quota(total=5, per_client=2)
EVENT_STREAM_QUOTA = Quota(total=500, per_client=10)
HEARTBEAT_INTERVAL_S = 20.0
"""Heartbeats keep proxies from closing idle streams."""
_BUSY = Message("Too many concurrent streams. Try again in a moment.")


@contextmanager
def abort_on_error(request: web.Request) -> Iterator[None]:
    """Abort the connection if streaming fails, so the client notices the truncation and can resume."""
    try:
        yield
    except ConnectionError:
        pass  # client disconnected
    except Exception:  # the response has started, so problem details cannot be sent
        log.exception("Streaming response aborted: %s", request.path)
        if request.transport is not None:
            request.transport.abort()


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the streaming routes."""
    node = services.node
    exports = ClientUsage()
    event_streams = ClientUsage()
    read_lock = asyncio.Lock()

    async def export_listings(request: web.Request) -> web.StreamResponse:
        """Stream all listings, one per line."""
        require_acceptable(request, endpoints.NDJSON)
        params = parse_query(request, ListingExportRequest)
        last_member, _, sku = params.after.partition("/")
        members = _get_remaining_members(node, params.member, last_member)
        response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: endpoints.NDJSON, hdrs.CACHE_CONTROL: "no-store"})
        response.headers[hdrs.VARY] = "Accept-Encoding"
        compressor = zlib.compressobj(1, wbits=31) if accepts_gzip(request) else None
        if compressor is not None:
            response.headers[hdrs.CONTENT_ENCODING] = "gzip"

        def read_chunk(tx: Transaction, member_id: bytes, cursor: bytes) -> tuple[bytes, bytes | None]:
            catalog = node.open_catalog(tx)
            listings, next_cursor = catalog.list_listings_after(member_id, cursor)
            lines = _ENCODER.encode_lines(add_links(catalog, listing) for listing in listings)
            return lines if compressor is None else compressor.compress(lines), next_cursor

        with exports.hold(get_client_key(request), EXPORT_QUOTA, _BUSY):
            await response.prepare(request)
            if request.method == hdrs.METH_HEAD:
                return response
            with abort_on_error(request):
                for member_id in members:
                    cursor: bytes | None = sha256(sku.encode()).digest() if member_id.hex() == last_member else b""
                    while cursor is not None:
                        # One export at a time, at a 50% duty cycle, since buyers share the reader threads.
                        async with read_lock:
                            started_ms = node.context.env.monotonic_ms()
                            lines, cursor = await node.read(read_chunk, member_id, cursor)
                            await asyncio.sleep((node.context.env.monotonic_ms() - started_ms) / 1_000)
                        await response.write(lines)
                if compressor is not None:
                    await response.write(compressor.flush())
        return response

    async def stream_changes(request: web.Request) -> web.StreamResponse:
        """Stream catalog and governance changes as server-sent events."""
        require_acceptable(request, endpoints.EVENT_STREAM)
        last_event_id = request.headers.get("Last-Event-ID") or parse_query(request, ChangeStreamRequest).after
        response = web.StreamResponse(
            headers={hdrs.CONTENT_TYPE: endpoints.EVENT_STREAM, hdrs.CACHE_CONTROL: "no-store"}
        )
        with event_streams.hold(get_client_key(request), EVENT_STREAM_QUOTA, _BUSY):
            # Before the client can see that it is subscribed.
            node.recent_changes.record_visibility(await node.read(load_visibility, node.context))
            seq = _parse_event_id(node, last_event_id)
            await response.prepare(request)
            if request.method == hdrs.METH_HEAD:
                return response
            with abort_on_error(request):
                await response.write(f"id: {_format_event_id(node, seq)}\nretry: {RETRY_AFTER_S * 1000}\n\n".encode())
                while not node.recent_changes.is_closed:
                    changes = node.recent_changes.get_changes_after(seq)
                    shown, hidden = await node.read(_find_hidden_changes, node, changes or ())
                    node.recent_changes.record_visibility(shown)
                    if changes is None:
                        seq = node.recent_changes.last_number
                        await response.write(_encode_event({"kind": "missed"}, _format_event_id(node, seq)))
                    for change in changes or ():
                        if change.number not in hidden:
                            await response.write(await _encode_change(node, change))
                        seq = change.number
                    if seq == node.recent_changes.last_number and not changes:
                        await node.recent_changes.wait(HEARTBEAT_INTERVAL_S)
                        await response.write(b":\n\n")
        return response

    yield from bind_operation(endpoints.EXPORT, export_listings)
    yield from bind_operation(endpoints.CHANGES, stream_changes)


# Listing export


def _get_remaining_members(node: NodeRuntime, only: str, last_member: str) -> list[bytes]:
    """Return the members whose listings have not been exported yet."""
    ids = sorted(require_coop(node).state.current)
    if only:
        ids = [member_id for member_id in ids if member_id == parse_member_id(only)]
    return [member_id for member_id in ids if member_id.hex() >= last_member]


# Change events


def _format_event_id(node: NodeRuntime, seq: int) -> str:
    """Return the ID of a server-sent event. It includes the node's start time, as numbering restarts with the node."""
    return f"{node.recent_changes.run_id}.{seq}"


def _parse_event_id(node: NodeRuntime, event_id: str) -> int:
    """Return the sequence number at which a client resumes the event stream, given its last event ID.

    An empty ID gives the latest number. An ID from before the node's last restart gives -1.
    """
    if not event_id:
        return node.recent_changes.last_number
    run_id, _, seq = event_id.rpartition(".")
    is_current_run = run_id == node.recent_changes.run_id and seq.isascii() and seq.isdigit() and len(seq) < 16
    return int(seq) if is_current_run else -1


def _find_hidden_changes(
    tx: Transaction, node: NodeRuntime, changes: Iterable[CatalogChangeEvent]
) -> tuple[CatalogVisibility, set[int]]:
    """Return what this site shows, and the numbers of the changes to listings that it does not."""
    visibility = load_visibility(tx, node.context)
    return visibility, {
        change.number
        for change in changes
        if change.sku and not visibility.shows_stored(tx, change.member_id, change.sku)
    }


async def _encode_change(node: NodeRuntime, event: CatalogChangeEvent) -> bytes:
    """Encode a catalog change or a new governance block as one or more server-sent events.

    A block yields one event for each poll that it opens, then one for itself. Only that last event has an ID.
    """
    if event.kind is not CatalogChangeKind.BLOCK:
        kind = CatalogChangeKind.LISTING if event.sku else CatalogChangeKind.CATALOG
        payload: Json = {"kind": kind.value, "member": event.member_id.hex()}
        return _encode_event(
            payload | {"sku": event.sku} if event.sku else payload, _format_event_id(node, event.number)
        )

    def read_opened_polls(tx: Transaction) -> list[Json]:
        views = PublicGovernanceView(tx, node.context, CatalogReader(tx, node.context))
        if all(block.slot != event.block_slot for block in views.governance.chain.blocks):
            return []
        entries = views.get_block(str(event.block_slot)).entries
        return [
            {"kind": "poll", "proposal": entry.poll, "title": entry.title}
            for entry in entries
            if entry.kind == "opened"
        ]

    poll_events = [_encode_event(poll) for poll in await node.read(read_opened_polls)]
    block_event = _encode_event({"kind": "block", "block": event.block_slot}, _format_event_id(node, event.number))
    return b"".join(poll_events) + block_event


def _encode_event(payload: Json, event_id: str = "") -> bytes:
    """Encode a server-sent event named after the kind of change."""
    id_line = f"id: {event_id}\n" if event_id else ""
    return f"{id_line}event: {payload['kind']}\ndata: ".encode() + msgspec.json.encode(payload) + b"\n\n"
