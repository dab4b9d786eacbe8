"""A worker on another machine than its node: answers buyers from the PostgreSQL database, and hands the rest on.

Never writes there, holds no key, and keeps nothing but a search index that it can build anew. The thing to understand:
nobody tells it anything. It listens in the database for the word that something has changed, and looks every second in
any case; what has changed it finds by the numbers of the changes. So a lost connection costs time, and no change.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import shutil
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar, cast

from aiohttp import hdrs, web
from aiohttp.typedefs import Middleware

from coopnode.catalog.index import DamagedIndexError
from coopnode.catalog.shelf import Memory
from coopnode.catalog.trailing import News, Trail
from coopnode.config import Config
from coopnode.core import Core
from coopnode.errors import NodeError
from coopnode.folder import Folder
from coopnode.keystore import Keys
from coopnode.node import Node
from coopnode.server import api, envelope, kept, products
from coopnode.server.connections import watched_runner
from coopnode.server.crew import INTRODUCTION, PASSED_ON
from coopnode.server.ending import FINISH_SECONDS
from coopnode.server.envelope import Handler
from coopnode.server.handing import Road
from coopnode.server.listening import Door
from coopnode.server.pages import market
from coopnode.server.turns import lanes, leave_lane, turns
from coopnode.store import DiskError, StoreError, Tables
from coopnode.store.hub import HubWindow, check_version, open_window
from coopnode.world import World
from protocol.encoding import unpack

log = logging.getLogger(__name__)
T = TypeVar("T")
NONCE = "store_nonce"
LOOK_SECONDS, PAUSE_SECONDS, AGAIN_SECONDS = 1.0, 0.02, 1.0
"""How often to look without being told; how long to let changes gather; when to try again what has failed."""
PROBES = ("/healthz", "/readyz")


class Outpost:
    """One worker: a node that only reads, and what keeps it up to date."""

    def __init__(self, folder: Folder, config: Config, node_url: str) -> None:
        """Open the database that the setting `store` leads to. Raises NodeError and StoreError with one sentence."""
        self.store: HubWindow = open_window(folder.database, config.store)
        try:
            said, self._nonce = self.store.read(_introduction)
            url = node_url or said["url"]
            if not node_url and url.startswith(("http://0.0.0.0:", "http://[::]:")):
                raise NodeError("Say where this worker reaches its node: `--node http://HOST:8420`.")
            _keep_index_of(folder, self._nonce)
            keys = Keys(b"", b"", tuple(said["log"]), said["claim"] or None)
            core = Core(folder, keys, replace(config, store="", workers=0, **said["settings"]), World(), self.store)
            core.publisher.instance = said["instance"]
            self.node = Node(core)
        except BaseException:
            self.store.close()
            raise
        self.node.url = url
        self.road = Road(url)
        self.trouble = ""
        """Why the database does not answer now; empty while it does."""
        self._trail = Trail()
        self._indexing = ThreadPoolExecutor(1, "index")
        self._listening = ThreadPoolExecutor(1, "news")

    async def start(self) -> None:
        """Begin to build the index, or bring it up to date."""
        await self.node.read(self._trail.begin)
        await self.node.follower.start(partial(_on, self._indexing))

    async def follow(self) -> None:
        """Follow the database for as long as it is that of this node and this version. Then raises why it is not."""
        while True:
            try:
                told = await _on(self._listening, self.store.wait, LOOK_SECONDS)
                news, is_new_page = await self.node.read(self._look)
                for one in news:  # before anything else can fail: nobody tells it again
                    self.node.follower.feed(*one)
                if is_new_page:
                    await self.node.read(self.node.core.read_again)
            except DiskError as error:
                if not self.trouble:
                    log.warning("%s", error)
                self.trouble = str(error)
                await asyncio.sleep(AGAIN_SECONDS)
                continue
            if self.trouble:
                log.info("the database answers again")
            self.trouble = ""
            if told:
                self.store.version += 1  # answers that were kept belong to the state before
                await asyncio.sleep(PAUSE_SECONDS)

    async def stop(self) -> None:
        """Let go of everything."""
        await self.node.follower.stop()
        self._listening.shutdown()
        self._indexing.shutdown()
        self.store.close()

    @property
    def reasons(self) -> list[str]:
        """Why this worker cannot answer by itself now; nothing where it can."""
        found = ["The PostgreSQL database of the node does not answer."] if self.trouble else []
        return found if self.node.follower.is_whole else [*found, "The search index is being built."]

    def _look(self, tables: Tables) -> tuple[list[News], bool]:
        check_version(tables.connection)
        if tables.meta.get(NONCE) != self._nonce:
            raise NodeError("The database is that of another node now, or an older one. Start this worker anew.")
        held = self.node.core.membership
        is_new_page = bool(tables.book.after(-1 if held is None else held.roster.slot, 1))
        return self._trail.news(tables), is_new_page


def make_app(outpost: Outpost) -> web.Application:
    """Return what buyers reach: the same addresses as the node has."""
    node, memory = outpost.node, Memory()

    async def healthz(_: web.Request) -> web.Response:
        """Say whether the process answers."""
        return _said("ok")

    async def readyz(_: web.Request) -> web.Response:
        """Say whether this worker can answer by itself, or why not."""
        return _said(" ".join(outpost.reasons), 503) if outpost.reasons else _said("ready")

    wrapping: list[Middleware] = [lanes(), envelope.speak, envelope.limits(node), envelope.problems, _sharing(outpost)]
    wrapping += [envelope.address, envelope.finish, kept.give_again(node, kept.Kept()), turns(node)]
    app = web.Application(middlewares=wrapping)
    app.on_response_prepare.append(envelope.mark)
    app.on_response_prepare.append(leave_lane)
    app.cleanup_ctx.append(outpost.road.keep_open)
    app.router.add_routes([*api.routes(node, memory), *products.routes(node, memory), *market.routes(node, memory)])
    for path, probe in zip(PROBES, (healthz, readyz), strict=True):
        app.router.add_get(path, probe)
    return app


async def serve(folder: Folder, config: Config, node_url: str, on_ready: Callable[[str], None]) -> None:
    """Run a worker until it is told to stop. Raises NodeError and StoreError where it cannot go on."""
    gc.set_threshold(20_000, 20, 50)
    outpost = await asyncio.to_thread(Outpost, folder, config, node_url)
    runner = watched_runner(make_app(outpost), config, outpost.node.core.world, FINISH_SECONDS)
    await runner.setup()
    door = Door(runner)
    try:
        await outpost.start()
        url = await door.open(config.host, config.port)
        following = asyncio.create_task(outpost.follow(), name="follow")
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, following.cancel)
        on_ready(url)
        try:
            await asyncio.wait([following])
        finally:
            following.cancel()
        if not following.cancelled():
            following.result()
    finally:
        await door.close(keep=False)
        await runner.cleanup()
        await outpost.stop()


# ── inside ────────────────────────────────────────────────────────────────────────────────────────


def _sharing(outpost: Outpost) -> Middleware:
    """Return what lets the node answer whatever this worker does not, or cannot now."""

    @web.middleware
    async def share(request: web.Request, handler: Handler) -> web.StreamResponse:
        resource = request.match_info.route.resource
        name = "" if resource is None else resource.canonical
        if name in PROBES:
            return await handler(request)
        if name in PASSED_ON and kept.is_for_all(request) and not outpost.reasons:
            try:
                return await handler(request)
            except (StoreError, DamagedIndexError) as error:
                log.warning("the node answers instead: %s", error)
        return await outpost.road.take(request)

    return share


def _introduction(tables: Tables) -> tuple[dict[str, Any], bytes]:
    said = tables.meta.get(INTRODUCTION)
    if said is None:
        raise NodeError(
            "The node of this database has left no word for workers. Start it once with this version and "
            '`replica = "full"`: `coopnode run`.'
        )
    return cast(dict[str, Any], unpack(said)), tables.meta.get(NONCE) or b""


def _keep_index_of(folder: Folder, nonce: bytes) -> None:
    """Throw the index away if it was made from another database."""
    mark = folder.path / "database"
    if not mark.exists() or mark.read_text("utf-8") != nonce.hex():
        shutil.rmtree(folder.index, ignore_errors=True)
        mark.write_text(nonce.hex(), "utf-8")


async def _on(thread: ThreadPoolExecutor, function: Callable[..., T], *args: object) -> T:
    return await asyncio.get_running_loop().run_in_executor(thread, partial(function, *args))


def _said(text: str, status: int = 200) -> web.Response:
    return web.Response(text=f"{text}\n", status=status, headers={hdrs.CACHE_CONTROL: "no-store"})
