"""The web server for the setup wizard. When setup is finished, the node takes over its socket."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from aiohttp import web

from coopnode.common.config import HTTPS_OFF, NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.modules.setup_wizard.builder import NodeBuilder
from coopnode.modules.setup_wizard.wizard import SetupWizard
from coopnode.node.server.listener import PublicListener
from coopnode.node.server.middleware import responses
from coopnode.node.server.middleware.connection_limits import create_limited_runner
from coopnode.node.server.shutdown import SHUTDOWN_TIMEOUT_S, ShutdownController
from coopnode.node.state.supervision import TaskSupervisor
from coopnode.shop.site.static_files import create_routes as create_static_routes


def create_setup_app(builder: NodeBuilder, config: NodeConfig, on_installed: Callable[[], None]) -> web.Application:
    """Create the wizard's application."""
    app = web.Application(
        middlewares=[responses.locale_middleware, responses.error_middleware, responses.validate_request_middleware]
    )
    app.on_response_prepare.append(responses.add_security_headers)
    app.router.add_routes([web.get("/healthz", _report_health), *create_static_routes()])
    app.router.add_routes(list(SetupWizard(builder, config, on_installed).create_routes()))
    return app


def run_setup(
    data_dir: DataDirectory, config: NodeConfig, passphrase: str | None, on_ready: Callable[[], None]
) -> PublicListener | None:
    """Create and lock the data directory, and call `serve_setup`."""
    data_dir.check_accessible()
    data_dir.create()
    with data_dir.lock():
        return asyncio.run(serve_setup(NodeBuilder(data_dir, Environment(), passphrase), config, on_ready))


async def serve_setup(builder: NodeBuilder, config: NodeConfig, on_ready: Callable[[], None]) -> PublicListener | None:
    """Serve the wizard until it is finished or stopped. Raises NodeError if the port cannot be opened.

    Returns the still-open listener if the process should restart, otherwise None.
    """
    shutdown = ShutdownController()
    app = create_setup_app(builder, config, shutdown.restart)
    runner = create_limited_runner(app, config, builder.env, SHUTDOWN_TIMEOUT_S, TaskSupervisor())
    await runner.setup()
    listener = PublicListener(runner)
    try:
        url = await listener.open(config.host, config.port)
        local_url = url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:")
        # With automatic HTTPS, the public address works only once the node runs.
        builder.draft.urls = [
            local_url,
            *([config.public_url] if config.public_url and config.https == HTTPS_OFF else []),
        ]
        builder.save_draft()
        shutdown.install_signal_handlers()
        on_ready()
        await shutdown.wait_for_request()
    finally:
        await listener.close(keep_sockets=shutdown.should_restart)
        await runner.cleanup()
    return listener if shutdown.should_restart else None


async def _report_health(_request: web.Request) -> web.Response:
    """Keep a container's health check from restarting the wizard."""
    return web.Response(text="waiting for setup\n")
