"""A worker serves catalog reads from the node's database and proxies everything else.

It never writes to the database, holds no keys, and stores only a rebuildable search index. It waits for the node's
commits and also polls every second. Changes are found by sequence number, so a lost connection delays them but
loses none.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler, Middleware

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.garbage_collector import reduce_collections
from coopnode.modules.hub.read_only_database import ReadOnlyDatabase
from coopnode.modules.hub.workers.change_poller import ChangePoller, StreamChange
from coopnode.modules.hub.workers.proxy_to_node import NodeProxy
from coopnode.modules.hub.workers.service import WORKER_INFO_META_KEY
from coopnode.node.catalog.search.index import CorruptIndexError
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog, products
from coopnode.node.server.listener import PublicListener
from coopnode.node.server.middleware import fair_queue, response_cache, responses
from coopnode.node.server.middleware.connection_limits import create_limited_runner
from coopnode.node.server.services.container import WebServices
from coopnode.node.server.shutdown import SHUTDOWN_TIMEOUT_S
from coopnode.node.state.context import NodeContext
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import StorageError, StorageUnavailableError, Transaction
from coopnode.node.storage.database import translate_errors
from coopnode.protocol.encoding import unpack
from coopnode.shop.products.pages import catalog as catalog_pages

log = logging.getLogger(__name__)
NONCE_META_KEY = "store_nonce"
POLL_INTERVAL_S = 1.0
DEBOUNCE_S = 0.02
"""Time to let changes accumulate."""
RETRY_DELAY_S = 1.0
"""Delay before retrying after an error."""
WORKER_ROUTES = frozenset(
    (
        *("/", "/category/{category}", "/api/v1/categories", "/product/{product_id}", "/listing/{member}/{sku}"),
        *("/api/v1/products", "/api/v1/products/{product_id}", "/api/v1/listings", "/api/v1/listings/{member}/{sku}"),
        "/api/v1/suggestions",
    )
)
"""Routes that are expensive and return the same response to everyone."""
HEALTH_PATHS = ("/healthz", "/readyz")


class ReadWorker:
    """A read-only node that follows the main node's database."""

    def __init__(self, data_dir: DataDirectory, config: NodeConfig, node_url: str) -> None:
        """Open the database named by the `database_url` setting. Raises NodeError or StorageError.

        *data_dir* is the worker's own. Without that setting, it must be directly inside the node's.
        """
        self.database = open_reader_database(DataDirectory(data_dir.path.parent).database, config.database_url)
        try:
            info, self._nonce = self.database.read(_read_worker_info)
            url = node_url or info["url"]
            if not node_url and url.startswith(("http://0.0.0.0:", "http://[::]:")):
                raise NodeError("Specify how this worker reaches its node: `--node http://HOST:8420`.")
            discard_foreign_index(data_dir, self._nonce)
            keys = MemberKeys(b"", b"", tuple(info["identity_log"]), info["claim_id"] or None)
            context = NodeContext(
                data_dir,
                keys,
                replace(config, database_url="", **info["settings"]),
                Environment(),
                self.database,
            )
            context.publisher.instance = info["instance"]
            self.node = NodeRuntime(context)
        except BaseException:
            self.database.close()
            raise
        self.node.url = url
        self.proxy = NodeProxy(url)
        self.database_error = ""
        """Why the database is unavailable, or "" while it is available."""
        self._trail = ChangePoller()
        self._listen_executor = ThreadPoolExecutor(1, "listener")

    async def start(self) -> None:
        """Start building or updating the search index."""
        await self.node.read(self._trail.mark_all_seen)
        await self.node.indexer.start()

    async def follow_changes(self) -> None:
        """Watch the database for changes. Raises if it is taken over by another node or its schema version changes."""
        loop = asyncio.get_running_loop()
        while True:
            try:
                notified = await loop.run_in_executor(
                    self._listen_executor, self.database.wait_for_change, POLL_INTERVAL_S
                )
                changes, has_new_block = await self.node.read(self._poll_changes)
                for change in changes:  # do this before anything else can fail, as these changes are not returned again
                    self.node.indexer.submit_change(*change)
                if has_new_block:
                    await self.node.read(self.node.context.reload)
            except StorageUnavailableError as error:
                if not self.database_error:
                    log.warning("%s", error)
                self.database_error = str(error)
                await asyncio.sleep(RETRY_DELAY_S)
                continue
            if self.database_error:
                log.info("Database connection restored")
            self.database_error = ""
            if notified:
                self.database.version += 1  # invalidates the response cache
                await asyncio.sleep(DEBOUNCE_S)

    async def stop(self) -> None:
        """Stop indexing and close the database."""
        await self.node.indexer.stop()
        self._listen_executor.shutdown()
        self.database.close()

    @property
    def unready_reasons(self) -> list[str]:
        """Why this worker cannot serve requests itself; empty if it can."""
        reasons = ["The node's database is not responding."] if self.database_error else []
        return reasons if self.node.indexer.is_ready else [*reasons, "The search index is being built."]

    def _poll_changes(self, tx: Transaction) -> tuple[list[StreamChange], bool]:
        self.database.check_version(tx.connection)
        if tx.meta.get(NONCE_META_KEY) != self._nonce:
            raise NodeError(
                "The database was replaced by an older copy or belongs to another node. Restart this worker."
            )
        coop = self.node.context.coop
        # The node may have just founded or joined a co-op, whose genesis is not among the blocks.
        has_new_block = coop is None or bool(tx.blocks.list_after(coop.state.slot, 1))
        return self._trail.poll(tx), has_new_block


def open_reader_database(path: Path, url: str) -> ReadOnlyDatabase:
    """Open a node's SQLite database at *path*, or its PostgreSQL database at *url*. Raises StorageError."""
    with translate_errors(path):
        if not url:
            return ReadOnlyDatabase(path)
        from coopnode.modules.hub.postgres.database import ReadOnlyPostgresDatabase  # The driver is optional.

        return ReadOnlyPostgresDatabase(path, url)


def create_app(worker: ReadWorker) -> web.Application:
    """Create the worker's application, which serves the same URLs as the node."""
    node = worker.node
    services = WebServices(worker.node)

    async def healthz(_: web.Request) -> web.Response:
        """Liveness probe."""
        return _text_response("ok")

    async def readyz(_: web.Request) -> web.Response:
        """Readiness probe: report whether this worker can serve requests itself."""
        reasons = worker.unready_reasons
        return _text_response(" ".join(reasons), 503) if reasons else _text_response("ready")

    middlewares: list[Middleware] = [
        fair_queue.create_fair_queue_middleware(),
        responses.locale_middleware,
        responses.create_rate_limit_middleware(node),
        responses.error_middleware,
        _create_fallback_middleware(worker),
        responses.validate_request_middleware,
        responses.negotiation_middleware,
        response_cache.create_cache_middleware(node, response_cache.ResponseCache()),
        fair_queue.create_search_limit_middleware(node),
    ]
    app = web.Application(middlewares=middlewares)
    app.on_response_prepare.append(responses.add_security_headers)
    app.on_response_prepare.append(fair_queue.release_slot_on_prepare)
    app.cleanup_ctx.append(worker.proxy.client_context)
    for module in (catalog, products, catalog_pages):
        app.router.add_routes(module.create_routes(services))
    for path, probe in zip(HEALTH_PATHS, (healthz, readyz), strict=True):
        app.router.add_get(path, probe)
    return app


async def serve(data_dir: DataDirectory, config: NodeConfig, node_url: str, on_ready: Callable[[str], None]) -> None:
    """Run a worker until it is stopped. Raises NodeError or StorageError on a fatal error."""
    reduce_collections()
    worker = await asyncio.to_thread(ReadWorker, data_dir, config, node_url)
    runner = create_limited_runner(
        create_app(worker), config, worker.node.context.env, SHUTDOWN_TIMEOUT_S, worker.node.context.tasks
    )
    await runner.setup()
    listener = PublicListener(runner)
    try:
        await worker.start()
        url = await listener.open(config.host, config.port)
        follow_task = asyncio.create_task(worker.follow_changes(), name="follow")
        for signum in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(signum, follow_task.cancel)
        on_ready(url)
        try:
            await asyncio.wait([follow_task])
        finally:
            follow_task.cancel()
        if not follow_task.cancelled():
            follow_task.result()
    finally:
        await listener.close(keep_sockets=False)
        await runner.cleanup()
        await worker.stop()


def _create_fallback_middleware(worker: ReadWorker) -> Middleware:
    """Return middleware that forwards a request to the main node if this worker cannot serve it."""

    @web.middleware
    async def serve_or_proxy(request: web.Request, handler: Handler) -> web.StreamResponse:
        resource = request.match_info.route.resource
        pattern = "" if resource is None else resource.canonical
        if pattern in HEALTH_PATHS:
            return await handler(request)
        if pattern in WORKER_ROUTES and not _needs_node(request, worker.node.context) and not worker.unready_reasons:
            try:
                return await handler(request)
            except NotFoundError:
                if responses.is_api_request(request):
                    raise
                # The node redirects the page of a partner co-op's listing.
            except (StorageError, CorruptIndexError) as error:
                log.warning("Falling back to the node: %s", error)
        return await worker.proxy.forward(request)

    return serve_or_proxy


def _needs_node(request: web.Request, context: NodeContext) -> bool:
    """Return whether a request for one of `WORKER_ROUTES` depends on more than the catalogs."""
    return (
        not response_cache.is_cacheable_request(request, context.member_id)
        # Only the node knows the domains of storefronts and tenants, and counts the visits of a storefront.
        or addresses.can_serve_domain(addresses.get_host_name(request.host), context.config.public_url)
        or "via" in request.query
    )


def _read_worker_info(tx: Transaction) -> tuple[dict[str, Any], bytes]:
    info = tx.meta.get(WORKER_INFO_META_KEY)
    if info is None:
        raise NodeError(
            "The node has not published its worker settings to this database. Run `coopnode run` once with "
            'this version and `replica = "full"`.'
        )
    return cast(dict[str, Any], unpack(info)), tx.meta.get(NONCE_META_KEY) or b""


def discard_foreign_index(data_dir: DataDirectory, nonce: bytes) -> None:
    """Delete the search index if it was built from another database."""
    marker_file = data_dir.path / "database"
    if not marker_file.exists() or marker_file.read_text("utf-8") != nonce.hex():
        shutil.rmtree(data_dir.index, ignore_errors=True)
        marker_file.write_text(nonce.hex(), "utf-8")


def _text_response(text: str, status: int = 200) -> web.Response:
    return web.Response(text=f"{text}\n", status=status, headers={hdrs.CACHE_CONTROL: "no-store"})
