"""The node's aiohttp application and process lifecycle.

The routes defined here skip Host, Origin and cookie checks. Most are public and read-only. Other nodes connect to the
`/gossip/v1` WebSocket, whose encrypted channel carries gossip or the HTTP tunnel.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from coopnode.common.config import HTTPS_AUTO
from coopnode.common.features import list_manifests
from coopnode.common.garbage_collector import reduce_collections
from coopnode.node.p2p.secure_socket import CHANNEL_PATH, ConnectionOrigin, accept_websocket
from coopnode.node.runtime.backups.schedule import MAX_BACKUP_S
from coopnode.node.runtime.connectivity.report import track_access
from coopnode.node.runtime.disk_full import maintain_reserve
from coopnode.node.runtime.https.router_ports import RouterPorts
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server import route_groups, tunnel_server
from coopnode.node.server.control_socket import ControlServer
from coopnode.node.server.listener import PublicListener
from coopnode.node.server.middleware import fair_queue, response_cache, responses, resubmission
from coopnode.node.server.middleware.connection_limits import create_limited_runner
from coopnode.node.server.middleware.peer_only import peer_only_middleware
from coopnode.node.server.middleware.plain_http import MONITORING_PATHS, create_plain_http_middleware
from coopnode.node.server.middleware.rate_limit import get_client_address
from coopnode.node.server.monitoring.metrics import METRICS_KEY, MetricsCollector
from coopnode.node.server.monitoring.readiness import READINESS_KEY, ReadinessChecker, create_probe_routes
from coopnode.node.server.monitoring.request_metrics import RequestMetrics
from coopnode.node.server.request_bodies import MAX_BODY_BYTES
from coopnode.node.server.services.container import WebServices
from coopnode.node.server.shutdown import (
    SHUTDOWN_KEY,
    SHUTDOWN_TIMEOUT_S,
    ShutdownController,
    close_if_shutting_down,
    drain_connections,
)
from coopnode.node.state import high_water_mark
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import cancel_tasks, idle

if TYPE_CHECKING:
    from coopnode.node.server.control_operations import ControlOperations

TUNNEL_APP_KEY = web.AppKey("tunnel_app", web.Application)
TUNNEL_SERVER_KEY = web.AppKey("tunnel_server", tunnel_server.TunnelServer)


def create_app(node: NodeRuntime) -> web.Application:
    """Create the public aiohttp application, which serves peers, the API and the web pages.

    The application behind the HTTP tunnel is stored under `TUNNEL_APP_KEY`.
    """
    services = WebServices(node)
    request_metrics = RequestMetrics()
    readiness = ReadinessChecker(node)
    metrics = MetricsCollector(node, request_metrics, readiness)
    before_cache = _create_module_middleware(node, is_after_cache=False)
    search_limit = fair_queue.create_search_limit_middleware(node)
    middlewares: list[Middleware] = [
        request_metrics.create_middleware(),
        fair_queue.create_fair_queue_middleware(),
        responses.cookie_limit_middleware,
        responses.locale_middleware,
        responses.create_rate_limit_middleware(node),
        responses.error_middleware,
        responses.validate_request_middleware,
        responses.negotiation_middleware,
        before_cache,
        response_cache.create_cache_middleware(node, response_cache.ResponseCache()),
        search_limit,
    ]
    # Both applications use the same middleware instances, so a client has one quota whichever way it asks.
    tunnel_app = _create_base_app(
        [middleware for middleware in middlewares if middleware is not before_cache], readiness
    )
    after_cache = _create_module_middleware(node, is_after_cache=True)
    app = _create_base_app([*middlewares, after_cache, resubmission.create_middleware(node.context.env)], readiness)
    app.cleanup_ctx.append(partial(request_metrics.lag_monitor_context, node.context.tasks))
    app[METRICS_KEY] = metrics
    app[TUNNEL_APP_KEY] = tunnel_app
    app[fair_queue.SEARCH_LIMIT_KEY] = search_limit
    app.router.add_get(CHANNEL_PATH, _create_channel_handler(node))
    app.router.add_routes(create_probe_routes(readiness))
    route_groups.add_route_groups(app, tunnel_app, services)
    return app


def _create_module_middleware(node: NodeRuntime, *, is_after_cache: bool) -> Middleware:
    @web.middleware
    async def run_services(request: web.Request, handler: Handler) -> web.StreamResponse:
        if not (is_after_cache or responses.is_api_request(request) or request.path in MONITORING_PATHS):
            await node.services.update()
        for service in reversed([*node.services]):
            if (service.position > 0) is is_after_cache:
                handler = partial(service.handle, handler=handler)
        return await handler(request)

    return run_services


def _create_base_app(middlewares: list[Middleware], readiness: ReadinessChecker) -> web.Application:
    app = web.Application(client_max_size=MAX_BODY_BYTES, middlewares=middlewares)
    app.on_response_prepare.append(responses.add_security_headers)
    app.on_response_prepare.append(fair_queue.release_slot_on_prepare)
    app.on_response_prepare.append(close_if_shutting_down)
    app[READINESS_KEY] = readiness
    return app


def create_runner(node: NodeRuntime, *, shutdown_timeout_s: float = 2) -> web.AppRunner:
    """Create the runner for the public application. In-flight requests get `shutdown_timeout_s` to finish."""
    app = create_app(node)
    if node.context.config.is_peer_only:
        app.middlewares.insert(app.middlewares.index(responses.error_middleware), peer_only_middleware)
    if node.context.config.https == HTTPS_AUTO:
        position = app.middlewares.index(responses.negotiation_middleware)
        app.middlewares.insert(position, create_plain_http_middleware(node))
    tunnels = app[TUNNEL_SERVER_KEY] = tunnel_server.TunnelServer(node, app[TUNNEL_APP_KEY], shutdown_timeout_s)
    app.on_startup.append(lambda _: tunnels.start())
    app.on_shutdown.append(lambda _: tunnels.stop())
    return create_limited_runner(app, node.context.config, node.context.env, shutdown_timeout_s, node.context.tasks)


async def serve(
    context: NodeContext, *, overridden: Iterable[str] = (), on_ready: Callable[[NodeRuntime], None] | None = None
) -> PublicListener | None:
    """Run a node until it is stopped. Raises NodeError if it cannot start.

    `overridden` names the settings that were given on the command line. Returns the still-open listener if the node
    should restart, otherwise None.
    """
    reduce_collections()
    node = NodeRuntime(context)
    shutdown = ShutdownController()
    node.settings.overridden = frozenset(overridden)
    runner = create_runner(node, shutdown_timeout_s=SHUTDOWN_TIMEOUT_S)
    runner.app[SHUTDOWN_KEY] = shutdown
    await runner.setup()
    listener = PublicListener(runner)
    router_ports = RouterPorts(context, node.reachability.set_router_address)
    node.certificates.get_router_problem = router_ports.get_problem
    metrics = runner.app[METRICS_KEY]

    def load_operations() -> ControlOperations:
        from coopnode.node.server.control_operations import ControlOperations

        return ControlOperations(node, shutdown, metrics)

    control = ControlServer(node, load_operations)
    background_tasks: list[asyncio.Task[None]] = []
    try:
        node.certificates.load()
        await node.services.update()  # before the first request
        url = await listener.open_from_config(context, node.certificates)
        if node.certificates.port_problem is None:  # never expose another program that has the ports
            router_ports.start()
        await node.domains.update()  # or a storefront's domain would get the wrong certificate during the start
        await node.start(url)
        await control.start(context.data_dir)
        background_tasks += (
            *_start_feature_tasks(node),
            context.tasks.start("settings trial", partial(node.settings.run_trial, shutdown.restart, idle)),
            context.tasks.start("access history", partial(track_access, node)),
            context.tasks.start("backups", node.backups.run, max_round_s=MAX_BACKUP_S),
            context.tasks.start("continuous backup", node.continuous_backup.run, max_round_s=MAX_BACKUP_S),
            node.certificates.start(),
            context.tasks.start("storefront domains", partial(node.domains.run, context.wakeups)),
            context.tasks.start("disk reserve", partial(maintain_reserve, context.data_dir)),
        )
        shutdown.install_signal_handlers()
        if on_ready is not None:
            on_ready(node)
        await shutdown.wait(node)
        if shutdown.is_stale:  # record this first so the next process knows even if shutdown is interrupted
            high_water_mark.invalidate_mark(context.data_dir.high_water)
    finally:
        # Stop accepting connections, drain in-flight requests, and only then release the node's resources.
        runner.app[READINESS_KEY].is_shutting_down = True
        await listener.close(keep_sockets=shutdown.should_restart)
        await cancel_tasks(*background_tasks)
        await node.disconnect_peers()
        await runner.app[TUNNEL_SERVER_KEY].stop()  # or draining would wait for idle tunnels
        await drain_connections(runner)
        await runner.cleanup()
        await node.continuous_backup.stop()
        await router_ports.stop(keep_mappings=shutdown.should_restart)
        await control.stop(context.data_dir)
        await node.stop()
    return listener if shutdown.should_restart else None


def _start_feature_tasks(node: NodeRuntime) -> Iterator[asyncio.Task[None]]:
    for manifest in list_manifests():
        for name, target in manifest.tasks.items():
            work = partial(manifest.load(target), node)
            yield asyncio.create_task(node.settings.rerun_on_change(partial(node.context.tasks.start, name, work)))


def _create_channel_handler(node: NodeRuntime) -> Handler:
    async def handle_channel(request: web.Request) -> web.StreamResponse:
        """Accept an encrypted connection from another node."""
        node.context.require_coop()
        try:
            websocket = await accept_websocket(request)
        except ConnectionError:  # The peer gave up while this machine was asleep or busy.
            return web.Response(status=400)
        origin = ConnectionOrigin(get_client_address(request), on_admitted=partial(fair_queue.release_slot, request))
        await node.channel_listener.serve(websocket, origin)
        return websocket

    return handle_channel
