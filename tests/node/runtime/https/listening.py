"""A node that listens on its HTTP and HTTPS ports."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from coopnode.common.config import NodeConfig, save_config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import create_runner
from coopnode.node.server.listener import PublicListener
from coopnode.node.state.context import open_context
from tests.e2e.shop_process import ShopProcess
from tests.support.pebble import LOCALHOST


@asynccontextmanager
async def listening_node(path: Path, http_port: int, https_port: int) -> AsyncIterator[NodeRuntime]:
    data_dir = DataDirectory(ShopProcess.create(path, "anna").home)
    config = NodeConfig(port=0, https="auto", public_url="https://shop.test", https_host=LOCALHOST)
    save_config(data_dir.config, replace(config, http_port=http_port, https_port=https_port))
    context, lock = open_context(data_dir, Environment(now_ms=lambda: 1_800_000_000_000), None)
    node = NodeRuntime(context)
    runner = create_runner(node)
    await runner.setup()
    listener = PublicListener(runner)
    with lock:
        try:
            node.url = await listener.open_from_config(context, node.certificates)
            yield node
        finally:
            await listener.close(keep_sockets=False)
            await runner.cleanup()
            await node.stop()
