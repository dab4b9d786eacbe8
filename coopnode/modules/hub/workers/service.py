"""Pool of worker processes that serve expensive read-only requests.

Clients always connect to the main process, which checks the response cache and forwards only expensive requests.
Writes, gossip and sessions stay in the main process. If a worker fails, the main process handles the request itself and
restarts the worker.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from coopnode.modules.hub.workers import ipc
from coopnode.modules.hub.workers.worker_client import WorkerClient
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import CACHEABLE_KEY, DOMAIN_STOREFRONT_KEY
from coopnode.node.server.middleware import response_cache, responses
from coopnode.node.state.supervision import cancel_tasks, idle, waiting
from coopnode.node.storage import Transaction
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.encoding import encode

log = logging.getLogger(__name__)
WORKER_ROUTES = frozenset(
    (
        *("/", "/category/{category}", "/api/v1/categories", "/product/{product_id}", "/listing/{member}/{sku}"),
        *("/api/v1/products", "/api/v1/products/{product_id}", "/api/v1/listings", "/api/v1/listings/{member}/{sku}"),
        "/api/v1/suggestions",
    )
)
"""Routes that are expensive and return the same response to everyone."""
WORKER_INFO_META_KEY = "workers"
"""Key in `meta` under which the node describes itself to remote workers. The value is public."""
SHARED_SETTINGS = (
    "name",
    "public_url",
    "currency",
    "time_zone",
    "language",
    "images",
    "requests_per_minute",
    "guest_retention_days",
)
"""Settings that appear on pages or apply to clients."""
_REQUEST_HEADERS = (hdrs.ACCEPT, hdrs.ACCEPT_LANGUAGE, hdrs.COOKIE, hdrs.IF_NONE_MATCH)
_RESPONSE_HEADERS = (*responses.NOT_MODIFIED_HEADERS, hdrs.CONTENT_TYPE, hdrs.LINK)
WORKER_TIMEOUT_S = 30.0
RESTART_DELAY_S = 1.0
"""Delay before restarting a worker that exited."""
BLOCK_POLL_INTERVAL_S = 1.0
"""How often to check for a new governance block."""
INDEX_POLL_INTERVAL_S = 0.01
"""How often to check the search indexer's progress."""
MAX_BACKLOG_BYTES = 64 * 1024 * 1024
"""A worker with this much unread IPC data is restarted, which makes it reload everything."""


def publish_worker_info(tx: Transaction, node: NodeRuntime) -> None:
    """Store the node's identity, URL and settings in the database for remote workers to read.

    Workers need every member's catalog, so a node that stores only some catalogs deletes this information instead.
    """
    context = node.context
    info = {
        "identity_log": list(context.keys.identity_log),
        "claim_id": context.keys.claim_id or b"",
        "instance": context.publisher.instance,
        "url": node.url,
        "settings": {name: getattr(context.config, name) for name in SHARED_SETTINGS},
    }
    tx.meta.set(WORKER_INFO_META_KEY, encode(info) if context.scope.replica is ReplicaMode.FULL else None)


@dataclass(slots=True)
class WorkerProcess:
    """Handle to one worker process."""

    process: asyncio.subprocess.Process
    client: WorkerClient
    is_ready: bool = False
    in_flight: int = 0
    """Number of requests the worker is handling."""

    def send(self, message: bytes) -> None:
        pipe = self.process.stdin
        assert pipe is not None
        if pipe.transport.get_write_buffer_size() > MAX_BACKLOG_BYTES:
            self.process.kill()
        elif not pipe.is_closing():
            pipe.write(message)


@dataclass
class WorkerPool(ModuleService[NodeRuntime]):
    """A node's worker processes, which serve read-only requests. All methods run on the event loop."""

    position = 1
    node: NodeRuntime
    workers: dict[int, WorkerProcess] = field(default_factory=dict)
    _tasks: list[asyncio.Task[None]] = field(default_factory=list)
    _seq: int = 0
    """Sequence number of the latest database change."""
    _changed: asyncio.Event = field(default_factory=asyncio.Event)
    _local_in_flight: int = 0
    """Number of requests the main process is handling."""

    def start(self) -> None:
        """Start the configured number of worker processes.

        A node that stores only some catalogs starts none, because workers cannot forward queries to other nodes.
        """
        tasks = self.node.context.tasks
        self.node.get_worker_count = lambda: self.ready_count
        if self.node.context.config.database_url:
            self._tasks = [tasks.start("worker info", lambda: self.node.write(publish_worker_info, self.node))]
        worker_count = self.node.context.config.workers
        if not worker_count or self.node.context.scope.replica is not ReplicaMode.FULL:
            return
        self.node.indexer.on_change = self._broadcast_change
        self._tasks += [tasks.start("worker process", partial(self._supervise, index)) for index in range(worker_count)]
        self._tasks.append(tasks.start("worker updates", self._broadcast_progress))

    async def stop(self) -> None:
        """Stop all workers."""
        self.node.indexer.on_change = None
        await cancel_tasks(*self._tasks)

    @property
    def ready_count(self) -> int:
        """Number of workers ready to handle requests."""
        return sum(worker.is_ready for worker in self.workers.values())

    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Dispatch an expensive read request to the least busy process."""
        worker = self._pick_worker(request)
        if worker is not None:
            response = await self._forward(worker, request)
            if response is not None:
                return response
        self._local_in_flight += 1
        try:
            return await handler(request)
        finally:
            self._local_in_flight -= 1

    def _pick_worker(self, request: web.Request) -> WorkerProcess | None:
        resource = request.match_info.route.resource
        if (
            resource is None
            or resource.canonical not in WORKER_ROUTES
            or DOMAIN_STOREFRONT_KEY in request
            or not response_cache.is_cacheable_request(request)
        ):
            return None
        # The main process has other work, so it takes a request only when every worker is busier.
        candidate = min(
            (worker for worker in self.workers.values() if worker.is_ready),
            key=lambda worker: worker.in_flight,
            default=None,
        )
        return None if candidate is None or candidate.in_flight > self._local_in_flight else candidate

    async def _forward(self, worker: WorkerProcess, request: web.Request) -> web.Response | None:
        """Forward a request to a worker process and return its response, or None if the worker failed."""
        headers = {name: request.headers[name] for name in _REQUEST_HEADERS if name in request.headers}
        worker.in_flight += 1
        try:
            async with asyncio.timeout(WORKER_TIMEOUT_S):
                response = await worker.client.get(request.rel_url.raw_path_qs, headers.items())
        except (OSError, EOFError, ValueError) as error:
            log.warning("Worker did not respond: %r", error)
            return None
        finally:
            worker.in_flight -= 1
        if response.status >= 500:
            return None
        progress = response.headers.get(ipc.PROGRESS_HEADER)
        kept = {name: response.headers[name] for name in _RESPONSE_HEADERS if name in response.headers}
        response.headers.clear()
        response.headers.update(kept)
        if progress:  # Do not cache what was built from older data.
            index_version, slot = progress.split(".")
            if index_version == self.node.indexer.version and int(slot) >= self.node.context.require_state().slot:
                response[CACHEABLE_KEY] = True
        return response

    async def _supervise(self, index: int) -> None:
        """Keep one worker running."""
        while True:
            try:
                await self._run_worker(index)
            except OSError as error:
                log.warning("Could not start worker %d: %s", index, error)
            log.warning("Worker %d exited; restarting", index)
            await asyncio.sleep(RESTART_DELAY_S)

    async def _run_worker(self, index: int) -> None:
        node = self.node
        path = self.node.context.data_dir.get_socket_path(f"worker{index}.sock")
        path.unlink(missing_ok=True)
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "coopnode.modules.hub.workers.local_read_worker", stdin=asyncio.subprocess.PIPE
        )
        with closing(WorkerClient(path)) as client:
            worker = self.workers[index] = WorkerProcess(process, client)
            try:
                init = {
                    "data_dir": str(node.context.data_dir.path),
                    "identity_log": node.context.keys.identity_log,
                    "claim_id": node.context.keys.claim_id,
                    "instance": node.context.publisher.instance,
                    "url": node.url,
                    "socket": str(path),
                    "searchable_seq": node.indexer.searchable_seq,
                    "index_version": node.indexer.version,
                }
                worker.send(ipc.encode_message(ipc.INIT_MESSAGE, **init))
                exited = asyncio.create_task(process.wait())
                while not path.exists() and not exited.done():
                    await asyncio.wait([exited], timeout=0.05)
                worker.is_ready = not exited.done()
                with waiting():
                    await exited
            finally:
                del self.workers[index]
                if process.returncode is None:
                    process.kill()
                    await process.wait()
                path.unlink(missing_ok=True)

    def _broadcast_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges], seq: int) -> None:
        self._seq = max(self._seq, seq)
        self._changed.set()
        message = ipc.encode_change(stream, changed)
        if message is not None:
            for worker in self.workers.values():
                worker.send(message)

    async def _broadcast_progress(self) -> None:
        """Keep the workers informed of the latest indexed change and the latest governance block."""
        indexer = self.node.indexer
        last_sent = b""
        while True:
            coop = self.node.context.coop
            seq = indexer.searchable_seq
            slot = -1 if coop is None else coop.state.slot
            message = ipc.encode_message(
                ipc.PROGRESS_MESSAGE, searchable_seq=seq, index_version=indexer.version, block=slot
            )
            if message != last_sent:
                last_sent = message
                for worker in self.workers.values():
                    worker.send(message)
            if seq < self._seq:
                await idle(INDEX_POLL_INTERVAL_S)
                continue
            self._changed.clear()
            await idle(BLOCK_POLL_INTERVAL_S, self._changed)
