"""Local worker process that serves catalog reads from the node's database.

It never writes, holds no keys and is not publicly reachable. The node forwards requests to its Unix socket and sends
changes on stdin. It exits when stdin closes, so it never outlives the node.
"""

from __future__ import annotations

import asyncio
import logging
import signal
import sys
from pathlib import Path
from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler

from coopnode.common import config as config_module
from coopnode.common import logging as logging_module
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.garbage_collector import reduce_collections
from coopnode.modules.hub.workers import ipc
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search.stock_indexer import run_steps
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog, products
from coopnode.node.server.headers import CACHEABLE_KEY
from coopnode.node.server.middleware import responses
from coopnode.node.server.middleware.connection_limits import MAX_LINE_BYTES
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Database, open_database
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.shop.products.pages import catalog as catalog_pages

log = logging.getLogger(__name__)


class IndexWatcher(SearchIndexer):
    """A read-only `SearchIndexer` for worker processes. One thread applies changes, and any thread may search.

    The index and database are shared on disk, but each process holds stock and seller locations in its own memory and
    must be notified of every change.
    """

    def __init__(self, path: Path, database: Database) -> None:
        """Open the writer's index read-only. Raises CorruptIndexError if it does not exist."""
        super().__init__(path, database, writable=False)

    def load_sellers(self) -> None:
        """Load every member's in-stock listings and geographic location from the database into memory."""
        run_steps(self._stock_indexer.load_steps())
        self._sellers_loaded = True

    def apply_change(self, stream: StreamId, stock: CollectionChanges | None, *, profile_changed: bool) -> None:
        """Update the set of a member's in-stock listings. If *profile_changed*, also reload the member's location."""
        self._stock_indexer.apply_change(stream, stock, profile_changed=profile_changed)

    def advance_to(self, seq: int, version: str) -> None:
        """Reload the index after the writing process has committed all changes up to sequence number *seq*."""
        self.index.refresh()
        self._searchable_seq = seq
        self.version = version


def open_read_only_node(init: dict[str, Any]) -> NodeRuntime:
    """Open the running node's data directory read-only. `init` is the node's startup message to this worker."""
    data_dir = DataDirectory(Path(init["data_dir"]))
    keys = MemberKeys(b"", b"", tuple(init["identity_log"]), init["claim_id"])
    config = config_module.load_config(data_dir.config)
    context = NodeContext(data_dir, keys, config, Environment(), open_database(data_dir.database, config.database_url))
    context.publisher.instance = init["instance"]
    watcher = IndexWatcher(data_dir.index, context.database)
    node = NodeRuntime(context, watcher)
    node.url = init["url"]
    watcher.load_sellers()
    watcher.advance_to(init["searchable_seq"], init["index_version"])
    return node


def create_app(node: NodeRuntime) -> web.Application:
    """Create the worker's application: the catalog and product API and pages."""

    @web.middleware
    async def add_cache_headers(request: web.Request, handler: Handler) -> web.StreamResponse:
        """Tell the main process how up to date a cacheable response is."""
        progress = f"{node.indexer.version}.{node.context.require_state().slot}"
        response = await handler(request)
        if CACHEABLE_KEY in response:
            response.headers[ipc.PROGRESS_HEADER] = progress
        return response

    services = WebServices(node)
    app = web.Application(middlewares=[responses.locale_middleware, responses.error_middleware, add_cache_headers])
    for module in (catalog, products, catalog_pages):
        app.router.add_routes(module.create_routes(services))
    return app


async def follow_node(node: NodeRuntime, pipe: asyncio.StreamReader) -> None:
    """Keep this worker up to date by applying the main process's change messages until the pipe closes."""
    watcher = node.indexer
    context = node.context
    assert isinstance(watcher, IndexWatcher)
    while (message := await ipc.read_message(pipe)) is not None:
        if message["kind"] == ipc.CHANGE_MESSAGE:
            stream, stock, profile_changed = ipc.decode_change(message)
            await asyncio.to_thread(watcher.apply_change, stream, stock, profile_changed=profile_changed)
            continue
        # The node may have just joined a co-op.
        if context.coop is None or message["block"] != context.coop.state.slot:
            await node.read(context.reload)
        await asyncio.to_thread(watcher.advance_to, message["searchable_seq"], message["index_version"])


async def run_worker() -> None:
    """Serve requests until the node exits."""
    reduce_collections()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGINT, lambda: None)  # Ctrl-C also reaches the node, which stops its workers
    pipe = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(pipe), sys.stdin)
    init = await ipc.read_message(pipe)
    if init is None:
        return
    node = await asyncio.to_thread(open_read_only_node, init)
    logging_module.configure_logging(node.context.config.log_format, node.context.config.log_level)
    runner = web.AppRunner(create_app(node), access_log=None, shutdown_timeout=1, max_line_size=MAX_LINE_BYTES)
    await runner.setup()
    await web.UnixSite(runner, init["socket"]).start()
    await follow_node(node, pipe)
    await runner.cleanup()
    node.context.database.close()


if __name__ == "__main__":
    asyncio.run(run_worker())
