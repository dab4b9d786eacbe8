"""Control socket through which the CLI talks to a running node.

It is a Unix socket that only the owning user can open, never a TCP port, so web pages cannot reach it. A request is
`POST /op/NAME` with a MessagePack map of arguments. Responses are MessagePack too, so imports can carry bytes. It
serves all RPC operations plus those that need the network or the search index.
"""

from __future__ import annotations

import json
import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import msgpack
import msgspec
from aiohttp import web

from coopnode.catalog import barcode_lookup
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.rpc import RpcRequest, get_operation_name, parse_request
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance import audit
from coopnode.governance.members import founding
from coopnode.governance.members.rpc_schemas import CreatedInvitation, CreateInvitation, JoinCoop, JoinResult
from coopnode.inventory.feeds import operations as feed_operations
from coopnode.inventory.feeds.run_log import FeedTrigger
from coopnode.node.hosting.supervisor import TenantSupervisor
from coopnode.node.notifications import scheduler
from coopnode.node.registry import require_operation
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.sync import progress
from coopnode.p2p.sync.ballots import fetch_ballots
from coopnode.p2p.sync.on_demand import OnDemandSync
from coopnode.p2p.sync.progress import StreamSyncProgress, SyncProgressTotals
from coopnode.shopping.schemas import ListMatchRequest
from coopnode.storage import StorageError, Transaction
from coopnode.web.api import shopping
from coopnode.web.api.catalog import MAX_LIMIT
from coopnode.web.middleware import sessions
from coopnode.web.monitoring import peer_status
from coopnode.web.monitoring.metrics import MetricsCollector
from coopnode.web.monitoring.readiness import ReadinessChecker
from coopnode.web.monitoring.request_metrics import RequestMetrics
from coopnode.web.services import listings
from coopnode.web.services.shopping import ShoppingService
from coopnode.web.shutdown import ShutdownController

MAX_REQUEST_BYTES = 64 * 1024 * 1024
SALE_SYNC_TIMEOUT_S = 20.0
"""How long the CLI waits for an external shop to confirm a sale. The node keeps trying afterwards."""


class ControlServer:
    """Serves a node's control socket."""

    def __init__(
        self,
        node: NodeRuntime,
        shutdown: ShutdownController,
        shopping: ShoppingService | None = None,
        supervisor: TenantSupervisor | None = None,
        metrics: MetricsCollector | None = None,
    ) -> None:
        self._node = node
        self._supervisor = supervisor or TenantSupervisor(node.context.data_dir, node.context.env)
        self._shutdown = shutdown
        self._runner: web.AppRunner | None = None
        self._path: Path | None = None
        self._cache = CatalogCache()
        self._metrics = metrics or MetricsCollector(node, RequestMetrics(), ReadinessChecker(node))
        self._shopping = shopping or ShoppingService(node, self._cache)
        self._manual_sync: OnDemandSync | None = None
        self._node_operations: dict[type[RpcRequest[Any]], Callable[[Any], Awaitable[object]]] = {
            # Catalog
            # Shopping
            # Governance
            JoinCoop: self._join_coop,
            CreateInvitation: self._create_invitation,
            # Feeds
            # Node
        }
        self._handlers: dict[str, Callable[..., Awaitable[Json]]] = {
            "search": self._search,
            "shopping_list.match": self._match_shopping_list,
            "shopping_list.plan": self._plan_shopping_trip,
            "peers": self._list_peers,
            "status": self._get_status,
            "minutes.verify": self._verify_chain,
            "sync.begin": self._start_sync,
            "sync.show": self._get_sync_status,
            "login": self._create_login_link,
            "notify": self._send_test_notification,
            "feed.add": self._add_feed,
            "feed.run": self._run_feed,
            "feed.accept": self._accept_feed,
            "feed.sold": self._record_feed_sale,
            "stock.known": self._look_up_gtin,
            "host.invite": self._invite_tenant,
            "host.start": self._start_tenant,
            "host.stop": self._stop_tenant,
            "stop": self._request_stop,
            "restart": self._request_restart,
        }

    async def start(self, data_dir: DataDirectory) -> None:
        """Start listening and record the socket's location in the data directory."""
        app = web.Application(client_max_size=MAX_REQUEST_BYTES)
        app.router.add_post("/op/{name}", self._handle)
        self._runner = web.AppRunner(app, access_log=None)
        await self._runner.setup()
        self._path = data_dir.get_socket_path("control.sock")
        self._path.unlink(missing_ok=True)
        old_umask = os.umask(0o177)  # create the socket with owner-only permissions
        try:
            await web.UnixSite(self._runner, str(self._path)).start()
        finally:
            os.umask(old_umask)
        info = {"socket": str(self._path), "url": self._node.url, "pid": os.getpid()}
        write_durably(data_dir.runtime_file, json.dumps(info).encode())

    async def stop(self, data_dir: DataDirectory) -> None:
        """Stop listening and remove the socket."""
        data_dir.runtime_file.unlink(missing_ok=True)
        if self._manual_sync is not None:
            self._manual_sync.stop()
        if self._runner is not None:
            await self._runner.cleanup()
        if self._path is not None:
            self._path.unlink(missing_ok=True)
            if self._path.parent != data_dir.path:
                self._path.parent.rmdir()

    async def _handle(self, request: web.Request) -> web.Response:
        try:
            arguments = msgpack.unpackb(await request.read(), raw=False, strict_map_key=True) or {}
            result = await self._dispatch(request.match_info["name"], arguments)
        except (NodeError, StorageError) as error:
            return _msgpack_response({"error": str(error), "code": getattr(error, "code", "store")}, status=409)
        except (TypeError, ValueError) as error:
            return _msgpack_response({"error": f"Invalid command: {error}.", "code": "bad_input"}, status=400)
        return _msgpack_response(result, status=200)

    async def _dispatch(self, name: str, arguments: dict[str, Any]) -> object:
        for request_type, node_operation in self._node_operations.items():
            if get_operation_name(request_type) == name:
                return await node_operation(parse_request(request_type, arguments))
        handler = self._handlers.get(name)
        if handler is not None:
            return await handler(**arguments)
        operation = require_operation(name)
        context = self._node.context
        if operation.is_read_only:
            result, _ = await self._node.read(operation.run_legacy, context, **arguments)
            return result
        return await self._node.run_action(lambda tx: operation.run_legacy(tx, context, **arguments))

    # Operations that need more than a transaction

    async def _search(self, text: str, limit: int = 20, offset: int = 0) -> Json:
        node = self._node
        forwarded = await listings.search_remote(node, self._cache, text, min(limit, MAX_LIMIT), offset)
        if forwarded is not None:
            return forwarded
        return await node.read(
            lambda tx: listings.search_local(node, CatalogReader(tx, node.context, self._cache), text, limit, offset)
        )

    async def _match_shopping_list(self, **arguments: Any) -> Json:
        body = await shopping.parse_member_request(self._node, self._cache, arguments, ListMatchRequest)
        return await shopping.match_shopping_list(
            self._node, self._cache, self._shopping, body, self._node.context.member_id
        )

    async def _plan_shopping_trip(self, **arguments: Any) -> Json:
        body = await shopping.parse_member_request(self._node, self._cache, arguments, shopping.MemberTripRequest)
        return await shopping.plan_shopping_trip(
            self._node, self._cache, self._shopping, body, self._node.context.member_id
        )

    async def _list_peers(self) -> Json:
        return {
            "peers": await list_connected_peers(self._node),
            "addresses": await self._node.read(_list_peer_addresses),
            **await self._get_peer_status(),
        }

    async def _get_status(self) -> Json:
        result, _ = await self._node.read(founding.show_status, self._node.context)
        connections = self._node.gossiper.get_connections()
        fetching = await self._node.sync_scheduler.get_progress()
        last_change = await self._node.read(lambda tx: tx.catalogs.get_last_change_seq())
        return {
            **result,
            "url": self._node.url,
            "peers": len(connections),
            "fetching": await self._format_sync_progress(fetching),
            "totals": _format_totals(progress.sum_progress(fetching)),
            "forwarded": dict(self._node.forwarder.counts),
            "searchable": self._node.indexer.searchable_seq >= last_change,
            **await self._get_peer_status(),
            "vitals": await self._metrics.to_json(),
        }

    async def _get_peer_status(self) -> Json:
        node = self._node
        snapshot = peer_status.take_snapshot(node)
        return await node.read(
            lambda tx: peer_status.format_peer_status(snapshot, node, CatalogReader(tx, node.context))
        )

    async def _start_sync(self) -> Json:
        """Start syncing with all connected peers. Needs no transaction: incoming data is ingested as usual."""
        membership = self._node.context.require_membership()
        if self._manual_sync is not None:
            self._manual_sync.stop()
        self._manual_sync = OnDemandSync(self._node, self._node.gossiper, self._node.sync_scheduler)
        others = sum(member_id != self._node.context.member_id for member_id in membership.roster.active)
        return {"asked": self._manual_sync.start(), "others": others}

    async def _get_sync_status(self) -> Json:
        if self._manual_sync is None:
            raise NodeError("No sync has been started. Run `coopnode sync` to sync with the other members.")
        status = await self._manual_sync.get_status()
        names = await self._node.read(
            _get_member_names, self._node.context, [head.stream.member_id for head in status.missing_heads]
        )
        return {
            "asked": status.peers_contacted,
            "answered": status.peers_synced,
            "failed": status.peers_failed,
            "records_in": status.records_in,
            "bytes_in": status.bytes_in,
            "fetching": await self._format_sync_progress(status.streams),
            "totals": _format_totals(status.totals),
            "lacking": names,
            "heard_out": status.is_catch_up_finished,
            "in_step": status.is_in_sync,
        }

    async def _format_sync_progress(self, streams: list[StreamSyncProgress]) -> list[Json]:
        names = await self._node.read(
            _get_member_names, self._node.context, [entry.stream.member_id for entry in streams]
        )
        return [
            {
                "member": entry.stream.member_id.hex(),
                "name": name,
                "stream": entry.stream.number,
                "records": entry.records,
                "done": entry.synced_records,
                "missing": entry.missing,
                "bytes_in": entry.bytes_in,
                "peers": entry.peers,
                "rate": round(entry.rate),
                "remaining_s": entry.remaining_s,
                "under_way": entry.is_active,
            }
            for entry, name in zip(streams, names, strict=True)
        ]

    async def _join_coop(self, request: JoinCoop) -> JoinResult:
        result = await founding.join_coop(self._node.context, request)
        await self._node.start_coop_services()
        return result

    async def _create_invitation(self, request: CreateInvitation) -> CreatedInvitation:
        request.endpoints = request.endpoints or list(self._node.contact_urls)
        return await self._node.execute(request)

    async def _create_login_link(self) -> Json:
        """Create an admin login link. Access to this socket already grants full control."""
        token = await self._node.write(sessions.create_login_token, self._node.context.env)
        base_urls = dict.fromkeys((self._node.local_url, self._node.context.config.public_url.rstrip("/")))
        urls = [f"{base_url}/login/{token}" for base_url in base_urls if base_url]
        return {"urls": urls, "minutes": sessions.LOGIN_LINK_TTL_MS // sessions.MINUTE_MS}

    async def _send_test_notification(self) -> Json:
        """Send the operator a test notification on every configured channel."""
        return {"ways": await scheduler.send_test_notification(self._node)}

    async def _look_up_gtin(self, gtin: str) -> Json:
        """Return what other members publish about the product with this barcode."""
        search_service = SearchService(self._node.indexer, self._node.context)

        def look_up(tx: Transaction) -> Json:
            return barcode_lookup.look_up_barcode(
                search_service, tx, CatalogReader(tx, self._node.context, self._cache), gtin
            ).to_json()

        return await self._node.read(look_up)

    async def _add_feed(self, **arguments: Any) -> Json:
        """Add a feed and run it immediately."""
        context = self._node.context
        result = await self._node.run_action(lambda tx: feed_operations.add_feed(tx, context, **arguments))
        self._node.feeds.wake()
        return result

    async def _run_feed(self, name: str, *, dry: bool = False) -> Json:
        return (await self._node.feeds.run(name, FeedTrigger.MANUAL, dry_run=dry)).to_json()

    async def _accept_feed(self, name: str) -> Json:
        return (await self._node.feeds.run(name, FeedTrigger.MANUAL, accept=True)).to_json()

    async def _record_feed_sale(self, name: str, sku: str, pieces: int, location: str = "", sale: str = "") -> Json:
        """Deduct a sale from the stock in the listing's source system and wait briefly for confirmation.

        `sale` is an idempotency key.
        """
        origin = await self._node.read(lambda tx: tx.feeds.get_origin(sku))
        if origin is None or origin[0] != name:
            raise NotFoundError("Feed '{name}' has not imported a listing with SKU '{sku}'.", name=name, sku=sku)
        sale = sale or self._node.context.env.random_bytes(16).hex()
        await self._node.feeds.queue_sale(sku, location, -pieces, sale=sale)
        outcome = await self._node.feeds.sales.wait_for_attempt(sale, SALE_SYNC_TIMEOUT_S)
        assert outcome is not None
        return {
            "sku": sku,
            "left": outcome.remaining_stock or None,
            "stands": outcome.status,
            "error_message": outcome.last_error,
        }

    async def _verify_chain(self) -> Json:
        """Verify the chain. If ballots are missing, fetch them from other nodes and verify again."""
        node = self._node
        report = await node.read(audit.audit_chain, node.context)
        for _, poll_id, root in report.unverified:
            await fetch_ballots(node, node.forwarder, poll_id, root)
        if report.unverified:
            report = await node.read(audit.audit_chain, node.context)
        return report.to_json()

    async def _invite_tenant(self) -> Json:
        """Create an invitation for a tenant, with endpoints that still work after the tenant moves elsewhere."""
        urls = dict.fromkeys([*self._node.contact_urls, self._node.local_url])
        return msgspec.structs.asdict(await self._create_invitation(CreateInvitation(days=1, endpoints=list(urls))))

    async def _start_tenant(self, name: str, passphrase: str | None = None) -> Json:
        """Start a tenant's node if it is allowed to run here."""
        seller = await self._supervisor.start_tenant(name, passphrase)
        return {"name": name, "member": seller.member}

    async def _stop_tenant(self, name: str) -> Json:
        await self._supervisor.stop_tenant(name)
        return {"name": name}

    async def _request_stop(self) -> Json:
        self._shutdown.stop()
        return {"stopping": True}

    async def _request_restart(self) -> Json:
        self._shutdown.restart()
        return {"restarting": True}


async def list_connected_peers(node: NodeRuntime) -> list[Json]:
    """Return the open peer connections."""
    connections = sorted(node.gossiper.get_connections().items())
    names = await node.read(_get_member_names, node.context, [member_id for member_id, _ in connections])
    return [
        {
            "member": member_id.hex(),
            "name": name,
            "url": connection.url,
            "replica": connection.replica.value,
            "since_ms": connection.opened_ms,
            "bytes_in": connection.bytes_in,
            "bytes_out": connection.bytes_out,
            "queued": node.gossiper.broadcaster.get_queue_length(connection),
        }
        for (member_id, connection), name in zip(connections, names, strict=True)
    ]


def _format_totals(totals: SyncProgressTotals) -> Json:
    return {
        "streams": totals.streams,
        "under_way": totals.active_streams,
        "records": totals.records,
        "missing": totals.missing,
        "bytes_in": totals.bytes_in,
        "rate": round(totals.rate),
        "remaining_s": totals.remaining_s,
    }


def _get_member_names(tx: Transaction, context: NodeContext, member_ids: list[bytes]) -> list[str]:
    catalog = CatalogReader(tx, context)
    return [catalog.get_member_name(member_id) for member_id in member_ids]


def _list_peer_addresses(tx: Transaction) -> list[Json]:
    return [
        {
            "url": address.url,
            "member": None if address.member_id is None else address.member_id.hex(),
            "source": address.source,
        }
        for address in tx.peers.list_addresses()
    ]


def _msgpack_response(value: object, *, status: int) -> web.Response:
    return web.Response(body=msgspec.msgpack.encode(value), status=status, content_type="application/msgpack")
