"""A process that answers buyers beside the node's own, from the same store: `python -m coopnode.server.worker`.

Never writes, holds no key and is not reached from outside: the node passes questions on to its socket and tells it over
standard input what has changed. The thing to understand: it ends when that input does, so it never outlives the node.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import signal
import sys
from pathlib import Path
from typing import Any

from aiohttp import web

from coopnode import config as configs
from coopnode import logs
from coopnode.catalog.shelf import Memory
from coopnode.catalog.watcher import Watcher
from coopnode.core import Core
from coopnode.folder import Folder
from coopnode.keystore import Keys
from coopnode.node import Node
from coopnode.server import api, envelope, products, telling
from coopnode.server.connections import MAX_LINE_BYTES
from coopnode.server.envelope import Handler
from coopnode.server.pages import market
from coopnode.server.pages.filling import AGES
from coopnode.store import open_store
from coopnode.world import World

log = logging.getLogger(__name__)


def make_node(begin: dict[str, Any]) -> Node:
    """Open the data folder beside the node that has it; *begin* is what the node says first."""
    folder = Folder(Path(begin["folder"]))
    keys = Keys(b"", b"", tuple(begin["log"]), begin["claim"])
    config = configs.load(folder.config)
    core = Core(folder, keys, config, World(), open_store(folder.database, config.store))
    core.publisher.instance = begin["instance"]
    watcher = Watcher(folder.index, core.store)
    node = Node(core, watcher)
    node.url = begin["url"]
    watcher.read_sellers()
    watcher.reach(begin["done"])
    return node


def make_app(node: Node) -> web.Application:
    """Return what answers the node: catalogue and products, as JSON and as pages."""

    @web.middleware
    async def plain(request: web.Request, handler: Handler) -> web.StreamResponse:
        """Say up to when an answer is true, and leave the ages to the node."""
        done = f"{node.follower.done_seq}.{node.core.need_membership().roster.slot}"
        response = await handler(request)
        response.headers[telling.DONE_HEADER] = done
        if AGES in response:
            ages_s = response[AGES]
            response.headers[telling.AGES_HEADER] = ",".join(map(str, ages_s))
        return response

    memory = Memory()
    app = web.Application(middlewares=[envelope.speak, envelope.problems, plain])
    app.router.add_routes([*api.routes(node, memory), *products.routes(node, memory), *market.routes(node, memory)])
    return app


async def listen(node: Node, pipe: asyncio.StreamReader) -> None:
    """Follow what the node tells, until it has gone."""
    watcher, core = node.follower, node.core
    assert isinstance(watcher, Watcher)
    while (message := await telling.hear(pipe)) is not None:
        if message["kind"] == telling.CHANGED:
            stream, stock, moved = telling.read_change(message)
            await asyncio.to_thread(watcher.hear, stream, stock, moved=moved)
            continue
        if core.membership is None or message["page"] != core.membership.roster.slot:  # the co-op may be new
            await node.read(core.read_again)
        await asyncio.to_thread(watcher.reach, message["done"])


async def work() -> None:
    """Answer until the node has gone."""
    gc.set_threshold(20_000, 20, 50)
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGINT, lambda: None)  # Ctrl-C reaches the node as well, which ends us
    pipe = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(pipe), sys.stdin)
    begin = await telling.hear(pipe)
    if begin is None:
        return
    node = await asyncio.to_thread(make_node, begin)
    logs.begin(node.core.config.log_format, node.core.config.log_level)
    runner = web.AppRunner(make_app(node), access_log=None, shutdown_timeout=1, max_line_size=MAX_LINE_BYTES)
    await runner.setup()
    await web.UnixSite(runner, begin["socket"]).start()
    await listen(node, pipe)
    await runner.cleanup()
    node.core.store.close()


if __name__ == "__main__":
    asyncio.run(work())
